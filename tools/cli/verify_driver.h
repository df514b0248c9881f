// tools/cli/verify_driver.h — what the outages and the restores of `quorate verify` do to a cluster, and read from it.
//
// Model: nodes are counted from a chosen one, which gets the fault.
// Errors: Failure is thrown if the cluster cannot be driven, and after an interrupt.
#pragma once
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tools/cli/dev_cluster.h"
#include "tools/cli/retrying_client.h"
#include "tools/cli/verify_clients.h"
#include "tools/cli/verify_fates.h"

namespace quorate::cli {

using OutageKeys = std::map<std::string, OutageKey>;

// A connection to one node, which is opened again after a kill.
class OutageConnection {
 public:
  OutageConnection(Endpoint node, std::vector<std::string_view> use)
      : node_(std::move(node)), use_(std::move(use)) {}

  OutageWrite Write(const std::string& key, const ValueOrAbsent& value) {
    return {value, value ? Send({"SET", key, *value}) : Send({"DEL", key})};
  }
  OutageWrite Lock(const std::string& key, const std::string& holder) {
    return {holder, Send({"SET", key, holder, "NX"})};
  }
  // `copies` is the argument of W.
  OutageWrite Put(const std::string& key, const std::string& value, std::string_view copies) {
    return {value, Send({"KV.PUT", key, value, "W", copies})};
  }

 private:
  OutageWrite::Reply Send(const std::vector<std::string_view>& command);

  const Endpoint node_;
  const std::vector<std::string_view> use_;
  std::optional<Connection> connection_;
};

class ClusterDriver {
 public:
  // `choice` selects node 0. Errors name `subject`.
  ClusterDriver(DevCluster& cluster, std::uint64_t choice, std::string subject);

  const std::vector<Endpoint>& endpoints() const { return endpoints_; }
  DevNode& NodeAt(std::size_t i) const;
  RetryingClient ClientOf(std::size_t i) const;

  void Await(const char* what, const std::function<bool()>& holds) const;
  // Until the count has risen by a few dozen.
  void AwaitWrites(const std::function<std::uint64_t()>& count) const;
  void AwaitAllNodes() const;
  // Returns when the process has ended.
  void Stop(std::size_t i, int signal) const;
  // Returns when the node answers. It has forgotten its side of a partition.
  void Start(std::size_t i) const;

  ShownRows RowsAt(std::size_t i, const std::string& name) const;
  // nullopt: the replicas differ.
  std::optional<ShownRows> EqualRows(const std::string& name) const;
  // Judges each key by these rows and the late list. Returns the first violation of each kind.
  std::vector<std::string> Judge(const std::string& name, OutageKeys keys, const ShownRows& rows,
                                 FateCounts& counts) const;

 private:
  void ReadLateList(const std::string& name, OutageKeys& keys) const;

  DevCluster& cluster_;
  const std::size_t first_;
  const std::string subject_;
  std::vector<Endpoint> endpoints_;
};

}  // namespace quorate::cli
