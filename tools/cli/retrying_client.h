// tools/cli/retrying_client.h — sends commands that are safe to repeat, through elections and lost connections.
//
// Model: a command is sent again after a temporary error, on a new connection if necessary, until it has failed for 30
//   seconds. The namespace selected with `Use` is selected again on each connection.
// Errors: Failure is thrown, also after Ctrl-C (interrupt.h). Threads: one.
#pragma once
#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "tools/cli/asking.h"

namespace quorate::cli {

inline constexpr std::chrono::seconds kRetryTime(30);

class RetryingClient {
 public:
  using Command = std::vector<std::string_view>;
  using Check = std::function<bool(const RespReply&)>;

  // Connects. Fails at once if no node listens; one that is only slow is tried again.
  explicit RetryingClient(Asking asking, std::chrono::seconds retry_time = kRetryTime);

  // The reply may be an error that is not temporary. One that is no error is retried too, until it passes `is_final`.
  // The temporary error `lasting` is returned after two seconds.
  RespReply Try(const Command& command, const Check& is_final = nullptr,
                std::string_view lasting = {});
  // As `Try` for each command, in one pipeline. `take` gets each position with its reply as that arrives, so a command that is
  // retried comes after later ones. It must not use this client; if it throws, the client cannot be used again.
  void TryAll(std::span<const Command> commands,
              const std::function<void(std::size_t, const RespReply&)>& take);
  // As `Try`, but throws errors.
  RespReply Ask(const Command& command, const Check& is_final = nullptr);
  // Without retries, for a command that depends on the state of the connection.
  RespReply AskOnce(const Command& command);
  // false: the namespace does not exist.
  bool Use(const std::string& name_space);
  // Sent first on each later connection.
  void SetGreeting(std::vector<std::string> command) { greeting_ = std::move(command); }
  // For cleaning up after Ctrl-C.
  void IgnoreInterrupt() { hears_interrupt_ = false; }

 private:
  absl::StatusOr<RespReply> Send(const Command& command);

  Asking asking_;  // `space` is the selected namespace
  const std::chrono::seconds retry_time_;
  std::optional<Connection> connection_;
  std::vector<std::string> greeting_;
  bool hears_interrupt_ = true;
};

// Whether the reply is an error that begins with `code`.
bool IsError(const RespReply& reply, std::string_view code);
// A field of a map. Throws if it is missing.
const RespReply& FieldOf(const RespReply& reply, std::string_view name);
std::uint64_t NumberOf(const RespReply& reply, std::string_view name);

}  // namespace quorate::cli
