// node/monitor/alarm_log.h — logs each alarm when it is raised and when it clears, and what a removed node still holds.
//
// Threads: one.
#pragma once
#include <cstdint>
#include <map>
#include <set>
#include <string_view>

#include "net/api/call.h"
#include "node/journal.h"

namespace quorate {

class Replica;

class AlarmLog {
 public:
  explicit AlarmLog(Journal& journal) : journal_(journal) {}

  // At the end of each event-loop iteration. It looks a few times a second.
  void Look(const NodeContext& node, const Replica& replica);

 private:
  Journal& journal_;
  MonoTime look_at_ = kNever;  // kNever: it has not been called yet
  std::set<std::string_view> active_;
  std::map<GroupId, std::uint64_t> unreplicated_;  // as last logged
};

}  // namespace quorate
