// engine/api/watch.h — the watch streams of a node, as protocols use them.
//
// Model: a protocol submits commands on a stream and takes its messages. A stream's commands run in order. A kEnded for
//   kWholeStream is a stream's last message.
// Limits: the caller stops submitting while a stream is full, and closes streams that hold too much.
#pragma once
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>
#include "engine/history/change.h"
#include "engine/mode/mode.h"

namespace quorate::service {

using StreamId = Strong<struct StreamIdTag>;  // from 1, never reused in a boot
inline constexpr std::int64_t kWholeStream = -1;

struct AddWatch {
  std::string key;  // these two as in history::KeyRange
  std::string end = {};
  std::int64_t id = 0;             // 0: the next free one, counting from 0
  std::int64_t from_revision = 0;  // included; 0: after what this node has applied or acknowledged
  bool with_previous = false;      // needs a history
  bool skips_puts = false;
  bool skips_deletes = false;
  bool reports_progress = false;  // while it is up to date and has no changes

  // A resetting watch works in any namespace. A strict one needs a history and a strong era.
  bool resets = false;
  bool starts_with_rows = false;  // it begins with a reset
  std::string resume_token = {};  // of a message; if it cannot be used here, it begins with a reset

  history::KeyRange keys() const { return {key, end}; }
};
struct CancelWatch {
  std::int64_t id = 0;  // an unknown one is ignored
};
// Answered by one kProgress for kWholeStream, as soon as it is true of every watch.
struct RequestProgress {};
using WatchCommand = std::variant<AddWatch, CancelWatch, RequestProgress>;

enum class WatchEnd : std::uint8_t {
  kCancelled,
  kCompacted,
  kNoHistory,
  // Of kRefused:
  kEmptyRange,
  kDuplicateId,
  kTooMany,
  // Of the whole stream:
  kNoNamespace,
  kNoLeader,
  kRestoring,
  kUnavailable,  // this node's replica is being repaired, or cannot be read
};

struct WatchMessage {
  enum class Kind : std::uint8_t {
    kCreated,  // this or kRefused answers each AddWatch, in order
    kRefused,
    kChanges,   // in order; those of one write are split only by `WatchApi::Take`
    kProgress,  // every change up to `revision` has been delivered
    kReset,     // forget all keys: kRows follow, mixed with the changes of rows that were listed
    kRows,
    kSynced,  // the rows are complete
    kEnded,
  };
  Kind kind = Kind::kChanges;
  std::int64_t watch = kWholeStream;
  std::int64_t revision = 0;  // 0 without a history
  std::vector<history::SharedChange> changes = {};
  // Of a resetting watch, except while its rows are incomplete: resumes after this message.
  std::string resume_token = {};
  Standing standing = {};
  WatchEnd why = WatchEnd::kCancelled;
  std::int64_t floor = 0;  // of kCompacted
  // Of kChanges: they are all of one write, which continues in the next message. The token resumes before that write.
  bool is_partial = false;

  std::size_t bytes() const {
    std::size_t bytes = sizeof(WatchMessage);
    for (const history::SharedChange& change : changes) bytes += change->bytes();
    return bytes;
  }
};

// Every function that takes a stream requires that it is open.
class WatchApi {
 public:
  virtual ~WatchApi() = default;
  // `needs_leader`: the stream ends if a strong namespace has had no leader for a while, so that its client moves on.
  virtual StreamId Open(GroupId group, bool needs_leader) = 0;
  virtual void Close(StreamId id) = 0;
  virtual void Submit(StreamId id, WatchCommand command) = 0;
  // The next message, valid until the next call or step. nullptr: there is none.
  virtual const WatchMessage* Peek(StreamId id) const = 0;
  // A message with more than `max_changes` is taken in parts.
  virtual std::optional<WatchMessage> Take(StreamId id, std::size_t max_changes = SIZE_MAX) = 0;
  virtual bool IsFull(StreamId id) const = 0;
  virtual std::size_t HeldBytes(StreamId id) const = 0;
  virtual std::size_t watch_count() const = 0;
};

}  // namespace quorate::service
