#include "net/resp/shared_cache.h"

#include <algorithm>
#include <utility>

#include "engine/base/bytes.h"

namespace quorate {
namespace {

constexpr std::size_t kBytesPerCachedItem = 192;
// Larger values travel only when a peer asks for them.
constexpr std::size_t kMaxAnnouncedBytes = std::size_t{16} << 10;

}  // namespace

SharedCache::Value SharedCache::Find(std::string_view key) {
  const auto found = by_key_.find(key);
  if (found == by_key_.end()) return nullptr;
  items_.splice(items_.begin(), items_, found->second);
  return found->second->value;
}

void SharedCache::Keep(std::string_view key, Value value) {
  if (Find(key) != nullptr) return;
  bytes_ += kBytesPerCachedItem + key.size() + value->size();
  items_.push_front({std::string(key), std::move(value)});
  by_key_.emplace(items_.front().key, items_.begin());
  while (bytes_ > max_bytes_) Drop(items_.back().key);
}

void SharedCache::Share(std::string_view key, Value value, std::string_view obsolete) {
  if (value->size() <= kMaxAnnouncedBytes) Send(NodeId(), Kind::kValue, key, *value, obsolete);
  Drop(obsolete);
  Keep(key, std::move(value));
}

void SharedCache::Clear() {
  Send(NodeId(), Kind::kClear, {});
  DropAll();
}

void SharedCache::Drop(std::string_view key) {
  const auto found = by_key_.find(key);
  if (found == by_key_.end()) return;
  const auto item = found->second;
  bytes_ -= kBytesPerCachedItem + item->key.size() + item->value->size();
  by_key_.erase(found);
  items_.erase(item);
}

void SharedCache::DropAll() {
  by_key_.clear();
  items_.clear();
  bytes_ = 0;
}

std::shared_ptr<SharedCache::Lookup> SharedCache::AskPeers(std::string_view key,
                                                           MonoTime deadline) {
  if (const auto found = lookups_.find(key); found != lookups_.end()) return found->second;
  auto lookup = std::make_shared<Lookup>(Lookup{Send(NodeId(), Kind::kAsk, key), deadline});
  if (lookup->awaited > 0) lookups_.emplace(std::string(key), lookup);
  return lookup;
}

void SharedCache::EndLookup(std::string_view key) {
  const auto found = lookups_.find(key);
  if (found == lookups_.end()) return;
  const std::shared_ptr<Lookup> lookup = std::move(found->second);
  lookups_.erase(found);
  lookup->awaited = 0;
  for (const std::function<void()>& on_done : lookup->on_done) on_done();
}

std::size_t SharedCache::Send(NodeId to, Kind kind, std::string_view key, std::string_view value,
                              std::string_view obsolete) const {
  std::string bytes;
  Encoder out(bytes);
  out.U8(static_cast<std::uint8_t>(id_));
  out.U8(static_cast<std::uint8_t>(kind));
  for (const std::string_view field : {key, value, obsolete}) out.Bytes(field);
  return send_(to, std::move(bytes));
}

void SharedCache::OnNotice(NodeId from, std::string_view bytes) {
  Decoder in(bytes);
  if (static_cast<Id>(in.U8()) != id_) return;
  const auto kind = static_cast<Kind>(in.U8());
  const std::string_view key = in.Bytes();
  const std::string_view value = in.Bytes();
  const std::string_view obsolete = in.Bytes();
  if (!in.done()) return;
  switch (kind) {
    case Kind::kValue:
      Drop(obsolete);
      Keep(key, std::make_shared<const std::string>(value));
      return EndLookup(key);
    case Kind::kAsk: {
      const Value known = Find(key);
      Send(from, known ? Kind::kValue : Kind::kMissing, key, known ? *known : std::string_view());
      return;
    }
    case Kind::kMissing:
      if (const auto lookup = lookups_.find(key);
          lookup != lookups_.end() && --lookup->second->awaited == 0)
        EndLookup(key);
      return;
    case Kind::kClear:
      return DropAll();
  }
}

void SharedCache::OnTimer(MonoTime now) {
  std::vector<std::string> late;
  for (const auto& [key, lookup] : lookups_) {
    if (lookup->deadline <= now) late.push_back(key);
  }
  for (const std::string& key : late) EndLookup(key);
}

MonoTime SharedCache::NextTimer() const {
  MonoTime at = kNever;
  for (const auto& one : lookups_) at = std::min(at, one.second->deadline);
  return at;
}

}  // namespace quorate
