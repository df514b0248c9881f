#include "sim/report/slice.h"

#include <algorithm>
#include <map>
#include <set>

#include "engine/base/bytes.h"
#include "sim/report/facts.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

constexpr std::size_t kMaxCandidates = 20'000;  // the latest steps that are not routine
constexpr std::size_t kLastSteps = 20;
constexpr std::size_t kMaxRareRepeats = 3;
constexpr std::size_t kIdleTimers = 2;
constexpr std::size_t kMaxCauseDistance = 5'000;  // in steps

struct Subjects {
  std::set<std::uint32_t> nodes;
  std::string group;
  std::set<std::uint64_t> numbers;
  bool has_clock = false;
  std::set<std::string> operations;  // "p3 [12,"
};

Subjects SubjectsOf(const Violation& violation) {
  Subjects subjects;
  subjects.has_clock = violation.what.contains("cluster time");
  const std::vector<std::string> groups = GroupNames::MentionedIn(violation.what);
  if (violation.what.contains(" of the system group")) subjects.group = "sys";
  if (!groups.empty()) subjects.group = groups[0];
  std::string spaced = Printable(violation.what);
  std::replace_if(
      spaced.begin(), spaced.end(), [](char c) { return c == ':' || c == '/' || c == '@'; }, ' ');
  std::string_view previous;
  for (std::string_view rest = spaced; !rest.empty();) {
    std::string_view word = TakeWord(rest);
    if (IsNumbered(previous, 'p') && word.starts_with('['))
      subjects.operations.insert(Cat(previous, " ", word));
    if (word.ends_with(',') || word.ends_with(';')) word.remove_suffix(1);
    if (IsNumbered(word, 'n') || previous == "node") {
      subjects.nodes.insert(
          static_cast<std::uint32_t>(LeadingNumber(word.substr(previous == "node" ? 0 : 1))));
    } else if (LeadingNumber(word) > 0 && previous != "group" && previous != "namespace") {
      subjects.numbers.insert(LeadingNumber(word));
    }
    previous = word;
  }
  return subjects;
}

// How much a fact says about the course of a run, from 0 to 100.
int WeightOf(const Fact& fact) {
  if (fact.is_routine) return 0;
  struct Rule {
    std::string_view part;
    int weight;
  };
  // The first match counts.
  static constexpr Rule kRules[] = {
      {"fault ", 90},       {"dies", 90},           {"boots", 90},        {"stops", 90},
      {"refuses", 90},      {"loses", 90},          {"failed", 90},       {"Failed", 90},
      {"truncate", 80},     {"configuration/", 80}, {"switch-step/", 80}, {"reset 0/0", 25},
      {": reset", 70},      {"drop-group", 80},     {"drop era", 70},     {"drop-", 50},
      {"skip-to", 70},      {"Generation", 35},     {"phase ", 70},       {"acts in the mode", 30},
      {"mode ", 70},        {"becomes leader", 70}, {"becomes pre-", 25}, {"becomes", 55},
      {"members ", 60},     {"needs ", 70},         {" pre for=", 20},    {"mismatch", 55},
      {"refused", 55},      {"stale-term", 55},     {"no-space", 55},     {"no-leader", 30},
      {"not-applied", 55},  {"unknown", 55},        {"Snapshot", 55},     {"Chunk", 40},
      {"TimeoutNow", 55},   {"Vote", 45},           {"vote", 45},         {"term ", 45},
      {"Flush", 40},        {" append", 45},        {"request", 45},      {"RunQuery", 45},
      {"ReadIndex", 45},    {"Prepare", 45},        {"commit ", 35},      {"applies", 30},
      {"durable ", 15},     {"applied ", 25},       {"CommitNotice", 15}, {" have=", 15},
      {"DigestReport", 15}, {"time floor", 15}};
  if (fact.kind == Fact::Kind::kMark) return 55;
  if (fact.kind == Fact::Kind::kClient) return fact.text.contains(" begins ") ? 20 : 45;
  if (fact.kind == Fact::Kind::kLoss) return 25;
  if (fact.text.contains("RepairReply")) return fact.text.contains("damaged") ? 100 : 55;
  for (const Rule& rule : kRules) {
    if (fact.text.contains(rule.part)) return rule.weight;
  }
  return fact.kind == Fact::Kind::kNote ? 45 : 30;
}

// Equal for steps that do the same thing with other numbers.
std::string ShapeOfStep(std::uint32_t node, const std::vector<Fact>& facts) {
  std::string shape = Cat(node);
  for (const Fact& fact : facts) {
    if (fact.is_routine) continue;
    shape += fact.group;
    std::copy_if(fact.text.begin(), fact.text.end(), std::back_inserter(shape),
                 [](char c) { return (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z'); });
  }
  return shape;
}

// When a cluster is stuck, it matters which groups were quiesced or woken.
std::vector<Fact> FactsOfStuckStep(const TraceStep& step) {
  std::vector<Fact> facts = FactsOf(step);
  for (Fact& fact : facts)
    fact.is_routine &= !(fact.kind == Fact::Kind::kMark && fact.text.starts_with("(group."));
  return facts;
}

bool ChangesFaults(const TraceStep& step) {
  return std::any_of(step.notes.begin(), step.notes.end(), [](const std::string& note) {
    return note.starts_with("fault ") || note.starts_with("the core is healed");
  });
}

// The position of the first step that injects a fault; 0 if none does.
std::size_t FirstFaultStep(const std::deque<TraceStep>& steps) {
  for (std::size_t i = 0; i < steps.size(); ++i) {
    for (const std::string& note : steps[i].notes) {
      if (note.starts_with("fault ")) return i;
    }
  }
  return 0;
}

// The position after the last step that matches; the end if none does.
template <class Matches>
std::size_t AfterLast(const std::deque<TraceStep>& steps, const Matches& matches) {
  const auto last = std::find_if(steps.rbegin(), steps.rend(), matches);
  return last == steps.rend() ? steps.size() : static_cast<std::size_t>(steps.rend() - last);
}

// Which steps do something that their node has not done before. A stuck cluster repeats itself until the deadline.
std::vector<bool> NovelSteps(const std::deque<TraceStep>& steps) {
  std::set<std::pair<std::uint32_t, Digest>> seen;
  std::vector<bool> novel(steps.size());
  for (std::size_t i = 0; i < steps.size(); ++i) {
    for (const Fact& fact : FactsOfStuckStep(steps[i])) {
      const std::string text =
          fact.group +
          fact.text.substr(0, std::min(fact.text.find(" to n"), fact.text.find(" from n")));
      if (!fact.is_routine && seen.emplace(steps[i].node, DigestOf(text)).second) novel[i] = true;
    }
  }
  return novel;
}

// The effect that `input` is the result of, as the start of its line.
std::string RequestFor(std::string_view input) {
  static constexpr std::pair<std::string_view, std::string_view> kRequests[] = {
      {"Applied", "Apply"},        {"Answered", "RunQuery"},
      {"Prepared", "Prepare"},     {"Merged", "MergeEntries"},
      {"LogRead", "ReadLog"},      {"OriginRead", "ReadOrigin"},
      {"ChunkRead", "ReadChunk"},  {"ChunkInstalled", "InstallChunk"},
      {"WasteFound", "FindWaste"}, {"SnapshotOpened", "OpenSnapshot"},
      {"MapFlushed", "FlushMap"},  {"GenerationSwitched", "SwitchGeneration"}};
  const std::string_view name = TakeWord(input);
  if (name == "Persisted" && TakePrefix(input, "upto=")) return Cat("Persist #", input, " ");
  for (const auto& [result, request] : kRequests) {
    if (name == result) return Cat(request, " ", name == "MapFlushed" ? "" : TakeWord(input));
  }
  return "";
}

class Slicer {
 public:
  Slicer(const Timeline& timeline, const Violation& violation)
      : steps_(timeline.steps),
        last_states_(timeline.last_states),
        subjects_(SubjectsOf(violation)),
        first_fault_(FirstFaultStep(steps_)),
        is_deadline_(violation.what.contains(" in time") || violation.what.contains(" caught up")),
        is_stuck_(is_deadline_ || violation.id.starts_with("LIVE-")) {
    for (std::size_t i = steps_.size(); i-- > 0 && steps_[i].event >= violation.event;) {
      if (steps_[i].event == violation.event && !violating_ && !is_deadline_) violating_ = i;
    }
    CollectCandidates();
    for (const ClientSpan& operation : timeline.operations) {
      if (subjects_.group.empty() && subjects_.operations.contains(operation.id))
        subjects_.group = operation.group;
    }
    for (const ClientSpan& operation : timeline.operations) {
      const bool ends_there = anchor_ && operation.end_event == steps_[*anchor_].event;
      if (!ends_there || !violation.what.contains(operation.request)) continue;
      if (subjects_.group.empty()) subjects_.group = operation.group;
      subjects_.nodes.insert(operation.node);
    }
    if (subjects_.group.empty() && !subjects_.operations.empty()) subjects_.group = OnlyNamespace();
    if (!anchor_) return;
    if (steps_[*anchor_].node != 0) subjects_.nodes.insert(steps_[*anchor_].node);
    if (violation.id.starts_with("BOOT-")) return;  // a node recovers all of its groups at once
    for (const Fact& fact : FactsOf(steps_[*anchor_])) {
      if (subjects_.group.empty() && !fact.is_routine) subjects_.group = fact.group;
    }
  }

  CausalSlice Choose(std::size_t max_steps) {
    for (Candidate& candidate : candidates_) ScoreContent(candidate);
    ScoreRecency();
    ScoreRepeats();
    ScoreCauses();
    ScoreCauseOfLastChange();
    if (is_stuck_) AddIdleTimers();
    std::stable_sort(candidates_.begin(), candidates_.end(),
                     [](const Candidate& a, const Candidate& b) { return a.score > b.score; });
    CausalSlice slice{{}, violating_, subjects_.group};
    for (const Candidate& candidate : candidates_) {
      if (slice.steps.size() < max_steps && candidate.score > 0)
        slice.steps.push_back(candidate.step);
    }
    std::sort(slice.steps.begin(), slice.steps.end());
    return slice;
  }

 private:
  struct Candidate {
    std::size_t step = 0;
    std::vector<Fact> facts;
    bool is_named = false;  // by the violation
    bool is_relevant = false;
    bool is_minor = false;
    bool reaches_number = false;  // that the violation names, on a subject node
    bool is_first_of_a_cause = false;
    int score = 0;
  };

  // Empty if the run has several.
  std::string OnlyNamespace() const {
    std::set<std::string> groups;
    for (const auto& [place, state] : last_states_) {
      if (place.second != "sys") groups.insert(place.second);
    }
    return groups.size() == 1 ? *groups.begin() : "";
  }

  // Latest first. A check of the whole history names operations that may have ended long before the run did.
  void CollectCandidates() {
    std::optional<std::size_t> last_named;
    const std::vector<bool> novel = violating_ ? std::vector<bool>() : NovelSteps(steps_);
    for (std::size_t i = steps_.size(); i-- > 0;) {
      const auto is_named = [&](const std::string& note) {
        return std::any_of(
            subjects_.operations.begin(), subjects_.operations.end(),
            [&](const std::string& operation) { return note.contains(" ends " + operation); });
      };
      const bool named = std::any_of(steps_[i].notes.begin(), steps_[i].notes.end(), is_named);
      if (named && !last_named) {
        last_named = i;
        if (!violating_) candidates_.clear();
      }
      // A check may fail just after a step, when what it sent leaves the node.
      const bool is_last = !is_deadline_ && steps_.size() - i <= kLastSteps;
      const bool is_stale = !violating_ && !is_last && !novel[i];
      if (!named && (candidates_.size() >= kMaxCandidates || is_stale)) continue;
      std::vector<Fact> facts = is_stuck_ ? FactsOfStuckStep(steps_[i]) : FactsOf(steps_[i]);
      for (Fact& fact : facts)
        fact.is_routine &= !(subjects_.has_clock && fact.text.contains("ClockNotice"));
      // Ignoring the message that a violating step receives may be the very mistake.
      if (i == violating_ || !AreAllRoutine(facts))
        candidates_.push_back({i, std::move(facts), named});
    }
    anchor_ = violating_ ? violating_ : last_named;
  }

  void ScoreContent(Candidate& candidate) const {
    const TraceStep& step = steps_[candidate.step];
    int weight = 0;
    bool has_number = false;
    const bool in_group = std::any_of(
        candidate.facts.begin(), candidate.facts.end(),
        [&](const Fact& fact) { return fact.group == subjects_.group && !fact.is_routine; });
    const bool in_other_group =
        !in_group && !subjects_.group.empty() &&
        std::any_of(candidate.facts.begin(), candidate.facts.end(),
                    [](const Fact& fact) { return !fact.group.empty() && !fact.is_routine; });
    for (const Fact& fact : candidate.facts) {
      // Members change in the system group first.
      const bool is_about =
          subjects_.group.empty() || fact.group == subjects_.group ||
          (fact.group == "sys" && fact.text.starts_with("members ")) ||
          (fact.group.empty() && (!in_other_group || fact.kind == Fact::Kind::kNote));
      weight = std::max(weight, WeightOf(fact) * (is_about ? 3 : fact.group == "sys" ? 2 : 1) / 3);
      candidate.is_relevant |= is_about && !fact.is_routine;
      const std::size_t arrow = fact.text.rfind("→");
      has_number |= is_about && fact.kind == Fact::Kind::kChange && arrow != std::string::npos &&
                    subjects_.numbers.contains(LeadingNumber(fact.text.substr(arrow + 3)));
    }
    candidate.is_minor = weight <= 15;
    candidate.reaches_number = has_number && subjects_.nodes.contains(step.node);
    candidate.score = weight + (has_number ? 15 : 0);
    if (candidate.is_relevant && (subjects_.nodes.contains(step.node) || step.node == 0))
      candidate.score += 15;
    // Before the first fault, traffic with a node that later lags is ordinary.
    if (is_deadline_ && candidate.is_relevant && candidate.step >= first_fault_ &&
        (SendsToSubject(step) || ReceivesFromSubject(step)))
      candidate.score += 30;
    if (candidate.is_named || candidate.step == violating_) candidate.score += 1'000;
  }

  bool SendsToSubject(const TraceStep& step) const {
    return std::any_of(step.effects.begin(), step.effects.end(), [&](std::string_view effect) {
      return TakePrefix(effect, "Send to=") && !effect.contains("Heartbeat") &&
             subjects_.nodes.contains(static_cast<std::uint32_t>(LeadingNumber(effect)));
    });
  }

  bool ReceivesFromSubject(const TraceStep& step) const {
    return std::ranges::any_of(step.frames, [&](const TracedFrame& frame) {
      return !frame.lost && subjects_.nodes.contains(frame.from) &&
             !std::ranges::all_of(frame.messages, IsRoutineMessage);
    });
  }

  // The last relevant steps of the cluster, and those of each subject node. If no step is to blame, minor
  // ones are recent only by chance.
  void ScoreRecency() {
    const int highest = is_deadline_ ? 30 : 60;  // a deadline passes long after its cause
    int bonus = highest;
    std::map<std::uint32_t, int> of_node;
    for (const std::uint32_t node : subjects_.nodes) of_node[node] = highest;
    for (Candidate& candidate : candidates_) {
      if (!candidate.is_relevant || (candidate.is_minor && !violating_)) continue;
      candidate.score += bonus;
      bonus = bonus * 19 / 20;
      const auto own = of_node.find(steps_[candidate.step].node);
      if (own == of_node.end()) continue;
      candidate.score += own->second;
      own->second = own->second * 5 / 6;
    }
  }

  // Of steps with one shape, the first and the last stand for the others, unless the violation names their numbers.
  void ScoreRepeats() {
    std::map<std::string, std::vector<Candidate*>> shapes;
    for (Candidate& candidate : candidates_)
      shapes[ShapeOfStep(steps_[candidate.step].node, candidate.facts)].push_back(&candidate);
    for (const auto& [shape, same] : shapes) {
      // What a stuck cluster keeps doing says less than what it did once, or than how it began.
      if (is_deadline_ && same.size() > kMaxRareRepeats) same.front()->score -= 50;
      if (is_deadline_) same.back()->score += 20;
      for (std::size_t i = 1; i + 1 < same.size(); ++i) {
        if (same[i]->reaches_number && !is_stuck_) continue;
        const bool is_copy =
            std::equal(same[i]->facts.begin(), same[i]->facts.end(), same[i - 1]->facts.begin(),
                       same[i - 1]->facts.end(),
                       [](const Fact& a, const Fact& b) { return a.text == b.text; });
        same[i]->score -= is_copy ? 200 : i == 1 ? 20 : 70;
      }
    }
  }

  // Lack of progress is often an omission, which changes nothing. The leader drives progress, so this adds its first
  // timers without effect after its last change in the group, and after the faults last changed. If there is no leader,
  // it adds each node's, as far as they concern the group.
  void AddIdleTimers() {
    std::set<std::size_t> idle;
    std::set<std::uint32_t> members;
    bool has_leader = false;
    for (const auto& [place, state] : last_states_) {
      if (place.second != subjects_.group) continue;
      const std::uint32_t node = place.first;
      members.insert(node);
      if (!state.starts_with("leader ")) continue;
      has_leader = true;
      const auto is_own = [&](const TraceStep& step) { return step.node == node; };
      const auto changes_group = [&](const TraceStep& step) {
        return is_own(step) &&
               std::any_of(step.changes.begin(), step.changes.end(),
                           [&](const StateChange& one) { return one.group == subjects_.group; });
      };
      idle.merge(IdleTimers(AfterLast(steps_, changes_group), is_own));
      idle.merge(IdleTimers(AfterLast(steps_, ChangesFaults), is_own));
    }
    if (has_leader) members.clear();
    for (const std::uint32_t node : members) {
      idle.merge(IdleTimers(AfterLast(steps_, ChangesFaults), [&](const TraceStep& step) {
        return step.node == node && std::ranges::count(step.unchanged, subjects_.group) > 0;
      }));
    }
    std::erase_if(candidates_, [&](const Candidate& one) { return idle.contains(one.step); });
    for (const std::size_t step : idle)
      candidates_.push_back({.step = step, .facts = {}, .score = 500});
  }

  template <class Matches>
  std::set<std::size_t> IdleTimers(std::size_t from, const Matches& matches) const {
    std::set<std::size_t> idle;
    for (std::size_t i = from; i < steps_.size() && idle.size() < kIdleTimers; ++i) {
      if (IsIdleTimer(steps_[i]) && matches(steps_[i])) idle.insert(i);
    }
    return idle;
  }

  // Follows messages and disk requests back from the violating step.
  void ScoreCauses() {
    std::optional<std::size_t> at = anchor_;
    for (int bonus = 90; at && bonus > 0; bonus -= 8) {
      at = CauseOf(*at);
      const auto found = std::find_if(candidates_.begin(), candidates_.end(),
                                      [&](const Candidate& one) { return one.step == at; });
      if (found == candidates_.end()) continue;
      found->score += bonus;
      ScoreFirstOfKind(*found);
    }
  }

  // A violating step that changes no state only reveals the node's last change, so the cause of that matters too.
  void ScoreCauseOfLastChange() {
    if (!violating_) return;
    const auto change = std::ranges::find_if(candidates_, [&](const Candidate& one) {
      const TraceStep& step = steps_[one.step];
      return one.is_relevant && step.node == steps_[*violating_].node && !step.changes.empty();
    });
    if (change == candidates_.end() || change->step >= *violating_) return;
    const std::optional<std::size_t> cause = CauseOf(change->step);
    for (Candidate& candidate : candidates_) {
      if (candidate.step == cause) candidate.score += 40;
    }
  }

  // What led to the violation in the end may have gone wrong the first time that the node did it.
  void ScoreFirstOfKind(const Candidate& cause) {
    for (const Fact& fact : cause.facts) {
      if (fact.is_routine || fact.kind != Fact::Kind::kEffect) continue;
      const std::string shape = ShapeOfStep(steps_[cause.step].node, {fact});
      const auto first = std::find_if(candidates_.rbegin(), candidates_.rend(), [&](auto& one) {
        return std::any_of(one.facts.begin(), one.facts.end(), [&](const Fact& other) {
          return other.kind == fact.kind && ShapeOfStep(steps_[one.step].node, {other}) == shape;
        });
      });
      if (first->step != cause.step && !std::exchange(first->is_first_of_a_cause, true))
        first->score += 40;
    }
  }

  std::optional<std::size_t> CauseOf(std::size_t position) const {
    const TraceStep& step = steps_[position];
    for (const TracedFrame& frame : step.frames) {
      if (frame.lost || frame.messages.empty()) continue;
      const auto own = std::find_if(
          frame.messages.begin(), frame.messages.end(),
          [&](const std::string& one) { return one.starts_with(subjects_.group + " "); });
      const std::string& message = own == frame.messages.end() ? frame.messages[0] : *own;
      const std::string start = Cat("Send to=", frame.to, " ");
      return LatestBefore(position, [&](const TraceStep& earlier, const std::string& effect) {
        return earlier.node == frame.from && earlier.ns <= frame.sent_ns &&
               effect.starts_with(start) && effect.ends_with(message);
      });
    }
    const bool is_reply = step.node == 0;
    const std::string request = is_reply              ? "Reply "
                                : step.inputs.empty() ? ""
                                                      : RequestFor(step.inputs[0]);
    if (request.empty()) return std::nullopt;
    return LatestBefore(position, [&](const TraceStep& earlier, const std::string& effect) {
      return (is_reply ? subjects_.nodes.contains(earlier.node) : earlier.node == step.node) &&
             effect.starts_with(request);
    });
  }

  template <class Matches>
  std::optional<std::size_t> LatestBefore(std::size_t position, const Matches& matches) const {
    for (std::size_t i = position; i-- > 0 && position - i <= kMaxCauseDistance;) {
      for (const std::string& effect : steps_[i].effects) {
        if (matches(steps_[i], effect)) return i;
      }
    }
    return std::nullopt;
  }

  const std::deque<TraceStep>& steps_;
  const NodeStates& last_states_;
  Subjects subjects_;
  std::size_t first_fault_;
  bool is_deadline_;  // which no step is to blame for
  bool is_stuck_;     // the violation is a lack of progress
  std::optional<std::size_t> violating_;
  std::optional<std::size_t> anchor_;  // where the search for causes starts
  std::vector<Candidate> candidates_;
};

}  // namespace

CausalSlice SliceOf(const Timeline& timeline, const Violation& violation, std::size_t max_steps) {
  return Slicer(timeline, violation).Choose(max_steps);
}

}  // namespace quorate::sim
