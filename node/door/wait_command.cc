// WAIT: until other members hold what a client has written.
//
// What he had written when he asked is named by his token, in an eventual namespace, and by what was decided then, in a strong
// one. There a write that was answered is on a majority already; only the node that leads learns of more, so that the others
// answer at once.
#include "node/door/own_commands.h"
#include "node/door/set_words.h"
#include "node/door/waits.h"

namespace quorate {
namespace {

bool LearnsOfMoreCopies(const Raft* raft) {
  return raft != nullptr && (raft->mode().mode == Mode::kEventual || raft->leads());
}

}  // namespace

bool RunWait(Services& services, const Call& call, Words words) {
  const std::optional<std::int64_t> members = ParseInteger(words[1]);
  const std::optional<std::int64_t> ms = ParseInteger(words[2]);
  if (!members || !ms) {
    call.Error("ERR value is not an integer or out of range");
    return true;
  }
  if (*ms < 0) {
    call.Error("ERR timeout is negative");
    return true;
  }
  const GroupId group = call.client().manners.space;
  const Replica& replica = services.host().replica();
  const Raft* const raft = replica.group(group);
  constexpr std::int64_t kLongest = 1'000'000'000'000;  // beyond it, for ever
  const bool ends = *ms > 0 && *ms < kLongest;
  const auto holders = [&replica, group, token = call.client().manners.token,
                        commit = raft == nullptr ? Index() : raft->commit()] {
    return static_cast<std::int64_t>(replica.HoldersOf(group, token, commit));
  };
  const auto is_over = [&replica, group, holders, members] {
    return holders() >= *members || !LearnsOfMoreCopies(replica.group(group));
  };
  services.Await({.call = call,
                  .until = ends ? services.now().mono + Milliseconds(*ms) : kNever,
                  .holds = is_over,
                  .reply = [holders](const Call& back) { back.Integer(holders()); }});
  return true;
}

}  // namespace quorate
