// engine/kv/owned_txn.h — a transaction together with the bytes of its keys and values.
//
// Model: a request stays in this form from its protocol adapter until the service encodes a batch.
// Ownership: adding an item copies its strings. The copies keep their addresses when the transaction is moved.
#pragma once
#include <cstddef>
#include <initializer_list>
#include <string_view>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "engine/kv/txn.h"

namespace quorate {

class OwnedTxn {
 public:
  OwnedTxn() = default;
  OwnedTxn(std::initializer_list<TxnOp> ops);
  explicit OwnedTxn(const Txn& txn);
  OwnedTxn(const OwnedTxn& other) : OwnedTxn(other.txn_) {}
  OwnedTxn(OwnedTxn&& other) noexcept;
  OwnedTxn& operator=(const OwnedTxn& other) { return *this = OwnedTxn(other); }
  OwnedTxn& operator=(OwnedTxn&& other) noexcept;
  ~OwnedTxn();

  // Strings of this many bytes are about to be added.
  void Reserve(std::size_t bytes);
  void AddCompare(const TxnCompare& compare);
  void Add(TxnOp op);
  void AddOtherwise(TxnOp op);

  const Txn& operator*() const { return txn_; }
  const Txn* operator->() const { return &txn_; }
  // Of its strings and its items.
  std::size_t held_bytes() const { return held_bytes_; }

 private:
  struct Copier;

  std::string_view Copy(std::string_view bytes);
  void Adopt(TxnOp& op);

  Txn txn_;
  absl::InlinedVector<std::vector<char>, 1> blocks_;  // none grows beyond its capacity
  std::size_t held_bytes_ = 0;
};

}  // namespace quorate
