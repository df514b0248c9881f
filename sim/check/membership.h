// sim/check/membership.h — a change of members does not cost the quorum, and a removed node stops serving.
//
// Model: it keeps when each node last received a frame from each other, and which nodes a member has known to be removed
//   while it heard from them.
// Reported ids: MEMBER-1, MEMBER-2.
// Units: virtual nanoseconds. Errors: violations go to `Verdicts`.
#pragma once
#include <cstdint>
#include <map>
#include <optional>
#include <utility>

#include "engine/effect.h"
#include "sim/check/catalogue_check.h"
#include "sim/check/violation.h"

namespace quorate {
class Raft;
class Replica;
}  // namespace quorate

namespace quorate::sim {

class MembershipCheck {
 public:
  // A leader may rely on a node that it has heard within `contact_ns`.
  MembershipCheck(Verdicts& verdicts, const CatalogueCheck& catalogue, std::int64_t contact_ns)
      : verdicts_(verdicts), catalogue_(catalogue), contact_ns_(contact_ns) {}

  void OnStep(const Replica& replica, const Input& input, std::int64_t now_ns);
  // The node has been connected with a member that knows of its removal for long enough.
  void OnMustKnowOfRemoval(NodeId node, std::int64_t now_ns) { knows_since_.emplace(node, now_ns); }
  // Its record of the removal may not have been durable.
  void OnBoot(NodeId node, const Recovered& recovered);
  void OnOutcome(NodeId node, std::int64_t requested_ns, const Outcome& outcome);
  // When an operator last asked any node for a leadership transfer.
  std::optional<std::int64_t> last_transfer_order_ns() const { return last_transfer_order_ns_; }

 private:
  void CheckVoters(const Raft& leader, const Entry& entry, Index index, std::int64_t now_ns);

  Verdicts& verdicts_;
  const CatalogueCheck& catalogue_;
  const std::int64_t contact_ns_;
  std::map<std::pair<NodeId, NodeId>, std::int64_t> heard_at_;  // by receiver and sender
  std::map<NodeId, std::int64_t> knows_since_;
  std::optional<std::int64_t> last_transfer_order_ns_;
};

}  // namespace quorate::sim
