// engine/service/write_budget.h — limits the bytes of a node's writes in flight.
//
// Model: every replica pays for the bytes that a write carries and returns, so writes queue for a budget. Large and
//   medium writes have one each, and small ones need none, so that no write waits behind much larger ones.
//   A budget shrinks to what completes in a quarter of the request timeout, so a slow link makes writes wait here, where
//   they can still be refused, instead of timing out with an unknown outcome.
// Limits: a write is refused after the request timeout, or at once if the requests in its queue take 16 times the full budget.
//   The values that they are expected to return take no memory yet, and do not count.
#pragma once
#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>

#include <map>
#include "engine/service/context.h"

namespace quorate::service {

class WriteBudget {
 public:
  struct Claim {
    Part part = Part::kWrites;
    Ticket ticket;
    std::size_t request_bytes = 0;
    std::size_t reply_bytes = 0;  // expected
    MonoTime since;

    std::size_t bytes() const { return request_bytes + reply_bytes; }
  };
  enum class Verdict : std::uint8_t { kGranted, kQueued, kRefused };
  struct Decision {
    Claim claim;
    bool is_granted = false;
  };

  // Requires: the ticket has no grant and is not queued.
  Verdict Request(const Context& context, const Claim& claim);
  // No effect if the ticket has no grant.
  void Release(const Context& context, Ticket ticket);
  // The next queued write that may start or has waited too long. Call it after each `Release`, until it returns nullopt.
  std::optional<Decision> Next(const Context& context);
  // Of the grants and the queued writes.
  std::size_t bytes() const {
    std::size_t sum = 0;
    for (const Pool& pool : pools_) sum += pool.used + pool.queued_bytes;
    return sum;
  }

 private:
  struct Pool {
    std::size_t used = 0;
    std::size_t withheld = 0;  // of Limits::max_write_bytes
    std::deque<Claim> queue;
    std::size_t queued_bytes = 0;  // of requests
  };
  struct Grant {
    std::size_t bytes = 0;
    std::size_t used = 0;  // of its pool, at that time
    MonoTime at;
  };

  Pool& PoolOf(const Limits& limits, std::size_t bytes);
  bool GrantIfRoom(const Context& context, Pool& pool, const Claim& claim);

  std::array<Pool, 2> pools_;
  std::map<Ticket, Grant> grants_;
};

}  // namespace quorate::service
