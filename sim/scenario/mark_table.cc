#include "sim/scenario/mark_table.h"

#include <algorithm>

#include "sim/scenario/nearest.h"
#include "sim/scenario/text.h"

namespace quorate::sim {

const std::vector<KnownMark>& KnownMarks() {
  static const auto* const marks = new std::vector<KnownMark>{
      {"burst.bad_disk",
       "four or more operations of one namespace were pending at a node whose disk was full, "
       "stalled or slow"},
      {"burst.isolated_follower",
       "four or more operations of one namespace were pending at a follower that was partitioned "
       "from a quorum"},
      {"burst.isolated_leader",
       "four or more operations of one namespace were pending at a leader that was partitioned "
       "from a quorum"},
      {"burst.joining_member",
       "four or more operations of one namespace were pending at a learner or a new voter"},
      {"burst.leader", "four or more operations of one namespace were pending at its leader"},
      {"burst.leaving_member",
       "four or more operations of one namespace were pending at a member or voter that was being "
       "removed"},
      {"burst.paused", "four or more operations of one namespace were pending at a paused node"},
      {"burst.restarted",
       "four or more operations of one namespace were pending at a node within 100 ms of its "
       "restart"},
      {"burst.snapshot",
       "four or more operations of one namespace were pending at a node that was receiving a "
       "snapshot"},
      {"burst.switching",
       "four or more operations of one namespace were pending at a node in a switch from eventual "
       "to strong"},
      {"candidate.cut_from_leader_only",
       "a node that was cut off from the leader, while both saw everybody else, asked for votes"},
      {"candidate.longer_log_of_older_term",
       "a node with a longer log of an older term than the voter's asked for a vote"},
      {"catalogue.retry_answered",
       "a command to the catalogue that was in the log twice was applied once and answered alike"},
      {"clock.request_waited", "a request waited until its node had cluster time"},
      {"clock.started_at_its_floor",
       "at a cold start, the wall clocks were behind the time on the node's disk"},
      {"clock.stepped_back", "a node's wall clock jumped back"},
      {"clock.taken_from_a_peer", "a node that had started took cluster time from a peer"},
      {"digest.checkpoint_reported", "a strong replica reported its digest at a checkpoint index"},
      {"digest.leader_diverged", "a leader found that a majority has a different digest"},
      {"digest.no_majority", "strong replicas had different digests, and none had a majority"},
      {"digest.replica_diverged", "a strong replica found that a majority has a different digest"},
      {"digest.snapshot_confirmed", "other replicas confirmed the digest of a received snapshot"},
      {"disk.stalled_on_leader", "the disk of a node that leads stopped finishing anything"},
      {"era.collect_waited_for_merge",
       "a replica had not merged yet what has to be there before it may let go of tombstones"},
      {"era.collected_in_parts",
       "more rows were deleted or over in an eventual era than one entry lets go of"},
      {"era.conflict",
       "a write of an eventual namespace was lost to another that did not know of it"},
      {"era.entries_dropped", "a replica dropped entries of an origin that every member holds"},
      {"era.entries_dropped_that_a_member_lacks",
       "a replica let go of entries that a member had missed, since they had become too many"},
      {"era.entries_pulled",
       "a replica was sent entries of an origin by another one, as it had asked"},
      {"era.entry_ahead_of_time",
       "a replica did not take an entry whose stamp lay too far ahead of the date"},
      {"era.entry_lost_unsynced",
       "a node came back without an entry that it had made, and used its number again"},
      {"era.missed_entries_are_gone",
       "a replica went on without entries that nobody keeps any more, until a state stands for "
       "them"},
      {"era.over_quota",
       "a write that would have taken an eventual namespace beyond its quota was refused"},
      {"era.replayed", "a node came back and merged once more what its map had lost"},
      {"era.rows_confirmed",
       "most members had the same rows as a replica that had been given its own by one of them"},
      {"era.rows_differ_from_most",
       "a replica found that most have other rows than itself, at the same place"},
      {"era.rows_replaced", "such a replica was given the state of another one"},
      {"era.tombstones_collected",
       "a replica let go of what was deleted: no older write of these keys can come any more"},
      {"era.write_waited_for_date",
       "a write waited until the date had come to where it could be stamped"},
      {"era.write_waited_for_token",
       "a write waited until its node had all that its client had seen"},
      {"expiry.by_the_log", "rows of a strong namespace were over by an entry of its log"},
      {"expiry.collected",
       "a replica of an eventual namespace let go of a row that was over: no older write of its "
       "key can "
       "come any more"},
      {"expiry.hidden_by_the_date",
       "a read of an eventual namespace left out a row that was over and stood there still"},
      {"expiry.old_write_found_it_over",
       "an older write of a key came to a replica whose row of it was over"},
      {"expiry.over_when_it_became_strong",
       "a namespace became strong, and a row of the eventual era was over by the date that came "
       "with it"},
      {"expiry.read_waited",
       "a linearizable read waited until the log had expired the keys that were due"},
      {"figure8.shape",
       "a leader held entries of an older term that a quorum had and nobody had committed"},
      {"forward.resent_over_leader_change",
       "a node sent a client's request to a second leader, the first one being lost"},
      {"group.fell_asleep",
       "nothing happened in a group any more, and its leader sent no heartbeats for it"},
      {"group.woken_by_difference",
       "two nodes found that they did not have the same groups asleep, and woke them"},
      {"group.woken_by_silence",
       "groups were asleep with a node that was not heard any more, and woke"},
      {"kv.named_session_evicted", "a session that its client had named made room for another one"},
      {"kv.opening_answered_again",
       "a session's opening that was in the log twice opened one session"},
      {"kv.over_quota",
       "a write that would have taken a strong namespace beyond its quota was refused"},
      {"kv.quota_set_again", "a quota was set by a second copy of a request"},
      {"kv.retry_answered", "a state machine answered a repeated request from its session table"},
      {"kv.retry_answered_without_rows",
       "a state machine answered a repeated request whose reply had not stayed in full"},
      {"kv.unknown_session_refused", "a request of a session that is not there was refused"},
      {"leader.changed", "a group got another leader than its last one"},
      {"leader.resigned_for_disk", "a leader stepped down because its disk finished nothing"},
      {"log.appended_in_minority",
       "a leader appended an entry while it was cut off from so many that no quorum was left"},
      {"log.suffix_overwritten",
       "a follower gave up entries that a former leader had left with it, for those of a new one"},
      {"map.fell_back_and_replayed",
       "a node came back with less applied than it had, and applied it again"},
      {"members.change_overwritten",
       "a node gave up a configuration that its log had held, and acted by the one before again"},
      {"members.changed", "a group got other voters"},
      {"members.elected_in_joint_state", "a node was elected by both halves of a joint state"},
      {"members.joint", "a joint state was committed"},
      {"members.leader_left", "a leader made way because it votes no more"},
      {"members.promoted", "a node that had only listened became a voter"},
      {"members.returned", "a node that had been put out of a group came back"},
      {"mode.asked_again", "a switch was asked for once more, and that changed nothing"},
      {"mode.asked_again_behind_a_lost_leader",
       "a leader died as the only one to know that its namespace had become eventual, and that was "
       "asked for again"},
      {"mode.became_eventual", "a node followed its namespace into an eventual era"},
      {"mode.became_strong",
       "a node followed its namespace from an eventual era into a strong one"},
      {"mode.collect_while_fenced",
       "tombstones were to go while a switch compared states, and stayed"},
      {"mode.command_of_a_former_era",
       "a command of a strong era came to the log when that was over, and was refused"},
      {"mode.cut", "replicas had to fetch what others held before their namespace became strong"},
      {"mode.cut_off_behind_the_fence",
       "a node that had learned that nobody writes any more heard nobody while the others gave the "
       "switch up"},
      {"mode.ended_with_other_rows",
       "an eventual era ended, and a replica had other rows than it ended with"},
      {"mode.entry_of_a_dropped_namespace",
       "a replica was sent entries of a namespace that had been dropped and made again under its "
       "name"},
      {"mode.entry_of_a_former_era",
       "a replica was sent entries of an eventual era that is over for it, and took none"},
      {"mode.entry_of_a_later_era",
       "a replica was sent entries of an eventual era that it has not come to"},
      {"mode.era_began_with_a_state", "a node came to an eventual era by a state that it was sent"},
      {"mode.fenced", "a node learned that nobody writes any more until a switch is over"},
      {"mode.fenced_without_space",
       "a node whose disk was full learned that nobody writes any more"},
      {"mode.given_up", "a switch to strong was given up, and the eventual era went on"},
      {"mode.given_up_for_rows",
       "a switch to strong was given up, since replicas with the same entries had different rows"},
      {"mode.inherited_tombstone_dropped", "a strong era let go of what a former one had deleted"},
      {"mode.inspected_from_elsewhere",
       "a client learned how its namespace stood from a leader that it had not asked itself"},
      {"mode.last_holder_lost",
       "a node died when others had to fetch from it what nobody else held, before their namespace "
       "could become strong"},
      {"mode.member_ahead_of_time",
       "a switch waited for a member whose clock, or an entry that it holds, was ahead of its "
       "time"},
      {"mode.next_leader_goes_on",
       "a leader went on with a switch that another one had got beyond the fence"},
      {"mode.put_of_a_key_deleted_since",
       "a replica was sent an old put of an eventual era whose key a later strong era had deleted"},
      {"mode.read_under_way_at_its_end",
       "a strong era ended at a node that was about to answer a read"},
      {"mode.replayed_to_an_era_with_entries",
       "a node came to the beginning of an eventual era of which it held entries already"},
      {"mode.retry_answered_in_another_era",
       "a repeated command was answered as it had been in an era that is over"},
      {"mode.state_during_a_switch",
       "a node was sent a state of a namespace in the midst of a switch"},
      {"mode.state_replaced_within_an_era",
       "a node of an eventual era was sent a state, and merged what it held beyond that"},
      {"mode.step_came_too_late",
       "a step of a switch came to the log when the switch was over or had got further"},
      {"mode.step_followed_late",
       "a node came to a step of a switch when later entries were committed"},
      {"mode.switch_replayed",
       "a node came back with less applied than it had acted on in the midst of a switch"},
      {"mode.two_switches_at_once",
       "a node left an eventual era of its namespace when the next but one had begun"},
      {"mode.word_of_a_former_switch",
       "a member said that it takes no writes, and meant a switch that was given up"},
      {"mode.write_in_flight_at_the_fence",
       "the fence fell while a write waited for other replicas"},
      {"mode.writes_held_back",
       "a node took no writes for a moment, since a switch waited for a replica that lagged behind "
       "them"},
      {"mode.writes_of_who_was_cut_off",
       "a node took writes while it was cut off for long and a switch was given up; then they "
       "spread"},
      {"partition.leader", "a node that leads was cut off from all others"},
      {"partition.one_way_leader", "a node that leads was cut off in one direction only"},
      {"prevote.refused_for_leader",
       "a node that hears from a leader refused to say that it would vote for another"},
      {"read.follower", "a node that does not lead answered a linearizable read"},
      {"read.within_its_lag",
       "a node knew its state to be as recent as a read wanted it, and asked nobody"},
      {"restart.all_within_election",
       "all nodes were started again, one by one, within the time of one election"},
      {"restart.lost_suffix", "a node came back without log entries that it had written"},
      {"session.retry_answered_from_table",
       "a client's write that was in the log twice was applied once and answered alike"},
      {"snapshot.installed", "a node took over a snapshot"},
      {"snapshot.installed_after_crash",
       "a node that died in the middle of taking a snapshot over finished one later"},
      {"start.refused_without_log", "a node whose log was gone was refused when it came back"},
      {"state.loss_found_in_replay",
       "a node that had lost its state store could not replay its log across an eventual era"},
      {"state.rebuilt_after_loss", "a node that had lost its state store received a snapshot"},
      {"storage.failed_and_stopped", "a node stopped because a write or a sync had failed"},
      {"transfer.aborted",
       "a leader gave up handing over after it had told the target to campaign"},
      {"transfer.aborted_target_took_term",
       "a leader gave up handing over when the target was in the new term already"},
      {"transfer.done", "a leader handed over to the node that it had chosen"},
      {"transfer.done_for_space", "a leader whose disk was full handed over"},
      {"version.raised_late", "the cluster version rose after other entries of the system group"},
      {"vote.lost_unsynced", "a node came back without a vote or term that it had written"},
  };
  return *marks;
}

bool IsMark(std::string_view name) {
  const std::vector<KnownMark>& marks = KnownMarks();
  const auto at = std::lower_bound(
      marks.begin(), marks.end(), name,
      [](const KnownMark& mark, std::string_view wanted) { return mark.name < wanted; });
  return at != marks.end() && at->name == name;
}

std::string UnknownMark(std::string_view name) {
  std::vector<std::string> names;
  for (const KnownMark& mark : KnownMarks()) names.emplace_back(mark.name);
  // Names of marks are long, and several share a beginning: more letters may be wrong.
  const std::string nearest = NearestOf(name, names, 12);
  const std::string said = name.size() > 60 ? "this" : Cat("\"", name, "\"");
  return nearest.empty() ? Cat(said, " is no mark; quorate-sim schema lists them all")
                         : Cat(said, " is no mark; \"", nearest, "\" is one");
}

}  // namespace quorate::sim
