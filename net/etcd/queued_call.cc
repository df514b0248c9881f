#include "net/etcd/queued_call.h"

#include <memory>
#include <utility>
#include <vector>

#include "net/etcd/known_contenders.h"
#include "net/etcd/wait_queue.h"

namespace quorate::rpc::etcd {
namespace {

// A claim gives way to any write since its read, so that a late one cannot undo a repeat or a Proclaim. After this many it
// stops doing so: n calls with one lease would need n * n writes.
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

  // The change after the call's write tells whether another call had claimed the key. If it is compacted, the call joins again.
  void OnKeyAbsent(const history::KeyValue* blocker, std::int64_t revision) {
    if (written_at_ == 0) return Join();
    if (blocker != nullptr) return Wait(*blocker, revision);
    if (!known_.Older().empty()) return Look();
    follower_.Watch({.key = turn_.key, .from_revision = std::exchange(written_at_, 0) + 1},
                    [this](const history::Change& change, std::int64_t /*revision*/) {
                      if (change.is_delete) return rpc_.Finish(if_lost_);
                      Look();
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
  int claims_ = 0;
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
