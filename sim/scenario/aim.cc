#include "sim/scenario/aim.h"

#include <algorithm>

#include "sim/scenario/aim_commands.h"
#include "sim/scenario/json_codec.h"
#include "sim/scenario/nearest.h"
#include "sim/scenario/protocol_steps.h"
#include "sim/scenario/schedule_table.h"

namespace quorate::sim {
namespace {

std::vector<std::string> ProtocolAndStepNames() {
  std::vector<std::string> names;
  for (const ProtocolStep& step : ProtocolSteps()) {
    if (std::ranges::count(names, ProtocolOf(step.name)) == 0)
      names.emplace_back(ProtocolOf(step.name));
    names.emplace_back(step.name);
  }
  return names;
}

std::vector<std::string> AllFaultNames() {
  Aim aim;
  aim.is_over_budget = true;
  return AimableFaults(aim);
}

std::vector<std::string> AllCommandNames() {
  std::vector<std::string> names;
  for (const OperatorCommand& command : OperatorCommands()) names.emplace_back(command.name);
  return names;
}

std::vector<std::string> ReadAimNames(const JsonInput& in, const std::vector<std::string>& known,
                                      std::string_view kind) {
  std::vector<std::string> names;
  in.Check(!in.json.items.empty(), "must be a list of names; leave it out for all");
  in.EachItem([&](const JsonInput& item) {
    const std::string& name = names.emplace_back(item.json.text);
    item.Check(std::ranges::count(names, name) == 1, "is given twice");
    if (std::ranges::count(known, name) > 0) return;
    const std::string nearest = NearestOf(name, known, 4);
    item.Fail(Cat("must name ", kind,
                  nearest.empty() ? "; quorate-sim schema lists them all"
                                  : Cat("; did you mean \"", nearest, "\"?")));
  });
  return names;
}

std::string SchemaOfAimNames(std::vector<std::string> names) {
  for (std::string& name : names) name = QuoteJson(name);
  return Cat(R"({"type":"array","minItems":1,"uniqueItems":true,"items":{"enum":)",
             JoinJson("[]", names), "}}");
}

}  // namespace

std::vector<std::string> AimableFaults(const Aim& aim) {
  std::vector<std::string> names;
  for (const ActionSpec& action : ScheduleActions()) {
    if (TraitsOf(action.prototype).fault_class != FaultClass::kNone &&
        (aim.is_over_budget || !IsOverBudget(action.prototype)))
      names.emplace_back(action.name);
  }
  return names;
}

void ReadAim(const JsonInput& in, Aim& aim) {
  in.Check(in.json.kind == JsonKind::kObject,
           R"(must be an object, like {"at": ["snapshot"]}, or {} for all steps and faults)");
  std::vector<std::string> at = ProtocolAndStepNames();
  aim.faults = AimableFaults(aim);
  MemberReader members(in);
  members.Take("at", kOptional, [&](const JsonInput& list) {
    at = ReadAimNames(list, at, "a protocol or one of its steps");
  });
  members.Take("faults", kOptional, [&](const JsonInput& list) {
    aim.faults = ReadAimNames(list, AllFaultNames(), "an action that is a fault");
    list.EachItem([&](const JsonInput& item) {
      item.Check(std::ranges::count(AimableFaults(aim), item.json.text) > 0,
                 "requires \"over_budget\": true in budget");
    });
  });
  aim.commands = in.Has("faults") ? std::vector<std::string>{"transfer"} : AllCommandNames();
  members.Take("commands", kOptional, [&](const JsonInput& list) {
    aim.commands = ReadAimNames(list, AllCommandNames(), "an operator's command");
  });
  members.Finish(R"(unknown key; "aim" has "at", "faults" and "commands")");
  for (const ProtocolStep& step : ProtocolSteps()) {
    if (std::ranges::count(at, step.name) + std::ranges::count(at, ProtocolOf(step.name)) > 0)
      aim.steps.emplace_back(step.name);
  }
}

std::string AimSchema() {
  return Cat(R"({"type":"object","additionalProperties":false,"properties":{"at":)",
             SchemaOfAimNames(ProtocolAndStepNames()), R"(,"faults":)",
             SchemaOfAimNames(AllFaultNames()), R"(,"commands":)",
             SchemaOfAimNames(AllCommandNames()), "}}");
}

}  // namespace quorate::sim
