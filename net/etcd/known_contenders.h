// net/etcd/known_contenders.h — the keys of one wait queue that the calls of this node know of.
//
// Model: a search for the oldest keys reads the whole queue, so the calls share its result, and their own keys. No key can
//   appear before an existing one. So a call is first once all older keys were listed, and each has been seen gone.
//   A known key may be gone; only a read tells.
// Limits: the key of each call, and one listing, whose length is in proportion to the number of calls.
#pragma once
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "engine/history/request.h"

namespace quorate::rpc::etcd {

// One call's handle on what the calls share.
class KnownContenders {
 public:
  using Key = std::pair<std::int64_t, std::string>;  // with its create revision
  struct Shared {
    std::set<Key> keys;
    std::int64_t listed_below = 0;  // `keys` has every key of an earlier revision that still exists
    std::int64_t calls = 0;
  };
  using Queues = std::map<std::pair<GroupId, std::string>, Shared>;

  KnownContenders(Queues& queues, GroupId group, const std::string& name);
  ~KnownContenders();
  KnownContenders(const KnownContenders&) = delete;
  KnownContenders& operator=(const KnownContenders&) = delete;

  void SetOwn(Key key);
  // A few of the keys that are older than the call's own, newest first.
  std::vector<Key> Older() const;
  // Whether no older key can exist besides those that `Older` has just returned.
  bool AreAllOlder(const std::vector<Key>& older) const;
  void Forget(const Key& gone) { shared().keys.erase(gone); }

  std::int64_t ListingLimit() const;
  // The oldest keys of the queue, oldest first.
  void AddListing(const history::StepResult& listing);

 private:
  Shared& shared() const { return queue_->second; }
  void WithdrawOwn();

  Queues& queues_;
  const Queues::iterator queue_;
  Key own_;
};

}  // namespace quorate::rpc::etcd
