// engine/eventual/vector.h — what a replica holds of an era: how much of each writer's log, without a gap.
//
// Model: a map from writer to the greatest sequence number such that it and all before it are held; a writer
//   that is not named stands at 0. Vectors are a semilattice under `Join`; `Covers` is its order.
//   Each boot adds a writer, so the Raft log *seals* old logs (log_sealer.h). A vector names all that is sealed by one number, its
//   *seal*: the index of the last such entry. Only that number is encoded. A replica's own vectors also share the table of the
//   sealed ends. A decoded vector lacks it, and so may understate what is held until it is resolved.
// Invariants: writers ascend; none is listed at 0 or within the table, so equal knowledge is equal bytes.
// Errors: a failed decoder for bytes that `Encode` would not have written.
// Source: version vectors, Parker et al. (1983).
#pragma once
#include <memory>
#include <string>

#include "absl/container/inlined_vector.h"
#include "engine/base/bytes.h"
#include "engine/base/strong.h"
#include "engine/eventual/log_ends.h"

namespace quorate {

struct OriginAt {
  WriterId origin;
  OriginSeq seq;
  friend constexpr auto operator<=>(const OriginAt&, const OriginAt&) = default;
};

// As of one entry of the Raft log.
struct SealedLogs {
  Index index;
  LogEnds ends;
};

class VersionVector {
 public:
  VersionVector() = default;
  // Holds exactly what is sealed.
  explicit VersionVector(std::shared_ptr<const SealedLogs> sealed);

  OriginSeq Of(WriterId origin) const;
  bool Holds(OriginAt entry) const { return entry.seq <= Of(entry.origin); }
  // `seq` is the next of `origin`. Requires: seq = Of(origin) + 1.
  void Advance(WriterId origin, OriginSeq seq);
  // At least `seq` from now on.
  void Raise(WriterId origin, OriginSeq seq);
  // The least vector that covers both.
  void Join(const VersionVector& other);
  // The greatest vector that both cover.
  void Meet(const VersionVector& other);
  // Everything that `other` holds is held here.
  bool Covers(const VersionVector& other) const;
  // How many of the entries that `other` lists are beyond this one.
  std::uint64_t MissingOf(const VersionVector& other) const;

  // 0: nothing is sealed.
  Index seal() const { return seal_; }
  // nullptr: it has no table.
  const std::shared_ptr<const SealedLogs>& sealed() const { return sealed_; }
  OriginPlace SealedEndOf(WriterId origin) const;
  // Takes the table of `known`, if this vector includes all that it names.
  void Resolve(const VersionVector& known);
  // The same entries without a seal: it lists the writers of the table too.
  VersionVector Expanded() const;
  // Lists the writer even if it is sealed, for a reader that lacks the table.
  void List(WriterId origin);

  bool empty() const { return at_.empty() && seal_ == Index(); }
  // Those that it lists.
  const absl::InlinedVector<OriginAt, 4>& origins() const { return at_; }
  Digest digest() const;
  friend bool operator==(const VersionVector& a, const VersionVector& b) {
    return a.seal_ == b.seal_ && a.at_ == b.at_;
  }
  friend VersionVector DecodeVector(Decoder& decoder);

 private:
  Index table_index() const { return sealed_ ? sealed_->index : Index(); }
  void TakeTableOf(const VersionVector& other);

  absl::InlinedVector<OriginAt, 4> at_;
  Index seal_;
  std::shared_ptr<const SealedLogs> sealed_;  // as of `seal_`, or earlier
};

// One encoding for disk, wire and tokens.
void Encode(const VersionVector& vector, Encoder& encoder);
VersionVector DecodeVector(
    Decoder& decoder);  // fails the decoder for what `Encode` would not write
std::string Render(const VersionVector& vector);  // "{1:4 3:17}", or "{seal:9 1.2097153:4}"

}  // namespace quorate
