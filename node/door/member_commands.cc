// Who is a member of the cluster: looked at, and changed while it runs.
#include <algorithm>
#include <charconv>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/door/answers.h"
#include "node/door/own_commands.h"

namespace quorate {
namespace {

constexpr std::size_t kMostNames = 10;  // of namespaces that lag; the number tells the rest

// 0: it is no number of a node.
NodeId NodeOf(std::string_view word) {
  std::uint32_t number = 0;
  const auto parsed = std::from_chars(word.data(), word.data() + word.size(), number);
  const bool good = parsed.ec == std::errc() && parsed.ptr == word.data() + word.size();
  return good ? NodeId(number) : NodeId();
}

// The words behind the command's name, but for LOST. nullopt: the client is told.
std::optional<ChangeMembers> Read(const Call& call, Words words, bool removes, bool adds) {
  ChangeMembers change;
  const auto refuse = [&call](std::string_view why) {
    call.Error(why);
    return std::nullopt;
  };
  std::size_t at = 1;
  if (removes) change.remove = NodeOf(words[at++]);
  if (adds) change.add = NodeOf(words[at++]);
  if ((removes && change.remove == NodeId()) || (adds && change.add == NodeId()))
    return refuse("ERR invalid node ID: expected a number from 1 to 4294967295");
  if (adds) {
    const absl::StatusOr<Endpoint> place = ParseEndpoint(words[at++]);
    if (!place.ok())
      return refuse(
          absl::StrCat("ERR invalid peer address: ", std::string(place.status().message())));
    change.place = Render(*place);
  }
  change.lost = removes && at < words.size() && Is(words[at], "LOST");
  if (words.size() != at + (change.lost ? 1 : 0)) return refuse("ERR syntax error");
  return change;
}

bool Change(Services& services, const Call& call, const std::optional<ChangeMembers>& change) {
  if (change) {
    AskCatalogue(services, call, *change,
                 [](const Call& back, const CatalogueReply&) { back.Ok(); });
  }
  return true;
}

// Of the system group: it is joined first and left last.
const char* StandingOf(const Replica& replica, NodeId node) {
  const Configuration& now = replica.group(kSystemGroup)->configuration();
  const MemberMap& wanted = replica.catalogue().members();
  const bool is_alone = now.ordered_at > replica.catalogue().members_at();
  if (!is_alone && !wanted.empty() && !wanted.contains(node)) return "goes";
  return Contains(now.incoming, node) ? "member" : "comes";
}

}  // namespace

bool RunClusterAdd(Services& services, const Call& call, Words words) {
  return Change(services, call, Read(call, words, /*removes=*/false, /*adds=*/true));
}

bool RunClusterRemove(Services& services, const Call& call, Words words) {
  return Change(services, call, Read(call, words, /*removes=*/true, /*adds=*/false));
}

bool RunClusterReplace(Services& services, const Call& call, Words words) {
  return Change(services, call, Read(call, words, /*removes=*/true, /*adds=*/true));
}

bool RunClusterMembers(Services& services, const Call& call, Words) {
  const Replica& replica = services.host().replica();
  const Raft* const system = replica.group(kSystemGroup);
  if (system == nullptr || !system->configuration().IsValid())
    return Done(
        call,
        "LOADING this node has not been added to the cluster yet; run CLUSTER.ADD on a member");
  const bool goes = StandingOf(replica, replica.self()) == std::string_view("goes");
  if (goes && system->leader() == NodeId())
    return Done(call,
                "LEFT this node was removed from the cluster and has no leader; check "
                "CLUSTER.MEMBERS on a member, then stop this node");
  NodeSet known = system->configuration().Members();
  const bool is_alone = system->configuration().ordered_at > replica.catalogue().members_at();
  for (const auto& [node, info] : replica.catalogue().members()) {
    if (!is_alone) Insert(known, node);
  }
  std::vector<GroupId> behind;
  for (const auto& [group, raft] : replica.groups()) {
    if (!replica.HasWantedMembers(raft)) behind.push_back(group);
  }
  call.Reply([&](RespWriter& out) {
    out.Map(3);
    out.Bulk("members");
    out.Array(known.size());
    for (const NodeId node : known) {
      const auto place = services.members().find(node);
      out.Map(3);
      out.Bulk("node");
      out.Integer(node.value());
      out.Bulk("at");
      out.Bulk(place == services.members().end() ? "?" : Render(place->second));
      out.Bulk("standing");
      out.Bulk(StandingOf(replica, node));
    }
    out.Bulk("namespaces_behind");
    out.Integer(static_cast<std::int64_t>(behind.size()));
    out.Bulk("for_example");
    out.Array(std::min(behind.size(), kMostNames));
    for (std::size_t i = 0; i < std::min(behind.size(), kMostNames); ++i)
      out.Bulk(NameOfSpace(services, behind[i]));
  });
  return true;
}

}  // namespace quorate
