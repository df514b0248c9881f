// sim/network/messages.h — a client's connection to a node, and what travels on it.
//
// Model: messages cross the simulated network in order. As in TCP, nothing arrives after a message that was lost: the end
//   that finds a gap resets the connection, and so does a crash. The other end learns of a reset at once.
#pragma once
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "engine/api/request.h"
#include "engine/input.h"
#include "sim/check/watches.h"
#include "sim/history/history.h"
#include "sim/scenario/script.h"

namespace quorate::sim {

// How a client reads, and what it watches. It outlives the client's connections.
struct Reader {
  std::uint32_t client = 0;
  // Until then the client takes no result, or one every `slow_every_ns` if that is not 0.
  std::int64_t slow_until = 0;
  std::int64_t slow_every_ns = 0;
  std::int64_t last_message_at = 0;
  std::map<GroupId, WatchCheck> watches = {};
};

// What the two ends of a connection share.
struct Socket {
  Reader* reader = nullptr;
  std::uint32_t id = 0;  // unique in the run
  NodeId node;
  bool is_pipelined = false;
  bool is_reset = false;
  // The client has given up on it. The node still serves what arrives, and closes it when it is idle.
  bool is_abandoned = false;
  std::uint32_t calls_sent = 0;
  std::uint32_t calls_received = 0;
  std::uint32_t answers_sent = 0;
  std::uint32_t answers_received = 0;
  bool is_etcd = false;  // a program's, to the gRPC port
  // A probe (sim/phases/probe.h) does not use the network, and finds its results here.
  std::vector<service::Result> probe_results = {};

  static constexpr std::uint32_t kFirstProbeId = 1U << 30;
  bool is_probe() const { return id >= kFirstProbeId; }
};

struct DataRequest {
  ConnectionRequest request;
  std::optional<Token> at_least = {};
  std::optional<service::WriteId> id = {};
  std::optional<OpId> recorded = {};  // its operation in the history
};

// From a program: one request of the Redis protocol, or any bytes if the socket is for etcd.
struct RespRequest {
  std::string bytes;
};
struct RespAnswer {
  std::string bytes;
  GroupId group;           // that the connection has selected afterwards
  bool ends = false;       // the node closes the connection
  Revision revision = {};  // of that namespace, at this node
};

struct ClientRequestItem {
  GroupId group;
  // A service::Request is one that manages the cluster or a namespace. The last two have no result.
  std::variant<DataRequest, service::Request, RespRequest, ScriptedWatch, TransferLeadership> what;
};

struct ClientCall {
  std::shared_ptr<Socket> socket;
  std::uint32_t number = 0;  // on its connection
  std::vector<ClientRequestItem> items;
};

struct ClientAnswer {
  std::shared_ptr<Socket> socket;
  std::uint32_t number = 0;
  std::vector<service::Result> results;  // of the connection's next requests
  RespAnswer resp = {};                  // instead, to a program
};

}  // namespace quorate::sim
