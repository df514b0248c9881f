// engine/kv/owned_txn.h — a transaction together with the bytes of its keys and values.
//
// Model: a request stays in this form from its protocol adapter until the service encodes a batch.
// Ownership: adding an item copies its strings. The transaction and the copies keep their addresses when this object is moved.
#pragma once
#include <cstddef>
#include <initializer_list>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "engine/kv/txn.h"

namespace quorate {

// One pointer, because a request is moved often. A short transaction takes one allocation.
class OwnedTxn {
 public:
  OwnedTxn() = default;
  OwnedTxn(std::initializer_list<TxnOp> ops);
  explicit OwnedTxn(const Txn& txn);
  // The transaction that carries this request to a history.
  static OwnedTxn OfHistory(std::span<const history::Step> steps);
  OwnedTxn(const OwnedTxn& other) : OwnedTxn(*other) {}
  OwnedTxn(OwnedTxn&& other) noexcept : body_(other.body_) { other.body_ = nullptr; }
  OwnedTxn& operator=(const OwnedTxn& other) { return *this = OwnedTxn(other); }
  OwnedTxn& operator=(OwnedTxn&& other) noexcept {
    OwnedTxn taken(std::move(other));
    std::swap(body_, taken.body_);
    return *this;
  }
  ~OwnedTxn() {
    if (body_ != nullptr) Destroy();
  }

  // Strings of this many bytes are about to be added.
  void Reserve(std::size_t bytes);
  void AddCompare(const TxnCompare& compare);
  void Add(TxnOp op);
  void AddOtherwise(TxnOp op);
  // As `Add`, for one of many operations of about this many bytes.
  void AddOneOfMany(const TxnOp& op, std::size_t bytes);
  // Removes the other operations of `then`, but not their strings.
  void KeepLast(std::size_t operations);
  // Keeps the first block of memory.
  void Clear();

  const Txn& operator*() const { return body_ == nullptr ? Empty() : body_->txn; }
  const Txn* operator->() const { return &**this; }
  // Of its strings and its items.
  std::size_t held_bytes() const { return body_ == nullptr ? 0 : body_->held_bytes; }

 private:
  struct Copier;
  // The first block of strings follows it in memory.
  struct Body {
    Txn txn;
    std::span<char> free;  // of the last block
    std::size_t first_block_bytes = 0;
    std::vector<std::vector<char>> later_blocks;
    std::size_t held_bytes = 0;
  };

  static const Txn& Empty();
  void Destroy();
  Body& body();
  std::string_view Copy(std::string_view bytes);
  void Adopt(TxnOp& op);

  Body* body_ = nullptr;
};

}  // namespace quorate
