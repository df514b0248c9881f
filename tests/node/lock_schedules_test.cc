// Two calls of Lock or Campaign with one lease, in every order of their requests, their cancellations and a fault.
// The calls run on real ports, whose requests wait until the schedule applies them to one real store.
#include <gtest/gtest.h>

#include <array>
#include <functional>
#include <list>
#include <map>
#include <set>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "net/grpc/gateway_call.h"
#include "net/grpc/requests.h"
#include "tests/node/test_client.h"

namespace quorate::lock_schedules {
namespace {

using service::ConnectionId;

class Store {
 public:
  Store() { REQUIRE(client_.Say({"NS.HISTORY", "default", "ON"}).front() != '-'); }

  TestNode& node() { return client_.node(); }
  service::Result Execute(service::Request request) {
    service::Service& service = node().service();
    service.SetScope(connection_, {kDefaultNamespace, Mode::kStrong});
    service.Submit(connection_, std::move(request));
    while (true) {
      node().Turn();
      if (auto result = service.TakeResult(connection_)) return *std::move(result);
    }
  }
  history::StepResult Run(const history::Step& step) {
    service::Result result = Execute(service::Execute{OwnedTxn::OfHistory({&step, 1})});
    return rpc::TakeHistoryResult(result).value_or(history::Result{}).steps.at(0);
  }
  // `created` is 0 if it is absent.
  history::KeyValue Get(std::string_view key) {
    const history::StepResult read = Run(history::Read{{key}});
    return read.rows.empty() ? history::KeyValue{} : read.rows.front();
  }
  void Grant(std::int64_t lease) { Run(history::Grant{lease, 1'000'000'000}); }

 private:
  static Settings WithEtcd() {
    Settings settings;
    settings.etcd_namespace = "default";
    return settings;
  }

  TestClient client_{WithEtcd()};
  const ConnectionId connection_ = node().service().Open();
};

// A gRPC port. A request may still be applied after its connection is closed.
class HeldPort final : private service::ServiceApi {
 public:
  struct Held {
    ConnectionId connection;
    service::Execute request;

    const history::Steps& steps() const { return *HistoryRequestOf(*request.txn); }
  };

  explicit HeldPort(Store& store) : real_(store.node().context()) {}

  std::unique_ptr<rpc::GatewayCall> Call(const char* path, std::int64_t lease) {
    auto call = std::make_unique<rpc::GatewayCall>(scheduler_, peer_, [] {});
    call->AddToBody(
        absl::StrCat(R"({"name": ")", absl::Base64Escape("q"), R"(", "lease": )", lease, "}"));
    call->Route("POST", path, false);
    scheduler_.RunWoken();
    return call;
  }
  Held Take(std::size_t position) {
    const auto next = std::next(held.begin(), static_cast<std::ptrdiff_t>(position));
    Held taken = std::move(*next);
    held.erase(next);
    return taken;
  }
  void Deliver(ConnectionId connection, service::Result result) {
    results_.emplace(connection, std::move(result));
    scheduler_.OnResults({&connection, 1});
    scheduler_.RunWoken();
  }
  // Timers and watches fire at once. That loses no order, because the requests that follow are held.
  void Run(std::span<const service::StreamId> watches) {
    now_.mono = now_.mono + Seconds(1);
    scheduler_.OnWatches(watches);
    scheduler_.Poll();
    scheduler_.RunWoken();
  }

  std::list<Held> held;

 private:
  class Busy final : public service::ConnectionView {
    const service::Scope& scope() const override { return scope_; }
    bool is_full() const override { return false; }
    bool has_result() const override { return false; }
    bool is_idle() const override { return false; }
    bool is_watching() const override { return false; }
    std::size_t held_bytes() const override { return 0; }
    service::Scope scope_;
  };

  ConnectionId Open() override { return last_ = Next(last_); }
  void Close(ConnectionId /*id*/) override {}
  const service::ConnectionView& connection(ConnectionId /*id*/) const override { return busy_; }
  std::optional<Standing> Select(ConnectionId /*id*/, const service::Scope& /*scope*/) override {
    return std::nullopt;
  }
  void SetScope(ConnectionId /*id*/, const service::Scope& /*scope*/) override {}
  void SetStaleReads(ConnectionId /*id*/, bool /*reads_stale*/) override {}
  void JoinRestore(ConnectionId /*id*/, RestoreId /*restore*/) override {}
  void LimitWaits(ConnectionId /*id*/, Duration /*limit*/, MonoTime /*now*/) override {}
  void Submit(ConnectionId id, service::Request&& request) override {
    held.push_back({id, std::get<service::Execute>(std::move(request))});
  }
  std::optional<service::Result> TakeResult(ConnectionId id) override {
    auto found = results_.extract(id);
    return found ? std::optional(std::move(found.mapped())) : std::nullopt;
  }
  service::WatchApi& watches() override { return real_.service.watches(); }

  NodeContext& real_;
  Now now_ = real_.now;
  NodeContext context_{real_.settings, real_.members, now_, *this, real_.view};
  rpc::Scheduler scheduler_{context_, ""};
  rpc::Peer peer_{"127.0.0.1:1"};
  Busy busy_;
  ConnectionId last_;
  std::map<ConnectionId, service::Result> results_;
};

void Settle(Store& store, std::span<HeldPort> ports) {
  service::Service& service = store.node().service();
  std::vector<service::StreamId> ready;
  while (service.HasWork()) {
    store.node().Turn();
    for (const service::StreamId id : service.watches().TakeReady()) ready.push_back(id);
  }
  for (HeldPort& port : ports) port.Run(ready);
}

bool HasWon(const std::unique_ptr<rpc::GatewayCall>& call) {
  return call != nullptr && call->http_status() == 200U;
}

constexpr const char* kLock = "/v3/lock/lock";
constexpr const char* kCampaign = "/v3/election/campaign";

struct Variant {
  const char* path = kLock;
  std::size_t ports = 2;
  int faults = 0;  // writes that time out, and are applied at any later time
  bool proclaims = false;
};

// Another client holds the lock at first. A call that has won never releases it.
class Contest {
 public:
  struct Move {
    std::string name;
    std::function<void()> make;
  };

  Contest(Store& store, const Variant& variant) : store_(store), variant_(variant) {
    store_.Run(history::Erase{{kKey}});
    base_ = store_.Run(history::Write{kHolder}).revision;
    for (std::size_t i = 0; i < calls_.size(); ++i)
      calls_[i] = ports_[i % variant_.ports].Call(variant_.path, 1);
  }

  std::vector<Move> Moves() {
    std::vector<Move> moves;
    for (std::size_t i = 0; i < ports_.size(); ++i) {
      std::size_t n = 0;
      for (const HeldPort::Held& held : ports_[i].held) {
        const std::string name = absl::StrCat(i, ":", history::Render(held.steps()));
        moves.push_back({"apply at " + name, [this, i, n] { Apply(i, n); }});
        if (faults_ < variant_.faults && history::Writes(held.steps()))
          moves.push_back({"time out at " + name, [this, i, n] { TimeOut(i, n); }});
        ++n;
      }
      if (IsWaiting(i)) moves.push_back({absl::StrCat("cancel ", i), [this, i] { Cancel(i); }});
    }
    if (!late_.empty()) moves.push_back({"apply the late write", [this] { ApplyLate(); }});
    if (!is_released_) moves.push_back({"release", [this] { Release(); }});
    if (variant_.proclaims && won_with_ != 0 && !has_proclaimed_ && !IsWaiting(0) && !IsWaiting(1))
      moves.push_back({"proclaim", [this] { Proclaim(); }});
    return moves;
  }

  void Make(const Move& move) {
    const bool was_first = is_released_ && store_.Get(kKey).created != 0;
    move.make();
    if (was_first && last_writer_ && store_.Get(kKey).created == 0)
      is_replaced_.at(1 - *last_writer_) = !writes_.at(1 - *last_writer_).empty();
    Settle(store_, ports_);
    if (won_with_ == 0 && std::ranges::any_of(calls_, HasWon)) won_with_ = store_.Get(kKey).created;
  }

  // nullptr: none.
  const char* Violation() {
    const history::KeyValue key = store_.Get(kKey);
    if (std::ranges::any_of(calls_, HasWon)) {
      if (!is_released_) return "a call has won while the lock was held";
      if (key.created == 0 || key.created != won_with_) return "the winner's key was deleted";
    }
    if (has_proclaimed_ && key.value != "proclaimed") return "a cancelled call undid a Proclaim";
    for (std::size_t i = 0; i < calls_.size(); ++i) {
      if (calls_[i] != nullptr && calls_[i]->is_finished() && !HasWon(calls_[i]) &&
          !has_failed_join_[i] && !(is_replaced_[i] && calls_[i]->http_status() == 503U))
        return "a call has failed on a live lease";
      if (last_writer_ == i && IsWaiting(i) && key.created == 0)
        return "the later call has lost its place";
    }
    if (!ports_[0].held.empty() || !ports_[1].held.empty()) return nullptr;
    if (IsWaiting(0) || IsWaiting(1))
      return is_released_ ? "a call waits for a free lock" : nullptr;
    return key.created == 0 || won_with_ != 0 || may_leave_key_ ? nullptr
                                                                : "the key is left behind";
  }

  // Schedules count as the same if the calls have had the same results, and the same requests are pending. Of a call that has
  // ended, only its writes matter.
  std::string State() {
    std::array<std::string, 2> calls;
    std::multiset<std::string> parts;
    for (std::size_t i = 0; i < calls.size(); ++i)
      calls[i] =
          IsWaiting(i) ? absl::StrCat(results_[i], last_writer_ == i, is_replaced_[i]) : "ended";
    for (std::size_t i = 0; i < ports_.size(); ++i) {
      for (const HeldPort::Held& held : ports_[i].held) {
        if (IsCleanup(held)) {
          parts.insert(history::Render(held.steps()));
        } else {
          calls.at(CallOf(i, held)) += writes_.at(CallOf(i, held)) + history::Render(held.steps());
        }
      }
    }
    parts.insert(calls.begin(), calls.end());
    for (const HeldPort::Held& held : late_) parts.insert("late" + history::Render(held.steps()));
    return absl::StrCat(absl::StrJoin(parts, "|"),
                        Describe(store_.Run(history::Read{{"q/", "q0"}})), faults_, has_proclaimed_,
                        may_leave_key_, won_with_);
  }

 private:
  static constexpr std::string_view kKey = "q/1";
  static constexpr std::string_view kHolder = "q/holder";

  static bool Puts(const HeldPort::Held& held) {
    return std::holds_alternative<history::Write>(held.steps().back());
  }
  static bool IsCleanup(const HeldPort::Held& held) {
    return std::holds_alternative<history::Erase>(held.steps().back());
  }
  bool IsWaiting(std::size_t call) const {
    return calls_[call] != nullptr && !calls_[call]->is_finished();
  }
  // Requires: it is no cleanup.
  std::size_t CallOf(std::size_t port, const HeldPort::Held& held) const {
    return variant_.ports == 2 ? port : held.connection.value() - 1;
  }

  std::string Describe(const history::StepResult& step) const {
    std::string text = absl::StrCat(" ", step.flag, "@", step.revision - base_);
    for (const history::KeyValue& row : step.rows) {
      absl::StrAppend(&text, ",", row.key);
      if (row.key == kKey)
        absl::StrAppend(&text, ",", row.created - base_, ",", row.modified - base_);
    }
    return text + ";";
  }

  void Apply(std::size_t port, std::size_t position) {
    HeldPort::Held held = ports_[port].Take(position);
    const bool puts = Puts(held);
    const bool is_cleanup = IsCleanup(held);
    const service::Result result = store_.Execute(std::move(held.request));
    if (is_cleanup) return ports_[port].Deliver(held.connection, result);
    service::Result copy = result;
    const history::Result decided = rpc::TakeHistoryResult(copy).value_or(history::Result{});
    for (const history::StepResult& step : decided.steps)
      results_.at(CallOf(port, held)) += Describe(step);
    if (puts) has_joined_.at(CallOf(port, held)) = true;
    if (puts && decided.steps.at(0).flag) {
      last_writer_ = CallOf(port, held);
      writes_.at(CallOf(port, held)) += Describe(decided.steps.back());
      // It has won the lock, although its client may not hear of that.
      may_leave_key_ |= is_released_ && store_.Get(kKey).writes > 1;
    }
    ports_[port].Deliver(held.connection, result);
  }
  void TimeOut(std::size_t port, std::size_t position) {
    ++faults_;
    const HeldPort::Held& held = late_.emplace_back(ports_[port].Take(position));
    if (Puts(held)) has_failed_join_.at(CallOf(port, held)) = !has_joined_.at(CallOf(port, held));
    if (Puts(held)) results_.at(CallOf(port, held)) += " unknown";
    ports_[port].Deliver(held.connection, {});
  }
  void ApplyLate() {
    const bool puts = Puts(late_.front());
    const history::KeyValue before = store_.Get(kKey);
    store_.Execute(std::move(late_.front().request));
    late_.pop_front();
    may_leave_key_ |= puts && store_.Get(kKey) != before;
  }
  void Cancel(std::size_t call) {
    const std::size_t port = call % variant_.ports;
    ports_[port].held.remove_if([&](const HeldPort::Held& held) {
      return !history::Writes(held.steps()) && CallOf(port, held) == call;
    });
    calls_[call].reset();
  }
  void Release() {
    is_released_ = true;
    store_.Run(history::Erase{{kHolder}});
  }
  void Proclaim() {
    has_proclaimed_ = true;
    store_.Run(history::Write{kKey, "proclaimed", 1});
  }

  Store& store_;
  const Variant variant_;
  std::int64_t base_ = 0;
  std::array<HeldPort, 2> ports_{HeldPort(store_), HeldPort(store_)};
  std::array<std::string, 2> results_;
  std::array<std::string, 2> writes_;
  std::array<std::unique_ptr<rpc::GatewayCall>, 2> calls_;
  std::array<bool, 2> has_joined_ = {};
  std::array<bool, 2> has_failed_join_ = {};
  // The other call has taken its key, and deleted it when it was first.
  std::array<bool, 2> is_replaced_ = {};
  std::optional<std::size_t> last_writer_;
  std::list<HeldPort::Held> late_;
  int faults_ = 0;
  std::int64_t won_with_ = 0;  // the key's create revision
  bool is_released_ = false;
  bool has_proclaimed_ = false;
  bool may_leave_key_ = false;
};

// Depth first. A contest cannot be copied, so each branch replays its schedule.
void TryAllSchedules(const Variant& variant) {
  std::set<std::string> seen;
  for (std::vector<std::vector<std::size_t>> open = {{}}; !open.empty();) {
    std::vector<std::size_t> schedule = std::move(open.back());
    open.pop_back();
    Store store;
    store.Grant(1);
    Contest contest(store, variant);
    std::vector<std::string> trace;
    for (std::size_t step = 0;; ++step) {
      const std::vector<Contest::Move> moves = contest.Moves();
      if (step == schedule.size()) {
        ASSERT_STREQ(contest.Violation(), nullptr) << absl::StrJoin(trace, "\n");
        ASSERT_LT(step, 50U) << absl::StrJoin(trace, "\n");
        if (!seen.insert(contest.State()).second || moves.empty()) break;
        for (std::size_t i = 1; i < moves.size(); ++i) open.emplace_back(schedule).push_back(i);
        schedule.push_back(0);
      }
      trace.push_back(moves.at(schedule[step]).name);
      contest.Make(moves.at(schedule[step]));
    }
  }
  EXPECT_GT(seen.size(), 300U);
  testing::Test::RecordProperty("states", std::to_string(seen.size()));
}

TEST(LockSchedules, ARepeatAtAnotherNodeIsSafe) { TryAllSchedules({}); }
TEST(LockSchedules, ARepeatAtTheSameNodeIsSafe) { TryAllSchedules({.ports = 1}); }
TEST(LockSchedules, AWriteInDoubtIsSafe) { TryAllSchedules({.faults = 1}); }
TEST(LockSchedules, ACancelledCampaignUndoesNoProclaim) {
  TryAllSchedules({.path = kCampaign, .proclaims = true});
}

TEST(LockQueue, AnEarlierCallDoesNotTakeTheLockThatItsRepeatHasReleased) {
  Store store;
  std::array ports{HeldPort(store), HeldPort(store)};
  const auto run = [&](HeldPort& port) {
    for (Settle(store, ports); !port.held.empty(); Settle(store, ports)) {
      HeldPort::Held held = port.Take(0);
      port.Deliver(held.connection, store.Execute(std::move(held.request)));
    }
  };
  store.Grant(1);
  store.Run(history::Write{"q/holder"});
  const auto earlier = ports[0].Call(kLock, 1);
  run(ports[0]);
  store.Run(history::Erase{{"q/holder"}});
  const auto repeat = ports[1].Call(kLock, 1);
  run(ports[1]);
  ASSERT_TRUE(HasWon(repeat));
  store.Run(history::Erase{{"q/1"}});
  run(ports[0]);
  EXPECT_EQ(earlier->http_status(), 503U);
  EXPECT_EQ(store.Get("q/1").created, 0);
}

// Runs of keys belong to one port, to the other, or to a client's own recipe, and some calls are cancelled.
TEST(LockQueue, CallsWinInOrderAndSeldomReadTheWholeQueue) {
  constexpr std::int64_t kContenders = 400;
  Store store;
  std::array ports{HeldPort(store), HeldPort(store)};
  int listings = 0;
  const auto run = [&] {
    for (Settle(store, ports); !ports[0].held.empty() || !ports[1].held.empty();
         Settle(store, ports)) {
      HeldPort& port = ports[ports[0].held.empty() ? 1 : 0];
      HeldPort::Held held = port.Take(0);
      const auto* const read = std::get_if<history::Read>(&held.steps().back());
      listings += read != nullptr && !read->keys.end.empty() ? 1 : 0;
      port.Deliver(held.connection, store.Execute(std::move(held.request)));
    }
  };
  const auto key_of = [](std::int64_t lease) { return absl::StrCat("q/", absl::Hex(lease)); };
  std::map<std::int64_t, std::unique_ptr<rpc::GatewayCall>> calls;
  for (std::int64_t lease = kContenders; lease > 0; --lease) {
    store.Grant(lease);
    const auto owner =
        static_cast<std::size_t>(lease > kContenders / 2 ? (lease - 20) / 25 + 2 : lease) % 3;
    if (owner == ports.size()) {
      store.Run(history::Write{key_of(lease)});
    } else {
      calls[lease] = ports[owner].Call(kLock, lease);
    }
    run();
  }
  std::erase_if(calls, [](const auto& call) { return call.first % 100 / 20 == 2; });
  for (std::int64_t lease = kContenders; lease > 0; --lease) {
    run();
    if (store.Get(key_of(lease)).created == 0 && !calls.contains(lease)) continue;
    for (const auto& [other, call] : calls) ASSERT_EQ(HasWon(call), other == lease) << other;
    calls.erase(lease);
    store.Run(history::Erase{{key_of(lease)}});
  }
  EXPECT_LT(listings, 10);
}

}  // namespace
}  // namespace quorate::lock_schedules
