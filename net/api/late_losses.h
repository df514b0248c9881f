// net/api/late_losses.h — the late writes that an operation gives up, as far as this node knows.
#pragma once
#include <string>
#include <vector>

#include "net/api/call.h"

namespace quorate::api {

struct LateLoss {
  std::string name_space;
  std::string what;
  std::string how_to_save;  // it also holds after the operation
};

std::vector<LateLoss> LossesOfDrop(const NodeContext& node, GroupId group);
std::vector<LateLoss> LossesOfLostMember(const NodeContext& node, NodeId member);

}  // namespace quorate::api
