// quorate ns: namespaces, and their mode.
#include <cstdio>

#include "tools/cli/asking.h"
#include "tools/cli/switch_watch.h"
#include "tools/cli/verbs.h"

namespace quorate::cli {

int RunSpaces(Args args, Form form) {
  const Asking asking = TakeAsking(args);
  const bool only_look = args.Has("--check");
  const bool follows = args.Has("--watch");
  const std::string verb = args.Word("list, create, drop, info or mode");
  if (verb != "list" && verb != "create" && verb != "drop" && verb != "info" && verb != "mode")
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
  args.End();
  if (only_look) return CheckSwitch(asking, command[1], command[2], form);
  if (follows) return WatchSwitch(asking, command[1], command[2], form);
  Connection connection = Reach(asking);
  const RespReply reply = Ask(connection, command);
  std::fputs(Show(reply, form).c_str(), stdout);
  if (reply.text == "STARTED" && form == Form::kPeople)
    std::puts(
        "the switch continues in the background; repeat the command with --watch to follow it");
  return kDone;
}

}  // namespace quorate::cli
