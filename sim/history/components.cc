// The components of our own history, as problems for the search.
#include <algorithm>
#include <iterator>
#include <map>
#include <set>

#include "absl/strings/str_cat.h"
#include "sim/history/expiring.h"
#include "sim/history/wgl.h"

namespace quorate::sim {
namespace {

// A range as far as its reply speaks of it.
struct Span {
  std::string from;
  std::string to;  // empty = to the end
};

Span SpanOf(const Read& range, const KvReply& reply) {
  // Between the last row and the continuation there is nothing; behind it, nothing is said.
  return {range.key, reply.continuation ? *reply.continuation : range.to};
}

// What part an operation has in the search.
enum class Part : std::uint8_t { kNone, kTold, kMaybe };

Part PartOf(const Operation& op) {
  if (std::holds_alternative<SessionOpening>(op.call) || HasTransactions(op.call))
    return Part::kNone;
  const Read* read = std::get_if<Read>(&op.call);
  switch (op.outcome()) {
    case OutcomeClass::kFail:
      return Part::kNone;
    case OutcomeClass::kInfo:
      return read == nullptr ? Part::kMaybe : Part::kNone;
    case OutcomeClass::kOk:
      break;
  }
  if (read != nullptr && read->stale) return Part::kNone;
  switch (op.completion->reply.status) {
    case ReplyStatus::kOk:
    case ReplyStatus::kNotFound:
    case ReplyStatus::kConditionFailed:
    case ReplyStatus::kNotANumber:
      return Part::kTold;
    case ReplyStatus::kTooBig:
    case ReplyStatus::kMalformed:
    case ReplyStatus::kWrongEpoch:
    case ReplyStatus::kOverQuota:
    case ReplyStatus::kNoHistory:
    case ReplyStatus::kLeaseNotFound:
    case ReplyStatus::kLeaseFull:
      return Part::kNone;
    case ReplyStatus::kSessionUnknown:
      return Part::kMaybe;  // an earlier entry of the same retry may have applied it
  }
  UNREACHABLE("closed list");
}

// The keys of one group, joined where one operation touches several.
class Keys {
 public:
  void Add(const std::string& key) { ids_.try_emplace(key, 0); }
  void Seal() {
    for (auto& [key, id] : ids_) {
      id = names_.size();
      names_.push_back(key);
      parent_.push_back(id);
    }
  }
  std::size_t size() const { return names_.size(); }
  const std::string& name(std::size_t id) const { return names_[id]; }
  std::size_t IdOf(const std::string& key) const { return ids_.at(key); }
  std::vector<std::size_t> Inside(const Span& span) const {
    std::vector<std::size_t> inside;
    for (auto at = ids_.lower_bound(span.from); at != ids_.end(); ++at) {
      if (!span.to.empty() && at->first >= span.to) break;
      inside.push_back(at->second);
    }
    return inside;
  }
  void Join(const std::vector<std::size_t>& ids) {
    for (std::size_t i = 1; i < ids.size(); ++i) parent_[Root(ids[i])] = Root(ids[0]);
  }
  std::size_t Root(std::size_t id) {
    while (parent_[id] != id) id = parent_[id] = parent_[parent_[id]];
    return id;
  }

 private:
  std::map<std::string, std::size_t> ids_;
  std::vector<std::string> names_;
  std::vector<std::size_t> parent_;
};

// Turns operations into tests, writes and sights over the cells of one component.
class Builder {
 public:
  Builder(const std::map<std::string, CellId>& cells, Problem& problem)
      : cells_(cells), problem_(problem) {}

  SearchOp Build(const Operation& op) {
    SearchOp out;
    out.call = op.invoked.value();
    out.text = Render(op);
    const bool told = PartOf(op) == Part::kTold;
    if (told) {
      out.ret = op.completed.value();
      out.outcome = op.completion->reply.status == ReplyStatus::kOk ? SearchOp::Outcome::kDone
                                                                    : SearchOp::Outcome::kRefused;
    } else {
      out.outcome = SearchOp::Outcome::kEither;
      out.must = op.over_by != kNoPlace;
      if (out.must) out.ret = op.over_by.value();
    }
    // A read at a log index follows the write at that index.
    if (told || (op.completion && !op.ok() && op.completion->serial != Index(0)))
      out.claimed =
          2 * op.completion->serial.value() + (std::holds_alternative<Read>(op.call) ? 2 : 1);
    if (const Read* read = std::get_if<Read>(&op.call)) {
      BuildRead(*read, op.completion->reply, out);
      return out;
    }
    BuildWrite(std::get<KeyTxn>(op.call), out);
    if (told) Tell(std::get<KeyTxn>(op.call), op.completion->reply, out);
    LoosenUntold(out);
    return out;
  }

 private:
  CellId CellOf(const std::string& key) const { return cells_.at(key); }
  ValueId ValueOf(const std::string& text) { return problem_.values.Intern(text); }

  CellTest TestOf(const KeyCompare& compare) {
    using Kind = CellTest::Kind;
    const CellId cell = CellOf(compare.key);
    if (compare.value) return {cell, Kind::kValueIs, ValueOf(*compare.value), {}};
    const Version version = compare.version.value_or(Version{});
    return {cell, version == Version{} ? Kind::kIsAbsent : Kind::kVersionIs, kAbsent, version};
  }

  // Requires: it changes no expiry time; `WithoutExpiring` has removed such writes.
  void BuildWrite(const KeyTxn& txn, SearchOp& out) {
    for (const KeyCompare& compare : txn.compares) out.tests.push_back(TestOf(compare));
    for (const KeyWrite& write : txn.writes) {
      CellWrite& built = out.writes.emplace_back();
      built.cell = CellOf(write.key);
      if (write.value) built.value = ValueOf(*write.value);
      if (txn.Deletes(write)) built.kind = CellWrite::Kind::kErase;
      if (txn.form == KeyTxn::Form::kDelete)
        out.tests.push_back({built.cell, CellTest::Kind::kIsPresent, kAbsent, {}});
      if (txn.form == KeyTxn::Form::kIncrement) {
        out.tests.push_back({built.cell, CellTest::Kind::kCanAdd, kAbsent, {}, txn.by});
        built.kind = CellWrite::Kind::kAdd;
        built.by = txn.by;
      }
    }
  }

  CellSight Sight(const ReplyRow& row) {
    CellSight sight;
    sight.cell = CellOf(row.key);
    sight.version = row.version;
    if (row.value) {
      sight.value = ValueOf(*row.value);
    } else if (row.version == Version{}) {
      sight.value = kAbsent;
    }
    return sight;
  }

  // What the reply to a command adds: versions of what it wrote, or rows found instead.
  void Tell(const KeyTxn& txn, const KvReply& reply, SearchOp& out) {
    if (out.outcome == SearchOp::Outcome::kRefused) {
      for (const ReplyRow& row : reply.rows) out.sights.push_back(Sight(row));
      return;
    }
    // One row a write, in order; a reply of another shape says nothing that can be used here.
    if (reply.rows.size() != out.writes.size()) return;
    for (std::size_t i = 0; i < out.writes.size(); ++i) {
      if (out.writes[i].kind != CellWrite::Kind::kErase)
        out.writes[i].version = reply.rows[i].version;
    }
    if (txn.form == KeyTxn::Form::kIncrement && reply.rows.front().value) {
      CellSight sight = Sight(reply.rows.front());
      sight.after = true;
      out.sights.push_back(sight);
    }
  }

  // Nobody knows the version of a row whose writer was not heard from, nor the rows with which some eras began: whether a
  // test on them held cannot be told, so the operation may also be left out.
  void LoosenUntold(SearchOp& out) const {
    const bool by_version =
        std::any_of(out.tests.begin(), out.tests.end(),
                    [](const CellTest& test) { return test.kind == CellTest::Kind::kVersionIs; });
    const bool by_base = problem_.based_era != 0 && !out.tests.empty();
    if (out.outcome != SearchOp::Outcome::kEither || !(by_version || by_base)) return;
    out.outcome = SearchOp::Outcome::kDone;
    out.must = false;
    out.ret = kForever;
  }

  void BuildRead(const Read& read, const KvReply& reply, SearchOp& out) {
    out.outcome = SearchOp::Outcome::kDone;
    if (read.form == Read::Form::kGet) {
      for (const ReplyRow& row : reply.rows) out.sights.push_back(Sight(row));
      return;
    }
    const Span span = SpanOf(read, reply);
    std::set<std::string> seen;
    for (const ReplyRow& row : reply.rows) {
      out.sights.push_back(Sight(row));
      seen.insert(row.key);
    }
    for (auto at = cells_.lower_bound(span.from); at != cells_.end(); ++at) {
      if (!span.to.empty() && at->first >= span.to) break;
      if (seen.contains(at->first)) continue;
      CellSight absent;
      absent.cell = at->second;
      absent.value = kAbsent;
      out.sights.push_back(absent);
    }
  }

  const std::map<std::string, CellId>& cells_;
  Problem& problem_;
};

// The keys that an operation touches or speaks of.
std::vector<std::size_t> TouchedBy(const Operation& op, const Keys& keys) {
  std::vector<std::size_t> touched;
  if (const KeyTxn* txn = std::get_if<KeyTxn>(&op.call)) {
    for (const std::string& key : txn->Keys()) touched.push_back(keys.IdOf(key));
    return touched;
  }
  const Read& read = std::get<Read>(op.call);
  if (read.form == Read::Form::kGet) return {keys.IdOf(read.key)};
  touched = keys.Inside(SpanOf(read, op.completion->reply));
  for (const ReplyRow& row : op.completion->reply.rows) touched.push_back(keys.IdOf(row.key));
  return touched;
}

void AddKeys(const Operation& op, Keys& keys) {
  if (const KeyTxn* txn = std::get_if<KeyTxn>(&op.call)) {
    for (const std::string& key : txn->Keys()) keys.Add(key);
  } else if (const Read& read = std::get<Read>(op.call); read.form == Read::Form::kGet) {
    keys.Add(read.key);
  }
  if (!op.ok()) return;
  for (const ReplyRow& row : op.completion->reply.rows) keys.Add(row.key);
}

std::string NameOfProblem(GroupId group, std::uint32_t era,
                          const std::map<std::string, CellId>& cells) {
  std::string name = absl::StrCat("namespace ", group.value(), ", ");
  if (era != 0) absl::StrAppend(&name, "era ", era, ", ");
  if (cells.size() > 4)
    return absl::StrCat(name, cells.size(), " keys from ", cells.begin()->first);
  for (const auto& [key, cell] : cells) absl::StrAppend(&name, cell == 0 ? "key " : ", ", key);
  return name;
}

// `based_era`: as in `Problem`.
void ProblemsOfEra(GroupId group, std::uint32_t based_era, const std::vector<const Operation*>& ops,
                   std::vector<Problem>& problems) {
  Keys keys;
  for (const Operation* op : ops) AddKeys(*op, keys);
  keys.Seal();
  std::vector<std::vector<std::size_t>> touched;
  for (const Operation* op : ops) {
    touched.push_back(TouchedBy(*op, keys));
    keys.Join(touched.back());
  }
  std::map<std::size_t, std::map<std::string, CellId>> components;  // by root
  for (std::size_t id = 0; id < keys.size(); ++id) {
    auto& cells = components[keys.Root(id)];
    cells.emplace(keys.name(id), static_cast<CellId>(cells.size()));
  }
  std::map<std::size_t, std::vector<const Operation*>> members;
  for (std::size_t i = 0; i < ops.size(); ++i) {
    if (!touched[i].empty()) members[keys.Root(touched[i].front())].push_back(ops[i]);
  }
  for (const auto& [root, list] : members) {
    const auto& cells = components[root];
    Problem problem;
    problem.name = NameOfProblem(group, based_era, cells);
    problem.based_era = based_era;
    problem.cells = static_cast<std::uint32_t>(cells.size());
    Builder builder(cells, problem);
    for (const Operation* op : list) problem.ops.push_back(builder.Build(*op));
    problems.push_back(std::move(problem));
  }
}

// Whether the operation may have its place in the era that `from` began and `to` ended; nullptr: the first one, the last one.
bool MayBeIn(const Operation& op, const BasedEra* from, const BasedEra* to) {
  if (PartOf(op) == Part::kTold) {
    const Revision revision = op.completion->reply.revision;
    return (from == nullptr || revision >= from->revision) &&
           (to == nullptr || revision < to->revision);
  }
  const Index index = op.over_by == kNoPlace ? Index(0) : op.completion->serial;
  if (index == Index(0)) return true;
  return (from == nullptr || index > from->at) && (to == nullptr || index < to->at);
}

void ProblemsOfGroup(GroupId group, const std::vector<BasedEra>& eras,
                     const std::vector<const Operation*>& ops, std::vector<Problem>& problems) {
  for (std::size_t i = 0; i <= eras.size(); ++i) {
    const BasedEra* const from = i == 0 ? nullptr : &eras[i - 1];
    const BasedEra* const to = i == eras.size() ? nullptr : &eras[i];
    std::vector<const Operation*> members;
    std::copy_if(ops.begin(), ops.end(), std::back_inserter(members),
                 [&](const Operation* op) { return MayBeIn(*op, from, to); });
    ProblemsOfEra(group, from == nullptr ? 0 : from->era, members, problems);
  }
}

}  // namespace

std::vector<Problem> ProblemsOf(const History& whole) {
  const History history = WithoutExpiring(whole);
  std::map<GroupId, std::vector<const Operation*>> groups;
  for (const Operation& op : history.operations) {
    if (PartOf(op) != Part::kNone) groups[op.group].push_back(&op);
  }
  std::vector<Problem> problems;
  for (const auto& [group, ops] : groups) {
    const auto eras = history.based_eras.find(group);
    ProblemsOfGroup(group,
                    eras == history.based_eras.end() ? std::vector<BasedEra>() : eras->second, ops,
                    problems);
  }
  return problems;
}

}  // namespace quorate::sim
