// A new node in the place of another one.
#include <signal.h>

#include <algorithm>
#include <chrono>
#include <filesystem>

#include "absl/strings/str_cat.h"
#include "tools/cli/bring_up.h"
#include "tools/cli/dev_cluster.h"
#include "tools/cli/failure.h"
#include "tools/cli/processes.h"

namespace quorate::cli {
namespace {

using Clock = std::chrono::steady_clock;

constexpr int kHandOverMs = 60'000;

bool Contains(const std::vector<int>& numbers, int number) {
  return std::find(numbers.begin(), numbers.end(), number) != numbers.end();
}

}  // namespace

absl::Status DevCluster::Replace(int number, Old old) {
  const auto gone = [&] {
    return std::find_if(nodes_.begin(), nodes_.end(),
                        [number](const DevNode& node) { return node.number == number; });
  };
  const auto fresh = [&] {
    return std::find_if(nodes_.begin(), nodes_.end(),
                        [number](const DevNode& node) { return node.replaces == number; });
  };
  const auto end = [&](int signal) {
    if (!IsAlive(*gone())) return absl::OkStatus();
    if (const absl::Status told = Signal(*gone(), signal); !told.ok()) return told;
    return WaitForEnd(gone()->process, kEndMs)
               ? absl::OkStatus()
               : absl::UnavailableError(absl::StrCat("node ", number, " did not exit in time"));
  };
  if (gone() == nodes_.end())
    return absl::NotFoundError(absl::StrCat("node ", number, " is not in this cluster"));
  if (gone()->replaces != 0) {
    return absl::FailedPreconditionError(
        absl::StrCat("node ", number, " is part of an unfinished replacement; first run ",
                     Advice(absl::StrCat("dev replace ", gone()->replaces))));
  }
  const bool goes_on = fresh() != nodes_.end();
  const DevNode next = goes_on ? *fresh() : NextFor(number);
  if (const absl::Status free = CheckPorts(next); !free.ok()) return free;
  if (!goes_on) {
    if (const absl::Status joined = Join(next); !joined.ok()) return joined;
  }
  if (old == Old::kIsLost) {
    if (const absl::Status ended = end(SIGKILL); !ended.ok()) return ended;
  }
  if (const absl::Status started = Start(*fresh()); !started.ok()) return started;
  std::vector<std::string> order = {"CLUSTER.REPLACE", std::to_string(number),
                                    std::to_string(next.number),
                                    absl::StrCat("127.0.0.1:", next.peer_port)};
  if (old == Old::kIsLost) order.push_back("LOST");
  if (const absl::Status told = TellMember(next.number, order); !told.ok()) return told;
  const Clock::time_point until = Clock::now() + std::chrono::milliseconds(kHandOverMs);
  for (; Clock::now() < until; Sleep(kPauseMs)) {
    if (!IsAlive(*fresh())) {
      return absl::UnavailableError(
          absl::StrCat("node ", next.number, " has exited; see ", LogOf(next)));
    }
    // Whoever does not answer may come to know that it is none.
    const absl::StatusOr<std::vector<int>> members = MembersAt(*fresh());
    if (!members.ok() || Contains(*members, number)) continue;
    if (const absl::Status ended = end(SIGTERM); !ended.ok()) return ended;
    std::error_code error;
    std::filesystem::remove_all(DataOf(*gone()), error);
    fresh()->replaces = 0;
    nodes_.erase(gone());
    return Save();
  }
  return absl::DeadlineExceededError(
      absl::StrCat("timed out: node ", number, " is still a member; see ", Quoted("members")));
}

DevNode DevCluster::NextFor(int replaces) const {
  DevNode fresh{.number = last_number_ + 1, .replaces = replaces};
  fresh.client_port = first_port_ + last_number_;  // as `GrpcFlagsOf` has told the running nodes
  for (const DevNode& node : nodes_) {
    fresh.client_port = std::max(fresh.client_port, node.client_port + 1);
    fresh.peer_port = std::max(fresh.peer_port, node.peer_port + 1);
  }
  return fresh;
}

// Whoever is interrupted before the end has used up a number, and nothing else.
absl::Status DevCluster::Join(const DevNode& fresh) {
  std::error_code error;
  for (const std::string& path : {DataOf(fresh), LogOf(fresh)}) {
    if (!std::filesystem::exists(path, error)) continue;
    return absl::FailedPreconditionError(
        absl::StrCat(path, " already exists and does not belong to this cluster; move it away"));
  }
  last_number_ = fresh.number;
  if (const absl::Status saved = Save(); !saved.ok()) return saved;
  nodes_.push_back(fresh);
  if (const absl::Status begun = Begin(fresh, "join"); !begun.ok()) return begun;
  return Save();
}

absl::Status DevCluster::TellMember(int fresh, const std::vector<std::string>& order) const {
  std::string why = "no other node is running";
  for (const DevNode& node : nodes_) {
    if (node.number == fresh || !IsAlive(node) || IsPaused(node)) continue;
    const absl::StatusOr<std::vector<int>> members = MembersAt(node);
    if (members.ok() && Contains(*members, fresh)) return absl::OkStatus();
    absl::StatusOr<Connection> connection = Talk(node);
    if (!connection.ok()) continue;
    const absl::StatusOr<RespReply> reply = connection->Ask({order.begin(), order.end()});
    if (reply.ok() && !reply->is_error()) return absl::OkStatus();
    why = reply.ok() ? reply->text : std::string(reply.status().message());
  }
  return absl::UnavailableError(why);
}

absl::StatusOr<std::vector<int>> DevCluster::MembersAt(const DevNode& node) const {
  absl::StatusOr<Connection> connection = Talk(node);
  if (!connection.ok()) return connection.status();
  const absl::StatusOr<RespReply> reply = connection->Ask({"CLUSTER.MEMBERS"});
  const RespReply* const members = reply.ok() ? reply->Find("members") : nullptr;
  if (members == nullptr) return absl::UnavailableError("the node did not return its members");
  std::vector<int> numbers;
  for (const RespReply& member : members->parts)
    numbers.push_back(static_cast<int>(member.Find("node")->integer));
  return numbers;
}

}  // namespace quorate::cli
