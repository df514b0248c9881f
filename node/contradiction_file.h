// node/contradiction_file.h — keeps a contradiction (engine/raft/recovery.h) across restarts, until the operator deletes the file.
//
// Model: DATA/CONTRADICTED has a line for each contradicted group: its ID, and then its name for the reader. A file without any
//   such line stands for all groups.
// Errors: a failed write is repeated every second. Threads: one; `worker` touches the file.
#pragma once
#include <cstdint>
#include <set>
#include <string>

#include "engine/replica.h"
#include "node/background_worker.h"
#include "node/journal.h"

namespace quorate {

// Sets `is_contradicted` in the groups that the file names.
absl::Status ReadContradictions(const std::string& data, Recovered& recovered);

class ContradictionFile {
 public:
  // The references must outlive it.
  ContradictionFile(const std::string& data, const Recovered& recovered, Journal& journal,
                    BackgroundWorker& worker);

  // Once in each iteration of the event loop. Returns whether the operator has deleted the file.
  bool Follow(const Replica& replica, MonoTime now);

 private:
  void NoteNewGroups(const Replica& replica);
  void Write(const Replica& replica);
  void LookForDeletion();

  const std::string path_;
  Journal& journal_;
  BackgroundWorker& worker_;
  std::set<GroupId> groups_;
  std::set<GroupId> written_;
  std::uint64_t drops_ = 0;  // each contradiction counts as a dropped message
  MonoTime due_at_;
  bool is_busy_ = false;  // the worker has a job
  bool is_deleted_ = false;
};

}  // namespace quorate
