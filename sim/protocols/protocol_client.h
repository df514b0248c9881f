// sim/protocols/protocol_client.h — what the parts of this directory know of a node, and of a client that is connected to it.
//
// Model: whether a client uses a protocol, and how it words a request, follow from the engine's seed, which a resolved
//   scenario keeps. They are no choices of their own, so a run replays and shrinks without recording them.
// Violations: CONN-14.
#pragma once
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "engine/api/node_view.h"
#include "engine/base/prf.h"
#include "sim/scenario/config.h"

namespace quorate::sim {

struct Shared;

bool UsesRedis(const RunConfig& config, std::uint32_t client);
bool UsesEtcd(const RunConfig& config, std::uint32_t client);

// If the transaction writes, tells the checks of the history that it may take effect.
void RecordUnknownWrite(Shared& shared, std::uint64_t client, GroupId group,
                        const std::string& txn);

struct ProtocolNode {
  Shared& shared;
  const Options& options;
  Now now = {};  // of the current iteration
  std::unique_ptr<const quorate::NodeView> view = {};

  // nullopt: the node does not know the namespace, so no request can name it.
  std::optional<std::string> NameOf(GroupId group) const;
};

// Chooses between equivalent ways to write one request.
class Wording {
 public:
  explicit Wording(std::uint64_t bits) : bits_(bits) {}
  std::uint64_t Below(std::uint64_t n) { return quorate::Below(bits_ = Mix(bits_), n); }
  bool OneIn(std::uint64_t n) { return Below(n) == 0; }

 private:
  std::uint64_t bits_;
};

class ProtocolClient {
 public:
  ProtocolClient(const ProtocolNode& node, std::uint32_t number) : node_(node), number_(number) {}

  const ProtocolNode& node() const { return node_; }
  Wording WordingOf(std::string_view request) const;
  // Reports a violation unless `holds`, and returns it.
  bool Expect(bool holds, absl::FunctionRef<std::string()> what);
  // If not, a result may not fit the request that the protocol has made, so the client stops using the protocol.
  bool is_in_step() const;

 private:
  const ProtocolNode& node_;
  const std::uint32_t number_;
  bool has_failed_ = false;
};

}  // namespace quorate::sim
