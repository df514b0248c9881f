// engine/replica/catalogue_applier.h — the state machine of the system group.
//
// Model: unlike a namespace's state, the catalogue is applied inside the step, because it decides which groups exist.
//   After a boot it is out of date until the system log is replayed.
// Invariants: `bytes` is the encoding of `catalogue`.
#pragma once
#include "engine/catalogue.h"
#include "engine/raft/raft.h"

namespace quorate {

class CatalogueApplier {
 public:
  struct Result {
    Applied applied;
    bool changed = false;
  };

  // Loads the catalogue at the start of the system log. false: it is corrupt.
  bool Recover(const Raft& system);
  // Replaces the catalogue with that of a snapshot. false: it is corrupt.
  bool Install(const Payload& bytes);
  Result ApplyEntries(const Raft& system, const RaftEvents::CatalogueEntries& batch,
                      const Options& options);
  // Ends the replay once `applied` reaches the end of the log as it was at boot, or as it is now.
  void NoteApplied(const Raft& system, Index applied);

  bool replays() const { return replay_end_ != Index(); }
  const Catalogue& catalogue() const { return catalogue_; }
  const Payload& bytes() const { return bytes_; }

 private:
  Catalogue catalogue_;
  Payload bytes_;
  Index replay_end_;  // 0: the replay has ended
};

}  // namespace quorate
