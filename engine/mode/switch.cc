#include "engine/mode/switch.h"

#include <algorithm>
#include <array>

namespace quorate {
namespace {

constexpr std::array kTransitions = {
    ModeTransition{Mode::kStrong, Phase::kSteady, ModeEvent::kAskEventual, Mode::kEventual,
                   Phase::kSteady},
    ModeTransition{Mode::kEventual, Phase::kSteady, ModeEvent::kAskStrong, Mode::kEventual,
                   Phase::kPredrain},
    ModeTransition{Mode::kEventual, Phase::kPredrain, ModeEvent::kFence, Mode::kEventual,
                   Phase::kFenced},
    ModeTransition{Mode::kEventual, Phase::kPredrain, ModeEvent::kAbort, Mode::kEventual,
                   Phase::kSteady},
    ModeTransition{Mode::kEventual, Phase::kPredrain, ModeEvent::kAskEventual, Mode::kEventual,
                   Phase::kSteady},
    ModeTransition{Mode::kEventual, Phase::kFenced, ModeEvent::kCut, Mode::kEventual,
                   Phase::kDraining},
    ModeTransition{Mode::kEventual, Phase::kFenced, ModeEvent::kComplete, Mode::kStrong,
                   Phase::kSteady},
    ModeTransition{Mode::kEventual, Phase::kFenced, ModeEvent::kAbort, Mode::kEventual,
                   Phase::kSteady},
    ModeTransition{Mode::kEventual, Phase::kFenced, ModeEvent::kAskEventual, Mode::kEventual,
                   Phase::kSteady},
    ModeTransition{Mode::kEventual, Phase::kDraining, ModeEvent::kComplete, Mode::kStrong,
                   Phase::kSteady},
    ModeTransition{Mode::kEventual, Phase::kDraining, ModeEvent::kAbort, Mode::kEventual,
                   Phase::kSteady},
    ModeTransition{Mode::kEventual, Phase::kDraining, ModeEvent::kAskEventual, Mode::kEventual,
                   Phase::kSteady},
    ModeTransition{Mode::kEventual, Phase::kPredrain, ModeEvent::kOtherAbsentees, Mode::kEventual,
                   Phase::kPredrain},
    ModeTransition{Mode::kEventual, Phase::kFenced, ModeEvent::kOtherAbsentees, Mode::kEventual,
                   Phase::kPredrain},
    ModeTransition{Mode::kEventual, Phase::kDraining, ModeEvent::kOtherAbsentees, Mode::kEventual,
                   Phase::kPredrain},
};

const ModeTransition* Find(const ModeState& state, ModeEvent on) {
  const auto found = std::find_if(kTransitions.begin(), kTransitions.end(), [&](const auto& one) {
    return one.mode == state.mode && one.phase == state.phase && one.on == on;
  });
  return found == kTransitions.end() ? nullptr : &*found;
}

// The epoch rises with each change of what clients may ask: when a switch begins, at its fence, and when it has ended.
ModeState Go(const ModeTransition& along, const ModeState& state) {
  ModeState next{.mode = along.next_mode, .era = state.era, .epoch = state.epoch};
  next.phase = along.next_phase;
  if (next.mode != state.mode) ++next.era;
  if (next.phase != Phase::kDraining) ++next.epoch;
  if (next.phase != Phase::kSteady) {
    next.change = state.change;
    next.fence = state.fence;
    next.absent = state.absent;
  }
  return next;
}

ModeEvent EventOf(StepKind kind) {
  switch (kind) {
    case StepKind::kFence:
      return ModeEvent::kFence;
    case StepKind::kCut:
      return ModeEvent::kCut;
    case StepKind::kComplete:
      return ModeEvent::kComplete;
    case StepKind::kAbort:
      return ModeEvent::kAbort;
  }
  UNREACHABLE("a step's kind was checked when it was decoded");
}

SwitchReply BeginSwitchToStrong(const SwitchMode& request, Index index, const ModeState& state,
                                const SwitchGuards& guards) {
  if (!request.absent.empty()) {
    if (guards.has_history) return {SwitchStatus::kHasHistory, state};
    if (guards.is_late_list_full) return {SwitchStatus::kLateListFull, state};
  }
  const ModeTransition* along = Find(
      state, state.phase == Phase::kSteady ? ModeEvent::kAskStrong : ModeEvent::kOtherAbsentees);
  INVARIANT(along != nullptr);
  ModeState next = Go(*along, state);
  next.change = index;
  next.fence = Index();
  next.absent = request.absent;
  return {SwitchStatus::kUnderWay, std::move(next)};
}

}  // namespace

std::span<const ModeTransition> ModeTransitions() { return kTransitions; }

const char* NameOf(ModeEvent event) {
  switch (event) {
    case ModeEvent::kAskEventual:
      return "asked for eventual";
    case ModeEvent::kAskStrong:
      return "asked for strong";
    case ModeEvent::kFence:
      return "fence";
    case ModeEvent::kCut:
      return "cut";
    case ModeEvent::kComplete:
      return "complete";
    case ModeEvent::kAbort:
      return "abort";
    case ModeEvent::kOtherAbsentees:
      return "other absentees";
  }
  UNREACHABLE("event");
}

const char* RefusalText(SwitchStatus status) {
  switch (status) {
    case SwitchStatus::kSwitched:
    case SwitchStatus::kOtherEpoch:
    case SwitchStatus::kUnderWay:
      return "";
    case SwitchStatus::kAwaitsLateWrites:
      return "a member may still hold late writes, which an eventual namespace only lists; deny "
             "fallback if it is allowed, then wait for them or force the switch";
    case SwitchStatus::kHasHistory:
      return "a namespace with a history cannot switch without a member; wait for the member, or "
             "remove it";
    case SwitchStatus::kLateListFull:
      return "the list of late writes is full; review and clear it first";
    case SwitchStatus::kNotAMember:
      return "a node to leave out is not a member of the namespace";
    case SwitchStatus::kNoMajority:
      return "the remaining members are not a majority of the voters; leave out fewer";
  }
  UNREACHABLE("switch status");
}

SwitchGuards GuardsOf(const LateState& late, const KvLimits& limits) {
  return {.awaits_late_writes = late.is_open(),
          .is_late_list_full = late.IsFull(limits),
          .allows_fallback = late.fallback.is_allowed};
}

std::string Encode(const SwitchMode& request) {
  std::string out;
  Encoder encoder(out);
  encoder.U8(static_cast<std::uint8_t>(request.to));
  encoder.U32(request.epoch);
  if (!request.force && request.absent.empty()) return out;
  EncodeNodes(request.absent, encoder);
  encoder.U8(request.force ? 1 : 0);
  return out;
}

std::optional<SwitchMode> DecodeSwitchMode(std::string_view bytes) {
  Decoder decoder(bytes);
  SwitchMode request{.to = DecodeMode(decoder), .epoch = decoder.U32()};
  if (decoder.left() > 0) {
    request.absent = DecodeNodes(decoder);
    const std::uint8_t force = decoder.U8();
    request.force = force == 1;
    if (force > 1 || (!request.force && request.absent.empty())) return std::nullopt;
  }
  if (!decoder.done()) return std::nullopt;
  return request;
}

std::string Encode(const SwitchReply& reply) {
  std::string out;
  Encoder encoder(out);
  encoder.U8(static_cast<std::uint8_t>(reply.status));
  Encode(reply.now, encoder);
  return out;
}

std::optional<SwitchReply> DecodeSwitchReply(std::string_view bytes) {
  Decoder decoder(bytes);
  const std::uint8_t status = decoder.U8();
  ModeState now = DecodeModeState(decoder);
  const bool known = status >= static_cast<std::uint8_t>(SwitchStatus::kSwitched) &&
                     status <= static_cast<std::uint8_t>(SwitchStatus::kNoMajority);
  if (!decoder.done() || !known) return std::nullopt;
  return SwitchReply{static_cast<SwitchStatus>(status), std::move(now)};
}

std::string Encode(const SwitchStep& step) {
  std::string out;
  Encoder encoder(out);
  encoder.U8(static_cast<std::uint8_t>(step.kind));
  encoder.Varint(step.change.value());
  Encode(step.upto, encoder);
  encoder.U8(static_cast<std::uint8_t>(step.why));
  encoder.U32(step.blocked_by.value());
  encoder.Varint(step.date_ms);
  encoder.U64(step.rows.value);
  for (const OriginEnd& end : step.ends) {
    encoder.U64(end.place.stamp.value());
    encoder.U64(end.place.chain.value);
  }
  if (step.stores_cut) encoder.U8(1);
  return out;
}

std::optional<SwitchStep> DecodeSwitchStep(std::string_view bytes) {
  Decoder decoder(bytes);
  const std::uint8_t kind = decoder.U8();
  SwitchStep step;
  step.change = Index(decoder.Varint());
  step.upto = DecodeVector(decoder);
  const std::uint8_t why = decoder.U8();
  step.blocked_by = NodeId(decoder.U32());
  step.date_ms = decoder.Varint();
  step.rows = Digest{decoder.U64()};
  if (decoder.left() > 0) {
    for (const OriginAt& at : step.upto.origins())
      step.ends.push_back({at.origin, {at.seq, Stamp(decoder.U64()), Digest{decoder.U64()}}});
  }
  step.stores_cut = decoder.left() > 0;
  if (step.stores_cut && decoder.U8() != 1) decoder.Fail();
  const bool known = kind >= static_cast<std::uint8_t>(StepKind::kFence) &&
                     kind <= static_cast<std::uint8_t>(StepKind::kAbort) &&
                     why >= static_cast<std::uint8_t>(GivenUp::kNot) &&
                     why <= static_cast<std::uint8_t>(kLastGivenUp);
  if (!decoder.done() || !known) return std::nullopt;
  step.kind = static_cast<StepKind>(kind);
  step.why = static_cast<GivenUp>(why);
  return step;
}

SwitchReply Decide(const SwitchMode& request, Index index, const ModeState& state,
                   const SwitchGuards& guards) {
  // Only a request to end that epoch can have led here: this one, or another one that wanted the same. A switch to strong
  // goes through three epochs, any other one through one.
  const std::uint32_t through = state.epoch - request.epoch;
  const bool back = request.to == Mode::kStrong;
  const std::uint32_t begun = state.phase == Phase::kPredrain ? 1 : 2;
  const bool joins = back && (request.absent.empty() || request.absent == state.absent);
  if (state.phase != Phase::kSteady && joins && through <= begun)
    return {SwitchStatus::kUnderWay, state};
  if (state.mode == request.to && state.phase == Phase::kSteady && through <= (back ? 3 : 1))
    return {SwitchStatus::kSwitched, state};
  if (through != 0) return {SwitchStatus::kOtherEpoch, state};
  if (back) return BeginSwitchToStrong(request, index, state, guards);
  // Fallback must be denied first, because that entry gives the members their debts.
  if (guards.allows_fallback ||
      (state.mode == Mode::kStrong && guards.awaits_late_writes && !request.force))
    return {SwitchStatus::kAwaitsLateWrites, state};
  const ModeTransition* along = Find(state, ModeEvent::kAskEventual);
  INVARIANT(along != nullptr);
  SwitchReply reply{SwitchStatus::kSwitched, Go(*along, state)};
  if (state.mode == Mode::kEventual) reply.now.given_up = GivenUp::kByOrder;
  return reply;
}

ModeState Follow(const SwitchStep& step, Index index, const ModeState& state) {
  const ModeTransition* along = Find(state, EventOf(step.kind));
  if (along == nullptr || step.change != state.change) return state;
  // A leader that had not applied the cut yet may have gone by the reports of an earlier boot.
  if (step.stores_cut && state.phase == Phase::kDraining && step.upto != state.cut) return state;
  ModeState next = Go(*along, state);
  if (step.kind == StepKind::kFence) next.fence = index;
  if (step.kind == StepKind::kCut) next.cut = step.upto;
  if (step.kind == StepKind::kAbort) {
    next.given_up = step.why;
    next.blocked_by = step.blocked_by;
  }
  return next;
}

// Every quorum write is on a majority of the voters, and so on one of those that remain.
std::optional<SwitchStatus> CheckAbsentees(const NodeSet& absent, const NodeSet& voters,
                                           const NodeSet& learners) {
  std::size_t remaining = voters.size();
  for (const NodeId node : absent) {
    if (Contains(voters, node)) {
      --remaining;
    } else if (!Contains(learners, node)) {
      return SwitchStatus::kNotAMember;
    }
  }
  if (2 * remaining <= voters.size()) return SwitchStatus::kNoMajority;
  return std::nullopt;
}

}  // namespace quorate
