#include "engine/effect.h"

#include <array>

#include "absl/strings/str_cat.h"
#include "engine/base/match.h"
#include "engine/raft/show.h"

namespace quorate {
namespace {

// " after=n", or nothing if there is no write to wait for.
std::string AfterText(PersistSeq after) {
  return after == PersistSeq() ? std::string() : absl::StrCat(" after=", after.value());
}

std::string StartText(const LogStart& start) {
  return absl::StrCat(Show(start.entry), " generation=", start.generation.value(),
                      " configuration=", start.configuration_index.value(), ":",
                      Render(start.configuration));
}

std::string RecordText(const LogRecord& record) {
  return std::visit(
      Match{
          [](const BootRecord& r) { return absl::StrCat("boot ", r.boot.value()); },
          [](const SetHardState& r) {
            return absl::StrCat(Show(r.group), " term=", r.state.term.value(),
                                " vote=", r.state.vote.value(),
                                r.state.is_recovering ? " recovering" : "");
          },
          [](const TruncateSuffix& r) {
            return absl::StrCat(Show(r.group), " truncate from=", r.from.value());
          },
          [](const AppendEntries& r) {
            std::string out =
                absl::StrCat(Show(r.group), " append ", r.first.value(), "+", r.entries.size());
            for (const Entry& entry : r.entries) {
              absl::StrAppend(&out, " ", NameOf(entry.kind), "/", entry.term.value());
            }
            return out;
          },
          [](const DropPrefix& r) {
            return absl::StrCat(Show(r.group), " drop-prefix ", StartText(r.start));
          },
          [](const ResetLog& r) {
            return absl::StrCat(Show(r.group), " reset ", StartText(r.start));
          },
          [](const AppendOrigin& r) {
            return absl::StrCat(Show(r.group), " era=", r.era, " origin=", Render(r.origin),
                                " append ", r.first.value(), "+", r.entries.size());
          },
          [](const DropOriginPrefix& r) {
            return absl::StrCat(Show(r.group), " era=", r.era, " origin=", Render(r.origin),
                                r.skips ? " skip-to " : " drop-to ", r.upto.seq.value());
          },
          [](const DropGroup& r) { return absl::StrCat(Show(r.group), " drop-group"); },
          [](const SetTimeFloor& r) { return absl::StrCat("time floor ", r.time_ms); },
          [](const MarkRemoved&) { return std::string("removed"); },
          [](const SetPastBoots& r) { return absl::StrCat("past boots ", r.boots.size()); },
          [](const RepairEntries& r) {
            return absl::StrCat(Show(r.group), " repair ", r.first.value(), "+", r.entries.size());
          },
          [](const DeleteOrigin& r) {
            return absl::StrCat("delete g", r.group.value(), " era=", r.era,
                                " origin=", Render(r.origin));
          },
          [](const RepairOrigin& r) {
            return absl::StrCat(Show(r.group), " era=", r.era, " origin=", Render(r.origin),
                                " repair ", r.before.seq.value() + 1, "+", r.entries.size());
          },
          [](const DropEra& r) { return absl::StrCat(Show(r.group), " drop era ", r.era); },
          [](const ActInMode& r) {
            return absl::StrCat(Show(r.group), " acts in the mode of ", r.index.value());
          },
      },
      record);
}

std::string EffectFields(const Effect& effect) {
  return std::visit(
      Match{
          [](const Persist& e) {
            std::string out = absl::StrCat(" #", e.seq.value());
            for (const LogRecord& record : e.records)
              absl::StrAppend(&out, " {", RecordText(record), "}");
            return out;
          },
          [](const Send& e) {
            return absl::StrCat(" to=", e.to.value(), AfterText(e.after), " ", Render(e.message));
          },
          [](const Apply& e) {
            return absl::StrCat(" ", Show(e.group), " ", e.first.value(), "+", e.entries.size(),
                                " generation=", e.generation.value(), AfterText(e.after));
          },
          [](const RunQuery& e) {
            std::string out =
                absl::StrCat(" ", Show(e.group), " id=", e.id.value(),
                             " after_applied=", e.after_applied.value(), " requests=");
            for (std::size_t i = 0; i < e.items.size(); ++i) {
              absl::StrAppend(&out, i == 0 ? "" : ",", e.items[i].request.value());
            }
            return out;
          },
          [](const Reply& e) {
            return absl::StrCat(" request=", e.request.value(), AfterText(e.after), " ",
                                NameOf(e.outcome.kind), " ", NameOf(e.outcome.refusal),
                                " serial=", e.outcome.serial.value(),
                                " bytes=", e.outcome.result.size());
          },
          [](const ReadLog& e) {
            return absl::StrCat(" ", Show(e.group), " id=", e.id.value(), " ", e.first.value(),
                                "..", e.last.value(), " max_bytes=", e.max_bytes);
          },
          [](const OpenSnapshot& e) {
            return absl::StrCat(" ", Show(e.group), " id=", e.id.value());
          },
          [](const ReadChunk& e) {
            return absl::StrCat(" ", Show(e.group), " id=", e.id.value(), " chunk=", e.number);
          },
          [](const CloseSnapshot& e) { return absl::StrCat(" ", Show(e.group)); },
          [](const InstallChunk& e) {
            return absl::StrCat(" ", Show(e.group), " id=", e.id.value(),
                                " generation=", e.generation.value(), " of=", Show(e.entry),
                                " chunk=", e.number, e.last ? " last" : "",
                                " bytes=", e.rows.size());
          },
          [](const FlushMap& e) { return absl::StrCat(" id=", e.id.value()); },
          [](const SwitchGeneration& e) {
            return absl::StrCat(" ", Show(e.group), " generation=", e.generation.value(),
                                AfterText(e.after));
          },
          [](const DropGeneration& e) {
            return absl::StrCat(" ", Show(e.group), " generation=", e.generation.value());
          },
          [](const Prepare& e) {
            return absl::StrCat(" ", Show(e.group), " era=", e.version.era,
                                " stamp=", e.version.ord);
          },
          [](const MergeEntries& e) {
            return absl::StrCat(" ", Show(e.group), " era=", e.era, " origin=", Render(e.origin),
                                " ", e.first.value(), "+", e.entries.size(), AfterText(e.after));
          },
          [](const ReadOrigin& e) {
            return absl::StrCat(" ", Show(e.group), " id=", e.id.value(), " era=", e.era,
                                " origin=", Render(e.origin), " ", e.first.value(), "..",
                                e.last.value(), " max_bytes=", e.max_bytes);
          },
          [](const RebuildStep& e) {
            constexpr std::array kNames = {"read",    "begin",  "copy",  "target",
                                           "fill",    "replay", "merge", "verify",
                                           "discard", "take",   "rewind"};
            static_assert(kNames.size() == std::variant_size_v<rebuild::Operation>);
            return absl::StrCat(" ", Show(e.group), " id=", e.id.value(),
                                " generation=", e.generation.value(), " ",
                                kNames[e.operation.index()]);
          },
          [](const FindWaste& e) {
            return absl::StrCat(" ", Show(e.group), " era=", e.era, " upto=", e.upto.value(),
                                " most=", e.most);
          },
          [](const Stop& e) { return absl::StrCat(" ", NameOf(e.reason)); },
      },
      effect);
}

}  // namespace

const char* NameOf(OutcomeKind kind) {
  switch (kind) {
    case OutcomeKind::kDone:
      return "done";
    case OutcomeKind::kNotApplied:
      return "not-applied";
    case OutcomeKind::kUnknown:
      return "unknown";
  }
  UNREACHABLE("outcome kind");
}

const char* NameOf(Refusal refusal) {
  switch (refusal) {
    case Refusal::kNone:
      return "none";
    case Refusal::kNoLeader:
      return "no-leader";
    case Refusal::kTimeout:
      return "timeout";
    case Refusal::kBusy:
      return "busy";
    case Refusal::kNoSpace:
      return "no-space";
    case Refusal::kTooBig:
      return "too-big";
    case Refusal::kNoSuchNamespace:
      return "no-such-namespace";
    case Refusal::kMalformed:
      return "malformed";
    case Refusal::kStopped:
      return "stopped";
    case Refusal::kWrongMode:
      return "wrong-mode";
    case Refusal::kLoading:
      return "loading";
    case Refusal::kClockSkewed:
      return "clock-skewed";
    case Refusal::kTooFew:
      return "too-few-replicas";
    case Refusal::kNoReplica:
      return "no-replica";
    case Refusal::kWrongEpoch:
      return "wrong-epoch";
    case Refusal::kSwitching:
      return "switching";
    case Refusal::kOverQuota:
      return "over-quota";
    case Refusal::kRemoved:
      return "removed";
    case Refusal::kNeedsQuorum:
      return "needs-quorum";
    case Refusal::kFallbackFull:
      return "fallback-full";
    case Refusal::kLatePending:
      return "late-pending";
    case Refusal::kQuorumAtRisk:
      return "quorum-at-risk";
    case Refusal::kBehind:
      return "behind";
  }
  UNREACHABLE("refusal");
}

const char* NameOf(StopReason reason) {
  switch (reason) {
    case StopReason::kForked:
      return "origin-forked";
    case StopReason::kDataLoss:
      return "data-loss";
    case StopReason::kStorageFailed:
      return "storage-failed";
  }
  UNREACHABLE("stop reason");
}

const char* NameOf(const Input& input) {
  return std::visit(Match{
                        [](const LinkUp&) { return "LinkUp"; },
                        [](const LinkDown&) { return "LinkDown"; },
                        [](const OldDisk&) { return "OldDisk"; },
                        [](const ClearContradictions&) { return "ClearContradictions"; },
                        [](const FrameReceived&) { return "FrameReceived"; },
                        [](const Wakeup&) { return "Wakeup"; },
                        [](const Persisted&) { return "Persisted"; },
                        [](const PersistFailed&) { return "PersistFailed"; },
                        [](const DiskSpace&) { return "DiskSpace"; },
                        [](const StateBacklog&) { return "StateBacklog"; },
                        [](const LogDamaged&) { return "LogDamaged"; },
                        [](const StateDamaged&) { return "StateDamaged"; },
                        [](const LogRead&) { return "LogRead"; },
                        [](const OriginRead&) { return "OriginRead"; },
                        [](const Applied&) { return "Applied"; },
                        [](const Answered&) { return "Answered"; },
                        [](const Prepared&) { return "Prepared"; },
                        [](const RebuildStepDone&) { return "RebuildStepDone"; },
                        [](const WasteFound&) { return "WasteFound"; },
                        [](const Merged&) { return "Merged"; },
                        [](const SnapshotOpened&) { return "SnapshotOpened"; },
                        [](const ChunkRead&) { return "ChunkRead"; },
                        [](const ChunkInstalled&) { return "ChunkInstalled"; },
                        [](const MapFlushed&) { return "MapFlushed"; },
                        [](const GenerationSwitched&) { return "GenerationSwitched"; },
                        [](const ClientRequests&) { return "ClientRequests"; },
                        [](const TransferLeadership&) { return "TransferLeadership"; },
                        [](const ChangeConfiguration&) { return "ChangeConfiguration"; },
                    },
                    input);
}

const char* NameOf(const Effect& effect) {
  return std::visit(Match{
                        [](const Persist&) { return "Persist"; },
                        [](const Send&) { return "Send"; },
                        [](const Apply&) { return "Apply"; },
                        [](const RunQuery&) { return "RunQuery"; },
                        [](const Reply&) { return "Reply"; },
                        [](const ReadLog&) { return "ReadLog"; },
                        [](const OpenSnapshot&) { return "OpenSnapshot"; },
                        [](const ReadChunk&) { return "ReadChunk"; },
                        [](const CloseSnapshot&) { return "CloseSnapshot"; },
                        [](const InstallChunk&) { return "InstallChunk"; },
                        [](const FlushMap&) { return "FlushMap"; },
                        [](const SwitchGeneration&) { return "SwitchGeneration"; },
                        [](const DropGeneration&) { return "DropGeneration"; },
                        [](const Prepare&) { return "Prepare"; },
                        [](const MergeEntries&) { return "MergeEntries"; },
                        [](const ReadOrigin&) { return "ReadOrigin"; },
                        [](const RebuildStep&) { return "RebuildStep"; },
                        [](const FindWaste&) { return "FindWaste"; },
                        [](const Stop&) { return "Stop"; },
                    },
                    effect);
}

std::string Render(const Effect& effect) {
  return absl::StrCat(NameOf(effect), EffectFields(effect));
}

}  // namespace quorate
