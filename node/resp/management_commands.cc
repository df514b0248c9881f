// NS.* and CLUSTER.*: their arguments. node/api/management.h implements those that the admin API has too.
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/api/errors.h"
#include "node/api/history.h"
#include "node/api/management.h"
#include "node/resp/own_commands.h"

namespace quorate {
namespace {

// nullopt: it has replied with an error.
std::optional<NodeId> FindMember(Session& call, std::string_view word) {
  for (const auto& [member, address] : call.node().members) {
    if (std::to_string(member.value()) == word) return member;
  }
  call.Error(absl::StrCat("ERR node '", std::string(word.substr(0, 64)),
                          "' is not a member; CLUSTER.MEMBERS lists the members"));
  return std::nullopt;
}

void RemoveMember(Session& call, MemberArguments arguments, Words options) {
  arguments.lost = options.size() == 1 && Is(options[0], "LOST");
  if (!options.empty() && !arguments.lost) return call.Error("ERR syntax error");
  ChangeMembership(call, arguments);
}

}  // namespace

void RunSpaceCreate(Session& call, Words words) { CreateSpace(call, words[1], words[2]); }
void RunSpaceDrop(Session& call, Words words) { DropSpace(call, words[1]); }
void RunSpaceList(Session& call, Words /*words*/) { ListSpaces(call); }
void RunSpaceInfo(Session& call, Words words) { DescribeSpace(call, words[1]); }

void RunSpaceMode(Session& call, Words words) {
  SwitchArguments arguments{.mode = words[2]};
  for (std::size_t i = 3; i < words.size(); ++i) {
    if (Is(words[i], "CHECK")) {
      arguments.only_check = true;
    } else if (Is(words[i], "EPOCH") && i + 1 < words.size()) {
      arguments.epoch = words[++i];
    } else {
      return call.Error(kSwitchSyntax);
    }
  }
  SwitchSpace(call, words[1], arguments);
}

void RunSpaceQuota(Session& call, Words words) {
  if (words.size() == 2) return DescribeQuota(call, words[1]);
  if (words.size() != 4) return call.Error(kQuotaSyntax);
  ChangeQuota(call, words[1], words[2], words[3]);
}

void RunSpaceHistory(Session& call, Words words) {
  if (words.size() == 2) return DescribeHistory(call, words[1]);
  if (!Is(words[2], "ON") || words.size() % 2 == 0) return call.Error(kHistorySyntax);
  HistoryArguments arguments;
  for (std::size_t i = 3; i < words.size(); i += 2) {
    if (Is(words[i], "REVISIONS") && !arguments.max_revisions) {
      arguments.max_revisions = words[i + 1];
    } else if (Is(words[i], "BYTES") && !arguments.max_bytes) {
      arguments.max_bytes = words[i + 1];
    } else {
      return call.Error(kHistorySyntax);
    }
  }
  ChangeHistory(call, words[1], arguments);
}

void RunSpaceConflicts(Session& call, Words words) {
  ListConflicts(call, words[1], words.size() == 3 ? words[2] : std::string_view());
}

void RunClusterHealth(Session& call, Words /*words*/) { DescribeHealth(call); }
void RunClusterStatus(Session& call, Words /*words*/) { DescribeCluster(call); }
void RunClusterMembers(Session& call, Words /*words*/) { ListMembers(call); }

void RunClusterAdd(Session& call, Words words) {
  ChangeMembership(call, {.add = words[1], .address = words[2]});
}

void RunClusterRemove(Session& call, Words words) {
  RemoveMember(call, {.remove = words[1]}, words.subspan(2));
}

void RunClusterReplace(Session& call, Words words) {
  RemoveMember(call, {.remove = words[1], .add = words[2], .address = words[3]}, words.subspan(4));
}

void RunClusterResetClock(Session& call, Words /*words*/) {
  const Replica& replica = call.node().replica();
  const Now now = call.node().now;
  if (replica.cluster_version() < kClusterVersion2) {
    return call.Error(
        "ERR CLUSTER.RESETCLOCK requires cluster version 2, and the cluster is at version 1; "
        "upgrade and start every member");
  }
  const std::optional<Duration> median = replica.clock().MedianError(now);
  if (!median)
    return call.Error("CLUSTERDOWN NOQUORUM: not applied: no majority has sent its clock lately");
  const Duration apart = replica.clock().OwnError(now) - *median;
  if (std::max(apart, Duration() - apart) > ClusterClock::kMaxSkew) {
    return call.Error(absl::StrCat(
        "CLOCKSKEWED not applied: this node's wall clock differs from the majority's by ",
        apart.ns / 1'000'000, " ms; correct the wall clocks first"));
  }
  const SetCalendar calendar = replica.CalendarFromWallClock(now);
  const std::int64_t correction_ms = replica.catalogue().calendar().offset_ms - calendar.offset_ms;
  AskCatalogue(call, calendar, [correction_ms](const service::Result&, ValueWriter& out) {
    out.Integer(correction_ms);
  });
}

void RunClusterCut(Session& call, Words words) {
  if (!call.node().settings.allow_faults)
    return call.Error(
        "ERR CLUSTER.CUT is disabled; start this node with allow_faults to enable it");
  std::vector<NodeId> members;
  for (const std::string_view word : words.subspan(1)) {
    const std::optional<NodeId> member = FindMember(call, word);
    if (!member) return;
    members.push_back(*member);
  }
  call.node().partition = std::move(members);
  call.Ok();
}

void RunClusterTransfer(Session& call, Words words) {
  if (words.size() > 3) return call.Error("ERR syntax error: CLUSTER.TRANSFER namespace [node]");
  const std::optional<GroupId> group = FindSpace(call, words[1]);
  if (!group) return;
  const std::optional<NodeId> target = words.size() == 3 ? FindMember(call, words[2]) : NodeId();
  if (!target) return;
  const Replica& replica = call.node().replica();
  const Raft* const raft = replica.group(*group);
  if (raft == nullptr || raft->leader() == NodeId()) {
    return call.Error(absl::StrCat("TRYAGAIN ns=", NameOfSpace(call.node(), *group),
                                   ": the namespace has no leader; retry after the election"));
  }
  const bool picks_this = *target == NodeId() && !raft->leads();
  call.node().inputs.emplace_back(
      TransferLeadership{*group, picks_this ? replica.self() : *target});
  call.Ok();
}

}  // namespace quorate
