#include "engine/service/service.h"

#include <algorithm>

namespace quorate::service {
namespace {

auto PositionOf(auto& connections, ConnectionId id) {
  return std::partition_point(connections.begin(), connections.end(),
                              [id](const auto& one) { return one.first.value() < id.value(); });
}

}  // namespace

Context Service::ContextAt(Now now) {
  REQUIRE(host_ != nullptr);
  return {*host_,  options_, limits_, now,          ClockOf(host_->replica(), now),
          engine_, *this,    budget_, acknowledged_};
}

Service::Service(const Options& options, const Limits& limits, OutcomeObserver* observer)
    : options_(options), limits_(limits), observer_(observer) {}
Service::~Service() = default;

void Service::Attach(const Host& host) {
  host_ = &host;
  for (const auto& one : host.replica().groups()) OnStateChanged(one.first);
}

Service::Tracked* Service::Find(ConnectionId id) const {
  Tracked*& last = found_[id.value() % found_.size()];
  if (last != nullptr && last->connection.id() == id) return last;
  const auto found = PositionOf(connections_, id);
  return last = found == connections_.end() || found->first != id ? nullptr : found->second.get();
}

Service::Tracked& Service::At(ConnectionId id) const {
  Tracked* const tracked = Find(id);
  REQUIRE(tracked != nullptr);
  return *tracked;
}

void Service::MarkStartable(ConnectionId id, Tracked& tracked) {
  if (tracked.connection.has_unstarted() && !std::exchange(tracked.is_startable, true))
    startable_.push_back(id);
}

// ---- adapters ------------------------------------------------------------------------------------------

ConnectionId Service::Open() {
  last_connection_ = Next(last_connection_);
  connections_.emplace_back(last_connection_,
                            std::make_unique<Tracked>(last_connection_, limits_, pool_));
  return last_connection_;
}

void Service::Close(ConnectionId id) {
  SOMETIMES(!At(id).connection.is_idle(), "service.closed_with_requests");
  found_[id.value() % found_.size()] = nullptr;
  connections_.erase(PositionOf(connections_, id));
  parts_.waits.Shorten(id, MonoTime());
  parts_.procedures.Close(id);
  long_reads_.Close(id);
}

std::optional<Standing> Service::Select(ConnectionId id, const Scope& scope) {
  const Replica& replica = host_->replica();
  if (scope.required_mode && IsModeDurable(replica, scope.group) &&
      replica.group(scope.group)->mode().mode != *scope.required_mode)
    return replica.group(scope.group)->standing();
  Connection& selecting = At(id).connection;
  selecting.SetScope(scope);
  if (!scope.required_mode) selecting.ForgetWrites(scope.group);
  return std::nullopt;
}

void Service::SetStaleReads(ConnectionId id, bool reads_stale) {
  Connection& connection = At(id).connection;
  Scope scope = connection.scope();
  scope.reads_stale = reads_stale;
  connection.SetScope(scope);
}

void Service::LimitWaits(ConnectionId id, Duration limit, MonoTime now) {
  At(id).connection.LimitWaits(limit);
  parts_.waits.Shorten(id, now + limit);
}

void Service::Submit(ConnectionId id, Request&& request) {
  Tracked& tracked = At(id);
  tracked.connection.Submit(std::move(request));
  MarkStartable(id, tracked);
}

std::optional<Result> Service::TakeResult(ConnectionId id) {
  Tracked& tracked = At(id);
  std::optional<Result> result = tracked.connection.TakeResult();
  if (result) MarkStartable(id, tracked);  // there is buffer space again
  return result;
}

std::vector<ConnectionId> Service::TakeReady() {
  std::erase_if(ready_, [this](ConnectionId id) {
    Tracked* const tracked = Find(id);
    if (tracked != nullptr) tracked->is_ready = false;
    return tracked == nullptr;
  });
  return std::exchange(ready_, {});
}

// ---- the driver ----------------------------------------------------------------------------------------

std::vector<ClientRequest> Service::TakeRequests(Now now) {
  const Context context = ContextAt(now);
  for (const ConnectionId id : std::exchange(startable_, {})) {
    Tracked* const tracked = Find(id);
    if (tracked == nullptr) continue;
    tracked->is_startable = false;
    tracked->connection.Start(context, parts_);
    if (tracked->connection.claimed_until() == kNever) continue;
    claimed_.insert(id);
    claimed_until_ = std::min(claimed_until_, tracked->connection.claimed_until());
  }
  parts_.procedures.Advance(context, parts_.reads, parts_.writes);
  parts_.writes.Flush(context);
  StartQueuedWrites(context);
  parts_.reads.Flush(context);
  return engine_.TakeRequests();
}

std::shared_ptr<Round> Service::TakeRound(Now now) {
  if (parts_.procedures.empty()) return nullptr;
  const Context context = ContextAt(now);
  std::shared_ptr<Round> round = parts_.procedures.TakeRound(context, parts_.reads, parts_.writes);
  parts_.reads.Flush(context);
  return round;
}

void Service::Advance(Now now) {
  const Context context = ContextAt(now);
  for (const auto& [sender, outcome] : outcomes_) OnOutcome(context, sender, outcome);
  outcomes_.clear();
  evaluated_bytes_ = 0;
  while (const std::optional<Sender> sender = engine_.TakeDue(now.mono)) OnWakeup(context, *sender);
  StartQueuedWrites(context);
  FollowRestores();
  if (claimed_until_ <= now.mono) RetryClaimed();
  parts_.waits.Poll(context);
  long_reads_.Advance(context);
  watches_.Advance(context);
  keeper_.Advance(context);
}

void Service::RetryClaimed() {
  claimed_until_ = kNever;
  for (const ConnectionId id : std::exchange(claimed_, {})) {
    if (Tracked* const tracked = Find(id)) MarkStartable(id, *tracked);
  }
}

void Service::FollowRestores() {
  const auto& restores = host_->replica().catalogue().restores();
  if (restores == restores_) return;
  for (const auto& one : std::exchange(restores_, restores)) OnStateChanged(one.first);
  for (const auto& one : restores) OnStateChanged(one.first);
}

void Service::StartQueuedWrites(const Context& context) {
  while (const std::optional<WriteBudget::Decision> next = budget_.Next(context)) {
    if (next->claim.part == Part::kWrites) {
      parts_.writes.OnBudget(context, next->claim.ticket, next->is_granted);
    } else {
      parts_.sequences.OnBudget(context, next->claim.ticket, next->is_granted);
    }
  }
}

void Service::OnOutcome(const Context& context, const Sender& sender, const Outcome& outcome) {
  if (outcome.kind == OutcomeKind::kDone && !sender.is_read && outcome.token.empty())
    acknowledged_.Raise(sender.group, outcome.serial);
  if (observer_ != nullptr && sender.part != Part::kKeeper) {
    const Duration latency = context.now.mono - sender.since;
    const bool is_deferred = outcome.kind == OutcomeKind::kDone && outcome.result.empty();
    if (!sender.is_read) observer_->OnWrite(outcome, latency);
    if (sender.is_read && !is_deferred) observer_->OnRead(outcome, latency);
  }
  const Ticket ticket = sender.ticket;
  switch (sender.part) {
    case Part::kWrites:
      return parts_.writes.OnOutcome(context, ticket, outcome);
    case Part::kSequences:
      return parts_.sequences.OnOutcome(context, ticket, outcome);
    case Part::kCalls:
      return parts_.calls.OnOutcome(context, ticket, outcome, parts_.waits);
    case Part::kReads:
      return parts_.reads.OnOutcome(context, ticket, outcome);
    case Part::kKeeper:
      return keeper_.OnOutcome(context, ticket, outcome);
  }
}

void Service::OnWakeup(const Context& context, const Sender& sender) {
  const Ticket ticket = sender.ticket;
  switch (sender.part) {
    case Part::kWrites:
      return parts_.writes.OnWakeup(context, ticket);
    case Part::kReads:
      return parts_.reads.OnWakeup(context, ticket);
    case Part::kSequences:
    case Part::kCalls:
    case Part::kKeeper:
      return;  // they do not sleep
  }
}

void Service::Finish(Ticket ticket, Result&& result) {
  if (ticket.connection == kProcedureConnection)
    return parts_.procedures.OnResult(ticket.number, std::move(result));
  Tracked* const tracked = Find(ticket.connection);
  if (tracked == nullptr) return;
  if (LongReads::IsFirstPage(result)) {
    if (const std::optional<GroupId> group =
            tracked->connection.HandOverHistoryRead(ticket.number)) {
      long_reads_.Add(ticket, *group, std::move(result));
      return MarkStartable(ticket.connection, *tracked);
    }
  }
  tracked->connection.Finish(host_->replica(), ticket.number, std::move(result));
  MarkStartable(ticket.connection, *tracked);
  if (!std::exchange(tracked->is_ready, true)) ready_.push_back(ticket.connection);
}

void Service::Defer(Ticket ticket) {
  if (ticket.connection == kProcedureConnection)
    return parts_.procedures.OnResult(ticket.number, std::nullopt);
  Tracked* const tracked = Find(ticket.connection);
  if (tracked == nullptr) return;
  tracked->connection.DeferRead();
  MarkStartable(ticket.connection, *tracked);
}

void Service::Rewind(Ticket ticket, Restart restart) {
  Tracked* const tracked = Find(ticket.connection);
  if (tracked == nullptr) return;
  tracked->connection.Rewind(ticket.number, restart);
  MarkStartable(ticket.connection, *tracked);
}

// ---- the host ------------------------------------------------------------------------------------------

void Service::Answer(RequestId request, const Outcome& outcome) {
  if (const std::optional<Sender> sender = engine_.TakeSender(request))
    outcomes_.emplace_back(*sender, outcome);
}

bool Service::HasRoomFor(RequestId read) {
  const Sender* const sender = engine_.Find(read);
  return sender != nullptr &&
         (sender->part != Part::kReads || evaluated_bytes_ < limits_.max_evaluated_bytes);
}

bool Service::MayAwaitLoad(RequestId read) {
  const Sender* const sender = engine_.Find(read);
  return sender != nullptr && sender->part == Part::kReads &&
         parts_.reads.MayAwaitLoad(sender->ticket);
}

void Service::AwaitLoad(RequestId read, std::uint64_t load) {
  parts_.reads.AwaitLoad(engine_.Find(read)->ticket, load);
}

void Service::OnStateChanged(GroupId group) {
  if (host_ == nullptr) return;  // `Attach` looks at every group
  watches_.OnStateChanged(group);
  parts_.procedures.OnStateChanged(group);
  if (!claimed_.empty()) RetryClaimed();
  const StateMachine* const machine = host_->machine(group);
  if (machine == nullptr) acknowledged_.Forget(group);
  if (keeper_.Keeps(group) || (machine != nullptr && machine->history() != nullptr))
    keeper_.OnStateChanged(group);
}

void Service::Expect(RequestId /*read*/, std::size_t bytes) { evaluated_bytes_ += bytes; }

}  // namespace quorate::service
