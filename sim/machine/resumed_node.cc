#include "sim/machine/resumed_node.h"

#include <utility>

#include "sim/scenario/text.h"

namespace quorate::sim {

ResumedNode::ResumedNode(Hardware& hardware, LinkTable links)
    : hardware_(hardware), links_(std::move(links)) {
  for (const auto& [peer, link] : links_.links())
    labels_[peer] = hardware.shared.invariants.LabelOf(hardware.identity.node, peer);
}

void ResumedNode::Start() {
  TraceNode(hardware_.shared, hardware_.identity.node, "resumes with the memory of its image");
  LinkOutputs outputs;
  for (const auto& [peer, label] : labels_) links_.Reset(hardware_.now().mono, peer, outputs);
  SendHellos(outputs);
}

bool ResumedNode::Receive(Frame frame, const FrameLabel& label) {
  Shared& shared = hardware_.shared;
  const NodeId node = hardware_.identity.node;
  const NodeId peer = SenderOf(frame);
  LinkOutputs outputs;
  links_.OnFrame(hardware_.now().mono, std::move(frame), outputs);
  if (links_.is_disk_outdated()) {
    TraceNode(shared, node, "stops: it was resumed");
    Mark(shared, "old_disk.resumed_node_stopped");
    return false;
  }
  const Link* const link = links_.link(peer);
  if (link == nullptr || !link->up()) {
    SendHellos(outputs);
    return true;
  }
  const DiskPoint& heard = label.receiver;
  shared.verdicts.Expect(Check::kOldDiskIsNoticed, heard <= labels_.at(peer).sender, [&] {
    return Cat(NodeName(node), " links with ", NodeName(peer),
               " after it was resumed; that peer has heard write ", heard.write.value(),
               " of boot ", heard.boot.value());
  });
  return false;
}

void ResumedNode::SendHellos(const LinkOutputs& outputs) {
  for (const LinkOutput& output : outputs) {
    if (const auto* const hello = std::get_if<SayHello>(&output))
      hardware_.wire.Send(Frame(hello->frame), labels_.at(hello->frame.to));
  }
}

}  // namespace quorate::sim
