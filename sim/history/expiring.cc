#include "sim/history/expiring.h"

#include <algorithm>
#include <map>
#include <utility>

#include "sim/history/reference_txn.h"

namespace quorate::sim {
namespace {

std::vector<TxnShape> WritingTransactionsOf(const Operation& op) {
  const KeyTxn* const write = std::get_if<KeyTxn>(&op.call);
  std::vector<TxnShape> shapes;
  TxnBatch batch;
  if (write == nullptr || !DecodeTxnBatch(write->encoded, batch)) return shapes;
  for (const Txn& txn : batch.txns) shapes.push_back(sim::ShapeOf(txn));
  std::erase_if(shapes, [](const TxnShape& shape) { return !shape.writes; });
  return shapes;
}

// False: nothing is left that could be judged.
bool Keep(Operation& op, KeyTxn& txn, const UnjudgedKeys& gone) {
  const auto is_gone = [&](const auto& item) { return gone.contains(item.key); };
  const bool conditions = std::erase_if(txn.compares, is_gone) > 0;
  const bool told = op.ok() && !op.completion->reply.rows.empty();
  if (conditions && op.ok() && op.completion->reply.status != ReplyStatus::kOk) return false;
  // Whether it was refused for what is left out now nobody knows.
  if (conditions && !op.ok()) op.over_by = kNoPlace;
  std::erase_if(txn.writes, is_gone);
  if (told) std::erase_if(op.completion->reply.rows, is_gone);
  return !txn.writes.empty() || !txn.compares.empty();
}

bool Keep(Operation& op, const UnjudgedKeys& gone) {
  if (KeyTxn* txn = std::get_if<KeyTxn>(&op.call)) return Keep(op, *txn, gone);
  const Read* read = std::get_if<Read>(&op.call);
  if (read == nullptr) return true;
  if (read->form == Read::Form::kGet) return !gone.contains(read->key);
  if (op.ok()) {
    std::erase_if(op.completion->reply.rows,
                  [&](const ReplyRow& row) { return gone.contains(row.key); });
  }
  return true;
}

}  // namespace

std::size_t MaxRevisionsOfTransactions(const Operation& op) {
  std::size_t revisions = 0;
  for (const TxnShape& shape : WritingTransactionsOf(op))
    revisions += shape.operations + shape.extra_revisions;
  return revisions;
}

bool WritesToHistory(const Operation& op) {
  return std::ranges::any_of(WritingTransactionsOf(op), &TxnShape::is_history);
}

bool UnjudgedKeys::contains(const std::string& key) const {
  return keys_.contains(key) || std::any_of(ranges_.begin(), ranges_.end(), [&](const auto& range) {
           return key >= range.first && (range.second.empty() || key < range.second);
         });
}

void UnjudgedKeys::Add(const Operation& op) {
  const KeyTxn* txn = std::get_if<KeyTxn>(&op.call);
  if (txn == nullptr) return;
  for (const KeyWrite& write : txn->writes) {
    if (write.expiry_ms != 0 || txn->form == KeyTxn::Form::kSetExpiry) keys_.insert(write.key);
  }
  for (const TxnShape& shape : WritingTransactionsOf(op)) {
    keys_.insert(shape.keys.begin(), shape.keys.end());
    ranges_.insert(shape.deleted_ranges.begin(), shape.deleted_ranges.end());
  }
}

History WithoutExpiring(const History& history) {
  std::map<GroupId, UnjudgedKeys> expiring;
  for (const Operation& op : history.operations) expiring[op.group].Add(op);
  std::erase_if(expiring, [](const auto& one) { return one.second.empty(); });
  if (expiring.empty()) return history;
  History left{history.header, {}, history.based_eras};
  for (const Operation& whole : history.operations) {
    const auto gone = expiring.find(whole.group);
    Operation op = whole;
    if (gone == expiring.end() || Keep(op, gone->second)) left.operations.push_back(std::move(op));
  }
  return left;
}

}  // namespace quorate::sim
