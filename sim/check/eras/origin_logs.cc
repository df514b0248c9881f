#include "sim/check/eras/origin_logs.h"

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "sim/check/eras_show.h"

namespace quorate::sim {
namespace {

bool IsCopyOf(const CreatedEntry* created, const OriginEntry& entry) {
  return created != nullptr && created->stamp == entry.stamp &&
         created->payload.digest() == entry.payload.digest();
}

// An older write can arrive after the later write of its key has expired, and must still lose.
void MarkWritesBehindExpiredRows(const EraReplica& replica, OriginAt dot, const OriginEntry& entry,
                                 WallTime time) {
  const CreatedEntries& entries = replica.era.entries;
  EventualWrites writes;
  if (!entries.has_expiry || !DecodeWrites(entry.payload.bytes(), writes)) return;
  const Version version{replica.id.era, entry.stamp.value(), dot.origin.origin.value()};
  const std::uint64_t time_ms = MillisOf(time);
  for (const EventualWrite& write : writes) {
    const auto of_key = entries.writes.find(std::string(write.key));
    if (of_key == entries.writes.end()) continue;
    for (const CreatedWrite& other : of_key->second) {
      const bool has_expired = other.expiry_ms != 0 && other.expiry_ms <= time_ms;
      if (has_expired && other.version > version &&
          replica.disk.written.at(replica.id).Holds(other.dot))
        ReachMark("expiry.old_write_found_it_over");
    }
  }
}

}  // namespace

void OriginLogCheck::OnClusterTime(NodeId node, WallTime time, MonoTime now) {
  Clock& clock = clocks_[node];
  const Duration offset{time.ns - now.ns};
  // A time that was agreed on in this step may not have been in force when an entry arrived.
  clock.time = offset == clock.offset ? std::optional(time) : std::nullopt;
  clock.offset = offset;
}

void OriginLogCheck::CheckAppend(const EraReplica& replica, const AppendOrigin& append,
                                 OriginSeq end) {
  verdicts_.Expect(Check::kOneDot, append.first == Next(end), [&] {
    return absl::StrCat(replica.Prefix(), "writes ", Show({append.origin, append.first}), " after ",
                        end.value());
  });
}

void OriginLogCheck::CheckNewEntry(const EraReplica& replica, OriginAt dot,
                                   const OriginEntry& entry) {
  const NodeId creator = replica.era.entries.creators.at(dot.origin);
  const std::vector<CreatedEntry>& log = replica.era.entries.logs.at(dot.origin);
  verdicts_.Expect(Check::kOneDot, creator == replica.node, [&] {
    return absl::StrCat(replica.Prefix(), "creates ", Show(dot), ", whose entries n",
                        creator.value(), " creates");
  });
  verdicts_.Expect(Check::kOneDot, log.empty() || entry.stamp > log.back().stamp, [&] {
    return absl::StrCat(replica.Prefix(), "timestamps ", Show(dot), " ", entry.stamp.value(),
                        " after ", log.back().stamp.value());
  });
}

EventualWrites OriginLogCheck::CheckAndDecode(OriginAt dot, const OriginEntry& entry) {
  EventualWrites writes;
  verdicts_.Expect(Check::kOneDot, DecodeWrites(entry.payload.bytes(), writes),
                   [&] { return Show(dot) + " cannot be read"; });
  return writes;
}

void OriginLogCheck::CheckNewWrite(const EraReplica& replica, std::string_view key,
                                   const CreatedWrite& write,
                                   const std::vector<CreatedWrite>& earlier) {
  // A restored node may have forgotten the writes of its earlier boots.
  const bool is_restored = replica.era.WasRestored(replica.node);
  const WriterId writer = write.dot.origin;
  const auto previous = std::find_if(earlier.rbegin(), earlier.rend(), [&](const auto& other) {
    return is_restored ? other.dot.origin == writer : other.dot.origin.origin == writer.origin;
  });
  const bool sees = previous == earlier.rend() || replica.era.Sees(write, *previous);
  verdicts_.Expect(Check::kOneDot, sees, [&] {
    return absl::StrCat(Show(write.dot), " does not see ", Show(previous->dot), " at ",
                        std::string(key));
  });
}

void OriginLogCheck::CheckCopy(const EraReplica& replica, OriginAt dot, const OriginEntry& entry) {
  const RecordedEra& era = replica.era;
  const CreatedEntry* const created = era.entries.Find(dot);
  verdicts_.Expect(Check::kOneDot, IsCopyOf(created, entry), [&] {
    return absl::StrCat(replica.Prefix(), "writes a different ", Show(dot),
                        " from the one that was created");
  });
  const std::optional<WallTime> time = clocks_[replica.node].time;
  const bool is_ahead = time && !era.named_by_cuts.Holds(dot) &&
                        DateOf(entry.stamp) > WallTime{time->ns + clock_bound_.ns};
  verdicts_.Expect(Check::kOfItsTime, !is_ahead, [&] {
    return absl::StrCat(replica.Prefix(), "accepts ", Show(dot), ", timestamped ",
                        (DateOf(entry.stamp).ns - time->ns) / 1'000'000,
                        "ms ahead of its cluster time");
  });
  if (time) MarkWritesBehindExpiredRows(replica, dot, entry, *time);
  if (created != nullptr && era.entries.creators.at(dot.origin) == replica.node)
    ReachMark("fork.branch_adopted");
}

void OriginLogCheck::CheckRepair(const EraReplica& replica, const RepairOrigin& repair) {
  if (replica.era.is_dropped) return;
  OriginAt dot{repair.origin, repair.before.seq};
  for (const OriginEntry& entry : repair.entries) {
    dot.seq = Next(dot.seq);
    const bool is_same = IsCopyOf(replica.era.entries.Find(dot), entry);
    verdicts_.Expect(Check::kRepairRestoresEntry, is_same, [&] {
      return absl::StrCat(replica.Prefix(), "repairs ", Show(dot), " with a different entry");
    });
  }
}

void OriginLogCheck::CheckSkip(const EraReplica& replica, const DropOriginPrefix& skip) {
  OriginDisk& disk = replica.disk;
  const OriginAt last{skip.origin, skip.upto.seq};
  const CreatedEntry* const created = replica.era.entries.Find(last);
  const bool is_valid = created != nullptr && created->stamp == skip.upto.stamp &&
                        !disk.own_logs.contains({replica.id, last.origin}) &&
                        disk.log_ends[replica.id][last.origin] < last.seq;
  verdicts_.Expect(Check::kOneDot, replica.era.is_dropped || is_valid, [&] {
    return absl::StrCat(replica.Prefix(), "resumes after ", Show(last), ", having ",
                        Render(disk.written[replica.id]));
  });
}

void OriginLogCheck::CheckStartBeyondEnd(const EraReplica& replica, OriginAt last) {
  const bool is_valid = replica.era.is_dropped || replica.disk.written[replica.id].Holds(last);
  verdicts_.Expect(Check::kOnlySealedLogGoes, is_valid, [&] {
    return replica.Prefix() + "continues a log after " + Show(last) + ", which its state lacks";
  });
}

void OriginLogCheck::CheckDelete(const EraReplica& replica, OriginAt last) {
  const bool is_valid = replica.era.is_dropped || replica.era.coverage.sealed().Holds(last);
  verdicts_.Expect(Check::kOnlySealedLogGoes, is_valid, [&] {
    return replica.Prefix() + "deletes a log up to " + Show(last) + ", which is not sealed";
  });
}

}  // namespace quorate::sim
