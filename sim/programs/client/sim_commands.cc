#include "sim/programs/client/sim_commands.h"

#include "absl/strings/numbers.h"
#include "absl/strings/str_join.h"
#include "net/api/call.h"
#include "net/resp_codec/resp.h"

namespace quorate::sim {

std::optional<SimCommands::Result> SimCommands::Run(std::uint32_t program, const Arguments& command,
                                                    std::int64_t now_ms) {
  constexpr std::int64_t kMaxSleepMs = 3'600'000;
  const std::string_view name = command[0];
  const auto text_from = [&](std::ptrdiff_t first) {
    return absl::StrJoin(command.begin() + first, command.end(), " ");
  };
  Result result;
  RespWriter out(result.reply, RespVersion::k2);
  std::int64_t ms = 0;
  if (Is(name, "KV.WATCH")) {
    out.Error("ERR KV.WATCH is not supported in the simulator, where each command has one reply");
  } else if (!Is(name.substr(0, 4), "SIM.")) {
    return std::nullopt;
  } else if (Is(name, "SIM.TIME") && command.size() == 1) {
    out.Integer(now_ms);
  } else if (Is(name, "SIM.SLEEP")) {
    const bool is_valid =
        command.size() == 2 && absl::SimpleAtoi(command[1], &ms) && ms >= 0 && ms <= kMaxSleepMs;
    if (is_valid) result.sleep_ns = Milliseconds(ms).ns;
    is_valid ? out.Simple("OK")
             : out.Error("ERR SIM.SLEEP takes whole milliseconds, from 0 to 3600000");
  } else if (Is(name, "SIM.EVENT") && command.size() > 1) {
    events_.push_back({now_ms, program, text_from(1)});
    out.Integer(now_ms);
  } else if (Is(name, "SIM.EVENTS") && command.size() == 1) {
    out.Array(events_.size());
    for (const Recorded& event : events_) {
      out.Array(3);
      out.Integer(event.at_ms);
      out.Integer(event.program);
      out.Bulk(event.text);
    }
  } else if (Is(name, "SIM.ASSERT") && command.size() > 1) {
    const std::string& condition = command[1];
    if (condition.empty() || condition == "0" || Is(condition, "false"))
      result.failed_assertion = text_from(2);
    out.Simple("OK");
  } else {
    out.Error(
        "ERR syntax error: SIM.TIME | SIM.SLEEP ms | SIM.EVENT text | SIM.EVENTS | SIM.ASSERT "
        "condition [message]");
  }
  return result;
}

}  // namespace quorate::sim
