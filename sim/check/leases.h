// sim/check/leases.h — the timing of lease expiry and of retention, measured against the simulator's true time.
//
// Model: a lease's age counts from the moment at which the first node applies its last grant or renewal.
// Reported ids: LEASE-1 a logged age, and so an expiry, that is ahead of true time by more than the drift of the monotonic
//   clocks · LEASE-2 a lease that does not expire in a healed cluster · LEASE-3 a lease that ages more slowly than time passes
//   without faults · LEASE-4 a logged age that includes a long time without a leader · HIST-1 a history that stays above its retention there.
// Units: virtual nanoseconds.
#pragma once
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <tuple>
#include <utility>

#include "sim/check/serial_check.h"
#include "sim/check/violation.h"

namespace quorate::sim {

class LeaseCheck {
 public:
  struct AgeBounds {
    std::int64_t checkpoint_ns = 0;
    std::int64_t delay_ns = 0;  // of one step of the leader, with an election
  };

  LeaseCheck(Verdicts& verdicts, const SerialChecker& serial)
      : verdicts_(verdicts), serial_(serial) {}

  void OnBoot(std::int64_t mono_drift_ppm);
  // After `serial` was told of the group's next entry.
  void OnCommitted(GroupId group, std::int64_t now_ns);
  // At each look while faults go on. `serves`: there was no fault since the last one, and no replica is catching up.
  void OnLook(GroupId group, bool serves, std::int64_t now_ns, const AgeBounds& bounds);
  // At each look, too. The nodes may take `notice_ns` to find that the group has no leader.
  void OnLeaderSeen(GroupId group, bool has_leader, std::int64_t now_ns, std::int64_t notice_ns);
  // Returns whether the group's leader still has to expire a lease or trim the history. Each such step is due within
  // `bound_ns` of the last one, plus the leases' time to live. Requires: the cluster is healed, and no client renews.
  bool AwaitsLeader(GroupId group, std::int64_t now_ns, std::int64_t bound_ns);

 private:
  struct Timing {
    std::int64_t renewed_at = 0;
    std::int64_t logged_age_ns = 0;
    // Since the last fault: when that span began, less the age that was logged by then.
    std::optional<std::int64_t> counts_from = {};
    std::int64_t outage_ns = 0;
  };
  struct Outage {  // no look has seen a leader, and nothing was committed
    std::int64_t since = 0;
    std::int64_t seen_at = 0;
  };
  struct Awaited {
    std::tuple<std::uint32_t, std::size_t, std::size_t> left = {};  // era, leases, changes
    std::int64_t due_ns = 0;
  };

  std::int64_t WithDrift(std::int64_t span_ns) const;

  Verdicts& verdicts_;
  const SerialChecker& serial_;
  std::int64_t drift_ppm_ = 0;
  std::map<std::pair<GroupId, std::int64_t>, Timing> timings_;
  std::map<GroupId, Awaited> awaited_;
  std::map<GroupId, Outage> outages_;
};

}  // namespace quorate::sim
