// sim/client/operation.h — a request that a client waits for, over all its attempts.
//
// Model: its options follow from its content and its client, and are no choices of their own. So a resolved scenario
//   that has lost half of its operations sends each of the others as before.
#pragma once
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "sim/history/history.h"
#include "sim/network/messages.h"

namespace quorate::sim {

struct ClientOperation {
  std::size_t name_space = 0;
  ClientRequestItem item;
  std::optional<Call> call = {};  // of a key operation
  bool may_retry = false;
  std::uint32_t epoch = 0;               // of the namespace, as known when it began
  std::optional<Mode> wanted_mode = {};  // of a switch that insists on it
  Index shown = {};                      // of the catalogue, when it began
  std::uint64_t sessions_refused = 0;    // in the whole cluster, when it began
  std::int64_t begun = 0;
  std::int64_t deadline = 0;
  std::vector<std::shared_ptr<Socket>> attempts = {};
  std::uint32_t refused = 0;  // attempts that were certainly not applied
  std::string_view last_refusal = {};
  std::uint32_t timers = 0;  // waits for an answer that were begun
  const ScriptedOperation* script = nullptr;
  std::optional<std::size_t> recorded_as = {};  // in the run's recording

  const DataRequest* data() const { return std::get_if<DataRequest>(&item.what); }
  bool is_certainly_refused() const { return refused == attempts.size(); }
};

struct KeyRequestOptions {
  std::uint32_t client = 0;
  Standing standing;  // of the namespace, as far as is known
  bool is_serving = false;
  std::optional<service::WriteId> id;
  bool is_pinned = false;
};
DataRequest RequestFor(const Call& call, const KeyRequestOptions& options);

// Why a request has failed, for the clients' figures. Requires: it is not done.
std::string_view ReasonOf(const service::Result& result);
// Whether a healthy cluster may refuse the operation like this.
bool IsRefusedByDesign(const ClientOperation& operation, const service::Result& result);
// Whether the log has refused its request ID, so that no attempt was or will be applied.
bool IsFinalRefusal(const ClientOperation& operation, Refusal refusal);
// Whether it exceeds these limits in some form that the service may give it.
bool IsOversized(const ClientOperation& operation, const KvLimits& limits);

}  // namespace quorate::sim
