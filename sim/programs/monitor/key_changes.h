// sim/programs/monitor/key_changes.h — what each write does to its keys, read from the effects of the nodes.
//
// Model: a write of a strong namespace counts when its entry is first applied, and its rows come from the reference model.
//   A write of an eventual one counts when the node that took it logs it. Each counts once.
// Units: expiry times are Unix milliseconds of cluster time.
#pragma once
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "engine/replica.h"
#include "sim/check/serial_check.h"
#include "sim/programs/monitor/program_log.h"

namespace quorate::sim {

struct KeyChange {
  std::string key;
  std::optional<std::string> value = {};  // nullopt: a delete, unless `keeps_value`
  std::uint64_t expiry_ms = 0;            // 0: none
  bool keeps_value = false;
  std::optional<HistoryCause> cause = {};
};

struct AppliedWrite {
  GroupId group;
  NodeId node;  // that took it from its client; 0: not known
  std::uint64_t now_ms = 0;
  std::vector<KeyChange> changes = {};
  bool is_eventual = false;  // then it has one change, and its command may have more
};

class KeyChangeReader {
 public:
  explicit KeyChangeReader(const SerialChecker& serial) : serial_(serial) {}

  // Requires: the checker has been told of the entries that the effect applies.
  std::vector<AppliedWrite> Read(const Replica& replica, const Effect& effect,
                                 std::uint64_t now_ms);

 private:
  void ReadEntry(GroupId group, Index index, const Entry& entry, std::vector<AppliedWrite>& writes);

  const SerialChecker& serial_;
  std::map<GroupId, Index> applied_;
  std::map<std::tuple<GroupId, std::uint32_t, WriterId>, std::uint64_t> logged_;  // by era
  std::map<std::pair<GroupId, SessionId>, NodeId> sessions_;
};

}  // namespace quorate::sim
