// engine/service/host_view.h — answers the queries of protocols from a host and its replica.
#pragma once
#include <memory>
#include "engine/api/node_view.h"

namespace quorate {

class Host;

// Both arguments must outlive the result. The driver keeps `now` up to date.
std::unique_ptr<const NodeView> ViewOf(const Host& host, const Now& now);

}  // namespace quorate
