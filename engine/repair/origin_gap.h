// engine/repair/origin_gap.h — a run of unreadable entries in an origin's log, and the proof that a copy belongs there.
//
// Model: a peer may hold another branch of the log, with other entries at the same numbers. A copy is right if its chain digest
//   leads to the *anchor*, a known place at the end of the gap. A gap that is longer than a batch is therefore filled from its
//   end: the place before each proven batch is the next anchor.
// Source: docs/internals/adr/0019-damage-repair.md.
#pragma once
#include <cstdint>
#include <optional>

#include "engine/repair/message.h"

namespace quorate {

struct GapAnchor {
  OriginPlace place;
  std::optional<OriginEntry> entry = {};  // at that place; nullopt: it is the gap's last one

  std::uint64_t last_unreadable() const { return place.seq.value() - (entry ? 1 : 0); }
  // Whether `end` is the place after the gap's last entry.
  bool Confirms(const OriginPlace& end) const;
};

OriginPlace PlaceAfter(const OriginPlace& before, const OriginEntry& entry);
// Of a batch of an origin's entries.
OriginPlace PlaceAfter(const LogBatch& batch);

class OriginGap {
 public:
  OriginGap(std::uint64_t first, GapAnchor anchor);

  const GapAnchor& anchor() const { return anchor_; }
  // The entry to ask for.
  std::uint64_t wanted() const { return wanted_; }
  // Where the last batch that was too short has ended.
  const std::optional<OriginPlace>& peers_end() const { return peers_end_; }

  enum class Proof : std::uint8_t {
    kProven,    // the batch now ends at the former anchor, and is to be written
    kTooShort,  // `wanted` is the entry after it
    kRefuted,
  };
  Proof Prove(LogBatch& batch);

 private:
  std::uint64_t first_;
  std::uint64_t wanted_;
  GapAnchor anchor_;
  std::optional<OriginPlace> peers_end_;
};

}  // namespace quorate
