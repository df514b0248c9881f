#include "sim/faults/aimed_action.h"

#include <algorithm>

#include "sim/scenario/schedule_table.h"

namespace quorate::sim {
namespace {

// What `Fields` gets as `field`. A fault with a new type of field needs a `Fill` for it.
class FieldFiller {
 public:
  FieldFiller(const ActionTarget& target, AimDice& dice) : target_(target), dice_(dice) {}

  void operator()(const char* /*key*/, auto& value, const KeyPresence& presence,
                  const auto&... format) {
    if (presence.if_missing != nullptr || dice_.OneIn(2)) Fill(value, format...);
  }

  template <class Record>
  void FillRecord(Record& record) {
    const std::size_t named_before = named_nodes_;
    for (bool is_valid = false; !is_valid;) {
      record = {};
      named_nodes_ = named_before;
      Record::Fields(record, *this);
      is_valid = true;
      const auto check = [&](bool holds, const char*, const char*) { is_valid &= holds; };
      if constexpr (requires { record.Validate(check); }) record.Validate(check);
    }
  }

 private:
  // The target's node, and then its peer.
  void Fill(NodeId& node) { node = named_nodes_++ % 2 == 0 ? target_.node : target_.peer; }
  void Fill(NodeRef& node) { Fill(node.emplace<NodeId>()); }
  static void Fill(bool& flag) { flag = true; }
  void Fill(Kept& kept) { kept = {dice_.Below(2), dice_.Below(2)}; }

  template <class Enum>
  std::enable_if_t<std::is_enum_v<Enum>> Fill(Enum& value) {
    value = static_cast<Enum>(dice_.Below(JsonWords(value).size()));
  }

  void Fill(MessageType& type) {
    Fill<MessageType>(type);
    type = target_.message.value_or(type);
  }

  template <std::integral Number>
  void Fill(Number& number, const NumberFormat& format) {
    std::int64_t value = 0;
    if (format.unit != Unit::kDuration) {
      // Small enough for a port call, or large enough for the size of a frame.
      value = dice_.OneIn(2) ? dice_.Between(0, 3) : dice_.LogBetween(4, 400);
    } else if (format.low >= 0) {
      value = target_.duration_ns / dice_.LogBetween(1, 16);
    } else {
      value = target_.duration_ns * dice_.Pick<std::int64_t>({-8, -1, 1, 8});
    }
    number = static_cast<Number>(std::clamp(value, format.low, format.high));
  }

  template <class T>
  void Fill(std::optional<T>& value, const auto&... format) {
    Fill(value.emplace(T()), format...);
  }

  template <class Record>
  void Fill(std::vector<Record>& records) {
    records.resize(2);
    for (Record& record : records) FillRecord(record);
  }

  void Fill(std::vector<std::vector<NodeId>>& groups) {
    groups = {{target_.node}, {target_.peer}};
    if (target_.nodes > 2 && dice_.OneIn(2)) groups = {{target_.node, target_.peer}};
  }

  void Fill(std::vector<LinkName>& links) {
    const auto direction = static_cast<Direction>(dice_.Below(3));
    const bool is_to_all = dice_.OneIn(2);
    const LinkEnd here{false, target_.node.value()};
    for (std::uint32_t other = 1; other <= target_.nodes; ++other) {
      if (other == here.number || (!is_to_all && other != target_.peer.value())) continue;
      if (direction != Direction::kInto) links.push_back({here, {false, other}});
      if (direction != Direction::kOutOf) links.push_back({{false, other}, here});
    }
  }

  const ActionTarget& target_;
  AimDice& dice_;
  std::size_t named_nodes_ = 0;
};

template <class T>
concept DeclaredFault = (T::kTraits.fault_class != FaultClass::kNone);

}  // namespace

Action DrawAimedAction(std::string_view name, const ActionTarget& target, AimDice& dice) {
  REQUIRE(target.node != target.peer);
  const auto spec = std::ranges::find(ScheduleActions(), name, &ActionSpec::name);
  REQUIRE(spec != ScheduleActions().end());
  Action action = spec->prototype;
  FieldFiller filler(target, dice);
  std::visit(
      [&]<class T>([[maybe_unused]] T& one) {
        if constexpr (DeclaredFault<T>) filler.FillRecord(one);
      },
      action);
  return action;
}

}  // namespace quorate::sim
