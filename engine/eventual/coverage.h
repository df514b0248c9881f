// engine/eventual/coverage.h — which entries of an era the Raft log has covered, and which must be merged again.
//
// Model: an entry is *covered* once an applied `Collect` or `Release` includes it. A `Collect` *names* the writers whose promises
//   allow it. It cannot rule out another log: a restored node may write below the horizon, or refresh a deleted key. Such a write
//   loses to the tombstone on one replica, and finds none on another. So after rows were removed, each replica merges again the
//   uncovered entries of all other logs. Any node may have refreshed such a key, so a replica on which a refresh has lost to a
//   write that the refresh's node had collected merges all logs again, until the horizon passes that refresh.
//   The rows then depend only on the applied index and the merged entries.
// Invariants: only covered entries are compacted. No entry covers more while a second merge is pending.
// Stored: part of the meta row.
#pragma once
#include <algorithm>
#include <vector>

#include "engine/eventual/vector.h"

namespace quorate {

using WriterList = std::vector<WriterId>;

inline void Encode(const WriterList& writers, Encoder& encoder) {
  encoder.Varint(writers.size());
  for (const WriterId writer : writers) Encode(writer, encoder);
}

inline WriterList DecodeWriters(Decoder& decoder) {
  WriterList writers;
  for (std::uint64_t left = decoder.CountOf(1); left > 0 && decoder.ok(); --left)
    writers.push_back(DecodeWriter(decoder));
  return writers;
}

inline bool Contains(const WriterList& writers, WriterId writer) {
  return std::ranges::contains(writers, writer);
}

struct Coverage {
  VersionVector covered;            // it has the table of the sealed logs
  WriterList named = {};            // by the Collect that has set the horizon
  std::vector<OriginAt> redo = {};  // the next entry of each log that this replica merges again
  Stamp lost_refresh = {};          // of the latest such refresh
  friend bool operator==(const Coverage&, const Coverage&) = default;

  bool empty() const {
    return covered.empty() && named.empty() && redo.empty() && lost_refresh == Stamp();
  }

  // 0: no second merge of this log is pending.
  OriginSeq RedoOf(WriterId writer) const {
    for (const OriginAt& at : redo) {
      if (at.origin == writer) return at.seq;
    }
    return {};
  }
  // With 0, the second merge of this log has ended.
  void SetRedo(OriginAt next) {
    std::erase_if(redo, [&](const OriginAt& at) { return at.origin == next.origin; });
    if (next.seq != OriginSeq()) redo.push_back(next);
  }
  // Rows up to `horizon` were removed on the promises of `writers`.
  void StartRedo(const VersionVector& merged, const WriterList& writers, Stamp horizon) {
    for (const OriginAt& at : merged.origins()) {
      if ((!Contains(writers, at.origin) || lost_refresh > horizon) && !covered.Holds(at))
        SetRedo({at.origin, Next(covered.Of(at.origin))});
    }
  }
  // The part of `merged` that needs no second merge.
  VersionVector Settled(const VersionVector& merged) const {
    VersionVector settled(merged.sealed());
    for (const OriginAt& at : merged.origins()) {
      const OriginSeq next = RedoOf(at.origin);
      settled.Raise(at.origin, next == OriginSeq() ? at.seq : OriginSeq(next.value() - 1));
    }
    return settled;
  }
};

inline void Encode(const Coverage& coverage, Encoder& encoder) {
  Encode(coverage.covered, encoder);
  Encode(coverage.named, encoder);
  encoder.Varint(coverage.lost_refresh.value());
  encoder.Varint(coverage.redo.size());
  for (const OriginAt& at : coverage.redo) {
    Encode(at.origin, encoder);
    encoder.Varint(at.seq.value());
  }
}

inline Coverage DecodeCoverage(Decoder& decoder) {
  Coverage coverage{DecodeVector(decoder), DecodeWriters(decoder)};
  coverage.lost_refresh = Stamp(decoder.Varint());
  for (std::uint64_t left = decoder.CountOf(2); left > 0 && decoder.ok(); --left) {
    coverage.redo.push_back({DecodeWriter(decoder), OriginSeq(decoder.Varint())});
    if (coverage.redo.back().seq == OriginSeq()) decoder.Fail();
  }
  return coverage;
}

}  // namespace quorate
