#include "net/etcd/known_contenders.h"

#include <algorithm>

namespace quorate::rpc::etcd {
namespace {

constexpr std::int64_t kContendersPerCall = 8;
constexpr std::int64_t kMaxListedContenders = 2048;

}  // namespace

KnownContenders::KnownContenders(Queues& queues, GroupId group, const std::string& name)
    : queues_(queues), queue_(queues.try_emplace({group, name}).first) {
  ++shared().calls;
}

KnownContenders::~KnownContenders() {
  WithdrawOwn();
  if (--shared().calls == 0) queues_.erase(queue_);
}

// The key may outlast its call, so it has to stay if a listing covers it.
void KnownContenders::WithdrawOwn() {
  if (own_.first >= shared().listed_below) shared().keys.erase(own_);
}

void KnownContenders::SetOwn(Key key) {
  WithdrawOwn();
  own_ = std::move(key);
  shared().keys.insert(own_);
}

std::vector<KnownContenders::Key> KnownContenders::Older() const {
  const std::set<Key>& keys = shared().keys;
  std::vector<Key> older;
  for (auto next = keys.lower_bound({own_.first, ""});
       next != keys.begin() && std::ssize(older) < kContendersPerCall;)
    older.push_back(*--next);
  return older;
}

bool KnownContenders::AreAllOlder(const std::vector<Key>& older) const {
  return own_.first <= shared().listed_below &&
         (older.empty() || older.back() == *shared().keys.begin());
}

std::int64_t KnownContenders::ListingLimit() const {
  return std::min(kContendersPerCall * shared().calls, kMaxListedContenders);
}

// The limit may fall between two keys of one revision.
void KnownContenders::AddListing(const history::StepResult& listing) {
  for (const history::KeyValue& row : listing.rows) shared().keys.emplace(row.created, row.key);
  const std::int64_t below = listing.flag ? listing.rows.back().created : listing.revision + 1;
  shared().listed_below = std::max(shared().listed_below, below);
}

}  // namespace quorate::rpc::etcd
