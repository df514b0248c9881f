// quorate dev: a cluster on this machine.
#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <nlohmann/json.hpp>

#include "absl/strings/str_cat.h"
#include "tools/cli/bring_up.h"
#include "tools/cli/dev_load.h"
#include "tools/cli/processes.h"
#include "tools/cli/retrying_client.h"
#include "tools/cli/verbs.h"

namespace quorate::cli {
namespace {

using Json = nlohmann::ordered_json;

constexpr int kElectionMs = 3'000;

DevCluster LoadCluster(Args& args) {
  const std::string folder = TakeFolder(args, kDevFolder);
  args.End();
  return Need(DevCluster::Load(folder));
}
// Nobody else changes it meanwhile.
DevCluster LoadToChange(Args& args) {
  const std::string folder = TakeFolder(args, kDevFolder);
  args.End();
  if (DevCluster::StandsIn(folder)) Need(HoldFolder(folder));
  return Need(DevCluster::Load(folder));
}

std::string StateOf(const DevCluster& cluster, const DevNode& node, int leader) {
  if (!cluster.IsAlive(node)) return "down";
  std::string state = cluster.IsPaused(node) ? "paused" : "up";
  if (node.number == cluster.cut_off()) state += ", partitioned";
  if (node.number == leader) state += ", leads default";
  return state;
}

std::string GrpcAddressOf(const DevNode& node) {
  return absl::StrCat("127.0.0.1:", node.client_port + kGrpcPortsAhead);
}

int PrintCluster(const DevCluster& cluster, Form form) {
  const int leader = cluster.Leader();
  std::vector<std::vector<std::string>> rows = {{"node", "state", "clients", "process", "data"}};
  Json nodes = Json::array();
  for (const DevNode& node : cluster.nodes()) {
    const bool is_alive = cluster.IsAlive(node);
    const std::string clients = absl::StrCat("127.0.0.1:", node.client_port);
    rows.push_back({std::to_string(node.number), StateOf(cluster, node, leader), clients,
                    is_alive ? std::to_string(node.process) : "-", cluster.DataOf(node)});
    nodes.push_back({{"node", node.number},
                     {"state", !is_alive                ? "down"
                               : cluster.IsPaused(node) ? "paused"
                                                        : "up"},
                     {"cut_off", node.number == cluster.cut_off()},
                     {"leads_default", node.number == leader},
                     {"clients", clients},
                     {"admin", absl::StrCat("127.0.0.1:", node.client_port + kAdminPortsAhead)},
                     {"grpc", cluster.ServesGrpc(node) ? Json(GrpcAddressOf(node)) : Json()},
                     {"sentinel", cluster.ServesSentinel(node)
                                      ? Json(Render(DevSentinelAddress(node.client_port)))
                                      : Json()},
                     {"process", is_alive ? Json(node.process) : Json()},
                     {"data", cluster.DataOf(node)}});
  }
  if (form == Form::kJson) {
    PrintJson(Json{{"folder", cluster.folder()}, {"nodes", nodes}});
  } else {
    std::fputs(Table(rows).c_str(), stdout);
  }
  return kDone;
}

bool IsOnPath(const std::string& program) {
  std::string path = getenv("PATH") == nullptr ? "" : getenv("PATH");
  while (!path.empty()) {
    const std::string folder = path.substr(0, path.find(':'));
    path.erase(0, folder.size() + 1);
    if (access((folder + "/" + program).c_str(), X_OK) == 0) return true;
  }
  return false;
}

void PrintHints(const DevCluster& cluster) {
  const std::string first =
      IsOnPath("redis-cli")
          ? absl::StrCat("redis-cli -p ", cluster.nodes().back().client_port, " set hello world")
          : cluster.CommandFor("put hello world");
  std::printf("\ntry:  %s\n      %s    (in a second terminal: %s)\n      %s\n", first.c_str(),
              cluster.CommandFor("dev load").c_str(), cluster.CommandFor("dev kill leader").c_str(),
              cluster.CommandFor("dev down").c_str());
  const DevNode& node = cluster.nodes().front();
  if (cluster.ServesGrpc(node))
    std::printf("\ngRPC and etcd clients connect to %s\n", GrpcAddressOf(node).c_str());
  std::string sentinels;
  for (const DevNode& one : cluster.nodes()) {
    if (cluster.ServesSentinel(one))
      absl::StrAppend(&sentinels, " ", Render(DevSentinelAddress(one.client_port)));
  }
  if (!sentinels.empty())
    std::printf("Redis Sentinel clients connect to%s (service name: a namespace)\n",
                sentinels.c_str());
}

void ProvideEtcdNamespace(const DevCluster& cluster) {
  if (!cluster.ServesGrpc(cluster.nodes().front())) return;
  RetryingClient client({.nodes = cluster.Clients(), .hint = {}, .as = {}, .space = {}});
  RespReply reply = client.Try({"NS.CREATE", kEtcdNamespace, "strong"});
  if (!reply.is_error()) reply = client.Try({"NS.HISTORY", kEtcdNamespace, "ON"});
  // It may have been switched since.
  if (IsError(reply, "ERR it is there already") || IsError(reply, "WRONGMODE")) return;
  if (reply.is_error()) throw Failure(kRefused, reply.text);
  // These replies wait until that node has applied the changes. One that is being replaced may fail to reply.
  for (const DevNode& node : cluster.nodes()) {
    absl::StatusOr<Connection> connection = cluster.Talk(node);
    if (!connection.ok() ||
        !connection->Ask({"NS.CREATE", kEtcdNamespace, "strong"}, kConnectMs).ok())
      continue;
    connection->Ask({"NS.HISTORY", kEtcdNamespace}, kConnectMs).IgnoreError();
  }
}

int Up(Args args, Form form) {
  const Wanted wanted = TakeWanted(args, kDevFolder);
  args.End();
  const DevCluster cluster = BringUp(wanted, 7001);
  if (cluster.cut_off() == 0) {  // else it has been up before
    Connection connection = Need(cluster.Talk(cluster.nodes()[0]));
    const RespReply made = Need(connection.Ask({"NS.CREATE", "carts", "eventual"}));
    // It may have been switched since.
    if (made.is_error() && !made.text.starts_with("ERR it is there already"))
      throw Failure(kRefused, made.text);
    ProvideEtcdNamespace(cluster);
  }
  PrintCluster(cluster, form);
  if (form == Form::kPeople) PrintHints(cluster);
  return kDone;
}

int Down(Args args, Form form) {
  const bool wipe = args.Has("--wipe");
  DevCluster cluster = LoadToChange(args);
  BringDown(cluster);
  Need(cluster.CheckDown());
  // Of those that begin anew nobody remembers who was cut off.
  Need(wipe ? cluster.Wipe() : cluster.CutOff(0));
  if (form == Form::kJson) {
    PrintJson(Json{{"folder", cluster.folder()}, {"wiped", wipe}});
  } else {
    std::printf("%s\n", wipe ? "cluster stopped and its data deleted"
                             : ("cluster stopped; " + cluster.Advice("dev up") +
                                " restarts it with the same data")
                                   .c_str());
  }
  return kDone;
}

// Between two leaders there is none for a moment.
int WaitForLeader(const DevCluster& cluster) {
  for (int ms = 0; ms < kElectionMs && cluster.HasMajority(); ms += 50, Sleep(50)) {
    const int leader = cluster.Leader();
    for (const DevNode& node : cluster.nodes()) {
      if (node.number == leader && cluster.IsAlive(node)) return leader;
    }
  }
  throw Failure(kRefused, "the default namespace has no leader; give a node ID instead");
}

// "leader", "all", or a number.
std::vector<int> Chosen(const DevCluster& cluster, const std::string& which) {
  if (which == "all") return cluster.Numbers();
  if (which == "leader") return {WaitForLeader(cluster)};
  for (const DevNode& node : cluster.nodes()) {
    if (std::to_string(node.number) == which) return {node.number};
  }
  throw Usage("unknown node \"" + which + "\": expected a node ID, leader or all");
}

// kill, restart, pause, resume.
int Disturb(Args args, const std::string& verb, Form form) {
  const std::string which = args.Word("a node ID, leader or all");
  DevCluster cluster = verb == "restart" ? LoadToChange(args) : LoadCluster(args);
  const std::vector<int> chosen = Chosen(cluster, which);
  const int signal = verb == "pause" ? SIGSTOP : verb == "resume" ? SIGCONT : SIGKILL;
  const bool ends = signal == SIGKILL;
  for (DevNode& node : cluster.nodes()) {
    if (std::find(chosen.begin(), chosen.end(), node.number) == chosen.end()) continue;
    // Who is down already is no obstacle, unless it was meant.
    if (cluster.IsAlive(node) || (verb != "restart" && which != "all"))
      Need(cluster.Signal(node, signal));
    if (ends && !WaitForEnd(node.process, kEndMs))
      throw Failure(kNoAnswer, absl::StrCat("node ", node.number, " did not exit after SIGKILL"));
    if (verb == "restart") Need(cluster.Start(node));
  }
  if (verb == "restart") {
    Need(cluster.WaitUntilUp(chosen, kStartMs));
    if (cluster.cut_off() != 0) Need(cluster.CutOff(cluster.cut_off()));
  }
  return PrintCluster(cluster, form);
}

int Partition(Args args, Form form) {
  const std::string which = args.Word("the ID of the node to partition");
  DevCluster cluster = LoadToChange(args);
  const std::vector<int> chosen = Chosen(cluster, which);
  if (chosen.size() != 1) throw Usage("this command applies to one node at a time");
  Need(cluster.CutOff(chosen[0]));
  if (form == Form::kJson) return PrintCluster(cluster, form);
  std::printf("node %d is partitioned; %s ends the partition\n", chosen[0],
              cluster.Advice("dev heal").c_str());
  return kDone;
}

int Heal(Args args, Form form) {
  DevCluster cluster = LoadToChange(args);
  Need(cluster.CutOff(0));
  std::vector<int> running;
  std::string down;
  for (const DevNode& node : cluster.nodes()) {
    if (cluster.IsAlive(node)) {
      running.push_back(node.number);
    } else {
      absl::StrAppend(&down, "; node ", node.number, " is down");
    }
  }
  Need(cluster.WaitUntilUp(running, kStartMs));
  if (form == Form::kJson) return PrintCluster(cluster, form);
  std::printf("%s%s\n",
              down.empty() ? "all nodes are connected" : "all running nodes are connected",
              down.c_str());
  return kDone;
}

int Replace(Args args, Form form) {
  const auto old = args.Has("--gently") ? DevCluster::Old::kHandsOver : DevCluster::Old::kIsLost;
  const std::string which = args.Word("the ID of the node to replace");
  DevCluster cluster = LoadToChange(args);
  const std::vector<int> chosen = Chosen(cluster, which);
  if (chosen.size() != 1) throw Usage("this command applies to one node at a time");
  Need(cluster.Replace(chosen[0], old));
  return PrintCluster(cluster, form);
}

int LoadIt(Args args, Form form) {
  LoadSettings settings;
  settings.seconds = args.Number("--seconds", 0);
  settings.writes_per_second = args.Number("--rate", settings.writes_per_second);
  if (settings.writes_per_second < 1 || settings.writes_per_second > 1'000)
    throw Usage("--rate: must be from 1 to 1000");
  return RunLoad(LoadCluster(args), settings, form);
}

}  // namespace

int RunDev(Args args, Form form) {
  const std::string verb =
      args.Word("up, down, status, kill, restart, pause, resume, partition, heal, replace or load");
  if (verb == "up") return Up(std::move(args), form);
  if (verb == "down") return Down(std::move(args), form);
  if (verb == "load") return LoadIt(std::move(args), form);
  if (verb == "replace") return Replace(std::move(args), form);
  if (verb == "partition") return Partition(std::move(args), form);
  if (verb == "heal") return Heal(std::move(args), form);
  if (verb == "kill" || verb == "restart" || verb == "pause" || verb == "resume")
    return Disturb(std::move(args), verb, form);
  if (verb != "status") throw Usage("dev: unknown subcommand \"" + verb + "\"");
  return PrintCluster(LoadCluster(args), form);
}

}  // namespace quorate::cli
