// sim/protocols/lock_clients.h — the clients of `workload.lock_clients`, which contend for one lock and one election.
//
// Model: in each session a client gets a lease, acquires a name, holds it, and releases it or lets the lease expire. It repeats
//   its Lock or Campaign at any node, also while it holds the name. Each call is cancelled at a time of its own, so earlier
//   calls outlive later ones. Running nodes pick up the calls that are due (lock_port.h). The choices follow from the engine's
//   seed, which a resolved scenario keeps.
// Violations: those of sim/check/locks.h. Units: virtual nanoseconds.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "sim/check/locks.h"
#include "sim/shared/choice.h"

namespace quorate::sim {

struct Shared;

class LockClients {
 public:
  enum class Stage : std::uint8_t { kIdle, kGranting, kAcquiring, kHolding, kReleased };
  struct Call {
    std::uint32_t client = 0;
    std::int64_t lease = 0;
    Stage stage = Stage::kIdle;  // that its response ends; kIdle: none
    std::string path;
    std::string request;
    std::int64_t cancel_at_ns = 0;
  };

  explicit LockClients(Shared& shared);

  // A client that is due sends its call to the calling node, or waits for another one.
  std::vector<Call> TakeCalls();
  // Only of a call that has succeeded.
  void OnResponse(const Call& call, const std::string& response);

 private:
  struct Client {
    std::uint32_t number = 0;
    Choice choice;
    Stage stage = Stage::kIdle;
    std::int64_t next_call_ns = 0;
    std::int64_t lease = 0;
    bool campaigns = false;
    std::string grant = {};  // the key of a lock, or the encoded key of a leader
  };

  Call NextCall(Client& client);
  Call Make(Client& client, Stage ends, const char* path, std::string request) const;
  Call Acquire(Client& client) const;
  Call Proclaim(Client& client) const;
  Call Release(Client& client);
  Call Revoke(Client& client) const;
  void Verify() const;

  Shared& shared_;
  LockCheck check_;
  std::vector<Client> clients_;
  std::int64_t last_lease_ = 1'000;  // other clients choose small IDs
};

}  // namespace quorate::sim
