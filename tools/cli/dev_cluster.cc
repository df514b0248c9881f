#include "tools/cli/dev_cluster.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/file.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/reply_json.h"
#include "tools/cli/failure.h"

namespace quorate::cli {
namespace {

using Clock = std::chrono::steady_clock;
using Json = nlohmann::ordered_json;

constexpr const char* kDraft = "/.cluster.json.new";  // of cluster.json
constexpr const char* kSmallCacheFlags[] = {"--cache-mb", "256"};
constexpr const char* kSmallBufferFlags[] = {"--map-buffer-mb", "64"};
constexpr int kPeerPortsAhead = 100;
constexpr std::uint16_t kSentinelPort = 26379;
constexpr int kAnswerMs = 1'000;
constexpr int kSentinelNamespaces = 100;  // the default of that setting
constexpr int kLetGoMs = 2'000;
// A running node also knows the gRPC and Sentinel addresses of this many nodes that `Replace` may add.
constexpr int kFutureNodes = 16;

// Who listens there, as far as its command line tells.
std::string HolderOf(int port) {
  const std::string place = Joined({"", absl::StrCat("127.0.0.1:", port)});
  for (const Process& process : AllProcesses()) {
    const std::size_t data = process.words.find(Joined({"--data"}));
    if (process.words.find(place) == std::string::npos || data == std::string::npos) continue;
    const char* const folder = process.words.c_str() + data + sizeof "--data";
    return absl::StrCat("the node with data directory ", folder, " (process ", process.id, ")");
  }
  return "another program";
}

// However it is reached. As it was called if nobody can tell: the folder where we are may be gone.
std::string Resolved(const std::string& folder) {
  std::error_code error;
  const std::filesystem::path path =
      std::filesystem::weakly_canonical(std::filesystem::absolute(folder, error), error);
  return error ? folder : path.string();
}

Endpoint DevGrpcAddress(int client_port) {
  return {"127.0.0.1", static_cast<std::uint16_t>(client_port + kGrpcPortsAhead)};
}

}  // namespace

Endpoint DevSentinelAddress(int client_port) {
  return {absl::StrCat("127.", client_port / 10'000, ".", client_port / 100 % 100, ".",
                       client_port % 100),
          kSentinelPort};
}

DevCluster::DevCluster(const std::string& folder) : named_(folder), folder_(Resolved(folder)) {
  if (folder_.ends_with('/')) folder_.pop_back();
}

std::string DevCluster::LogOf(const DevNode& node) const {
  return absl::StrCat(folder_, "/node", node.number, ".log");
}
std::string DevCluster::DataOf(const DevNode& node) const {
  return absl::StrCat(folder_, "/node", node.number);
}
std::string DevCluster::CommandFor(const std::string& words) const {
  return CommandLine(named_ == kDevFolder ? words : words + " --dir " + named_);
}

std::vector<std::string> DevCluster::CommandOf(const DevNode& node, const std::string& verb) const {
  std::string members;
  std::string doors;
  for (const DevNode& one : nodes_) {
    const std::string host = absl::StrCat(members.empty() ? "" : ",", one.number, "=127.0.0.1:");
    absl::StrAppend(&members, host, one.peer_port);
    absl::StrAppend(&doors, host, one.client_port);
  }
  return {program_,
          verb,
          "--cluster",
          "dev",
          "--node",
          std::to_string(node.number),
          "--data",
          DataOf(node),
          "--members",
          members,
          "--client-listen",
          absl::StrCat("127.0.0.1:", node.client_port),
          "--admin-listen",
          absl::StrCat("127.0.0.1:", node.client_port + kAdminPortsAhead),
          "--client-addresses",
          doors,
          "--allow-faults"};
}

// A busy port is no error: the node is useful without gRPC.
std::vector<std::string> DevCluster::GrpcFlagsOf(const DevNode& node) const {
  const int port = node.client_port + kGrpcPortsAhead;
  if (!Listen({"127.0.0.1", static_cast<std::uint16_t>(port)}).ok()) {
    std::fprintf(stderr, "quorate: node %d starts without gRPC: port %d is in use by %s\n",
                 node.number, port, HolderOf(port).c_str());
    return {};
  }
  const char* const chosen = std::getenv("QUORATE_ETCD_NAMESPACE");
  return {"--grpc-listen",    absl::StrCat("127.0.0.1:", port),
          "--grpc-addresses", ListAddresses(DevGrpcAddress),
          "--etcd-namespace", chosen == nullptr ? kEtcdNamespace : chosen};
}

// A busy port is no error: Redis Sentinel may run on this machine.
std::vector<std::string> DevCluster::SentinelFlagsOf(const DevNode& node) const {
  const Endpoint sentinel = DevSentinelAddress(node.client_port);
  for (Endpoint at = sentinel; at.port <= sentinel.port + kSentinelNamespaces; ++at.port) {
    if (Listen(at).ok()) continue;
    std::fprintf(stderr, "quorate: node %d starts without Sentinel: cannot listen on %s\n",
                 node.number, Render(at).c_str());
    return {};
  }
  return {"--sentinel-listen", Render(sentinel), "--sentinel-addresses",
          ListAddresses(DevSentinelAddress)};
}

std::string DevCluster::ListAddresses(Endpoint (*address_of)(int)) const {
  std::string addresses;
  const auto list = [&](int number, int client_port) {
    absl::StrAppend(&addresses, addresses.empty() ? "" : ",", number, "=",
                    Render(address_of(client_port)));
  };
  for (const DevNode& one : nodes_) list(one.number, one.client_port);
  for (int number = last_number_ + 1; number <= last_number_ + kFutureNodes; ++number)
    list(number, first_port_ + number - 1);
  return addresses;
}

bool DevCluster::RunsWith(const DevNode& node, const std::string& flag) const {
  return IsAlive(node) && LookAt(node.process).words.find(Joined({"", flag})) != std::string::npos;
}

bool DevCluster::ServesGrpc(const DevNode& node) const { return RunsWith(node, "--grpc-listen"); }

bool DevCluster::ServesSentinel(const DevNode& node) const {
  return RunsWith(node, "--sentinel-listen");
}

bool DevCluster::Runs(const Process& process, const DevNode& node) const {
  const std::vector<std::string> command = CommandOf(node, "run");
  // As far as its data.
  const std::string mark = Joined({command.begin() + 1, command.begin() + 8});
  const std::size_t program = process.words.find('\0');
  if (program == std::string::npos || process.words.compare(program + 1, mark.size(), mark) != 0)
    return false;
  std::error_code error;
  return std::filesystem::equivalent(absl::StrCat("/proc/", process.id, "/root", folder_), folder_,
                                     error);
}

void DevCluster::FindProcesses() {
  const std::vector<Process> all = AllProcesses();
  for (DevNode& node : nodes_) {
    const auto process =
        std::find_if(all.begin(), all.end(), [&](const Process& one) { return Runs(one, node); });
    node.process = process == all.end() ? 0 : process->id;
  }
}

bool DevCluster::StandsIn(const std::string& folder) {
  std::error_code error;
  return std::filesystem::exists(folder + "/cluster.json", error);
}

absl::StatusOr<DevCluster> DevCluster::Load(const std::string& folder) {
  DevCluster cluster(folder);
  const std::string path = folder + "/cluster.json";
  if (!StandsIn(folder)) {
    return absl::NotFoundError(absl::StrCat(folder, ": no local cluster in this directory; ",
                                            cluster.Advice("dev up"), " creates one"));
  }
  try {
    const Json json = Json::parse(Slurp(path));
    cluster.program_ = json.at("program").get<std::string>();
    for (const Json& node : json.at("nodes")) {
      cluster.nodes_.push_back({node.at("number").get<int>(), node.at("client_port").get<int>(),
                                node.at("peer_port").get<int>(), 0, node.value("replaces", 0)});
    }
    if (cluster.nodes_.empty()) return absl::NotFoundError(path + ": the file lists no nodes");
    cluster.last_number_ = json.value("last_number", static_cast<int>(cluster.nodes_.size()));
    cluster.first_port_ = json.value("first_port", cluster.nodes_[0].client_port);
    cluster.cut_off_ = json.value("cut_off", 0);
    cluster.made_ = json.value("made", true);
  } catch (const Json::exception& error) {
    return absl::NotFoundError(absl::StrCat(path, ": ", JsonErrorText(error.what())));
  }
  cluster.FindProcesses();
  return cluster;
}

DevCluster DevCluster::Plan(const std::string& folder, int nodes, int first_port,
                            const std::string& program) {
  DevCluster cluster(folder);
  cluster.program_ = program;
  cluster.first_port_ = first_port;
  cluster.last_number_ = nodes;
  for (int i = 0; i < nodes; ++i)
    cluster.nodes_.push_back({i + 1, first_port + i, first_port + kPeerPortsAhead + i});
  return cluster;
}

absl::Status DevCluster::Make() {
  std::error_code error;
  std::filesystem::directory_iterator at(folder_, error);
  // With a cluster.json it is ours, and no node has ever run.
  for (; !StandsIn(folder_) && !error && at != end(at); at.increment(error)) {
    const std::string path = at->path().string();
    const bool is_room = std::any_of(nodes_.begin(), nodes_.end(), [&](const DevNode& node) {
      return path == DataOf(node) && at->is_directory(error) &&
             std::filesystem::is_empty(path, error);
    });
    if (is_room || path == folder_ + kDraft) continue;
    return absl::FailedPreconditionError(absl::StrCat(
        path, " already exists and does not belong to a cluster; choose a new or empty --dir"));
  }
  if (error) return absl::UnavailableError(absl::StrCat(folder_, ": ", error.message()));
  if (const absl::Status saved = Save(); !saved.ok()) return saved;
  for (const DevNode& node : nodes_) {
    if (const absl::Status begun = Begin(node, "init"); !begun.ok()) return begun;
  }
  made_ = true;
  return Save();
}

absl::Status DevCluster::CheckPorts() const {
  for (const DevNode& node : nodes_) {
    if (const absl::Status free = CheckPorts(node); !free.ok()) return free;
  }
  return absl::OkStatus();
}

absl::Status DevCluster::CheckPorts(const DevNode& node) const {
  if (IsAlive(node)) return absl::OkStatus();
  for (const int port : {node.client_port, node.peer_port, node.client_port + kAdminPortsAhead}) {
    if (Listen({"127.0.0.1", static_cast<std::uint16_t>(port)}).ok()) continue;
    return absl::UnavailableError(
        absl::StrCat("port ", port, " of node ", node.number, " is in use by ", HolderOf(port),
                     made_ ? "; stop it first" : "; stop it first, or choose another --port"));
  }
  return absl::OkStatus();
}

absl::Status DevCluster::CheckDown() const {
  // What was killed with its starter may take a moment to end.
  const Clock::time_point until = Clock::now() + std::chrono::milliseconds(kLetGoMs);
  for (int number = 1; number <= last_number_; ++number) {
    const std::string path = DataOf({number}) + "/log/LOCK";  // which a node has while it runs
    const Fd lock(open(path.c_str(), O_RDONLY | O_CLOEXEC));
    if (!lock.is_open() && errno == ENOENT) continue;
    bool is_free = false;
    while (lock.is_open() && !(is_free = flock(lock.get(), LOCK_EX | LOCK_NB) == 0) &&
           errno == EWOULDBLOCK && Clock::now() < until) {
      Sleep(kPauseMs);
    }
    if (is_free) continue;
    if (errno != EWOULDBLOCK)
      return absl::FailedPreconditionError(absl::StrCat(path, ": ", std::strerror(errno)));
    return absl::FailedPreconditionError(
        absl::StrCat("node ", number,
                     " is still running, but was started another way or before the directory was "
                     "renamed; stop it first (`fuser ",
                     path, "` shows its process)"));
  }
  return absl::OkStatus();
}

absl::Status DevCluster::Wipe() const {
  std::error_code error;
  for (int number = 1; number <= last_number_ && !error; ++number) {
    std::filesystem::remove_all(DataOf({number}), error);
    if (!error) std::filesystem::remove(LogOf({number}), error);
  }
  if (error) return absl::FailedPreconditionError(absl::StrCat(folder_, ": ", error.message()));
  for (const char* const file : {kDraft, "/cluster.json"})
    std::filesystem::remove(folder_ + file, error);
  std::filesystem::remove(folder_, error);  // others may have something there
  return absl::OkStatus();
}

// Requires: the node has never run. What is there was left by somebody who was interrupted.
absl::Status DevCluster::Begin(const DevNode& node, const std::string& verb) const {
  std::error_code error;
  std::filesystem::remove_all(DataOf(node), error);
  if (RunToEnd(CommandOf(node, verb), LogOf(node))) return absl::OkStatus();
  return absl::UnavailableError(
      absl::StrCat("node ", node.number, " could not be initialized; see ", LogOf(node)));
}

// As a whole or not at all.
absl::Status DevCluster::Save() const {
  Json json = {{"program", program_},
               {"first_port", first_port_},
               {"last_number", last_number_},
               {"cut_off", cut_off_},
               {"made", made_},
               {"nodes", Json::array()}};
  for (const DevNode& node : nodes_) {
    json["nodes"].push_back({{"number", node.number},
                             {"client_port", node.client_port},
                             {"peer_port", node.peer_port},
                             {"replaces", node.replaces}});
  }
  const std::string path = folder_ + "/cluster.json";
  const std::string draft = folder_ + kDraft;
  std::ofstream file(draft);
  file << json.dump(2) << "\n";
  file.close();  // a disk may be full
  if (file && rename(draft.c_str(), path.c_str()) == 0) return absl::OkStatus();
  return absl::UnavailableError(absl::StrCat(path, ": ", std::strerror(errno)));
}

// A number may have gone to another process meanwhile.
bool DevCluster::IsAlive(const DevNode& node) const {
  return node.process > 0 && Runs(LookAt(node.process), node);
}

bool DevCluster::IsPaused(const DevNode& node) const { return cli::IsPaused(node.process); }

absl::Status DevCluster::UseProgram(const std::string& program) {
  program_ = program;
  return Save();
}

absl::Status DevCluster::Start(DevNode& node) {
  if (IsAlive(node)) return absl::OkStatus();
  std::vector<std::string> command = CommandOf(node, "run");
  for (std::string& word : GrpcFlagsOf(node)) command.push_back(std::move(word));
  for (std::string& word : SentinelFlagsOf(node)) command.push_back(std::move(word));
  // The automatic sizes are meant for one node on a machine.
  if (std::getenv("QUORATE_CACHE_MB") == nullptr) command.append_range(kSmallCacheFlags);
  if (std::getenv("QUORATE_MAP_BUFFER_MB") == nullptr) command.append_range(kSmallBufferFlags);
  node.process = Launch(command, LogOf(node));
  return node.process > 0 ? absl::OkStatus()
                          : absl::UnavailableError("cannot start a process for the node");
}

absl::Status DevCluster::Signal(const DevNode& node, int signal) const {
  if (!IsAlive(node))
    return absl::FailedPreconditionError(absl::StrCat("node ", node.number, " is not running"));
  if (kill(node.process, signal) == 0) return absl::OkStatus();
  return absl::UnavailableError(absl::StrCat("node ", node.number, ": ", std::strerror(errno)));
}

absl::StatusOr<Connection> DevCluster::Talk(const DevNode& node, int most_ms) const {
  return Connection::Open({Endpoint{"127.0.0.1", static_cast<std::uint16_t>(node.client_port)}},
                          most_ms);
}

std::vector<Endpoint> DevCluster::Clients() const {
  std::vector<Endpoint> clients;
  for (const DevNode& node : nodes_)
    clients.push_back({"127.0.0.1", static_cast<std::uint16_t>(node.client_port)});
  return clients;
}

std::vector<int> DevCluster::Numbers() const {
  std::vector<int> numbers;
  for (const DevNode& node : nodes_) numbers.push_back(node.number);
  return numbers;
}

absl::Status DevCluster::CutOff(int number) {
  for (const DevNode& node : nodes_) {
    // One side is enough to cut a link, but both have to heal it.
    if (number != 0 || !IsPaused(node)) continue;
    return absl::FailedPreconditionError(
        absl::StrCat("node ", node.number, " is paused and cannot apply the change; first run ",
                     Advice(absl::StrCat("dev resume ", node.number))));
  }
  if (std::exchange(cut_off_, number) != number) {
    if (const absl::Status saved = Save(); !saved.ok()) return saved;
  }
  for (const DevNode& node : nodes_) {
    if (!IsAlive(node) || IsPaused(node)) continue;
    std::vector<std::string> cut = {"CLUSTER.CUT"};
    for (const DevNode& other : nodes_) {
      if ((node.number == number) != (other.number == number))
        cut.push_back(std::to_string(other.number));
    }
    absl::StatusOr<Connection> connection = Talk(node);
    if (!connection.ok()) return connection.status();
    const absl::StatusOr<RespReply> reply = connection->Ask({cut.begin(), cut.end()});
    if (!reply.ok()) return reply.status();
    if (reply->is_error()) return absl::UnavailableError(reply->text);
  }
  return absl::OkStatus();
}

bool DevCluster::HasMajority() const {
  const auto count = std::count_if(nodes_.begin(), nodes_.end(), [this](const DevNode& node) {
    return IsAlive(node) && !IsPaused(node) && node.number != cut_off_;
  });
  return static_cast<std::size_t>(count) > nodes_.size() / 2;
}

absl::Status DevCluster::WaitUntilUp(const std::vector<int>& numbers, int most_ms) const {
  const Clock::time_point until = Clock::now() + std::chrono::milliseconds(most_ms);
  for (;;) {
    const DevNode* silent = nullptr;
    for (const DevNode& node : nodes_) {
      if (std::find(numbers.begin(), numbers.end(), node.number) == numbers.end()) continue;
      const std::string name = absl::StrCat("node ", node.number);
      if (!IsAlive(node)) {
        HasEnded(node.process);  // nothing is left of it
        return absl::UnavailableError(absl::StrCat(name, " has exited; see ", LogOf(node)));
      }
      if (IsPaused(node)) {
        return absl::UnavailableError(absl::StrCat(
            name, " is paused; ", Advice(absl::StrCat("dev resume ", node.number)), " resumes it"));
      }
      if (silent == nullptr && !Answers(node, kAnswerMs)) silent = &node;
    }
    if (silent == nullptr) return absl::OkStatus();
    if (Clock::now() >= until) {
      return absl::DeadlineExceededError(absl::StrCat(
          "node ", silent->number, " did not become ready in time; see ", LogOf(*silent)));
    }
    Sleep(kPauseMs);
  }
}

bool DevCluster::IsInExchange(const DevNode& node) const {
  return node.replaces != 0 || std::any_of(nodes_.begin(), nodes_.end(), [&](const DevNode& other) {
           return other.replaces == node.number;
         });
}

// Whoever reaches no majority has nothing to say of the default namespace.
bool DevCluster::Answers(const DevNode& node, int most_ms) const {
  absl::StatusOr<Connection> connection = Talk(node, most_ms);
  if (!connection.ok()) return false;
  const absl::StatusOr<RespReply> status = connection->Ask({"CLUSTER.STATUS"}, most_ms);
  const RespReply* const ready = status.ok() ? status->Find("ready") : nullptr;
  if (ready == nullptr) return false;
  if (node.number == cut_off_ || IsInExchange(node) || !HasMajority()) return true;
  if (ready->integer != 1) return false;
  const absl::StatusOr<RespReply> read = connection->Ask({"GET", "quorate"}, most_ms);
  return read.ok() && !read->is_error();
}

// One that was cut off may take itself for it still: the latest term is right.
int DevCluster::Leader() const {
  int leader = 0;
  std::int64_t latest = 0;
  for (const DevNode& node : nodes_) {
    if (!IsAlive(node) || IsPaused(node)) continue;
    absl::StatusOr<Connection> connection = Talk(node);
    if (!connection.ok()) continue;
    const absl::StatusOr<RespReply> status = connection->Ask({"CLUSTER.STATUS"}, kAnswerMs);
    const RespReply* const groups = status.ok() ? status->Find("groups") : nullptr;
    if (groups == nullptr || groups->parts.empty()) continue;
    const RespReply* const known = groups->parts[0].Find("leader");
    const RespReply* const term = groups->parts[0].Find("term");
    if (known == nullptr || term == nullptr || term->integer <= latest) continue;
    leader = static_cast<int>(known->integer);
    latest = term->integer;
  }
  return leader;
}

}  // namespace quorate::cli
