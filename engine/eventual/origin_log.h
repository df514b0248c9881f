// engine/eventual/origin_log.h — what a replica holds of one origin's entries in an era.
//
// Model: entries (dropped, last], in order and without a gap. Each is *written* when it is appended, *durable* once
//   the write that holds it was reported so, and *merged* once the map has it. The chain digest of every entry that
//   is kept is known, so that a log that forked is seen where it forked. The last entries stay in memory, always
//   those that are not durable, and those that are about to be merged; older ones are read through the log port.
//   A log may skip entries that nobody keeps any more: then it lacks some, until the map is one that stands for them.
// Invariants: merged <= durable <= last, and dropped <= merged but where it lacks some; stamps ascend strictly.
// Units: sequence numbers. Errors: wrong calls are assertions; what a peer sent is looked at by `Look`.
// Source: op-based replication with per-origin logs; durability by write number as in raft/log.h.
#pragma once
#include <deque>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "engine/eventual/entry.h"
#include "engine/eventual/log_ends.h"
#include "engine/log_sizes.h"

namespace quorate {

class OriginLog {
 public:
  OriginLog() = default;
  // As found at boot: everything durable. Requires: dropped <= last, merged <= last.
  OriginLog(OriginPlace dropped, OriginPlace last, OriginSeq merged);

  const OriginPlace& dropped() const { return dropped_; }
  const OriginPlace& last() const { return last_; }
  OriginSeq durable() const { return durable_; }
  OriginSeq merged() const { return merged_; }
  // Entries that neither the log nor the map holds.
  bool lacks() const { return merged_ < dropped_.seq; }
  // It lacks entries that this node has never held, as opposed to those of a state that it has lost.
  bool has_skipped() const { return has_skipped_; }
  void MarkSkipped() { has_skipped_ = lacks(); }

  // What entries `first`, `first` + 1, … that follow `before` are to this log.
  enum class Fit : std::uint8_t {
    kNext,       // some of them are new: those from last + 1 on
    kKnown,      // all of them are here
    kGap,        // they begin behind last + 1
    kForked,     // another log of this origin: damage here or there
    kMalformed,  // not in order
  };
  Fit Look(const OriginPlace& before, std::span<const OriginEntry> entries) const;

  // Appends at last + 1, as part of write `seq`. Requires: stamps ascend from last on.
  void Append(std::span<const OriginEntry> entries, PersistSeq seq);
  void OnPersisted(PersistSeq upto);
  // Requires: merged <= upto <= durable.
  void OnMerged(OriginSeq upto);
  // The map is another one from now on, which holds so much. Requires: merged <= durable.
  void OnMapReplaced(OriginSeq merged);
  // Entries up to this place are not kept any more. Requires: dropped <= place.seq <= merged; this log goes through it.
  void DropTo(const OriginPlace& place);
  // Goes on from this place, without what lies before. Requires: last < place.seq.
  void SkipTo(const OriginPlace& place);

  bool IsCached(OriginSeq seq) const { return seq >= cached_from_ && seq <= last_.seq; }
  // Requires: IsCached(seq).
  const OriginEntry& At(OriginSeq seq) const;
  // The place after entry `seq`; nullopt: not kept in memory.
  std::optional<OriginPlace> PlaceAt(OriginSeq seq) const;
  // The write that holds the entries up to `seq`; 0 if they are durable.
  PersistSeq WriteOf(OriginSeq seq) const;
  // Forgets entries up to `upto`, oldest first, until at most `entries` of `bytes` are in memory. Requires: upto <= durable.
  void TrimCache(std::size_t entries, std::size_t bytes, OriginSeq upto);
  // In memory, and not merged.
  std::size_t unmerged_bytes() const { return unmerged_bytes_; }

  // The following count bytes as LogSizes does.
  // Requires: these are the sizes of all entries.
  void SetSizes(LogSizes sizes) { sizes_ = std::move(sizes); }
  std::uint64_t bytes() const { return sizes_.total(); }
  std::uint64_t BytesAfter(OriginSeq seq) const {
    return seq >= last_.seq ? 0 : sizes_.OfNewest(last_.seq.value() - seq.value());
  }
  std::uint64_t memory_bytes() const { return sizes_.OfNewest(cache_.size()); }
  // Requires: upto <= durable.
  void TrimMemory(std::uint64_t bytes, OriginSeq upto) {
    TrimCache(sizes_.NewestWithin(bytes, cache_.size()), cache_bytes_, upto);
  }
  // The latest place up to `seq` that is known without reading the log; at least `dropped`.
  OriginPlace KnownPlaceUpTo(OriginSeq seq) const;
  // A read has shown this place. It is kept if no earlier one is known, as after a restart.
  void NotePlace(const OriginPlace& place);

  friend bool operator==(const OriginLog&, const OriginLog&) = default;

 private:
  struct Kept {
    OriginEntry entry;
    Digest chain;  // after it
    friend bool operator==(const Kept&, const Kept&) = default;
  };
  struct PendingWrite {
    PersistSeq write;
    OriginSeq last;
    friend bool operator==(const PendingWrite&, const PendingWrite&) = default;
  };

  void ForgetFirst();

  OriginPlace dropped_;
  OriginPlace last_;
  OriginSeq durable_;
  OriginSeq merged_;
  bool has_skipped_ = false;
  OriginSeq cached_from_{1};
  std::deque<Kept> cache_;
  std::size_t cache_bytes_ = 0;
  std::size_t unmerged_bytes_ = 0;
  std::deque<PendingWrite> pending_;
  LogSizes sizes_;
  std::vector<OriginPlace> checkpoints_;  // ascending; a sixteenth of the log's bytes apart
};

}  // namespace quorate
