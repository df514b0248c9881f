#include "sim/check/eras/created_entries.h"

#include <algorithm>

namespace quorate::sim {

CreatedWrite CreatedEntries::WriteOf(OriginAt dot, Version version, const EventualWrite& write) {
  CreatedWrite created{dot, version, std::nullopt, write.replaced, write.expiry_ms};
  if (write.value) created.value.emplace(*write.value);
  created.seen = write.seen;
  if (write.is_refresh) created.refreshed = std::exchange(created.version, write.value_version);
  return created;
}

void CreatedEntries::Append(OriginAt dot, const OriginEntry& entry) {
  std::vector<CreatedEntry>& log = logs[dot.origin];
  log.push_back({entry.stamp, entry.payload,
                 ChainOf(log.empty() ? Digest{} : log.back().chain, dot.seq, entry)});
}

void CreatedEntries::Truncate(WriterId writer, OriginSeq from) {
  std::vector<CreatedEntry>& log = logs[writer];
  if (log.size() < from.value()) return;
  ReachMark("era.entry_lost_unsynced");
  log.resize(from.value() - 1);
  for (auto& [key, of_key] : writes) {
    std::erase_if(of_key, [&](const CreatedWrite& write) {
      return write.dot.origin == writer && write.dot.seq >= from;
    });
  }
}

void CreatedEntries::MarkRetimed(std::optional<OriginAt> dot, const std::string& key) {
  const auto of_key = writes.find(key);
  if (of_key == writes.end()) return;
  for (CreatedWrite& write : of_key->second) write.is_retimed |= write.dot == dot;
}

const CreatedEntry* CreatedEntries::Find(OriginAt dot) const {
  const auto log = logs.find(dot.origin);
  if (log == logs.end() || dot.seq == OriginSeq() || dot.seq.value() > log->second.size())
    return nullptr;
  return &log->second[dot.seq.value() - 1];
}

const CreatedWrite* CreatedEntries::FindWrite(OriginAt dot, const std::string& key) const {
  const auto of_key = writes.find(key);
  if (of_key == writes.end()) return nullptr;
  const auto write = std::find_if(of_key->second.rbegin(), of_key->second.rend(),
                                  [dot](const CreatedWrite& one) { return one.dot == dot; });
  return write == of_key->second.rend() ? nullptr : &*write;
}

std::optional<OriginAt> CreatedEntries::AcknowledgedBy(NodeId node,
                                                       const VersionVector& token) const {
  std::optional<OriginAt> dot;
  for (const auto& [writer, creator] : creators) {
    if (creator == node && token.Of(writer) > OriginSeq()) dot = {writer, token.Of(writer)};
  }
  return dot;
}

}  // namespace quorate::sim
