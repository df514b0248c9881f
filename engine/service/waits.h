// engine/service/waits.h — requests that wait until something holds at this node.
//
// Model: any event may end a wait, so all are polled. The more there are, the less often, which keeps their share of the
//   event loop small.
#pragma once
#include <cstdint>
#include <variant>

#include <map>
#include "engine/service/context.h"

namespace quorate::service {

class Waits {
 public:
  // `token`: what the connection has written in an eventual namespace. In a strong one it waits for everything that is
  // committed now, and for `logged`, the connection's last entry. Only the leader learns of more copies than a majority
  // there, so other nodes answer as soon as they know the voters at that entry.
  void ForReplicas(const Context& context, Ticket ticket, const AwaitReplicas& request,
                   GroupId group, const Payload& token, Index logged);
  // Finishes with `result` once this node has applied the catalogue up to its serial index, or after an election timeout.
  void ForCatalogue(const Context& context, Ticket ticket, Result result);
  // The connection's waits end by then.
  void Shorten(ConnectionId connection, MonoTime until);

  void Poll(const Context& context);
  MonoTime NextWakeup() const { return due_; }

 private:
  struct Holders {
    GroupId group;
    Payload token;
    Index commit;
    std::int64_t count = 0;
    bool is_late = false;
  };
  struct Wait {
    std::variant<Holders, Result> what;
    MonoTime until;
  };

  void Add(const Context& context, Ticket ticket, Wait wait);
  static bool TryFinish(const Context& context, Ticket ticket, Wait& wait);

  std::map<Ticket, Wait> waits_;
  MonoTime next_poll_;
  MonoTime due_ = kNever;
};

}  // namespace quorate::service
