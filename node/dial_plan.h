// node/dial_plan.h — which address of a peer to try next, and when to log that none works.
//
// Model: a round tries each address of the peer once, beginning with the one that worked last. A failed round is reported if
//   its reasons have not been reported since the peer was last reached, and at most once every two seconds.
// Errors: none. Threads: one.
#pragma once
#include <cstddef>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "engine/base/time.h"
#include "net/transport/tcp.h"

namespace quorate {

class DialPlan {
 public:
  void BeginRound(std::vector<Address> addresses);
  std::size_t addresses_left() const { return left_.size(); }

  // The current attempt. These four require an address to be left.
  const Address& address() const { return left_.front(); }
  std::size_t key() const { return key_; }  // which pre-shared key it offers
  void NextKey() { ++key_; }
  void FailAddress(std::string_view why);

  // The name has no address.
  void FailLookUp(std::string_view why) { failures_ = {std::string(why)}; }
  // The peer has answered; with `kDialled`, at the current address. Ends the round.
  enum class Link : bool { kAccepted, kDialled };
  void Reached(Link link);

  // Ends a failed round. Returns its reasons if they are to be logged.
  std::optional<std::string> TakeReport(MonoTime now);
  bool has_reported() const { return !reported_.empty(); }

 private:
  std::deque<Address> left_;
  std::size_t key_ = 0;
  std::string preferred_;  // the bytes of an address
  std::vector<std::string> failures_;
  std::deque<std::string> reported_;
  MonoTime quiet_until_;
};

}  // namespace quorate
