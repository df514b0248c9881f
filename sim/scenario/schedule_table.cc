#include "sim/scenario/schedule_table.h"

#include <algorithm>

#include "engine/base/match.h"
#include "sim/scenario/json_codec.h"

namespace quorate::sim {
namespace {

std::string SchemaOfNumber(const NumberFormat& format) {
  if (format.unit == Unit::kCount) return Cat(R"({"type":"integer","minimum":)", format.low, "}");
  return R"({"type":"string","pattern":"^-?[0-9]+(\\.[0-9]+)?(ns|us|ms|s|min|h)$"})";
}

// `about` and `rules` are further members, each with a final comma.
std::string SchemaOfObject(const std::vector<ActionKey>& keys, std::string_view about = "",
                           std::string_view rules = "") {
  MemberWriter properties;
  std::vector<std::string> required;
  for (const auto& [name, presence, schema] : keys) {
    properties.Add(name, schema);
    if (presence.if_missing != nullptr && presence.alternative == nullptr)
      required.push_back(QuoteJson(name));
  }
  return Cat(R"({"type":"object",)", about, R"("additionalProperties":false,)",
             required.empty() ? "" : Cat(R"("required":)", JoinJson("[]", required), ","), rules,
             R"("properties":)", properties.Text(), "}");
}

struct KeyCollector {
  std::vector<ActionKey> keys;

  static std::vector<ActionKey> KeysOf(const auto& record) {
    KeyCollector field;
    record.Fields(record, field);
    return field.keys;
  }

  template <class T>
  void operator()(const char* key, const T& /*value*/, const KeyPresence& presence,
                  const auto&... format) {
    keys.push_back({key, presence, SchemaOf<T>(format...)});
  }

  template <class T>
  static std::string SchemaOf(const auto&... format) {
    if constexpr (std::same_as<T, bool>) {
      return R"({"type":"boolean"})";
    } else if constexpr (std::same_as<T, std::string>) {
      return R"({"type":"string"})";
    } else if constexpr (std::integral<T>) {
      return SchemaOfNumber(format...);
    } else if constexpr (std::is_enum_v<T>) {
      // NOLINTNEXTLINE(bugprone-invalid-enum-default-initialization): only the type selects the overload
      return Cat(R"({"enum":[)", ListWords(JsonWords(T()), "\"", ","), "]}");
    } else if constexpr (std::same_as<T, NodeId>) {
      return R"({"type":["integer","string"],"minimum":1,"pattern":"^n[1-9]$"})";
    } else if constexpr (std::same_as<T, NodeRef>) {
      return R"re({"type":["integer","string"],"minimum":1,"pattern":"^(n[1-9]|\\$leader(:.+)?)$"})re";
    } else if constexpr (std::same_as<T, LinkName>) {
      return R"({"type":"string","pattern":"^(n[1-9]|c[0-9]+)>(n[1-9]|c[0-9]+)$"})";
    } else if constexpr (kIsA<T, std::optional>) {
      return SchemaOf<typename T::value_type>(format...);
    } else if constexpr (kIsA<T, std::vector>) {
      return Cat(R"({"type":"array","minItems":1,"items":)",
                 SchemaOf<typename T::value_type>(format...), "}");
    } else {
      return SchemaOfObject(KeysOf(T()));
    }
  }
};

template <class... Kinds>
std::vector<ActionSpec> ListActions(const std::variant<Kinds...>& /*any*/) {
  std::vector<ActionSpec> actions;
  const auto add = [&actions](const Action& action) {
    actions.push_back(
        {NameOf(action), action,
         std::visit([](const auto& one) { return KeyCollector::KeysOf(one); }, action)});
  };
  for (Action action : {Action(Kinds())...}) {
    auto* const operation = std::get_if<OperationAction>(&action);
    if (operation == nullptr) {
      add(action);
      continue;
    }
    for (std::size_t op = 0; op < std::size(OperationAction::kTraitsByOp); ++op) {
      operation->op = static_cast<ScheduledOp>(op);
      add(action);
      // Its `node` is written first, but documented last.
      std::vector<ActionKey>& keys = actions.back().keys;
      if (operation->op == ScheduledOp::kReplaceMember)
        std::rotate(keys.begin(), keys.begin() + 1, keys.end());
    }
  }
  return actions;
}

std::string SchemaOfEntry(const ActionSpec& action) {
  std::vector<ActionKey> keys = {
      {"do", kRequired, Cat(R"({"const":")", action.name, "\"}")},
      {"at", kOptional, SchemaOfNumber(AsDuration())},
      {"off", kOptional, R"({"type":"number","minimum":0,"maximum":1})"},
      {"on", kOptional,
       SchemaOfObject({{"mark", kRequired, R"({"$ref":"#/$defs/mark"})"},
                       {"nth", kOptional, SchemaOfNumber(AsCount(1))}})}};
  if (action.takes_for()) keys.push_back({"for", kOptional, SchemaOfNumber(AsDuration())});
  keys.insert(keys.end(), action.keys.begin(), action.keys.end());
  std::string rules = R"("oneOf":[{"required":["at"]},{"required":["on"]}],)";
  if (action.takes_zone()) {
    keys.push_back({"zone", kOptional, R"({"type":"string"})"});
    rules += R"("anyOf":[{"required":["node"]},{"required":["zone"]}],)";
  }
  const std::string help = QuoteJson(TraitsOf(action.prototype).help);
  return SchemaOfObject(keys, Cat(R"("description":)", help, ","), rules);
}

}  // namespace

const ActionTraits& TraitsOf(const Action& action) {
  const auto of_operation = [](const OperationAction& operation) {
    return &OperationAction::kTraitsByOp[static_cast<std::size_t>(operation.op)];
  };
  return *std::visit(Match{of_operation, [](const auto& one) { return &one.kTraits; }}, action);
}

const std::vector<ActionSpec>& ScheduleActions() {
  static const auto* const actions = new std::vector<ActionSpec>(ListActions(Action()));
  return *actions;
}

bool IsOverBudget(const Action& action) { return std::holds_alternative<LyingSyncAction>(action); }

std::string ScheduleSchema() {
  std::vector<std::string> entries;
  for (const ActionSpec& action : ScheduleActions()) entries.push_back(SchemaOfEntry(action));
  return Cat(R"({"type":"array","maxItems":)", ScheduleScope().most_entries,
             R"(,"items":{"oneOf":)", JoinJson("[]", entries), "}}");
}

}  // namespace quorate::sim
