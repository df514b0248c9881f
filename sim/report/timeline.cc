#include "sim/report/timeline.h"

#include <algorithm>
#include <set>

#include "sim/report/fault_traits.h"
#include "sim/scenario/text.h"
#include "sim/scenario/units.h"

namespace quorate::sim {
namespace {

constexpr std::size_t kMaxLineBytes = 4'096;
constexpr std::size_t kBytesPerLine = 64;        // besides its text
constexpr std::size_t kMaxFaultsSearched = 512;  // for one that ends

std::uint32_t NumberOf(std::string_view name) {
  return name.empty() ? 0 : static_cast<std::uint32_t>(LeadingNumber(name.substr(1)));
}

bool IsGroupLabel(std::string_view word) { return word == "sys" || IsNumbered(word, 'g'); }

// "n1>n2 batch 1.1.1>1.1.1: g0 AppendRequest … * Heartbeat … (sent 0.125000000)"
TracedFrame ReadFrame(std::string_view text) {
  TracedFrame frame;
  if (const std::size_t sent = text.rfind(" (sent "); sent != std::string_view::npos) {
    frame.sent_ns = ParseSeconds(text.substr(sent + 7));
    text = text.substr(0, sent);
  }
  const std::string_view link = TakeWord(text);
  frame.from = NumberOf(link);
  frame.to = NumberOf(link.substr(link.find('>') + 1));
  if (TakeWord(text) != "batch") return frame;
  TakeWord(text);
  while (!text.empty()) {
    const std::string_view word = TakeWord(text);
    if (frame.messages.empty() || word == "*" || IsGroupLabel(word)) {
      frame.messages.emplace_back(word);
    } else {
      frame.messages.back() += Cat(" ", word);
    }
  }
  return frame;
}

// Every "nN" in the text, once.
std::vector<std::uint32_t> NodesIn(std::string_view text) {
  std::string spaced(text);
  std::replace_if(
      spaced.begin(), spaced.end(), [](char c) { return c == '>' || c == ','; }, ' ');
  std::set<std::uint32_t> nodes;
  for (std::string_view rest = spaced; !rest.empty();) {
    if (const std::string_view word = TakeWord(rest); IsNumbered(word, 'n'))
      nodes.insert(NumberOf(word));
  }
  return {nodes.begin(), nodes.end()};
}

// The nodes that can exchange messages with no majority while these links, such as "n1>n2 c0>n1", are cut.
std::vector<std::uint32_t> NodesWithoutMajority(std::string_view links, std::uint32_t nodes) {
  std::map<std::uint32_t, std::set<std::uint32_t>> unreachable;
  while (!links.empty()) {
    const std::vector<std::uint32_t> ends = NodesIn(TakeWord(links));
    if (ends.size() != 2) continue;
    unreachable[ends[0]].insert(ends[1]);
    unreachable[ends[1]].insert(ends[0]);
  }
  std::vector<std::uint32_t> found;
  for (const auto& [node, peers] : unreachable) {
    if (2 * peers.size() >= nodes) found.push_back(node);
  }
  return found;
}

// kOther: it is not drawn. A crash shows as the time for which its node is down.
FaultSpan::Kind SpanKindOf(FaultClass of) {
  using enum FaultClass;
  if (of == kNone || of == kCrash) return FaultSpan::Kind::kOther;
  if (of == kPause) return FaultSpan::Kind::kPaused;
  if (of == kClock) return FaultSpan::Kind::kClock;
  if (of == kSlowOrFullDisk || of == kDiskError) return FaultSpan::Kind::kDisk;
  return FaultSpan::Kind::kNetwork;
}

// A pause ends with its process, but starvation continues in the next one.
FaultSpan::EndedBy EarlyEndOf(const ActionTraits& traits, bool starves) {
  using enum FaultSpan::EndedBy;
  if (traits.ends == Ends::kAtDeadlineOrHeal) return kHeal;
  return traits.fault_class == FaultClass::kPause && !starves ? kCrash : kNothing;
}

// Of an entry of the schedule; 0: it has none.
std::int64_t DurationOfEntry(const Json& entry) {
  const auto duration = [](const Json& object, std::string_view key) {
    const Json* const value = object.Find(key);
    return value == nullptr ? 0 : ParseScalar(Unit::kDuration, *value).value_or(0);
  };
  const std::int64_t for_ns = duration(entry, "for");
  std::int64_t ns = for_ns;
  // A step that has begun lasts until its own end.
  if (const Json* const steps = entry.Find("steps")) {
    for (const Json& step : steps->items) {
      if (for_ns == 0 || duration(step, "after") <= for_ns)
        ns = std::max(ns, duration(step, "until"));
    }
  }
  return ns;
}

// `site` is a key of a deviation in a resolved scenario.
std::string DescribeSite(const std::string& site, const std::string& value, std::string_view nth) {
  if (site.ends_with("crash"))
    return Cat(site, " #", nth, " keeps these unsynced batches: ", value);
  if (value == "true" || site == "corrupt_row") return Cat(site, " at chance #", nth);
  return Cat(site, " #", nth, " takes ", value);
}

// A connection's result in the words of the other clients.
std::string ResultOfConnection(std::string_view outcome) {
  if (TakePrefix(outcome, "done")) return Cat("ok", outcome);
  if (TakePrefix(outcome, "not-applied")) return Cat("fail", outcome);
  TakePrefix(outcome, "unknown");
  return Cat("info", outcome);
}

}  // namespace

std::vector<std::pair<std::string_view, std::string_view>> FieldsOfState(std::string_view state) {
  std::vector<std::pair<std::string_view, std::string_view>> fields;
  TakeWord(state);
  while (!state.empty()) {
    const std::string_view name = TakeWord(state);
    fields.emplace_back(name, TakeWord(state));
  }
  return fields;
}

std::string DescribeLinks(std::string_view links) {
  using EndSet = std::set<std::string>;
  const auto joined = [](const EndSet& ends) { return JoinTexts({ends.begin(), ends.end()}, " "); };
  std::map<std::string, EndSet> receivers;  // by sender
  EndSet all;
  while (!links.empty()) {
    const std::string_view link = TakeWord(links);
    const std::size_t arrow = link.find('>');
    if (arrow == std::string_view::npos) continue;
    const std::string from(link.substr(0, arrow));
    const std::string to(link.substr(arrow + 1));
    receivers[from].insert(to);
    all.insert({from, to});
  }
  std::map<EndSet, EndSet> senders;  // by the ends that do not hear them
  for (const auto& [from, to] : receivers) senders[to].insert(from);
  bool has_sides = receivers.size() == all.size();
  for (const auto& [to, from] : senders) has_sides &= to.size() + from.size() == all.size();
  std::vector<std::string> parts;
  parts.reserve(senders.size());
  for (const auto& [to, from] : senders)
    parts.push_back(has_sides ? joined(from) : Cat("from ", joined(from), " to ", joined(to)));
  return has_sides ? Cat("between ", JoinTexts(parts, " | ")) : JoinTexts(parts, ", ");
}

std::string DescribeEntry(std::string_view json) {
  std::map<std::string, std::string> lead;
  std::vector<std::string> parts(1);
  for (auto& [key, value] : FieldsOfObject(json)) {
    static const std::set<std::string> kLeading = {"at",  "on",   "do",  "node",   "client",
                                                   "nth", "link", "key", "serving"};
    if (const std::uint64_t count = LeadingNumber(value); count >= 1'000) {
      const std::uint64_t ns = value == Cat(count, "ns")   ? count
                               : value == Cat(count, "us") ? count * 1'000
                                                           : 0;
      if (ns > 0)
        value = ns < 1'000'000 ? Cat(ns / 1'000, "us") : SecondsText(static_cast<std::int64_t>(ns));
    }
    if (kLeading.contains(key)) {
      lead[key] = std::move(value);
    } else if (key == "links" && lead["do"] == "cut") {
      std::erase(value, ',');
      lead["key"] = DescribeLinks(value);
    } else if (lead.contains("node") && lead.contains("nth") && !lead.contains("do")) {
      return Cat("n", lead["node"], ": ", DescribeSite(key, value, lead["nth"]));
    } else if (key != "retry" && key != "retries" && key != "gives_up_at") {
      parts.push_back(value == "true" ? key
                                      : Cat(key, " ", CutText(value, key == "value" ? 24 : 120)));
    }
  }
  const auto with = [&](const char* key, std::string_view before, std::string_view after = "") {
    return lead[key].empty() ? std::string() : Cat(before, CutText(lead[key], 120), after);
  };
  const char* const node = LeadingNumber(lead["node"]) > 0 ? " n" : " ";
  if (lead["do"].empty()) {
    parts[0] = Cat("frame #", lead["nth"], " of ", lead["link"]);
    return JoinTexts(parts, ", ");
  }
  parts[0] = Cat(with("at", "at ", lead["serving"].empty() ? ": " : " after healing: "),
                 with("on", "on ", ": "), with("client", "c", Cat(with("node", " asks n"), ": ")),
                 lead["do"], lead["client"].empty() ? with("node", node) : "", with("key", " "));
  return JoinTexts(parts, ", ");
}

std::string Timeline::NameOfClient(const std::string& label) const {
  const auto found = std::ranges::find(programs, label, &TracedProgram::label);
  return found == programs.end() ? label : found->Name();
}

void TimelineReader::AddLine(std::string_view line) {
  const std::string_view event = TakeWord(line);
  const std::string_view seconds = TakeWord(line);
  if (event.empty() || event[0] < '0' || event[0] > '9') return;
  event_ = LeadingNumber(event);
  ns_ = ParseSeconds(seconds);
  std::string_view rest = line;
  const std::string_view who = TakeWord(rest);
  if (who == "name") {
    const std::string_view label = TakeWord(rest);
    if (rest.size() > 2) timeline_.names.Add(label, rest.substr(1, rest.size() - 2));
    return;
  }
  if (who == "zones") {
    while (!rest.empty()) timeline_.zones.emplace_back(TakeWord(rest));
    return;
  }
  if (AddConclusion(who, rest)) return;
  if (IsNumbered(who, 'n')) {
    AddNodeLine(NumberOf(who), rest);
  } else if (IsNumbered(who, 'c')) {
    AddClientLine(NumberOf(who), rest.substr(0, kMaxLineBytes));
  } else {
    AddWorldLine(line);
  }
  if (timeline_.steps.empty()) return;
  timeline_.steps.back().bytes += line.size() + kBytesPerLine;
  bytes_ += line.size() + kBytesPerLine;
  while (bytes_ > max_bytes_ && timeline_.steps.size() > 1) DropOldest();
}

bool TimelineReader::AddConclusion(std::string_view first, std::string_view rest) {
  const auto take_field = [&rest] {
    const std::string_view field = rest.substr(0, rest.find('\t'));
    rest.remove_prefix(std::min(field.size() + 1, rest.size()));
    return std::string(field);
  };
  if (first == "warning") {
    timeline_.warnings.emplace_back(rest);
  } else if (first == "key") {
    timeline_.keys.push_back({std::string(TakeWord(rest)), std::string(rest)});
  } else if (first == "named" && !timeline_.keys.empty()) {
    timeline_.keys.back().is_named = true;
  } else if (first == "program") {
    timeline_.programs.push_back(
        {std::string(TakeWord(rest)), TakeWord(rest) == "1", std::string(rest)});
  } else if (first == "value" && !timeline_.keys.empty()) {
    timeline_.keys.back().values.push_back(
        {ParseSeconds(TakeWord(rest)), ParseSeconds(TakeWord(rest)), TakeWord(rest) == "1",
         take_field(), take_field(), take_field(), take_field()});
  } else {
    return false;
  }
  return true;
}

// Faults and phases have the number of the next event, so the time is compared too.
TraceStep& TimelineReader::StepOf(std::uint32_t node) {
  std::deque<TraceStep>& steps = timeline_.steps;
  const bool continues = !std::exchange(starts_step_, false) && !steps.empty() &&
                         steps.back().event == event_ && steps.back().ns == ns_ &&
                         (node == 0 || steps.back().node == 0 || steps.back().node == node);
  if (!continues) {
    TraceStep& step = steps.emplace_back();
    step.event = event_;
    step.ns = ns_;
    step.bytes = sizeof(TraceStep);
    bytes_ += step.bytes;
  }
  if (node != 0) steps.back().node = node;
  timeline_.nodes = std::max(timeline_.nodes, node);
  return steps.back();
}

void TimelineReader::AddNodeLine(std::uint32_t node, std::string_view rest) {
  TraceStep& step = StepOf(node);
  if (TakePrefix(rest, "<- ")) return step.frames.push_back(ReadFrame(rest));
  if (TakePrefix(rest, "  -> ")) return step.effects.push_back(CutText(rest, kMaxLineBytes));
  if (TakePrefix(rest, "     with "))
    return step.contents.push_back(CutText(WithoutPadding(rest), kMaxLineBytes));
  std::string_view state = rest;
  const std::string_view first = TakeWord(state);
  if (IsGroupLabel(first)) {
    std::string& last = timeline_.last_states[{node, std::string(first)}];
    if (last == state) return step.unchanged.push_back(std::string(first));
    step.changes.push_back({std::string(first), last, std::string(state)});
    last = state;
    return;
  }
  if (!first.empty() && first[0] >= 'A' && first[0] <= 'Z') {
    if (first != "FrameReceived") step.inputs.push_back(CutText(rest, kMaxLineBytes));
    return;
  }
  step.notes.emplace_back(rest.substr(std::min(rest.find_first_not_of(' '), rest.size())));
  using enum FaultSpan::EndedBy;
  const auto begin = [&](FaultSpan::Kind kind, const char* name, const std::string& text,
                         FaultSpan::EndedBy cause) {
    timeline_.faults.push_back({kind, name, text, {node}, ns_, kStillOpen, cause});
  };
  if (first == "boots," || first == "dies,") EndFaults(kBoot, node);
  if (first == "dies,") EndFaults(kCrash, node);
  if (first == "dies," || first == "stops:")
    begin(FaultSpan::Kind::kDown, "down", Cat("n", node, " ", rest), kBoot);
  if (!TakePrefix(rest, "stays outside: ")) return;
  const std::string text = Cat("the heal phase leaves n", node, " outside its core, ", rest);
  rest == "dead" ? begin(FaultSpan::Kind::kDown, "outside, down", text, kNothing)
                 : begin(FaultSpan::Kind::kNetwork, "outside", text, kNothing);
}

void TimelineReader::AddWorldLine(std::string_view line) {
  std::string_view rest = line;
  const std::string_view first = TakeWord(rest);
  if (first == "state") return;  // the last states are known already
  if (first == "lost") {
    TracedFrame frame = ReadFrame(rest);
    frame.lost = true;
    return StepOf(0).frames.push_back(std::move(frame));
  }
  starts_step_ = first == "scheduled" || first == "over";
  std::string note = CutText(line, kMaxLineBytes);
  std::deque<FaultSpan>& faults = timeline_.faults;
  if (first == "fault") {
    note = "fault " + AddRandomFault(rest);
  } else if (first == "scheduled" && rest.ends_with('}')) {
    note = "fault " + AddScheduledFault(rest);
  } else if (first == "scheduled") {  // it could not begin
    if (std::exchange(has_entry_span_, false) && !faults.empty()) faults.pop_back();
  } else if (first == "cut") {
    note = Cat("links are cut ", DescribeLinks(rest));
    if (!faults.empty() && faults.back().begin_ns == ns_) {
      if (faults.back().name != "scheduled cut") faults.back().text += Cat(": ", note);
      if (faults.back().nodes.empty()) faults.back().nodes = NodesIn(rest);
      faults.back().cut_off = NodesWithoutMajority(rest, timeline_.nodes);
    }
  } else if (first == "over") {
    TakePrefix(rest, "scheduled ");
    note = Cat(rest, " ends");
  } else if (line.starts_with("the core is healed")) {
    for (FaultSpan& fault : faults) {
      const bool continues = fault.kind == FaultSpan::Kind::kDown || fault.name == "outside";
      if (!continues && (fault.end_ns == kStillOpen || fault.end_ns > ns_)) fault.end_ns = ns_;
    }
  }
  StepOf(0).notes.push_back(std::move(note));
}

void TimelineReader::AddClientLine(std::uint32_t client, std::string_view rest) {
  std::string note = Cat("c", client, " ", rest);
  std::deque<std::uint64_t>& open = open_[client];
  std::deque<ClientSpan>& operations = timeline_.operations;
  std::uint32_t node = 0;
  const auto begin = [&](std::string_view request) -> ClientSpan& {
    open.push_back(dropped_operations_ + operations.size());
    ClientSpan& span = operations.emplace_back();
    span.client = client;
    span.request = request;
    span.begin_ns = ns_;
    return span;
  };
  // The history's form: "p0 [4, -] put "k" "v" -> info".
  const std::size_t call = std::min(rest.find("] ") + 2, rest.size());
  if (rest.starts_with("begins ")) {
    open.clear();
    const std::size_t process = rest.find(' ') + 1;
    begin(rest.substr(call, rest.rfind(" -> ") - call)).id =
        rest.substr(process, rest.find(',') + 1 - process);
  } else if (TakePrefix(rest, "asks ") && !open.empty() && open.back() >= dropped_operations_) {
    ClientSpan& span = operations[open.back() - dropped_operations_];
    span.node = NumberOf(rest);
    for (std::string& group : GroupNames::MentionedIn(rest)) span.group = std::move(group);
  } else if (rest.starts_with("ends ")) {
    const std::size_t asked = open.empty() || open.front() < dropped_operations_
                                  ? 0
                                  : operations[open.front() - dropped_operations_].request.size();
    const std::size_t arrow = rest.find(" -> ", call + asked);
    if (arrow != std::string_view::npos) EndOperation(client, std::string(rest.substr(arrow + 4)));
  } else if (TakePrefix(rest, "submits to ")) {
    node = NumberOf(TakeWord(rest));
    const std::string_view group = TakeWord(rest);
    ClientSpan& span = begin(rest);
    span.node = node;
    span.group = group.substr(0, group.find(':'));
  } else if (TakePrefix(rest, "takes ")) {
    if (!open.empty() && open.front() >= dropped_operations_)
      node = operations[open.front() - dropped_operations_].node;
    EndOperation(client, ResultOfConnection(rest));
  } else if (TakePrefix(rest, "sends ")) {
    timeline_.has_programs = true;
    const std::uint32_t to = NumberOf(TakeWord(rest));
    const std::string_view group = TakeWord(rest);
    ClientSpan& span = begin(rest);
    span.node = to;
    span.group = group.substr(0, group.find(':'));
  } else if (TakePrefix(rest, "calls ") || rest.starts_with("is paused ")) {
    begin(rest);
  } else if (rest == "resumes") {
    EndOperation(client, "info");
  } else if (TakePrefix(rest, "ran ") && !open.empty() && open.front() >= dropped_operations_) {
    const ClientSpan& span = operations[open.front() - dropped_operations_];
    node = span.node;
    EndOperation(client, std::string(rest.substr(std::min(span.request.size() + 4, rest.size()))));
  } else if (rest == "is disconnected") {
    while (!open.empty()) EndOperation(client, "info: disconnected");
  }
  StepOf(node).notes.push_back(std::move(note));
}

void TimelineReader::EndOperation(std::uint32_t client, std::string result) {
  std::deque<std::uint64_t>& open = open_[client];
  if (open.empty()) return;
  const std::uint64_t number = open.front();
  open.pop_front();
  if (number < dropped_operations_) return;
  ClientSpan& span = timeline_.operations[number - dropped_operations_];
  span.result = result.starts_with("ok ok") ? result.substr(3) : std::move(result);
  span.end_ns = ns_;
  span.end_event = event_;
}

std::string TimelineReader::AddRandomFault(std::string_view rest) {
  const std::size_t until = rest.find(" until ");
  const bool lasts = until != std::string_view::npos;
  const std::int64_t end_ns = lasts ? ParseSeconds(rest.substr(until + 7)) : ns_;
  std::string text = Cat(rest.substr(0, until), lasts ? Cat(" until ", SecondsText(end_ns)) : "");
  const std::string name(TakeWord(rest));
  const ActionTraits& traits = TraitsOfFault(name);
  const FaultSpan::Kind kind = SpanKindOf(traits.fault_class);
  const bool is_scheduled =
      name == "disk.lying_sync" && std::ranges::count(ActiveFaults(NumberOf(rest)),
                                                      "scheduled lying_sync", &FaultSpan::name) > 0;
  if (kind != FaultSpan::Kind::kOther && !is_scheduled)
    timeline_.faults.push_back({kind, name, text, NodesIn(rest), ns_, end_ns,
                                EarlyEndOf(traits, name == "process.starve")});
  return text;
}

std::string TimelineReader::AddScheduledFault(std::string_view rest) {
  const std::string who(TakeWord(rest));
  std::string action;
  for (const auto& [key, value] : FieldsOfObject(rest)) action = key == "do" ? value : action;
  std::string text = DescribeEntry(rest);
  text.erase(0, text.find(Cat(": ", action)) + 2);
  if (text.contains(" $leader")) text += Cat(" (", who, ")");
  if (action == HealAction::kTraits.name) EndFaults(FaultSpan::EndedBy::kHeal, 0);
  const ActionTraits& traits = TraitsOfFault("scheduled." + action);
  const FaultSpan::Kind kind = SpanKindOf(traits.fault_class);
  const absl::StatusOr<Json> entry = ParseJson(rest);
  has_entry_span_ = kind != FaultSpan::Kind::kOther && entry.ok();
  if (!has_entry_span_) return text;
  const std::int64_t for_ns = DurationOfEntry(*entry);
  timeline_.faults.push_back({kind, "scheduled " + action, text,
                              NodesIn(IsNumbered(who, 'n') ? who : text), ns_,
                              for_ns == 0 && traits.lasts() ? kStillOpen : ns_ + for_ns,
                              EarlyEndOf(traits, entry->Find("runs_every") != nullptr)});
  return text;
}

std::vector<FaultSpan*> TimelineReader::ActiveFaults(std::uint32_t node) {
  std::deque<FaultSpan>& faults = timeline_.faults;
  std::vector<FaultSpan*> active;
  for (std::size_t i = faults.size() - std::min(faults.size(), kMaxFaultsSearched);
       i < faults.size(); ++i) {
    FaultSpan& fault = faults[i];
    const bool lasts = fault.end_ns == kStillOpen || fault.end_ns > ns_;
    if (lasts && (node == 0 || std::ranges::count(fault.nodes, node) > 0)) active.push_back(&fault);
  }
  return active;
}

void TimelineReader::EndFaults(FaultSpan::EndedBy cause, std::uint32_t node) {
  for (FaultSpan* fault : ActiveFaults(node)) {
    if (fault->ended_by == cause) fault->end_ns = ns_;
  }
}

void TimelineReader::DropOldest() {
  TraceStep& step = timeline_.steps.front();
  for (StateChange& change : step.changes)
    timeline_.first_states[{step.node, change.group}] = std::move(change.after);
  const std::int64_t ns = step.ns;
  bytes_ -= step.bytes;
  timeline_.steps.pop_front();
  ++timeline_.dropped_steps;
  for (; !timeline_.operations.empty() && timeline_.operations.front().begin_ns < ns;
       ++dropped_operations_)
    timeline_.operations.pop_front();
  if (timeline_.dropped_steps % 1'024 != 0) return;
  std::erase_if(timeline_.faults, [ns](const FaultSpan& fault) {
    return fault.end_ns != kStillOpen && fault.end_ns < ns;
  });
}

}  // namespace quorate::sim
