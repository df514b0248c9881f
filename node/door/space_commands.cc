// Namespaces: made, dropped, looked at, and switched from one mode to the other.
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "engine/inspection.h"
#include "engine/kv/quota.h"
#include "engine/mode/switch.h"
#include "node/door/answers.h"
#include "node/door/own_commands.h"
#include "node/door/set_words.h"

namespace quorate {
namespace {

std::optional<Mode> ModeOf(std::string_view word) {
  if (Is(word, "STRONG")) return Mode::kStrong;
  if (Is(word, "EVENTUAL")) return Mode::kEventual;
  return std::nullopt;
}

void TellNumber(const Call& call, const CatalogueReply& reply) {
  call.Integer(reply.number.value());
}

// nullopt: the client is told.
std::optional<GroupId> FindSpace(Services& services, const Call& call, std::string_view name) {
  GroupId group;
  if (services.host().replica().catalogue().Find(name, &group) != nullptr) return group;
  call.Error(NoSuchSpaceText(services));
  return std::nullopt;
}

// Whether the mode and epoch may be reported without the engine: a restart cannot take them back.
bool IsModeDurable(const Replica& replica, const Raft* raft) {
  return raft != nullptr && !raft->replays() && raft->acts_since() <= replica.durable_write();
}

// Where nobody leads: what this node knows of it.
std::optional<Inspection> OwnView(const Services& services, GroupId group) {
  const Replica& replica = services.host().replica();
  const Raft* const raft = replica.group(group);
  if (!IsModeDurable(replica, raft) || raft->leader() != NodeId()) return std::nullopt;
  Inspection seen;
  seen.outlook.now = raft->mode();
  seen.outlook.blockers.push_back({GivenUp::kMemberAway, NodeId()});
  seen.figures = replica.Figures(services.now(), group);
  return seen;
}

// Of what is only looked at, a node without a leader tells what it knows itself.
void Inspect(Services& services, const Call& call, GroupId group, bool only_look,
             std::function<void(const Call&, const Inspection&)> then) {
  ClientRequest request;
  request.group = group;
  request.kind = RequestKind::kInspect;
  services.Ask(call, std::move(request),
               [&services, group, only_look, then = std::move(then)](const Call& back,
                                                                     const Outcome& outcome) {
                 if (outcome.kind == OutcomeKind::kDone)
                   return then(back, DecodeInspection(outcome.result.bytes()).value());
                 const std::optional<Inspection> own =
                     only_look ? OwnView(services, group) : std::nullopt;
                 if (own) return then(back, *own);
                 back.Error(RefusalText(services, group, outcome));
               });
}

void WriteBlockers(const std::vector<SwitchBlocker>& blockers, RespWriter& out) {
  out.Array(blockers.size());
  for (const SwitchBlocker& blocker : blockers) {
    out.Map(2);
    out.Bulk("why");
    out.Bulk(NameOf(blocker.why));
    out.Bulk("member");
    out.Integer(blocker.member.value());
  }
}

void WriteFigures(const EraFigures& figures, RespWriter& out) {
  out.Map(3);
  out.Bulk("convergence_lag_ms");
  out.Integer(figures.convergence_lag.ns / 1'000'000);
  out.Bulk("keeps_waste");
  out.Integer(figures.keeps_waste.value());
  out.Bulk("members");
  out.Array(figures.members.size());
  for (const MemberLag& lag : figures.members) {
    out.Map(4);
    out.Bulk("member");
    out.Integer(lag.member.value());
    out.Bulk("reachable");
    out.Integer(lag.reachable ? 1 : 0);
    out.Bulk("lacks_entries");
    out.Integer(static_cast<std::int64_t>(lag.entries));
    out.Bulk("lag_ms");
    out.Integer(lag.time.ns / 1'000'000);
  }
}

void WriteStanding(const Services& services, GroupId group, const Inspection& seen,
                   RespWriter& out) {
  const SwitchOutlook& outlook = seen.outlook;
  out.Map(seen.figures ? 12 : 11);
  out.Bulk("name");
  out.Bulk(NameOfSpace(services, group));
  out.Bulk("id");
  out.Integer(group.value());
  out.Bulk("mode");
  out.Bulk(NameOf(outlook.now.mode));
  out.Bulk("epoch");
  out.Integer(outlook.now.epoch);
  out.Bulk("phase");
  out.Bulk(NameOf(outlook.now.phase));
  out.Bulk("leader");
  out.Integer(seen.leader.value());
  out.Bulk("last_given_up");
  out.Bulk(NameOf(outlook.now.given_up));
  out.Bulk("blockers");
  WriteBlockers(outlook.blockers, out);
  out.Bulk("gives_up_in_ms");
  out.Integer(outlook.gives_up_in ? outlook.gives_up_in->ns / 1'000'000 : -1);
  out.Bulk("pause_round_trips");
  out.Integer(outlook.round_trips);
  out.Bulk("pause_entries_to_fetch");
  out.Integer(static_cast<std::int64_t>(outlook.to_fetch));
  if (!seen.figures) return;
  out.Bulk("replicas");
  WriteFigures(*seen.figures, out);
}

// Ends epoch `epoch` of the namespace, and no other.
void Switch(Services& services, const Call& call, GroupId group, SwitchMode wanted) {
  ClientRequest request;
  request.group = group;
  request.kind = RequestKind::kSwitchMode;
  request.payload = Payload(Encode(wanted));
  services.Ask(
      call, std::move(request), [&services, group](const Call& back, const Outcome& outcome) {
        if (outcome.kind != OutcomeKind::kDone)
          return back.Error(RefusalText(services, group, outcome));
        const SwitchReply reply = DecodeSwitchReply(outcome.result.bytes()).value();
        if (reply.status == SwitchStatus::kOtherEpoch) {
          return back.Error(absl::StrCat("WRONGEPOCH ns=", NameOfSpace(services, group), " epoch=",
                                         reply.now.epoch, " mode=", NameOf(reply.now.mode)));
        }
        back.Simple(reply.status == SwitchStatus::kSwitched ? "OK" : "STARTED");
      });
}

}  // namespace

bool RunSpaceCreate(Services& services, const Call& call, Words words) {
  const std::optional<Mode> mode = ModeOf(words[2]);
  if (!mode) return Done(call, "ERR invalid mode: expected strong or eventual");
  AskCatalogue(services, call, CreateNamespace{std::string(words[1]), *mode}, TellNumber);
  return true;
}

bool RunSpaceDrop(Services& services, const Call& call, Words words) {
  if (const std::optional<GroupId> group = FindSpace(services, call, words[1]))
    AskCatalogue(services, call, DropNamespace{*group}, TellNumber);
  return true;
}

bool RunSpaceList(Services& services, const Call& call, Words) {
  const Replica& replica = services.host().replica();
  call.Reply([&](RespWriter& out) {
    const auto& spaces = replica.catalogue().namespaces();
    out.Array(spaces.size());
    for (const auto& [group, info] : spaces) {
      const Raft* const raft = replica.group(group);
      out.Map(3);
      out.Bulk("id");
      out.Integer(group.value());
      out.Bulk("name");
      out.Bulk(info.name);
      out.Bulk("mode");
      out.Bulk(NameOf(raft == nullptr ? info.mode : raft->mode().mode));
    }
  });
  return true;
}

bool RunSpaceInfo(Services& services, const Call& call, Words words) {
  const std::optional<GroupId> group = FindSpace(services, call, words[1]);
  if (!group) return true;
  Inspect(services, call, *group, true,
          [&services, group](const Call& back, const Inspection& seen) {
            back.Reply([&](RespWriter& out) { WriteStanding(services, *group, seen, out); });
          });
  return true;
}

bool RunSpaceMode(Services& services, const Call& call, Words words) {
  const std::optional<Mode> mode = ModeOf(words[2]);
  if (!mode) return Done(call, "ERR invalid mode: expected strong or eventual");
  bool only_look = false;
  std::optional<std::int64_t> epoch;
  for (std::size_t i = 3; i < words.size(); ++i) {
    if (Is(words[i], "CHECK")) {
      only_look = true;
    } else if (Is(words[i], "EPOCH") && i + 1 < words.size() && ParseInteger(words[i + 1])) {
      epoch = ParseInteger(words[++i]);
      if (!std::in_range<std::uint32_t>(*epoch))
        return Done(call, "ERR EPOCH is out of range: expected a number from 0 to 4294967295");
    } else {
      return Done(call, "ERR syntax error: NS.MODE name strong|eventual [CHECK] [EPOCH n]");
    }
  }
  const std::optional<GroupId> group = FindSpace(services, call, words[1]);
  if (!group) return true;
  Inspect(
      services, call, *group, only_look,
      [&services, group, mode, only_look, epoch](const Call& back, const Inspection& seen) {
        const ModeState& now = seen.outlook.now;
        if (only_look) {
          return back.Reply([&](RespWriter& out) { WriteStanding(services, *group, seen, out); });
        }
        const bool is_there = now.mode == *mode && now.phase == Phase::kSteady;
        if (is_there && (!epoch || *epoch == now.epoch)) return back.Ok();
        const std::uint32_t ends = epoch ? static_cast<std::uint32_t>(*epoch) : now.epoch;
        Switch(services, back, *group, SwitchMode{*mode, ends});
      });
  return true;
}

bool RunSpaceUse(Services& services, const Call& call, Words words) {
  const std::optional<Mode> mode = words.size() == 3 ? ModeOf(words[2]) : std::nullopt;
  if (words.size() > 3 || (words.size() == 3 && !mode))
    return Done(call, "ERR syntax error: NS.USE name [strong | eventual]");
  const std::optional<GroupId> group = FindSpace(services, call, words[1]);
  if (!group) return true;
  const OpenTransaction& transaction = call.client().transaction;
  if (transaction.begun || !transaction.watched.empty())
    return Done(call, "ERR NS.USE is not allowed during MULTI or WATCH");
  const Raft* const raft = services.host().replica().group(*group);
  if (mode && IsModeDurable(services.host().replica(), raft) && raft->mode().mode != *mode) {
    Outcome other;
    other.kind = OutcomeKind::kNotApplied;
    other.refusal = Refusal::kWrongEpoch;
    other.standing = raft->standing();
    return Done(call, RefusalText(services, *group, other));
  }
  call.client().manners.Enter(*group, mode);
  call.Ok();
  return true;
}

// Without figures: what there is, and what may be.
bool RunSpaceQuota(Services& services, const Call& call, Words words) {
  const std::optional<GroupId> group = FindSpace(services, call, words[1]);
  if (!group || RefuseDuringRepair(services, call, *group)) return true;
  const StateMachine* const machine = services.host().machine(*group);
  if (machine == nullptr)
    return Done(call, "NOREPLICA this node has no replica of the namespace; try another node");
  if (words.size() == 2) {
    call.Reply([machine](RespWriter& out) {
      out.Map(4);
      for (const auto& [name, value] :
           {std::pair("rows", machine->size().rows), std::pair("bytes", machine->size().bytes),
            std::pair("most_rows", machine->quota().quota.rows),
            std::pair("most_bytes", machine->quota().quota.bytes)}) {
        out.Bulk(name);
        out.Integer(static_cast<std::int64_t>(value));
      }
    });
    return true;
  }
  const std::optional<std::int64_t> rows =
      words.size() == 4 ? ParseInteger(words[2]) : std::nullopt;
  const std::optional<std::int64_t> bytes =
      words.size() == 4 ? ParseInteger(words[3]) : std::nullopt;
  if (!rows || !bytes || *rows < 0 || *bytes < 0)
    return Done(call, "ERR syntax error: NS.QUOTA name [rows bytes], where 0 means unlimited");
  const SetQuota wanted{{static_cast<std::uint64_t>(*rows), static_cast<std::uint64_t>(*bytes)},
                        machine->quota().change};
  ClientRequest request;
  request.group = *group;
  request.kind = RequestKind::kSetQuota;
  request.payload = Payload(Encode(wanted));
  services.Ask(call, std::move(request),
               [&services, group](const Call& back, const Outcome& outcome) {
                 if (outcome.kind != OutcomeKind::kDone)
                   return back.Error(RefusalText(services, *group, outcome));
                 if (DecodeQuotaReply(outcome.result.bytes()).value().set) return back.Ok();
                 back.Error(
                     "TRYAGAIN CONTENTION: not applied: the quota was changed concurrently; check "
                     "it and retry");
               });
  return true;
}

// Values that lost against others which did not know of them, as this node saw it (setting lost_kept_ms).
bool RunSpaceConflicts(Services& services, const Call& call, Words words) {
  constexpr std::size_t kRows = 100;
  const std::optional<GroupId> group = FindSpace(services, call, words[1]);
  if (!group) return true;
  const StateMachine* const machine = services.host().machine(*group);
  if (machine == nullptr)
    return Done(call, "NOREPLICA this node has no replica of the namespace; try another node");
  const absl::StatusOr<StateMachine::LostPage> page =
      machine->Lost(words.size() == 3 ? words[2] : std::string_view(), kRows);
  if (!page.ok())
    return Done(call, "ERR cannot read the conflicts from this node's state store; check its disk");
  call.Reply([&](RespWriter& out) {
    out.Map(3);
    out.Bulk("conflicts");
    out.Integer(static_cast<std::int64_t>(machine->merge_counts().conflicts));
    out.Bulk("lost");
    out.Array(page->rows.size());
    for (const ReplyRow& row : page->rows) {
      out.Map(2);
      out.Bulk("key");
      out.Bulk(row.key);
      out.Bulk("value");
      out.Bulk(row.value.value_or(""));
    }
    out.Bulk("next");
    if (page->next) {
      out.Bulk(*page->next);
    } else {
      out.Null();
    }
  });
  return true;
}

}  // namespace quorate
