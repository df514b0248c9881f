// sim/phases/probe.h — a client that sends a list of requests to one node, and never tries another.
//
// Model: it sends one request at a time, and repeats one that fails. It enters the node's adapter directly and makes no
//   random choice, so a script need not record it. Its results are checked like those of any connection.
#pragma once
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>

#include "sim/machine/machine.h"
#include "sim/network/messages.h"

namespace quorate::sim {

class Probe {
 public:
  enum class Kind : std::uint8_t {
    kRead,
    kWrite,
    kStaleRead,
    kRange,
    kWatch,  // of its key from then on, together with a read
    kWriteWithTtl,
    kDelete,
    kWaitForMajority,
    kInspection,
    kCatalogueRead,
    kWriteWithId,
    kConditionalWrite,
    kProcedure,
    kBoundedRead,
    kGrantLease,
    kLeasedWrite,
    kRenewLease,
    kRevokeLease,
    kRefresh,
    kConflicts,
    kQuorumRead,
    kQuorumWrite,
    kWriteToAll,
    kSwitchToStrong,
    kSwitchToEventual,
  };

  // `number` is unique in the run.
  Probe(Machine& machine, GroupId group, std::deque<Kind> kinds, std::uint32_t number);
  Probe(const Probe&) = delete;
  Probe& operator=(const Probe&) = delete;

  // Takes a result, and sends the next request. Returns what it still waits for.
  std::optional<std::string> Poll();
  GroupId group() const { return group_; }
  NodeId node() const { return machine_.id(); }

 private:
  ClientRequestItem NextRequest();
  bool IsServed(const service::Result& result) const;

  Machine& machine_;
  const GroupId group_;
  std::deque<Kind> kinds_;
  Reader reader_;
  const std::shared_ptr<Socket> socket_;
  std::int64_t copies_to_await_ = 0;
  bool is_waiting_ = false;
  std::string last_failure_;
};

}  // namespace quorate::sim
