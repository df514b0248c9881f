// net/api/call.h — the node as all protocols see it, and one RESP or HTTP command being handled.
//
// Model: a handler either replies at once, or submits one request to the service together with the function that formats
//   its result. It does exactly one of the two before it returns, unless it is to run again.
// Threads: one.
#pragma once
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <map>
#include <memory>
#include <utility>
#include "engine/api/node_view.h"
#include "engine/api/service.h"
#include "net/api/error.h"
#include "net/api/recent_commands.h"
#include "net/api/settings.h"
#include "net/api/user.h"
#include "net/resp_codec/value_writer.h"

namespace quorate {

class BackupViews;
namespace api {
struct AuditRecord;
}  // namespace api

// Of the steps since a scrub pass was requested, until it has ended.
struct ScrubReport {
  bool is_running = false;
  std::uint64_t bytes = 0;
  std::uint64_t errors = 0;
  std::string first_error;
};

struct ProcessUsage {
  std::int64_t id = 0;
  std::uint64_t allocated_bytes = 0;
  std::uint64_t resident_bytes = 0;
  std::uint64_t machine_bytes = 0;
  Duration user_time = {};
  Duration system_time = {};
};

// What commands need from the process that runs them. A simulated node has none.
class NodeProcess {
 public:
  struct ScrubReports {
    ScrubReport log;
    ScrubReport state;
  };

  virtual ~NodeProcess() = default;
  // Verifies the password on another thread.
  virtual std::shared_ptr<Login> BeginLogin(std::string_view name, std::string_view password,
                                            std::string_view address) = 0;
  virtual void RequestScrub() = 0;
  virtual ScrubReports scrub_reports() const = 0;
  virtual ProcessUsage ReadUsage() const = 0;
  // Later than `NodeContext::now` if the iteration has taken long.
  virtual MonoTime ReadClock() const = 0;
  // Names and values.
  virtual std::vector<std::pair<std::string, std::string>> ListSettings() const = 0;
};

// Runs on another thread. It returns what the event loop is to run afterwards, which may be empty.
using BackgroundJob = std::function<std::function<void()>()>;

struct LeaderTransfer {
  GroupId group;
  NodeId target;  // 0: the best one
};

struct FinishedCall {
  std::string_view method;  // "package.Service.Method"
  bool streams_requests = false;
  bool streams_responses = false;
  int code = 0;  // gRPC's
  Duration took;
};

// The node as its protocol adapters see it.
struct NodeContext {
  const ProtocolSettings& settings;
  const std::map<NodeId, Endpoint>& members;  // their peer addresses
  const Now& now;
  service::ServiceApi& service;
  const NodeView& view;
  const UserDirectory* users = nullptr;  // nullptr: no authentication
  NodeProcess* process = nullptr;        // nullptr: a login blocks, and CLUSTER.SCRUB is refused
  // In the simulator: scripts add a fixed time for each step to it, and read no real clock.
  Duration* step_clock = nullptr;

  // For the event loop, which takes them.
  std::vector<LeaderTransfer> transfers = {};         // nothing waits for them
  std::optional<std::vector<NodeId>> partition = {};  // the members to disconnect from

  BackupViews* backups = nullptr;  // nullptr: BACKUP.OPEN is refused
  std::function<void(BackgroundJob)> run_in_background =
      nullptr;                                     // nullptr: all work is done at once
  std::function<std::string()> metrics = nullptr;  // the page of /metrics
  // nullptr: only the replica raises alarms, and nothing remembers since when.
  std::function<std::vector<Alarm>()> find_alarms = nullptr;
  std::function<void(const FinishedCall&)> on_etcd_call = nullptr;  // for the metrics
  std::function<void(const api::AuditRecord&)> on_audit = nullptr;  // for the log
  // Of the connections of each port. Together they count towards max_clients.
  std::size_t resp_descriptors = 0;
  std::size_t grpc_descriptors = 0;
  std::size_t stopped_peers = 0;  // the members whose peer port refuses connections
  api::RecentCommands recent = {};

  // Every alarm, active or not.
  std::vector<Alarm> alarms() const { return find_alarms ? find_alarms() : view.Alarms({}); }
};

using Formatter = std::function<void(const service::Result&, ValueWriter&)>;

// The client of a request.
struct Caller {
  const char* protocol = "";
  std::string user = {};  // empty: the node has no users
  std::string address = {};
};

class Call {
 public:
  explicit Call(NodeContext& node) : node_(node) {}
  virtual ~Call() = default;

  NodeContext& node() const { return node_; }
  virtual Caller caller() const = 0;
  // For an immediate reply.
  virtual ValueWriter& reply() = 0;
  // `format` is called with the result, whatever it is, unless the client has disconnected.
  virtual void Submit(service::Request&& request, Formatter format) = 0;

  // For a namespace that this node does not know, and that another node may just have created. true: the handler must
  // return without a reply or any other effect, and runs again once the catalogue is up to date. false: it has waited already.
  virtual bool AwaitCatalogue() = 0;

  // `out`: `reply()`, or the writer that a formatter was given.
  virtual void WriteError(const Error& error, ValueWriter& out) { out.Error(error.message()); }

  void Ok() { reply().Simple("OK"); }
  void Fail(const Error& error) { WriteError(error, reply()); }

 private:
  NodeContext& node_;
};

enum class Access : std::uint8_t {
  kStranger,  // any connection
  kOpen,      // any authenticated user
  kRead,      // these three need the grant on the namespace
  kWrite,
  kAdmin,
};
inline constexpr std::string_view kWholeCluster = "*";

// The error for a user (nullptr: not authenticated) who lacks the access to that namespace; nullopt: it is allowed.
std::optional<Error> WhyForbidden(const NodeContext& node, const User* user, Access access,
                                  std::string_view name_space);

// Starts to verify a password. Requires: the node has users.
std::shared_ptr<Login> BeginLogin(const NodeContext& node, std::string_view name,
                                  std::string_view password, std::string_view address);

// Equal except for the case of ASCII letters.
bool Is(std::string_view word, std::string_view name);

}  // namespace quorate
