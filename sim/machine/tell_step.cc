#include "sim/machine/tell_step.h"

#include <algorithm>
#include <array>

#include "engine/raft/show.h"
#include "sim/history/reference_history.h"
#include "sim/machine/entry_contents.h"
#include "sim/scenario/script_text.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

std::string WithCommas(std::string text) {
  std::replace(text.begin(), text.end(), ' ', ',');
  return text;
}

std::string TellRequest(const ClientRequest& request) {
  static constexpr std::array kKinds = {"write",     "read",        "stale-read", "open-session",
                                        "catalogue", "switch-mode", "set-quota",  "inspect"};
  const auto kind = static_cast<std::size_t>(request.kind);
  return Cat(" [", Show(request.group), " ", kind < kKinds.size() ? kKinds[kind] : "request", " ",
             request.id.value(), "]");
}

// The fields that several inputs have in common.
template <class One>
std::string CommonFieldsOf(const One& input) {
  std::string text;
  if constexpr (requires { input.peer; }) text += Cat(" n", input.peer.value());
  if constexpr (requires { input.group; }) text += Cat(" ", Show(input.group));
  if constexpr (requires { input.origin; }) text += Cat(" origin=", Render(input.origin));
  if constexpr (requires { input.upto.value(); }) text += Cat(" upto=", input.upto.value());
  if constexpr (requires { input.upto.index; }) text += Cat(" upto=", input.upto.index.value());
  if constexpr (requires { input.at.index; }) text += Cat(" at=", input.at.index.value());
  if constexpr (requires { input.number; }) text += Cat(" chunk=", input.number);
  if constexpr (requires { input.ok; }) text += input.ok ? "" : " failed";
  return text;
}

}  // namespace

std::string TellInput(const Input& input) {
  std::string text =
      NameOf(input) + std::visit([](const auto& one) { return CommonFieldsOf(one); }, input);
  if (const auto* requests = std::get_if<ClientRequests>(&input)) {
    for (const ClientRequest& request : requests->requests) text += TellRequest(request);
  }
  if (const auto* disk = std::get_if<DiskSpace>(&input))
    text += disk->space == Space::kEnough ? " enough" : " short";
  if (const auto* backlog = std::get_if<StateBacklog>(&input))
    text += backlog->is_full ? " full" : " cleared";
  return text;
}

std::string TellGroup(const Replica& replica, const Raft& raft) {
  const RaftLog& log = raft.log();
  std::string text = Cat("  ", Show(raft.group()), " ", NameOf(raft.role()), " term ",
                         raft.term().value(), " last ", log.last().index.value(), "@",
                         log.last().term.value(), " durable ", log.durable().value(), " commit ",
                         raft.commit().value(), " applied ", raft.applied().value());
  const NodeId vote = raft.hard_state().vote;
  if (vote != NodeId()) text += Cat(" vote n", vote.value());
  if (raft.leader() != NodeId() && !raft.leads()) text += Cat(" follows n", raft.leader().value());
  if (log.first() > Index(1)) text += Cat(" first ", log.first().value());
  if (raft.configuration_index() != Index())
    text += Cat(" members ", WithCommas(Render(raft.configuration())));
  if (raft.recovery().may_have_forgotten()) text += " recovering";
  if (raft.recovery().is_waiting()) text += " waiting";
  if (raft.recovery().is_contradicted()) text += " contradicted";
  if (raft.needs_state()) text += " needs snapshot";
  if (raft.asleep()) text += " idle yes";
  const ModeState& mode = raft.mode();
  if (mode.mode != Mode::kStrong || mode.era != 0)
    text += Cat(" mode ", NameOf(mode.mode), " era ", mode.era);
  if (mode.phase != Phase::kSteady) text += Cat(" phase ", NameOf(mode.phase));
  if (const Era* era = replica.era(raft.group())) {
    text += Cat(" holds ", WithCommas(Render(era->logs().have())), " shows ",
                WithCommas(Render(era->logs().merged())));
  }
  return text;
}

void TraceEffects(Trace& trace, NodeId node, const Replica& replica, const Effects& effects) {
  const auto& namespaces = replica.catalogue().namespaces();
  for (const Effect& effect : effects) {
    trace.Say(Cat("n", node.value(), "   -> ", Render(effect)));
    for (const std::string& content : ContentsOf(effect))
      trace.Say(Cat("n", node.value(), "      with ", content));
    const auto* persist = std::get_if<Persist>(&effect);
    if (persist == nullptr) continue;
    for (const LogRecord& record : persist->records) {
      const auto* reset = std::get_if<ResetLog>(&record);
      if (reset == nullptr || reset->start.entry != EntryId{}) continue;
      if (const auto known = namespaces.find(reset->group); known != namespaces.end())
        trace.Say(Cat("name ", Show(reset->group), " ", QuoteJson(known->second.name)));
    }
  }
}

void TraceLeases(Trace& trace, GroupId group, const HistoryState& before,
                 const HistoryState& after) {
  const auto add = [&](std::int64_t id, std::string_view what) {
    trace.Say(Cat("lease ", id, " of ", Show(group), " ", what));
  };
  for (const auto& [id, lease] : after.leases) {
    const auto known = before.leases.find(id);
    if (known == before.leases.end()) {
      add(id, Cat("is granted for ", lease.ttl_ms, " ms"));
    } else if (known->second.serial != lease.serial) {
      add(id, "is renewed");
    }
  }
  for (const auto& [id, lease] : before.leases) {
    if (!after.leases.contains(id)) add(id, "ends");
  }
}

}  // namespace quorate::sim
