#include "engine/kv/owned_txn.h"

#include <algorithm>
#include <new>
#include <type_traits>
#include <utility>

namespace quorate {

struct OwnedTxn::Copier {
  OwnedTxn& owner;

  void operator()(const char* /*name*/, std::string_view& bytes, FieldRole /*role*/ = {}) const {
    bytes = owner.Copy(bytes);
  }
  void operator()(const char* /*name*/, std::vector<history::Step>& steps,
                  FieldRole /*role*/) const {
    owner.body_->held_bytes += steps.size() * sizeof(history::Step);
    for (history::Step& step : steps)
      std::visit([this](auto& one) { one.Fields(one, *this); }, step);
  }
  void operator()(const char* /*name*/, auto& /*field*/, FieldRole /*role*/ = {}) const {}
};

OwnedTxn::OwnedTxn(std::initializer_list<TxnOp> ops) {
  for (const TxnOp& op : ops) Add(op);
}

OwnedTxn::OwnedTxn(const Txn& txn) {
  Reserve(EncodedSize(txn));
  for (const TxnCompare& compare : txn.compares) AddCompare(compare);
  for (const TxnOp& op : txn.then) Add(op);
  for (const TxnOp& op : txn.otherwise) AddOtherwise(op);
}

OwnedTxn OwnedTxn::OfHistory(std::span<const history::Step> steps) {
  std::size_t bytes = 0;
  const auto count = [&bytes]<class Field>(const char* /*name*/, const Field& field) {
    if constexpr (std::is_same_v<Field, std::string_view>) bytes += field.size();
  };
  for (const history::Step& step : steps)
    std::visit([&count](const auto& one) { one.Fields(one, count); }, step);
  OwnedTxn txn;
  txn.Reserve(bytes);
  txn.Add(HistoryOpOf(steps));
  return txn;
}

const Txn& OwnedTxn::Empty() {
  static const Txn empty{};
  return empty;
}

void OwnedTxn::Destroy() {
  body_->~Body();
  ::operator delete(body_);
}

OwnedTxn::Body& OwnedTxn::body() {
  constexpr std::size_t kTypicalBytes = 64;
  if (body_ == nullptr) Reserve(kTypicalBytes);
  return *body_;
}

void OwnedTxn::Reserve(std::size_t bytes) {
  if (body_ == nullptr) {
    char* const memory = static_cast<char*>(::operator new(sizeof(Body) + bytes));
    body_ = new (memory) Body;
    body_->free = {memory + sizeof(Body), bytes};
    body_->first_block_bytes = bytes;
  } else if (bytes > body_->free.size()) {
    // Blocks grow with the transaction, so that many short strings need few of them.
    constexpr std::size_t kMinBlockBytes = 128;
    body_->free =
        body_->later_blocks.emplace_back(std::max({bytes, kMinBlockBytes, body_->held_bytes / 8}));
  }
}

std::string_view OwnedTxn::Copy(std::string_view bytes) {
  if (bytes.empty()) return "";
  if (bytes.size() > body_->free.size()) Reserve(bytes.size());
  char* const copy = body_->free.data();
  bytes.copy(copy, bytes.size());
  body_->free = body_->free.subspan(bytes.size());
  body_->held_bytes += bytes.size();
  return {copy, bytes.size()};
}

void OwnedTxn::Adopt(TxnOp& op) {
  std::visit([this](auto& one) { one.Fields(one, Copier{*this}); }, op);
  body_->held_bytes += sizeof(op);
}

void OwnedTxn::AddCompare(const TxnCompare& compare) {
  TxnCompare::Fields(body().txn.compares.emplace_back(compare), Copier{*this});
  body_->held_bytes += sizeof(compare);
}

void OwnedTxn::Add(TxnOp op) { Adopt(body().txn.then.emplace_back(std::move(op))); }

void OwnedTxn::AddOneOfMany(const TxnOp& op, std::size_t bytes) {
  constexpr std::size_t kGrowth = 4;
  TxnOps& ops = body().txn.then;
  if (ops.size() == ops.capacity()) ops.reserve(kGrowth * ops.size());
  // What stays unused is not counted, so it must be in proportion to what is.
  if (bytes > body_->free.size())
    Reserve(std::min(bytes * (ops.capacity() - ops.size()), bytes + 2 * body_->held_bytes));
  Adopt(ops.emplace_back(op));
}

void OwnedTxn::KeepLast(std::size_t operations) {
  TxnOps& ops = body().txn.then;
  REQUIRE(operations <= ops.size());
  ops.erase(ops.begin(), ops.end() - operations);
}

void OwnedTxn::Clear() {
  if (body_ == nullptr) return;
  body_->txn.compares.clear();
  body_->txn.then.clear();
  body_->txn.otherwise.clear();
  body_->later_blocks.clear();
  body_->free = {reinterpret_cast<char*>(body_ + 1), body_->first_block_bytes};
  body_->held_bytes = 0;
}

void OwnedTxn::AddOtherwise(TxnOp op) { Adopt(body().txn.otherwise.emplace_back(std::move(op))); }

}  // namespace quorate
