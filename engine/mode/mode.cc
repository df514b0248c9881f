#include "engine/mode/mode.h"

namespace quorate {
namespace {

// In the phase's byte: the absentees follow at the end.
constexpr unsigned kHasAbsentees = 0x80;

template <class Enum>
Enum CheckOneOf(Decoder& decoder, unsigned number, Enum first, Enum last) {
  if (number >= static_cast<std::uint8_t>(first) && number <= static_cast<std::uint8_t>(last))
    return static_cast<Enum>(number);
  decoder.Fail();
  return first;
}

}  // namespace

const char* NameOf(Phase phase) {
  switch (phase) {
    case Phase::kSteady:
      return "steady";
    case Phase::kPredrain:
      return "predrain";
    case Phase::kFenced:
      return "fenced";
    case Phase::kDraining:
      return "draining";
  }
  UNREACHABLE("phase");
}

const char* NameOf(GivenUp why) {
  switch (why) {
    case GivenUp::kNot:
      return "not";
    case GivenUp::kByOrder:
      return "by-order";
    case GivenUp::kMemberAway:
      return "member-away";
    case GivenUp::kMemberBehind:
      return "member-behind";
    case GivenUp::kNotFenced:
      return "not-fenced";
    case GivenUp::kNotDrained:
      return "not-drained";
    case GivenUp::kDiffers:
      return "differs";
    case GivenUp::kMemberAhead:
      return "member-ahead";
    case GivenUp::kMembersChange:
      return "members-change";
    case GivenUp::kNoMajority:
      return "no-majority";
    case GivenUp::kAbsenteeLeads:
      return "absentee-leads";
  }
  UNREACHABLE("why a switch was given up");
}

void Encode(const ModeState& state, Encoder& encoder) {
  encoder.U8(static_cast<std::uint8_t>(state.mode));
  encoder.Varint(state.era);
  encoder.Varint(state.epoch);
  encoder.U8(static_cast<std::uint8_t>(static_cast<unsigned>(state.phase) |
                                       (state.absent.empty() ? 0 : kHasAbsentees)));
  encoder.Varint(state.change.value());
  encoder.Varint(state.fence.value());
  Encode(state.cut, encoder);
  encoder.U8(static_cast<std::uint8_t>(state.given_up));
  encoder.U32(state.blocked_by.value());
  if (!state.absent.empty()) EncodeNodes(state.absent, encoder);
}

Mode DecodeMode(Decoder& decoder) {
  return CheckOneOf(decoder, decoder.U8(), Mode::kStrong, Mode::kEventual);
}

ModeState DecodeModeState(Decoder& decoder) {
  constexpr std::uint64_t kMost = std::numeric_limits<std::uint32_t>::max();
  ModeState state;
  state.mode = DecodeMode(decoder);
  const std::uint64_t era = decoder.Varint();
  const std::uint64_t epoch = decoder.Varint();
  const unsigned phase = decoder.U8();
  state.phase = CheckOneOf(decoder, phase & ~kHasAbsentees, Phase::kSteady, Phase::kDraining);
  state.change = Index(decoder.Varint());
  state.fence = Index(decoder.Varint());
  state.cut = DecodeVector(decoder);
  state.given_up = CheckOneOf(decoder, decoder.U8(), GivenUp::kNot, kLastGivenUp);
  state.blocked_by = NodeId(decoder.U32());
  if ((phase & kHasAbsentees) != 0) {
    state.absent = DecodeNodes(decoder);
    if (state.absent.empty()) decoder.Fail();
  }
  if (era > kMost || epoch > kMost) decoder.Fail();
  if (!decoder.ok()) return {};
  state.era = static_cast<std::uint32_t>(era);
  state.epoch = static_cast<std::uint32_t>(epoch);
  return state;
}

void EncodeNodes(const NodeSet& nodes, Encoder& encoder) {
  encoder.Varint(nodes.size());
  for (const NodeId node : nodes) encoder.U32(node.value());
}

NodeSet DecodeNodes(Decoder& decoder) {
  NodeSet nodes;
  for (std::uint64_t left = decoder.CountOf(4); left > 0; --left) {
    const NodeId node(decoder.U32());
    if (node <= (nodes.empty() ? NodeId() : nodes.back())) decoder.Fail();
    nodes.push_back(node);
  }
  return nodes;
}

}  // namespace quorate
