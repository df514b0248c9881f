// tools/cli/dev_cluster.h — a cluster on this machine alone, for trying things out.
//
// Model: a folder holds the data, the logs and cluster.json: which nodes there are, on which ports, and who is cut off. Their
//   processes go on when the command that started them has ended. Whoever is killed is started again by `Start`.
// Errors: name the node, and where its log stands or what to do. A process is signalled only if it still is the node that was
//   started.
#pragma once
#include <sys/types.h>

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "tools/cli/connection.h"
#include "tools/cli/processes.h"

namespace quorate::cli {

inline constexpr const char* kDevFolder = "quorate-dev";
inline constexpr int kAdminPortsAhead = 200;  // of those for clients
inline constexpr int kGrpcPortsAhead = 300;
inline constexpr const char* kEtcdNamespace = "etcd";

// A node needs a range of ports for Sentinel. So each has a loopback address of its own, which shows its client port:
// 7001 gives 127.0.70.1:26379. The ranges of two clusters can then never overlap.
Endpoint DevSentinelAddress(int client_port);

struct DevNode {
  int number = 0;
  int client_port = 0;
  int peer_port = 0;
  pid_t process = 0;  // 0 = none
  int replaces = 0;   // whose place it is to take; 0 = nobody's
};

class DevCluster {
 public:
  static bool StandsIn(const std::string& folder);
  static absl::StatusOr<DevCluster> Load(const std::string& folder);
  // Ports `first_port`, + 1, … for clients, 100 further on for the nodes among themselves, and 200 for operators. Nothing is on
  // disk before `Make`.
  static DevCluster Plan(const std::string& folder, int nodes, int first_port,
                         const std::string& program);
  // Only where nobody has anything. Whoever has been interrupted in it begins anew.
  absl::Status Make();
  bool is_made() const { return made_; }
  // Whether those that do not run could: nobody else has their ports.
  absl::Status CheckPorts() const;

  // No process has the data of a node, whoever started it, and under whatever name of the folder.
  absl::Status CheckDown() const;
  // Deletes what it has made, and the folder if nothing else is in it. Requires: `CheckDown`.
  absl::Status Wipe() const;

  absl::Status UseProgram(const std::string& program);  // from the next start on
  absl::Status Start(DevNode& node);
  // A new node under a number that nobody had is started, and asked in that one's place; which is killed before, or hands over and
  // is stopped then. Its data is deleted when it is no member any more. Whoever has been interrupted goes on with the same new node.
  enum class Old { kIsLost, kHandsOver };
  absl::Status Replace(int number, Old old);
  absl::Status Signal(const DevNode& node, int signal) const;
  // That node reaches no other one, nor they it; 0: all reach each other again. It stays so over restarts.
  absl::Status CutOff(int number);
  int cut_off() const { return cut_off_; }
  bool IsAlive(const DevNode& node) const;
  bool IsPaused(const DevNode& node) const;
  // Whether it runs, and was started with a gRPC port.
  bool ServesGrpc(const DevNode& node) const;
  bool ServesSentinel(const DevNode& node) const;  // likewise
  bool HasMajority() const;                        // of nodes that run and reach each other
  // Until these answer; all of them: reads, too, if there is a majority.
  absl::Status WaitUntilUp(const std::vector<int>& numbers, int most_ms) const;
  std::vector<int> Numbers() const;

  // Who leads the default namespace; 0 = nobody, as far as anybody says.
  int Leader() const;
  absl::StatusOr<Connection> Talk(const DevNode& node, int most_ms = 1'000) const;
  std::vector<Endpoint> Clients() const;

  std::vector<DevNode>& nodes() { return nodes_; }
  const std::vector<DevNode>& nodes() const { return nodes_; }
  const std::string& folder() const { return folder_; }
  const std::string& program() const { return program_; }
  int first_port() const { return first_port_; }
  std::string LogOf(const DevNode& node) const;
  std::string DataOf(const DevNode& node) const;
  // "quorate dev up", to be copied, with the folder if it is not the usual one; and the same for a text.
  std::string CommandFor(const std::string& words) const;
  std::string Advice(const std::string& words) const { return "`" + CommandFor(words) + "`"; }

 private:
  explicit DevCluster(const std::string& folder);
  std::vector<std::string> CommandOf(const DevNode& node, const std::string& verb) const;
  std::vector<std::string> GrpcFlagsOf(const DevNode& node) const;
  std::vector<std::string> SentinelFlagsOf(const DevNode& node) const;
  // The value of a setting in the format of `members`. `address_of` maps a node's client port.
  std::string ListAddresses(Endpoint (*address_of)(int)) const;
  bool RunsWith(const DevNode& node, const std::string& flag) const;
  // It is that node, of this folder: there may be another one of the same name, in a container.
  bool Runs(const Process& process, const DevNode& node) const;
  void FindProcesses();
  absl::Status CheckPorts(const DevNode& node) const;
  DevNode NextFor(int replaces) const;
  absl::Status Join(const DevNode& fresh);
  // To any that is a member, unless the new one is known there already.
  absl::Status TellMember(int fresh, const std::vector<std::string>& order) const;
  absl::StatusOr<std::vector<int>> MembersAt(const DevNode& node) const;
  absl::Status Begin(const DevNode& node, const std::string& verb) const;
  absl::Status Save() const;
  // One takes the other's place: neither is a member for sure.
  bool IsInExchange(const DevNode& node) const;
  bool Answers(const DevNode& node, int most_ms) const;

  std::string named_;  // the folder, as it was called
  std::string folder_;
  std::string program_;
  std::vector<DevNode> nodes_;
  int first_port_ = 0;
  int last_number_ = 0;  // that any node ever had
  int cut_off_ = 0;
  bool made_ = false;
};

}  // namespace quorate::cli
