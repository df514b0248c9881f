// engine/service/calls.h — requests about the catalogue or a namespace, which go to the engine by themselves.
#pragma once
#include <map>

#include "engine/service/context.h"
#include "engine/service/waits.h"

namespace quorate::service {

class Calls {
 public:
  void Start(const Context& context, Ticket ticket, const Scope& scope, Request request);
  void OnOutcome(const Context& context, Ticket ticket, const Outcome& outcome, Waits& waits);

 private:
  struct Call {
    Scope scope;
    Request request;
    ClientRequest sent = {};
    bool is_retry = false;
  };

  void Send(const Context& context, Ticket ticket, Call call);
  void OnInspected(const Context& context, Ticket ticket, Call call, const Outcome& outcome);

  std::map<Ticket, Call> calls_;
};

}  // namespace quorate::service
