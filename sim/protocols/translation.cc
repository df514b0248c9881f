#include "sim/protocols/translation.h"

#include <list>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "sim/protocols/etcd_call.h"
#include "sim/protocols/redis_connection.h"
#include "sim/shared/shared.h"

namespace quorate::sim {
namespace {

// All that a protocol decides about a request. `show` writes its transaction.
std::string Describe(const service::Request& request, std::string (*show)(const Txn&)) {
  if (const auto* const watch = std::get_if<service::Watch>(&request))
    return "watch " + absl::StrJoin(watch->keys, " ", [](std::string* out, const std::string& key) {
             *out += RenderBytes(key);
           });
  if (const auto* const wait = std::get_if<service::AwaitReplicas>(&request))
    return absl::StrCat("wait count=", wait->count, " ns=", wait->timeout ? wait->timeout->ns : -1);
  const auto* const execute = std::get_if<service::Execute>(&request);
  if (execute == nullptr) return absl::StrCat("request of kind ", request.index());
  return absl::StrCat(
      show(*execute->txn), " consistency=", static_cast<int>(execute->consistency),
      " max_lag_ns=", execute->max_lag.ns, " copies=", execute->copies.value(),
      " seq=", execute->request_id ? execute->request_id->seq.value() : 0,
      execute->at_least ? " at_least=" + absl::BytesToHexString(Encode(*execute->at_least)) : "",
      execute->shows_versions ? " shows_versions" : "", execute->uses_watches ? " watched" : "");
}

// Of a request that is nothing else.
const TxnOp* LoneOperationOf(const service::Request& request) {
  const auto* const execute = std::get_if<service::Execute>(&request);
  if (execute == nullptr || !IsPlain(*execute) || execute->uses_watches || execute->scope)
    return nullptr;
  const Txn& txn = *execute->txn;
  const bool is_lone = txn.compares.empty() && txn.otherwise.empty() && txn.then.size() == 1;
  return is_lone ? txn.then.data() : nullptr;
}

class TranslatedConnection final : public Translation {
 public:
  TranslatedConnection(const ProtocolNode& node, service::ServiceApi& service,
                       service::ConnectionId id, std::uint32_t client)
      : client_(node, client),
        service_(service),
        id_(id),
        uses_redis_(UsesRedis(node.shared.config, client)),
        uses_etcd_(UsesEtcd(node.shared.config, client)) {}
  ~TranslatedConnection() override { ClosePages(); }

  void Submit(service::Request request) override {
    Route& route = routes_.emplace_back();
    if ((uses_redis_ || uses_etcd_) && client_.is_in_step()) Translate(request, route);
    const TxnOp* const op = LoneOperationOf(request);
    if (op == nullptr || !service_.Extend(id_, *op)) service_.Submit(id_, std::move(request));
  }

  std::optional<service::Result> TakeResult() override {
    std::optional<service::Result> result = TakeOneResult();
    if (!result) return result;
    REQUIRE(!routes_.empty());
    const Route& route = routes_.front();
    if (client_.is_in_step() && route.is_redis) redis_->OnResult(*result);
    if (client_.is_in_step() && route.etcd) result = route.etcd->OnResult(*std::move(result));
    if (!result) {
      ReadPage(route.etcd->relay());
      return result;
    }
    ClosePages();
    routes_.pop_front();
    return result;
  }

  bool is_within_run() const override { return of_run_.has_value(); }
  std::optional<service::ConnectionId> page_connection() const override { return pages_; }

 private:
  struct Route {
    bool is_redis = false;
    std::unique_ptr<EtcdCall> etcd;
  };

  // The checkers know no runs, so they hold each transaction to the rules of a request.
  std::optional<service::Result> TakeOneResult() {
    if (!of_run_) of_run_ = service_.TakeResult(pages_.value_or(id_));
    if (!of_run_ || of_run_->txns == 1) return std::exchange(of_run_, std::nullopt);
    service::Result first = *of_run_;
    first.txns = 1;
    --of_run_->txns;
    if (auto* const rest = std::get_if<TxnResult>(&of_run_->body)) {
      REQUIRE(rest->results.size() == of_run_->txns + 1);
      rest->results.erase(rest->results.begin());
      std::get<TxnResult>(first.body).results.resize(1);
    }
    return first;
  }

  void Translate(service::Request& request, Route& route) {
    const service::ConnectionView& connection = service_.connection(id_);
    const auto* const execute = std::get_if<service::Execute>(&request);
    const bool is_history = execute != nullptr && HistoryRequestOf(*execute->txn) != nullptr;
    if (!(is_history ? uses_etcd_ : uses_redis_)) return;
    const std::string meant = Describe(request, EncodeTxn);
    Wording wording = client_.WordingOf(meant);
    if (is_history) {
      route.etcd = EtcdCall::Start(client_, *execute, connection.scope(), wording);
      if (route.etcd) Adopt(route.etcd->relay(), route.etcd->scope(), meant, request);
      return;
    }
    if (!redis_) redis_ = std::make_unique<RedisConnection>(client_);
    route.is_redis = redis_->Send(request, connection, wording);
    if (route.is_redis) Adopt(redis_->relay(), connection.scope(), meant, request);
  }

  // Replaces the request by the one that the protocol has made.
  void Adopt(Relay& relay, const service::Scope& scope, const std::string& meant,
             service::Request& request) {
    std::vector<service::Request> made = std::exchange(relay.requests, {});
    const bool is_same =
        made.size() == 1 && relay.scope() == scope && Describe(made.front(), EncodeTxn) == meant;
    const auto what = [&] {
      return absl::StrCat(Describe(request, quorate::Render), " is translated into ",
                          made.size() == 1 ? Describe(made.front(), quorate::Render)
                                           : absl::StrCat(made.size(), " requests"),
                          relay.scope() == scope ? "" : ", in another scope");
    };
    if (!client_.Expect(is_same, what)) return;
    // A protocol derives the session from a name, whereas the checkers know it by the client's number.
    if (auto* const execute = std::get_if<service::Execute>(&made.front()))
      execute->request_id = std::get<service::Execute>(request).request_id;
    request = std::move(made.front());
    service_.SetScope(id_, relay.scope());
  }

  // On the client's own connection it would wait behind the later requests.
  void ReadPage(Relay& relay) {
    if (!pages_) pages_ = service_.Open();
    service_.SetScope(*pages_, relay.scope());
    service_.Submit(*pages_, std::move(std::exchange(relay.requests, {}).front()));
  }

  void ClosePages() {
    if (pages_) service_.Close(*pages_);
    pages_.reset();
  }

  ProtocolClient client_;
  service::ServiceApi& service_;
  const service::ConnectionId id_;
  const bool uses_redis_;
  const bool uses_etcd_;
  std::unique_ptr<RedisConnection> redis_;
  std::list<Route> routes_;  // of the requests whose result was not taken
  std::optional<service::ConnectionId> pages_;
  std::optional<service::Result> of_run_;  // what is left of it
};

}  // namespace

std::unique_ptr<Translation> Translation::Open(const ProtocolNode& node,
                                               service::ServiceApi& service,
                                               service::ConnectionId id, std::uint32_t client) {
  return std::make_unique<TranslatedConnection>(node, service, id, client);
}

}  // namespace quorate::sim
