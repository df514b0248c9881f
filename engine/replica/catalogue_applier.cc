#include "engine/replica/catalogue_applier.h"

#include <algorithm>
#include <utility>

namespace quorate {

bool CatalogueApplier::Recover(const Raft& system) {
  if (!Install(system.log().start().catalogue)) return false;
  replay_end_ = system.log().last().index;
  return true;
}

bool CatalogueApplier::Install(const Payload& bytes) {
  absl::StatusOr<Catalogue> catalogue = Catalogue::Decode(bytes.bytes());
  if (!catalogue.ok()) return false;
  catalogue_ = *std::move(catalogue);
  bytes_ = bytes;
  return true;
}

CatalogueApplier::Result CatalogueApplier::ApplyEntries(const Raft& system,
                                                        const RaftEvents::CatalogueEntries& batch,
                                                        const Options& options) {
  Applied applied{.group = kSystemGroup,
                  .generation = system.log().start().generation,
                  .upto = {},
                  .results = {}};
  Index at = batch.first;
  bool changed = false;
  for (const Entry& entry : batch.entries) {
    applied.upto = {at, entry.term};
    if (entry.kind == EntryKind::kCommand) {
      const Catalogue::Applied done = catalogue_.ApplyEntry(
          at, entry.payload.bytes(), system.ConfigurationAt(at).configuration, options.kv);
      changed = true;
      applied.results.push_back({at, done.took_effect, Payload(EncodeCatalogueReply(done.reply))});
    } else if (entry.kind == EntryKind::kClusterVersion) {
      catalogue_.RaiseVersion(entry.payload.bytes());
      changed = true;
    } else if (entry.kind == EntryKind::kRetireOrigin) {
      catalogue_.RetireOrigin(entry.payload.bytes());
      changed = true;
    } else if (entry.kind == EntryKind::kOpenSession) {
      applied.results.push_back({at, at, Payload()});
    }
    at = Next(at);
  }
  if (changed) bytes_ = Payload(catalogue_.Encode());
  return {std::move(applied), changed};
}

void CatalogueApplier::NoteApplied(const Raft& system, Index applied) {
  if (applied >= std::min(replay_end_, system.log().last().index)) replay_end_ = Index();
}

}  // namespace quorate
