#include "sim/check/kept_data.h"

#include <utility>

#include "absl/strings/str_cat.h"

namespace quorate::sim {

void KeptDataCheck::OnStep(const Replica& replica, const Input& input) {
  const auto* const frame = std::get_if<FrameReceived>(&input);
  const bool was_stopped = std::exchange(has_stopped_, replica.stopped());
  if (was_stopped) return;
  if (frame != nullptr && frame->session == replica.peers().SessionOf(frame->from))
    OnFrame(replica, *frame);
  for (const auto& [group, known] : groups_) {
    const Raft* const raft = replica.group(group);
    if (raft == nullptr || known.contradicted_by == NodeId() || frame == nullptr ||
        frame->from != known.contradicted_by || raft->term() != known.contradicted_in)
      continue;
    const bool is_reported = raft->recovery().is_contradicted() && raft->leader() == NodeId() &&
                             replica.stop_reason() != StopReason::kDataLoss;
    verdicts_.Expect(Check::kContradictionIsReported, is_reported, [&] {
      return absl::StrCat("n", raft->self().value(), " g", group.value(),
                          ": stops, follows or records nothing after n",
                          known.contradicted_by.value(), " has contradicted its committed entries");
    });
  }
  if (replica.stopped()) return;
  for (const GroupId group : replica.touched()) {
    if (const Raft* const raft = replica.group(group)) {
      OnGroup(*raft);
    } else {
      groups_.erase(group);
    }
  }
}

void KeptDataCheck::OnFrame(const Replica& replica, const FrameReceived& frame) {
  for (const auto& [group, message] : frame.messages) {
    if (const auto* const heartbeat = std::get_if<Heartbeat>(&message)) {
      for (const HeartbeatItem& item : heartbeat->items)
        OnLeaderEntry(replica.group(item.group), frame.from, item.term, item.commit);
    } else if (const auto* const append = std::get_if<AppendRequest>(&message)) {
      EntryId at = append->prev;
      OnLeaderEntry(replica.group(group), frame.from, append->term, at);
      for (const Entry& entry : append->entries) {
        at = {Next(at.index), entry.term};
        OnLeaderEntry(replica.group(group), frame.from, append->term, at);
      }
    }
  }
}

void KeptDataCheck::OnLeaderEntry(const Raft* raft, NodeId leader, Term term, EntryId entry) {
  if (raft == nullptr || term != raft->term()) return;
  const auto known = groups_.find(raft->group());
  if (known != groups_.end() && entry.index <= known->second.committed.index &&
      raft->log().TermAt(entry.index).value_or(entry.term) != entry.term && !raft->leads()) {
    known->second.contradicted_by = leader;
    known->second.contradicted_in = term;
  }
}

void KeptDataCheck::OnGroup(const Raft& raft) {
  const LogStart& start = raft.log().start();
  Known& known = groups_.try_emplace(raft.group(), Known{{}, start.generation, {}}).first->second;
  const bool is_kept = known.committed.index == Index() ||
                       known.committed.index < start.entry.index ||
                       raft.log().Holds(known.committed);
  const auto describe = [&](std::string_view what) {
    return absl::StrCat("n", raft.self().value(), " g", raft.group().value(), ": ",
                        std::string(what), " its committed entry ", known.committed.index.value(),
                        " of term ", known.committed.term.value());
  };
  if (start.generation == known.generation) {
    verdicts_.Expect(Check::kCommittedIsKept, is_kept, [&] { return describe("truncates"); });
  } else {
    verdicts_.Expect(Check::kContradictedStateIsKept, is_kept && known.contradicted_by == NodeId(),
                     [&] { return describe("installs a snapshot of a log that lacks"); });
  }
  known.generation = start.generation;
  known.committed = {raft.commit(), raft.log().TermAt(raft.commit()).value_or(Term())};
}

}  // namespace quorate::sim
