// engine/service/calls.h — requests that go to the engine by themselves: explicit writes, and namespace management.
#pragma once
#include <map>

#include "engine/service/context.h"
#include "engine/service/waits.h"

namespace quorate::service {

class Calls {
 public:
  // Requires: it is a Write, a Passthrough, or a request about the catalogue or a namespace.
  void Start(const Context& context, Ticket ticket, const Scope& scope, Request request);
  void OnOutcome(const Context& context, Ticket ticket, const Outcome& outcome, Waits& waits);
  void OnWakeup(const Context& context, Ticket ticket);
  void OnBudget(const Context& context, Ticket ticket, bool is_granted);

 private:
  struct Call {
    Scope scope;
    Request request;
    ClientRequest sent = {};
    SwitchRetries retries = {};
  };

  void Send(const Context& context, Ticket ticket, Call call);
  void OnInspected(const Context& context, Ticket ticket, Call call, const Outcome& outcome);

  std::map<Ticket, Call> calls_;
};

}  // namespace quorate::service
