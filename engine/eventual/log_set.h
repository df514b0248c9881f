// engine/eventual/log_set.h — the origin logs of an era at one node, and the vectors that describe them.
//
// Model: one log for each origin that the node has heard of. The node appends its own writes to one of them, the *own*
//   log. A log *skips* entries that no peer keeps any more, and then has a *gap* until a snapshot covers them.
// Invariants: the own log exists; `have` names the end of each log, and falls only by `Replace`.
#pragma once
#include <cstdint>
#include <map>
#include <span>

#include "engine/eventual/era_context.h"
#include "engine/eventual/origin_log.h"
#include "engine/eventual/vector.h"

namespace quorate {

// Whether a snapshot may replace the state.
enum class SnapshotFit : std::uint8_t { kFits, kNotYet, kTooOld };

class LogSet {
 public:
  // A log that was found at boot. Requires: there is none of this origin.
  void Recover(OriginId origin, OriginLog log);
  // Creates the log if there is none.
  void SetOwn(OriginId origin);
  const OriginLog& Open(OriginId origin) { return logs_[origin]; }

  // These two are part of this step's write. Require: the log exists.
  void Append(EraContext& context, OriginId origin, std::span<const OriginEntry> entries);
  void Skip(EraContext& context, OriginId origin, const OriginPlace& to);
  // Replaces the log by an empty one that has skipped to `place`. Requires: it is not the own log.
  void Replace(OriginId origin, const OriginPlace& place);
  // Returns whether more entries are durable.
  bool OnPersisted(PersistSeq upto);
  // Another state has replaced the former one, and has merged this much. Asks for a snapshot if a gap remains.
  void OnStateReplaced(EraContext& context, const VersionVector& merged);

  OriginId own() const { return own_; }
  const OriginLog& own_log() const { return logs_.at(own_); }
  // Callers may merge, compact and trim a log, but not move its end.
  OriginLog& at(OriginId origin) { return logs_.at(origin); }
  const OriginLog& at(OriginId origin) const { return logs_.at(origin); }
  std::map<OriginId, OriginLog>& all() { return logs_; }
  const std::map<OriginId, OriginLog>& all() const { return logs_; }

  // Appended, but not necessarily durable.
  const VersionVector& have() const { return have_; }
  // Omits a log that has skipped entries. The loss of the state does not lower it.
  VersionVector durable() const;
  // A reader of the state store sees at least this.
  VersionVector merged() const;
  // Whether some entries are neither in their log nor in the state.
  bool HasGap() const;
  // A snapshot fits if the logs durably hold all that it has merged, and continue it without a gap.
  SnapshotFit FitOf(const VersionVector& snapshot) const;
  // The write that holds the last skip.
  PersistSeq skip_write() const { return skip_write_; }

  void CheckInvariants() const;
  friend bool operator==(const LogSet&, const LogSet&) = default;

 private:
  std::map<OriginId, OriginLog> logs_;
  OriginId own_;
  VersionVector have_;
  PersistSeq skip_write_;
};

// The vector with this origin at 0.
VersionVector WithoutOrigin(const VersionVector& vector, OriginId origin);

}  // namespace quorate
