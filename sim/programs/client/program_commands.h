// sim/programs/client/program_commands.h — what the simulator reads from a program's commands and replies.
#pragma once
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace quorate::sim {

using Arguments = std::vector<std::string>;

// Whether client libraries send it when they open a connection.
bool IsGreeting(const Arguments& command);
// In nanoseconds; nullopt: it sets none.
std::optional<std::int64_t> TtlSetBy(const Arguments& command);

struct ReplyView {
  enum class Kind : std::uint8_t { kStatus, kValue, kNothing, kError, kUnknown };
  Kind kind = Kind::kValue;  // kNothing: nil or 0. kUnknown: the command may have taken effect
  std::string
      text;  // one line that starts with "ok", "fail" or "info"; it differs for different replies
};
ReplyView ViewOfReply(std::string_view bytes);

// A program may poll without a sleep, or with one on the real clock. It then waits longer for each reply without news, as if
// it slept. Only the equality of keys and replies counts, so random values change nothing.
class PollBackoff {
 public:
  struct Surroundings {
    bool has_data_changed = false;  // since the program's last reply, by any program
    bool is_peer_away =
        false;  // another program is paused or sleeps, and may be what this one awaits
  };

  // Returns the wait in nanoseconds.
  std::int64_t OnReply(const Arguments& command, const ReplyView& reply, Surroundings around);
  // The program has slept on the simulated clock.
  void Clear() { *this = {}; }
  // The sum of the waits since its last news and the last change of data, while no other program was away.
  std::int64_t stalled_ns() const { return stalled_ns_; }

 private:
  std::deque<std::uint64_t> recent_;  // digests of commands with their replies
  std::uint64_t repeats_ = 0;
  std::int64_t waited_ns_ = 0;
  std::int64_t stalled_ns_ = 0;
};

}  // namespace quorate::sim
