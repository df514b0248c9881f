// engine/api/procedure.h — code of a protocol, such as a script, that runs as one atomic request.
//
// Model: a procedure reads and writes a private copy of the rows. Only its effects are replicated: a transaction that compares
//   what it has read, and then writes. If a compare fails, it runs again (engine/service/procedure_queue.h).
// Threads: it may run on any thread.
#pragma once
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include "absl/container/inlined_vector.h"
#include "absl/functional/function_ref.h"
#include "engine/kv/txn.h"

namespace quorate::service {

// The checksums of the keys that a request uses.
struct Footprint {
  static constexpr std::size_t kMaxKeys = 32;  // more count as all keys

  bool writes = false;
  bool covers_all_keys = false;
  absl::InlinedVector<std::uint32_t, 4> keys = {};

  static Footprint OfAllKeys(bool writes) { return {.writes = writes, .covers_all_keys = true}; }
  static Footprint Of(std::span<const std::string_view> keys, bool writes) {
    Footprint footprint{.writes = writes};
    footprint.Add(keys);
    return footprint;
  }
  void Add(std::span<const std::string_view> more) {
    covers_all_keys |= more.size() > kMaxKeys;
    if (covers_all_keys) return;
    for (const std::string_view key : more) keys.push_back(Crc32c(key));
  }
  void Join(const Footprint& other) {
    writes |= other.writes;
    covers_all_keys |= other.covers_all_keys;
    keys.insert(keys.end(), other.keys.begin(), other.keys.end());
  }
};

class ProcedureRows {
 public:
  virtual ~ProcedureRows() = default;
  // Requires: it has no lease or history request.
  virtual TxnResult Execute(const Txn& txn) = 0;
  // The first present key with from <= key < to (`to` empty: no upper bound). Valid as long as this object.
  virtual std::optional<std::string_view> KeyFrom(std::string_view from, std::string_view to) = 0;
  // Calls `act` while the event loop waits, unless the node is stopping.
  virtual void WithLoopPaused(absl::FunctionRef<void()> act) = 0;
  virtual GroupId group() const = 0;
  // Time does not pass in a procedure.
  virtual const TxnClock& clock() const = 0;
  virtual const SizeLimits& sizes() const = 0;
  // After a failure every transaction is kTooBig.
  virtual bool has_failed() const = 0;
  // While others wait, a procedure gets only this much longer. nullopt: it has no such limit.
  virtual std::optional<Duration> TimeLeft() const = 0;
  // It has used that time up, and will run again later.
  virtual void Preempt() = 0;
};

class Procedure {
 public:
  enum class Verdict : std::uint8_t { kKeepWrites, kDiscardWrites };

  virtual ~Procedure() = default;
  // The procedure keeps its own reply. That of its last run counts, once its request is done.
  virtual Verdict Run(ProcedureRows& rows) = 0;
  // The keys that it expects to use, as a hint, and whether it may write.
  virtual Footprint footprint() const = 0;
  virtual std::size_t request_bytes() const = 0;
  virtual std::size_t reply_bytes() const = 0;
};

}  // namespace quorate::service
