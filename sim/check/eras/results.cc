#include "sim/check/eras/results.h"

#include <algorithm>
#include <optional>
#include <ranges>
#include <set>
#include <string>

#include "absl/strings/str_cat.h"
#include "engine/kv/txn.h"
#include "sim/check/eras_show.h"
#include "sim/history/call_text.h"

namespace quorate::sim {
namespace {

std::optional<ModelRow> RowWrittenBy(const CreatedWrite& write, Version version) {
  if (!write.value) return std::nullopt;
  return ModelRow{*write.value, version, write.expiry_ms};
}

// What an entry does with one key.
struct KeyInEntry {
  OriginAt dot;
  const CreatedWrite* write;  // nullptr: it only reads the key
  bool is_copied;             // by a refresh, a change of fields or a rename
};

// The rows that the entry's node may have had under the key. A write names the version that it replaced
// or refreshed. A key that is only read had any row that the node itself had not overwritten.
void ListPossibleRows(const RecordedEra& era, const WritesByKey::value_type& of_key,
                      const KeyInEntry& use, const VersionVector& seen,
                      std::vector<std::optional<ModelRow>>& rows) {
  const auto& [key, writes] = of_key;
  const CreatedWrite* const own = use.write;
  const CreatedWrite* const last_seen = era.LatestWrite(of_key, seen);
  const CreatedWrite* last_own = nullptr;
  for (const CreatedWrite& other : writes) {
    if (other.dot.origin == use.dot.origin && other.dot.seq < use.dot.seq) last_own = &other;
  }
  // The write of a node that had not noticed its restore comes back if the later one was removed before it was covered.
  const std::vector<Index> removed =
      era.unaware.empty() ? std::vector<Index>() : era.coverage.RemovedAt(key, writes);
  const auto hides = [&](const CreatedWrite* later, const CreatedWrite& other) {
    if (later == nullptr || !other.IsBefore(*later)) return false;
    if (removed.empty()) return true;
    const Index later_at = removed[static_cast<std::size_t>(later - writes.data())];
    const Index other_at = removed[static_cast<std::size_t>(&other - writes.data())];
    return later_at == Index() || (other_at != Index() && other_at <= later_at);
  };
  Version found;
  if (own != nullptr) found = own->refreshed != Version{} ? own->version : own->replaced;
  rows.clear();
  for (const CreatedWrite& other : writes) {
    const bool fits = own != nullptr ? other.version == found : !hides(last_own, other);
    const bool is_outdated = use.is_copied && hides(last_seen, other);
    if (other.dot != use.dot && fits && !is_outdated)
      rows.push_back(RowWrittenBy(other, other.version));
  }
  if (rows.empty() || (own == nullptr && last_seen == nullptr && last_own == nullptr))
    rows.emplace_back();
}

}  // namespace

void EraResultCheck::CheckRead(const EraReplica& replica, const EraQuery& query,
                               const KvReply& reply, const VersionVector& merged) {
  if (replica.era.restored.empty()) return CheckReadAt(replica, query, reply, merged, Index());
  // The reply does not say which removals its node had applied, so it passes if it is right for any.
  const Verdicts before = verdicts_;
  std::vector<Index> removals = replica.era.coverage.Removals();
  removals.insert(removals.begin(), Index());
  for (const Index applied : std::views::reverse(removals)) {
    verdicts_ = before;
    CheckReadAt(replica, query, reply, merged, applied);
    if (!verdicts_.found() && verdicts_.passed_over() == before.passed_over()) return;
  }
}

void EraResultCheck::CheckReadAt(const EraReplica& replica, const EraQuery& query,
                                 const KvReply& reply, const VersionVector& merged, Index applied) {
  const RecordedEra& era = replica.era;
  const std::string_view bytes = TxnBatchOf(query.command).value_or("");
  TxnBatch batch;
  if (!DecodeTxnBatch(bytes, batch)) return;
  std::set<std::string> named;
  bool needs_all = false;
  for (const Txn& txn : batch.txns) {
    const TxnShape shape = ShapeOf(txn);
    if (shape.writes) return;
    named.insert(shape.keys.begin(), shape.keys.end());
    needs_all |= shape.has_unnamed_keys;
  }
  MergedRows state;
  state.earliest_ms = std::max(query.time_ms, era.expired_ms);
  state.latest_ms = std::max(state.earliest_ms, era.latest_expired_ms);
  for (const auto& of_key : era.entries.writes) {
    if (!needs_all && !named.contains(of_key.first)) continue;
    const CreatedWrite* const latest = era.LatestWrite(of_key, merged, applied);
    if (latest != nullptr && latest->value)
      state.rows[of_key.first] = {*latest->value, latest->version, latest->expiry_ms};
    if (latest == nullptr || latest->value || latest->dot == OriginAt{}) ++state.max_stored_keys;
  }
  verdicts_.Expect(query.check, IsRightReplyToReads(batch, reply, state, limits_), [&] {
    std::string rows;
    for (const auto& [key, row] : state.rows) rows += " " + ShowRow(key, row);
    return absl::StrCat(replica.Prefix(), "answers ", RenderTransactions(bytes), " with ",
                        Render(reply), "; expected it to follow from the merge of ", Render(merged),
                        ":", rows.empty() ? " no rows" : rows);
  });
}

void EraResultCheck::CheckWrite(const EraReplica& replica, std::string_view command,
                                const KvReply& reply, OriginAt dot, const VersionVector& seen) {
  RecordedEra& era = replica.era;
  const std::optional<std::string_view> bytes = TxnBatchOf(command);
  TxnBatch batch;
  if (!bytes || !DecodeTxnBatch(*bytes, batch)) return;
  EntryWrites entry{.earliest_ms = MillisOf(era.entries.Find(dot)->stamp)};
  entry.latest_ms = std::max(entry.earliest_ms, era.latest_expired_ms);
  std::set<std::string> refreshed;
  std::set<std::string> rewritten;
  bool reads_rows = false;
  for (const Txn& txn : batch.txns) {
    const TxnShape shape = ShapeOf(txn);
    reads_rows = reads_rows || (!shape.writes && !shape.keys.empty()) || !shape.refreshed.empty() ||
                 !shape.rewritten.empty();
    for (const std::string& key : shape.keys) entry.keys.try_emplace(key);
    refreshed.insert(shape.refreshed.begin(), shape.refreshed.end());
    rewritten.insert(shape.rewritten.begin(), shape.rewritten.end());
  }
  for (auto& of_key : era.entries.writes) {
    auto& [key, writes] = of_key;
    const auto own = std::find_if(writes.rbegin(), writes.rend(),
                                  [dot](const CreatedWrite& one) { return one.dot == dot; });
    const bool is_written = own != writes.rend();
    if (!is_written && !entry.keys.contains(key)) continue;
    const KeyInEntry use{dot, is_written ? &*own : nullptr,
                         refreshed.contains(key) || rewritten.contains(key)};
    EntryWrites::Key& expected = entry.keys[key];
    if (is_written) {
      own->is_retimed = refreshed.contains(key);
      expected.is_refresh = own->refreshed != Version{};
      expected.write.emplace(RowWrittenBy(*own, Version{}));
    }
    ListPossibleRows(era, of_key, use, seen, expected.before);
  }
  const bool is_excused = reads_rows && record_.planted.MayBeAt(replica.node, replica.id.group);
  const bool is_valid = is_excused || IsRightReplyToWrites(batch, reply, entry);
  verdicts_.Expect(Check::kEventualResult, is_valid, [&] {
    return absl::StrCat(replica.Prefix(), "the reply ", Render(reply), " or the entry ", Show(dot),
                        " does not follow from ", RenderTransactions(*bytes));
  });
}

bool EraResultCheck::CheckRefresh(std::string_view key, const CreatedWrite& refresh,
                                  const std::vector<CreatedWrite>& earlier) {
  const auto was_written = [&](const std::optional<std::string>& value) {
    return std::ranges::any_of(earlier, [&](const CreatedWrite& other) {
      return other.version == refresh.version && other.value == value;
    });
  };
  // The fault `disk.other_row` flips a value's last bit, and a refresh repeats what its replica has.
  std::optional<std::string> unflipped = refresh.value;
  if (record_.planted.was_ever_anywhere() && unflipped && !unflipped->empty())
    unflipped->back() ^= 1;
  const bool is_right = was_written(refresh.value);
  verdicts_.Expect(Check::kEventualResult, is_right || was_written(unflipped), [&] {
    return absl::StrCat(Show(refresh.dot), " refreshes a value of ", std::string(key),
                        " that was never written with that version");
  });
  return is_right;
}

}  // namespace quorate::sim
