// net/grpc/rpc.h — one call, whichever transport carries it.
//
// Model: a transport starts the call, and wakes it when a request message or buffer space arrives. The call logs in, then
//   hands each message to its method's handler. A handler replies, fails, or asks for something and continues in a
//   callback. Callbacks are dropped when the call finishes or is cancelled. A call with a stream of responses finishes
//   when the client has sent everything and no callback is left.
// Limits: it takes no request message, result or watch message while the transport has no space for responses.
//   A read with a large result that does not fit the budget (response_budget.h) drops it, waits, and is handled again.
// Threads: one.
#pragma once
#include <any>
#include <cstddef>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "net/api/audit.h"
#include "net/grpc/methods.h"
#include "net/grpc/scheduler.h"

namespace quorate::rpc {

struct Metadata {
  const Method* method = nullptr;  // if the transport has found it; otherwise:
  std::string path = {};
  std::string credentials = {};
  bool requires_leader = false;
  std::optional<Duration> timeout = {};
};

class Rpc {
 public:
  Rpc(Scheduler& scheduler, Peer& peer) : scheduler_(scheduler), peer_(peer) {}
  virtual ~Rpc();
  Rpc(const Rpc&) = delete;
  Rpc& operator=(const Rpc&) = delete;

  // ---- for handlers
  NodeContext& node() const { return scheduler_.node(); }
  Credentials& credentials() const { return scheduler_.credentials(); }
  const Peer& peer() const { return peer_; }
  const Metadata& metadata() const { return metadata_; }
  // The namespace whose access was checked.
  const std::string& name_space() const { return name_space_; }
  bool Has(Access access) const;
  // Fails the call unless it has this access too.
  bool Require(Access access);
  // Whether its client cannot send further messages after it has seen a response.
  virtual bool is_half_duplex() const { return false; }

  // Finishes a call that has a single response.
  void Reply(const Message& response);
  // For a single response that is too large to hold: it is what its parts are when merged. `Finish` ends it.
  // gRPC has to announce the sum of the parts' encoded sizes first.
  virtual bool needs_size_of_parts() const = 0;
  virtual void AnnounceParts(std::size_t bytes) = 0;
  // Parts are in the order of their fields, and only a repeated field may continue in the next one.
  virtual void SendPart(const Message& part) = 0;
  // As `Reply` and `SendPart`, for a message like `type` in protobuf's wire format.
  void ReplyEncoded(const Message& type, std::string_view response);
  virtual void SendEncodedPart(const Message& type, std::string_view part);
  // Whether the call may hold so many bytes of its response in total.
  bool TryHold(std::size_t bytes);
  void Finish(Status status);
  void Fail(const Error& error) { Finish(ToStatus(error)); }
  void Fail(Code code, const Error& error) { Finish(ToStatus(code, error)); }
  // The call has changed something, so a later failure has an unknown outcome.
  void NoteWritten() { has_written_ = true; }
  // Logs the action with the call's status, once it has one.
  void Audit(api::AuditedAction action);
  bool is_finished() const { return is_finished_; }

  // Results arrive in the order of the requests.
  void Ask(const service::Scope& scope, service::Request&& request,
           std::function<void(service::Result&)> then);
  // For a call that may wait for ever: the cleanup runs if the call fails or is cancelled. When the node shuts down, such a call
  // fails after one attempt at it.
  void SetCleanup(KeyCleanup cleanup);
  bool may_set_cleanup() const { return !scheduler_.cleanups().is_full(); }
  // Requires: it was set, and the call has not finished.
  KeyCleanup& cleanup() { return *cleanup_; }
  // As `Call::AwaitCatalogue`, once per call. The handler runs again with the same message.
  bool AwaitCatalogue();
  // These replace an earlier callback of their kind.
  void After(Duration delay, std::function<void()> then);
  // Once the transport has space.
  void WhenWritable(std::function<void()> then);
  void Await(std::shared_ptr<Login> login, std::function<void(const Login&)> then);
  // How many changes of a message fit into one response; at least 1.
  using PartSize = std::function<std::size_t(const service::WatchMessage&)>;
  // At most once. With `part_size`, `then` gets a larger message in parts, each when there is space.
  void OpenWatch(GroupId group, bool needs_leader, std::function<void(service::WatchMessage&)> then,
                 PartSize part_size = nullptr);
  bool has_watch() const { return watch_.has_value(); }
  void SubmitWatch(service::WatchCommand command);
  // What a handler keeps between the messages of a call.
  template <class State>
  State& state() {
    if (!state_.has_value()) state_.emplace<State>();
    return std::any_cast<State&>(state_);
  }
  // What the calls of the port share. All must use the same type.
  template <class State>
  State& shared_state() {
    std::any& shared = scheduler_.shared_state();
    return shared.has_value() ? std::any_cast<State&>(shared) : shared.emplace<State>();
  }

  // ---- for the transport and the scheduler
  Metadata& mutable_metadata() { return metadata_; }
  void Start();
  void Wake();
  void Run();
  // The node is stopping: a call that could run for ever ends now.
  void Shut();
  bool is_login_pending() const { return login_ && login_->state == Login::State::kPending; }

 protected:
  const Method* method() const { return method_; }
  Scheduler& scheduler() const { return scheduler_; }
  // nullptr: the client has presented nothing, or the node has no users.
  std::shared_ptr<Login> BeginLogin();
  std::size_t max_message_bytes() const;
  // Outside the transport's buffers.
  std::size_t held_bytes() const;

  enum class Input : std::uint8_t { kMessage, kIncomplete, kEnd };
  // Parses the next request message. For a bad one it finishes the call. `bytes`: its size.
  virtual Input Receive(Message& request, std::size_t& bytes) = 0;
  virtual void Send(const Message& response) = 0;
  virtual void SendEncoded(const Message& type, std::string_view response);
  virtual void SendStatus(const Status& status) = 0;
  virtual bool has_space() const = 0;
  // After each `Run`.
  virtual void OnRun() = 0;

 private:
  struct Asked {
    std::function<void(service::Result&)> then;
    std::size_t bytes = 0;
  };

  void OnLoggedIn(const Login& login);
  void CheckUserAgain();
  void FireTimers();
  void TakeRequests();
  bool Admit(const Message& request);
  void HandleRequest();
  void TakeResults();
  bool Postpone(const service::Result& result);
  void TakeWatchMessages();
  void CleanUpAndFail();
  void SetTimer();
  void ReportEnd(int code) const;
  void Release();
  void DropRequest();

  Scheduler& scheduler_;
  Peer& peer_;
  Metadata metadata_;
  const Method* method_ = nullptr;
  std::shared_ptr<const User> user_;
  std::uint64_t users_edition_ = 0;
  std::string name_space_;
  Access access_ = Access::kStranger;  // the highest that it has required
  bool may_receive_ = false;
  bool has_request_ = false;
  bool has_input_ended_ = false;
  bool has_awaited_catalogue_ = false;
  bool has_written_ = false;
  bool may_repeat_ = false;    // `request_` is a read that has had no result yet
  bool is_postponed_ = false;  // it is to be handled again
  bool is_shut_ = false;
  bool is_finished_ = false;
  std::optional<std::size_t> woken_at_;

  std::optional<service::ConnectionId> connection_;
  std::list<Asked, PoolAllocator<Asked>> asked_{PoolAllocator<Asked>(scheduler_.pool())};
  std::unique_ptr<Message> request_;  // that is being handled
  std::size_t request_bytes_ = 0;
  std::size_t asked_bytes_ = 0;
  std::unique_ptr<KeyCleanup> cleanup_;
  std::optional<service::StreamId> watch_;
  std::function<void(service::WatchMessage&)> on_watch_;
  PartSize watch_part_size_;
  std::shared_ptr<Login> login_;
  std::function<void(const Login&)> on_login_;
  MonoTime started_at_;
  MonoTime deadline_ = kNever;
  MonoTime alarm_at_ = kNever;
  std::function<void()> on_alarm_;
  std::function<void()> on_writable_;
  std::optional<Scheduler::Timers::iterator> timer_;
  std::optional<ResponseBudget::Reservation> reservation_;
  std::list<api::AuditEntry> audits_;
  std::any state_;
};

}  // namespace quorate::rpc
