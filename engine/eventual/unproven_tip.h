// engine/eventual/unproven_tip.h — whether a peer's entries of this node's origin may be of another branch.
//
// Model: a tip can be compared only while its entry is cached, or is the last one. Otherwise the proof is that the peer accepts
//   the next entry, which continues this node's chain digest. A report without tips says just that: after a reconnect, and after
//   it has fetched entries of this origin elsewhere, a peer sends tips in every report until it accepts an entry from this node.
// Source: docs/internals/adr/0020-forked-origins.md.
#pragma once
#include <map>

#include "engine/eventual/forks.h"

namespace quorate {

// `tips` and `have` are the peer's; `log` is this node's log of `origin`.
inline bool EndsAtUnprovenTip(const std::map<OriginId, OriginTip>& tips, const VersionVector& have,
                              OriginId origin, const OriginLog& log) {
  const auto tip = tips.find(origin);
  return tip != tips.end() && tip->second.last.seq >= have.Of(origin) &&
         Forks::Compare(log, tip->second.last) != Forks::Relation::kSame;
}

}  // namespace quorate
