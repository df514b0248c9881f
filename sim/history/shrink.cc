// Smaller counterexamples, and their text. Each step is sound: what it leaves is a violation that the whole
// history has as well, never one that the cutting made.
#include <algorithm>
#include <iterator>
#include <map>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "sim/history/wgl.h"

namespace quorate::sim {
namespace {

using OpSet = std::set<std::uint32_t>;

constexpr std::uint64_t kMinShrinkSteps = 400'000;
constexpr std::size_t kReadableOps = 8;  // so few keep their known initial state
constexpr std::size_t kMaxContextOps = 2'000;

// Tries smaller problems until the steps run out.
class Shrinker {
 public:
  // Fewer operations can be harder to refute, so one candidate gets only a multiple of what the whole problem took.
  Shrinker(Problem problem, const SearchLimits& limits)
      : problem_(std::move(problem)), limits_(limits) {
    const SearchResult whole = Search(problem_, limits);
    const std::uint64_t cost = whole.steps + problem_.ops.size();
    stuck_ = whole.stuck;
    limits_.steps = 4 * cost + 2'000;
    left_ = std::max(kMinShrinkSteps, std::min(64 * cost, limits.steps));
  }

  Problem Run() && {
    if (stuck_ && HasAppends(problem_)) FocusOnRead(problem_.ops[*stuck_]);
    CutEnd();
    for (std::size_t before = 0; before != problem_.ops.size() && left_ > 0;) {
      before = problem_.ops.size();
      DropInPieces(&Shrinker::CanDropReader);
      DropInPieces(HasAppends(problem_) ? &Shrinker::CanDropUnread : &Shrinker::CanDropValue);
      CutEnd();
      if (before == problem_.ops.size() && before > kReadableOps) CutStart();
    }
    return std::move(problem_);
  }

 private:
  bool StillWrong(Problem& candidate) {
    if (left_ == 0) return false;
    const SearchResult result = Search(candidate, limits_);
    Spend(result.steps + candidate.ops.size() + 1);
    return result.verdict == SearchVerdict::kViolation;
  }
  void Spend(std::uint64_t steps) { left_ -= std::min(left_, steps); }

  bool Adopt(std::vector<SearchOp> ops) {
    std::vector<SearchOp> all = std::exchange(problem_.ops, std::move(ops));
    if (StillWrong(problem_)) return true;
    problem_.ops = std::move(all);
    return false;
  }

  // Linearizability is prefix-closed: whoever had not returned by `end` need not have happened.
  static std::vector<SearchOp> Until(const std::vector<SearchOp>& ops, std::uint64_t end) {
    std::vector<SearchOp> kept;
    for (const SearchOp& op : ops) {
      if (op.call > end) continue;
      kept.push_back(op);
      if (op.ret <= end) continue;
      kept.back().must = false;
      kept.back().ret = kForever;
    }
    // Of these, one that writes nothing constrains nothing.
    std::erase_if(kept, [](const SearchOp& op) { return !op.must && !MayWrite(op); });
    return kept;
  }

  // A guess that saves most of the work: one read is wrong, given the puts and the appends that it contains.
  void FocusOnRead(const SearchOp& read) {
    if (!read.must || read.sights.empty() || !read.sights[0].value) return;
    const std::string& seen = problem_.values.text(*read.sights[0].value);
    std::vector<SearchOp> ops = Until(problem_.ops, read.ret);
    std::erase_if(ops, [&](const SearchOp& op) {
      if (!MayWrite(op)) return op.call != read.call;
      return op.writes[0].kind == CellWrite::Kind::kAppend &&
             seen.find(problem_.values.text(op.writes[0].value)) == std::string::npos;
    });
    Adopt(std::move(ops));
  }

  void CutEnd() {
    std::vector<std::uint64_t> ends;
    for (const SearchOp& op : problem_.ops) {
      if (op.must) ends.push_back(op.ret);
    }
    std::sort(ends.begin(), ends.end());
    const std::vector<SearchOp> all = problem_.ops;
    std::size_t low = 0;
    std::size_t high = ends.size();  // the whole is wrong
    while (low < high && left_ > 0) {
      const std::size_t middle = low + (high - low) / 2;
      problem_.ops = Until(all, ends[middle]);
      if (StillWrong(problem_)) {
        high = middle;
      } else {
        low = middle + 1;
      }
    }
    problem_.ops = high < ends.size() ? Until(all, ends[high]) : all;
  }

  // What happens from `start` on, after an unknown state. An operation that was running then may have taken effect already.
  static std::vector<SearchOp> From(const std::vector<SearchOp>& ops, std::uint64_t start) {
    std::vector<SearchOp> kept;
    for (const SearchOp& op : ops) {
      const bool is_optional =
          op.call < start || (op.outcome == SearchOp::Outcome::kEither && !op.tests.empty());
      if (op.ret < start || (is_optional && !MayWrite(op))) continue;
      kept.push_back(op);
      if (!is_optional) continue;
      kept.back().must = false;
      kept.back().ret = kForever;
    }
    return kept;
  }

  void CutStart() {
    if (HasAppends(problem_)) return;
    Problem open = problem_;
    open.based_era = ~std::uint32_t{0};  // any version may be there
    if (problem_.based_era != open.based_era) open.name += ", whatever it held before";
    const std::vector<SearchOp> all = problem_.ops;
    std::vector<std::uint64_t> starts;
    for (const SearchOp& op : all) starts.push_back(op.call);
    std::sort(starts.begin(), starts.end());
    for (std::size_t low = 1, high = starts.size(); low < high;) {
      const std::size_t middle = low + (high - low) / 2;
      open.ops = From(all, starts[middle]);
      if (!StillWrong(open)) {
        high = middle;
        continue;
      }
      if (open.ops.size() < problem_.ops.size()) problem_ = open;
      low = middle + 1;
    }
  }

  std::vector<SearchOp> Without(const OpSet& dropped) const {
    std::vector<SearchOp> kept;
    for (std::uint32_t i = 0; i < problem_.ops.size(); ++i) {
      if (!dropped.contains(i)) kept.push_back(problem_.ops[i]);
    }
    return kept;
  }

  // `can_drop` adds an operation, and those that must go with it, if that is sound. Halves first, then smaller pieces.
  void DropInPieces(bool (Shrinker::*can_drop)(std::uint32_t, OpSet&)) {
    IndexValues();
    for (std::size_t size = problem_.ops.size(); size > 0 && left_ > 0; size /= 2) {
      for (std::uint32_t from = 0; from < problem_.ops.size() && left_ > 0;) {
        OpSet dropped;
        std::uint32_t at = from;
        for (; at < problem_.ops.size() && dropped.size() < size && left_ > 0; ++at) {
          OpSet more;
          if (!dropped.contains(at) && (this->*can_drop)(at, more)) dropped.merge(more);
        }
        if (dropped.empty()) break;
        if (Adopt(Without(dropped))) {
          IndexValues();
        } else {
          from = at;
        }
      }
    }
  }

  // An operation that writes nothing can be left out of any order.
  bool CanDropReader(std::uint32_t op, OpSet& dropped) {
    dropped.insert(op);
    return !MayWrite(problem_.ops[op]);
  }

  // Among appends: if no read contains what an operation wrote, none ran between it and the next put.
  bool CanDropUnread(std::uint32_t op, OpSet& dropped) {
    if (!MayWrite(problem_.ops[op])) return false;
    dropped.insert(op);
    const std::string& written = problem_.values.text(problem_.ops[op].writes[0].value);
    return std::none_of(uses_.begin(), uses_.end(), [&](const auto& use) {
      if (use.second.readers.empty()) return false;
      const std::string& seen = problem_.values.text(use.first.second);
      Spend(seen.size() / 256);
      return seen.find(written) != std::string::npos;
    });
  }

  void IndexValues() {
    uses_.clear();
    opaque_cells_.clear();
    version_readers_.clear();
    for (std::uint32_t i = 0; i < problem_.ops.size(); ++i) {
      const SearchOp& op = problem_.ops[i];
      const auto note = [&](CellId cell, bool by_version) {
        if (!SaysWhatItSaw(op, cell)) opaque_cells_.insert(cell);
        if (by_version) version_readers_[cell].push_back(i);
      };
      for (const CellWrite& write : op.writes) {
        note(write.cell, false);
        if (MayWrite(op)) ++uses_[{write.cell, write.value}].writers;
      }
      for (const CellTest& test : op.tests) {
        note(test.cell, test.kind == CellTest::Kind::kVersionIs);
        if (test.kind == CellTest::Kind::kValueIs)
          uses_[{test.cell, test.value}].readers.push_back(i);
      }
      for (const CellSight& sight : op.sights) {
        note(sight.cell, !sight.value);
        if (sight.value) uses_[{sight.cell, *sight.value}].readers.push_back(i);
      }
    }
  }

  static bool TouchesOnly(const SearchOp& op, CellId cell) {
    const auto elsewhere = [cell](const auto& part) { return part.cell != cell; };
    return std::none_of(op.tests.begin(), op.tests.end(), elsewhere) &&
           std::none_of(op.writes.begin(), op.writes.end(), elsewhere) &&
           std::none_of(op.sights.begin(), op.sights.end(), elsewhere);
  }

  // Whether an operation whose part in the cell depends on what it holds says what that was.
  static bool SaysWhatItSaw(const SearchOp& op, CellId cell) {
    bool silent = false;
    for (const CellTest& test : op.tests) {
      if (test.cell == cell) silent |= op.outcome != SearchOp::Outcome::kDone || !Names(test);
    }
    const bool sees =
        std::any_of(op.sights.begin(), op.sights.end(), [cell](const CellSight& sight) {
          return sight.cell == cell && !sight.after && sight.value.has_value();
        });
    const bool plain =
        std::all_of(op.writes.begin(), op.writes.end(), [cell](const CellWrite& write) {
          return write.cell != cell || write.kind == CellWrite::Kind::kSet;
        });
    return plain && (!silent || sees);
  }
  static bool Names(const CellTest& test) {
    return test.kind == CellTest::Kind::kValueIs || test.kind == CellTest::Kind::kVersionIs ||
           test.kind == CellTest::Kind::kIsAbsent;
  }

  // Whether `op` says that it saw what `write` wrote. A version that nobody knows may be anyone's.
  static bool Saw(const SearchOp& op, const CellWrite& write) {
    const auto version = [&](const Version& seen) {
      return seen != Version{} && (write.version == Version{} || write.version == seen);
    };
    return std::any_of(op.sights.begin(), op.sights.end(),
                       [&](const CellSight& s) {
                         return s.cell == write.cell &&
                                (s.value == write.value || (!s.value && version(s.version)));
                       }) ||
           std::any_of(op.tests.begin(), op.tests.end(), [&](const CellTest& t) {
             const bool value = t.kind == CellTest::Kind::kValueIs && t.value == write.value;
             const bool by_version = t.kind == CellTest::Kind::kVersionIs && version(t.version);
             return t.cell == write.cell && (value || by_version);
           });
  }

  // A value that one operation wrote may go with everyone who saw it: take them out of any order, and the
  // rest explains itself by what the cell held before. That needs every other operation on the cell to say
  // by value what it saw.
  bool CanDropValue(std::uint32_t first, OpSet& dropped) {
    for (std::vector<std::uint32_t> open = {first}; !open.empty();) {
      const std::uint32_t op = open.back();
      open.pop_back();
      const SearchOp& writer = problem_.ops[op];
      if (!dropped.insert(op).second || !MayWrite(writer)) continue;
      const CellWrite& write = writer.writes[0];
      if (writer.writes.size() != 1 || write.kind != CellWrite::Kind::kSet) return false;
      if (!TouchesOnly(writer, write.cell) || problem_.initial == write.value) return false;
      if (problem_.based_era != 0) return false;  // it may have begun with that value, too
      const Uses& uses = uses_[{write.cell, write.value}];
      if (uses.writers != 1 || opaque_cells_.contains(write.cell)) return false;
      open.insert(open.end(), uses.readers.begin(), uses.readers.end());
      const std::vector<std::uint32_t>& by_version = version_readers_[write.cell];
      std::copy_if(by_version.begin(), by_version.end(), std::back_inserter(open),
                   [&](std::uint32_t other) { return Saw(problem_.ops[other], write); });
      Spend(1 + by_version.size() / 16);
    }
    return true;
  }

  struct Uses {
    std::size_t writers = 0;
    std::vector<std::uint32_t> readers;
  };

  Problem problem_;
  SearchLimits limits_;  // of one candidate
  std::uint64_t left_ = 0;
  std::optional<std::uint32_t> stuck_;  // in the whole problem
  std::map<std::pair<CellId, ValueId>, Uses> uses_;
  std::set<CellId> opaque_cells_;  // some operation depends on them without saying what it saw
  std::map<CellId, std::vector<std::uint32_t>> version_readers_;
};

// The operations of `part`, and the latest others of `whole` that overlap its span. Calls identify operations.
std::vector<WitnessOp> WitnessOf(const Problem& whole, Problem part, const SearchLimits& limits) {
  const std::optional<std::uint32_t> stuck = Search(part, limits).stuck;
  std::map<std::uint64_t, WitnessOp::Role> roles;
  std::uint64_t begin = kForever;
  std::uint64_t end = 0;
  for (std::uint32_t i = 0; i < part.ops.size(); ++i) {
    const SearchOp& op = part.ops[i];
    roles[op.call] = i == stuck ? WitnessOp::Role::kStuck : WitnessOp::Role::kPart;
    begin = std::min(begin, op.call);
    end = std::max(end, op.must ? op.ret : op.call);
  }
  std::vector<WitnessOp> witness;
  for (auto op = whole.ops.rbegin(); op != whole.ops.rend(); ++op) {
    if (const auto role = roles.find(op->call); role != roles.end()) {
      witness.push_back({op->call, op->ret, op->text, role->second});
    } else if (op->call <= end && op->ret >= begin && witness.size() < kMaxContextOps) {
      witness.push_back({op->call, op->ret, op->text, WitnessOp::Role::kContext});
    }
  }
  return witness;
}

}  // namespace

Problem Shrink(Problem problem, const SearchLimits& limits) {
  return Shrinker(std::move(problem), limits).Run();
}

std::string RenderCounterexample(const Problem& problem, const SearchLimits& limits) {
  constexpr std::size_t kMostLines = 40;
  Problem copy = problem;
  const SearchResult result = Search(copy, limits);
  std::vector<std::uint32_t> by_call(problem.ops.size());
  for (std::uint32_t i = 0; i < by_call.size(); ++i) by_call[i] = i;
  std::sort(by_call.begin(), by_call.end(), [&](std::uint32_t a, std::uint32_t b) {
    return problem.ops[a].call < problem.ops[b].call;
  });
  std::string out = absl::StrCat(problem.name, ": no order of these ", problem.ops.size(),
                                 " operations explains every reply\n");
  const auto line = [&](std::uint32_t op) {
    absl::StrAppend(&out, "  ", problem.ops[op].text, "\n");
  };
  for (std::size_t i = 0; i < std::min(kMostLines, by_call.size()); ++i) line(by_call[i]);
  if (by_call.size() > kMostLines) {
    absl::StrAppend(&out, "  … and ", by_call.size() - kMostLines, " more\n");
  }
  if (result.stuck) {
    absl::StrAppend(&out, "  after the longest order (", result.longest,
                    " operations) this one cannot be placed:\n");
    line(*result.stuck);
  }
  return out;
}

LinearizabilityResult CheckLinearizable(std::vector<Problem> problems, const SearchLimits& limits) {
  LinearizabilityResult result;
  result.components = problems.size();
  // A search starts again in each round. The budget grows fourfold, so that adds a third to the steps of the last one.
  for (std::uint64_t steps_per_op = 16; !problems.empty(); steps_per_op *= 4) {
    std::vector<Problem> harder;
    for (Problem& problem : problems) {
      SearchLimits round = limits;
      const std::uint64_t ops = problem.ops.size() + 1;
      if (problems.size() > 1 && steps_per_op < limits.steps / ops)
        round.steps = steps_per_op * ops;
      const SearchResult found = Search(problem, round);
      result.steps += found.steps;
      if (found.verdict == SearchVerdict::kViolation) {
        Problem part = Shrink(problem, limits);
        result.verdict = SearchVerdict::kViolation;
        result.counterexample = RenderCounterexample(part, limits);
        result.witness = WitnessOf(problem, std::move(part), limits);
        return result;
      }
      if (found.verdict == SearchVerdict::kLinearizable) continue;
      if (round.steps < limits.steps && !found.out_of_memory) {
        harder.push_back(std::move(problem));
        continue;
      }
      result.verdict = SearchVerdict::kUnknown;
      result.out_of_memory |= found.out_of_memory;
      if (result.unknown_components++ == 0) result.undecided = problem.name;
    }
    problems = std::move(harder);
  }
  return result;
}

}  // namespace quorate::sim
