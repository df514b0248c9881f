// engine/base/payload.h — immutable bytes with a digest, shared and never copied per follower.
//
// Model: a value. Copies share the bytes. The engine's decisions depend on size and digest only.
// Invariants: bytes and digest never change after construction; the empty payload owns nothing.
// Threads: copies may live in several threads; the bytes are never written again. A payload from `AfterSpace` or `WithPrefix`
//   computes its digest when that is first needed, so only one thread may call its `digest` or `WithPrefix`.
#pragma once
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "engine/base/bytes.h"

namespace quorate {

class Payload {
 public:
  Payload() = default;
  explicit Payload(std::string bytes);
  // The bytes from `space` on. The first `WithPrefix` that fits into the space before them copies only its prefix.
  static Payload AfterSpace(std::string bytes, std::size_t space);
  Payload WithPrefix(std::string_view prefix) const;

  std::string_view bytes() const { return held_ ? held_->bytes : std::string_view(); }
  std::size_t size() const { return held_ ? held_->bytes.size() : 0; }
  bool empty() const { return !held_; }
  Digest digest() const;

  friend bool operator==(const Payload& a, const Payload& b) {
    return a.held_ == b.held_ || a.bytes() == b.bytes();
  }

 private:
  struct Held {
    std::string_view bytes;  // in `buffer`, or in that of `owner`
    std::optional<Digest> digest;
    std::string buffer;
    std::size_t space = 0;  // unused, at the start of `buffer`
    std::shared_ptr<Held> owner;
  };
  std::shared_ptr<Held> held_;
};

}  // namespace quorate
