#include "sim/check/invariants/configurations.h"

#include <algorithm>

namespace quorate::sim {

namespace {

bool KeepsQuorumsOverlapping(const Configuration& now, const Configuration& next) {
  if (now.joint()) return !next.joint() && next.incoming == now.incoming;
  if (next.joint()) return next.outgoing == now.incoming;
  std::size_t changed = 0;
  for (const NodeId node : now.incoming) changed += IsAmong(next.incoming, node) ? 0 : 1;
  for (const NodeId node : next.incoming) changed += IsAmong(now.incoming, node) ? 0 : 1;
  return changed <= 1;
}

void CheckSuccessor(const GhostReplica& replica, const Configuration& now,
                    const Configuration& next) {
  replica.Expect(Check::kConfigurationChange,
                 KeepsQuorumsOverlapping(now, next) && next.epoch == now.epoch + 1, "changes from ",
                 now, " to ", next);
  if (!now.joint() || next.joint()) return;
  NodeSet learners = now.learners;
  learners.insert(learners.end(), now.learners_next.begin(), now.learners_next.end());
  std::sort(learners.begin(), learners.end());
  replica.Expect(Check::kJointLeft, next.learners == learners && next.learners_next.empty(),
                 "leaves ", now, " for ", next);
}

}  // namespace

void OnConfigurationCreated(const ObservedStep& step, const GhostReplica& replica,
                            const Entry& entry, std::span<const GhostEntry> preceding) {
  const EntryId at{Next(replica.written().last() + Count(preceding.size())), entry.term};
  const absl::StatusOr<Configuration> next = DecodeConfiguration(entry.payload.bytes());
  const bool valid = next.ok() && !next->incoming.empty();
  replica.Expect(Check::kConfigurationChange, valid, "creates a malformed configuration at ", at);
  if (!valid) return;
  const auto [placed, now] = replica.ActiveConfiguration();
  if (const GroupView* view = step.After(replica.group); view != nullptr && now != nullptr) {
    const bool alone = std::ranges::none_of(preceding, &GhostEntry::configuration);
    replica.Expect(Check::kConfigurationChange, alone && placed <= view->commit,
                   "changes the configuration at ", at, " while that of ", placed,
                   " is not committed");
    replica.Expect(Check::kConfigurationChange, replica.written().TermAt(view->commit) == at.term,
                   "changes the configuration at ", at,
                   " before an entry of that term is committed");
  }
  if (now != nullptr) CheckSuccessor(replica, *now, *next);
  replica.ghost.configurations.insert_or_assign(at, *next);
}

void CheckActiveConfiguration(const GhostReplica& replica, const GroupView& view) {
  if (view.configuration == nullptr) return;
  const auto [at, active] = replica.ActiveConfiguration();
  const bool same = active == nullptr || *view.configuration == *active;
  replica.Expect(Check::kEffectiveConfiguration, view.configuration_index == at && same,
                 "uses the configuration of ", view.configuration_index, " ", *view.configuration,
                 " but its log has that of ", at);
}

}  // namespace quorate::sim
