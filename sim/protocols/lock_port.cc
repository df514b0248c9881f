#include "sim/protocols/lock_port.h"

#include <algorithm>
#include <list>
#include <map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "sim/protocols/etcd_transport.h"
#include "sim/protocols/lock_clients.h"
#include "sim/protocols/protocol_client.h"
#include "sim/shared/shared.h"

namespace quorate::sim {
namespace {

constexpr Duration kLockPollInterval = Milliseconds(20);

// Tells the checkers of each write that the etcd API makes for a lock client. Its outcome stays unknown to them.
class RecordingService final : public service::ServiceApi {
 public:
  using Id = service::ConnectionId;

  RecordingService(Shared& shared, service::ServiceApi& service)
      : shared_(shared), service_(service) {}

  void Submit(Id id, service::Request&& request) override {
    if (const auto* const execute = std::get_if<service::Execute>(&request))
      Record(EncodeTxn(*execute->txn));
    service_.Submit(id, std::move(request));
  }

  Id Open() override { return service_.Open(); }
  void Close(Id id) override { service_.Close(id); }
  const service::ConnectionView& connection(Id id) const override {
    return service_.connection(id);
  }
  std::optional<Standing> Select(Id id, const service::Scope& scope) override {
    return service_.Select(id, scope);
  }
  void SetScope(Id id, const service::Scope& scope) override { service_.SetScope(id, scope); }
  void SetStaleReads(Id id, bool reads_stale) override { service_.SetStaleReads(id, reads_stale); }
  void JoinRestore(Id id, RestoreId restore) override { service_.JoinRestore(id, restore); }
  void LimitWaits(Id id, Duration limit, MonoTime now) override {
    service_.LimitWaits(id, limit, now);
  }
  std::optional<service::Result> TakeResult(Id id) override { return service_.TakeResult(id); }
  service::WatchApi& watches() override { return service_.watches(); }

 private:
  void Record(const std::string& txn) {
    constexpr std::uint32_t kClient = 4'999;  // in the history
    constexpr std::uint32_t kSocket = 0;      // that of no client
    RecordUnknownWrite(shared_, kClient, kDefaultNamespace, txn);
    shared_.WatchConnections([&](ConnectionCheck& check) {
      check.OnSubmitted(kSocket, {.request = {.txn = txn}, .node = {}, .group = kDefaultNamespace});
      check.OnClosed(kSocket);
    });
  }

  Shared& shared_;
  service::ServiceApi& service_;
};

class SimulatedLockPort final : public LockPort {
 public:
  SimulatedLockPort(const ProtocolNode& node, service::ServiceApi& service, Wire& wire)
      : shared_(node.shared),
        service_(node.shared, service),
        context_{settings_, members_, node.now, service_, *node.view},
        server_(EtcdServer::Make(context_, wire)) {
    settings_.node = node.view->self();
    settings_.engine = node.options;
    settings_.etcd_namespace = shared_.config.namespaces.front().name;
  }

  MonoTime NextTimer() const override { return std::min(poll_at_, server_->NextTimer()); }

  void Iterate(std::span<const service::ConnectionId> results,
               std::span<const service::StreamId> watches) override {
    const bool is_over = shared_.now() >= shared_.config.time.horizon_ns;
    poll_at_ = is_over ? kNever : context_.now.mono + kLockPollInterval;
    if (is_over && server_->scheduler() == nullptr) return;
    server_->Iterate(results, watches);
    rpc::Scheduler* const scheduler = server_->scheduler();
    if (scheduler == nullptr) return;
    calls_.remove_if([&](const OpenCall& open) { return End(open, is_over); });
    if (is_over) return;
    for (LockClients::Call& call : shared_.lock_clients->TakeCalls()) {
      Trace(call, "begins");
      calls_.emplace_back(*scheduler, peer_, std::move(call));
    }
    scheduler->RunWoken();
  }

 private:
  struct OpenCall {
    OpenCall(rpc::Scheduler& scheduler, rpc::Peer& peer, LockClients::Call sent)
        : call(std::move(sent)), transport(scheduler, peer) {
      transport.mutable_metadata().path = call.path;
      transport.request = call.request;
      transport.is_last_request = true;
      transport.Start();
      transport.Wake();
    }

    LockClients::Call call;
    EtcdTransport transport;
  };

  // false: the call goes on.
  bool End(const OpenCall& open, bool must_end) {
    const std::optional<rpc::Status>& status = open.transport.status;
    if (!status) {
      if (!must_end && shared_.now() < open.call.cancel_at_ns) return false;
      Trace(open.call, "is cancelled");
    } else if (status->code != rpc::Code::kOk) {
      Trace(open.call, "fails: " + status->message);
    } else {
      Trace(open.call, "succeeds");
      shared_.lock_clients->OnResponse(open.call, open.transport.responses.at(0));
    }
    return true;
  }

  void Trace(const LockClients::Call& call, const std::string& what) const {
    shared_.trace.FoldAll(call.client, call.lease, what.size());
    if (!shared_.trace.textual()) return;
    shared_.trace.Say(absl::StrCat(
        "lock client ", call.client, ": ", call.path.substr(call.path.rfind('/') + 1),
        " with lease ", absl::Hex(call.lease), " at ", NodeName(settings_.node), " ", what));
  }

  Shared& shared_;
  RecordingService service_;
  ProtocolSettings settings_;
  std::map<NodeId, quorate::Endpoint> members_;
  NodeContext context_;
  const std::unique_ptr<EtcdServer> server_;
  rpc::Peer peer_;
  std::list<OpenCall> calls_;
  MonoTime poll_at_ = {};
};

}  // namespace

std::unique_ptr<LockPort> LockPort::Make(const ProtocolNode& node, service::ServiceApi& service,
                                         Wire& wire) {
  return std::make_unique<SimulatedLockPort>(node, service, wire);
}

}  // namespace quorate::sim
