#include "sim/phases/write_outages.h"

#include <algorithm>

namespace quorate::sim {
namespace {

const Raft* AwakeRaftOf(const Machine& machine, GroupId group) {
  return machine.serving() && !machine.paused() ? machine.replica()->group(group) : nullptr;
}

std::optional<GroupId> GroupNamed(const CatalogueModel& catalogue, const std::string& name) {
  if (name == "default") return kDefaultNamespace;
  for (const CatalogueModel::Namespace& one : catalogue.namespaces()) {
    if (!one.dropped && one.name == name) return one.number;
  }
  return std::nullopt;
}

}  // namespace

bool WriteOutages::IsLinked(Endpoint a, Endpoint b) const {
  const auto passes = [this](Endpoint from, Endpoint to) {
    return !net_.IsCut(from, to) && !net_.IsClogged(from, to, shared_.now());
  };
  return a == b || (passes(a, b) && passes(b, a));
}

bool WriteOutages::TakesWrites(const Machine& machine) const {
  return machine.space() == Space::kEnough && !machine.disk().IsBacklogged() &&
         machine.disk().StalledUntil(StorePart::kLog) <= shared_.now();
}

std::uint32_t WriteOutages::ServedBy(const Machine& leader, GroupId group) const {
  const Raft& leading = *AwakeRaftOf(leader, group);
  std::uint32_t storing = 0;
  for (const auto& machine : machines_) {
    const Raft* const raft = AwakeRaftOf(*machine, group);
    if (raft == nullptr || raft->term() != leading.term() || raft->leader() != leader.id() ||
        !IsLinked(shared_.EndpointOf(leader.id()), shared_.EndpointOf(machine->id())))
      continue;
    if (TakesWrites(*machine)) storing |= BitOf(machine->id());
  }
  const auto stores = [storing](NodeId voter) { return (storing & BitOf(voter)) != 0; };
  const Configuration& members = leading.configuration();
  // A leader notices a stalled log only with a write, so its replacement counts from the first one.
  const bool is_idle =
      leader.space() == Space::kEnough && leading.log().durable() == leading.log().last().index;
  const bool commits = (TakesWrites(leader) || (is_idle && !leader.disk().IsBacklogged())) &&
                       HasMajority(members.incoming, stores) &&
                       HasMajority(members.outgoing, stores);
  return commits ? storing : 0;
}

std::uint32_t WriteOutages::AbleNodes(GroupId group) const {
  std::uint32_t able = 0;
  for (const auto& machine : machines_) {
    const Raft* const raft = AwakeRaftOf(*machine, group);
    if (raft == nullptr) continue;
    if (raft->mode().mode == Mode::kEventual) {
      if (TakesWrites(*machine)) able |= BitOf(machine->id());
    } else if (raft->leads()) {
      able |= ServedBy(*machine, group);
    }
  }
  return able;
}

void WriteOutages::Look() {
  ClientStatistics& statistics = shared_.client_statistics;
  const std::int64_t until_ns = shared_.queue.next_at();
  next_look_ns_ = until_ns >= statistics.end_ns() ? INT64_MAX : until_ns + Milliseconds(10).ns;
  const RunConfig& config = shared_.config;
  const std::int64_t wanted =
      config.has_programs() ? config.programs.clients : config.workload.clients;
  const std::size_t all = net_.endpoints() - shared_.nodes;
  const std::size_t clients = wanted > 0 ? std::min(static_cast<std::size_t>(wanted), all) : all;
  std::uint32_t reached_by_some = 0;
  std::uint32_t missed_by_some = 0;
  for (const auto& machine : machines_) {
    for (std::size_t client = 0; client < clients; ++client) {
      const bool reaches =
          IsLinked(shared_.EndpointOfClient(client), shared_.EndpointOf(machine->id()));
      (reaches ? reached_by_some : missed_by_some) |= BitOf(machine->id());
    }
  }
  const std::uint32_t nodes = reached_by_some | missed_by_some;
  for (std::size_t i = 0; i < statistics.size(); ++i) {
    const std::optional<GroupId> group = GroupNamed(shared_.catalogue.model(), statistics.name(i));
    const std::uint32_t able = group ? AbleNodes(*group) : nodes;
    statistics.OnAvailability(i, {shared_.now(), until_ns, (nodes & ~able) | missed_by_some,
                                  group && (able & reached_by_some) == 0});
  }
}

}  // namespace quorate::sim
