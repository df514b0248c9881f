// sim/check/eras/results.h — checks the results of eventual transactions against the rows that their node had.
//
// Model: it finds those rows in the record. eventual_txns.h runs the transactions on them.
// Reported ids: CONN-6 the reply and the entry follow from the rows, and a refresh repeats a value that
//   was written · SW-16 instead, for a query that the simulator itself runs on a state.
// Cost: O(keys of the era) for each reply.
#pragma once
#include <cstdint>
#include <string_view>
#include <vector>

#include "engine/kv/reply.h"
#include "sim/check/eras/record.h"
#include "sim/check/eventual_txns.h"
#include "sim/check/violation.h"

namespace quorate::sim {

struct EraQuery {
  std::string_view command;
  std::uint64_t time_ms = 0;  // the rows that expire by then are hidden
  Check check = Check::kEventualResult;
};

class EraResultCheck {
 public:
  EraResultCheck(Verdicts& verdicts, const EraRecord& record, const KvLimits& limits)
      : verdicts_(verdicts), record_(record), limits_(limits) {}

  void CheckRead(const EraReplica& replica, const EraQuery& query, const KvReply& reply,
                 const VersionVector& merged);
  // `command` has created the entry `dot`, for a client that had seen `seen`. Also sets `is_retimed`
  // of the entry's writes, which only the command tells.
  void CheckWrite(const EraReplica& replica, std::string_view command, const KvReply& reply,
                  OriginAt dot, const VersionVector& seen);
  // Returns false if no earlier write has the refreshed value. That passes if the value is a planted one.
  bool CheckRefresh(std::string_view key, const CreatedWrite& refresh,
                    const std::vector<CreatedWrite>& earlier);

 private:
  void CheckReadAt(const EraReplica& replica, const EraQuery& query, const KvReply& reply,
                   const VersionVector& merged, Index applied);

  Verdicts& verdicts_;
  const EraRecord& record_;
  KvLimits limits_;
};

}  // namespace quorate::sim
