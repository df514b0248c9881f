#include "sim/protocols/protocol_client.h"

#include "absl/strings/str_cat.h"
#include "sim/shared/shared.h"

namespace quorate::sim {

bool UsesRedis(const RunConfig& config, std::uint32_t client) {
  return Happens(config.workload.redis_parts,
                 Prf(config.cluster.options.seed, NameKey("client.redis"), client, 0));
}

bool UsesEtcd(const RunConfig& config, std::uint32_t client) {
  return Happens(config.workload.etcd_parts,
                 Prf(config.cluster.options.seed, NameKey("client.etcd"), client, 0));
}

void RecordUnknownWrite(Shared& shared, std::uint64_t client, GroupId group,
                        const std::string& txn) {
  if (!ShapeOf(DecodedTxn(txn)).writes) return;
  Invocation invocation;
  invocation.event = shared.events;
  invocation.ns = shared.now();
  invocation.client = client;
  invocation.group = group;
  invocation.call = KeyTxn::Encoded(BatchOfOne(txn));
  Completion unknown;
  unknown.event = shared.events;
  unknown.ns = shared.now();
  shared.recorder.Complete(shared.recorder.Invoke(std::move(invocation)), std::move(unknown));
}

std::optional<std::string> ProtocolNode::NameOf(GroupId group) const {
  std::string name = view->NameOf(group);
  if (view->FindNamespace(name) != group) return std::nullopt;
  return name;
}

Wording ProtocolClient::WordingOf(std::string_view request) const {
  return Wording(Mix(node_.shared.config.cluster.options.seed, Crc32c(request)));
}

bool ProtocolClient::Expect(bool holds, absl::FunctionRef<std::string()> what) {
  has_failed_ |= !holds;
  return node_.shared.verdicts.Expect(Check::kProtocolTranslation, holds, [&] {
    return absl::StrCat(ClientName(number_), " at ", NodeName(node_.view->self()), ": ", what());
  });
}

bool ProtocolClient::is_in_step() const { return !has_failed_ && node_.shared.has_ghost_state(); }

}  // namespace quorate::sim
