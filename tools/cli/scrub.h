// tools/cli/scrub.h — has one node verify the checksums of its files, and waits for the result.
#pragma once
#include <cstdint>
#include <string>
#include <vector>

#include "tools/cli/asking.h"
#include "tools/cli/failure.h"

namespace quorate::cli {

struct StoreScrub {
  std::string store;
  std::int64_t bytes = 0;
  std::int64_t errors = 0;
  std::string first_error;
};

struct NodeScrub {
  std::string address;
  std::int64_t node = 0;
  std::vector<StoreScrub> stores;
  std::string error;  // why there is no result
  int exit_code = kDone;
};

NodeScrub ScrubNode(const Endpoint& at, const Credentials& as);

}  // namespace quorate::cli
