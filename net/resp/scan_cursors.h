// net/resp/scan_cursors.h — the positions of clients' scans.
//
// Model: a cursor is a number, but a scan continues from a key, so the key is kept under that number in a cache that all
//   nodes share. A scan has two entries: its last cursor, and the one before, in case the reply was lost.
//   Numbers have at most 14 digits, because Lua's `tostring` and cjson round longer ones.
// Threads: one, but for `NextNumber`.
#pragma once
#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "engine/base/bytes.h"
#include "engine/base/prf.h"
#include "net/resp/shared_cache.h"

namespace quorate {

class ScanCursors {
 public:
  // Each boot of each node starts at a random number, so that cursors do not collide.
  ScanCursors(NodeId node, WallTime started)
      : last_(Mix(Mix(node.value()) ^ static_cast<std::uint64_t>(started.ns)) >> 12) {}

  static std::string KeyOf(GroupId group, std::uint64_t cursor) {
    std::string key;
    Encoder(key).U32(group.value());
    Encoder(key).U64(cursor);
    return key;
  }
  // `entry` is from the cache.
  static std::string_view PositionIn(std::string_view entry) {
    return entry.substr(sizeof(std::uint64_t));
  }

  std::uint64_t NextNumber() { return ++last_ % kMaxNumber + 1; }
  // Lets `cursor` stand for the position `next`, and returns it. `from`: the cursor that the client had sent.
  static std::uint64_t Keep(SharedCache& cache, GroupId group, std::uint64_t from,
                            std::uint64_t cursor, std::string_view next) {
    const SharedCache::Value before = cache.Find(KeyOf(group, from));
    std::string entry;
    Encoder(entry).U64(from);
    cache.Share(KeyOf(group, cursor), std::make_shared<const std::string>(entry.append(next)),
                before ? KeyOf(group, Decoder(*before).U64()) : "");
    return cursor;
  }

 private:
  static constexpr std::uint64_t kMaxNumber = 99'999'999'999'999;

  std::atomic<std::uint64_t> last_;
};

}  // namespace quorate
