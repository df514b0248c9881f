// engine/service/shown_versions.h — the keys whose versions the transactions of one batch show to their clients.
//
// Model: the writes of a batch share a version. If a client were shown that version of a key and a later transaction
//   wrote the key again, the client's next write on the condition of the version would overwrite a value that it has
//   not seen. So the later transaction gets the next version (`BatchOp`), or else the next batch.
#pragma once
#include "engine/service/key_locks.h"

namespace quorate::service {

class ShownVersions {
 public:
  bool NeedsNewVersion(const Footprint& footprint) const { return !keys_.Allows(footprint); }
  void Add(Footprint footprint) {
    footprint.writes = false;
    keys_.Add(footprint);
  }

 private:
  KeyLocks keys_;
};

}  // namespace quorate::service
