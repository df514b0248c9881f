#include "engine/service/watches.h"

namespace quorate::service {

std::optional<OwnedTxn> Watches::Begin(std::vector<std::string>&& keys, const SizeLimits& limits) {
  OwnedTxn gets;
  for (std::string& key : keys) {
    const std::size_t key_bytes = key.size();
    const auto [added, is_new] = versions_.try_emplace(std::move(key));
    if (!is_new) continue;
    bytes_ += key_bytes;
    if (versions_.size() > limits.max_batch_operations || bytes_ > limits.max_batch_bytes) {
      Fail();
      return std::nullopt;
    }
    reading_.push_back(added->first);
    gets.Add(GetOp{added->first, false});
  }
  return gets;
}

void Watches::Complete(const TxnResult& read) {
  if (read.status != ReplyStatus::kOk) return Fail();
  for (std::size_t i = 0; i < reading_.size(); ++i)
    versions_[reading_[i]] = read.results[i].version;
  reading_ = {};
}

void Watches::Fail() {
  *this = {};
  has_failed_ = true;
}

void Watches::AddCompares(OwnedTxn& txn) const {
  for (const auto& [key, version] : versions_)
    txn.AddCompare({.key = key, .test = TxnCompare::Test::kVersion, .version = version});
}

}  // namespace quorate::service
