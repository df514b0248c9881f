// sim/check/era_coverage.h — what the committed Raft entries of an eventual era have covered, sealed and removed.
//
// Model: the checkers keep whole vectors, which list every writer, so they expand each seal by their own record of it.
//   A removal concerns only the writes that were covered by then. So an older write that is covered later brings its key back,
//   which only a restored node can cause.
// Source: docs/internals/adr/0020-one-log-per-boot.md.
#pragma once
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "engine/eventual/collect.h"
#include "engine/eventual/entry.h"
#include "engine/raft/types.h"

namespace quorate::sim {

struct CreatedEntry {
  Stamp stamp;
  Payload payload;
  Digest chain;
};
using CreatedLogs = std::map<WriterId, std::vector<CreatedEntry>>;

// Of one key.
struct CreatedWrite {
  OriginAt dot;  // {}: the era began with it
  Version version;
  std::optional<std::string> value;
  Version replaced;  // what stood there, as its node says
  std::uint64_t expiry_ms = 0;
  Version refreshed =
      {};  // of a refresh: the version of its entry. It repeats the write that has `version`
  bool is_retimed = false;  // its batch may have changed the expiry time after it put the value
  std::string seen = {};

  bool is_put() const { return dot != OriginAt{} && refreshed == Version{}; }
  // Whether it loses to the other one.
  bool IsBefore(const CreatedWrite& other) const;
};

inline VersionVector VectorOf(OriginAt dot) {
  VersionVector vector;
  vector.Raise(dot.origin, dot.seq);
  return vector;
}

class EraCoverage {
 public:
  // In the order of the log. An entry may be repeated.
  void OnCommitted(std::uint32_t era, bool is_fenced, Index index, const Entry& entry);

  // Lists the writers that its seal stands for.
  VersionVector Expand(const VersionVector& vector) const;
  // Of the entries up to this one.
  VersionVector SealedAt(Index index) const;
  VersionVector sealed() const { return SealedAt(last_); }
  // All that a committed entry has named.
  const VersionVector& needed() const { return needed_; }
  // The entries that may have removed rows.
  std::vector<Index> Removals() const;
  // For each write of the key, the entry since which it is gone for good; 0: none.
  std::vector<Index> RemovedAt(const std::string& key,
                               const std::vector<CreatedWrite>& writes) const;

 private:
  struct Removal {
    Index index;
    VersionVector covered;
    std::optional<Collect> collect;  // nullopt: a Strip
    std::string stripped;            // the end of the Strip entries before it
    std::string strips = {};         // of a Strip: its end
    Stamp horizon = {};              // up to which it leaves no stub

    bool Removes(std::uint32_t era, const std::string& key, const CreatedWrite& row) const;
  };

  Index last_;
  VersionVector covered_;
  VersionVector needed_;
  std::uint32_t era_ = 0;
  Stamp horizon_;
  std::string stripped_;
  std::map<Index, VersionVector> seals_;
  std::vector<Removal> removals_;
};

}  // namespace quorate::sim
