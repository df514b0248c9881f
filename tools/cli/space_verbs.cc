// quorate ns: namespaces, and their mode.
#include <cstdio>
#include <utility>

#include "tools/cli/asking.h"
#include "tools/cli/conflicts.h"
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

std::string DroppedText(const RespReply& id) {
  return "dropped the namespace with ID " + ScalarText(id);
}

ReplyFormatter FormatterOfSubcommand(const std::string& subcommand) {
  if (subcommand == "list") return NamespaceListText;
  if (subcommand == "info") return NamespaceInfoText;
  if (subcommand == "history") return HistoryStatusText;
  return subcommand == "drop" ? DroppedText : ScalarText;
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

}  // namespace

int RunSpaces(Args args, Form form) {
  const Asking asking = TakeAsking(args);
  const bool only_look = args.Has("--check");
  const bool follows = args.Has("--watch");
  const std::vector<std::string> retention = TakeHistoryOptions(args);
  const std::string verb = args.Word("list, create, drop, info, mode, history or conflicts");
  if (verb != "list" && verb != "create" && verb != "drop" && verb != "info" && verb != "mode" &&
      verb != "history" && verb != "conflicts")
    throw Usage("ns: unknown subcommand \"" + verb + "\"");
  if ((only_look || follows) && verb != "mode")
    throw Usage("--check and --watch apply only to `ns mode`");
  std::vector<std::string> command = {"NS." + verb};
  if (verb != "list") command.push_back(args.Word("a namespace name"));
  if (verb == "create" || verb == "mode") {
    const std::string mode = args.Word("strong or eventual");
    if (mode != "strong" && mode != "eventual")
      throw Usage("expected strong or eventual, not " + mode);
    command.push_back(mode);
  }
  const std::string action = verb == "history" ? args.WordOr("") : "";
  if (!action.empty() && action != "on")
    throw Usage("expected on, not " + Printable(action) + "; a history cannot be turned off");
  if (action.empty() && !retention.empty())
    throw Usage("--revisions and --bytes apply only to `ns history NAME on`");
  if (!action.empty()) command.push_back(action);
  command.insert(command.end(), retention.begin(), retention.end());
  args.End();
  if (verb == "conflicts") return ListConflicts(asking, command[1], form);
  if (only_look) {
    const int code = CheckSwitch(asking, command[1], command[2], form);
    if (code == kDone && command[2] == "strong") WarnOfFutureWrites(asking, command[1]);
    return code;
  }
  if (follows) return WatchSwitch(asking, command[1], command[2], form);
  if (verb == "mode") return RequestSwitch(asking, command[1], command[2], form);
  Connection connection = Reach(asking);
  const RespReply reply = Ask(connection, command);
  PrintReply(reply, form, action.empty() ? FormatterOfSubcommand(verb) : ScalarText);
  return kDone;
}

}  // namespace quorate::cli
