#include "sim/report/page.h"

#include <algorithm>
#include <initializer_list>
#include <map>
#include <set>

#include "sim/page_files.h"
#include "sim/report/facts.h"
#include "sim/scenario/script_text.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

constexpr std::size_t kMaxPageText = 1'000;  // of one step, message or operation
constexpr std::size_t kMaxListItems = 200;

// A JSON string that cannot end the script element around it.
std::string ScriptString(std::string_view text) {
  std::string json;
  for (const char c : QuoteJson(text)) {
    if (c == '<') {
      json += "\\u003c";
    } else {
      json += c;
    }
  }
  return json;
}

// A JSON object of strings and tables. A table is a flat array of integers, and refers to texts by number.
class PageData {
 public:
  std::int64_t Text(std::string_view text) {
    const auto [known, is_new] = ids_.try_emplace(CutText(text, kMaxPageText), ids_.size());
    if (is_new) Append("texts", ScriptString(known->first));
    return known->second;
  }
  void Set(std::string_view key, std::string_view text) {
    scalars_ += Cat("\"", key, "\":", ScriptString(text), ",\n");
  }
  void AddRow(const std::string& table, std::initializer_list<std::int64_t> row) {
    for (const std::int64_t cell : row) Append(table, std::to_string(cell));
  }

  std::string Page() const {
    std::string json = Cat("{", scalars_);
    for (const auto& [name, items] : arrays_) json += Cat("\"", name, "\":[", items, "],\n");
    return Cat(kPageBeforeData, json, "\"format\":1}", kPageAfterData);
  }

 private:
  void Append(const std::string& array, std::string_view item) {
    std::string& items = arrays_[array];
    if (!items.empty()) items += ',';
    items += item;
  }

  std::string scalars_;
  std::map<std::string, std::string> arrays_;
  std::map<std::string, std::int64_t> ids_;
};

// The flags of page.js.
constexpr std::int64_t kRoutineFlag = 1;
constexpr std::int64_t kSliceFlag = 2;
constexpr std::int64_t kViolationFlag = 4;
constexpr std::int64_t kLostFlag = 8;
constexpr std::int64_t kContextFlag = 16;

void AddFrames(const Timeline& timeline, const TraceStep& step, std::int64_t flags,
               PageData& data) {
  for (const TracedFrame& frame : step.frames) {
    std::set<std::string> groups;
    for (const std::string& message : frame.messages)
      groups.insert(timeline.names.Short(message.substr(0, message.find(' '))));
    const bool is_routine =
        std::all_of(frame.messages.begin(), frame.messages.end(), IsRoutineMessage);
    const std::string text =
        frame.messages.empty() ? "link handshake" : JoinTexts(frame.messages, ", ");
    data.AddRow("frames",
                {frame.sent_ns, step.ns, frame.from, frame.to,
                 (is_routine ? kRoutineFlag : 0) | (frame.lost ? kLostFlag : flags & kSliceFlag),
                 data.Text(timeline.names.SubstituteShort(text)),
                 data.Text(JoinTexts({groups.begin(), groups.end()}, " "))});
  }
}

// Returns the events of the slice.
std::set<std::uint64_t> AddSteps(const Timeline& timeline, const CausalSlice& slice,
                                 PageData& data) {
  std::set<std::uint64_t> events;
  for (std::size_t i = 0; i < timeline.steps.size(); ++i) {
    const TraceStep& step = timeline.steps[i];
    const std::vector<Fact> facts = FactsOf(step);
    const bool in_slice = std::binary_search(slice.steps.begin(), slice.steps.end(), i);
    if (in_slice) events.insert(step.event);
    const std::int64_t flags = (in_slice               ? kSliceFlag
                                : AreAllRoutine(facts) ? kRoutineFlag
                                                       : 0) |
                               (i == slice.violating ? kViolationFlag : 0);
    std::set<std::string> groups;
    for (const Fact& fact : facts) {
      if (!fact.group.empty()) groups.insert(timeline.names.Short(fact.group));
    }
    data.AddRow("steps", {static_cast<std::int64_t>(step.event), step.ns, step.node, flags,
                          data.Text(DescribeFacts(facts, timeline.names, "")),
                          data.Text(JoinTexts({groups.begin(), groups.end()}, " "))});
    AddFrames(timeline, step, flags, data);
    for (const StateChange& change : step.changes) {
      data.AddRow("states",
                  {static_cast<std::int64_t>(i), step.node,
                   data.Text(timeline.names.Short(change.group)), data.Text(change.after)});
    }
  }
  return events;
}

void AddConditions(const Conditions& conditions, PageData& data) {
  const auto add = [&](std::string_view label, const std::vector<std::string>& items) {
    const std::string heading = Cat(conditions.are_needed ? "Needed " : "", label);
    const std::size_t first = items.size() - std::min(items.size(), kMaxListItems);
    if (first > 0)
      data.AddRow("conditions", {data.Text(heading), data.Text(Cat(first, " others, and"))});
    for (std::size_t i = first; i < items.size(); ++i)
      data.AddRow("conditions", {data.Text(heading), data.Text(items[i])});
  };
  add("faults", conditions.faults);
  add("operations", conditions.operations);
  add("settings", conditions.settings);
}

}  // namespace

std::string RenderRunPage(const Timeline& timeline, const std::optional<FailureReport>& failure,
                          const PageHeading& heading) {
  PageData data;
  data.Set("kind", "run");
  data.Set("title", heading.title);
  data.Set("verdict", failure ? "fail" : "other");
  data.Set("headline", failure ? failure->property : heading.verdict);
  data.Set("finding", failure ? failure->finding : "");
  data.Set("footer", Cat(timeline.dropped_steps == 0
                             ? ""
                             : Cat("The first ", timeline.dropped_steps, " steps are omitted. "),
                         heading.footer));
  const CausalSlice slice = failure ? failure->slice : CausalSlice();
  data.Set("group", timeline.names.Short(slice.group.empty() ? "g0" : slice.group));
  if (failure) AddConditions(failure->conditions, data);
  for (const auto& [place, state] : timeline.first_states)
    data.AddRow("states",
                {0, place.first, data.Text(timeline.names.Short(place.second)), data.Text(state)});
  const std::set<std::uint64_t> slice_events = AddSteps(timeline, slice, data);
  for (const FaultSpan& fault : timeline.faults) {
    std::int64_t nodes = 0;
    for (const std::uint32_t node : fault.nodes) nodes |= std::int64_t{1} << std::min(node, 30u);
    data.AddRow("faults", {fault.begin_ns, fault.end_ns, static_cast<std::int64_t>(fault.kind),
                           nodes, data.Text(fault.text)});
  }
  for (const ClientSpan& operation : timeline.operations) {
    const bool in_slice = !operation.result.empty() && slice_events.contains(operation.end_event);
    data.AddRow("operations",
                {operation.begin_ns, operation.end_ns, data.Text(Cat("c", operation.client)),
                 operation.node, in_slice ? kSliceFlag : 0, data.Text(operation.request),
                 data.Text(operation.result), data.Text(timeline.names.Short(operation.group))});
  }
  return data.Page();
}

std::string RenderHistoryPage(const CheckReport& report, const std::string& title) {
  PageData data;
  const bool fails = report.verdict == SearchVerdict::kViolation;
  data.Set("kind", "history");
  data.Set("title", title);
  data.Set("verdict", fails ? "fail" : "other");
  data.Set("headline", fails ? "The history is not linearizable."
                       : report.verdict == SearchVerdict::kUnknown
                           ? "The search reached its limit, so the verdict is unknown."
                           : "The history is linearizable.");
  data.Set("finding", report.counterexample.substr(0, report.counterexample.find('\n')));
  data.Set("footer", Cat(report.operations, " operations in the format ", NameOf(report.format),
                         ". The axis is the position in the history."));
  std::vector<WitnessOp> witness = report.witness;
  std::sort(witness.begin(), witness.end(),
            [](const WitnessOp& a, const WitnessOp& b) { return a.call < b.call; });
  for (const WitnessOp& op : witness) {
    std::string_view text = op.text;
    const std::string_view process = TakeWord(text);
    text.remove_prefix(std::min(text.find("] ") + 2, text.size()));
    const std::int64_t flags = op.role == WitnessOp::Role::kContext ? kContextFlag
                               : op.role == WitnessOp::Role::kPart  ? kSliceFlag
                                                                    : kSliceFlag | kViolationFlag;
    const bool is_open = op.ret == kForever;
    data.AddRow("operations",
                {static_cast<std::int64_t>(op.call),
                 is_open ? kStillOpen : static_cast<std::int64_t>(op.ret), data.Text(process), 0,
                 flags, data.Text(text), data.Text(""), data.Text("")});
  }
  return data.Page();
}

}  // namespace quorate::sim
