#include "sim/history/expiring.h"

#include <algorithm>
#include <map>
#include <utility>

#include "engine/base/match.h"
#include "sim/history/reference_txn.h"

namespace quorate::sim {
namespace {

std::vector<TxnShape> WritingTransactionsOf(const Operation& op) {
  const Command* const command = std::get_if<Command>(&op.call);
  const auto* const transactions =
      command == nullptr ? nullptr : std::get_if<Transactions>(command);
  std::vector<TxnShape> shapes;
  TxnBatch batch;
  if (transactions == nullptr || !DecodeTxnBatch(transactions->batch, batch)) return shapes;
  for (const Txn& txn : batch.txns) shapes.push_back(sim::ShapeOf(txn));
  std::erase_if(shapes, [](const TxnShape& shape) { return !shape.writes; });
  return shapes;
}

// Of a command on one key.
const std::string& SingleKeyOf(const Command& command) {
  static const std::string kNone;
  return std::visit(Match{[](const Batch&) -> const std::string& { return kNone; },
                          [](const Transactions&) -> const std::string& { return kNone; },
                          [](const auto& one) -> const std::string& { return one.key; }},
                    command);
}

// False: nothing is left that could be judged.
bool Keep(Operation& op, Batch& batch, const UnjudgedKeys& gone) {
  const auto is_gone = [&](const auto& item) { return gone.contains(item.key); };
  const bool conditions = std::erase_if(batch.conditions, is_gone) > 0;
  const bool told = op.ok() && !op.completion->reply.rows.empty();
  if (conditions && op.ok() && op.completion->reply.status != ReplyStatus::kOk) return false;
  // Whether it was refused for what is left out now nobody knows.
  if (conditions && !op.ok()) op.over_by = kNoPlace;
  std::erase_if(batch.writes, is_gone);
  if (told) std::erase_if(op.completion->reply.rows, is_gone);
  return !batch.writes.empty() || !batch.conditions.empty();
}

bool Keep(Operation& op, const UnjudgedKeys& gone) {
  if (Command* command = std::get_if<Command>(&op.call)) {
    if (Batch* batch = std::get_if<Batch>(command)) return Keep(op, *batch, gone);
    return !gone.contains(SingleKeyOf(*command));
  }
  const Read* read = std::get_if<Read>(&op.call);
  if (read == nullptr) return true;
  if (const Get* get = std::get_if<Get>(&read->query)) return !gone.contains(get->key);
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
  const Command* command = std::get_if<Command>(&op.call);
  if (command == nullptr) return;
  const auto add = [&](const auto& write) {
    if (write.expiry_ms != 0) keys_.insert(write.key);
  };
  std::visit(Match{
                 add,
                 [](const Delete&) {},
                 [](const Increment&) {},  // it keeps what there is
                 [&](const SetExpiry& c) { keys_.insert(c.key); },
                 [&](const Transactions&) {
                   for (const TxnShape& shape : WritingTransactionsOf(op)) {
                     keys_.insert(shape.keys.begin(), shape.keys.end());
                     ranges_.insert(shape.deleted_ranges.begin(), shape.deleted_ranges.end());
                   }
                 },
                 [&](const Batch& c) {
                   for (const BatchWrite& write : c.writes) add(write);
                 },
             },
             *command);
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
