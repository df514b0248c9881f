#include "engine/kv/open_value.h"

#include <bit>
#include <ranges>

#include "engine/base/bytes.h"
#include "engine/base/check.h"

namespace quorate {

OpenValue::OpenValue(std::string_view string)
    : buffer_(string),
      now_{.bytes = string.size(), .buffer_bytes = string.size()},
      committed_(now_) {}

[[gnu::flatten]] OpenValue::OpenValue(const Collection& collection, std::uint64_t seed)
    : type_(collection.type()), seed_(seed), buffer_(CollectionHeader(collection.type())) {
  constexpr std::size_t kSpareBytes = 128;  // so that a typical change copies nothing
  auto offset = static_cast<std::uint32_t>(buffer_.size());
  buffer_.reserve(offset + collection.bytes().size() + kSpareBytes);
  buffer_.append(collection.bytes());
  slots_.reserve(collection.size() + 4);
  for (const CollectionField& field : collection) {
    slots_.push_back({offset, static_cast<std::uint32_t>(field.encoded.size())});
    offset += slots_.back().size;
  }
  committed_ = now_ = {buffer_.size(), slots_.size(), buffer_.size(), slots_.size()};
}

std::string_view OpenValue::bytes() {
  if (now_.bytes == buffer_.size()) return buffer_;
  if (!encoded_.empty()) return encoded_;
  encoded_.reserve(now_.bytes);
  // Fields that are still adjacent are copied together.
  std::size_t start = 0;
  std::size_t end = CollectionHeader(type_.value()).size();
  for (const Slot& slot : slots_) {
    if (slot.size == 0) continue;
    if (slot.offset != end) {
      encoded_.append(buffer_, start, end - start);
      start = slot.offset;
    }
    end = std::size_t{slot.offset} + slot.size;
  }
  encoded_.append(buffer_, start, end - start);
  INVARIANT(encoded_.size() == now_.bytes);
  return encoded_;
}

void OpenValue::Append(std::string_view suffix) {
  REQUIRE(!type_);
  buffer_.append(suffix);
  now_.bytes = now_.buffer_bytes = buffer_.size();
}

// ---- fields --------------------------------------------------------------------------------------------

CollectionField OpenValue::FieldAt(Link link) const {
  const Slot& slot = slots_[link - 1];
  return *FieldList(type_.value(), {buffer_.data() + slot.offset, slot.size}).begin();
}

OpenValue::Link& OpenValue::BucketOf(std::string_view name) {
  return buckets_[DigestOf(name, seed_).value & (buckets_.size() - 1)];
}

// From the last field to the first, so that a search finds the first of several with one name.
[[gnu::flatten]] void OpenValue::BuildIndex() {
  buckets_.assign(std::bit_ceil(2 * slots_.size()), 0);
  for (auto link = static_cast<Link>(slots_.size()); link > 0; --link) {
    if (slots_[link - 1].size > 0)
      slots_[link - 1].next = std::exchange(BucketOf(FieldAt(link).name), link);
  }
}

[[gnu::flatten]] OpenValue::Link OpenValue::Search(std::string_view name) {
  constexpr std::size_t kMaxUnindexedSlots = 8;
  constexpr std::size_t kSearchesWithoutIndex = 2;  // which costs as much as a few of them
  if (slots_.size() > kMaxUnindexedSlots && ++searches_ > kSearchesWithoutIndex &&
      slots_.size() > buckets_.size())
    BuildIndex();
  if (buckets_.empty()) {
    for (Link link = 1; link <= slots_.size(); ++link) {
      if (slots_[link - 1].size > 0 && FieldAt(link).name == name) return link;
    }
    return 0;
  }
  Link link = BucketOf(name);
  while (link != 0 && FieldAt(link).name != name) link = slots_[link - 1].next;
  return link;
}

std::optional<std::string_view> OpenValue::Find(std::string_view name) {
  const Link link = Search(name);
  return link == 0 ? std::nullopt : std::optional(FieldAt(link).value);
}

void OpenValue::Replace(Link link, std::string_view encoded) {
  Slot& slot = slots_[link - 1];
  if (link <= committed_.slots) undo_.emplace_back(link, slot);
  now_.bytes = now_.bytes + encoded.size() - slot.size;
  slot.offset = static_cast<std::uint32_t>(buffer_.size());
  slot.size = static_cast<std::uint32_t>(encoded.size());
  buffer_.append(encoded);
  now_.buffer_bytes = buffer_.size();
  encoded_.clear();
}

bool OpenValue::Set(const CollectionField& field) {
  if (const Link link = Search(field.name); link != 0) {
    if (FieldAt(link).value != field.value) Replace(link, field.encoded);
    return false;
  }
  slots_.emplace_back();
  now_.slots = slots_.size();
  ++now_.fields;
  const auto link = static_cast<Link>(slots_.size());
  if (!buckets_.empty()) slots_.back().next = std::exchange(BucketOf(field.name), link);
  Replace(link, field.encoded);
  return true;
}

bool OpenValue::Remove(std::string_view name) {
  const Link link = Search(name);
  if (link == 0) return false;
  if (!buckets_.empty()) {
    Link* before = &BucketOf(name);
    while (*before != link) before = &slots_[*before - 1].next;
    *before = slots_[link - 1].next;
  }
  --now_.fields;
  Replace(link, {});
  return true;
}

// ---- transactions --------------------------------------------------------------------------------------

void OpenValue::Commit() {
  constexpr std::size_t kSlackBytes = 4096;
  undo_.clear();
  committed_ = now_;
  if (now_.fields > 0 && buffer_.size() > 2 * now_.bytes + kSlackBytes)
    *this = OpenValue(Collection::Parse(bytes()).value(), seed_);
}

void OpenValue::Rollback() {
  if (now_ == committed_ && undo_.empty()) return;
  for (const auto& [link, slot] : std::views::reverse(undo_)) slots_[link - 1] = slot;
  undo_.clear();
  now_ = committed_;
  buffer_.resize(now_.buffer_bytes);
  slots_.resize(now_.slots);
  buckets_.clear();
  searches_ = 0;
  encoded_.clear();
}

}  // namespace quorate
