#include "sim/report/page.h"

#include <algorithm>
#include <map>
#include <set>

#include "sim/report/facts.h"
#include "sim/report/lanes.h"
#include "sim/report/page_data.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

constexpr std::size_t kMaxListItems = 200;
constexpr std::int64_t kClusterFlag = 32;  // of page.js: a step that programs do not see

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
                 data.Text(JoinTexts({groups.begin(), groups.end()}, ","))});
  }
}

// What a step means to the programs.
struct ProgramsText {
  std::vector<std::string> told;
  std::vector<std::string> folded;
};
using ProgramsTexts = std::map<std::size_t, ProgramsText>;  // by step

// Adds their lanes, keys and warnings. Returns the texts of the steps.
ProgramsTexts AddPrograms(const Timeline& timeline, const CausalSlice& slice,
                          const std::vector<ProgramLine>& lines, PageData& data) {
  ProgramsTexts texts;
  for (const ProgramLine& line : lines) {
    const bool is_folded = line.kind == ProgramLine::Kind::kFolded;
    ProgramsText& text = texts[line.step];
    (is_folded ? text.folded : text.told)
        .push_back(line.Text(timeline.names, slice.group.empty() ? "g0" : slice.group));
    if (is_folded || line.client.empty() || line.what == "exits with code 0" ||
        line.what == "resumes" || line.what == "starts again")
      continue;
    const bool matters = line.kind == ProgramLine::Kind::kTrouble &&
                         std::ranges::binary_search(slice.steps, line.step);
    data.AddRow("operations", {line.begin_ns, line.end_ns, data.Text(line.client), line.node,
                               matters ? kSliceFlag : 0, data.Text(line.what),
                               data.Text(line.Outcome()), data.Text("")});
  }
  for (const TracedProgram& program : timeline.programs)
    data.AddRow("programs", {data.Text(program.label), data.Text(program.Name())});
  for (const KeyHistory& key : timeline.keys) {
    const std::string name =
        Cat(key.key, key.group == "g0" ? "" : Cat(" in ", timeline.names.Long(key.group)));
    for (const KeyValue& value : key.values) {
      data.AddRow("values",
                  {data.Text(name), value.at_ns, value.expires_ns,
                   value.is_notable ? kSliceFlag : 0, data.Text(value.writer),
                   data.Text(value.value), data.Text(value.command), data.Text(value.remark)});
    }
  }
  for (const std::string& warning : timeline.warnings)
    data.AddRow("conditions", {data.Text("warnings"), data.Text(warning)});
  return texts;
}

// A text of the page is short, so an output goes line by line.
void AddOutputs(const std::vector<ProgramOutput>& outputs, PageData& data) {
  for (const ProgramOutput& output : outputs) {
    for (std::string_view rest = output.text; !rest.empty();) {
      const std::string_view line = rest.substr(0, rest.find('\n'));
      rest.remove_prefix(std::min(line.size() + 1, rest.size()));
      data.AddRow("outputs", {data.Text(output.program), data.Text(Printable(line))});
    }
  }
}

// Returns the events of the slice. `programs`: empty, unless the page is about them.
std::set<std::uint64_t> AddSteps(const Timeline& timeline, const CausalSlice& slice,
                                 const ProgramsTexts& programs, PageData& data) {
  std::set<std::uint64_t> events;
  for (std::size_t i = 0; i < timeline.steps.size(); ++i) {
    const TraceStep& step = timeline.steps[i];
    const std::vector<Fact> facts = FactsOf(step);
    const bool in_slice = std::binary_search(slice.steps.begin(), slice.steps.end(), i);
    if (in_slice) events.insert(step.event);
    std::int64_t flags = in_slice ? kSliceFlag : AreAllRoutine(facts) ? kRoutineFlag : 0;
    std::set<std::string> groups;
    std::string text;
    if (const auto own = programs.find(i); own != programs.end()) {
      const bool is_poll = own->second.told.empty();
      flags = is_poll ? kRoutineFlag : flags & kSliceFlag;
      text = JoinTexts(is_poll ? own->second.folded : own->second.told, "; ");
    } else {
      if (!programs.empty()) flags |= kClusterFlag;
      for (const Fact& fact : facts) {
        if (!fact.group.empty()) groups.insert(timeline.names.Short(fact.group));
      }
      text = DescribeFacts(facts, timeline.names, "") + DescribeContents(step, timeline.names, "");
    }
    if (i == slice.violating) flags |= kViolationFlag;
    data.AddRow("steps",
                {static_cast<std::int64_t>(step.event), step.ns, step.node, flags, data.Text(text),
                 data.Text(JoinTexts({groups.begin(), groups.end()}, ","))});
    AddFrames(timeline, step, programs.empty() ? flags : 0, data);
    for (const StateChange& change : step.changes) {
      data.AddRow("states",
                  {static_cast<std::int64_t>(i), step.node,
                   data.Text(timeline.names.Short(change.group)), data.Text(change.after)});
    }
  }
  return events;
}

void AddOperations(const Timeline& timeline, const std::set<std::uint64_t>& slice_events,
                   PageData& data) {
  for (const ClientSpan& operation : timeline.operations) {
    const bool in_slice = !operation.result.empty() && slice_events.contains(operation.end_event);
    data.AddRow(
        "operations",
        {operation.begin_ns, operation.end_ns, data.Text(Cat("c", operation.client)),
         operation.node, in_slice ? kSliceFlag : 0, data.Text(WithoutPadding(operation.request)),
         data.Text(WithoutPadding(operation.result)),
         data.Text(timeline.names.Short(operation.group))});
  }
}

void AddLanes(const Timeline& timeline, PageData& data) {
  std::int64_t number = 0;
  for (const Lane& lane : LanesOf(timeline)) {
    data.AddRow("lanes", {timeline.steps[lane.events[0].step].ns, lane.end_ns,
                          static_cast<std::int64_t>(lane.kind), data.Text(lane.title),
                          data.Text(timeline.names.Short(lane.group))});
    for (const Lane::Event& event : lane.events)
      data.AddRow("lane_events",
                  {number, static_cast<std::int64_t>(event.step), data.Text(event.text)});
    ++number;
  }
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
  if (!conditions.programs.empty())
    data.AddRow("conditions", {data.Text("run"), data.Text(conditions.programs)});
  AddOutputs(conditions.outputs, data);
}

void AddLikelihood(const Likelihood& likelihood, PageData& data) {
  data.Set("likelihood_summary", likelihood.summary);
  for (std::size_t i = 0; i < likelihood.points.size(); ++i) {
    const LikelihoodPoint& point = likelihood.points[i];
    data.AddRow("likelihood", {point.at_ns, static_cast<std::int64_t>(point.percent),
                               i > 0 && i == likelihood.turning_point ? kViolationFlag : 0,
                               data.Text(point.step)});
  }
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
  if (failure && failure->likelihood) AddLikelihood(*failure->likelihood, data);
  for (const auto& [place, state] : timeline.first_states)
    data.AddRow("states",
                {0, place.first, data.Text(timeline.names.Short(place.second)), data.Text(state)});
  ProgramsTexts programs;
  if (failure ? failure->is_of_program : timeline.has_programs) {
    data.Set("subject", "programs");
    programs = AddPrograms(timeline, slice, ProgramLinesOf(timeline), data);
  }
  const std::set<std::uint64_t> slice_events = AddSteps(timeline, slice, programs, data);
  if (programs.empty()) AddOperations(timeline, slice_events, data);
  for (const FaultSpan& fault : timeline.faults) {
    std::int64_t nodes = 0;
    for (const std::uint32_t node : fault.cut_off.empty() ? fault.nodes : fault.cut_off)
      nodes |= std::int64_t{1} << std::min(node, 30u);
    data.AddRow("faults", {fault.begin_ns, fault.end_ns, static_cast<std::int64_t>(fault.kind),
                           nodes, data.Text(fault.text)});
  }
  for (const std::string& zone : timeline.zones) data.AddRow("zones", {data.Text(zone)});
  AddLanes(timeline, data);
  return data.Page();
}

}  // namespace quorate::sim
