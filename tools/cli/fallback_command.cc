#include "tools/cli/fallback_command.h"

#include <charconv>
#include <cstdio>
#include <utility>

#include "absl/strings/str_cat.h"
#include "tools/cli/retrying_client.h"

namespace quorate::cli {
namespace {

std::int64_t ParseFallbackDelayMs(const std::string& text) {
  constexpr std::int64_t kDayMs = 86'400'000;
  constexpr std::pair<std::string_view, std::int64_t> kUnits[] = {
      {"ms", 1}, {"s", 1'000}, {"m", 60'000}, {"h", 3'600'000}};
  std::int64_t count = 0;
  const char* const rest = std::from_chars(text.data(), text.data() + text.size(), count).ptr;
  for (const auto& [unit, ms] : kUnits) {
    if (unit == rest && count > 0 && count <= kDayMs / ms) return count * ms;
  }
  throw Usage("--after: expected a time from 1ms to 24h, such as 10s, not " + Printable(text));
}

}  // namespace

int RunFallback(const Asking& asking, Args args, const FallbackOptions& options, Form form) {
  const std::string name = args.Word("a namespace name");
  const std::string action = args.Word("allow, deny or start");
  args.End();
  if (action != "allow" && action != "deny" && action != "start")
    throw Usage("expected allow, deny or start, not " + Printable(action));
  std::vector<std::string> command = {"NS.FALLBACK", name, action};
  if (!options.after.empty()) {
    if (action != "allow") throw Usage("--after applies only to `ns fallback NAME allow`");
    command.insert(command.end(), {"AFTER", std::to_string(ParseFallbackDelayMs(options.after))});
  }
  if (options.only_checks) command.emplace_back("CHECK");
  Connection connection = Reach(asking);
  const RespReply reply = Ask(connection, command);
  if (form == Form::kJson) {
    PrintReply(reply, form);
    return kDone;
  }
  std::string state = "denied";
  if (action == "start") state = absl::StrCat("started on node ", NumberOf(reply, "node"));
  if (action == "allow") {
    state = options.after.empty() ? "allowed, on request"
                                  : "allowed, after " + options.after + " without a quorum";
  }
  std::printf("fallback in %s %s %s\nwarning: %s\n", name.c_str(),
              options.only_checks ? "can be" : "is", state.c_str(),
              FieldOf(reply, "warning").text.c_str());
  return kDone;
}

}  // namespace quorate::cli
