#include "sim/report/facts.h"

#include <algorithm>
#include <set>
#include <utility>

#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

using FactKind = Fact::Kind;

// Without the fields that only identify a request to a port, and with "3+2" as the range "3..4".
std::string Tidy(std::string_view text) {
  static const std::set<std::string_view> kNoise = {"id",    "max_bytes",    "campaign", "none",
                                                    "bytes", "generation=1", "serial=0", "terms"};
  std::string out;
  while (!text.empty()) {
    std::string word(TakeWord(text));
    if (kNoise.contains(word) || kNoise.contains(std::string_view(word).substr(0, word.find('='))))
      continue;
    const std::size_t plus = word.find_first_not_of("0123456789");
    if (plus != 0 && plus != std::string::npos && word[plus] == '+') {
      const std::uint64_t first = LeadingNumber(word);
      const std::uint64_t count = LeadingNumber(std::string_view(word).substr(plus + 1));
      word = count == 0 ? "nothing" : count == 1 ? Cat(first) : Cat(first, "..", first + count - 1);
    }
    if (word.starts_with("after=")) word = Cat("after write ", word.substr(6));
    out += Cat(out.empty() ? "" : " ", word);
  }
  return out;
}

// Removes a leading group label.
std::string TakeGroup(std::string_view& text) {
  std::string_view rest = text;
  const std::string_view word = TakeWord(rest);
  if (word != "sys" && word != "*" && !IsNumbered(word, 'g')) return "";
  text = rest;
  return word == "*" ? "" : std::string(word);
}

void AddFrame(const TracedFrame& frame, std::vector<Fact>& facts) {
  const FactKind kind = frame.lost ? FactKind::kLoss : FactKind::kTrigger;
  const auto with_ends = [&](const std::string& what) {
    return frame.lost ? Cat(what, " from n", frame.from, " to n", frame.to, " is lost")
                      : Cat("gets ", what, " from n", frame.from);
  };
  if (frame.messages.empty()) facts.push_back({kind, "", with_ends("a link handshake"), true});
  for (std::string_view message : frame.messages) {
    const bool is_routine = IsRoutineMessage(message);
    std::string group = TakeGroup(message);
    facts.push_back({kind, std::move(group), with_ends(Tidy(message)), is_routine});
  }
}

void AddInput(std::string_view input, std::vector<Fact>& facts) {
  const std::string_view name = TakeWord(input);
  if (name == "ClientRequests") {
    for (std::size_t end = 0; TakePrefix(input, "["); input.remove_prefix(end)) {
      std::string group = TakeGroup(input);
      const std::string_view kind = TakeWord(input);
      facts.push_back({FactKind::kTrigger, std::move(group),
                       Cat("gets ", kind, " request ", LeadingNumber(input))});
      end = std::min(input.find('['), input.size());
    }
    return;
  }
  Fact fact{FactKind::kTrigger, TakeGroup(input), "", name == "Wakeup" || name == "LinkUp"};
  if (name == "Wakeup") {
    fact.text = "timer";
  } else if (name == "Persisted" && TakePrefix(input, "upto=")) {
    fact.text = Cat("write ", input, " is synced");
    fact.is_routine = true;  // what that changes is not
  } else {
    fact.text = Cat(name, input.empty() ? "" : " ", input);
  }
  facts.push_back(std::move(fact));
}

void AddChange(const StateChange& change, std::vector<Fact>& facts) {
  if (change.before.empty()) {
    const bool is_empty = change.after.starts_with("follower term 0 last 0@0 ");
    facts.push_back({FactKind::kChange, change.group, Cat("starts as ", change.after), is_empty});
    return;
  }
  const std::string_view role = std::string_view(change.after).substr(0, change.after.find(' '));
  if (!change.before.starts_with(Cat(role, " ")))
    facts.push_back({FactKind::kChange, change.group, Cat("becomes ", role)});
  const auto before = FieldsOfState(change.before);
  const auto after = FieldsOfState(change.after);
  const auto value_in = [](const auto& fields, std::string_view name) {
    const auto found = std::find_if(fields.begin(), fields.end(),
                                    [&](const auto& field) { return field.first == name; });
    return found == fields.end() ? std::string_view() : found->second;
  };
  for (const auto& [name, value] : after) {
    const std::string_view was = value_in(before, name);
    if (was == value) continue;
    facts.push_back({FactKind::kChange, change.group,
                     Cat(name, " ", was, was.empty() ? "" : "→", value), name == "idle"});
  }
  for (const auto& [name, value] : before) {
    if (!value_in(after, name).empty() || name == "holds" || name == "shows") continue;
    facts.push_back(
        {FactKind::kChange, change.group, Cat(name, " ", value, "→none"), name == "idle"});
  }
}

// "to=2 after=5 g0 AppendReply …". The same message to several nodes is one fact.
void AddSend(std::string_view send, std::vector<Fact>& facts) {
  const std::uint64_t to = LeadingNumber(TakeWord(send).substr(3));
  const std::string after = send.starts_with("after=") ? Cat(" ", Tidy(TakeWord(send))) : "";
  const bool is_routine = IsRoutineMessage(send);
  std::string group = TakeGroup(send);
  const std::string start = Cat("sends ", Tidy(send), after, " to");
  const auto same = std::find_if(facts.begin(), facts.end(), [&](const Fact& fact) {
    return fact.group == group && fact.text.starts_with(start);
  });
  if (same == facts.end()) {
    facts.push_back({FactKind::kEffect, std::move(group), Cat(start, " n", to), is_routine});
  } else {
    same->text += Cat(" n", to);
  }
}

// "#5 {g0 term=2 vote=1} {g0 append 1+2 barrier/1 write/1}"
void AddWrite(std::string_view write, std::vector<Fact>& facts) {
  const std::string_view number = TakeWord(write).substr(1);
  const std::size_t first = facts.size();
  for (std::size_t end = 0; TakePrefix(write, "{");
       write.remove_prefix(std::min(end + 2, write.size()))) {
    end = std::min(write.find('}'), write.size());
    std::string_view record = write.substr(0, end);
    std::string group = TakeGroup(record);
    const bool is_routine = record.starts_with("boot ");
    const bool continues = facts.size() > first && facts.back().group == group && !is_routine &&
                           !facts.back().is_routine;
    const std::string text = CutText(Tidy(record), 60);
    if (continues) {
      facts.back().text += Cat(" + ", text);
    } else {
      facts.push_back(
          {FactKind::kEffect, std::move(group), Cat("write ", number, ": ", text), is_routine});
    }
  }
}

void AddEffect(std::string_view effect, std::vector<Fact>& facts) {
  const std::string_view name = TakeWord(effect);
  if (name == "Send" && effect.starts_with("to=")) return AddSend(effect, facts);
  if (name == "Persist" && effect.starts_with('#')) return AddWrite(effect, facts);
  std::string group = TakeGroup(effect);
  const std::string_view verb = name == "Apply" ? "applies" : name == "Reply" ? "replies" : name;
  const std::string fields = Tidy(effect);
  facts.push_back(
      {FactKind::kEffect, std::move(group), Cat(verb, fields.empty() ? "" : " ", fields)});
}

void AddNote(std::string_view note, std::vector<Fact>& facts) {
  std::string_view rest = note;
  const std::string_view first = TakeWord(rest);
  if (first == "mark") {
    const bool is_routine = rest.starts_with("burst.") || rest.starts_with("clock.request") ||
                            rest.starts_with("group.") || rest.starts_with("clock.taken") ||
                            rest == "kv.replaced_by_summary";
    facts.push_back({FactKind::kMark, "", Cat("(", rest, ")"), is_routine});
  } else if (IsNumbered(first, 'c')) {
    std::string text(note);
    // The process and its positions in the history add nothing here.
    if (const std::size_t end = note.find("] ");
        rest.starts_with("begins p") || rest.starts_with("ends p"))
      text = Cat(first, " ", TakeWord(rest), note.substr(std::min(end + 1, note.size())));
    if (note.find(" begins p") == first.size())
      text.erase(std::min(text.rfind(" -> "), text.size()));
    if (const std::size_t twice = text.rfind(" -> ok ok"); twice != std::string::npos)
      text.erase(twice + 3, 3);
    facts.push_back({FactKind::kClient, "", std::move(text),
                     rest.ends_with(", attempt 1") || rest.starts_with("calls ")});
  } else {
    const std::vector<std::string> groups = GroupNames::MentionedIn(note);
    const bool is_first_boot = note == "boots, boot 1";
    const bool has_group = first == "members" || first == "lease";
    facts.push_back({FactKind::kNote, has_group && !groups.empty() ? groups[0] : "",
                     std::string(note), is_first_boot});
  }
}

}  // namespace

bool IsRoutineMessage(std::string_view message) {
  TakeWord(message);
  const std::string_view name = TakeWord(message);
  return name.starts_with("Heartbeat") || name == "ClockNotice" || name == "VersionNotice" ||
         name == "DiskNotice";
}

std::vector<Fact> FactsOf(const TraceStep& step) {
  std::vector<Fact> facts;
  for (const std::string& note : step.notes) {
    if (!note.starts_with("mark ")) AddNote(note, facts);
  }
  for (const TracedFrame& frame : step.frames) {
    if (!frame.lost) AddFrame(frame, facts);
  }
  for (const std::string& input : step.inputs) AddInput(input, facts);
  for (const StateChange& change : step.changes) AddChange(change, facts);
  for (const std::string& effect : step.effects) AddEffect(effect, facts);
  for (const TracedFrame& frame : step.frames) {
    if (frame.lost) AddFrame(frame, facts);
  }
  for (const std::string& note : step.notes) {
    if (note.starts_with("mark ")) AddNote(note, facts);
  }
  return facts;
}

bool AreAllRoutine(const std::vector<Fact>& facts) {
  return std::all_of(facts.begin(), facts.end(), [](const Fact& fact) { return fact.is_routine; });
}

bool IsIdleTimer(const TraceStep& step) {
  return step.inputs.size() == 1 && step.inputs[0] == "Wakeup" && step.effects.empty() &&
         step.changes.empty();
}

std::string DescribeFacts(const std::vector<Fact>& facts, const GroupNames& names,
                          std::string_view focus) {
  const auto any = [&](const auto& test) { return std::any_of(facts.begin(), facts.end(), test); };
  const bool has_focus = !focus.empty() && any([&](const Fact& fact) {
    return fact.group == focus && !fact.is_routine;
  });
  const auto is_in_focus = [&](const Fact& fact) {
    return !has_focus || fact.group.empty() || fact.group == focus;
  };
  const bool has_trigger = any([&](const Fact& fact) {
    return fact.kind == FactKind::kTrigger && !fact.is_routine && is_in_focus(fact);
  });
  const bool is_idle = AreAllRoutine(facts);
  std::string text;
  std::string_view group = focus;
  const Fact* previous = nullptr;
  for (const Fact& fact : facts) {
    const bool stands_in = fact.kind == FactKind::kTrigger && !has_trigger;
    if (!stands_in && (!is_in_focus(fact) || (fact.is_routine && !is_idle))) continue;
    if (previous != nullptr)
      text += fact.kind == FactKind::kMark                                  ? " "
              : fact.kind == previous->kind && fact.kind != FactKind::kNote ? ", "
                                                                            : "; ";
    if (!fact.group.empty() && fact.group != group && fact.kind != FactKind::kNote) {
      group = fact.group;
      text += Cat("[", names.Short(group), "] ");
    }
    text += fact.kind == FactKind::kNote ? names.Substitute(fact.text)
                                         : names.SubstituteShort(fact.text);
    previous = &fact;
  }
  return Printable(WithoutPadding(text));
}

std::string DescribeContents(const TraceStep& step, const GroupNames& names,
                             std::string_view focus) {
  const auto is_in_focus = [&](std::string_view content) { return TakeWord(content) == focus; };
  const bool has_focus = std::ranges::any_of(step.contents, is_in_focus);
  std::set<std::string_view> seen;
  std::vector<std::string> parts;
  std::string_view previous = focus;
  for (std::string_view content : step.contents) {
    if ((has_focus && !is_in_focus(content)) || !seen.insert(content).second) continue;
    const std::string_view group = TakeWord(content);
    const bool is_same = std::exchange(previous, group) == group;
    parts.push_back(Cat(is_same ? "" : Cat("[", names.Short(group), "] "), content));
  }
  return parts.empty() ? "" : Printable(Cat(" {", JoinTexts(parts, "; "), "}"));
}

}  // namespace quorate::sim
