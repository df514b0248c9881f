// engine/history/leases.h — what the lease steps of request.h do to the stored state.
//
// Model: grants and renewals are log entries, and so is expiry. No clock decides anything here: each node times a lease
//   from the moment at which it applied the last renewal (service/history_keeper.h).
// Errors: kept in the table's status.
#pragma once
#include <cstdint>

#include "engine/history/recorder.h"
#include "engine/history/request.h"

namespace quorate::history {

// For one request. The caller commits it.
class Leases {
 public:
  Leases(Recorder& recorder, State& state, RangeKeys& keys, const TxnContext& context)
      : recorder_(recorder),
        table_(recorder.table()),
        state_(state),
        keys_(keys),
        context_(context) {}

  Status Run(const Grant& grant, StepResult& result);
  Status Run(const Renew& renew, StepResult& result);
  Status Run(const Revoke& revoke, StepResult& result);
  Status Run(const Age& age, StepResult& result);

 private:
  void Restart(std::int64_t id, Lease lease);

  Recorder& recorder_;
  StagedTable& table_;
  State& state_;
  RangeKeys& keys_;
  const TxnContext& context_;
};

// Whether the key may be attached. A lease is revoked in one step, so its size is limited.
Status CheckLease(const StagedTable& table, std::int64_t id, std::string_view key,
                  const SizeLimits& sizes);
Status Inspect(const InspectLease& inspect, const RowOverlay& rows, const StagedTable& table,
               StepResult& result);
std::vector<std::int64_t> LeaseIds(const StagedTable& table);

}  // namespace quorate::history
