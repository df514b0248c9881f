#include "net/peer/link_table.h"

#include <algorithm>
#include <utility>

namespace quorate {
namespace {

constexpr Duration kStoreLivesEvery = Seconds(1);

}  // namespace

LinkTable::LinkTable(const Identity& self, BootNumber boot, const LinkOptions& options)
    : self_(self), boot_(boot), options_(options) {}

void LinkTable::AddPeer(MonoTime now, NodeId peer, LinkOutputs& out) {
  Remove(guests_, peer);
  if (peer == self_.node || links_.contains(peer)) return;
  const auto removed = removed_.find(peer);
  if (removed == removed_.end()) {
    Link& link = links_.emplace(peer, Link(self_, boot_, peer, options_)).first->second;
    link.SetCluster(version_, cluster_id_);
    if (has_recorded_old_disk_) link.OnOldDiskRecorded();
    if (enabled_) link.Enable(now, out);
  } else {
    Link& link = links_.emplace(peer, std::move(removed->second)).first->second;
    removed_.erase(removed);
    link.SetCluster(version_, cluster_id_);
    link.SetRestores(options_.restores);
    link.Reset(now, out);
    if (enabled_) link.Enable(now, out);
  }
  FindNextTimer();
}

bool LinkTable::AdmitsGuest(const HelloFrame& hello) const {
  return hello.cluster == self_.cluster && hello.to == self_.node && hello.from != NodeId() &&
         hello.from != self_.node &&
         (cluster_id_ == ClusterId() ||
          (hello.cluster_id == cluster_id_ && hello.restores == options_.restores));
}

bool LinkTable::IsOfFormerCluster(const HelloFrame& hello) const {
  return (hello.cluster != self_.cluster || hello.restores < options_.restores) &&
         cluster_id_ != ClusterId() && hello.cluster_id == cluster_id_;
}

void LinkTable::AddGuest(MonoTime now, NodeId peer, LinkOutputs& out) {
  AddPeer(now, peer, out);
  Insert(guests_, peer);
}

void LinkTable::SetCluster(ClusterVersion version, ClusterId id) {
  if (version == version_ && id == cluster_id_) return;
  version_ = version;
  cluster_id_ = id;
  for (auto& [peer, link] : links_) link.SetCluster(version, id);
}

void LinkTable::SetDisk(PersistSeq synced, bool has_recorded_old_disk) {
  synced_ = synced;
  if (!has_recorded_old_disk || std::exchange(has_recorded_old_disk_, true)) return;
  for (auto& [peer, link] : links_) link.OnOldDiskRecorded();
  for (auto& [peer, link] : removed_) link.OnOldDiskRecorded();
}

std::optional<Lives> LinkTable::TakeLives(MonoTime now) {
  if (now < lives_due_at_) return std::nullopt;
  lives_due_at_ = now + kStoreLivesEvery;
  bool has_changed = false;
  for (const auto& [peer, link] : links_) {
    if (const std::optional<Life>& life = link.peer_life())
      has_changed |= std::exchange(options_.met[peer], *life) != *life;
  }
  return has_changed ? std::optional(options_.met) : std::nullopt;
}

void LinkTable::RemovePeer(MonoTime now, NodeId peer, LinkOutputs& out) {
  const auto found = links_.find(peer);
  if (found == links_.end()) return;
  LinkOutputs last;
  found->second.Reset(now, last);
  for (LinkOutput& output : last) {
    // The hello of an attempt that nobody will make stays here.
    if (std::holds_alternative<LinkDown>(output)) out.push_back(std::move(output));
  }
  removed_.emplace(peer, std::move(found->second));
  links_.erase(found);
  Remove(guests_, peer);
  Remove(witnesses_, peer);
  FindNextTimer();
}

void LinkTable::Enable(MonoTime now, LinkOutputs& out) {
  enabled_ = true;
  for (auto& [peer, link] : links_) link.Enable(now, out);
  FindNextTimer();
}

void LinkTable::Reset(MonoTime now, NodeId peer, LinkOutputs& out) {
  Link* const link = Find(peer);
  if (link == nullptr) return;
  if (link->up()) lives_due_at_ = now;
  link->Reset(now, out);
  FindNextTimer();
}

void LinkTable::OnFrame(MonoTime now, Frame frame, LinkOutputs& out) {
  const std::size_t first = out.size();
  const NodeId sender = SenderOf(frame);
  Link* const link = Find(sender);
  if (link == nullptr) {
    out.emplace_back(FrameRejected{sender, RejectReason::kOtherNode});
  } else {
    const MonoTime timer = link->NextTimer();
    const LinkSession session = link->session();
    const auto* const hello = std::get_if<HelloFrame>(&frame);
    const ClusterId senders_id = hello == nullptr ? ClusterId() : hello->cluster_id;
    const bool is_hello = hello != nullptr;
    if (is_hello) LearnRestores(*hello);
    link->OnFrame(now, std::move(frame), out);
    if (link->session() != session) lives_due_at_ = now;
    if (is_hello) FollowOtherBoots(*link);
    if (link->up()) {
      Remove(witnesses_, sender);
    } else if (out.size() > first &&
               out[first] == LinkOutput(FrameRejected{sender, RejectReason::kOwnPast})) {
      OnLaterBootClaimed(sender, senders_id);
    }
    if (link->NextTimer() != timer) FindNextTimer();
  }
  CountRejects(std::span(out).subspan(first));
}

void LinkTable::OnTimer(MonoTime now, LinkOutputs& out) {
  if (now < next_timer_) return;
  for (auto& [peer, link] : links_) link.OnTimer(now, out);
  FindNextTimer();
}

std::optional<BatchFrame> LinkTable::Pack(Outgoing outgoing) {
  Link* const found = Find(outgoing.to);
  if (found == nullptr) return std::nullopt;
  return found->Pack(outgoing.session, std::move(outgoing.messages), synced_);
}

const Link* LinkTable::link(NodeId peer) const {
  const auto found = links_.find(peer);
  return found == links_.end() ? nullptr : &found->second;
}

std::uint64_t LinkTable::rejected(RejectReason reason) const {
  return rejected_[static_cast<std::size_t>(reason)];
}

Link* LinkTable::Find(NodeId peer) {
  const auto found = links_.find(peer);
  return found == links_.end() ? nullptr : &found->second;
}

void LinkTable::CountRejects(std::span<const LinkOutput> fresh) {
  for (const LinkOutput& output : fresh) {
    const auto* const rejected = std::get_if<FrameRejected>(&output);
    if (rejected != nullptr) ++rejected_[static_cast<std::size_t>(rejected->reason)];
  }
}

void LinkTable::LearnRestores(const HelloFrame& hello) {
  if (!options_.is_newcomer || hello.restores == 0 || options_.restores != 0 ||
      cluster_id_ != ClusterId() || hello.cluster != self_.cluster)
    return;
  options_.restores = hello.restores;
  for (auto& [peer, link] : links_) link.SetRestores(hello.restores);
}

void LinkTable::FollowOtherBoots(const Link& link) {
  later_boot_ = std::max(later_boot_, link.later_boot());
  if (link.displaced_by() == BootNumber()) return;
  is_displaced_ |= link.displaced_by() < boot_ ||
                   std::ranges::none_of(links_, [](const auto& one) { return one.second.up(); });
}

void LinkTable::OnLaterBootClaimed(NodeId peer, ClusterId peers_id) {
  if (Contains(guests_, peer)) return;
  if (cluster_id_ != ClusterId()) {
    is_disk_outdated_ |= peers_id == cluster_id_;
    return;
  }
  Insert(witnesses_, peer);
  const std::size_t members = 1 + links_.size() - guests_.size();
  is_disk_outdated_ |= 2 * (members - witnesses_.size()) <= members;
}

void LinkTable::FindNextTimer() {
  next_timer_ = kNever;
  for (const auto& [peer, link] : links_) next_timer_ = std::min(next_timer_, link.NextTimer());
}

}  // namespace quorate
