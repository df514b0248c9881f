// engine/service/watch_index.h — finds the watches that a key concerns.
//
// Model: each watch is filed under a prefix that all keys of its range share. A lookup tries each length of prefix that
//   is in use, so its cost does not grow with the watches on other keys.
#pragma once
#include <algorithm>
#include <cstddef>
#include <string_view>
#include <tuple>

#include <map>
#include "absl/container/btree_map.h"
#include "engine/service/watch_stream.h"

namespace quorate::service {

class WatchIndex {
 public:
  void Add(Watcher& watcher);
  void Remove(const Watcher& watcher);
  bool empty() const { return watchers_.empty(); }

  template <class Visit>
  void ForEachMatch(std::string_view key, const Visit& visit) const {
    for (const auto& one : lengths_) {
      if (one.first > key.size()) return;
      const std::string_view prefix = key.substr(0, one.first);
      for (auto at = watchers_.lower_bound(Key{prefix, StreamId(), 0});
           at != watchers_.end() && std::get<0>(at->first) == prefix; ++at) {
        if (at->second->spec.keys().Contains(key)) visit(*at->second);
      }
    }
  }
  std::vector<Watcher*> All() const;

 private:
  using Key = std::tuple<std::string_view, StreamId, std::int64_t>;

  static Key KeyOf(const Watcher& watcher) {
    return {PrefixOf(watcher.spec), watcher.stream->id, watcher.spec.id};
  }
  static std::string_view PrefixOf(const AddWatch& spec);

  absl::btree_map<Key, Watcher*> watchers_;
  std::map<std::size_t, std::size_t> lengths_;
};

}  // namespace quorate::service
