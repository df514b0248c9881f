#include "engine/base/payload.h"

#include "engine/base/check.h"

namespace quorate {

Payload::Payload(std::string bytes) {
  if (bytes.empty()) return;
  held_ = std::make_shared<Held>();
  held_->buffer = std::move(bytes);
  held_->bytes = held_->buffer;
  held_->digest = DigestOf(held_->bytes);
}

Payload Payload::AfterSpace(std::string bytes, std::size_t space) {
  REQUIRE(space <= bytes.size());
  Payload payload;
  if (space == bytes.size()) return payload;
  Held& held = *(payload.held_ = std::make_shared<Held>());
  held.buffer = std::move(bytes);
  held.bytes = std::string_view(held.buffer).substr(space);
  held.space = space;
  return payload;
}

Payload Payload::WithPrefix(std::string_view prefix) const {
  if (empty() || prefix.size() > held_->space) {
    std::string joined;
    joined.reserve(prefix.size() + size());
    joined.append(prefix).append(bytes());
    return AfterSpace(std::move(joined), 0);
  }
  char* const begin = held_->buffer.data() + std::exchange(held_->space, 0) - prefix.size();
  prefix.copy(begin, prefix.size());
  Payload longer;
  longer.held_ = std::make_shared<Held>();
  longer.held_->bytes = {begin, prefix.size() + size()};
  longer.held_->owner = held_;
  return longer;
}

Digest Payload::digest() const {
  if (empty()) return {};
  std::optional<Digest>& digest = held_->digest;
  if (!digest) digest = DigestOf(held_->bytes);
  return *digest;
}

}  // namespace quorate
