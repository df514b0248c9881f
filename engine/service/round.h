// engine/service/round.h — procedures (engine/api/procedure.h) that run one after the other in one workspace, and commit together.
//
// Threads: the driver may run a round on any thread. It touches the node's state only through `RoundEnvironment`.
#pragma once
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "engine/service/key_locks.h"
#include "engine/service/workspace.h"

namespace quorate::service {

// The requests that a procedure has passed since the one before it on its connection. They start after it has finished.
struct PassedRequests {
  Footprint keys = {.writes = true};
  bool has_read = false;
};

class Round {
 public:
  struct Member {
    std::shared_ptr<Procedure> procedure;
    OwnedTxn compares;                       // the procedure runs only if they hold
    const PassedRequests* passed = nullptr;  // nullptr: it has started in order
    bool may_be_preempted = true;
    bool has_run = false;
    Footprint used = {};
    bool depends_on_passed = false;  // so this run must not count
  };

  // No further procedure starts after this time.
  static constexpr Duration kSharedTime = Milliseconds(10);
  // After this time one that is running is preempted, if it may be.
  static constexpr Duration kTimeSlice = Milliseconds(25);

  // `max_bytes`: no further procedure starts once rows and replies have reached this size.
  Round(std::uint64_t id, std::vector<Member> members, Workspace workspace, std::size_t max_bytes,
        bool needs_pin)
      : id_(id),
        members_(std::move(members)),
        workspace_(std::move(workspace)),
        max_bytes_(max_bytes),
        needs_pin_(needs_pin) {}

  // Runs the first members, at least one, and forgets the others.
  void Run(RoundEnvironment& environment);
  // The driver calls this before it steps the host, unless the round has run by then. The host must not be locked.
  void BeforeHostSteps() {
    if (std::exchange(needs_pin_, false)) workspace_.view().Pin();
  }
  void Unpin() { workspace_.view().Unpin(); }

  std::uint64_t id() const { return id_; }
  const std::vector<Member>& members() const { return members_; }
  const Workspace& workspace() const { return workspace_; }

 private:
  const std::uint64_t id_;
  std::vector<Member> members_;
  Workspace workspace_;
  const std::size_t max_bytes_;
  bool needs_pin_;
};

}  // namespace quorate::service
