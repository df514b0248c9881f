// engine/eventual/apply_gate.h — holds back a Raft entry until the state has merged the origin entries that it names.
//
// Model: `Collect`, `Release` and the entry that completes a switch each name a vector. A replica applies such an entry
//   only after it has merged that vector, and has no second merge pending (coverage.h). So all replicas apply it to the same
//   rows. One entry waits at a time.
// Invariants: an entry waits only while there is a state.
#pragma once
#include <cstdint>
#include <optional>
#include <utility>

#include "engine/eventual/local_state.h"
#include "engine/eventual/log_set.h"

namespace quorate {

class ApplyGate {
 public:
  struct Entry {
    Index index;
    VersionVector needs;
    Stamp horizon = {};               // of a Collect
    bool is_partial = false;          // a Collect that leaves some rows for the next one
    std::optional<Digest> rows = {};  // that the state must have at the end of the era
    friend bool operator==(const Entry&, const Entry&) = default;
  };
  enum class Verdict : std::uint8_t {
    kWait,      // or no entry waits
    kDiverged,  // the state has merged enough, but has other rows than the entry demands
    kApply,
  };

  void Hold(Entry entry) { waiting_ = std::move(entry); }
  Verdict Check(const LogSet& logs, const LocalState& state) const;
  // Whether the peer has applied the waiting entry, but no longer offers what this node lacks for it.
  bool IsOutOfReach(const LogSet& logs, const EraHave& report) const;
  // Lets Raft apply the entry, and returns it. Requires: the verdict was kApply.
  Entry Pass(EraContext& context);
  // The state that the entry waited for is gone.
  void Cancel() { waiting_.reset(); }
  // The state says that so much was released, perhaps before this boot.
  void OnCovered(const VersionVector& covered) { released_.Join(covered); }

  const std::optional<Entry>& waiting() const { return waiting_; }
  // All that the passed entries have named. A majority holds it.
  const VersionVector& released() const { return released_; }
  friend bool operator==(const ApplyGate&, const ApplyGate&) = default;

 private:
  std::optional<Entry> waiting_;
  VersionVector released_;
};

}  // namespace quorate
