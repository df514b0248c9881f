#include "engine/raft/message.h"

#include "absl/strings/str_cat.h"
#include "engine/base/match.h"
#include "engine/raft/show.h"

namespace quorate {
namespace {

std::string PositionText(const LogPosition& at) {
  if (at.origin == WriterId()) return absl::StrCat(" entry=", at.number, "/", at.term.value());
  return absl::StrCat(" era=", at.era, " origin=", Render(at.origin), " entry=", at.number);
}

const char* VerdictText(RepairVerdict verdict) {
  switch (verdict) {
    case RepairVerdict::kEntries:
      return "entries";
    case RepairVerdict::kInState:
      return "in-state";
    case RepairVerdict::kDamaged:
      return "damaged";
    case RepairVerdict::kAbsent:
      return "absent";
  }
  UNREACHABLE("repair verdict");
}

std::string Show(const SnapshotName& name) {
  return absl::StrCat(Show(name.entry), "@g", name.generation.value(), "b", name.boot.value());
}

const char* NameOf(VoteKind kind) {
  switch (kind) {
    case VoteKind::kPreVote:
      return "pre";
    case VoteKind::kVote:
      return "vote";
    case VoteKind::kSurvivorVote:
      return "survivor";
    case VoteKind::kTransferVote:
      return "transfer";
  }
  return "unknown";
}

const char* NameOf(AppendVerdict verdict) {
  switch (verdict) {
    case AppendVerdict::kAccepted:
      return "accepted";
    case AppendVerdict::kMismatch:
      return "mismatch";
    case AppendVerdict::kStaleTerm:
      return "stale-term";
    case AppendVerdict::kNoSpace:
      return "no-space";
  }
  return "unknown";
}

const char* NameOf(SnapshotVerdict verdict) {
  switch (verdict) {
    case SnapshotVerdict::kWants:
      return "wants";
    case SnapshotVerdict::kHolds:
      return "holds";
    case SnapshotVerdict::kStaleTerm:
      return "stale-term";
    case SnapshotVerdict::kNoSpace:
      return "no-space";
    case SnapshotVerdict::kNeeds:
    case SnapshotVerdict::kNeedsAfterLoss:
      return "needs";
    case SnapshotVerdict::kTooOld:
      return "too-old";
  }
  return "unknown";
}

const char* NameOf(ForwardVerdict verdict) {
  switch (verdict) {
    case ForwardVerdict::kApplied:
      return "applied";
    case ForwardVerdict::kNotLeader:
      return "not-leader";
    case ForwardVerdict::kBusy:
      return "busy";
    case ForwardVerdict::kNoSpace:
      return "no-space";
  }
  return "unknown";
}

std::string Show(const EraMessage& message) {
  return std::visit(Match{
                        [](const EraEntries& m) {
                          return absl::StrCat(" entries of=", Render(m.origin), " ",
                                              m.before.seq.value() + 1, "+", m.entries.size(),
                                              m.oldest ? " oldest" : "");
                        },
                        [](const EraHave& m) {
                          return absl::StrCat(" have=", Render(m.have), m.gap ? " gap" : "",
                                              m.is_provisional ? " provisional" : "",
                                              " round=", m.round, " members=", m.members);
                        },
                        [](const EraPull& m) { return absl::StrCat(" pull=", Render(m.have)); },
                        [](const EraAsk& m) { return absl::StrCat(" ask=", m.round); },
                        [](const EraEnded&) { return std::string(" ended"); },
                    },
                    message);
}

std::string TermOf(Term term) { return absl::StrCat(" t", term.value()); }
std::string TermOfReply(const auto& reply) {
  return TermOf(reply.term) + (reply.is_recovering ? " recovering" : "") +
         (reply.is_waiting ? " waiting" : "");
}

std::string Fields(const Message& message) {
  return std::visit(
      Match{
          [](const VoteRequest& m) {
            return absl::StrCat(TermOf(m.term), " ", NameOf(m.kind), " for=", m.proposed.value(),
                                " campaign=", m.campaign.value(), " last=", Show(m.last));
          },
          [](const VoteReply& m) {
            return absl::StrCat(
                TermOfReply(m), " ", NameOf(m.kind), " for=", m.proposed.value(),
                " campaign=", m.campaign.value(),
                m.granted ? " granted" : " refused:", m.granted ? "" : NameOf(m.reason));
          },
          [](const AppendRequest& m) {
            std::string out =
                absl::StrCat(TermOf(m.term), " prev=", Show(m.prev), " commit=", m.commit.value(),
                             " entries=", m.entries.size());
            if (!m.entries.empty()) {
              absl::StrAppend(&out, " terms=", m.entries.front().term.value(), "..",
                              m.entries.back().term.value());
            }
            return out;
          },
          [](const AppendReply& m) {
            std::string out = absl::StrCat(TermOfReply(m), " ", NameOf(m.verdict));
            if (m.verdict == AppendVerdict::kAccepted) {
              absl::StrAppend(&out, " match=", m.match.value());
            }
            if (m.verdict == AppendVerdict::kMismatch) {
              absl::StrAppend(&out, " prev=", m.prev.value(), " hint=", Show(m.hint));
            }
            return out;
          },
          [](const CommitNotice& m) {
            return absl::StrCat(TermOf(m.term), " entry=", Show(m.entry));
          },
          [](const Heartbeat& m) {
            std::string out;
            for (const HeartbeatItem& item : m.items) {
              absl::StrAppend(&out, " [", Show(item.group), TermOf(item.term),
                              " read=", item.counter.value(), " commit=", Show(item.commit),
                              item.ends_recovery ? " ends-recovery" : "",
                              item.sleeps ? " sleeps]" : "]");
            }
            if (m.asleep != 0) absl::StrAppend(&out, " asleep=", absl::Hex(m.asleep));
            return out;
          },
          [](const HeartbeatReply& m) {
            std::string out;
            for (const HeartbeatReplyItem& item : m.items) {
              absl::StrAppend(&out, " [", Show(item.group), TermOfReply(item),
                              " read=", item.counter.value(), item.follows ? " follows" : " not",
                              item.rests ? " rests]" : "]");
            }
            if (m.asleep != 0)
              absl::StrAppend(&out, " asleep=", absl::Hex(m.asleep), m.agrees ? "" : " not");
            return out;
          },
          [](const SnapshotChunk& m) {
            return absl::StrCat(TermOf(m.term), " of=", Show(m.name), " chunk=", m.number,
                                m.last ? " last" : "", " bytes=", m.rows.size(),
                                " configuration=", m.configuration_index.value(), ":",
                                Render(m.configuration));
          },
          [](const SnapshotReply& m) {
            return absl::StrCat(TermOf(m.term), " of=", Show(m.name), " ", NameOf(m.verdict),
                                " next=", m.next, " match=", m.match.value());
          },
          [](const TimeoutNow& m) { return TermOf(m.term); },
          [](const ReadIndexRequest& m) { return absl::StrCat(TermOf(m.term), " id=", m.id); },
          [](const ReadIndexReply& m) {
            return absl::StrCat(
                TermOf(m.term), " id=", m.id,
                m.confirmed ? " confirmed index=" : " refused index=", m.index.value());
          },
          [](const Forward& m) {
            std::string out = TermOf(m.term);
            for (const ForwardedRequest& request : m.requests) {
              absl::StrAppend(&out, " [", request.id.value(), " ", NameOf(request.kind), " ",
                              request.payload.size(), "B]");
            }
            return out;
          },
          [](const ForwardReply& m) {
            std::string out = TermOf(m.term);
            for (const ForwardedOutcome& outcome : m.outcomes) {
              absl::StrAppend(&out, " [", outcome.id.value(), " ", NameOf(outcome.verdict),
                              " index=", outcome.index.value(), "]");
            }
            return out;
          },
          [](const EraGossip& m) { return absl::StrCat(" era=", m.era, Show(m.message)); },
          [](const ClockNotice& m) { return absl::StrCat(" wall=", m.wall.ns); },
          [](const ConflictsRequest& m) { return absl::StrCat(" id=", m.id.value()); },
          [](const ConflictsReply& m) { return absl::StrCat(" id=", m.id.value()); },
          [](const InspectRequest& m) { return absl::StrCat(" id=", m.id.value()); },
          [](const InspectReply& m) {
            return absl::StrCat(" id=", m.id.value(), m.inspection.empty() ? " not-leader" : "");
          },
          [](const VersionNotice& m) { return absl::StrCat(" supports=", m.supported.value()); },
          [](const TransferRequest& m) { return absl::StrCat(" to=", m.target.value()); },
          [](const AdapterNotice& m) { return absl::StrCat(" bytes=", m.bytes.size()); },
          [](const DiskNotice& m) {
            return absl::StrCat(" ", NameOf(m.condition), " sync_ns=", m.sync_time.ns);
          },
          [](const RemovalNotice& m) { return absl::StrCat(" namespaces=", m.held.size()); },
          [](const RepairRequest& m) { return PositionText(m.wanted); },
          [](const OriginRequest& m) { return absl::StrCat(" origin=", m.retired.value()); },
          [](const RowsRequest& m) {
            return absl::StrCat(" id=", m.id, m.range.empty() ? " meta" : " rows");
          },
          [](const RowsReply& m) {
            return absl::StrCat(" id=", m.id, m.status == StateStatus::kInUse ? "" : " lost",
                                " bytes=", m.bytes.size());
          },
          [](const RepairReply& m) {
            return absl::StrCat(PositionText(m.wanted), " ", VerdictText(m.verdict), " +",
                                m.batch.size());
          },
          [](const DigestReport& m) {
            return absl::StrCat(" at=", m.index.value(), " digest=", absl::Hex(m.digest.value),
                                " witness=", m.witness.value(), m.wants_reply ? " asks" : "");
          },
      },
      message);
}

}  // namespace

const char* NameOf(DiskCondition condition) {
  switch (condition) {
    case DiskCondition::kHealthy:
      return "healthy";
    case DiskCondition::kRecovered:
      return "recovered";
    case DiskCondition::kSlow:
      return "slow";
    case DiskCondition::kStalled:
      return "stalled";
  }
  UNREACHABLE("disk condition");
}

const char* NameOf(const Message& message) {
  return std::visit(Match{
                        [](const VoteRequest&) { return "VoteRequest"; },
                        [](const VoteReply&) { return "VoteReply"; },
                        [](const AppendRequest&) { return "AppendRequest"; },
                        [](const AppendReply&) { return "AppendReply"; },
                        [](const CommitNotice&) { return "CommitNotice"; },
                        [](const Heartbeat&) { return "Heartbeat"; },
                        [](const HeartbeatReply&) { return "HeartbeatReply"; },
                        [](const SnapshotChunk&) { return "SnapshotChunk"; },
                        [](const SnapshotReply&) { return "SnapshotReply"; },
                        [](const TimeoutNow&) { return "TimeoutNow"; },
                        [](const ReadIndexRequest&) { return "ReadIndexRequest"; },
                        [](const ReadIndexReply&) { return "ReadIndexReply"; },
                        [](const Forward&) { return "Forward"; },
                        [](const ForwardReply&) { return "ForwardReply"; },
                        [](const EraGossip&) { return "EraGossip"; },
                        [](const ClockNotice&) { return "ClockNotice"; },
                        [](const ConflictsRequest&) { return "ConflictsRequest"; },
                        [](const ConflictsReply&) { return "ConflictsReply"; },
                        [](const InspectRequest&) { return "InspectRequest"; },
                        [](const InspectReply&) { return "InspectReply"; },
                        [](const VersionNotice&) { return "VersionNotice"; },
                        [](const TransferRequest&) { return "TransferRequest"; },
                        [](const AdapterNotice&) { return "AdapterNotice"; },
                        [](const DigestReport&) { return "DigestReport"; },
                        [](const DiskNotice&) { return "DiskNotice"; },
                        [](const RemovalNotice&) { return "RemovalNotice"; },
                        [](const RepairRequest&) { return "RepairRequest"; },
                        [](const RepairReply&) { return "RepairReply"; },
                        [](const OriginRequest&) { return "OriginRequest"; },
                        [](const RowsRequest&) { return "RowsRequest"; },
                        [](const RowsReply&) { return "RowsReply"; },
                    },
                    message);
}

std::string Render(const PeerMessage& message) {
  return absl::StrCat(Show(message.group), " ", NameOf(message.message), Fields(message.message));
}

}  // namespace quorate
