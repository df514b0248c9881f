#include "net/grpc/rpc.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "net/api/errors.h"
#include "net/grpc/etcd_errors.h"
#include "net/grpc/requests.h"

namespace quorate::rpc {
namespace {

constexpr std::size_t kMaxAskedAtOnce = 128;
constexpr std::size_t kMaxAnonymousBytes = std::size_t{64} << 10;
constexpr std::size_t kMessageOverheadBytes = std::size_t{1} << 20;
constexpr std::size_t kMaxUnbudgetedBytes = std::size_t{64} << 10;
// The client's own timer has to fire first: etcd's Go client repeats even a write that fails before it.
constexpr Duration kDeadlineMargin = Milliseconds(50);

std::size_t BytesOfResult(const service::Result& result) {
  const auto* const txn = std::get_if<TxnResult>(&result.body);
  if (txn == nullptr) return 0;
  std::size_t bytes = 0;
  for (const OpResult& op : txn->results) {
    bytes += op.value ? op.value->size() : 0;
    for (const ReplyRow& row : op.rows)
      bytes += row.key.size() + (row.value ? row.value->size() : 0);
  }
  return bytes;
}

std::unique_ptr<Message> ParsedAs(const Message& type, std::string_view bytes) {
  std::unique_ptr<Message> message(type.New());
  const bool is_message = message->ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
  REQUIRE(is_message);
  return message;
}

Error ShuttingDown() {
  return {ErrorCode::kStopped, "this node is shutting down; try another node"};
}

// A transfer of leadership leaves a node without a leader for a moment only.
bool LacksLeader(const Rpc& rpc) {
  const NodeContext& node = rpc.node();
  const std::optional<GroupId> group = GroupOf(rpc);
  const std::optional<GroupStatus> raft = group ? node.view.StatusOf(*group) : std::nullopt;
  return raft && raft->leader == NodeId() &&
         node.now.mono - raft->leader_changed_at > node.settings.engine.election_timeout_min;
}

}  // namespace

Rpc::~Rpc() {
  constexpr int kCancelled = 1;
  if (!is_finished_) ReportEnd(kCancelled);
  Release();
  DropRequest();
  if (woken_at_) scheduler_.Unwake(*woken_at_);
}

void Rpc::ReportEnd(int code) const {
  if (method_ == nullptr || !method_->is_etcd || !node().on_etcd_call) return;
  node().on_etcd_call({method_->name, method_->streams_requests, method_->streams_responses, code,
                       node().now.mono - started_at_});
}

void Rpc::Release() {
  if (const std::unique_ptr<KeyCleanup> cleanup = std::move(cleanup_))
    scheduler_.CleanUp(std::move(*cleanup), connection_);
  if (connection_) scheduler_.Return(*connection_);
  if (watch_) scheduler_.CloseWatch(*watch_);
  if (timer_) scheduler_.timers().erase(*timer_);
  if (login_) scheduler_.awaiting_login().erase(this);
  if (metadata_.requires_leader) scheduler_.needing_leader().erase(this);
  connection_.reset();
  watch_.reset();
  timer_.reset();
  login_.reset();
  on_writable_ = nullptr;
  if (reservation_ && reservation_->is_waiting()) reservation_.reset();
  asked_bytes_ = 0;
}

void Rpc::DropRequest() {
  if (request_ != nullptr) scheduler_.Recycle(*method_, std::move(request_), request_bytes_);
}

// ---- starting, and permissions -------------------------------------------------------------------------

void Rpc::Start() {
  const ProtocolSettings& settings = node().settings;
  started_at_ = node().now.mono;
  method_ = metadata_.method != nullptr ? metadata_.method : FindMethod(metadata_.path);
  if (method_ == nullptr)
    return Fail(Code::kUnimplemented, GenericError(WhyUnimplemented(metadata_.path)));
  if (method_->is_etcd && settings.etcd_namespace.empty()) {
    return Fail(
        Code::kUnimplemented,
        GenericError("this node does not serve the etcd API; set etcd_namespace to turn it on"));
  }
  if (is_shut_ && method_->streams_responses) return Fail(ShuttingDown());
  name_space_ = method_->is_etcd ? settings.etcd_namespace : kWholeCluster;
  users_edition_ = scheduler_.users_edition();
  if (method_->is_etcd && method_->streams_responses && metadata_.requires_leader)
    scheduler_.needing_leader().insert(this);
  if (metadata_.timeout) {
    const MonoTime now = node().process != nullptr ? node().process->ReadClock() : node().now.mono;
    deadline_ = now + *metadata_.timeout + kDeadlineMargin;
  }
  SetTimer();
  std::shared_ptr<Login> login = BeginLogin();
  if (login != nullptr) return Await(std::move(login), [this](auto& done) { OnLoggedIn(done); });
  OnLoggedIn({.state = Login::State::kAccepted});
  Wake();
}

std::shared_ptr<Login> Rpc::BeginLogin() {
  return node().users == nullptr ? nullptr : credentials().Check(peer_, metadata_.credentials);
}

// A call that cannot be allowed is refused before its request is read.
void Rpc::OnLoggedIn(const Login& login) {
  if (login.user != nullptr) user_ = node().users->Again(*login.user);
  peer_.has_logged_in |= user_ != nullptr;
  const bool has_failed = login.state != Login::State::kAccepted || (login.user && !user_);
  if (has_failed && method_->access != Access::kStranger) {
    if (login.state == Login::State::kThrottled) return Fail(LoginThrottledError());
    return Finish(method_->is_etcd
                      ? etcd::InvalidToken()
                      : ToStatus({ErrorCode::kNoAuth, "invalid user name, password or token"}));
  }
  if (method_->without_grant != nullptr && !Has(method_->access))
    method_ = method_->without_grant.get();
  may_receive_ = Require(method_->namespace_field != nullptr ? Access::kOpen : method_->access);
}

bool Rpc::Has(Access access) const {
  return !WhyForbidden(node(), user_.get(), access, name_space_);
}

bool Rpc::Require(Access access) {
  access_ = std::max(access_, access);
  const std::optional<Error> why = WhyForbidden(node(), user_.get(), access, name_space_);
  if (!why) return true;
  if (!method_->is_etcd) {
    Fail(*why);
  } else {
    Finish(user_ == nullptr ? etcd::NoUser() : etcd::PermissionDenied());
  }
  return false;
}

// A write gets its response whatever happens to its user, because it may have been applied. A wait for a lock can be undone.
void Rpc::CheckUserAgain() {
  if (has_request_ && !method_->streams_responses && access_ >= Access::kWrite && !cleanup_) return;
  if (std::exchange(users_edition_, scheduler_.users_edition()) == users_edition_ || !user_) return;
  user_ = node().users->Again(*user_);
  if (user_ == nullptr && method_->is_etcd && access_ != Access::kStranger)
    return Finish(etcd::InvalidToken());
  Require(access_);
}

bool Rpc::Admit(const Message& request) {
  if (method_->is_etcd && metadata_.requires_leader && LacksLeader(*this)) Finish(etcd::NoLeader());
  if (method_->namespace_field == nullptr) return !is_finished_;
  name_space_ = request.GetReflection()->GetString(request, method_->namespace_field);
  if (name_space_.empty() && method_->name.starts_with("quorate.v1.KV.")) name_space_ = "default";
  return Require(method_->access);
}

std::size_t Rpc::max_message_bytes() const {
  const KvLimits& limits = node().settings.engine.kv;
  if (method_->access <= Access::kOpen) return kMaxAnonymousBytes;
  const std::size_t of_one_value = limits.max_value_bytes + kMessageOverheadBytes;
  return method_->name == "quorate.v1.KV.Txn" ? limits.max_txn_bytes + of_one_value : of_one_value;
}

std::size_t Rpc::held_bytes() const {
  service::ServiceApi& service = node().service;
  return sizeof(Rpc) + metadata_.path.size() + metadata_.credentials.size() + asked_bytes_ +
         (is_postponed_ || cleanup_ ? request_bytes_ : 0) +
         (watch_ ? service.watches().HeldBytes(*watch_) : 0);
}

// ---- running -------------------------------------------------------------------------------------------

void Rpc::Wake() {
  if (!woken_at_) woken_at_ = scheduler_.Wake(*this);
}

void Rpc::Run() {
  woken_at_.reset();
  if (!is_finished_ && method_ != nullptr) CheckUserAgain();
  if (login_ != nullptr && !is_login_pending()) {
    scheduler_.awaiting_login().erase(this);
    const std::shared_ptr<Login> login = std::exchange(login_, nullptr);
    std::exchange(on_login_, nullptr)(*login);
  }
  TakeResults();
  FireTimers();
  if (is_postponed_ && !is_finished_ && reservation_ && !reservation_->is_waiting()) {
    is_postponed_ = false;
    HandleRequest();
  }
  if (on_writable_ && has_space()) std::exchange(on_writable_, nullptr)();
  TakeRequests();
  TakeWatchMessages();
  if (is_shut_ && cleanup_ && !cleanup_->awaits_write) CleanUpAndFail();
  const bool has_callback = !asked_.empty() || watch_ || on_alarm_ || login_ || on_writable_;
  if (has_input_ended_ && !has_callback && !is_postponed_) Finish({});
  OnRun();
}

void Rpc::FireTimers() {
  const MonoTime now = node().now.mono;
  if (is_finished_ || std::min(deadline_, alarm_at_) > now) return;
  if (deadline_ <= now) return Fail({ErrorCode::kTimeout, "the deadline has passed"});
  // A client that does not read gets nothing new.
  alarm_at_ = has_space() ? kNever : now + Seconds(1);
  SetTimer();
  if (has_space()) std::exchange(on_alarm_, nullptr)();
}

void Rpc::TakeRequests() {
  while (may_receive_ && !is_finished_ && !has_input_ended_ && has_space() &&
         asked_.size() < kMaxAskedAtOnce && !(watch_ && node().service.watches().IsFull(*watch_))) {
    std::unique_ptr<Message> request = scheduler_.NewRequest(*method_);
    const Input input = Receive(*request, request_bytes_);
    if (input == Input::kIncomplete || is_finished_) return;
    has_input_ended_ = input == Input::kEnd || !method_->streams_requests;
    if (input == Input::kEnd && !method_->streams_requests)
      return Fail(Code::kInternal, GenericError("the call has ended without a request message"));
    if (input == Input::kEnd) return;
    has_request_ = true;
    if (!Admit(*request)) return;
    request_ = std::move(request);
    HandleRequest();
  }
}

// While it awaits the catalogue, the call keeps the message and takes no other.
void Rpc::HandleRequest() {
  may_receive_ = true;
  method_->handle(*this, *request_);
  may_repeat_ = may_receive_ && access_ == Access::kRead && !method_->streams_responses &&
                asked_.size() == 1 && !reservation_;
  if (may_receive_ && !may_repeat_) DropRequest();
}

bool Rpc::TryHold(std::size_t bytes) {
  if (!reservation_) reservation_.emplace(scheduler_.budget(), peer_.reserved_bytes);
  return reservation_->TryHold(bytes);
}

bool Rpc::Postpone(const service::Result& result) {
  const std::size_t bytes = BytesOfResult(result);
  is_postponed_ = bytes > kMaxUnbudgetedBytes && !TryHold(bytes);
  if (is_postponed_ && reservation_)
    reservation_->Await(bytes, node().now.mono, [this] { Wake(); });
  return is_postponed_;
}

// A result is small unless it is the call's only one, so it is taken whether or not there is space.
void Rpc::TakeResults() {
  while (connection_ && !asked_.empty()) {
    std::optional<service::Result> result = node().service.TakeResult(*connection_);
    if (!result) return;
    const Asked asked = std::move(asked_.front());
    asked_.pop_front();
    asked_bytes_ -= asked.bytes;
    if (std::exchange(may_repeat_, false) && Postpone(*result)) return;
    asked.then(*result);
  }
}

void Rpc::TakeWatchMessages() {
  service::WatchApi& hub = node().service.watches();
  while (watch_ && has_space() && hub.Peek(*watch_) != nullptr) {
    const std::size_t count = watch_part_size_ ? watch_part_size_(*hub.Peek(*watch_)) : SIZE_MAX;
    if (std::optional<service::WatchMessage> message = hub.Take(*watch_, count))
      on_watch_(*message);
  }
}

void Rpc::SetTimer() {
  Scheduler::Timers& timers = scheduler_.timers();
  if (timer_) timers.erase(*timer_);
  timer_.reset();
  if (const MonoTime at = std::min(deadline_, alarm_at_); at != kNever)
    timer_ = timers.emplace(at, this);
}

void Rpc::Shut() {
  is_shut_ = true;
  if (cleanup_) Wake();
  if (method_ != nullptr && method_->streams_responses) Fail(ShuttingDown());
}

// In this order, because the node stops once it has no calls.
void Rpc::CleanUpAndFail() {
  for (Asked& asked : asked_) asked.then = [](service::Result& /*result*/) {};
  on_watch_ = [](service::WatchMessage& /*message*/) {};
  if (on_alarm_) on_alarm_ = [] {};
  const std::unique_ptr<KeyCleanup> cleanup = std::move(cleanup_);
  Ask(cleanup->scope(), cleanup->Request(),
      [this](service::Result& /*result*/) { Fail(ShuttingDown()); });
}

// ---- for handlers --------------------------------------------------------------------------------------

void Rpc::Reply(const Message& response) {
  if (is_finished_) return;
  Send(response);
  if (!method_->streams_responses) Finish({});
}

void Rpc::ReplyEncoded(const Message& type, std::string_view response) {
  if (is_finished_) return;
  SendEncoded(type, response);
  if (!method_->streams_responses) Finish({});
}

void Rpc::SendEncoded(const Message& type, std::string_view response) {
  Send(*ParsedAs(type, response));
}

void Rpc::SendEncodedPart(const Message& type, std::string_view part) {
  SendPart(*ParsedAs(type, part));
}

void Rpc::Finish(Status status) {
  if (std::exchange(is_finished_, true)) return;
  const bool awaits_catalogue = request_ != nullptr && !may_receive_;
  if (has_written_ || (asked_.size() > (awaits_catalogue ? 1 : 0) && access_ >= Access::kWrite))
    status.outcome = ErrorOutcome::kUnknown;
  // etcd's Go client sends a write again after either code. A call that waits for a lock may be repeated.
  if (status.outcome == ErrorOutcome::kUnknown && method_ != nullptr && method_->is_etcd &&
      (status.code == Code::kDeadlineExceeded ||
       (status.code == Code::kUnauthenticated && !method_->streams_responses && !cleanup_)))
    status = etcd::TimedOut(ErrorOutcome::kUnknown);
  for (api::AuditEntry& audit : audits_)
    status.ok() ? audit.Succeed() : audit.Fail(status.outcome, status.message);
  if (status.ok()) cleanup_.reset();
  Release();
  scheduler_.Count(status.code);
  ReportEnd(static_cast<int>(status.code));
  SendStatus(status);
}

void Rpc::Ask(const service::Scope& scope, service::Request&& request,
              std::function<void(service::Result&)> then) {
  if (is_finished_) return;
  if (!connection_) connection_ = scheduler_.Borrow(*this);
  if (const std::optional<Standing> standing = node().service.Select(*connection_, scope)) {
    service::Result refused = service::NotApplied(Refusal::kWrongMode);
    refused.outcome.standing = standing;
    refused.group = scope.group;
    return then(refused);
  }
  // etcd's calls are pinned, which says enough.
  if (const auto* const execute = std::get_if<service::Execute>(&request);
      execute != nullptr && method_ != nullptr && access_ < Access::kAdmin) {
    const api::ModeNeed need =
        method_->is_etcd ? api::ModeNeed::kNone : api::NeedOf(*execute, node().members.size());
    node().recent.Note(scope, method_->name, need, node().now.mono);
  }
  node().service.Submit(*connection_, std::move(request));
  asked_.push_back({std::move(then), request_bytes_});
  asked_bytes_ += request_bytes_;
}

void Rpc::Audit(api::AuditedAction action) {
  if (is_finished_) return;
  audits_.emplace_back(
      node(), Caller{method_->is_etcd ? "etcd" : "grpc", user_ ? user_->name : "", peer_.address},
      std::move(action));
}

void Rpc::SetCleanup(KeyCleanup cleanup) {
  cleanup_ = std::make_unique<KeyCleanup>(std::move(cleanup));
}

bool Rpc::AwaitCatalogue() {
  if (request_ == nullptr || std::exchange(has_awaited_catalogue_, true)) return false;
  may_receive_ = false;
  Ask({}, service::AwaitCatalogue{}, [this](service::Result& /*result*/) { HandleRequest(); });
  return true;
}

void Rpc::After(Duration delay, std::function<void()> then) {
  if (is_finished_) return;
  alarm_at_ = node().now.mono + delay;
  on_alarm_ = std::move(then);
  SetTimer();
}

void Rpc::WhenWritable(std::function<void()> then) {
  if (is_finished_) return;
  on_writable_ = std::move(then);
  if (has_space()) Wake();
}

void Rpc::Await(std::shared_ptr<Login> login, std::function<void(const Login&)> then) {
  login_ = std::move(login);
  on_login_ = std::move(then);
  if (!is_login_pending()) return Wake();
  scheduler_.awaiting_login().insert(this);
}

void Rpc::OpenWatch(GroupId group, bool needs_leader,
                    std::function<void(service::WatchMessage&)> then, PartSize part_size) {
  watch_ = scheduler_.OpenWatch(*this, group, needs_leader);
  on_watch_ = std::move(then);
  watch_part_size_ = std::move(part_size);
}

void Rpc::SubmitWatch(service::WatchCommand command) {
  if (watch_) node().service.watches().Submit(*watch_, std::move(command));
}

}  // namespace quorate::rpc
