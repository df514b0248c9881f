#include "engine/service/watch_index.h"

namespace quorate::service {

void WatchIndex::Add(Watcher& watcher) {
  watchers_.emplace(KeyOf(watcher), &watcher);
  ++lengths_[PrefixOf(watcher.spec).size()];
}

void WatchIndex::Remove(const Watcher& watcher) {
  watchers_.erase(KeyOf(watcher));
  const std::size_t length = PrefixOf(watcher.spec).size();
  if (--lengths_[length] == 0) lengths_.erase(length);
}

std::vector<Watcher*> WatchIndex::All() const {
  std::vector<Watcher*> all;
  all.reserve(watchers_.size());
  for (const auto& one : watchers_) all.push_back(one.second);
  return all;
}

std::string_view WatchIndex::PrefixOf(const AddWatch& spec) {
  const std::string_view key = spec.key;
  const std::string_view end = spec.end;
  if (end.empty()) return key;
  if (end == history::kNoUpperBound) return {};
  const auto common = static_cast<std::size_t>(std::ranges::mismatch(key, end).in1 - key.begin());
  // ["ab", "ac") has the prefix "ab".
  const bool ends_next =
      common < key.size() && common + 1 == end.size() &&
      static_cast<unsigned char>(key[common]) + 1 == static_cast<unsigned char>(end[common]);
  return key.substr(0, common + (ends_next ? 1 : 0));
}

}  // namespace quorate::service
