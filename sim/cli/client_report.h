// sim/cli/client_report.h — the clients' figures as text and JSON, and against a scenario's bounds.
#pragma once
#include <nlohmann/json_fwd.hpp>
#include <string>
#include <vector>

#include "sim/scenario/client_bounds.h"
#include "sim/shared/client_statistics.h"

namespace quorate::sim {

// One line for each namespace, without a newline; the busiest comes first.
std::vector<std::string> ClientLines(const FiguresByNamespace& clients);
nlohmann::ordered_json ClientsJson(const FiguresByNamespace& clients);
// One line for each bound that the figures miss. A namespace without the requests to measure a bound misses it.
// `gap_seeds` names the run with the longest write gap of a namespace.
std::vector<std::string> MissedClientBounds(
    const FiguresByNamespace& clients, const ClientBounds& bounds,
    const std::map<std::string, std::uint64_t>& gap_seeds = {});
// The `write_gap` bounds that the figures exceed. Unlike the other bounds, these also apply to a single run.
ClientBounds ExceededWriteGaps(const FiguresByNamespace& clients, const ClientBounds& bounds);

}  // namespace quorate::sim
