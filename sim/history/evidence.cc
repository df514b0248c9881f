#include "sim/history/evidence.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "absl/strings/str_cat.h"
#include "engine/base/check.h"

namespace quorate::sim {
namespace {

bool ShowsRows(ReplyStatus status) {
  switch (status) {
    case ReplyStatus::kOk:
    case ReplyStatus::kNotFound:
    case ReplyStatus::kConditionFailed:
    case ReplyStatus::kNotANumber:
      return true;
    case ReplyStatus::kTooBig:
    case ReplyStatus::kMalformed:
    case ReplyStatus::kSessionUnknown:
    case ReplyStatus::kWrongEpoch:
    case ReplyStatus::kOverQuota:
    case ReplyStatus::kNoHistory:
    case ReplyStatus::kLeaseNotFound:
    case ReplyStatus::kLeaseFull:
      return false;
  }
  UNREACHABLE("closed list");
}

// Whether `row` is a reason to refuse the transaction.
bool ExplainsRefusal(const KeyTxn& txn, const ReplyRow& row) {
  using Form = KeyTxn::Form;
  if (txn.form == Form::kDelete || txn.form == Form::kSetExpiry) return row.version == Version{};
  if (txn.form == Form::kIncrement) {
    const auto number = NumberIn(row.value.value_or("0"));
    std::int64_t sum = 0;
    return !number || __builtin_add_overflow(*number, txn.by, &sum);
  }
  return std::ranges::any_of(txn.compares, [&](const KeyCompare& compare) {
    if (compare.key != row.key) return false;
    if (compare.value || txn.form == Form::kCas) return row.value != compare.value;
    return row.version != compare.version.value_or(Version{});
  });
}

}  // namespace

std::optional<std::int64_t> NumberIn(const std::string& text) {
  std::int64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  if (std::to_string(number) != text) return std::nullopt;  // "007"
  return number;
}

bool IsTold(const Operation& op) {
  return op.ok() && !std::holds_alternative<SessionOpening>(op.call);
}

Change ChangeOf(const Operation& op) {
  const KeyTxn* txn = std::get_if<KeyTxn>(&op.call);
  if (txn == nullptr) return Change::kNone;
  if (HasTransactions(op.call)) return Change::kPerhaps;
  if (op.completion->reply.status != ReplyStatus::kOk || txn->writes.empty()) return Change::kNone;
  // A batch of deletes alone does not say whether a row was there.
  return txn->has_one_key() || txn->HasPuts() ? Change::kSure : Change::kPerhaps;
}

bool IsWithoutRows(const Operation& op) {
  const KeyTxn* txn = std::get_if<KeyTxn>(&op.call);
  if (txn == nullptr || !op.ok() || !ShowsRows(op.completion->reply.status)) return false;
  const bool none_due = txn->form == KeyTxn::Form::kBatch && txn->writes.empty() &&
                        op.completion->reply.status == ReplyStatus::kOk;
  return op.completion->reply.rows.empty() && !none_due;
}

bool IsStale(const Operation& op) {
  const Read* read = std::get_if<Read>(&op.call);
  return read != nullptr && read->stale;
}

void EvidenceBook::Find(std::string rule, const std::string& why, std::size_t a, std::size_t b) {
  if (found_) return;
  std::string what = absl::StrCat(why, "\n  ", Render(op(a)));
  if (a != b) absl::StrAppend(&what, "\n  ", Render(op(b)));
  found_ = VersionFinding{std::move(rule), std::move(what), OpId(a), OpId(b)};
}

void EvidenceBook::Collect(const std::vector<std::size_t>& members) {
  for (const std::size_t member : members) CollectKeys(member);
  for (const std::size_t member : members) {
    if (!found_ && IsTold(op(member))) CollectOne(member);
  }
}

void EvidenceBook::Excuse(const KeyTxn& txn) {
  for (const KeyWrite& write : txn.writes) {
    Excuses& excuses = excuses_[write.key];
    if (write.value) excuses.values.insert(*write.value);
    excuses.erased |= txn.Deletes(write);
    excuses.any_number |= txn.form == KeyTxn::Form::kIncrement;
  }
}

void EvidenceBook::CollectKeys(std::size_t at) {
  const Operation& o = op(at);
  if (const KeyTxn* txn = std::get_if<KeyTxn>(&o.call)) {
    const bool unknown =
        o.outcome() == OutcomeClass::kInfo ||
        (o.ok() && (reply(at).status == ReplyStatus::kSessionUnknown || IsWithoutRows(o)));
    if (unknown) Excuse(*txn);
    for (const std::string& key : txn->Keys()) evidence_[key];
  }
  if (!o.ok()) return;
  for (const ReplyRow& row : reply(at).rows) evidence_[row.key];
}

void EvidenceBook::Say(const std::string& key, Evidence evidence) {
  ++counts_.sights;
  evidence_[key].push_back(std::move(evidence));
}

void EvidenceBook::SayRow(std::size_t at, Position position, const ReplyRow& row) {
  Evidence evidence{
      .position = position, .op = at, .version = row.version, .value = row.value, .added = {}};
  evidence.kind = row.version == Version{} ? Evidence::Kind::kSeenAbsent : Evidence::Kind::kSeen;
  if (row.version == Version{} && row.value) {
    return Find("version", "a row without a version", at, at);
  }
  Say(row.key, std::move(evidence));
}

void EvidenceBook::SayAbsent(std::size_t at, Position position, const std::string& key) {
  Say(key, {position, Evidence::Kind::kSeenAbsent, at});
}

void EvidenceBook::CollectOne(std::size_t at) {
  ++counts_.operations;
  if (!ShowsRows(reply(at).status) || HasTransactions(op(at).call)) return;
  if (const Read* read = std::get_if<Read>(&op(at).call)) return CollectRead(at, *read);
  const KeyTxn& txn = std::get<KeyTxn>(op(at).call);
  if (IsWithoutRows(op(at))) return;
  if (reply(at).status != ReplyStatus::kOk) return CollectRefused(at, txn);
  if (ChangeOf(op(at)) == Change::kSure && reply(at).revision == Revision(0)) {
    return Find("revision", "a change without a revision", at, at);
  }
  CollectWrite(at, txn);
}

void EvidenceBook::CollectRead(std::size_t at, const Read& read) {
  const Position position = EvaluatedAt(reply(at).revision);
  if (read.form == Read::Form::kGet) {
    const bool shaped =
        reply(at).rows.size() == 1 && reply(at).rows[0].key == read.key &&
        (reply(at).status == ReplyStatus::kOk) == reply(at).rows[0].value.has_value();
    if (!shaped) return Find("effect", "not a reply to a get of this key", at, at);
    return SayRow(at, position, reply(at).rows[0]);
  }
  CollectScan(at, read, position);
}

void EvidenceBook::CollectScan(std::size_t at, const Read& range, Position position) {
  const KvReply& told = reply(at);
  std::set<std::string> seen;
  const std::string* before = nullptr;
  for (const ReplyRow& row : told.rows) {
    const bool inside = row.key >= range.key && (range.to.empty() || row.key < range.to) &&
                        (before == nullptr || *before < row.key);
    if (!inside) return Find("scan", "a row out of range or order", at, at);
    if (!row.value) return Find("scan", "a row without a value", at, at);
    before = &row.key;
    seen.insert(row.key);
    SayRow(at, position, row);
  }
  if (range.limit != 0 && told.rows.size() > range.limit) {
    return Find("scan", "more rows than requested", at, at);
  }
  if (told.continuation && before != nullptr && *told.continuation <= *before) {
    return Find("scan", "a continuation that goes backwards", at, at);
  }
  const std::string& end = told.continuation ? *told.continuation : range.to;
  for (auto key = evidence_.lower_bound(range.key); key != evidence_.end(); ++key) {
    if (!end.empty() && key->first >= end) break;
    if (!seen.contains(key->first)) SayAbsent(at, position, key->first);
  }
}

void EvidenceBook::CollectRefused(std::size_t at, const KeyTxn& txn) {
  const KvReply& told = reply(at);
  for (const ReplyRow& row : told.rows) SayRow(at, EvaluatedAt(told.revision), row);
  if (txn.has_one_key() && (told.rows.size() != 1 || told.rows[0].key != txn.writes[0].key)) {
    return Find("effect", "refused without reporting the current row", at, at);
  }
  const auto explains = [&](const ReplyRow& row) { return ExplainsRefusal(txn, row); };
  if (std::ranges::all_of(told.rows, explains)) return;
  Find("effect",
       txn.has_one_key() ? "refused without a reason" : "refused although its conditions held", at,
       at);
}

void EvidenceBook::CollectWrite(std::size_t at, const KeyTxn& txn) {
  using Kind = Evidence::Kind;
  const KvReply& told = reply(at);
  if (txn.has_one_key() && (told.rows.size() != 1 || told.rows[0].key != txn.writes[0].key)) {
    return Find("effect", "a write that does not name its row", at, at);
  }
  if (told.rows.size() != txn.writes.size()) {
    return Find("effect", "a batch that does not name its rows", at, at);
  }
  const Change change = ChangeOf(op(at));
  const bool is_sure = change == Change::kSure;
  const Position after = is_sure ? ChangeAt(told.revision) : EvaluatedAt(told.revision);
  const Position before = is_sure ? JustBefore(told.revision) : after;
  // Of one that perhaps changed nothing, only what holds afterwards is known for certain.
  if (change != Change::kPerhaps) {
    for (const auto& [key, value, version] : txn.compares) {
      if (value) Say(key, {before, Kind::kSeenValue, at, {}, value});
      if (!value) SayRow(at, before, {key, version.value_or(Version{}), std::nullopt});
    }
  }
  if (txn.form == KeyTxn::Form::kDelete) Say(txn.writes[0].key, {before, Kind::kSeenSome, at});
  std::map<std::string, std::size_t> last;  // a key written twice has what was written last
  for (std::size_t i = 0; i < txn.writes.size(); ++i) last[txn.writes[i].key] = i;
  for (const auto& [key, i] : last) {
    const ReplyRow& row = told.rows[i];
    const bool deletes = txn.Deletes(txn.writes[i]);
    if (row.key != key || deletes != (row.version == Version{})) {
      return Find("version", "a write without a version, or a delete with one", at, at);
    }
    Evidence put{after, deletes ? Kind::kErased : Kind::kPut, at, row.version, txn.writes[i].value};
    if (txn.form == KeyTxn::Form::kIncrement) {
      put.value = row.value;
      put.added = txn.by;
    }
    Say(key, std::move(put));
  }
}

}  // namespace quorate::sim
