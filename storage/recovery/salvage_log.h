// storage/recovery/salvage_log.h — reads the logs that several survivors have of one group as if they were one.
//
// Model: the *best* Raft log has the latest entry that is known to be committed, and among those logs the highest last term
//   and index. Another log supplies an entry that the best one has compacted or cannot read, if it has a later entry in common
//   with it or with a committed prefix (the Log Matching property). An origin's entry comes from any log that has it.
// Errors: none after `Open`; an entry that cannot be read is absent.
#pragma once
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "storage/recovery/salvage.h"

namespace quorate {

// The term of an entry, or of the log's start. nullopt: the index is outside the log.
std::optional<Term> TermInLog(const RecoveredGroup& group, Index index);
const Configuration& ConfigurationInLog(const RecoveredGroup& group, Index index);
// "entry 4" or "entries 4 to 7".
std::string NameOfEntries(std::uint64_t first, std::uint64_t last);

// One survivor's logs of one group.
struct SurvivingLog {
  const Survivor* survivor;
  const RecoveredGroup* group;
  Index agrees_to = {};  // with the best log

  std::optional<Entry> Read(Index index) const;
  std::optional<OriginEntry> Read(std::uint32_t era, OriginAt at) const;
  std::optional<Stamp> StampOf(std::uint32_t era, OriginAt at) const;
  const RecoveredOrigin* Find(std::uint32_t era, WriterId origin) const;
};
// Those of the survivors that have the group, which must outlive the result.
std::vector<SurvivingLog> LogsOfGroup(std::span<const Survivor> survivors, GroupId group);

class MergedLog {
 public:
  // `committed`: the entries that states have applied. InvalidArgument if committed entries contradict each other.
  // Requires: `logs` is not empty.
  static absl::StatusOr<MergedLog> Open(std::vector<SurvivingLog> logs,
                                        std::vector<EntryId> committed);

  const std::vector<SurvivingLog>& logs() const { return logs_; }  // the best first
  const RecoveredGroup& best() const { return *logs_.front().group; }
  Index committed() const { return committed_; }
  Index last() const { return last_; }
  Term highest_term() const { return highest_term_; }

  std::optional<Entry> Read(Index index) const;
  std::optional<OriginEntry> Read(std::uint32_t era, OriginAt at) const;
  // The first entry after the given one that is within some log, or else `limit`.
  Index NextKept(Index index, Index limit) const;
  OriginSeq NextKept(std::uint32_t era, OriginAt at, OriginSeq limit) const;
  std::optional<Stamp> StampOf(std::uint32_t era, OriginAt at) const;
  // Whether the survivors have different branches of the origin's log.
  bool HasFork(std::uint32_t era, WriterId origin) const;
  // Adds the requests that the best log has replaced, unless a committed entry proves that they were never acknowledged.
  void ListReplaced(std::vector<std::string>& losses) const;
  // Adds the removed members that were still in an eventual era before `era`: the switch did not wait for them.
  void ListLeftBehind(std::uint32_t era, std::vector<std::string>& losses) const;

 private:
  void FindAgreement(const std::vector<EntryId>& known);

  std::vector<SurvivingLog> logs_;
  Index committed_;
  Index last_;
  Term highest_term_;
};

}  // namespace quorate
