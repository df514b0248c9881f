// engine/late/late_reader.h — reads a log of late writes in bounded pages, and steps over its unreadable entries.
//
// Model: no peer can repair such a log, and the store has already repeated a read that failed for a while. So a run of unreadable
//   entries is counted as lost, and the log continues at the next intact entry, which carries its own chain digest.
// Invariants: at most one read is in flight.
#pragma once
#include <cstdint>
#include <optional>
#include <vector>

#include "engine/raft/outbox.h"

namespace quorate {

struct LateLogId {
  GroupId group;
  std::uint32_t era = 0;
  WriterId origin = {};
  friend constexpr auto operator<=>(const LateLogId&, const LateLogId&) = default;
};

struct LatePage {
  std::uint64_t lost = 0;  // unreadable entries before `entries`
  std::vector<OriginEntry> entries;
  OriginPlace end;  // after both

  // Whether `entries` directly follow `place`, on the same branch.
  bool Continues(OriginPlace place) const;
};

class LateReader {
 public:
  // Starts to read the page that follows entry `after`, and abandons any other read. Requires: dropped <= after < last.
  void Read(StepContext& step, const LateLogId& id, const OriginLog& log, OriginSeq after);
  bool is_reading() const { return request_ != PortRequest(); }
  bool Awaits(const OriginRead& read) const { return read.id == request_; }
  // nullopt: it is still reading, or else the log was trimmed past the page's start. Requires: Awaits(read).
  std::optional<LatePage> OnRead(StepContext& step, const OriginLog& log, const OriginRead& read);

 private:
  void Request(StepContext& step, const LateLogId& id, OriginSeq first);

  PortRequest request_;
  OriginSeq after_;
  OriginSeq probed_;  // the last entry that the read in flight looks at if it fails
  OriginPlace end_;   // of the log, when the page was started
};

}  // namespace quorate
