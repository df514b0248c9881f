// engine/service/round_environment.h — what a round of procedures needs from the thread that runs it.
#pragma once
#include "engine/base/time.h"

namespace quorate::service {

class RoundEnvironment {
 public:
  virtual ~RoundEnvironment() = default;
  // The host may be read between these two calls. false: the node is stopping.
  virtual bool LockHost() = 0;
  virtual void UnlockHost() = 0;
  // Since the round began to run.
  virtual Duration Elapsed() = 0;
};

// For rounds that run on the host's own thread.
class InlineEnvironment : public RoundEnvironment {
 public:
  bool LockHost() override { return true; }
  void UnlockHost() override {}
  Duration Elapsed() override { return {}; }
};

}  // namespace quorate::service
