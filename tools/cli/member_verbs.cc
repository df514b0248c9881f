// quorate members: who is one, comes or goes.
#include <algorithm>
#include <cstdio>
#include <nlohmann/json.hpp>

#include "absl/strings/str_cat.h"
#include "tools/cli/asking.h"
#include "tools/cli/loss_warnings.h"
#include "tools/cli/processes.h"
#include "tools/cli/status_text.h"
#include "tools/cli/verbs.h"

namespace quorate::cli {
namespace {

using Json = nlohmann::ordered_json;

constexpr std::size_t kRounds = 40;  // to all nodes, without an answer

struct Change {
  std::int64_t goes = 0;
  std::int64_t comes = 0;
};

// A line whenever something has changed, until every namespace has the members that are wanted.
int Watch(Asking asking, Change change, Form form) {
  std::string shown;
  std::size_t turn = 0;  // some may have left, and know nothing
  for (bool is_over = false; !is_over; Sleep(50)) {
    Connection connection = Reach(asking);
    const absl::StatusOr<RespReply> seen = connection.Ask({"CLUSTER.MEMBERS"});
    if (!seen.ok() || seen->is_error()) {
      std::rotate(asking.nodes.begin(), asking.nodes.begin() + 1, asking.nodes.end());
      if (++turn < asking.nodes.size() * kRounds) continue;
      Need(seen.status());
      throw Failure(kRefused, seen->text);
    }
    const std::int64_t behind = seen->Find("namespaces_behind")->integer;
    Json members = Json::array();
    std::string line;
    is_over = behind == 0;
    bool has_come =
        change.comes == 0;  // the node that is asked may not have heard of the order yet
    for (const RespReply& member : seen->Find("members")->parts) {
      const std::string standing = member.Find("standing")->text;
      const std::int64_t node = member.Find("node")->integer;
      is_over = is_over && standing == "member" && node != change.goes;
      has_come = has_come || node == change.comes;
      members.push_back({{"node", node}, {"standing", standing}});
      absl::StrAppend(&line, line.empty() ? "" : ", ", node,
                      standing == "member" ? ""
                      : standing == "goes" ? " (leaving)"
                                           : " (joining)");
    }
    is_over = is_over && has_come;
    if (behind > 0) absl::StrAppend(&line, "; namespaces still changing members: ", behind);
    const std::string blocker = MemberChangeBlockerText(*seen);
    if (!blocker.empty()) absl::StrAppend(&line, "; ", blocker);
    if (line == shown) continue;
    shown = line;
    if (form == Form::kJson) {
      Json blocked_by = Json::array();
      if (const RespReply* const nodes = seen->Find("blocked_by")) {
        for (const RespReply& node : nodes->parts) blocked_by.push_back(node.integer);
      }
      PrintJsonLine(
          {{"members", members}, {"namespaces_behind", behind}, {"blocked_by", blocked_by}});
    } else {
      std::printf("members: %s\n", line.c_str());
      std::fflush(stdout);
    }
  }
  return kDone;
}

}  // namespace

int RunMembers(Args args, Form form) {
  const Asking asking = TakeAsking(args);
  const bool lost = args.Has("--lost");
  const bool follows = args.Has("--watch");
  const bool only_checks = args.Has("--check");
  const std::string verb = args.WordOr("");
  std::vector<std::string> command = {"CLUSTER.MEMBERS"};
  Change change;
  const auto number = [&args](const std::string& what) {
    const std::int64_t node = ToNumber(args.Word(what), what);
    if (node == 0) throw Usage(what + ": 0 is not a node ID; they start at 1");
    return node;
  };
  if (verb == "remove" || verb == "replace") change.goes = number("the member's node ID");
  if (verb == "add" || verb == "replace") change.comes = number("the new node's ID");
  if (change.comes != 0) {
    const std::string place = args.Word("the new node's peer address (HOST:PORT)");
    command = verb == "add"
                  ? std::vector<std::string>{"CLUSTER.ADD"}
                  : std::vector<std::string>{"CLUSTER.REPLACE", std::to_string(change.goes)};
    command.insert(command.end(), {std::to_string(change.comes), place});
  } else if (change.goes != 0) {
    command = {"CLUSTER.REMOVE", std::to_string(change.goes)};
  } else if (!verb.empty()) {
    throw Usage("members: unknown subcommand \"" + verb + "\"");
  }
  if (lost && change.goes == 0)
    throw Usage("--lost applies only to `members remove` and `members replace`");
  if (lost) command.push_back("LOST");
  if (only_checks && (!lost || follows))
    throw Usage("--check applies only with --lost, and without --watch");
  args.End();
  Connection connection = Reach(asking);
  const std::vector<std::string> query = {"CLUSTER.LOSSES", std::to_string(change.goes)};
  if (only_checks) return CheckLosses(connection, query, form);
  if (lost) WarnOfLosses(FindLosses(connection, query));
  const RespReply reply = Ask(connection, command);
  // With --watch and --json all are lines of one kind.
  if (!follows || form == Form::kPeople)
    PrintReply(reply, form, verb.empty() ? MembersText : ScalarText);
  return follows ? Watch(asking, change, form) : kDone;
}

}  // namespace quorate::cli
