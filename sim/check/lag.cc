#include "sim/check/lag.h"

#include <algorithm>
#include <limits>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "engine/replica.h"

namespace quorate::sim {

class LagCheck::Ledger {
 public:
  explicit Ledger(Verdicts& verdicts) : verdicts_(verdicts) {}

  void OnBoot(const Recovered& recovered, MonoTime now) {
    const NodeId node = recovered.identity.node;
    processes_[node] = {.booted_at = now};
    for (auto& [id, era] : eras_) {
      Member& member = era.members[node];
      member = {.written = member.written};
      for (auto& [peer, other] : era.members) {
        other.owed.erase(node);
        if (peer != node) member.owed[peer] = other.heard;
      }
    }
  }

  void OnStep(const Replica& replica, const Input& input, Now now, const EraRecord& eras) {
    for (const Effect& effect : replica.last_effects()) {
      const auto* const persist = std::get_if<Persist>(&effect);
      if (persist == nullptr) continue;
      for (const LogRecord& record : persist->records) OnRecord(replica.self(), record, eras);
    }
    if (eras_.empty()) return;
    Process& process = processes_[replica.self()];
    if (const auto* const frame = std::get_if<FrameReceived>(&input))
      OnFrame(replica, *frame, now.mono, eras);
    for (const GroupId group : replica.touched()) FollowMembers(replica, group);
    if (now.mono < process.check_at) return;
    process.check_at = now.mono + replica.options().heartbeat;
    for (const auto& one : replica.groups()) {
      Truth* const era = FollowMembers(replica, one.first);
      if (era != nullptr) CheckFigures(replica, one.first, *era, now, eras);
    }
  }

 private:
  using Id = std::pair<GroupId, std::uint32_t>;
  using Holdings = std::map<NodeId, VersionVector>;
  struct Member {
    VersionVector written = {};  // ever, so it holds no more
    // In this boot:
    std::map<WriterId, std::pair<OriginSeq, OriginSeq>> appended = {};  // the latest run
    std::map<NodeId, Index> seals = {};  // in each peer's last report
    Index latest_seal = {};              // in any
    NodeSet listens_to = {};
    Holdings heard = {};
    std::map<NodeId, Holdings> owed = {};  // what each peer had heard at this boot
  };
  struct Truth {
    std::map<WriterId, std::vector<Stamp>> stamps;
    std::map<NodeId, Member> members;
  };
  struct Process {
    MonoTime booted_at = {};
    MonoTime check_at = {};
    std::map<NodeId, MonoTime> heard_at = {};
  };
  struct Bounds {
    std::uint64_t min_entries = 0;
    std::uint64_t max_entries = 0;
    Duration min_time = {};
    Duration max_time = {};
  };

  // A node need not remember what it has heard under other members. Returns the era that it is in, if any.
  Truth* FollowMembers(const Replica& replica, GroupId group) {
    const Raft* const raft = replica.group(group);
    const Era* const current = raft == nullptr ? nullptr : replica.era(group);
    Truth* found = nullptr;
    for (auto it = eras_.lower_bound({group, 0}); it != eras_.end() && it->first.first == group;
         ++it) {
      const bool is_in =
          current != nullptr && current->era() == it->first.second && !raft->replays();
      if (is_in) found = &it->second;
      const NodeSet members = is_in ? raft->configuration().Members() : NodeSet();
      Member& self = it->second.members[replica.self()];
      if (std::exchange(self.listens_to, members) == members) continue;
      self.heard.clear();
      for (auto& other : it->second.members) other.second.owed.erase(replica.self());
    }
    return found;
  }

  void OnRecord(NodeId node, const LogRecord& record, const EraRecord& eras) {
    const auto on_start = [&](const auto* one) {  // a snapshot stands for the sealed logs
      if (one == nullptr) return;
      for (auto& [id, era] : eras_) {
        if (id.first != one->group) continue;
        const VersionVector sealed =
            eras.history.SealedAt({id.first, id.second}, one->start.entry.index);
        if (!sealed.empty()) era.members[node].written.Join(sealed);
      }
    };
    on_start(std::get_if<ResetLog>(&record));
    on_start(std::get_if<DropPrefix>(&record));
    if (const auto* const drop = std::get_if<DropOriginPrefix>(&record))
      eras_[{drop->group, drop->era}].members[node].written.Raise(drop->origin, drop->upto.seq);
    const auto* const append = std::get_if<AppendOrigin>(&record);
    if (append == nullptr) return;
    Truth& era = eras_[{append->group, append->era}];
    std::vector<Stamp>& stamps = era.stamps[append->origin];
    std::size_t last = append->first.value() - 1;
    stamps.resize(std::max(stamps.size(), last + append->entries.size()));
    for (const OriginEntry& entry : append->entries) stamps[last++] = entry.stamp;
    Member& member = era.members[node];
    member.written.Raise(append->origin, OriginSeq(last));
    auto& run = member.appended[append->origin];
    if (run.first == OriginSeq() || append->first != Next(run.second)) run.first = append->first;
    run.second = OriginSeq(last);
  }

  void OnFrame(const Replica& replica, const FrameReceived& frame, MonoTime now,
               const EraRecord& eras) {
    if (frame.session == LinkSession() || frame.session != replica.peers().SessionOf(frame.from))
      return;
    processes_[replica.self()].heard_at[frame.from] = now;
    for (const PeerMessage& message : frame.messages) {
      const auto* const gossip = std::get_if<EraGossip>(&message.message);
      const auto* const have = gossip == nullptr ? nullptr : std::get_if<EraHave>(&gossip->message);
      if (have == nullptr) continue;
      Truth& era = eras_[{message.group, gossip->era}];
      const Raft* const raft = replica.group(message.group);
      OnHave(era, replica.self(), frame, *have,
             eras.history.Expand({message.group, gossip->era}, have->have),
             raft == nullptr ? ModeState() : raft->mode());
    }
  }

  static void OnHave(Truth& era, NodeId node, const FrameReceived& frame, const EraHave& message,
                     const VersionVector& have, const ModeState& mode) {
    const NodeId from = frame.from;
    for (auto& other : era.members) {
      if (const auto owed = other.second.owed.find(node); owed != other.second.owed.end())
        owed->second.erase(from);
    }
    Member& member = era.members[node];
    member.seals[from] = message.have.seal();
    member.latest_seal = std::max(member.latest_seal, message.have.seal());
    if (!Contains(member.listens_to, from)) return;
    // A fenced node ignores the reports of absentees.
    if (mode.fence != Index() && Contains(mode.absent, from)) return member.heard[from].Meet(have);
    member.heard[from] = have;
    if (message.tips.empty()) return;
    for (auto [third, held] : member.owed[from]) {
      held.Meet(have);
      if (third != node && Contains(member.listens_to, third)) member.heard.emplace(third, held);
    }
  }

  // What an observer can know of the sealed logs when it measures the lag of one member.
  struct SealView {
    const VersionVector& sealed;  // by any committed entry
    bool has_applied_reported;    // otherwise it cannot tell which logs a report leaves out
    bool is_shared;               // it and the member's last report have the latest seal
  };

  static Bounds BoundsOf(Truth& era, const Replica& replica, NodeId member, WallTime date,
                         const SealView& view) {
    Member& observer = era.members[replica.self()];
    Bounds bounds;
    for (const auto& one : era.stamps) {
      const auto age_after = [&](OriginSeq seq) {
        return std::max(Duration{date.ns - DateOf(one.second[seq.value()]).ns}, Duration());
      };
      const auto [first, last] = observer.appended[one.first];
      const OriginSeq held = era.members[member].written.Of(one.first);
      // Of a sealed log, a node keeps only the end, and reports name neither.
      const bool is_sealed = view.sealed.Of(one.first) != OriginSeq();
      if (held < last && !is_sealed &&
          (view.has_applied_reported || one.first == replica.writer())) {
        bounds.min_entries += last.value() - held.value();
        const OriginSeq before = std::max(held, OriginSeq(first.value() - 1));
        bounds.min_time = std::max(bounds.min_time, age_after(before));
      }
      const auto news = observer.heard.find(member);
      const OriginSeq heard = news == observer.heard.end() || (is_sealed && !view.is_shared)
                                  ? OriginSeq()
                                  : news->second.Of(one.first);
      if (heard.value() >= one.second.size()) continue;
      bounds.max_entries += one.second.size() - heard.value();
      // A timestamp that the node has not seen in this boot is a peer's, of some earlier moment.
      const bool has_seen = first <= Next(heard) && heard < last;
      const Duration age = age_after(has_seen ? heard : OriginSeq());
      const Duration until_last =
          Duration{DateOf(one.second[std::max(last, Next(heard)).value() - 1]).ns -
                   DateOf(one.second[heard.value()]).ns};
      bounds.max_time = std::max(bounds.max_time, age + until_last / 16 + Milliseconds(10));
    }
    return bounds;
  }

  void CheckFigures(const Replica& replica, GroupId group, Truth& era, Now now,
                    const EraRecord& eras) {
    const Raft& raft = *replica.group(group);
    const VersionVector sealed = eras.history.SealedAt(
        {group, raft.mode().era}, Index(std::numeric_limits<std::uint64_t>::max()));
    const EraFigures figures = replica.Figures(now, group).value_or(EraFigures());
    const auto expect = [&](auto shown, auto min, auto max, const char* what, NodeId member) {
      verdicts_.Expect(Check::kLagIsTrue, min <= shown && shown <= max, [&] {
        return absl::StrCat("n", replica.self().value(), " reports ", shown, what, "n",
                            member.value(), " in group ", group.value(), "; the truth is between ",
                            min, " and ", max);
      });
    };
    Process& process = processes_[replica.self()];
    Member& observer = era.members[replica.self()];
    Duration worst{};
    Duration silence{};
    for (const MemberLag& lag : figures.members) {
      const Index reported =
          lag.member == replica.self() ? raft.applied() : observer.seals[lag.member];
      const Index common = std::min(raft.applied(), reported);
      const SealView view{sealed, observer.latest_seal <= raft.applied(),
                          eras.history.SealedAt({group, raft.mode().era}, common) == sealed};
      const Bounds bounds = BoundsOf(era, replica, lag.member, replica.clock().DateAt(now), view);
      expect(lag.entries, bounds.min_entries, bounds.max_entries, " missing entries for ",
             lag.member);
      expect(lag.time.ns, bounds.min_time.ns, bounds.max_time.ns, " ns of lag for ", lag.member);
      worst = std::max(worst, lag.time);
      const MonoTime heard_at =
          process.heard_at.emplace(lag.member, process.booted_at).first->second;
      if (lag.member != replica.self()) silence = std::max(silence, now.mono - heard_at);
    }
    // A silent member may have accepted writes.
    expect(figures.convergence_lag.ns, worst.ns, std::max(worst, silence).ns,
           " ns of convergence lag at ", replica.self());
  }

  Verdicts& verdicts_;
  std::map<Id, Truth> eras_;
  std::map<NodeId, Process> processes_;
};

LagCheck::LagCheck(Verdicts& verdicts) : ledger_(std::make_unique<Ledger>(verdicts)) {}

LagCheck::~LagCheck() = default;

void LagCheck::OnBoot(const Recovered& recovered, MonoTime now) { ledger_->OnBoot(recovered, now); }

void LagCheck::OnStep(const Replica& replica, const Input& input, Now now, const EraRecord& eras) {
  ledger_->OnStep(replica, input, now, eras);
}

}  // namespace quorate::sim
