#include "sim/programs/monitor/key_changes.h"

#include <utility>

#include "engine/kv/envelope.h"
#include "sim/history/reference_model.h"

namespace quorate::sim {
namespace {

using WrittenRows = std::map<std::string, std::optional<ModelRow>>;

// For etcd's requests, which the model alone can run. It yields the joint effect of the entry.
WrittenRows DifferenceAt(const ReferenceModel& model, const Txn& txn, Index index) {
  const ModelRows before = model.RowsFor(txn, Index(index.value() - 1));
  const ModelRows after = model.RowsFor(txn, index);
  WrittenRows written;
  for (const auto& [key, row] : before) {
    if (!after.contains(key)) written[key] = std::nullopt;
  }
  for (const auto& [key, row] : after) {
    if (const auto old = before.find(key); old == before.end() || old->second != row)
      written[key] = row;
  }
  return written;
}

// `earlier`: by the transactions before it in its entry.
WrittenRows RowsWrittenBy(const ReferenceModel& model, const Txn& txn, const TxnRules& rules,
                          const WrittenRows& earlier) {
  const Index index(rules.version.ord);
  if (ShapeOf(txn).is_history) {
    WrittenRows written = DifferenceAt(model, txn, index);
    std::erase_if(written, [&](const auto& one) { return earlier.contains(one.first); });
    return written;
  }
  ModelRows rows = model.RowsFor(txn, Index(index.value() - 1));
  for (const auto& [key, row] : earlier) {
    rows.erase(key);
    if (row) rows[key] = *row;
  }
  return RunReferenceTxn(txn, std::move(rows), rules).writes;
}

// Whether the lease has ended with the entry at `rules.version`, and had the key until then.
bool EndsWithLease(const HistoryModel& model, const TxnRules& rules, std::int64_t lease,
                   const std::string& key) {
  const history::Result before =
      model.Answer({history::Read{{key}}}, rules, Index(rules.version.ord - 1)).result;
  if (before.steps.empty() || before.steps[0].rows.empty() ||
      before.steps[0].rows[0].lease != lease)
    return false;
  return model.Answer({history::InspectLease{lease}}, rules, Index(rules.version.ord))
             .result.status == history::Status::kLeaseNotFound;
}

// nullopt: none of the steps can have made the change, so another transaction of the entry has.
std::optional<HistoryCause> CauseAmong(const history::Steps& steps, const KeyChange& change,
                                       const HistoryModel& model, const TxnRules& rules) {
  using enum HistoryCause::Kind;
  for (const history::Step& step : steps) {
    const auto* const write = std::get_if<history::Write>(&step);
    if (write != nullptr && change.value && write->key == change.key)
      return HistoryCause{kKeyStep, write->lease, change.key};
    if (change.value) continue;
    const auto* const erase = std::get_if<history::Erase>(&step);
    if (erase != nullptr && IsInRange(erase->keys, change.key))
      return HistoryCause{kKeyStep, 0, std::string(erase->keys.key)};
    const auto* const revoke = std::get_if<history::Revoke>(&step);
    if (revoke != nullptr && EndsWithLease(model, rules, revoke->lease, change.key))
      return HistoryCause{kRevoke, revoke->lease};
    const auto* const age = std::get_if<history::Age>(&step);
    if (age != nullptr && EndsWithLease(model, rules, age->lease, change.key))
      return HistoryCause{kExpiry, age->lease};
  }
  return std::nullopt;
}

// In a strong era, it is a fallback write.
bool IsOwnAppend(const Replica& replica, const AppendOrigin& append) {
  if (const Era* const era = replica.era(append.group)) return era->logs().own() == append.origin;
  const Raft* const raft = replica.group(append.group);
  return raft != nullptr && raft->mode().mode == Mode::kStrong && raft->mode().era == append.era;
}

}  // namespace

void KeyChangeReader::ReadEntry(GroupId group, Index index, const Entry& entry,
                                std::vector<AppliedWrite>& writes) {
  const ReferenceModel* const model = serial_.model(group);
  if (model == nullptr || index <= model->horizon() || index > model->applied()) return;
  const EntryEffect& effect = *model->EffectAt(index);
  Nonce nonce;
  std::string_view rest;
  if (effect.kind == EntryEffect::Kind::kOpened && DecodeNonce(entry.payload.bytes(), nonce, rest))
    sessions_[{group, SessionId(index.value())}] = nonce.node;
  Envelope envelope;
  TxnBatch batch;
  std::vector<TxnResult> results;
  if (effect.kind != EntryEffect::Kind::kApplied || !DecodeEnvelope(entry, envelope) ||
      !DecodeTxnBatch(TxnBatchOf(envelope.command).value_or(""), batch) ||
      !DecodeTxnResults(effect.reply.results, results))
    return;
  const auto session = sessions_.find({group, envelope.session});
  const NodeId node = session == sessions_.end() ? NodeId() : session->second;
  const TxnRules rules{batch.clock, Version{model->StrongEraAt(index), index.value(), 0}};
  WrittenRows earlier;
  for (std::size_t i = 0; i < results.size(); ++i) {
    if (results[i].status > ReplyStatus::kConditionFailed) continue;
    AppliedWrite write{group, node, model->DateAt(index)};
    const std::optional<history::Steps> steps = HistoryStepsOf(batch.txns[i]);
    for (const auto& [key, row] : RowsWrittenBy(*model, batch.txns[i], rules, earlier)) {
      KeyChange change = row ? KeyChange{key, row->value, row->expiry_ms} : KeyChange{key};
      if (steps) change.cause = CauseAmong(*steps, change, model->history(), rules);
      if (steps && !change.cause) continue;
      write.changes.push_back(std::move(change));
      earlier[key] = row;
    }
    if (!write.changes.empty()) writes.push_back(std::move(write));
  }
}

std::vector<AppliedWrite> KeyChangeReader::Read(const Replica& replica, const Effect& effect,
                                                std::uint64_t now_ms) {
  std::vector<AppliedWrite> writes;
  if (const auto* const apply = std::get_if<Apply>(&effect)) {
    Index& applied = applied_[apply->group];
    Index index = apply->first;
    for (const Entry& entry : apply->entries) {
      if (index > applied) ReadEntry(apply->group, applied = index, entry, writes);
      index = Next(index);
    }
  }
  const auto* const persist = std::get_if<Persist>(&effect);
  if (persist == nullptr) return writes;
  for (const LogRecord& record : persist->records) {
    const auto* const append = std::get_if<AppendOrigin>(&record);
    if (append == nullptr || !IsOwnAppend(replica, *append)) continue;
    std::uint64_t& logged = logged_[{append->group, append->era, append->origin}];
    std::uint64_t number = append->first.value();
    for (const OriginEntry& entry : append->entries) {
      EventualWrites decoded;
      if (number++ <= logged || !DecodeWrites(entry.payload.bytes(), decoded)) continue;
      logged = number - 1;
      for (const EventualWrite& one : decoded) {
        const KeyChange change{std::string(one.key), std::optional<std::string>(one.value),
                               one.expiry_ms, one.is_refresh};
        writes.push_back({append->group, replica.self(), now_ms, {change}, true});
      }
    }
  }
  return writes;
}

}  // namespace quorate::sim
