// sim/machine/request_observer.h — the host's port to its service, which reports requests and replies to the checkers.
#pragma once
#include <algorithm>
#include <deque>
#include <map>

#include "engine/service/service.h"
#include "sim/machine/late_observer.h"
#include "sim/machine/step_observer.h"
#include "sim/shared/liveness.h"

namespace quorate::sim {

inline bool IsLeader(const Replica& replica, GroupId group) {
  const Raft* const raft = replica.stopped() ? nullptr : replica.group(group);
  return raft != nullptr && raft->role() == Role::kLeader;
}

class RequestObserver final : public ClientsPort {
 public:
  RequestObserver(Shared& shared, NodeId id, const StepObserver& steps, service::Service& service,
                  Breaker& breaker)
      : shared_(shared), id_(id), steps_(steps), service_(service), breaker_(breaker) {}

  void OnRequest(const ClientRequest& request) {
    REQUIRE(request.id.value() == first_ + requests_.size());
    requests_.push_back(
        {request.group, request.kind, shared_.now(), steps_.AppliedOfCatalogue(), true});
    shared_.edges.OnAsked(id_, request.id);
    shared_.Watch(
        [&](Invariants& watch) { watch.expiry().OnRequest(id_, steps_.ReadClock(), request); });
  }

  void Answer(RequestId request, const Outcome& outcome) override {
    breaker_.Pass();
    shared_.edges.OnAnswered(id_, request);
    if (!IsOpen(request)) return;
    Pending& pending = requests_[static_cast<std::size_t>(request.value() - first_)];
    pending.open = false;
    shared_.Watch([&](Invariants& watch) {
      watch.OnReplyLeft(id_, request, outcome);
      watch.expiry().OnReply(id_, request, outcome, shared_.now());
      shared_.membership.OnOutcome(id_, pending.since, outcome);
    });
    if (outcome.by_fallback)
      ReportFallbackReply(shared_, id_, {pending.group, pending.kind}, outcome);
    if (outcome.kind == OutcomeKind::kDone && !IsLocal(pending.kind)) {
      Demand& demand = demands_[pending.group];
      ++(pending.kind == RequestKind::kRead ? demand.reads_done : demand.writes_done);
    }
    if (outcome.kind == OutcomeKind::kNotApplied && outcome.refusal == Refusal::kNoLeader) {
      Demand& demand = demands_[pending.group];
      demand.sent_away_since = demand.sent_away_since.value_or(pending.since);
    }
    if (shared_.has_ghost_state())
      shared_.catalogue.OnAnswer(id_, pending.group, pending.catalogue, outcome);
    if (pending.kind == RequestKind::kRead && outcome.kind == OutcomeKind::kDone &&
        !IsLeader(steps_.replica(), pending.group)) {
      Mark(shared_, "read.follower");
    }
    service_.Answer(request, outcome);
    while (!requests_.empty() && !requests_.front().open) {
      requests_.pop_front();
      ++first_;
    }
  }

  // A read that has timed out is evaluated all the same: directed scenarios count the reads of the state store.
  bool HasRoomFor(RequestId read) override { return !IsOpen(read) || service_.HasRoomFor(read); }
  void Expect(RequestId read, std::size_t bytes) override {
    if (IsOpen(read)) service_.Expect(read, bytes);
  }
  bool MayAwaitLoad(RequestId read) override { return service_.MayAwaitLoad(read); }
  void AwaitLoad(RequestId read, std::uint64_t load) override { service_.AwaitLoad(read, load); }
  history::Feed* FeedOf(GroupId group) override { return service_.FeedOf(group); }
  void OnStateChanged(GroupId group) override { service_.OnStateChanged(group); }

  const std::map<GroupId, Demand>& demands() {
    for (auto& [group, demand] : demands_) {
      const Raft* const raft = steps_.replica().stopped() ? nullptr : steps_.replica().group(group);
      if (raft == nullptr || raft->leader() != NodeId()) demand.sent_away_since.reset();
      demand.writes_since = demand.data_writes_since = demand.reads_since = demand.sent_away_since;
    }
    for (const Pending& pending : requests_) {
      if (!pending.open || IsLocal(pending.kind)) continue;
      Demand& demand = demands_[pending.group];
      std::optional<std::int64_t>& since =
          pending.kind == RequestKind::kRead ? demand.reads_since : demand.writes_since;
      since = std::min(since.value_or(pending.since), pending.since);
      if (pending.kind == RequestKind::kWrite || pending.kind == RequestKind::kCatalogue)
        demand.data_writes_since =
            std::min(demand.data_writes_since.value_or(pending.since), pending.since);
    }
    return demands_;
  }

 private:
  struct Pending {
    GroupId group;
    RequestKind kind;
    std::int64_t since;
    Index catalogue;  // what was applied of it when the request came
    bool open;
  };
  static bool IsLocal(RequestKind kind) {
    return kind == RequestKind::kStaleRead || kind == RequestKind::kFallbackRead ||
           kind == RequestKind::kFallbackWrite || kind == RequestKind::kStartFallback;
  }
  bool IsOpen(RequestId request) const {
    const std::uint64_t number = request.value();
    return number >= first_ && number < first_ + requests_.size() &&
           requests_[static_cast<std::size_t>(number - first_)].open;
  }

  Shared& shared_;
  const NodeId id_;
  const StepObserver& steps_;
  service::Service& service_;
  Breaker& breaker_;
  std::uint64_t first_ = 1;  // the ID of the front of `requests_`
  std::deque<Pending> requests_;
  std::map<GroupId, Demand> demands_;
};

}  // namespace quorate::sim
