// sim/scenario/protocol_steps.h — the steps of the protocols that faults can be aimed at, and how each is recognised.
//
// Stored: the names appear in scenarios and reports, so never rename one.
#pragma once
#include <string_view>
#include <variant>
#include <vector>

#include "engine/raft/message.h"

namespace quorate {
class Raft;
}

namespace quorate::sim {

struct ProtocolStep {
  using Sends = bool (*)(const Message&);
  using Enters = bool (*)(const Raft&);  // the step occurs when this becomes true
  using ReachesMark = const char*;

  std::string_view name;  // "protocol.step"
  // How often it usually occurs in one execution of its protocol, at least.
  std::uint64_t occurrences;
  std::variant<Sends, Enters, ReachesMark> sign;
};

// By protocol, and in the order in which they occur.
const std::vector<ProtocolStep>& ProtocolSteps();
// Requires: it exists.
const ProtocolStep& FindProtocolStep(std::string_view name);

inline std::string_view ProtocolOf(std::string_view step) { return step.substr(0, step.find('.')); }

}  // namespace quorate::sim
