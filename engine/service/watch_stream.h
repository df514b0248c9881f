// engine/service/watch_stream.h — one client's watches on one namespace, and the messages that it has not taken yet.
//
// Model: a watch is a cursor over a namespace's changes (history/changes.h). It advances only while its stream has buffer
//   space, so a slow client falls behind and loses nothing. If the changes at its cursor are gone, a *strict* watch ends,
//   and a *resetting* one starts over with the current rows. There is never a silent gap.
#pragma once
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "engine/api/watch.h"
#include "engine/history/changes.h"

namespace quorate::service {

// Resumes at the position `next` of `source`.
std::string ResumeToken(std::string_view source, std::int64_t next);

class WatchStream;

struct Watcher {
  WatchStream* stream = nullptr;
  AddWatch spec;  // with its ID
  // The first position that it has not delivered. While it shares a cursor, at least that cursor's.
  std::int64_t next = 0;
  enum class Place : std::uint8_t { kLagging, kQueued, kSwept, kSynced };  // watched_namespace.h
  Place place = Place::kLagging;
  bool is_busy = false;                       // much of its last page concerned it
  std::string source = {};                    // that `next` is a position of
  bool was_quiet = true;                      // since the last periodic progress
  std::optional<std::string> list_from = {};  // the rows from here on are not listed yet
  std::vector<history::SharedChange> gathered = {};
};

inline std::size_t SpecBytes(const AddWatch& spec) {
  return 2 * sizeof(Watcher) + spec.key.size() + spec.end.size() + spec.resume_token.size();
}

class WatchStream {
 public:
  WatchStream(StreamId own_id, GroupId watched, bool ends_without_leader, std::size_t max_bytes)
      : id(own_id), group(watched), needs_leader(ends_without_leader), max_bytes_(max_bytes) {}

  void Push(WatchMessage message) {
    bytes_ += message.bytes();
    messages_.push_back(std::move(message));
  }
  std::optional<WatchMessage> Pop() {
    if (messages_.empty()) return std::nullopt;
    WatchMessage message = std::move(messages_.front());
    messages_.pop_front();
    bytes_ -= message.bytes();
    return message;
  }
  // The first `max_changes` of the first message, or fewer to end with a write; the rest stays first.
  // Requires: 0 < max_changes < its changes.
  WatchMessage PopPart(std::size_t max_changes);
  // nullptr: there is none.
  const WatchMessage* Peek() const { return messages_.empty() ? nullptr : &messages_.front(); }
  bool has_space() const { return bytes_ < max_bytes_; }
  bool is_half_full() const { return 2 * bytes_ >= max_bytes_; }
  bool has_messages() const { return !messages_.empty(); }
  std::size_t message_bytes() const { return bytes_; }

  struct Pending {
    WatchCommand command;
    Index acknowledged;  // by this node, when the command arrived
  };

  const StreamId id;
  const GroupId group;
  const bool needs_leader;
  std::map<std::int64_t, Watcher> watchers;
  std::deque<std::int64_t>
      lagging;  // the watchers that have a cursor of their own; they take turns
  std::deque<Pending> commands;
  std::size_t spec_bytes = 0;  // of watchers and commands
  std::int64_t next_id = 0;
  bool wants_progress = false;
  bool has_ended = false;

 private:
  const std::size_t max_bytes_;
  std::deque<WatchMessage> messages_;
  std::size_t bytes_ = 0;
};

}  // namespace quorate::service
