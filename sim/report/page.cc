#include "sim/report/page.h"

#include <algorithm>
#include <set>

#include "sim/report/facts.h"
#include "sim/report/lanes.h"
#include "sim/report/page_data.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

constexpr std::size_t kMaxListItems = 200;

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
                          data.Text(DescribeFacts(facts, timeline.names, "") +
                                    DescribeContents(step, timeline.names, "")),
                          data.Text(JoinTexts({groups.begin(), groups.end()}, ","))});
    AddFrames(timeline, step, flags, data);
    for (const StateChange& change : step.changes) {
      data.AddRow("states",
                  {static_cast<std::int64_t>(i), step.node,
                   data.Text(timeline.names.Short(change.group)), data.Text(change.after)});
    }
  }
  return events;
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
  const std::set<std::uint64_t> slice_events = AddSteps(timeline, slice, data);
  for (const FaultSpan& fault : timeline.faults) {
    std::int64_t nodes = 0;
    for (const std::uint32_t node : fault.nodes) nodes |= std::int64_t{1} << std::min(node, 30u);
    data.AddRow("faults", {fault.begin_ns, fault.end_ns, static_cast<std::int64_t>(fault.kind),
                           nodes, data.Text(fault.text)});
  }
  for (const ClientSpan& operation : timeline.operations) {
    const bool in_slice = !operation.result.empty() && slice_events.contains(operation.end_event);
    data.AddRow(
        "operations",
        {operation.begin_ns, operation.end_ns, data.Text(Cat("c", operation.client)),
         operation.node, in_slice ? kSliceFlag : 0, data.Text(WithoutPadding(operation.request)),
         data.Text(WithoutPadding(operation.result)),
         data.Text(timeline.names.Short(operation.group))});
  }
  AddLanes(timeline, data);
  return data.Page();
}

}  // namespace quorate::sim
