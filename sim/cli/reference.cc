#include "sim/cli/reference.h"

#include <algorithm>
#include <array>
#include <string>
#include <string_view>
#include <variant>

#include "engine/base/match.h"
#include "sim/scenario/fields.h"
#include "sim/scenario/mark_table.h"
#include "sim/scenario/protocol_steps.h"
#include "sim/scenario/schedule_table.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

// The page is for users. Of the engine's options it has those that a node has settings for.
constexpr auto kListedOptions = std::to_array<std::string_view>(
    {"heartbeat", "election_timeout", "request_timeout", "start_wait", "snapshot_every",
     "snapshot_bytes", "log_keep", "log_budget_bytes", "log_cache_budget_bytes",
     "max_fallback_bytes", "rebalance_every", "max_requests", "max_value_bytes", "lost_kept_ms"});

// Of the marks it has the events that an operator or a client would recognise.
constexpr auto kListedMarks = std::to_array<std::string_view>({
    "absentee.outside_the_cut",
    "disk.judged_slow",
    "disk.stalled_on_leader",
    "era.conflict",
    "etcd.unknown",
    "expiry.by_the_log",
    "fallback.drained",
    "fallback.entered",
    "fallback.left",
    "fallback.written",
    "late.page_sent",
    "leader.changed",
    "lease.expired_with_keys",
    "log.suffix_overwritten",
    "members.changed",
    "members.joint",
    "members.promoted",
    "mode.became_eventual",
    "mode.became_strong",
    "mode.fenced",
    "mode.given_up",
    "old_disk.noticed",
    "old_disk.recovered",
    "partition.leader",
    "redis.unknown",
    "repair.state_discarded",
    "snapshot.installed",
    "transfer.done",
    "watch.compacted",
    "watch.resumed",
});

bool IsListed(const Field& field) {
  const std::string group = GroupOf(field.path);
  if (group != "cluster.options") return group != "cluster.service";
  return std::ranges::contains(kListedOptions, field.path.substr(group.size() + 1));
}

// The help of `mtbf` and `for` repeats what the page says once for all lasting faults.
std::string MeaningCell(const Field& field) {
  constexpr std::string_view kInterval = ": mean time from the end of one occurrence to the next.";
  const std::string& help = field.help;
  if (help.ends_with(kInterval)) return help.substr(0, help.size() - kInterval.size()) + ".";
  return help.ends_with(": duration.") ? "How long that lasts." : help;
}

// What stands in a cell of a table.
std::string Cell(std::string_view text) {
  std::string cell;
  for (const char c : text) {
    if (c == '|') cell += '\\';
    cell += c;
  }
  return cell;
}

// How often a value is chosen. Empty for the usual form, a number or a draw per run.
std::string FormOf(const Field& field) {
  const std::string each = field.path.starts_with("network.") ? "per link" : "per node";
  return std::visit(Match{[](const PerRun&) { return std::string(); },
                          [&each](const PerNodeOrLink&) { return Cat(each); },
                          [](const PerEvent&) { return Cat("per event"); },
                          [&each](const PerEventOfEntity&) { return Cat("per event, ", each); },
                          [](const YesOrNo&) { return Cat("true, false"); },
                          [](const OfScenario&) { return Cat("no draw"); },
                          [](const OffShare&) { return std::string(); },
                          [](const Special&) { return Cat("no draw"); }},
                    field.target);
}

std::string RangeOf(const Field& field) {
  std::string words;
  for (const auto& [word, value] : field.words) words += Cat(words.empty() ? "" : ", ", word);
  if (field.unit == Unit::kWord || field.low == field.high) return words;
  const bool open = field.unit == Unit::kCount && field.high == 1'000'000'000;
  std::string range = open
                          ? Cat(field.low, "+")
                          : Cat(Render(field.unit, field.low), "…", Render(field.unit, field.high));
  std::erase(range, '"');
  return Cat(range, words.empty() ? "" : ", ", words);
}

std::string ValuesCell(const Field& field) {
  const std::string range = field.share ? "" : RangeOf(field);
  const std::string form = FormOf(field);
  return Cat(range, range.empty() || form.empty() ? "" : "; ", form);
}

std::string FieldTables() {
  std::string ungrouped = "\n| key | meaning |\n|---|---|\n";
  std::string with_off;
  std::string text;
  std::string group;
  for (const Field& field : Fields()) {
    if (!IsListed(field)) continue;
    const std::string top = field.path.substr(0, field.path.find('.'));
    if (top == field.path) {
      ungrouped += Cat("| `", field.path, "` | ", Cell(field.help), " |\n");
      continue;
    }
    if (std::holds_alternative<OffShare>(field.target)) {
      with_off += Cat(with_off.empty() ? "" : ", ", "`", GroupOf(field.path), "`");
      continue;
    }
    if (top != group) {
      group = top;
      text += Cat("\n### ", group, "\n\n| key | default | values | meaning |\n|---|---|---|---|\n");
    }
    const std::string usual = field.fallback.empty() ? "" : Cat("`", Cell(field.fallback), "`");
    text += Cat("| `", field.path, "` | ", usual, " | ", Cell(ValuesCell(field)), " | ",
                Cell(MeaningCell(field)), " |\n");
  }
  return Cat(ungrouped,
             "\nUnless its row says otherwise, `mtbf` is the mean time from the end of one fault "
             "to the next.\n",
             "\nThese faults also take `off`, the share of runs without them (default 0):\n",
             with_off, ".\n", text);
}

std::string ActionTable() {
  std::string text = "| do | keys | meaning |\n|---|---|---|\n";
  for (const ActionSpec& action : ScheduleActions()) {
    std::string keys;
    for (const ActionKey& key : action.keys) {
      const std::string name = Cat("`", key.name, "`");
      keys += Cat(keys.empty() ? "" : ", ", key.presence.if_missing ? name : Cat("(", name, ")"));
      if (key.presence.alternative) keys += Cat(" or `", key.presence.alternative, "`");
    }
    if (action.takes_for()) keys += Cat(keys.empty() ? "" : ", ", "`for`");
    text +=
        Cat("| `", action.name, "` | ", keys, " | ", Cell(TraitsOf(action.prototype).help), " |\n");
  }
  return text;
}

std::string StepList() {
  std::string text = "`aim.at` takes a protocol, or one step as `PROTOCOL.STEP`.\n";
  std::string_view protocol;
  for (const ProtocolStep& step : ProtocolSteps()) {
    const bool is_first = protocol != ProtocolOf(step.name);
    protocol = ProtocolOf(step.name);
    text += Cat(is_first ? Cat("\n* `", protocol, "`: `") : ", `",
                step.name.substr(protocol.size() + 1), "`");
  }
  return text + "\n";
}

std::string MarkTable() {
  std::string text =
      "A run reaches each of these common marks when the following has happened.\n\n";
  for (const KnownMark& mark : KnownMarks()) {
    if (std::ranges::contains(kListedMarks, mark.name))
      text += Cat("* `", mark.name, "`: ", mark.about, "\n");
  }
  return text;
}

}  // namespace

std::string ReferencePage() {
  return Cat(
      "# Scenario reference\n\n"
      "Generated by `quorate-sim schema --markdown`. [The simulator](../simulate/simulator.md) "
      "explains how to write a scenario.\n"
      "Contributors can use [more engine options and "
      "marks](../internals/simulator.md#engine-options-and-marks).\n\n"
      "Words, and numbers with a unit, are JSON strings (`\"never\"`, `\"250ms\"`, `\"20/s\"`, "
      "`\"64KiB\"`). `1+` means 1 to a billion.\n"
      "A *weight* (0+) is relative to the others in its group; if a scenario names any of them, "
      "the rest are 0.\n\n"
      "A number or word may be a *draw*: `{\"swarm\": [lo, hi], \"scale\": \"log\", \"off\": 0.4}` "
      "or `{\"one_of\": [a, b]}`, where\n"
      "`off` is the share of runs without the fault. It is drawn once per run, or *per node* or "
      "*per link*. A key marked\n"
      "*per event* also takes a range `[lo, hi]` or a distribution `{\"dist\": \"exp\", \"mean\": "
      "\"10ms\", \"max\": \"1s\"}` (also\n"
      "`pareto`, `log`, `uniform`), which gives a new value each time.\n\n"
      "## Keys\n",
      FieldTables(),
      "\n"
      "## Schedule actions\n\n"
      "An entry has either `at` (a time) or `on` (`{\"mark\": NAME, \"nth\": N}`), then `do` and "
      "the keys of that action; those in\nparentheses are optional. "
      "A node is a node ID (`3` or `\"n3\"`), `\"$leader\"` or `\"$leader:NAMESPACE\"`.\n"
      "With `off`, that share of runs omits the entry. Such an entry may name a node that only "
      "some runs have; the others\n"
      "omit it.\n\n",
      ActionTable(), "\n## Protocol steps\n\n", StepList(), "\n## Marks\n\n", MarkTable());
}

}  // namespace quorate::sim
