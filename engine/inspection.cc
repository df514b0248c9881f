#include "engine/inspection.h"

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

std::string Encode(const Inspection& inspection) {
  std::string bytes;
  Encoder out(bytes);
  PutField(out, inspection.leader);
  PutField(out, inspection.outlook);
  out.U8(inspection.figures ? 1 : 0);
  if (inspection.figures) PutField(out, *inspection.figures);
  return bytes;
}

std::optional<Inspection> DecodeInspection(std::string_view bytes) {
  Decoder in(bytes);
  Inspection inspection{.leader = GetNode(in), .outlook = GetOutlook(in)};
  if (GetFlag(in)) inspection.figures = GetFigures(in);
  if (!in.done()) return std::nullopt;
  return inspection;
}

}  // namespace quorate
