#include "engine/inspection.h"

#include <algorithm>
#include <limits>

namespace quorate {
namespace {

void PutField(Encoder& out, NodeId node) { out.U32(node.value()); }
void PutField(Encoder& out, Duration time) { out.U64(static_cast<std::uint64_t>(time.ns)); }

NodeId GetNode(Decoder& in) { return NodeId(in.U32()); }
Duration GetDuration(Decoder& in) { return Duration{static_cast<std::int64_t>(in.U64())}; }
bool GetFlag(Decoder& in) {
  const std::uint8_t flag = in.U8();
  if (flag > 1) in.Fail();
  return flag == 1;
}

void PutField(Encoder& out, const SwitchOutlook& outlook) {
  Encode(outlook.now, out);
  out.Varint(outlook.blockers.size());
  for (const SwitchBlocker& blocker : outlook.blockers) {
    out.U8(static_cast<std::uint8_t>(blocker.why));
    PutField(out, blocker.member);
  }
  out.U8(outlook.gives_up_in ? 1 : 0);
  if (outlook.gives_up_in) PutField(out, *outlook.gives_up_in);
  out.Varint(outlook.round_trips);
  out.Varint(outlook.to_fetch);
}

SwitchOutlook GetOutlook(Decoder& in) {
  SwitchOutlook outlook{.now = DecodeModeState(in)};
  for (std::uint64_t left = in.CountOf(5); left > 0; --left) {
    const std::uint8_t why = in.U8();
    if (why <= static_cast<std::uint8_t>(GivenUp::kNot) ||
        why > static_cast<std::uint8_t>(kLastGivenUp))
      in.Fail();
    outlook.blockers.push_back({static_cast<GivenUp>(why), GetNode(in)});
  }
  if (GetFlag(in)) outlook.gives_up_in = GetDuration(in);
  const std::uint64_t round_trips = in.Varint();
  if (round_trips > std::numeric_limits<unsigned>::max()) in.Fail();
  outlook.round_trips = static_cast<unsigned>(round_trips);
  outlook.to_fetch = in.Varint();
  return outlook;
}

void PutMembersAndGuards(Encoder& out, const SwitchOutlook& outlook) {
  for (const NodeSet* nodes : {&outlook.voters, &outlook.learners, &outlook.away, &outlook.debtors})
    EncodeNodes(*nodes, out);
  const SwitchGuards& guards = outlook.guards;
  for (const bool flag : {guards.awaits_late_writes, guards.has_history, guards.is_late_list_full,
                          guards.allows_fallback})
    out.U8(flag ? 1 : 0);
}

void GetMembersAndGuards(Decoder& in, SwitchOutlook& outlook) {
  for (NodeSet* nodes : {&outlook.voters, &outlook.learners, &outlook.away, &outlook.debtors})
    *nodes = DecodeNodes(in);
  outlook.guards = {GetFlag(in), GetFlag(in), GetFlag(in), GetFlag(in)};
  if (outlook.voters.empty()) in.Fail();
}

void PutField(Encoder& out, const EraFigures& figures) {
  out.Varint(figures.members.size());
  for (const MemberLag& lag : figures.members) {
    PutField(out, lag.member);
    out.U8(lag.reachable ? 1 : 0);
    out.Varint(lag.entries);
    out.Varint(lag.bytes);
    PutField(out, lag.time);
  }
  PutField(out, figures.convergence_lag);
  PutField(out, figures.keeps_waste);
  out.Varint(figures.damaged.size());
  for (const NodeId node : figures.damaged) PutField(out, node);
}

EraFigures GetFigures(Decoder& in) {
  EraFigures figures;
  for (std::uint64_t left = in.CountOf(15); left > 0; --left) {
    MemberLag& lag = figures.members.emplace_back();
    lag.member = GetNode(in);
    lag.reachable = GetFlag(in);
    lag.entries = in.Varint();
    lag.bytes = in.Varint();
    lag.time = GetDuration(in);
  }
  figures.convergence_lag = GetDuration(in);
  figures.keeps_waste = GetNode(in);
  for (std::uint64_t left = in.CountOf(4); left > 0; --left) figures.damaged.push_back(GetNode(in));
  return figures;
}

}  // namespace

std::optional<SwitchStatus> WhyRefused(const SwitchMode& request, const SwitchOutlook& outlook) {
  if (!request.absent.empty()) {
    if (const auto refusal = CheckAbsentees(request.absent, outlook.voters, outlook.learners))
      return refusal;
  }
  SwitchMode current = request;
  current.epoch = outlook.now.epoch;
  const SwitchStatus status = Decide(current, Index(), outlook.now, outlook.guards).status;
  return IsRefusal(status) ? std::optional(status) : std::nullopt;
}

Inspection Without(Inspection inspection, const NodeSet& absent) {
  if (absent.empty() || !inspection.figures) return inspection;
  SwitchOutlook& outlook = inspection.outlook;
  std::erase_if(outlook.blockers,
                [&](const SwitchBlocker& blocker) { return Contains(absent, blocker.member); });
  std::uint64_t lag = 0;
  for (const MemberLag& member : inspection.figures->members) {
    if (!Contains(absent, member.member)) lag = std::max(lag, member.entries);
  }
  if (lag == 0 && outlook.to_fetch > 0) --outlook.round_trips;
  outlook.to_fetch = std::min(outlook.to_fetch, lag);
  return inspection;
}

std::string Encode(const Inspection& inspection) {
  std::string bytes;
  Encoder out(bytes);
  PutField(out, inspection.leader);
  PutField(out, inspection.outlook);
  out.U8(inspection.figures ? 1 : 0);
  if (inspection.figures) PutField(out, *inspection.figures);
  if (!inspection.outlook.voters.empty()) PutMembersAndGuards(out, inspection.outlook);
  return bytes;
}

std::optional<Inspection> DecodeInspection(std::string_view bytes) {
  Decoder in(bytes);
  Inspection inspection{.leader = GetNode(in), .outlook = GetOutlook(in)};
  if (GetFlag(in)) inspection.figures = GetFigures(in);
  if (in.left() > 0) GetMembersAndGuards(in, inspection.outlook);
  if (!in.done()) return std::nullopt;
  return inspection;
}

}  // namespace quorate
