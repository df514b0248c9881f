// sim/check/steps/group_step.h — one step of a node, as far as it concerns one group.
//
// Model: `raft` and `era` are as the step has left them. A frame can change a replica several times, so a rule that depends on a
//   condition mostly applies only if that held both before and after the step.
#pragma once
#include <map>
#include <vector>

#include "engine/eventual/token.h"
#include "engine/replica.h"
#include "sim/check/eras/record.h"
#include "sim/check/invariants/reporter.h"

namespace quorate::sim {

struct OpenRequest {
  ClientRequest request;
  MonoTime deadline;
  bool had_cluster_time = false;
  bool was_forwarded = false;
  // When it arrived:
  std::pair<std::uint32_t, std::uint64_t> last_round = {};  // era and number
  std::uint64_t members_epoch = 0;
  Generation generation = {};
};

// What the group has received and emitted.
struct StepTraffic {
  NodeId from;
  std::vector<const Message*> received;
  std::vector<const HeartbeatItem*> heartbeats;
  std::vector<const Effect*> effects;
  std::vector<const LogRecord*> records;
  std::vector<OpenRequest*> requests;
  std::vector<std::pair<const OpenRequest*, const Reply*>> replies;
};

struct ReplicaBefore {
  Term term;
  bool leads = false;
  bool needs_state = false;
  bool replays = false;
  StateFault fault = StateFault::kNone;
  Generation generation;
  bool has_incoming = false;
  Index configuration_index;
  Index applied;
  Standing standing;
  quorate::Phase phase = quorate::Phase::kSteady;
  NodeId witness;
};

// One step fires the timers of a limited number of groups, and the steps for the others are due at once.
class OverdueTimer {
 public:
  // Call after each Wakeup that the timer has outlasted.
  bool MayWait(const Replica& replica, MonoTime now) {
    const std::size_t groups = replica.groups().size();
    const std::size_t per_step = replica.options().groups_at_once;
    return groups > per_step && wakeups_++ * per_step < groups && replica.NextWakeup() <= now;
  }

 private:
  std::size_t wakeups_ = 0;
};

struct GroupStep {
  const Reporter& reporter;
  const EraRecord& eras;
  const Replica& replica;
  const Raft& raft;
  const Era* era;  // nullptr: it has no state in an eventual era
  const ReplicaBefore& before;
  const Input& input;
  const StepTraffic& traffic;
  Now now;

  const Options& options() const { return replica.options(); }
  WallTime date() const { return replica.clock().DateAt(now); }
  EraId era_id() const { return {raft.group(), raft.mode().era}; }
  VersionVector Expand(const VersionVector& vector) const {
    return eras.history.Expand(era_id(), vector);
  }
  bool installs_state() const { return raft.log().start().generation != before.generation; }
  bool keeps_leading() const { return before.leads && raft.leads() && before.term == raft.term(); }
  bool keeps_era() const { return era != nullptr && before.standing.era == era->era(); }

  // nullptr: the input is of another kind or group.
  template <class Kind>
  const Kind* InputAs() const {
    const Kind* const one = std::get_if<Kind>(&input);
    return one != nullptr && one->group == raft.group() ? one : nullptr;
  }
  template <class Kind>
  void Received(const auto& visit) const {
    Each<Kind>(traffic.received, visit);
  }
  template <class Kind>
  void Emitted(const auto& visit) const {
    Each<Kind>(traffic.effects, visit);
  }
  template <class Kind>
  void Recorded(const auto& visit) const {
    Each<Kind>(traffic.records, visit);
  }
  // Calls `visit(send, message)`.
  template <class Kind>
  void Sent(const auto& visit) const {
    Emitted<Send>([&](const Send& send) {
      if (const Kind* const one = std::get_if<Kind>(&send.message.message)) visit(send, *one);
    });
  }
  // These two are for the messages of `era`.
  template <class Kind>
  void ReceivedInEra(const auto& visit) const {
    Received<EraGossip>([&](const EraGossip& gossip) {
      if (const Kind* const one = OfEra<Kind>(gossip)) visit(*one);
    });
  }
  template <class Kind>
  void SentInEra(const auto& visit) const {
    Sent<EraGossip>([&](const Send& send, const EraGossip& gossip) {
      if (const Kind* const one = OfEra<Kind>(gossip)) visit(send, *one);
    });
  }
  // Calls `visit(index, entry)` for what it has appended as the leader.
  void Proposed(const auto& visit) const {
    if (!keeps_leading()) return;
    Recorded<AppendEntries>([&](const AppendEntries& append) {
      for (std::size_t i = 0; i < append.entries.size(); ++i)
        visit(append.first + Count(i), append.entries[i]);
    });
  }

 private:
  template <class Kind>
  static void Each(const auto& items, const auto& visit) {
    for (const auto* const item : items) {
      if (const Kind* const one = std::get_if<Kind>(item)) visit(*one);
    }
  }
  template <class Kind>
  const Kind* OfEra(const EraGossip& gossip) const {
    return gossip.era == raft.mode().era ? std::get_if<Kind>(&gossip.message) : nullptr;
  }
};

// Reports under one ID.
template <Check kId>
struct StepRule {
  void operator()(const GroupStep& step, bool holds, const auto&... message) const {
    step.reporter.Expect(kId, holds, message...);
  }
};

bool IsTrueOfMost(const NodeSet& nodes, const auto& is_true) {
  return 2 * std::count_if(nodes.begin(), nodes.end(), is_true) > std::ssize(nodes);
}

}  // namespace quorate::sim
