// sim/check/watches.h — what a client knows of its watches on one namespace, and what the service promises about them.
//
// Model: it is told the commands and messages of one stream after another, and looks at nothing inside the service. Like a
//   real client it remembers where each watch resumes. With a history, messages are compared with the reference model.
//   A feed has no reference: the rows that its messages add up to are compared with those of the node.
// Reported ids: WATCH-1 changes or rows that are not the model's · WATCH-2 a start, progress, refusal or end that is not
//   true · WATCH-3 a drained stream that is behind its node, or has unanswered commands · WATCH-4 a stream that outlasts
//   the leader that it requires.
#pragma once
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "engine/options.h"
#include "engine/service/watch_stream.h"
#include "sim/check/violation.h"
#include "sim/history/reference_history.h"

namespace quorate::sim {

// A node's state of a namespace.
struct WatchedState {
  std::uint32_t era = 0;
  std::int64_t revision = 0;  // 0 without a history
  bool is_current = false;    // it has applied all that is committed
  ModelRows rows = {};        // also those that have expired and are not removed yet
  std::uint64_t date_ms = 0;  // no later time was used to leave out expired rows
  std::uint64_t overdue_ms =
      0;  // reads have hidden the rows that expired by then for half a second
};

class WatchCheck {
 public:
  explicit WatchCheck(std::size_t max_watches) : max_watches_(max_watches) {}

  struct Context {
    Verdicts& verdicts;
    const HistoryModel* model = nullptr;  // nullptr: nothing is checked
    std::string who = {};
  };

  // `acknowledged`: the highest revision that the node has reported to a client.
  void OnSubmitted(const service::WatchCommand& command, std::int64_t acknowledged);
  void OnMessage(const Context& context, const service::WatchMessage& message);
  // The client has taken every message, and the service has nothing left to do.
  void OnDrained(const Context& context, const WatchedState& state) const;
  // Likewise, but its stream requires a leader, and the node has had none for so long.
  static void OnDrainedWithoutLeader(const Context& context, Duration lasts,
                                     const Options& options);
  // Returns the commands that resume its watches on a new stream. They count as submitted.
  std::vector<service::AddWatch> Reconnect();

  std::size_t watch_count() const { return watches_.size() + requested_.size(); }

 private:
  struct Watch {
    service::AddWatch spec;
    std::int64_t acknowledged = 0;
    std::uint32_t era = 0;
    std::int64_t next = 0;  // the first revision that it has not been told of; 0: it follows a feed
    bool needs_reset = false;
    bool is_listing = false;
    std::optional<KeyValues> view = {};
    std::string token = {};
  };

  void OnAnswer(const Context& context, const service::WatchMessage& message);
  void CheckRefusal(const Context& context, const service::AddWatch& spec,
                    const service::WatchMessage& message) const;
  void OnEnded(const Context& context, const Watch& watch, const service::WatchMessage& message);
  static void OnChanges(const Context& context, Watch& watch, const service::WatchMessage& message);
  static void OnProgress(const Context& context, Watch& watch,
                         const service::WatchMessage& message);
  static void OnSynced(const Context& context, Watch& watch, const service::WatchMessage& message);
  static void CheckView(const Context& context, const Watch& watch, const WatchedState& state);

  std::size_t max_watches_;
  std::deque<Watch> requested_;
  std::map<std::int64_t, Watch> watches_;
  std::set<std::int64_t> cancelled_;
  bool awaits_progress_ = false;
};

std::string Render(const service::AddWatch& spec);
std::string Render(const service::WatchMessage& message);

}  // namespace quorate::sim
