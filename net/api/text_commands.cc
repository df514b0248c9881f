#include "net/api/text_commands.h"

#include <algorithm>
#include <charconv>

#include "absl/strings/str_cat.h"
#include "engine/kv/txn.h"
#include "net/api/outages.h"
#include "net/api/readiness.h"

namespace quorate::text {
namespace {

constexpr const char* kInvalidMode = "invalid mode: expected strong or eventual";
constexpr const char* kSwitchSyntax =
    "syntax error: NS.MODE name strong|eventual [CHECK] [EPOCH n] [WITHOUT node,...] [FORCE]";
constexpr const char* kFallbackSyntax =
    "syntax error: NS.FALLBACK name ALLOW [AFTER ms] | DENY | START [CHECK]";
constexpr const char* kQuotaSyntax =
    "syntax error: NS.QUOTA name [rows bytes], where 0 means unlimited";
constexpr const char* kHistorySyntax =
    "syntax error: NS.HISTORY name [ON [REVISIONS n] [BYTES n]], where 0 means unlimited";
constexpr std::size_t kMaxExamples = 10;  // of namespaces that lag

// 0: it is not a node ID.
NodeId NodeOf(std::string_view word) {
  std::uint32_t number = 0;
  const auto parsed = std::from_chars(word.data(), word.data() + word.size(), number);
  const bool good = parsed.ec == std::errc() && parsed.ptr == word.data() + word.size();
  return good ? NodeId(number) : NodeId();
}

// "3,4". What is not a node ID is added as 0.
void AddAbsentees(std::string_view list, NodeSet& absent) {
  for (std::size_t count = 0; count < api::kMaxAbsentees; ++count) {
    const std::size_t comma = list.find(',');
    Insert(absent, NodeOf(list.substr(0, comma)));
    if (comma == std::string_view::npos) return;
    list.remove_prefix(comma + 1);
  }
  Insert(absent, NodeId());
}

void WriteNamespaceId(GroupId group, ValueWriter& out) { out.Integer(group.value()); }

void WriteBlockers(const std::vector<SwitchBlocker>& blockers, ValueWriter& out) {
  out.Array(blockers.size());
  for (const SwitchBlocker& blocker : blockers) {
    out.Map(2);
    WriteField("why", NameOf(blocker.why), out);
    WriteField("member", blocker.member.value(), out);
  }
}

void WriteFigures(const EraFigures& figures, ValueWriter& out) {
  out.Map(3);
  WriteField("convergence_lag_ms", figures.convergence_lag.ns / 1'000'000, out);
  WriteField("keeps_waste", figures.keeps_waste.value(), out);
  out.Bulk("members");
  out.Array(figures.members.size());
  for (const MemberLag& lag : figures.members) {
    out.Map(4);
    WriteField("member", lag.member.value(), out);
    WriteField("reachable", lag.reachable, out);
    WriteField("lacks_entries", lag.entries, out);
    WriteField("lag_ms", lag.time.ns / 1'000'000, out);
  }
}

void WriteLateField(const LateSummary& late, ValueWriter& out) {
  out.Bulk("late_writes");
  out.Map(8);
  WriteNodesField("owed_by", late.owed_by, out);
  WriteField("pending_entries", late.pending_entries, out);
  WriteField("pending_bytes", late.pending_bytes, out);
  WriteField("list_records", late.list_records, out);
  WriteField("list_bytes", late.list_bytes, out);
  WriteField("applied_total", late.applied_total, out);
  WriteField("listed_total", late.listed_total, out);
  WriteField("unreadable_entries", late.unreadable_total, out);
}

void WriteFallbackField(const LateSummary& late, ValueWriter& out) {
  out.Bulk("fallback");
  out.Map(6);
  WriteField("allowed", late.allows_fallback, out);
  WriteField("after_ms", late.fallback_after_ms, out);
  WriteField("state", FallbackPhaseName(late.fallback.phase), out);
  WriteField("keys", late.fallback.overlay_keys, out);
  WriteField("bytes", late.fallback.overlay_bytes, out);
  WriteField("warning", api::kFallbackWarning, out);
}

// `wanted`: the mode of a dry run.
void WriteInspection(const NodeContext& node, GroupId group, std::optional<Mode> wanted,
                     const Inspection& seen, ValueWriter& out) {
  const SwitchOutlook& outlook = seen.outlook;
  const bool is_restoring = node.view.IsRestoring(group);
  const LateSummary late = api::LateSummaryOf(node, group, seen);
  const std::string advice = api::SwitchAdvice(seen);
  const bool has_lww_hashes = node.view.HasLwwHashes(group);
  const std::vector<std::string> refused =
      wanted ? api::RefusedAfterSwitch(node, group, *wanted).commands : std::vector<std::string>();
  const bool optional_fields[] = {
      has_lww_hashes,           !refused.empty(), !refused.empty(),
      seen.figures.has_value(), is_restoring,     !outlook.now.absent.empty(),
      !advice.empty(),          late.is_used,     late.involves_fallback()};
  out.Map(11 + static_cast<std::size_t>(std::ranges::count(optional_fields, true)));
  WriteField("name", NameOfSpace(node, group), out);
  WriteField("id", group.value(), out);
  WriteField("mode", NameOf(outlook.now.mode), out);
  WriteField("epoch", outlook.now.epoch, out);
  WriteField("phase", NameOf(outlook.now.phase), out);
  WriteField("leader", seen.leader.value(), out);
  WriteField("last_given_up", NameOf(outlook.now.given_up), out);
  out.Bulk("blockers");
  WriteBlockers(outlook.blockers, out);
  WriteField("gives_up_in_ms", outlook.gives_up_in ? outlook.gives_up_in->ns / 1'000'000 : -1, out);
  WriteField("pause_round_trips", outlook.round_trips, out);
  WriteField("pause_entries_to_fetch", outlook.to_fetch, out);
  if (is_restoring) WriteField("restoring", 1, out);
  if (!outlook.now.absent.empty()) WriteNodesField("without", outlook.now.absent, out);
  if (!advice.empty()) WriteField("switch_advice", advice, out);
  if (has_lww_hashes) WriteField("hashes", "lww", out);
  if (wanted && !refused.empty()) {
    out.Bulk("refused_commands");
    out.Array(refused.size());
    for (const std::string& command : refused) out.Bulk(command);
    WriteField("switch_warning", api::SwitchWarning(node, group, *wanted), out);
  }
  if (late.is_used) WriteLateField(late, out);
  if (late.involves_fallback()) WriteFallbackField(late, out);
  if (!seen.figures) return;
  out.Bulk("replicas");
  WriteFigures(*seen.figures, out);
}

void WriteQuota(const StateSummary& state, ValueWriter& out) {
  out.Map(4);
  WriteField("rows", state.size.rows, out);
  WriteField("bytes", state.size.bytes, out);
  WriteField("most_rows", state.quota.rows, out);
  WriteField("most_bytes", state.quota.bytes, out);
}

// A follower acknowledges a strong write before it has applied it, so a read first brings the replica up to date. Without a
// leader, or if the read fails, the replica is shown as it is.
void ShowQuota(Call& call, GroupId group, const StateSummary& state) {
  const GroupStatus raft = call.node().view.StatusOf(group).value_or(GroupStatus{});
  if (raft.mode != Mode::kStrong || raft.leader == NodeId()) return WriteQuota(state, call.reply());
  api::Operation<StateSummary> read = api::ReadReplica(group);
  read.finish = [group](const NodeContext& node, const service::Result&) {
    return api::FindReplica(node, group);
  };
  Run(call, std::move(read), WriteQuota);
}

void WriteHistory(const StateSummary& summary, ValueWriter& out) {
  const std::optional<history::State>& stored = summary.stored_history;
  const history::State state = stored.value_or(history::State{.max_revisions = 0, .max_bytes = 0});
  out.Map(7);
  WriteField("enabled", stored.has_value(), out);
  WriteField("revision", summary.revision.value(), out);
  WriteField("compacted_revision", std::max<std::int64_t>(state.floor, 0), out);
  WriteField("bytes", state.bytes, out);
  WriteField("leases", state.leases, out);
  WriteField("max_revisions", state.max_revisions, out);
  WriteField("max_bytes", state.max_bytes, out);
}

const char* MemberStateName(MemberState state) {
  if (state == MemberState::kMember) return "member";
  return state == MemberState::kJoining ? "comes" : "goes";
}

// What the clients of this node can do, if its replica is healthy.
const char* AvailabilityOf(const NodeContext& node, GroupId id, const GroupDetails& group) {
  const FallbackPhase phase = node.view.LateOf(id).fallback.phase;
  if (phase == FallbackPhase::kActive) return "fallback";
  if (!group.has_quorum) {
    const bool serves =
        group.mode == Mode::kEventual && node.view.WhyNotReadyForEventual(id) == nullptr;
    return serves ? "local" : "no quorum";
  }
  return phase == FallbackPhase::kOff ? "ok" : "draining";
}

// A namespace that replays its log may show an earlier mode. A repair does not count, since it may need a quorum.
std::optional<Error> ListLoadingError(const NodeContext& node) {
  if (auto loading = CatalogueLoadingError(node)) return loading;
  for (const auto& [group, name] : node.view.Namespaces()) {
    const std::optional<GroupStatus> status = node.view.StatusOf(group);
    if (status && status->is_loading && !status->is_being_repaired)
      return Error(ErrorCode::kLoading,
                   absl::StrCat("this node is still loading namespace ", name, "; retry shortly"));
  }
  return std::nullopt;
}

}  // namespace

// ---- namespaces ----------------------------------------------------------------------------------------

std::optional<Mode> ParseMode(std::string_view word) {
  if (Is(word, "STRONG")) return Mode::kStrong;
  if (Is(word, "EVENTUAL")) return Mode::kEventual;
  return std::nullopt;
}

std::optional<GroupId> FindNamespace(Call& call, std::string_view name) {
  std::expected<GroupId, Error> group = api::FindNamespace(call.node(), name);
  if (api::IsUnknown(group) && call.AwaitCatalogue()) return std::nullopt;
  return ValueOrFail(call, std::move(group));
}

void Create(Call& call, Arguments arguments) {
  const std::optional<Mode> parsed = ParseMode(arguments[1]);
  if (!parsed) return call.Fail(GenericError(kInvalidMode));
  Run(call, api::ChangeCatalogue(CreateNamespace{std::string(arguments[0]), *parsed}),
      WriteNamespaceId);
}

void Drop(Call& call, Arguments arguments) {
  if (const std::optional<GroupId> group = FindNamespace(call, arguments[0]))
    Run(call, api::ChangeCatalogue(DropNamespace{*group}), WriteNamespaceId);
}

void ListNamespaces(Call& call, Arguments arguments) {
  if (!arguments.empty()) {
    if (arguments.size() > 1 || !Is(arguments[0], "LOADED"))
      return call.Fail(GenericError("syntax error: NS.LIST [LOADED]"));
    if (const auto loading = ListLoadingError(call.node())) return call.Fail(*loading);
  }
  const std::vector<api::Namespace> all = api::ListNamespaces(call.node());
  ValueWriter& out = call.reply();
  out.Array(all.size());
  for (const api::Namespace& one : all) {
    out.Map(3);
    WriteField("id", one.id.value(), out);
    WriteField("name", one.name, out);
    WriteField("mode", NameOf(one.mode), out);
  }
}

void Inspect(Call& call, Arguments arguments) {
  if (const std::optional<GroupId> group = FindNamespace(call, arguments[0]))
    Run(call, api::Inspect(*group),
        std::bind_front(WriteInspection, std::cref(call.node()), *group, std::nullopt));
}

void SwitchMode(Call& call, Arguments arguments) {
  service::SwitchNamespace request;
  bool only_check = false;
  std::optional<std::string_view> given_epoch;
  for (std::size_t i = 2; i < arguments.size(); ++i) {
    if (Is(arguments[i], "CHECK")) {
      only_check = true;
    } else if (Is(arguments[i], "EPOCH") && i + 1 < arguments.size()) {
      given_epoch = arguments[++i];
    } else if (Is(arguments[i], "WITHOUT") && i + 1 < arguments.size() && request.absent.empty()) {
      AddAbsentees(arguments[++i], request.absent);
    } else if (Is(arguments[i], "FORCE")) {
      request.force = true;
    } else {
      return call.Fail(GenericError(kSwitchSyntax));
    }
  }
  const std::optional<Mode> mode = ParseMode(arguments[1]);
  if (!mode) return call.Fail(GenericError(kInvalidMode));
  request.mode = *mode;
  if (given_epoch) {
    const std::optional<std::int64_t> number = ParseInteger(*given_epoch);
    if (!number) return call.Fail(GenericError(kSwitchSyntax));
    if (!std::in_range<std::uint32_t>(*number))
      return call.Fail(
          GenericError("EPOCH is out of range: expected a number from 0 to 4294967295"));
    request.epoch = static_cast<std::uint32_t>(*number);
  }
  if (const auto error = api::SwitchOptionsError(request)) return call.Fail(*error);
  const std::optional<GroupId> group = FindNamespace(call, arguments[0]);
  if (!group) return;
  request.group = *group;
  if (only_check)
    return Run(call, api::CheckSwitch(request),
               std::bind_front(WriteInspection, std::cref(call.node()), *group, mode));
  Run(call, api::SwitchMode(request),
      [&call, id = *group](const SwitchReply& reply, ValueWriter& out) {
        if (reply.status != SwitchStatus::kOtherEpoch)
          return out.Simple(reply.status == SwitchStatus::kSwitched ? "OK" : "STARTED");
        const std::string text =
            absl::StrCat("ns=", NameOfSpace(call.node(), id), " epoch=", reply.now.epoch,
                         " mode=", NameOf(reply.now.mode));
        call.WriteError({ErrorCode::kWrongEpoch, text}, out);
      });
}

void ChangeFallback(Call& call, Arguments arguments) {
  api::FallbackOrder order;
  if (Is(arguments[1], "ALLOW")) {
    order.action = api::FallbackAction::kAllow;
  } else if (Is(arguments[1], "START")) {
    order.action = api::FallbackAction::kStart;
  } else if (!Is(arguments[1], "DENY")) {
    return call.Fail(GenericError(kFallbackSyntax));
  }
  api::RunKind run = api::RunKind::kReal;
  for (std::size_t i = 2; i < arguments.size(); ++i) {
    if (Is(arguments[i], "CHECK")) {
      run = api::RunKind::kDry;
    } else if (Is(arguments[i], "AFTER") && i + 1 < arguments.size()) {
      order.after_ms = static_cast<std::uint64_t>(ParseInteger(arguments[++i]).value_or(0));
    } else {
      return call.Fail(GenericError(kFallbackSyntax));
    }
  }
  const std::optional<GroupId> group = FindNamespace(call, arguments[0]);
  if (!group) return;
  order.group = *group;
  auto change = ValueOrFail(call, api::ChangeFallback(order, run));
  if (!change) return;
  Run(call, *std::move(change), [&call](const std::string& warning, ValueWriter& out) {
    out.Map(2);
    WriteField("node", call.node().view.self().value(), out);
    WriteField("warning", warning, out);
  });
}

void SetHashWrites(Call& call, Arguments arguments) {
  const bool is_lww = Is(arguments[1], "LWW");
  if (!is_lww && !Is(arguments[1], "STRONG"))
    return call.Fail(GenericError("syntax error: NS.HASHES name LWW | STRONG"));
  const std::optional<GroupId> group = FindNamespace(call, arguments[0]);
  if (!group) return;
  if (auto set = ValueOrFail(call, api::SetHashWrites(call.node(), {*group, is_lww})))
    Run(call, *std::move(set), [](GroupId, ValueWriter& out) { out.Simple("OK"); });
}

void ClearLateWrites(Call& call, Arguments arguments) {
  const std::int64_t listed = ParseInteger(arguments[1]).value_or(-1);
  const bool only_checks = arguments.size() == 3 && Is(arguments[2], "CHECK");
  if (listed < 0 || (arguments.size() > 2 && !only_checks))
    return call.Fail(
        GenericError("syntax error: NS.LATE.CLEAR name listed [CHECK], with late_listed of the "
                     "list's first page"));
  const std::optional<GroupId> group = FindNamespace(call, arguments[0]);
  if (!group) return;
  const auto run = only_checks ? api::RunKind::kDry : api::RunKind::kReal;
  Run(call, api::ClearLateWrites(*group, static_cast<std::uint64_t>(listed), run),
      [](std::uint64_t records, ValueWriter& out) {
        out.Integer(static_cast<std::int64_t>(records));
      });
}

void ShowOrSetQuota(Call& call, Arguments arguments) {
  if (arguments.size() != 1 && arguments.size() != 3) return call.Fail(GenericError(kQuotaSyntax));
  const std::optional<GroupId> group = FindNamespace(call, arguments[0]);
  if (!group) return;
  const std::optional<StateSummary> state =
      ValueOrFail(call, api::FindReplica(call.node(), *group));
  if (!state) return;
  if (arguments.size() == 1) return ShowQuota(call, *group, *state);
  const std::int64_t max_rows = ParseInteger(arguments[1]).value_or(-1);
  const std::int64_t max_bytes = ParseInteger(arguments[2]).value_or(-1);
  if (max_rows < 0 || max_bytes < 0) return call.Fail(GenericError(kQuotaSyntax));
  const Quota quota{static_cast<std::uint64_t>(max_rows), static_cast<std::uint64_t>(max_bytes)};
  Run(call, api::SetQuota(*group, quota), [&call](const QuotaReply& reply, ValueWriter& out) {
    if (reply.set) return out.Simple("OK");
    call.WriteError(
        {ErrorCode::kTryAgain,
         "CONTENTION: not applied: the quota was changed concurrently; check it and retry"},
        out);
  });
}

void ShowOrSetHistory(Call& call, Arguments arguments) {
  const bool sets = arguments.size() > 1;
  if (sets && (!Is(arguments[1], "ON") || arguments.size() % 2 != 0))
    return call.Fail(GenericError(kHistorySyntax));
  history::Configure retention;  // a limit that is not given stays negative
  for (std::size_t i = 2; i < arguments.size(); i += 2) {
    const bool is_bytes = Is(arguments[i], "BYTES");
    std::int64_t& limit = is_bytes ? retention.max_bytes : retention.max_revisions;
    const std::int64_t value = ParseInteger(arguments[i + 1]).value_or(-1);
    if ((!is_bytes && !Is(arguments[i], "REVISIONS")) || limit >= 0 || value < 0)
      return call.Fail(GenericError(kHistorySyntax));
    limit = value;
  }
  const std::optional<GroupId> group = FindNamespace(call, arguments[0]);
  if (!group) return;
  if (!sets) return Run(call, api::ReadReplica(*group), WriteHistory);
  RunHistoryWrite(call, api::SetHistory(call.node(), *group, retention));
}

void RunHistoryWrite(Call& call, api::Operation<service::Result> write) {
  Run(call, std::move(write), [](const service::Result&, ValueWriter& out) { out.Simple("OK"); });
}

// ---- the cluster ---------------------------------------------------------------------------------------

void ChangeMembership(Call& call, const MemberArguments& arguments) {
  ChangeMembers change;
  change.remove = NodeOf(arguments.remove.value_or("0"));
  change.add = NodeOf(arguments.add.value_or("0"));
  for (const std::optional<std::string_view>& id : {arguments.remove, arguments.add}) {
    if (id && NodeOf(*id) == NodeId())
      return call.Fail(GenericError(
          "invalid node ID: expected a number from 1 to 4294967295, not '" + ShownText(*id) + "'"));
  }
  if (arguments.add) {
    const absl::StatusOr<std::string> address = api::ParsePeerAddress(arguments.address);
    if (!address.ok())
      return call.Fail(GenericError(
          absl::StrCat("invalid peer address: ", std::string(address.status().message()))));
    change.place = *address;
  }
  if (arguments.lost && !arguments.remove)
    return call.Fail(GenericError("syntax error: only a member that is removed can be lost"));
  change.lost = arguments.lost;
  Run(call, api::ChangeCatalogue(change), [](GroupId, ValueWriter& out) { out.Simple("OK"); });
}

void ListMembers(Call& call, Arguments /*arguments*/) {
  const auto membership = ValueOrFail(call, api::ListMembers(call.node()));
  if (!membership) return;
  ValueWriter& out = call.reply();
  out.Map(5);
  out.Bulk("members");
  out.Array(membership->members.size());
  for (const MembershipStatus::Member& member : membership->members) {
    out.Map(3);
    WriteField("node", member.id.value(), out);
    WriteField("at", api::PeerAddressOf(call.node(), member.id), out);
    WriteField("standing", MemberStateName(member.state), out);
  }
  const std::span behind(membership->behind);
  WriteField("namespaces_behind", behind.size(), out);
  out.Bulk("for_example");
  const std::span examples = behind.first(std::min(behind.size(), kMaxExamples));
  out.Array(examples.size());
  for (const GroupId group : examples) out.Bulk(NameOfSpace(call.node(), group));
  const PendingChange pending = membership->pending.value_or(PendingChange{});
  out.Bulk("blocked_by");
  out.Array(pending.blocked_by.size());
  for (const NodeId node : pending.blocked_by) out.Integer(node.value());
  WriteField("waits_for_mode_switch", pending.waits_for_mode_switch ? 1 : 0, out);
}

void DescribeCluster(Call& call, Arguments /*arguments*/) {
  const NodeContext& node = call.node();
  const std::vector<GroupId> groups = node.view.Groups();
  ValueWriter& out = call.reply();
  out.Map(4);
  WriteField("node", node.view.self().value(), out);
  WriteField("ready", IsReady(node), out);
  out.Bulk("members");
  out.Array(node.members.size());
  for (const auto& [id, address] : node.members) {
    out.Map(2);
    WriteField("node", id.value(), out);
    WriteField("at", Render(address), out);
  }
  out.Bulk("groups");
  out.Array(groups.size());
  for (const GroupId id : groups) {
    const GroupDetails group = node.view.DetailsOf(id).value();
    out.Map(7);
    WriteField("name", node.view.NameOf(id), out);
    WriteField("leader", group.leader.value(), out);
    WriteField("term", group.term.value(), out);
    WriteField("commit", group.commit.value(), out);
    WriteField("applied", group.applied.value(), out);
    WriteField("state", NameOf(group.health), out);
    WriteField("availability", AvailabilityOf(node, id, group), out);
  }
}

}  // namespace quorate::text
