// engine/service/watches.h — the keys that one connection watches, with the versions that it saw.
//
// Model: a transaction that uses the watches compares these versions first. If a Watch fails, that transaction is refused,
//   because it would otherwise run unprotected.
// Limits: those of one transaction.
#pragma once
#include <cstddef>
#include <string>
#include <vector>

#include "absl/container/btree_map.h"
#include "engine/kv/owned_txn.h"

namespace quorate::service {

class Watches {
 public:
  // The read of the keys that are not watched yet; nullopt: they exceed the limits.
  std::optional<OwnedTxn> Begin(std::vector<std::string>&& keys, const SizeLimits& limits) {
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
  void Complete(const TxnResult& read) {
    if (read.status != ReplyStatus::kOk) return Fail();
    for (std::size_t i = 0; i < reading_.size(); ++i)
      versions_[reading_[i]] = read.results[i].version;
    reading_ = {};
  }
  void Fail() {
    *this = {};
    has_failed_ = true;
  }

  void AddCompares(OwnedTxn& txn) const {
    for (const auto& [key, version] : versions_)
      txn.AddCompare({.key = key, .test = TxnCompare::Test::kVersion, .version = version});
  }

  bool is_reading() const { return !reading_.empty(); }
  bool has_failed() const { return has_failed_; }
  std::size_t held_bytes() const { return bytes_ + versions_.size() * kBytesPerKey; }

 private:
  static constexpr std::size_t kBytesPerKey = 64;

  absl::btree_map<std::string, Version> versions_;
  std::vector<std::string> reading_;
  std::size_t bytes_ = 0;
  bool has_failed_ = false;
};

}  // namespace quorate::service
