// node/resolver.h — looks up names of hosts beside everything else: a name server may take seconds, or never answer.
//
// Model: a thread for each question, which is left behind when the node ends before it. Threads: the public functions belong to
//   the driver's.
#pragma once
#include <memory>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

#include "engine/base/strong.h"
#include "net/transport/tcp.h"

namespace quorate {

class Resolver {
 public:
  // `wake_fd`: an eventfd of the driver's loop that is written to when there is an answer.
  explicit Resolver(int wake_fd) : state_(std::make_shared<State>()), wake_fd_(wake_fd) {}

  // Where that member is to be found. One question at a time for each.
  void Ask(NodeId member, const Endpoint& at);
  struct Answer {
    NodeId member;
    absl::StatusOr<std::vector<Address>> addresses;
  };
  std::vector<Answer> Poll();

 private:
  struct State {
    std::mutex mutex;
    std::vector<Answer> answers;
  };
  std::shared_ptr<State> state_;
  const int wake_fd_;
};

}  // namespace quorate
