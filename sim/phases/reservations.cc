#include "sim/phases/reservations.h"

#include "absl/strings/str_cat.h"
#include "sim/machine/adapter.h"

namespace quorate::sim {

void CheckNothingIsReserved(Verdicts& verdicts, Machine& machine) {
  const service::Service& service = machine.adapter().service();
  const Replica& replica = *machine.replica();
  if (service.HasWork() || service.requests_in_flight() > 0 || replica.removal().is_removed())
    return;
  const auto expect = [&](bool is_free, const char* what) {
    verdicts.Expect(Check::kLimits, is_free, [&] {
      return absl::StrCat(NodeName(machine.id()), " has no requests, but still reserves ", what);
    });
  };
  expect(replica.requests_under_way() == 0, "entries of its request table");
  expect(!replica.forwarding().numbers().IsInUse(), "sequence numbers of its sessions");
  expect(service.write_budget().bytes() == 0, "part of its write budget");
  expect(service.long_reads().NextWakeup() != kNever || service.long_reads().bytes() == 0,
         "memory for long reads");
}

}  // namespace quorate::sim
