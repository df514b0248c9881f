// net/grpc/response_budget.h — makes calls with large responses take turns, so that their connections are not evicted.
//
// Model: a call reserves the bytes of its response, and holds them until it has ended. One that does not fit waits, in order.
// Limits: bytes for each connection and for the node. A connection that holds nothing waits for the node's limit only for
//   a while, so that clients that do not read cannot block it. Those are evicted (client_memory.h).
// Threads: one.
#pragma once
#include <cstddef>
#include <functional>
#include <list>
#include <optional>
#include <utility>

#include "engine/base/time.h"

namespace quorate::rpc {

class ResponseBudget {
 public:
  class Reservation {
   public:
    // `connection_bytes`: the sum over the connection's reservations. Both must outlive the object.
    Reservation(ResponseBudget& budget, std::size_t& connection_bytes)
        : budget_(budget), connection_bytes_(connection_bytes) {}
    ~Reservation();
    Reservation(const Reservation&) = delete;
    Reservation& operator=(const Reservation&) = delete;

    // Raises it to `bytes`, if that is possible without waiting.
    bool TryHold(std::size_t bytes);
    // `on_held` is called from `Grant`. Requires: it holds nothing.
    void Await(std::size_t bytes, MonoTime now, std::function<void()> on_held);
    bool is_waiting() const { return position_.has_value(); }
    std::size_t bytes() const { return bytes_; }

   private:
    friend class ResponseBudget;
    bool Fits(std::size_t more, bool is_overdue) const;
    void Add(std::size_t more);

    ResponseBudget& budget_;
    std::size_t& connection_bytes_;
    std::size_t bytes_ = 0;
    std::size_t wanted_ = 0;
    MonoTime overdue_at_;
    std::function<void()> on_held_;
    std::optional<std::list<Reservation*>::iterator> position_;
  };

  explicit ResponseBudget(std::size_t max_bytes) : max_bytes_(max_bytes) {}

  void Grant(MonoTime now);
  MonoTime NextTimer() const { return waiting_.empty() ? kNever : grant_at_; }

 private:
  const std::size_t max_bytes_;
  std::size_t bytes_ = 0;
  std::list<Reservation*> waiting_;
  bool is_node_full_ = false;  // some call waits for the node's limit
  MonoTime grant_at_;
};

}  // namespace quorate::rpc
