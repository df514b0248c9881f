// net/api/recent_commands.h — the commands that clients have used lately, and that one mode of their namespace would refuse.
//
// Model: a node notes such a command when it arrives, and announces it to its peers at most once per `kAnnounceEvery`. This is best
//   effort, and only informs an operator: a node forgets all when it restarts.
// Limits: `kMaxUses`; further ones are not noted until some have aged out.
// Sent: do not change the layout of notices. Threads: one.
#pragma once
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "engine/api/node_view.h"
#include "engine/api/request.h"

namespace quorate::api {

// Sent: do not renumber.
enum class ModeNeed : std::uint8_t { kNone, kStrong, kStrongOrLwwHashes, kEventual };

// Watched keys and the connection's pin do not count. `members`: of the cluster.
ModeNeed NeedOf(const service::Execute& execute, std::size_t members);
ModeNeed NeedOf(const Txn& txn);

class RecentCommands {
 public:
  static constexpr Duration kRememberedFor = Seconds(3600);
  static constexpr Duration kAnnounceEvery = Seconds(10);
  static constexpr std::size_t kMaxUses = 16'384;
  static constexpr std::size_t kMaxNameBytes = 64;

  // `name`: of a Redis command, in lower case, or of a gRPC method.
  void Note(const service::Scope& scope, std::string_view name, ModeNeed need, MonoTime now) {
    if (need != ModeNeed::kNone) NoteUse({scope.group, need, name}, now);
    if (scope.required_mode) NotePin(scope.group, *scope.required_mode, now);
  }
  // Ignores other notices, and malformed ones.
  void OnNotice(std::string_view bytes, MonoTime now);

  struct Refused {
    std::vector<std::string> commands;  // as an operator knows them
    bool has_hash_writes = false;       // some would work with last-writer-wins hashes
  };
  Refused RefusedIn(Mode mode, GroupId group, const NodeView& view, MonoTime now) const;

  // To all peers. nullptr: nothing is announced.
  std::function<void(std::string bytes)> announce;

 private:
  using UseView = std::tuple<GroupId, ModeNeed, std::string_view>;
  struct Times {
    MonoTime used_at;
    MonoTime announce_at = {};  // the next use from then on
  };

  void NoteUse(const UseView& use, MonoTime now);
  void NotePin(GroupId group, Mode mode, MonoTime now);
  // nullptr: there is no space.
  Times* Remember(const UseView& use, MonoTime now);

  std::map<std::tuple<GroupId, ModeNeed, std::string>, Times, std::less<>> uses_;
  MonoTime sweep_at_;
};

// A warning for the operator who switches the namespace `name` to `mode`. Empty if no command is refused.
std::string RefusalWarning(const RecentCommands::Refused& refused, std::string_view name,
                           Mode mode);

}  // namespace quorate::api
