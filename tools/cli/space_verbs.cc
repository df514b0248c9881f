// quorate ns: namespaces, and their mode.
#include <cstdio>
#include <utility>

#include "absl/strings/str_split.h"
#include "tools/cli/admin_commands.h"
#include "tools/cli/asking.h"
#include "tools/cli/conflicts.h"
#include "tools/cli/fallback_command.h"
#include "tools/cli/health_survey.h"
#include "tools/cli/status_text.h"
#include "tools/cli/switch_watch.h"
#include "tools/cli/verbs.h"

namespace quorate::cli {
namespace {

// The arguments of NS.HISTORY after ON.
std::vector<std::string> TakeHistoryOptions(Args& args) {
  std::vector<std::string> options;
  for (const auto& [flag, option] :
       {std::pair("--revisions", "REVISIONS"), std::pair("--bytes", "BYTES")}) {
    const std::string limit = args.Value(flag, "");
    if (limit.empty()) continue;
    if (ToNumber(limit, flag) < 0) throw Usage(std::string(flag) + ": must be at least 0");
    options.insert(options.end(), {option, limit});
  }
  return options;
}

ReplyFormatter FormatterOfSubcommand(const std::string& subcommand) {
  if (subcommand == "list") return NamespaceListText;
  if (subcommand == "info") return NamespaceInfoText;
  return subcommand == "history" ? HistoryStatusText : ScalarText;
}

void WarnOfFutureWrites(const Asking& asking, const std::string& name) {
  Survey survey;
  try {
    survey = SurveyCluster(asking);
  } catch (const Failure&) {
    return;  // the check has its result without it
  }
  for (const auto& member : survey) {
    const std::optional<NodeReport>& report = member.second.report;
    if (!report) continue;
    for (const SurveyedAlarm& alarm : report->alarm_cases) {
      if (alarm.name != "future_timestamps" || alarm.name_space != name) continue;
      std::fprintf(stderr,
                   "warning: the switch will spread the future timestamps of node %s; if it then "
                   "aborts, no member accepts writes to this namespace until a switch completes\n",
                   std::to_string(member.first).c_str());
    }
  }
}

struct NamespaceOptions {
  explicit NamespaceOptions(Args& args)
      : only_checks(args.Has("--check")),
        follows(args.Has("--watch")),
        force(args.Has("--force")),
        after(args.Value("--after", "")) {
    const std::string nodes = args.Value("--without", "");
    if (nodes.empty()) return;
    for (const absl::string_view node : absl::StrSplit(nodes, ','))
      without.push_back(ToNumber(std::string(node), "--without"));
  }

  void CheckFor(const std::string& subcommand) const {
    if ((follows || force || !without.empty()) && subcommand != "mode")
      throw Usage("--watch, --without and --force apply only to `ns mode`");
    if (!after.empty() && subcommand != "fallback")
      throw Usage("--after applies only to `ns fallback NAME allow`");
    if (only_checks && subcommand != "mode" && subcommand != "fallback")
      throw Usage("--check does not apply to `ns " + subcommand + "`");
  }

  bool only_checks;
  bool follows;
  bool force;
  std::string after;
  std::vector<std::int64_t> without;
};

int RunModeCommand(const Asking& all, const SwitchOrder& order, const NamespaceOptions& options,
                   Form form) {
  if (order.mode == "strong" ? order.force : !order.without.empty())
    throw Usage(
        "--without applies only to a switch to strong, and --force only to one to eventual");
  const Asking asking = WithoutAbsentees(all, order);
  if (!options.only_checks)
    return options.follows ? WatchSwitch(asking, order, form) : RequestSwitch(asking, order, form);
  const int code = CheckSwitch(asking, order, form);
  if (code == kDone && order.mode == "strong") WarnOfFutureWrites(asking, order.name);
  return code;
}

// Options may precede it, so it is found in a copy without them.
std::string FindSubcommand(Args copy) {
  for (const char* const flag :
       {"--check", "--watch", "--force", "--late", "--all", "--clear", "--apply"})
    copy.Has(flag);
  for (const char* const option : {"--after", "--without", "--revisions", "--bytes", "--keys",
                                   "--save", "--prefix", "--reason"})
    copy.Value(option, "");
  return copy.Word(
      "list, create, drop, info, mode, fallback, hashes, history, quota, transfer or conflicts");
}

}  // namespace

int RunSpaces(Args args, Form form) {
  const Asking asking = TakeAsking(args);
  const std::string verb = FindSubcommand(args);
  if (verb == "conflicts") return RunConflicts(asking, std::move(args), form);
  if (verb == "drop") return RunDrop(asking, std::move(args), form);
  if (verb == "quota") return RunQuota(asking, std::move(args), form);
  if (verb == "transfer") return RunTransfer(asking, std::move(args), form);
  const NamespaceOptions options(args);
  const std::vector<std::string> retention = TakeHistoryOptions(args);
  args.Word("a subcommand");
  if (verb != "list" && verb != "create" && verb != "info" && verb != "mode" && verb != "history" &&
      verb != "fallback" && verb != "hashes")
    throw Usage("ns: unknown subcommand \"" + verb + "\"");
  options.CheckFor(verb);
  if (verb == "fallback" && retention.empty())
    return RunFallback(asking, std::move(args), {options.after, options.only_checks}, form);
  std::vector<std::string> command = {"NS." + verb};
  if (verb != "list") command.push_back(args.Word("a namespace name"));
  if (verb == "create" || verb == "mode") {
    const std::string mode = args.Word("strong or eventual");
    if (mode != "strong" && mode != "eventual")
      throw Usage("expected strong or eventual, not " + mode);
    command.push_back(mode);
  }
  if (verb == "hashes") {
    const std::string writes = args.Word("lww or strong");
    if (writes != "lww" && writes != "strong")
      throw Usage("expected lww or strong, not " + Printable(writes));
    command.push_back(writes);
  }
  const std::string action = verb == "history" ? args.WordOr("") : "";
  if (!action.empty() && action != "on")
    throw Usage("expected on, not " + Printable(action) + "; a history cannot be turned off");
  if (action.empty() && !retention.empty())
    throw Usage("--revisions and --bytes apply only to `ns history NAME on`");
  if (!action.empty()) command.push_back(action);
  command.insert(command.end(), retention.begin(), retention.end());
  args.End();
  if (verb == "mode")
    return RunModeCommand(asking, {command[1], command[2], options.without, options.force}, options,
                          form);
  Connection connection = Reach(asking);
  const RespReply reply = Ask(connection, command);
  PrintReply(reply, form, action.empty() ? FormatterOfSubcommand(verb) : ScalarText);
  return kDone;
}

}  // namespace quorate::cli
