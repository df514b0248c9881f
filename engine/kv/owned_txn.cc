#include "engine/kv/owned_txn.h"

#include <algorithm>
#include <utility>

namespace quorate {

struct OwnedTxn::Copier {
  OwnedTxn& owner;

  void operator()(const char* /*name*/, std::string_view& bytes, FieldRole /*role*/ = {}) const {
    bytes = owner.Copy(bytes);
  }
  void operator()(const char* /*name*/, std::vector<history::Step>& steps,
                  FieldRole /*role*/) const {
    owner.held_bytes_ += steps.size() * sizeof(history::Step);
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

OwnedTxn::OwnedTxn(OwnedTxn&& other) noexcept = default;
OwnedTxn& OwnedTxn::operator=(OwnedTxn&& other) noexcept = default;
OwnedTxn::~OwnedTxn() = default;

void OwnedTxn::Reserve(std::size_t bytes) {
  const std::size_t free = blocks_.empty() ? 0 : blocks_.back().capacity() - blocks_.back().size();
  if (bytes <= free) return;
  // Blocks grow with the transaction, so that many short strings need few of them.
  constexpr std::size_t kMinBlockBytes = 128;
  blocks_.emplace_back().reserve(std::max({bytes, kMinBlockBytes, held_bytes_ / 8}));
}

std::string_view OwnedTxn::Copy(std::string_view bytes) {
  if (bytes.empty()) return "";
  Reserve(bytes.size());
  std::vector<char>& block = blocks_.back();
  block.insert(block.end(), bytes.begin(), bytes.end());
  held_bytes_ += bytes.size();
  return {block.data() + block.size() - bytes.size(), bytes.size()};
}

void OwnedTxn::Adopt(TxnOp& op) {
  std::visit([this](auto& one) { one.Fields(one, Copier{*this}); }, op);
  held_bytes_ += sizeof(op);
}

void OwnedTxn::AddCompare(const TxnCompare& compare) {
  TxnCompare::Fields(txn_.compares.emplace_back(compare), Copier{*this});
  held_bytes_ += sizeof(compare);
}

void OwnedTxn::Add(TxnOp op) { Adopt(txn_.then.emplace_back(std::move(op))); }

void OwnedTxn::AddOtherwise(TxnOp op) { Adopt(txn_.otherwise.emplace_back(std::move(op))); }

}  // namespace quorate
