#include "sim/programs/client/program_etcd.h"

#include <algorithm>
#include <utility>

#include "engine/base/bytes.h"
#include "sim/programs/client/request_figures.h"
#include "sim/programs/scenario/program_text.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

constexpr Duration kEtcdLossCheckInterval = Seconds(1);
constexpr Duration kEtcdResetTime = Milliseconds(1);
constexpr Duration kEtcdRefusalTime = Milliseconds(100);

bool IsWatchMethod(std::string_view method) {
  return method == "Watch.Watch" || method.ends_with("/watch");
}

}  // namespace

EtcdLink::EtcdLink(ProgramState& program, std::uint32_t number)
    : program_(program),
      shared_(program.shared),
      number_(number),
      socket_(program.Connect(number)),
      tap_(EtcdTap::Make(program.context.is_before_version_4 ? EtcdTap::JsonText::kAsSent
                                                             : EtcdTap::JsonText::kDecoded)) {
  if (socket_ == nullptr) {
    Reset("no node is running", kEtcdRefusalTime.ns, program_.EndByPort());
    return;
  }
  socket_->is_etcd = true;
  program_.SetTimer(ProgramTimer::kTimeout, shared_.now() + kEtcdLossCheckInterval.ns, number_, 0);
}

bool EtcdLink::is_over() const {
  if (!is_abandoned_) return false;
  return is_reset_ || (to_node_.empty() && socket_->calls_received == socket_->calls_sent);
}

void EtcdLink::Enqueue(ProgramTimer timer, std::int64_t delay_ns, ProgramInput input) {
  std::deque<Delayed>& queue = timer == ProgramTimer::kSend ? to_node_ : to_program_;
  const std::int64_t at =
      std::max(shared_.now() + delay_ns, queue.empty() ? 0 : queue.back().at_ns);
  input.connection = number_;
  queue.push_back({at, std::move(input)});
  if (timer == ProgramTimer::kSend && at == shared_.now()) {
    TransmitDue();
  } else {
    program_.SetTimer(timer, at, number_, 0);
  }
}

bool EtcdLink::OnTimer(ProgramTimer timer, std::uint32_t /*token*/) {
  if (timer == ProgramTimer::kSend) return TransmitDue();
  if (timer == ProgramTimer::kTimeout) return CheckForLoss();
  bool has_delivered = false;
  for (; !to_program_.empty() && to_program_.front().at_ns <= shared_.now();
       to_program_.pop_front()) {
    program_.inbox.push_back(std::move(to_program_.front().input));
    program_.idle_end = std::max(program_.idle_end, to_program_.front().idle_end);
    has_delivered = true;
  }
  return has_delivered;
}

// ---- to the node ---------------------------------------------------------------------------------------

void EtcdLink::Send(ProgramStep step, RecordedAs /*place*/) {
  if (is_reset_ || is_abandoned_) return;
  if (!std::exchange(clock_, step.clock) &&
      MeetsFaultAt(ProgramFault::kGreeting, "its first bytes for etcd"))
    return;
  std::optional<ProgramFault> fault;
  for (const EtcdTap::Message& message : tap_->OnSent(step.arguments[0])) {
    if (!message.is_request) {
      End(message.request.value(), message.text);
    } else if (const Call& call = Begin(message, step); !fault || fault->is_of_clock()) {
      fault = call.fault;
    }
  }
  std::int64_t delay_ns = 0;
  if (fault && !ApplyBeforeSending(*fault, delay_ns)) return;
  Enqueue(ProgramTimer::kSend, delay_ns, {.bytes = std::move(step.arguments[0])});
  if (!fault || fault->kind != ProgramFault::Kind::kLateRequest) return;
  Abandon("connection reset");
  program_.inbox.push_back({.connection = number_, .end = ProgramState::EndBy(*fault)});
}

EtcdLink::Call& EtcdLink::Begin(const EtcdTap::Message& request, const ProgramStep& bytes) {
  Call& call = calls_[request.request.value()];
  call.step = {.kind = ProgramStep::Kind::kEtcdCall,
               .connection = number_,
               .arguments = {request.method, request.text},
               .at_ns = shared_.now(),
               .node = socket_->node.value(),
               .group = kDefaultNamespace.value(),
               .timeout_ns = request.timeout_ns > 0 ? request.timeout_ns : bytes.timeout_ns,
               .clock = bytes.clock};
  call.writes = request.writes;
  call.place = program_.Record(call.step);
  program_.Admit(call.step);
  call.fault = program_.FaultOf(call.step, call.place, ProgramFaults::Exposure::kAll);
  program_.Trace(Cat("sends ", NodeName(socket_->node), " g", kDefaultNamespace.value(), ": ",
                     RenderRequest(call.step)));
  return call;
}

bool EtcdLink::ApplyBeforeSending(const ProgramFault& fault, std::int64_t& delay_ns) {
  switch (fault.kind) {
    case ProgramFault::Kind::kSilentRequest:
      FallSilent(program_.last_request);
      return false;
    case ProgramFault::Kind::kRefuse:
    case ProgramFault::Kind::kLostRequest:
      Reset("the request is lost", kEtcdResetTime.ns, ProgramState::EndBy(fault));
      return false;
    case ProgramFault::Kind::kKillBefore:
      program_.restart_after_ns = fault.for_ns;
      EndAll("info killed (the request is lost)");
      return false;
    case ProgramFault::Kind::kPauseBefore:
      program_.Pause(0, fault.for_ns);
      delay_ns = fault.for_ns;
      break;
    case ProgramFault::Kind::kHold:
    case ProgramFault::Kind::kLateRequest:
      program_.Trace(Cat("has its command held for ", fault.for_ns / Milliseconds(1).ns, " ms"));
      delay_ns = fault.for_ns;
      break;
    case ProgramFault::Kind::kPause:
    case ProgramFault::Kind::kLostReply:
    case ProgramFault::Kind::kSilentReply:
    case ProgramFault::Kind::kKillAfter:
    case ProgramFault::Kind::kIdleClose:
    case ProgramFault::Kind::kSigterm:
    case ProgramFault::Kind::kSigkill:
    case ProgramFault::Kind::kClockOffset:
    case ProgramFault::Kind::kClockStep:
      break;
  }
  return true;
}

bool EtcdLink::TransmitDue() {
  bool has_sent = false;
  for (; !to_node_.empty() && to_node_.front().at_ns <= shared_.now(); to_node_.pop_front()) {
    program_.context.clients.wire.Send(
        ClientCall{socket_,
                   socket_->calls_sent++,
                   {{kDefaultNamespace, RespRequest{std::move(to_node_.front().input.bytes)}}}});
    has_sent = true;
  }
  return has_sent;
}

// ---- from the node -------------------------------------------------------------------------------------

bool EtcdLink::OnAnswer(ClientAnswer answer) {
  using enum ProgramFault::Kind;
  if (is_reset_) return false;
  if (answer.number != socket_->answers_received++) {
    Reset("the network has lost a reply", kEtcdResetTime.ns, program_.EndByPort());
    return true;
  }
  if (is_abandoned_) return false;
  std::int64_t delay_ns = 0;
  ConnectionEnd idle_end = ConnectionEnd::kNone;
  for (const EtcdTap::Message& message : tap_->OnReceived(answer.resp.bytes)) {
    program_.faults.OnLease(message.lease_ttl_ns);
    const auto call = message.request ? calls_.find(*message.request) : calls_.end();
    if (call == calls_.end()) {
      if (MeetsFaultAt(ProgramFault::kEvent, Cat("an event of ", message.method))) return true;
      NoteEvent(message);
      continue;
    }
    const std::optional<ProgramFault> fault = call->second.fault;
    if (fault && fault->kind == kSilentReply) {
      const std::string request = RenderRequest(call->second.step);
      End(call->first, Cat("info connection silent (the reply is lost: ", message.text, ")"));
      FallSilent(request);
      return true;
    }
    if (fault && (fault->kind == kLostReply || fault->kind == kKillAfter)) {
      const bool kills = fault->kind == kKillAfter;
      const ConnectionEnd end = kills ? ConnectionEnd::kNone : ProgramState::EndBy(*fault);
      End(call->first,
          Cat(kills ? "info killed" : "info connection reset",
              " (the reply is lost: ", message.text, ")"),
          end);
      if (kills) program_.restart_after_ns = fault->for_ns;
      if (!kills) Reset("a reply is lost", 0, end);
      return true;
    }
    delay_ns = std::max(delay_ns, program_.DelayOfReply(call->second.step, 0));
    End(call->first, message.text);
    if (fault && fault->kind == kPause) program_.Pause(delay_ns, fault->for_ns);
    if (fault && fault->kind == kIdleClose) idle_end = ProgramState::EndBy(*fault);
  }
  if (!answer.resp.bytes.empty()) {
    Enqueue(ProgramTimer::kDeliver, delay_ns, {.bytes = std::move(answer.resp.bytes)});
    to_program_.back().idle_end = idle_end;
  }
  if (answer.resp.ends) Reset("the node has closed it", 0, ConnectionEnd::kClose);
  return true;
}

void EtcdLink::End(std::uint64_t request, const std::string& reply, ConnectionEnd end) {
  const auto ended = calls_.extract(request);
  if (!ended) return;
  const Call& call = ended.mapped();
  program_.Trace(Cat("ran ", RenderRequest(call.step), " -> ", reply, program_.DescribeEnd(end)));
  if (IsWatchMethod(call.step.arguments[0]) && reply.starts_with("ok"))
    NoteWatchReply(call.step.arguments[1], reply);
  if (ProgramStep* const recorded = program_.Recorded(call.place)) {
    recorded->reply = reply;
    recorded->ended_ns = shared_.now();
  }
  program_.etcd_digest += Crc32c(reply);
  const std::string outcome = reply.substr(0, reply.find(' '));
  shared_.operations.Add(outcome);
  if (!program_.meets_faults()) return;
  const ReplyView::Kind kind = outcome == "ok"     ? ReplyView::Kind::kValue
                               : outcome == "fail" ? ReplyView::Kind::kError
                                                   : ReplyView::Kind::kUnknown;
  CountProgramRequest(shared_, {kDefaultNamespace, socket_.get(), call.step.at_ns, call.writes},
                      {kind, reply});
}

void EtcdLink::EndAll(const std::string& reply, ConnectionEnd end) {
  while (!calls_.empty()) End(calls_.begin()->first, reply, end);
  EndWatches(Cat(reply.substr(reply.find(' ') + 1), program_.DescribeEnd(end)));
}

void EtcdLink::NoteWatchReply(const std::string& request, const std::string& reply) {
  const auto has_flag = [&reply](const char* name) {
    return reply.find(Cat(name, ": true")) != std::string::npos ||
           reply.find(Cat(name, "\":true")) != std::string::npos;
  };
  if (has_flag("created")) ++watches_;
  if (watches_ == 0) return;
  program_.Trace(Cat("watch ", number_, " ", request.empty() ? reply : request));
  if (!reply.starts_with("ok") || reply.starts_with(R"(ok {"error")"))
    return EndWatches("an error");
  if (!has_flag("canceled")) return;
  if (watches_ == 1) return EndWatches("cancelled");
  --watches_;
}

void EtcdLink::EndWatches(const std::string& why) {
  if (std::exchange(watches_, 0) > 0) program_.Trace(Cat("watch ", number_, " ends: ", why));
}

void EtcdLink::NoteEvent(const EtcdTap::Message& message) {
  const ProgramStep step{.kind = ProgramStep::Kind::kEtcdCall,
                         .connection = number_,
                         .arguments = {message.method},
                         .node = socket_->node.value(),
                         .group = kDefaultNamespace.value()};
  program_.Admit(step);
  program_.Trace(Cat("gets ", message.method, " -> ", message.text));
  if (IsWatchMethod(message.method)) NoteWatchReply("", message.text);
  program_.etcd_digest += Crc32c(message.text);
  if (ProgramStep* const recorded = program_.Recorded(program_.Record(step))) {
    recorded->reply = message.text;
    recorded->ended_ns = shared_.now();
  }
}

// ---- the end of the connection -------------------------------------------------------------------------

void EtcdLink::NoticeReset() {
  if (!is_reset_ && socket_->is_reset)
    Reset("the node is gone, or has closed it", kEtcdResetTime.ns, program_.EndWithNode(*socket_));
}

void EtcdLink::EndIfIdle(ConnectionEnd end) {
  if (is_reset_ || is_abandoned_ || !calls_.empty() || !to_node_.empty() || !to_program_.empty())
    return;
  is_reset_ = true;
  program_.Disconnect(socket_.get());
  program_.EndIdleConnection(number_, end);
  EndWatches("connection reset");
}

bool EtcdLink::CheckForLoss() {
  if (is_reset_) return false;
  if (socket_->calls_received < std::exchange(calls_sent_, socket_->calls_sent) ||
      socket_->answers_received < std::exchange(answers_sent_, socket_->answers_sent)) {
    Reset("the network has lost a message", 0, program_.EndByPort());
    return true;
  }
  program_.SetTimer(ProgramTimer::kTimeout, shared_.now() + kEtcdLossCheckInterval.ns, number_, 0);
  return false;
}

void EtcdLink::Reset(const std::string& why, std::int64_t delay_ns, ConnectionEnd end) {
  is_reset_ = true;
  to_node_.clear();
  EndAll(Cat("info connection reset (", why, ")"), end);
  program_.Disconnect(socket_.get());
  if (!is_abandoned_) Enqueue(ProgramTimer::kDeliver, delay_ns, {.end = end});
}

void EtcdLink::FallSilent(const std::string& what) {
  is_reset_ = true;
  to_node_.clear();
  to_program_.clear();
  EndAll("info connection silent");
  program_.Disconnect(socket_.get());
  program_.Silence(number_, what, {.clock = clock_.value_or(ProgramClock::kSimulated)});
}

bool EtcdLink::MeetsFaultAt(const char* moment, const std::string& what) {
  const std::optional<ProgramFault> fault = program_.FaultAt(moment);
  if (!fault) return false;
  if (fault->kind == ProgramFault::Kind::kRefuse) {
    Reset("connections are refused", kEtcdResetTime.ns, ProgramState::EndBy(*fault));
  } else {
    FallSilent(what);
  }
  return true;
}

void EtcdLink::Abandon(const char* why) {
  if (std::exchange(is_abandoned_, true)) return;
  EndAll(Cat("info ", why));
  to_program_.clear();
  // The node cancels the calls of a closed connection, so the last one gets a moment to begin.
  if (is_reset_) return;
  const std::int64_t last_ns = to_node_.empty() ? shared_.now() : to_node_.back().at_ns;
  Enqueue(ProgramTimer::kSend, last_ns - shared_.now() + kEtcdResetTime.ns, {});
}

}  // namespace quorate::sim
