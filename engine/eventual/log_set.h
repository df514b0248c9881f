// engine/eventual/log_set.h — the origin logs of an era at one node, and the vectors that describe them.
//
// Model: one log for each writer that the node has heard of. The node appends its own writes to one of them, the *own*
//   log. A log *skips* entries that no peer keeps any more, and then has a *gap* until a snapshot covers them. A log that ends
//   within the table of the state's sealed logs is listed in no vector, and is deleted soon.
// Invariants: the own log exists; `have` holds the end of each log.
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
  void Recover(WriterId origin, OriginLog log);
  // Creates the log if there is none. {}: this node does not write.
  void SetOwn(WriterId origin);
  // Creates a log that ends where the table says. Requires: there is none, and the table has not forgotten its writer.
  const OriginLog& Open(EraContext& context, WriterId origin);
  // The state has the table of this vector.
  void SetSealed(const VersionVector& state);
  // Part of this step's write. Requires: it is sealed, and not the own log.
  void Delete(EraContext& context, WriterId origin);

  // These two are part of this step's write. Require: the log exists.
  void Append(EraContext& context, WriterId origin, std::span<const OriginEntry> entries);
  void Skip(EraContext& context, WriterId origin, const OriginPlace& to);
  // Returns whether more entries are durable.
  bool OnPersisted(PersistSeq upto);
  // Another state has replaced the former one, and has merged this much. Asks for a snapshot if a gap remains.
  void OnStateReplaced(EraContext& context, const VersionVector& merged);

  WriterId own() const { return own_; }
  const OriginLog& own_log() const { return logs_.at(own_); }
  // Callers may merge, compact and trim a log, but not move its end.
  OriginLog& at(WriterId origin) { return logs_.at(origin); }
  const OriginLog& at(WriterId origin) const { return logs_.at(origin); }
  std::map<WriterId, OriginLog>& all() { return logs_; }
  const std::map<WriterId, OriginLog>& all() const { return logs_; }

  // Appended, but not necessarily durable.
  const VersionVector& have() const { return have_; }
  // Omits a log that has skipped entries. The loss of the state does not lower it.
  VersionVector durable() const;
  // A reader of the state store sees at least this.
  VersionVector merged() const;
  // Whether the table includes the whole log. Requires: it exists.
  bool IsSealed(WriterId origin) const;
  // Whether some entries are neither in their log nor in the state.
  bool HasGap() const;
  // A snapshot fits if the logs durably hold all that it has merged, and continue it without a gap.
  SnapshotFit FitOf(const VersionVector& snapshot) const;
  // The write that holds the last skip.
  PersistSeq skip_write() const { return skip_write_; }

  void CheckInvariants() const;
  friend bool operator==(const LogSet&, const LogSet&) = default;

 private:
  std::map<WriterId, OriginLog> logs_;
  WriterId own_;
  VersionVector have_;
  PersistSeq skip_write_;
};

}  // namespace quorate
