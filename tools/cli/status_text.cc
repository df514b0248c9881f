#include "tools/cli/status_text.h"

#include <algorithm>
#include <array>
#include <vector>

#include "absl/strings/str_cat.h"
#include "tools/cli/show.h"

namespace quorate::cli {
namespace {

using TextRows = std::vector<std::vector<std::string>>;

struct SwitchReason {
  const char* code;
  const char* blocking;  // follows "node N" if the reply names a member
  const char* aborted;
};

constexpr auto kSwitchReasons = std::to_array<SwitchReason>({
    {"by-order", "a client requested the previous mode", "a client requested the previous mode"},
    {"member-away", "is unreachable or has not replied yet; the switch needs all members",
     "a member was unreachable"},
    {"member-behind", "has not caught up yet", "a member did not catch up in time"},
    {"not-fenced", "has not yet confirmed that it stopped accepting writes",
     "a member did not confirm that it stopped accepting writes"},
    {"not-drained", "has not yet fetched all writes from the other members",
     "a member did not fetch all writes in time, or its disk was too slow to start the write "
     "pause"},
    {"differs", "has diverged from the other members: its data may be corrupt",
     "a member had diverged from the others"},
    {"member-ahead", "has a clock that is ahead, or has not yet learned the cluster time",
     "a member's clock was ahead, or it had not learned the cluster time"},
    {"members-change", "a membership change is in progress", "a membership change was in progress"},
    {"no-majority", "the members that take part are no majority",
     "the members that took part were no majority"},
    {"absentee-leads", "is left out, but has not transferred its leadership yet",
     "a member that was left out could not transfer its leadership"},
});

const SwitchReason* FindSwitchReason(const std::string& code) {
  const auto* const found = std::ranges::find_if(
      kSwitchReasons, [&code](const SwitchReason& reason) { return code == reason.code; });
  return found == kSwitchReasons.end() ? nullptr : found;
}

const std::vector<RespReply>& ListAt(const RespReply& map, const char* name) {
  static const std::vector<RespReply> kEmpty;
  const RespReply* const field = map.Find(name);
  return field == nullptr ? kEmpty : field->parts;
}

std::int64_t IntegerAt(const RespReply& map, const char* name) {
  const RespReply* const field = map.Find(name);
  return field == nullptr ? 0 : field->integer;
}

std::string TextAt(const RespReply& map, const char* name) {
  const RespReply* const field = map.Find(name);
  if (field == nullptr) return "";
  return field->kind == RespReply::Kind::kInteger ? std::to_string(field->integer)
                                                  : Printable(field->text);
}

std::string LeaderText(const RespReply& group) {
  return IntegerAt(group, "leader") == 0 ? "none" : "node " + TextAt(group, "leader");
}

std::string LimitText(const RespReply& map, const char* name, const std::string& unit) {
  const std::int64_t limit = IntegerAt(map, name);
  return limit == 0 ? "unlimited " + unit + "s" : Counted(limit, unit);
}

std::string MemberStateText(const std::string& standing) {
  if (standing == "comes") return "joining";
  return standing == "goes" ? "leaving" : standing;
}

// A fault of the replica, or else what its clients can do.
std::string GroupStateText(const RespReply& group) {
  std::string state = TextAt(group, "state");
  const std::string availability = TextAt(group, "availability");
  if (state != "ok" || availability.empty()) return state;
  return availability == "local" ? "no quorum; serves locally" : availability;
}

std::string NodesAt(const RespReply& map, const char* name) {
  std::string nodes;
  for (const RespReply& node : ListAt(map, name))
    absl::StrAppend(&nodes, nodes.empty() ? "node " : " and node ", node.integer);
  return nodes;
}

void AddFallbackRows(const RespReply& fallback, TextRows& rows) {
  const std::int64_t ms = IntegerAt(fallback, "after_ms");
  const std::string start =
      ms == 0 ? "on request" : absl::StrCat("after ", ms, " ms without a quorum");
  rows.push_back(
      {"fallback", IntegerAt(fallback, "allowed") == 0 ? "denied" : "allowed, " + start});
  if (const std::string state = TextAt(fallback, "state"); state != "off")
    rows.push_back(
        {"on this node", state + ", with " + Counted(IntegerAt(fallback, "keys"), "written key")});
  rows.push_back({"warning", TextAt(fallback, "warning")});
}

void AddLateRows(const RespReply& late, TextRows& rows) {
  if (const std::string nodes = NodesAt(late, "owed_by"); !nodes.empty())
    rows.push_back({"late writes owed by", nodes});
  if (const std::int64_t entries = IntegerAt(late, "pending_entries"); entries > 0)
    rows.push_back({"pending on this node", Counted(entries, "log entry", "log entries")});
  if (const std::int64_t entries = IntegerAt(late, "unreadable_entries"); entries > 0)
    rows.push_back({"lost to damage", Counted(entries, "log entry", "log entries")});
  rows.push_back({"late writes", absl::StrCat(TextAt(late, "applied_total"), " applied, ",
                                              TextAt(late, "list_records"), " in the list")});
}

void AddSwitchRows(const RespReply& info, TextRows& rows) {
  const std::string phase = TextAt(info, "phase");
  if (phase != "steady") rows.push_back({"switch to strong", SwitchPhaseText(phase)});
  if (info.Find("without") != nullptr) rows.push_back({"without", NodesAt(info, "without")});
  for (const RespReply& blocker : ListAt(info, "blockers")) {
    rows.push_back(
        {phase == "steady" ? "would block a switch" : "waiting because",
         SwitchBlockerText(TextAt(blocker, "why"), IntegerAt(blocker, "member"), phase)});
  }
  if (IntegerAt(info, "gives_up_in_ms") > 0)
    rows.push_back({"aborts in", TextAt(info, "gives_up_in_ms") + " ms"});
  if (const std::string why = TextAt(info, "last_given_up"); why != "not")
    rows.push_back({"last switch", "aborted: " + SwitchAbortText(why)});
}

std::string ReplicaLagTable(const RespReply& replicas) {
  TextRows rows = {{"node", "state", "missing entries", "lag"}};
  for (const RespReply& member : ListAt(replicas, "members")) {
    const bool lags = IntegerAt(member, "lacks_entries") > 0;
    rows.push_back({TextAt(member, "member"),
                    IntegerAt(member, "reachable") == 0 ? "unreachable" : "reachable",
                    lags ? TextAt(member, "lacks_entries") : "",
                    lags ? TextAt(member, "lag_ms") + " ms" : ""});
  }
  return SparseTable(rows);
}

}  // namespace

std::string ClusterStatusText(const RespReply& status) {
  TextRows members = {{"node", "peer address"}};
  for (const RespReply& member : ListAt(status, "members"))
    members.push_back({TextAt(member, "node"), TextAt(member, "at")});
  TextRows groups = {{"namespace", "leader", "term", "committed", "applied", "state"}};
  std::string notes;
  for (const RespReply& group : ListAt(status, "groups")) {
    if (TextAt(group, "availability") == "fallback")
      absl::StrAppend(&notes, "\n", TextAt(group, "name"),
                      " is in fallback: its writes stay on this node until the quorum returns");
    groups.push_back({TextAt(group, "name"), LeaderText(group), TextAt(group, "term"),
                      TextAt(group, "commit"), TextAt(group, "applied"), GroupStateText(group)});
  }
  return absl::StrCat("as seen by node ", TextAt(status, "node"), ", which is ",
                      IntegerAt(status, "ready") == 0 ? "not ready" : "ready", "\n\n",
                      Table(members), "\n", SparseTable(groups), notes, notes.empty() ? "" : "\n");
}

std::string MemberChangeBlockerText(const RespReply& membership) {
  const std::string nodes = NodesAt(membership, "blocked_by");
  if (!nodes.empty())
    return absl::StrCat("it waits for ", nodes,
                        ", unreachable or stalled: start it, or remove it with --lost if its disk "
                        "is permanently lost");
  return IntegerAt(membership, "waits_for_mode_switch") == 0 ? "" : "it waits for a mode switch";
}

std::string MembersText(const RespReply& membership) {
  TextRows rows = {{"node", "peer address", "state"}};
  for (const RespReply& member : ListAt(membership, "members")) {
    rows.push_back({TextAt(member, "node"), TextAt(member, "at"),
                    MemberStateText(TextAt(member, "standing"))});
  }
  const std::int64_t pending = IntegerAt(membership, "namespaces_behind");
  if (pending == 0) return Table(rows);
  const std::vector<RespReply>& examples = ListAt(membership, "for_example");
  std::string names;
  for (const RespReply& name : examples)
    absl::StrAppend(&names, names.empty() ? "" : ", ", Printable(name.text));
  if (pending > std::ssize(examples))
    absl::StrAppend(&names, " and ", pending - std::ssize(examples), " more");
  const std::string blocker = MemberChangeBlockerText(membership);
  return absl::StrCat(Table(rows), "\na membership change is pending in: ", names, "\n", blocker,
                      blocker.empty() ? "" : "\n");
}

std::string NamespaceListText(const RespReply& list) {
  TextRows rows = {{"id", "name", "mode"}};
  for (const RespReply& one : list.parts)
    rows.push_back({TextAt(one, "id"), TextAt(one, "name"), TextAt(one, "mode")});
  return Table(rows);
}

std::string NamespaceInfoText(const RespReply& info) {
  TextRows rows = {{"name", TextAt(info, "name")},
                   {"id", TextAt(info, "id")},
                   {"mode", TextAt(info, "mode")},
                   {"epoch", TextAt(info, "epoch")},
                   {"leader", LeaderText(info)}};
  if (IntegerAt(info, "restoring") != 0)
    rows.push_back({"restore", "incomplete; the namespace refuses clients"});
  AddSwitchRows(info, rows);
  if (info.Find("hashes") != nullptr)
    rows.push_back({"hashes", "lww: without a quorum, a write replaces the whole hash or set"});
  if (const RespReply* const fallback = info.Find("fallback")) AddFallbackRows(*fallback, rows);
  if (const RespReply* const late = info.Find("late_writes")) AddLateRows(*late, rows);
  const RespReply* const replicas = info.Find("replicas");
  if (replicas == nullptr) return Table(rows);
  if (IntegerAt(*replicas, "convergence_lag_ms") > 0)
    rows.push_back({"convergence lag", TextAt(*replicas, "convergence_lag_ms") + " ms"});
  if (IntegerAt(*replicas, "keeps_waste") != 0)
    rows.push_back({"garbage collection", "waits for node " + TextAt(*replicas, "keeps_waste")});
  return Table(rows) + "\n" + ReplicaLagTable(*replicas);
}

std::string HistoryStatusText(const RespReply& history) {
  const bool is_on = IntegerAt(history, "enabled") != 0;
  TextRows rows = {{"history", is_on ? "on" : "off"}, {"revision", TextAt(history, "revision")}};
  if (!is_on) return Table(rows);
  if (IntegerAt(history, "compacted_revision") > 0)
    rows.push_back({"oldest revision", TextAt(history, "compacted_revision")});
  rows.push_back({"size", Counted(IntegerAt(history, "bytes"), "byte")});
  rows.push_back({"retention", absl::StrCat(LimitText(history, "max_revisions", "revision"), ", ",
                                            LimitText(history, "max_bytes", "byte"))});
  if (IntegerAt(history, "leases") > 0) rows.push_back({"leases", TextAt(history, "leases")});
  return Table(rows);
}

std::string SwitchBlockerText(const std::string& why, std::int64_t member,
                              const std::string& phase) {
  if ((phase == "steady" || phase == "predrain") && why == "not-drained")
    return absl::StrCat("node ", member,
                        " syncs its disk so slowly that the write pause would reach its limit; "
                        "raise election_timeout_max_ms");
  if (member == 0 && why == "member-away")
    return "the namespace has no leader: too few members are reachable";
  const SwitchReason* const reason = FindSwitchReason(why);
  return absl::StrCat(member == 0 ? "" : absl::StrCat("node ", member, " "),
                      reason == nullptr ? why : reason->blocking);
}

std::string SwitchAbortText(const std::string& why) {
  const SwitchReason* const reason = FindSwitchReason(why);
  return reason == nullptr ? why : reason->aborted;
}

std::string SwitchPhaseText(const std::string& phase) {
  if (phase == "predrain") return "writes continue while members catch up";
  if (phase == "fenced") return "writes are paused";
  return phase == "draining" ? "members fetch the writes they are missing" : phase;
}

}  // namespace quorate::cli
