// net/resp/shared_cache.h — small values that a client creates on one node and may then use on another.
//
// Model: behind a load balancer, a SCAN cursor or a script's name can arrive at any node. A node announces the values that
//   it adds to its peers, and asks them for a key that it lacks. Both are best effort: a value may be lost, and the client
//   is then told to start again. Values never change, so copies cannot disagree.
// Limits: `max_bytes`; beyond it the least recently used values are dropped.
// Sent: do not change the layout of notices. Threads: one.
#pragma once
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include <map>
#include "absl/container/btree_map.h"
#include "engine/base/strong.h"
#include "engine/base/time.h"

namespace quorate {

// Sends the bytes to a peer, or to all for node 0. Returns how many it was sent to.
using NoticeSender = std::function<std::size_t(NodeId to, std::string bytes)>;

class SharedCache {
 public:
  using Value = std::shared_ptr<const std::string>;
  enum class Id : std::uint8_t { kCursors = 1, kScripts = 2 };
  struct Lookup {
    std::size_t awaited = 0;  // peers; 0: it has ended, with the value or without
    MonoTime deadline;
    std::vector<std::function<void()>> on_done = {};
  };

  // `send` must outlive the cache.
  SharedCache(Id id, std::size_t max_bytes, const NoticeSender& send)
      : id_(id), max_bytes_(max_bytes), send_(send) {}

  // nullptr: this node does not have it.
  Value Find(std::string_view key);
  // Only on this node.
  void Keep(std::string_view key, Value value);
  // On the peers too. The value under `obsolete` is dropped.
  void Share(std::string_view key, Value value, std::string_view obsolete = {});
  // On the peers too.
  void Clear();
  std::shared_ptr<Lookup> AskPeers(std::string_view key, MonoTime deadline);

  // Ignores the notices of other caches, and malformed ones.
  void OnNotice(NodeId from, std::string_view bytes);
  void OnTimer(MonoTime now);
  MonoTime NextTimer() const;

 private:
  enum class Kind : std::uint8_t { kValue = 1, kAsk = 2, kMissing = 3, kClear = 4 };
  struct Item {
    std::string key;
    Value value;
  };

  std::size_t Send(NodeId to, Kind kind, std::string_view key, std::string_view value = {},
                   std::string_view obsolete = {}) const;
  void Drop(std::string_view key);
  void DropAll();
  void EndLookup(std::string_view key);

  const Id id_;
  const std::size_t max_bytes_;
  const NoticeSender& send_;
  std::list<Item> items_;  // the most recently used first
  absl::btree_map<std::string_view, std::list<Item>::iterator> by_key_;
  std::size_t bytes_ = 0;
  std::map<std::string, std::shared_ptr<Lookup>, std::less<>> lookups_;
};

struct SharedCaches {
  static constexpr std::size_t kCursorBytes = std::size_t{16} << 20;
  static constexpr std::size_t kScriptBytes = std::size_t{32} << 20;

  SharedCaches() = default;
  SharedCaches(const SharedCaches&) = delete;
  SharedCaches& operator=(const SharedCaches&) = delete;

  void OnNotice(NodeId from, std::string_view bytes) {
    cursors.OnNotice(from, bytes);
    scripts.OnNotice(from, bytes);
  }
  void OnTimer(MonoTime now) {
    cursors.OnTimer(now);
    scripts.OnTimer(now);
  }
  MonoTime NextTimer() const { return std::min(cursors.NextTimer(), scripts.NextTimer()); }

  NoticeSender send = [](NodeId, const std::string&) { return std::size_t{0}; };
  SharedCache cursors{SharedCache::Id::kCursors, kCursorBytes, send};
  SharedCache scripts{SharedCache::Id::kScripts, kScriptBytes, send};
};

}  // namespace quorate
