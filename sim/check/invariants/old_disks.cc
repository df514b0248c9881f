#include "sim/check/invariants/old_disks.h"

#include <algorithm>

namespace quorate::sim {
namespace {

bool Leads(const GroupView& view, NodeId peer) {
  return view.role == Role::kLeader && std::ranges::count(view.peers, peer, &PeerView::node) > 0;
}

}  // namespace

bool OldDiskCheck::Disk::Lacks(const DiskPoint& point) const {
  if (writes.empty() || point.boot < writes.begin()->first) return false;
  const auto boot = writes.find(point.boot);
  return boot == writes.end() || boot->second < point.write;
}

FrameLabel OldDiskCheck::LabelOf(const GhostNode& sender, NodeId receiver) {
  return {{sender.boot, sender.disk.durable_upto()}, nodes_[sender.id.value()].heard[receiver]};
}

void OldDiskCheck::OnLivesStored(NodeId node) {
  State& state = nodes_[node.value()];
  state.previous_lives = std::exchange(state.disk.lives, state.heard);
}

void OldDiskCheck::OnLivesLost(NodeId node) {
  State& state = nodes_[node.value()];
  state.disk.lives = state.previous_lives;
}

void OldDiskCheck::OnBoot(NodeId node) {
  State& state = nodes_[node.value()];
  state.heard = state.previous_lives = state.disk.lives;
  state.came = {};
  ++state.boots_since_restore;
  state.notice.reset();
  state.reported.clear();
}

void OldDiskCheck::OnDurable(const GhostNode& node, PersistSeq upto) {
  if (upto == PersistSeq()) return;
  State& state = nodes_[node.id.value()];
  std::map<BootNumber, PersistSeq>& writes = state.disk.writes;
  writes[node.boot] = upto;
  if (writes.size() > node.options.max_past_boots) writes.erase(writes.begin());
  if (!state.notice || upto < *state.notice) return;
  ReachMark("old_disk.noticed");
  SOMETIMES(state.boots_since_restore > 1, "old_disk.noticed_after_restart");
  state.notice.reset();
  Remove(unnoticed_, node.id);
  writes = {{node.boot, upto}};
}

void OldDiskCheck::OnCopied(NodeId node) {
  State& state = nodes_[node.value()];
  state.copy = state.disk;
}

void OldDiskCheck::OnRestored(NodeId node, RestoreKind kind) {
  State& state = nodes_[node.value()];
  REQUIRE(state.copy.has_value());
  SOMETIMES(state.disk.writes.size() > state.copy->writes.size(), "old_disk.of_earlier_boot");
  state.boots_since_restore = 0;
  state.is_copy = kind == RestoreKind::kFiles;
  state.old_states.clear();
  state.disk = *state.copy;
  Insert(unnoticed_, node);
}

bool OldDiskCheck::HasHeardSinceCopy(NodeId peer, NodeId node, Memory memory) {
  const State& listener = nodes_[peer.value()];
  const Heard& heard = memory == Memory::kProcess ? listener.heard : listener.disk.lives;
  if (!heard.contains(node)) return false;
  const DiskPoint point = heard.at(node);
  const std::optional<Disk>& copy = nodes_[node.value()].copy;
  return copy && copy->Lacks(point);
}

void OldDiskCheck::OnStep(const ObservedStep& step) {
  const GhostNode& node = step.node;
  State& state = nodes_[node.id.value()];
  if (const auto* const frame = step.InputAs<FrameReceived>()) {
    DiskPoint& heard = state.heard[frame->from];
    heard = std::max(heard, state.came.sender);
    for (const PeerMessage& message : frame->messages) {
      if (const auto* const reply = std::get_if<HeartbeatReply>(&message.message))
        NoteReports(step, frame->from, *reply);
      if (const auto* const heartbeat = std::get_if<Heartbeat>(&message.message))
        CheckRecoveriesEnd(step, frame->from, *heartbeat);
    }
  } else if (const auto* const up = step.InputAs<LinkUp>()) {
    std::erase_if(state.reported, [up](const auto& one) { return one.first.first == up->peer; });
    OnLinkUp(node, up->peer);
  } else if (const auto* const old = step.InputAs<OldDisk>()) {
    // A stopped replica ignores its inputs, also the sync that would make its links forget the past boots.
    if (step.whole.stopped) return;
    node.Expect(Check::kOldDiskHasCause, Contains(unnoticed_, node.id),
                "takes its disk for old after a hello of n", old->peer,
                ", but it has not been restored, or has noticed that before");
    if (!state.notice) state.notice = node.disk.last_written();
  }
}

bool OldDiskCheck::ActsUnaware(const ObservedStep& step, const Effects& effects) {
  if (!Contains(unnoticed_, step.node.id)) return false;
  const State& state = nodes_[step.node.id.value()];
  const auto serves = [](const Effect& effect) {
    return std::holds_alternative<Prepare>(effect) || std::holds_alternative<RunQuery>(effect);
  };
  return !state.is_copy && !state.notice &&
         (step.InputAs<LinkUp>() != nullptr || std::ranges::any_of(effects, serves));
}

void OldDiskCheck::OnLinkUp(const GhostNode& node, NodeId peer) {
  const State& state = nodes_[node.id.value()];
  const DiskPoint& heard = state.came.receiver;
  const bool must_notice = state.disk.Lacks(heard);
  node.Expect(Check::kOldDiskIsNoticed, !Contains(unnoticed_, node.id) || !must_notice,
              "links with n", peer,
              " before it has recorded that its disk is old; that peer has heard write ",
              heard.write, " of boot ", heard.boot);
}

// A leader appends nothing during a transfer, nor for a mere wait in an eventual namespace.
void OldDiskCheck::NoteReports(const ObservedStep& step, NodeId peer, const HeartbeatReply& reply) {
  for (const HeartbeatReplyItem& item : reply.items) {
    if (!(item.is_recovering || item.is_waiting) || !item.follows) {
      nodes_[step.node.id.value()].reported.erase({peer, item.group});
      continue;
    }
    const auto can_append = [&](const GroupView* view) {
      return view != nullptr && Leads(*view, peer) && view->term == item.term &&
             !view->handing_over && (item.is_recovering || !view->is_eventual_as_applied);
    };
    const GroupView* const view = step.After(item.group);
    if (can_append(view) && can_append(step.node.ReplicaOf(item.group).before()))
      nodes_[step.node.id.value()].reported.try_emplace({peer, item.group}, view->last.index);
  }
}

void OldDiskCheck::CheckRecoveriesEnd(const ObservedStep& step, NodeId leader,
                                      const Heartbeat& heartbeat) {
  const auto& reported = nodes_[leader.value()].reported;
  if (reported.empty() || step.whole.stopped) return;
  for (const HeartbeatItem& item : heartbeat.items) {
    const auto entry = reported.find({step.node.id, item.group});
    const GroupView* const view = step.After(item.group);
    if (entry == reported.end() || view == nullptr || view->term != item.term ||
        std::min(item.commit.index, view->commit) < entry->second)
      continue;
    step.node.ReplicaOf(item.group)
        .Expect(Check::kRecoveryNeedsNewEntry, !view->is_untrusted(),
                "is still recovering or waiting, although n", leader,
                " has shown it that the new entry ", entry->second, " is committed");
  }
}

bool OldDiskCheck::KnowsOfRestore(NodeId node) {
  const State& state = nodes_[node.value()];
  return state.is_copy || state.notice || !Contains(unnoticed_, node);
}

void OldDiskCheck::OnServing(const GhostReplica& replica, const GroupView& view) {
  if (replica.forgotten.empty() || !KnowsOfRestore(replica.node.id) ||
      nodes_[replica.node.id.value()].old_states.contains(replica.group))
    return;
  const std::map<Term, Index>& newest = replica.forgotten.back().newest;
  const auto of_term = newest.find(view.applied.term);
  const bool is_new = view.applied.index != Index() &&
                      (of_term == newest.end() || view.applied.index > of_term->second);
  replica.Expect(Check::kRecoveringNodeServesNothing, is_new, "serves a client at entry ",
                 view.applied, ", which is older than its restore");
}

void OldDiskCheck::OnView(const GhostReplica& replica, const GroupView& view) {
  State& state = nodes_[replica.node.id.value()];
  std::erase_if(state.reported, [&](const auto& one) {
    return one.first.second == view.group && !Leads(view, one.first.first);
  });
  if (replica.forgotten.empty() || !KnowsOfRestore(replica.node.id)) return;
  replica.Expect(Check::kRecoveryNeedsNewEntry, view.is_recovering || !replica.IsRecovering(),
                 "is not recovering, although it holds no committed entry that was created after "
                 "its restore");
}

}  // namespace quorate::sim
