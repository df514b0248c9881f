#include "sim/check/invariants/links.h"

#include "engine/base/match.h"

namespace quorate::sim {

namespace {

bool IsCurrentBoot(const GhostNode& node, const ConnNumber& conn) {
  return conn.boot == node.boot && conn.incarnation == node.identity.incarnation;
}

}  // namespace

void LinkCheck::OnFrameCame(NodeId node, const Frame& frame) {
  nodes_[node.value()].last_frame =
      std::visit(Match{[](const HelloFrame& f) {
                         return Envelope{f.from, f.to, f.conn, f.cluster, {}};
                       },
                       [](const BatchFrame& f) {
                         return Envelope{f.from, f.to, f.from_conn, {}, f.to_conn};
                       }},
                 frame);
}

void LinkCheck::OnLinkUp(const GhostNode& node, const LinkUp& up) {
  State& state = nodes_[node.id.value()];
  state.links.insert_or_assign(up.peer, up.boot);
  const GhostNode& peer = node.cluster.Node(up.peer);
  node.Expect(Check::kOwnLife, up.boot > BootNumber() && up.boot <= peer.boot, "is linked to boot ",
              up.boot, " of n", up.peer, ", which is in boot ", peer.boot);
  if (!state.last_frame) return;
  const Envelope& came = *state.last_frame;
  node.Expect(Check::kOwnLife,
              came.from == up.peer && came.to == node.id && came.sender.boot == up.boot &&
                  came.sender.incarnation == peer.identity.incarnation &&
                  came.cluster.value_or(node.identity.cluster) == node.identity.cluster,
              "is linked to n", up.peer, " by a frame of boot ", came.sender.boot, " of n",
              came.from, ", incarnation ", came.sender.incarnation);
}

void LinkCheck::OnFrameAccepted(const GhostNode& node, const FrameReceived& frame) {
  const State& state = nodes_[node.id.value()];
  if (!state.last_frame) return;
  const Envelope& came = *state.last_frame;
  const auto link = state.links.find(frame.from);
  const bool agreed = link != state.links.end() && link->second == came.sender.boot;
  const bool meant = came.receiver && IsCurrentBoot(node, *came.receiver);
  node.Expect(Check::kOwnLife,
              agreed && meant && came.from == frame.from && came.to == node.id &&
                  came.sender.incarnation == node.cluster.Node(frame.from).identity.incarnation,
              "accepts a frame of boot ", came.sender.boot, " of n", came.from, ", incarnation ",
              came.sender.incarnation, agreed ? "" : ", which its link was not agreed with",
              meant ? "" : ", which was meant for another boot");
}

void LinkCheck::OnBatchLeft(const GhostNode& node, const BatchFrame& batch) {
  node.Expect(Check::kOwnLife, batch.from == node.id && IsCurrentBoot(node, batch.from_conn),
              "sends as boot ", batch.from_conn.boot, " of n", batch.from, " in boot ", node.boot);
}

}  // namespace quorate::sim
