#include "net/etcd/queued_call.h"

#include <memory>
#include <utility>
#include <vector>

#include "net/etcd/known_contenders.h"
#include "net/etcd/wait_queue.h"

namespace quorate::rpc::etcd {
namespace {

// A claim gives way to any write since its read, because its call may have been cancelled by then. A call that still runs tries
// again. After this many claims it stops giving way: n calls with one lease would need n * n writes.
constexpr int kMaxYieldingClaims = 4;

// An absent key has the revision 0.
history::Compare CreatedAt(std::string_view key, std::int64_t revision) {
  return {{key}, history::Attribute::kCreated, Relation::kEqual, revision};
}

// Its writes read no key: a write that returns values waits for the write budget.
class QueuedCall {
 public:
  QueuedCall(Rpc& rpc, GroupId group, Contender contender, Status if_lost,
             std::function<void(const Turn&)> then)
      : rpc_(rpc),
        group_(group),
        contender_(std::move(contender)),
        if_lost_(std::move(if_lost)),
        then_(std::move(then)),
        queue_(contender_.name),
        known_(rpc.shared_state<KnownContenders::Queues>(), group, contender_.name),
        follower_(rpc, group, [this] { Look(); }) {}

  void Start() {
    WithLease(rpc_, group_, contender_.lease, [this](std::int64_t lease) {
      turn_ = {.key = queue_.KeyOf(lease), .lease = lease};
      rpc_.SetCleanup({group_, turn_.key});
      Join();
    });
  }

 private:
  using Key = KnownContenders::Key;

  history::Write Put() const {
    return {turn_.key, contender_.value ? std::string_view(*contender_.value) : "", turn_.lease};
  }

  void SetCreated(std::int64_t revision) {
    turn_.created = revision;
    known_.SetOwn({revision, turn_.key});
  }

  void Join() {
    rpc_.cleanup().awaits_write = true;
    Write({history::If{1, 1, 0}, CreatedAt(turn_.key, 0), Put()},
          [this](const history::Result& result) {
            turn_.joined_at = result.steps.back().revision;
            if (result.steps.front().flag) SetCreated(turn_.joined_at);
            Look();
          });
  }

  // `blocker`: an older key. nullptr: the call's own is first.
  void Claim(const history::KeyValue& own, const history::KeyValue* blocker) {
    history::Steps steps = {history::If{}, CreatedAt(own.key, own.created)};
    if (blocker != nullptr) steps.emplace_back(CreatedAt(blocker->key, blocker->created));
    if (++claims_ <= kMaxYieldingClaims) {
      steps.emplace_back(history::Compare{
          {own.key}, history::Attribute::kModified, Relation::kEqual, own.modified});
    }
    steps.front() = history::If{steps.size() - 1, 1, 0};
    const history::Write rewrite{.key = own.key, .keeps_value = true, .keeps_lease = true};
    steps.emplace_back(contender_.value && written_at_ == 0 ? Put() : rewrite);
    rpc_.cleanup().awaits_write = blocker != nullptr;
    Write(steps, [this, is_first = blocker == nullptr](const history::Result& result) {
      if (is_first && result.steps.front().flag) return then_(turn_);
      Look();
    });
  }

  // Once the call is in the queue, it outlasts elections.
  void Write(const history::Steps& steps, std::function<void(const history::Result&)> then) {
    rpc_.Ask({group_, Mode::kStrong}, service::Execute{OwnedTxn::OfHistory(steps)},
             [this, then = std::move(then)](service::Result& whole) {
               const bool has_cleanup = std::exchange(rpc_.cleanup().awaits_write, false);
               if (turn_.joined_at != 0 && MayPass(whole)) return follower_.ReadLater();
               const std::optional<history::Result> result = TakeDecided(rpc_, whole, true);
               if (!result) return;
               if (result->status != history::Status::kOk) return Fail(result->status);
               rpc_.NoteWritten();
               if (has_cleanup) rpc_.cleanup().OnWrite(*result);
               if (result->steps.front().flag) written_at_ = result->steps.back().revision;
               is_replica_recent_ = true;
               then(*result);
               if (result->steps.front().flag) created_when_written_ = turn_.created;
             });
  }

  void Fail(history::Status status) {
    if (status != history::Status::kLeaseNotFound) return rpc_.Finish(StatusOf(rpc_, status));
    rpc_.Finish(turn_.joined_at != 0 ? if_lost_ : AsClientError(StatusOf(rpc_, status)));
  }

  // Reads the call's key, together with some older keys or else a listing.
  void Look() {
    const std::vector<Key> older = known_.Older();
    const bool lists = older.empty() && !known_.AreAllOlder(older);
    // Decided now: what other calls learn meanwhile may be newer than this read.
    reads_all_older_ = lists || known_.AreAllOlder(older);
    history::Steps steps = {history::If{}, history::Read{.keys = {turn_.key}, .keys_only = true}};
    for (const Key& key : older)
      steps.emplace_back(history::Read{.keys = {key.second}, .keys_only = true});
    if (lists) steps.emplace_back(queue_.ListOldest(known_.ListingLimit()));
    steps.front() = history::If{0, steps.size() - 1, 0};
    follower_.Read(steps, std::exchange(is_replica_recent_, false),
                   [this, older, lists](history::Result& result) {
                     const auto others = std::span(result.steps).subspan(2);
                     const history::KeyValue* const blocker =
                         lists ? BlockerInListing(others.front()) : BlockerAmong(older, others);
                     const history::StepResult& own = result.steps.at(1);
                     if (own.rows.empty()) return OnKeyAbsent(blocker, own.revision);
                     OnKeyPresent(own.rows.front(), blocker, own.revision);
                   });
  }

  const history::KeyValue* BlockerInListing(const history::StepResult& listing) {
    known_.AddListing(listing);
    const history::KeyValue* blocker = nullptr;
    for (const history::KeyValue& row : listing.rows) {
      if (row.created < turn_.created) blocker = &row;
    }
    return blocker;
  }

  const history::KeyValue* BlockerAmong(const std::vector<Key>& older,
                                        std::span<const history::StepResult> reads) {
    for (std::size_t i = 0; i < older.size(); ++i) {
      const std::vector<history::KeyValue>& rows = reads[i].rows;
      if (!rows.empty() && rows.front().created < turn_.created) return &rows.front();
      known_.Forget(older[i]);
    }
    return nullptr;
  }

  void OnKeyPresent(const history::KeyValue& own, const history::KeyValue* blocker,
                    std::int64_t revision) {
    // Another call with the same lease has created the key.
    if (own.created != turn_.created) {
      SetCreated(own.created);
      return Look();
    }
    if (blocker != nullptr)
      return written_at_ == 0 ? Claim(own, blocker) : Wait(*blocker, revision);
    if (!reads_all_older_) return Look();
    turn_.first_at = revision;
    if (own.modified != written_at_) return Claim(own, nullptr);
    then_(turn_);
  }

  void OnKeyAbsent(const history::KeyValue* blocker, std::int64_t revision) {
    if (written_at_ == 0) return Join();
    if (blocker != nullptr) return Wait(*blocker, revision);
    if (!known_.Older().empty()) return Look();
    // The first search has failed, as after a compaction.
    if (std::exchange(seeks_deletion_, true)) return FailAsReplaced();
    FindDeletion();
  }

  void FindDeletion() {
    was_claimed_ = false;
    follower_.Watch({.key = turn_.key, .from_revision = written_at_ + 1},
                    [this](const history::Change& change, std::int64_t /*revision*/) {
                      was_claimed_ |= !change.is_delete;
                      if (!was_claimed_) return rpc_.Finish(if_lost_);
                      if (change.is_delete) JoinIfBlockedAt(change.row.modified);
                    });
  }

  // Otherwise its client may have won with a repeat and released the lock. It would not hear of a second turn.
  void JoinIfBlockedAt(std::int64_t deleted_at) {
    history::Read oldest = queue_.ListOldest(1);
    oldest.revision = deleted_at;
    const history::Step step = oldest;
    follower_.Read({&step, 1}, false, [this](history::Result& result) {
      const std::vector<history::KeyValue>& rows = result.steps.at(0).rows;
      if (rows.empty() || rows.front().created >= created_when_written_) return FailAsReplaced();
      seeks_deletion_ = false;
      written_at_ = 0;
      Join();
    });
  }

  // A lease that has ended has its own error.
  void FailAsReplaced() {
    const history::Step step = history::InspectLease{turn_.lease};
    AskGroup(rpc_, {group_, Mode::kStrong}, {&step, 1},
             [this](history::Result& result, const service::Result& /*whole*/) {
               if (result.status != history::Status::kOk) return Fail(result.status);
               rpc_.Finish(
                   {Code::kUnavailable,
                    "the key of this call was deleted, but its lease is alive; repeat the call"});
             });
  }

  void Wait(const history::KeyValue& blocker, std::int64_t revision) {
    follower_.Watch(
        {.key = blocker.key, .from_revision = revision + 1, .skips_puts = true},
        [this](const history::Change& /*change*/, std::int64_t /*revision*/) { Look(); });
  }

  Rpc& rpc_;
  const GroupId group_;
  const Contender contender_;
  const Status if_lost_;
  const std::function<void(const Turn&)> then_;
  const WaitQueue queue_;
  KnownContenders known_;
  KeyFollower follower_;
  Turn turn_;                    // `created` is 0 until it is known
  std::int64_t written_at_ = 0;  // 0: it has yet to create or claim the key
  std::int64_t created_when_written_ = 0;
  int claims_ = 0;
  bool seeks_deletion_ = false;
  bool was_claimed_ = false;        // by another call, before that deletion
  bool is_replica_recent_ = false;  // it has just applied a write of the call
  bool reads_all_older_ = false;    // the read covers every older key that may exist
};

}  // namespace

void AwaitTurn(Rpc& rpc, Contender contender, Status if_lost,
               std::function<void(const Turn&)> then) {
  if (!rpc.may_set_cleanup()) return rpc.Finish(TooManyRequests());
  const std::optional<GroupId> group = FindBoundGroup(rpc);
  if (!group) return;
  auto& call = rpc.state<std::shared_ptr<QueuedCall>>();
  call = std::make_shared<QueuedCall>(rpc, *group, std::move(contender), std::move(if_lost),
                                      std::move(then));
  call->Start();
}

}  // namespace quorate::rpc::etcd
