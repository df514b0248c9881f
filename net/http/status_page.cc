#include "net/http/status_page.h"

#include <algorithm>
#include <initializer_list>
#include <iterator>
#include <map>
#include <set>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "net/api/readiness.h"
#include "net/api/utc_text.h"

namespace quorate {
namespace {

constexpr const char* kStatusStyle = R"(
:root { color-scheme: light dark; --ok: #176b34; --warn: #8a5300; --bad: #b3261e; }
@media (prefers-color-scheme: dark) { :root { --ok: #6fd08c; --warn: #f0b84f; --bad: #ff8a80; } }
body { font: 15px/1.45 system-ui, sans-serif; max-width: 76rem; margin: 1.5rem auto; padding: 0 1rem; }
h1 { font-size: 1.5rem; margin: 0; overflow-wrap: anywhere; }
h2 { font-size: 1.1rem; margin: 1.6rem 0 .4rem; }
p, ul, form { margin: .4rem 0; }
table { border-collapse: collapse; width: 100%; font-variant-numeric: tabular-nums; }
th, td { text-align: left; vertical-align: top; padding: .25rem .6rem; border-bottom: 1px solid #8884; }
th { position: sticky; top: 0; background: Canvas; }
td.name, li { overflow-wrap: anywhere; min-width: 7rem; }
.number { text-align: right; white-space: nowrap; }
.ok { color: var(--ok); } .warn { color: var(--warn); font-weight: 600; } .bad { color: var(--bad); font-weight: 600; }
input, button { font: inherit; } label { margin-right: .8rem; }
@media (max-width: 56rem) { table { display: block; overflow-x: auto; } }
)";

// The least urgent last.
enum class Urgency : std::uint8_t { kBad, kWarn, kOk };

std::string EscapeHtml(const std::string& text) {
  return absl::StrReplaceAll(
      text, {{"&", "&amp;"}, {"<", "&lt;"}, {">", "&gt;"}, {"\"", "&quot;"}, {"'", "&#39;"}});
}

// `style`: a class of the style sheet.
std::string Element(const char* tag, const std::string& text, const std::string& style = "") {
  return absl::StrCat("<", tag, style.empty() ? "" : " class=" + style, ">", EscapeHtml(text), "</",
                      tag, ">");
}

const char* StyleOf(Urgency urgency) {
  return urgency == Urgency::kBad ? "bad" : urgency == Urgency::kWarn ? "warn" : "ok";
}

std::string TableHead(const char* id, std::initializer_list<const char*> texts,
                      std::initializer_list<const char*> numbers) {
  std::string html = absl::StrCat("<table id=", id, "><thead><tr>");
  for (const char* const heading : texts) html += Element("th", heading);
  for (const char* const heading : numbers) html += Element("th", heading, "number");
  return html + "</tr></thead><tbody>\n";
}

std::string DurationText(Duration time) {
  const std::int64_t ms = time.ns / 1'000'000;
  return ms < 2'000 ? absl::StrCat(ms, " ms") : absl::StrCat(ms / 1'000, " s");
}

std::string BytesText(std::uint64_t bytes) {
  for (const char* const unit : {" B", " KiB", " MiB"}) {
    if (bytes < 10'240) return absl::StrCat(bytes, unit);
    bytes >>= 10;
  }
  return absl::StrCat(bytes, " GiB");
}

std::string ShortListText(const std::set<std::string>& texts, const char* separator) {
  constexpr std::size_t kMaxListed = 5;
  if (texts.size() <= kMaxListed) return absl::StrJoin(texts, separator);
  return absl::StrCat(absl::StrJoin(texts.begin(), std::next(texts.begin(), kMaxListed), separator),
                      " and ", texts.size() - kMaxListed, " more");
}

// One report for all cases, as old as the oldest. Requires: there is a case.
AlarmReport SummaryOfAlarm(const NodeContext& node, const Alarm& alarm) {
  std::set<std::string> names;
  std::set<std::string> details;
  for (const AlarmCase& one : alarm.cases) {
    names.insert(ReportOf(node, alarm, one).name_space);
    if (!one.detail.empty()) details.insert(one.detail);
  }
  AlarmReport summary =
      ReportOf(node, alarm, *std::ranges::max_element(alarm.cases, {}, &AlarmCase::age));
  summary.name_space = names.contains("*") ? "*" : ShortListText(names, ", ");
  summary.detail = ShortListText(details, "; ");
  return summary;
}

std::string AlarmSection(const NodeContext& node) {
  std::string items;
  for (const Alarm& alarm : node.alarms()) {
    if (alarm.cases.empty()) continue;
    items += Element("li", AlarmLine(node.view.self().value(), SummaryOfAlarm(node, alarm)), "bad");
  }
  return absl::StrCat("<h2>Alarms</h2>\n", items.empty() ? "<p id=alarms class=ok>None</p>\n"
                                                         : "<ul id=alarms>" + items + "</ul>\n");
}

std::string MemberSection(const NodeContext& node) {
  std::map<NodeId, int> led;
  for (const GroupId group : node.view.Groups()) {
    if (group != kSystemGroup) ++led[node.view.StatusOf(group).value().leader];
  }
  const std::optional<GroupDetails> system = node.view.DetailsOf(kSystemGroup);
  std::string html =
      "<h2>Members</h2>\n" +
      TableHead("members", {"Node", "Peer address", "Connection", "Role"}, {"Namespaces led"});
  for (const auto& [member, address] : node.members) {
    const bool is_self = member == node.view.self();
    const bool is_up = is_self || node.view.IsLinkedWith(member);
    const char* const connection = is_self ? "this node" : is_up ? "connected" : "unreachable";
    const bool votes = system && system->configuration.IsVoter(member);
    absl::StrAppend(&html, "<tr>", Element("td", absl::StrCat(member.value())),
                    Element("td", Render(address), "name"),
                    Element("td", connection, is_up ? "ok" : "bad"),
                    Element("td", votes ? "voter" : "joining or leaving"),
                    Element("td", absl::StrCat(led[member]), "number"), "</tr>\n");
  }
  return html + "</tbody></table>\n";
}

// Only the leader of a strong namespace knows how far the other replicas are.
std::string LagText(const NodeContext& node, GroupId group, const GroupDetails& raft) {
  std::vector<std::string> parts;
  const auto add_member = [&parts](NodeId member, std::uint64_t entries) {
    if (entries == 0) return;
    parts.push_back(
        absl::StrCat("node ", member.value(), ": ", entries, entries == 1 ? " entry" : " entries"));
  };
  if (const std::optional<EraFigures> figures = node.view.FiguresOf(group)) {
    if (figures->convergence_lag > Duration())
      parts.push_back(DurationText(figures->convergence_lag));
    for (const MemberLag& lag : figures->members) add_member(lag.member, lag.entries);
  } else if (raft.leads) {
    for (const FollowerStatus& peer : raft.followers) add_member(peer.node, peer.missing_entries);
  } else {
    parts.push_back("this node: " + DurationText(raft.lag));
  }
  return parts.empty() ? "0" : absl::StrJoin(parts, "; ");
}

std::string CauseText(GivenUp why, NodeId member) {
  return member == NodeId() ? NameOf(why)
                            : absl::StrCat(NameOf(why), " (node ", member.value(), ")");
}

std::string SwitchProgressText(const NodeContext& node, GroupId group, const GroupDetails& raft) {
  const ModeState& mode = raft.mode_state;
  if (mode.phase == Phase::kSteady) {
    if (mode.given_up == GivenUp::kNot) return "";
    return "last one aborted: " + CauseText(mode.given_up, mode.blocked_by);
  }
  const int step = mode.phase == Phase::kPredrain ? 1 : mode.phase == Phase::kFenced ? 2 : 3;
  std::string text = absl::StrCat("to strong, step ", step, " of 3 (", NameOf(mode.phase), ")");
  if (!mode.absent.empty()) absl::StrAppend(&text, ", without node ", NodeIdsText(mode.absent));
  const std::optional<SwitchOutlook> outlook = node.view.OutlookOf(group);
  if (!outlook) return text;
  for (const SwitchBlocker& blocker : outlook->blockers)
    absl::StrAppend(&text, "; blocked: ", CauseText(blocker.why, blocker.member));
  if (outlook->gives_up_in && !outlook->blockers.empty())
    absl::StrAppend(&text, "; aborts in ", DurationText(*outlook->gives_up_in));
  return text;
}

struct NamespaceRow {
  Urgency urgency = Urgency::kOk;
  std::string name;
  std::string html;
};

NamespaceRow RowOf(const NodeContext& node, GroupId group, const GroupDetails& raft,
                   const std::string& name) {
  const char* problem = node.view.WhyNotReady(group);
  if (raft.health != ReplicaHealth::kOk) problem = NameOf(raft.health);
  if (problem == nullptr && !raft.has_quorum) problem = "no quorum";
  const bool is_switching = raft.mode_state.phase != Phase::kSteady;
  const bool lags = raft.lag > kCaughtUpWithin;
  const Urgency replica = problem != nullptr ? Urgency::kBad : lags ? Urgency::kWarn : Urgency::kOk;
  const std::optional<StateSummary> stored = node.view.StateOf(group);
  const char* const state = problem != nullptr ? problem : lags ? "lagging" : "ready";
  const bool was_eventual = raft.mode == Mode::kEventual || raft.mode_state.era > 0;
  const std::string conflicts =
      was_eventual ? "<a href=\"conflicts/" + EscapeHtml(name) + "\">show</a>" : "";
  return {std::min(replica, is_switching ? Urgency::kWarn : Urgency::kOk), name,
          absl::StrCat(
              "<tr>", Element("td", name, "name"), Element("td", NameOf(raft.mode)),
              Element("td", raft.leader == NodeId() ? "none" : absl::StrCat(raft.leader.value())),
              Element("td", state, StyleOf(replica)), Element("td", LagText(node, group, raft)),
              Element("td", SwitchProgressText(node, group, raft), is_switching ? "warn" : ""),
              Element("td", stored ? absl::StrCat(stored->size.rows) : "", "number"),
              Element("td", stored ? BytesText(stored->size.bytes) : "", "number"),
              "<td class=number>", conflicts, "</td></tr>\n")};
}

std::string NamespaceSection(const NodeContext& node, const StatusView& view) {
  const std::vector<NamespaceName> namespaces = node.view.Namespaces();
  const std::string wanted = absl::AsciiStrToLower(absl::StripAsciiWhitespace(view.filter));
  std::vector<NamespaceRow> rows;
  for (const auto& [group, name] : namespaces) {
    const std::optional<GroupDetails> raft = node.view.DetailsOf(group);
    if (raft && name.contains(wanted)) rows.push_back(RowOf(node, group, *raft, name));
  }
  std::sort(rows.begin(), rows.end(), [](const NamespaceRow& a, const NamespaceRow& b) {
    return a.urgency != b.urgency ? a.urgency < b.urgency : a.name < b.name;
  });
  const auto urgent = std::count_if(rows.begin(), rows.end(), [](const NamespaceRow& row) {
    return row.urgency != Urgency::kOk;
  });
  std::string html = absl::StrCat(
      "<h2>Namespaces</h2>\n<form><label>Name contains <input type=search name=filter value=\"",
      EscapeHtml(view.filter), "\"></label><label><input type=checkbox name=refresh value=1",
      view.refreshes ? " checked" : "",
      "> Reload every 5 s</label><button>Apply</button></form>\n<p id=count>", rows.size(), " of ",
      namespaces.size(), " shown",
      urgent == 0 ? "" : absl::StrCat(". Problems and switches (", urgent, ") are listed first"),
      ".</p>\n",
      TableHead("namespaces", {"Name", "Mode", "Leader", "This replica", "Lag", "Mode switch"},
                {"Keys", "Size", "Conflicts"}));
  for (const NamespaceRow& row : rows) html += row.html;
  return html + "</tbody></table>\n";
}

// Empty unless a namespace allows fallback, is owed writes, or has some in its list.
std::string LateSection(const NodeContext& node) {
  std::string rows;
  for (const auto& [group, name] : node.view.Namespaces()) {
    const LateSummary late = node.view.LateOf(group);
    if (!late.involves_fallback() && late.owed_by.empty() && late.list_records == 0) continue;
    const bool is_off = late.fallback.phase == FallbackPhase::kOff;
    absl::StrAppend(
        &rows, "<tr>", Element("td", name, "name"),
        Element("td", late.allows_fallback ? "allowed: only pinned connections are linearizable"
                                           : "denied"),
        Element("td", FallbackPhaseName(late.fallback.phase), is_off ? "" : "bad"),
        Element("td", NodeIdsText(late.owed_by), "warn"),
        Element("td", BytesText(late.pending_bytes), "number"),
        "<td class=number><a href=\"conflicts/", EscapeHtml(name), "\">", late.list_records,
        "</a></td></tr>\n");
  }
  if (rows.empty()) return rows;
  return absl::StrCat("<h2>Fallback and late writes</h2>\n",
                      TableHead("late", {"Name", "Fallback", "On this node", "Owed by nodes"},
                                {"Pending here", "Listed"}),
                      rows, "</tbody></table>\n");
}

std::string ReadinessText(const NodeContext& node) {
  std::vector<ReadinessCheck> failed = CheckReadiness(node);
  std::erase_if(failed, [](const ReadinessCheck& check) { return check.problem == nullptr; });
  if (failed.empty()) return Element("strong", "Ready", "ok");
  return Element(
      "strong",
      absl::StrCat("Not ready: ", failed[0].what, ": ", failed[0].problem,
                   failed.size() > 1 ? absl::StrCat(" (and ", failed.size() - 1, " more)") : ""),
      "bad");
}

std::string PageHead(const std::string& title, const char* more_head = "") {
  return absl::StrCat(
      "<!doctype html>\n<html lang=en><head><meta charset=utf-8>"
      "<meta name=viewport content=\"width=device-width, initial-scale=1\">"
      "<link rel=icon href=\"data:,\">",
      more_head, Element("title", title + " - Quorate"), "<style>", kStatusStyle,
      "</style></head><body>\n", Element("h1", title));
}

// Its time, node and operation. Old records name no winner.
std::string ConflictWriteCells(const RespReply& write, const RespReply* refresh = nullptr) {
  if (write.kind == RespReply::Kind::kNull) return "<td colspan=2>unknown</td>";
  const std::int64_t ms = write.Find("time_ms")->integer;
  if (ms == 0) return Element("td", "strong " + write.Find("operation")->text) + "<td></td>";
  std::string time = UtcText(ms / 1'000);
  time.insert(time.size() - 1, absl::StrCat(".", absl::Dec(ms % 1'000, absl::kZeroPad3)));
  const char* const where = write.Find("node")->integer != 0 ? "node" : "origin";
  const bool is_ttl_change = refresh != nullptr && refresh->integer != 0;
  return Element("td", absl::StrCat(is_ttl_change ? "TTL change" : write.Find("operation")->text,
                                    " at ", where, " ", write.Find(where)->integer)) +
         Element("td", time);
}

std::string ConflictSection(const RespReply& reply) {
  std::string html;
  for (const RespReply& member : reply.Find("missing")->parts) {
    html +=
        Element("p", absl::StrCat("Node ", member.integer, " did not reply, and may know of more."),
                "warn");
  }
  const std::vector<RespReply>& records = reply.Find("records")->parts;
  if (records.empty()) return html + "<p id=count class=ok>None recorded</p>\n";
  absl::StrAppend(&html, "<p id=count>The latest ", records.size(), " of at least ",
                  reply.Find("conflicts")->integer,
                  ". <code>quorate ns conflicts</code> lists all that are kept.</p>\n",
                  TableHead("conflicts", {"Key", "Lost write", "Time", "Winner", "Time"}, {}));
  for (auto record = records.rbegin(); record != records.rend(); ++record) {
    const RespReply* const late = record->Find("late");
    absl::StrAppend(
        &html, "<tr>", Element("td", absl::CHexEscape(record->Find("key")->text), "name"),
        ConflictWriteCells(*record->Find("loser"), record->Find("refresh")),
        ConflictWriteCells(*record->Find("winner")),
        late == nullptr ? "" : Element("td", "late list: " + late->text, "warn"), "</tr>\n");
  }
  return html + "</tbody></table>\n";
}

}  // namespace

std::string ConflictsPage(const std::string& name, const RespReply& reply) {
  return absl::StrCat(PageHead("Conflicts in " + name), "\n<p><a href=\"../\">Status</a></p>\n",
                      reply.is_error() ? Element("p", reply.text, "bad") : ConflictSection(reply),
                      "</body></html>\n");
}

std::string StatusPage(const NodeContext& node, const StatusView& view) {
  const std::string title =
      absl::StrCat(node.settings.cluster, ": node ", node.view.self().value());
  return absl::StrCat(
      PageHead(title, view.refreshes ? "<meta http-equiv=refresh content=5>" : ""),
      "\n<p id=readiness>", ReadinessText(node),
      "</p>\n<p>Quorate " QUORATE_VERSION ", cluster version ", node.view.cluster_version().value(),
      ". This is one node's view; <code>quorate health</code> asks all members.</p>\n",
      AlarmSection(node), MemberSection(node), LateSection(node), NamespaceSection(node, view),
      "</body></html>\n");
}

}  // namespace quorate
