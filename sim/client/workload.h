// sim/client/workload.h — the steps that one client takes next.
//
// Model: a client of `workload.clients` sends one *key operation* at a time, or manages the cluster, by the shares of
//   `workload.ops`. It remembers the version and value that it saw last for each key. Values are unique: "c5.17" is the 17th
//   of client 5. Keys are "k…", and "n…" for numbers; now and then an operation takes one of the other kind.
//   A client of `workload.connections` sends pipelines instead (pipeline_generator.h).
// Invariants: the choices of one client depend on nobody else's.
// Units: keys are counted from 0. Errors: none.
#pragma once
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "engine/base/time.h"
#include "engine/rows/quota.h"
#include "sim/client/keys.h"
#include "sim/client/pipeline_generator.h"
#include "sim/history/history.h"
#include "sim/scenario/config.h"
#include "sim/shared/choice.h"

namespace quorate::sim {

class Workload {
 public:
  Workload(const RunConfig& config, ChoiceSeed seed, std::uint32_t client);
  // Of the `nth` client that sends pipelines.
  Workload(const RunConfig& config, ChoiceSeed seed, std::uint32_t client, std::int64_t nth);

  // nullptr: it sends key operations.
  PipelineGenerator* pipelines() { return pipelines_.get(); }

  // `draw_members` turns random bits into a change of the members.
  using DrawMembers = absl::FunctionRef<ChangeMembers(std::uint64_t bits)>;
  // `serving`: it only reads or writes. `name_space`: nullopt for any. The step has no time, client or node yet.
  ScriptedOperation Next(std::optional<std::size_t> name_space, bool serving, WallTime date,
                         DrawMembers draw_members);
  // What the reply to the client's last operation has shown.
  void Learn(std::size_t name_space, const Call& call, const KvReply& reply);

 private:
  struct Sight {
    bool seen = false;
    Version version;
    std::optional<std::string> value;
  };

  std::string NewValue();
  std::string KeyName(std::uint64_t key) const { return names_.NameOf(key); }
  // Others (the schedule) write keys of their own, and a range shows those, too.
  bool IsOwnKey(const std::string& key) const;
  std::uint64_t PickKey() { return keys_.Pick(key_.Bits()); }
  Sight& SightOf(std::size_t name_space, const std::string& key);
  KeyTxn MakeBatch(std::size_t name_space, WallTime date);
  std::uint64_t NewExpiry(WallTime date);
  Read MakeRange();
  Quota MakeQuota();

  const RunConfig& config_;
  std::uint32_t client_;
  OperationKeys names_;
  SkewTable keys_;
  std::vector<std::int64_t> shares_;
  std::vector<std::vector<Sight>> sights_;  // by namespace and key
  std::uint64_t values_ = 0;
  std::unique_ptr<PipelineGenerator> pipelines_;
  Choice kind_, key_, value_size_, detail_, where_, ttl_;
};

}  // namespace quorate::sim
