#include "tools/cli/admin_commands.h"

#include <chrono>
#include <cstdio>
#include <nlohmann/json.hpp>
#include <optional>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "tools/cli/conflicts.h"
#include "tools/cli/loss_warnings.h"
#include "tools/cli/processes.h"
#include "tools/cli/retrying_client.h"
#include "tools/cli/verbs.h"

namespace quorate::cli {
namespace {

constexpr std::chrono::seconds kTransferTime(10);
constexpr std::chrono::seconds kTransferRepeatTime(2);
constexpr int kTransferPollMs = 20;

std::optional<std::string> TakeQuotaLimit(Args& args, const std::string& flag) {
  const std::optional<std::string> limit = args.ValueIfGiven(flag);
  return limit ? std::optional(std::to_string(ToNumber(*limit, flag))) : std::nullopt;
}

std::string QuotaText(const RespReply& quota) {
  const auto row = [&quota](const char* label, const char* used, const char* limit) {
    const std::uint64_t most = NumberOf(quota, limit);
    return std::vector<std::string>{label, std::to_string(NumberOf(quota, used)),
                                    most == 0 ? "unlimited" : std::to_string(most)};
  };
  return Table({{"", "used", "quota"},
                row("keys", "rows", "most_rows"),
                row("bytes", "bytes", "most_bytes")});
}

}  // namespace

int RunDrop(const Asking& asking, Args args, Form form) {
  const bool only_checks = args.Has("--check");
  const std::string name = args.WordAfterSubcommand("a namespace name");
  args.End();
  Connection connection = Reach(asking);
  const bool can_be_dropped = name != "default";
  if (only_checks && !can_be_dropped)
    throw Failure(kRefused, "the default namespace cannot be dropped");
  if (only_checks) return CheckLosses(connection, {"NS.LOSSES", name}, form);
  const std::vector<RespReply> losses = FindLosses(connection, {"NS.LOSSES", name});
  if (can_be_dropped && !losses.empty()) {
    WarnOfLosses(losses);
    try {
      SaveLateList(connection, name);
    } catch (const Failure& failure) {
      if (failure.code() == kNoAnswer) throw;
      std::fprintf(stderr, "warning: the late list is not saved: %s\n",
                   Printable(failure.what()).c_str());
    }
  }
  PrintReply(Ask(connection, {"NS.DROP", name}), form,
             [](const RespReply& id) { return "dropped the namespace with ID " + ScalarText(id); });
  return kDone;
}

int RunQuota(const Asking& asking, Args args, Form form) {
  const std::optional<std::string> keys = TakeQuotaLimit(args, "--keys");
  const std::optional<std::string> bytes = TakeQuotaLimit(args, "--bytes");
  const std::string name = args.WordAfterSubcommand("a namespace name");
  args.End();
  RetryingClient client(asking);  // a new namespace has no replica for a moment
  RespReply quota = client.Ask({"NS.QUOTA", name});
  if (keys || bytes) {
    const std::string max_keys = keys.value_or(std::to_string(NumberOf(quota, "most_rows")));
    const std::string max_bytes = bytes.value_or(std::to_string(NumberOf(quota, "most_bytes")));
    client.Ask({"NS.QUOTA", name, max_keys, max_bytes});
    // A follower of an eventual namespace may not have applied them yet.
    for (std::size_t i = 0; i + 1 < quota.parts.size(); i += 2) {
      if (quota.parts[i].text == "most_rows") quota.parts[i + 1].integer = std::stoll(max_keys);
      if (quota.parts[i].text == "most_bytes") quota.parts[i + 1].integer = std::stoll(max_bytes);
    }
  }
  PrintReply(quota, form, QuotaText);
  return kDone;
}

int RunTransfer(const Asking& asking, Args args, Form form) {
  using Clock = std::chrono::steady_clock;
  const std::string name = args.WordAfterSubcommand("a namespace name");
  const std::int64_t target = ToNumber(args.Word("the new leader's node ID"), "the node ID");
  args.End();
  Connection connection = Reach(asking);
  const Clock::time_point until = Clock::now() + kTransferTime;
  for (Clock::time_point send_at = Clock::now();; Sleep(kTransferPollMs)) {
    if (Clock::now() >= send_at) {
      send_at = Clock::now() + kTransferRepeatTime;
      const RespReply reply =
          Need(connection.Ask({"CLUSTER.TRANSFER", name, std::to_string(target)}));
      if (reply.is_error() && (!IsError(reply, "TRYAGAIN") || send_at > until))
        throw Failure(kRefused, reply.text);
    }
    const RespReply info = Need(connection.Ask({"NS.INFO", name}));
    if (!info.is_error() && FieldOf(info, "leader").integer == target) break;
    if (Clock::now() >= until)
      throw Failure(kRefused, absl::StrCat("node ", target, " has not become the leader of ", name,
                                           " in ", kTransferTime.count(), " seconds; ",
                                           Quoted("health"), " shows whether it is ready"));
  }
  if (form == Form::kJson) {
    PrintJson({{"namespace", name}, {"leader", target}});
  } else {
    std::puts(absl::StrCat("node ", target, " leads ", name).c_str());
  }
  return kDone;
}

int RunClock(Args args, Form form) {
  const Asking asking = TakeAsking(args);
  std::vector<std::string> command = {"CLUSTER.RESETCLOCK"};
  if (args.Has("--force")) command.emplace_back("FORCE");
  const std::string action = args.Word("reset");
  if (action != "reset") throw Usage("clock: unknown subcommand \"" + action + "\"");
  args.End();
  Connection connection = Reach(asking);
  const RespReply reply = Need(connection.Ask({command.begin(), command.end()}));
  if (reply.is_error())
    throw Failure(kRefused, absl::StrCat(Render(connection.at()), ": ",
                                         absl::StrReplaceAll(reply.text, {{"FORCE", "--force"}})));
  if (form == Form::kJson) {
    PrintJson({{"correction_ms", reply.integer}});
  } else {
    std::puts(absl::StrCat("the clock is reset; the correction is ", reply.integer, " ms").c_str());
  }
  return kDone;
}

}  // namespace quorate::cli
