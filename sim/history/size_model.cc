#include "sim/history/size_model.h"

#include <algorithm>

#include "engine/rows/row.h"

namespace quorate::sim {

void SizeModel::Put(const std::string& key, std::optional<std::uint64_t> value_bytes,
                    std::uint64_t expiry_ms) {
  if (const auto held = held_.find(key); held != held_.end()) {
    bytes_ -= held->second.bytes;
    by_expiry_.erase({held->second.expiry_ms, key});
    held_.erase(held);
  }
  if (!value_bytes) return;
  held_[key] = {key.size() + *value_bytes, expiry_ms};
  bytes_ += key.size() + *value_bytes;
  if (expiry_ms != 0) by_expiry_.emplace(expiry_ms, key);
}

std::vector<std::pair<std::uint64_t, std::string>> SizeModel::FirstOver(std::uint64_t date_ms,
                                                                        std::size_t most) const {
  std::vector<std::pair<std::uint64_t, std::string>> first;
  for (const auto& row : by_expiry_) {
    if (first.size() == most || row.first > date_ms) break;
    first.push_back(row);
  }
  return first;
}

void SizeModel::Rebase(const std::vector<ReplyRow>& rows, const std::vector<Collected>& collected) {
  // What was not written in the era is older than anything of it.
  const auto is_gone = [&](std::uint64_t expiry_ms, const std::string& key,
                           const Version& version) {
    return expiry_ms != 0 &&
           std::any_of(collected.begin(), collected.end(), [&](const Collected& one) {
             return expiry_ms <= one.upto.ord >> 16 && version <= one.upto &&
                    (one.end.empty() || ExpiryKey(expiry_ms, key) < one.end);
           });
  };
  std::vector<std::string> gone;
  for (const auto& [expiry_ms, key] : by_expiry_) {
    if (is_gone(expiry_ms, key, {})) gone.push_back(key);
  }
  for (const std::string& key : gone) Put(key, std::nullopt, 0);
  for (const ReplyRow& row : rows) {
    const bool stays = row.value && !is_gone(row.expiry_ms, row.key, row.version);
    Put(row.key, stays ? std::optional<std::uint64_t>(row.value->size()) : std::nullopt,
        row.expiry_ms);
  }
}

bool SizeModel::Admits(const std::map<std::string, std::optional<std::uint64_t>>& values) const {
  std::uint64_t rows = held_.size();
  std::uint64_t bytes = bytes_;
  for (const auto& [key, value_bytes] : values) {
    if (const auto held = held_.find(key); held != held_.end()) {
      --rows;
      bytes -= held->second.bytes;
    }
    if (!value_bytes) continue;
    ++rows;
    bytes += key.size() + *value_bytes;
  }
  const auto& [most_rows, most_bytes] = quota_;
  if (most_rows != 0 && rows > most_rows && rows > held_.size()) return false;
  return most_bytes == 0 || bytes <= most_bytes || bytes <= bytes_;
}

}  // namespace quorate::sim
