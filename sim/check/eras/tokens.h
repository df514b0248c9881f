// sim/check/eras/tokens.h — checks that a reply includes what its client, or a majority, had before.
//
// Reported ids: TOKEN-1 a reply's token covers the request's token, and a write is ordered after all that
//   its client has seen · TOKEN-2 a quorum read shows every write that a majority held when it was
//   acknowledged.
// `seen` is the part of the request's token that is still owed (holders.h), and `shown` is the reply's token.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

#include "sim/check/eras/record.h"
#include "sim/check/violation.h"

namespace quorate::sim {

class EraTokenCheck {
 public:
  EraTokenCheck(Verdicts& verdicts, const EraRecord& record)
      : verdicts_(verdicts), record_(record) {}

  void CheckEra(const EraReplica& replica, std::uint32_t seen_era);
  // `floor`: what a majority had acknowledged when a quorum read arrived; nullptr for other reads.
  void CheckRead(const EraReplica& replica, const VersionVector& seen, const VersionVector* floor,
                 const VersionVector& shown);
  // These two require that the entry `dot` exists. `command` is the request that created it.
  void CheckBlindWrites(const EraReplica& replica, std::string_view command, OriginAt dot,
                        const VersionVector& seen);
  void CheckWrite(const EraReplica& replica, OriginAt dot, const VersionVector& seen,
                  const VersionVector& shown);

 private:
  Verdicts& verdicts_;
  const EraRecord& record_;
};

}  // namespace quorate::sim
