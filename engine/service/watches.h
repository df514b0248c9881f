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
  std::optional<OwnedTxn> Begin(std::vector<std::string>&& keys, const SizeLimits& limits);
  void Complete(const TxnResult& read);
  void Fail();

  void AddCompares(OwnedTxn& txn) const;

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
