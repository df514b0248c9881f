#include "tools/cli/switch_watch.h"

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <nlohmann/json.hpp>
#include <optional>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "tools/cli/processes.h"
#include "tools/cli/show.h"
#include "tools/cli/status_text.h"
#include "tools/cli/write_probes.h"

namespace quorate::cli {
namespace {

using Clock = std::chrono::steady_clock;
using Json = nlohmann::ordered_json;

constexpr int kSettleMs = 1'000;  // what is over by then is not in the way
constexpr int kSilenceMs = 10'000;
constexpr std::chrono::seconds kUnwatchedWait{5};

struct Blocker {
  std::string why;
  std::int64_t member = 0;  // 0: nobody's fault
  friend bool operator==(const Blocker&, const Blocker&) = default;
};

// What NS.INFO tells of a switch.
struct Outlook {
  std::string mode;
  std::string phase;
  std::string given_up;
  std::vector<Blocker> blockers;
  std::int64_t round_trips = 0;
  std::int64_t to_fetch = 0;
  std::string advice;
  std::string warning = {};  // of a dry run, like the next
  std::vector<std::string> refused_commands = {};
};

Outlook Read(const RespReply& reply) {
  const auto part = [&reply](const char* key) {
    const RespReply* const value = reply.Find(key);
    return value == nullptr ? RespReply() : *value;
  };
  Outlook outlook{part("mode").text,
                  part("phase").text,
                  part("last_given_up").text,
                  {},
                  part("pause_round_trips").integer,
                  part("pause_entries_to_fetch").integer,
                  part("switch_advice").text,
                  part("switch_warning").text};
  for (const RespReply& command : part("refused_commands").parts)
    outlook.refused_commands.push_back(command.text);
  for (const RespReply& blocker : part("blockers").parts)
    outlook.blockers.push_back({blocker.Find("why")->text, blocker.Find("member")->integer});
  return outlook;
}

std::string Describe(const Blocker& blocker) {
  return SwitchBlockerText(blocker.why, blocker.member);
}

std::string Describe(const std::vector<Blocker>& blockers) {
  std::string text;
  for (const Blocker& blocker : blockers)
    absl::StrAppend(&text, text.empty() ? "" : "; ", Describe(blocker));
  return text;
}

Json JsonOf(const std::vector<Blocker>& blockers) {
  Json json = Json::array();
  for (const Blocker& blocker : blockers)
    json.push_back({{"why", blocker.why}, {"member", blocker.member}});
  return json;
}

std::string ExpectedPause(const Outlook& outlook) {
  if (outlook.round_trips == 0 && outlook.mode == "eventual" && outlook.phase == "steady")
    return "the write pause cannot be estimated without a leader";
  if (outlook.round_trips == 0) return "the switch needs only one log entry";
  return absl::StrCat(
      "writes would pause for ", outlook.round_trips,
      " round trips between the nodes, each with a disk sync",
      outlook.to_fetch == 0
          ? ""
          : absl::StrCat(", and while members fetch ",
                         Counted(outlook.to_fetch, "missing entry", "missing entries")));
}

std::string Meaning(const Outlook& outlook, const std::string& mode) {
  if (outlook.phase != "steady") return SwitchPhaseText(outlook.phase);
  return outlook.mode == mode ? "done" : "aborted";
}

bool IsThere(const Outlook& outlook, const std::string& mode) {
  return outlook.mode == mode && outlook.phase == "steady";
}

std::vector<std::string> CommandOf(const SwitchOrder& order) {
  std::vector<std::string> command = {"NS.MODE", order.name, order.mode};
  if (!order.without.empty())
    command.insert(command.end(), {"WITHOUT", absl::StrJoin(order.without, ",")});
  if (order.force) command.emplace_back("FORCE");
  return command;
}

std::vector<std::string> DryRunOf(const SwitchOrder& order) {
  std::vector<std::string> command = CommandOf(order);
  command.emplace_back("CHECK");
  return command;
}

// What a switch would meet. What passes by itself is waited for.
Outlook Plan(Connection& connection, const SwitchOrder& order) {
  const Clock::time_point until = Clock::now() + std::chrono::milliseconds(kSettleMs);
  for (;; Sleep(50)) {
    Outlook outlook = Read(Ask(connection, DryRunOf(order)));
    if (outlook.blockers.empty() || IsThere(outlook, order.mode) || Clock::now() >= until)
      return outlook;
  }
}

Json JsonOf(const Outlook& plan, const std::string& name, const std::string& mode) {
  return {{"namespace", name},
          {"from", plan.mode},
          {"to", mode},
          {"would_go", IsThere(plan, mode) || plan.blockers.empty()},
          {"in_the_way", IsThere(plan, mode) ? Json::array() : JsonOf(plan.blockers)},
          {"pause_round_trips", IsThere(plan, mode) ? 0 : plan.round_trips},
          {"pause_entries_to_fetch", plan.to_fetch},
          {"advice", IsThere(plan, mode) ? "" : plan.advice},
          {"refused_commands", plan.refused_commands}};
}

void PrintPlan(const Outlook& plan, const std::string& name, const std::string& mode) {
  std::printf("%s is %s; a switch to %s %s\n", name.c_str(), plan.mode.c_str(), mode.c_str(),
              !plan.blockers.empty() ? "is blocked:"
              : plan.warning.empty() ? "can start now: nothing blocks it"
                                     : "can start now, but some commands will fail");
  for (const Blocker& blocker : plan.blockers)
    std::printf("  %s\n", SwitchBlockerText(blocker.why, blocker.member, plan.phase).c_str());
  std::printf("%s%s\n", plan.blockers.empty() ? "" : "once unblocked, ",
              ExpectedPause(plan).c_str());
  if (!plan.advice.empty())
    std::printf("%s%s\n", plan.mode == "strong" ? "warning: " : "", plan.advice.c_str());
  if (!plan.warning.empty()) std::printf("warning: %s\n", plan.warning.c_str());
}

// A line for each phase, and for each change of what it waits for.
class Follower {
 public:
  // Without a `form` it prints nothing.
  Follower(const Asking& asking, std::string name, std::string mode, std::optional<Form> form)
      : asking_(asking), name_(std::move(name)), mode_(std::move(mode)), form_(form) {}

  // Returns how it stands in the end.
  Outlook Run(Clock::time_point until = Clock::time_point::max()) {
    for (;; Sleep(1)) {
      const Outlook now = Next();
      if (form_ && !IsSame(now)) Tell(now);
      if (now.phase == "steady" || Clock::now() >= until) return now;
      shown_ = now;
    }
  }

  const std::vector<Blocker>& last_blockers() const { return shown_.blockers; }

 private:
  // Between two leaders nobody can say; and the node that was asked may be the one that has gone.
  Outlook Next() {
    const Clock::time_point until = Clock::now() + std::chrono::milliseconds(kSilenceMs);
    for (std::string why;; Sleep(20)) {
      if (Clock::now() >= until)
        throw Failure(kNoAnswer, "cannot get the status of the switch: " + why);
      if (!connection_) {
        std::rotate(asking_.nodes.begin(), asking_.nodes.begin() + 1, asking_.nodes.end());
        connection_.emplace(Reach(asking_));
      }
      const absl::StatusOr<RespReply> reply = connection_->Ask({"NS.INFO", name_}, kSilenceMs / 5);
      // Without a leader a node tells what it knows itself, which may be long ago.
      const bool is_answer = reply.ok() && !reply->is_error();
      if (is_answer && reply->Find("leader")->integer != 0) return Read(*reply);
      why = !reply.ok() ? std::string(reply.status().message())
            : is_answer ? "the namespace has no leader"
                        : reply->text;
      connection_.reset();
    }
  }

  bool IsSame(const Outlook& now) const {
    return now.mode == shown_.mode && now.phase == shown_.phase && now.blockers == shown_.blockers;
  }

  void Tell(const Outlook& now) const {
    const double ms = std::chrono::duration<double, std::milli>(Clock::now() - start_).count();
    const std::vector<Blocker> waits =
        now.phase == "steady" ? std::vector<Blocker>() : now.blockers;
    if (form_ == Form::kJson) {
      return PrintJsonLine(
          {{"ms", ms}, {"mode", now.mode}, {"phase", now.phase}, {"waits_for", JsonOf(waits)}});
    }
    std::printf("%8.1f ms  %-19s  %s%s%s\n", ms, (now.mode + ", " + now.phase).c_str(),
                Meaning(now, mode_).c_str(), waits.empty() ? "" : "; ", Describe(waits).c_str());
    std::fflush(stdout);
  }

  Asking asking_;
  const std::string name_;
  const std::string mode_;
  const std::optional<Form> form_;
  const Clock::time_point start_ = Clock::now();
  std::optional<Connection> connection_;
  Outlook shown_;
};

Failure AbortedSwitch(const std::string& name, const Outlook& end, const Follower& follower) {
  const std::string because = end.given_up == "by-order" ? "" : Describe(follower.last_blockers());
  return Failure(kRefused,
                 absl::StrCat("the switch was aborted and ", name, " is still ", end.mode, ": ",
                              because.empty() ? SwitchAbortText(end.given_up) : because,
                              end.advice.empty() ? "" : "\n", end.advice));
}

void PrintPause(const WriteProbes::Seen& seen) {
  if (seen.nodes == 0) {
    std::printf("the write pause was not measured: %s\n", seen.refusal.c_str());
  } else {
    std::printf("writes paused for %.1f ms, the longest wait of test writes at %s\n", seen.pause_ms,
                Counted(seen.nodes, "node").c_str());
  }
}

}  // namespace

Asking WithoutAbsentees(Asking asking, const SwitchOrder& order) {
  if (order.without.empty()) return asking;
  std::vector<Endpoint> others;
  for (const Endpoint& at : asking.nodes) {
    absl::StatusOr<Connection> connection = Connection::Open({at}, kConnectMs, asking.as);
    if (!connection.ok()) continue;
    const RespReply status = connection->Ask({"CLUSTER.STATUS"}, kConnectMs).value_or(RespReply());
    const RespReply* const node = status.Find("node");
    if (node != nullptr && std::ranges::count(order.without, node->integer) == 0)
      others.push_back(at);
  }
  if (!others.empty()) asking.nodes = std::move(others);
  return asking;
}

int CheckSwitch(const Asking& asking, const SwitchOrder& order, Form form) {
  const std::string& name = order.name;
  const std::string& mode = order.mode;
  Connection connection = Reach(asking);
  const Outlook plan = Plan(connection, order);
  const bool is_there = IsThere(plan, mode);
  if (form == Form::kJson) {
    PrintJson(JsonOf(plan, name, mode));
  } else if (is_there) {
    std::printf("%s is already %s\n", name.c_str(), mode.c_str());
  } else {
    PrintPlan(plan, name, mode);
  }
  return is_there || plan.blockers.empty() ? kDone : kRefused;
}

int WatchSwitch(const Asking& asking, const SwitchOrder& order, Form form) {
  const std::string& name = order.name;
  const std::string& mode = order.mode;
  Connection connection = Reach(asking);
  const Outlook plan = Plan(connection, order);
  if (form == Form::kJson) {
    PrintJsonLine({{"plan", JsonOf(plan, name, mode)}});
  } else if (!IsThere(plan, mode)) {
    PrintPlan(plan, name, mode);
  }
  WriteProbes probes(asking, name);
  Follower follower(asking, name, mode, form);
  Ask(connection, CommandOf(order));
  const Outlook end = follower.Run();
  const WriteProbes::Seen seen = probes.End();
  const bool is_there = IsThere(end, mode);
  if (form == Form::kJson) {
    PrintJsonLine(
        {{"done", is_there},
         {"given_up", is_there ? Json() : Json(end.given_up)},
         {"because_of", JsonOf(is_there ? std::vector<Blocker>() : follower.last_blockers())},
         {"write_pause_ms", seen.nodes == 0 ? Json() : Json(seen.pause_ms)}});
    return is_there ? kDone : kRefused;
  }
  PrintPause(seen);
  if (is_there) return kDone;
  throw AbortedSwitch(name, end, follower);
}

int RequestSwitch(const Asking& asking, const SwitchOrder& order, Form form) {
  const std::string& name = order.name;
  const std::string& mode = order.mode;
  Connection connection = Reach(asking);
  // The switch itself reports why the dry run has failed.
  const std::vector<std::string> dry_run = DryRunOf(order);
  const std::string warning = Read(Need(connection.Ask({dry_run.begin(), dry_run.end()}))).warning;
  const RespReply reply = Ask(connection, CommandOf(order));
  if (!warning.empty()) std::fprintf(stderr, "warning: %s\n", warning.c_str());
  std::string outcome;
  if (reply.text == "STARTED") {
    Follower follower(asking, name, mode, std::nullopt);
    Outlook end;
    try {
      end = follower.Run(Clock::now() + kUnwatchedWait);
    } catch (const Failure&) {
      end.phase = "unknown";  // the switch has started, although no node can report on it
    }
    if (end.phase == "steady" && end.given_up != "not") throw AbortedSwitch(name, end, follower);
    outcome = end.phase == "steady"
                  ? absl::StrCat(name, " is now ", end.mode)
                  : absl::StrCat(Describe(end.blockers), end.blockers.empty() ? "" : "\n",
                                 "the switch continues in the background and can still be aborted; "
                                 "repeat the command with --watch to follow it",
                                 end.advice.empty() ? "" : "\n", end.advice);
  }
  PrintReply(reply, form, ScalarText);
  if (form == Form::kPeople && !outcome.empty()) std::puts(outcome.c_str());
  return kDone;
}

}  // namespace quorate::cli
