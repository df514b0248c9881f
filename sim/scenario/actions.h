// sim/scenario/actions.h — what an entry of a schedule can do: one struct for each action.
//
// Model: an action declares its traits and its `Fields` (record_fields.h), and is listed in `Action`. Its reader, its
//   writer, its schema, its row on the reference page and the shrinker's renumbering of nodes follow from that.
// Stored: names and keys appear in scenarios, so never rename one. Units: virtual nanoseconds.
#pragma once
#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "engine/mode/mode.h"
#include "engine/raft/configuration.h"
#include "sim/scenario/message_type.h"
#include "sim/scenario/record_fields.h"
#include "sim/scenario/script.h"

namespace quorate::sim {

// How reports group faults.
enum class FaultClass : std::uint8_t {
  kNone,  // not a fault
  kPartition,
  kCrash,
  kPause,
  kLossyLink,
  kStalledLink,
  kForeignPeer,
  kClock,
  kSlowOrFullDisk,
  kDiskError,
};

// What an entry's `for` means.
enum class Ends : std::uint8_t {
  kAtOnce,            // it has no `for`
  kAtDeadline,        // it lasts that long; without `for`, until the cluster is healed
  kAtDeadlineOrHeal,  // likewise, but the action `heal` also ends it
  kAtRestart,         // the node restarts then; without `for`, it stays down
  kAtScrub,           // the node scrubs its disk then
};

// No trait has a default, so a forgotten one fails the build.
struct ActionTraits {
  const char* name;        // the value of `do`
  const char* random_key;  // its name in coverage, and the counter of its random form; or ""
  FaultClass fault_class;
  Ends ends;
  const char* help;

  bool lasts() const { return ends == Ends::kAtDeadline || ends == Ends::kAtDeadlineOrHeal; }
};

// The node that leads a namespace when the action is due. Without a leader, nothing happens.
struct LeaderOf {
  std::string name_space;
  bool operator==(const LeaderOf&) const = default;
};
// If its key is optional, the default is the leader of the action's namespace.
using NodeRef = std::variant<NodeId, LeaderOf>;

enum class Direction : std::uint8_t { kBoth, kInto, kOutOf };
constexpr auto JsonWords(Direction) { return std::array{"both", "into", "out_of"}; }

// What a disk permanently loses in a crash.
enum class Loss : std::uint8_t {
  kNothing,
  kLog,
  kMap,
  kAll,
  kImage,      // everything since its last image
  kRow,        // a row of the state store changes, and no checksum shows it
  kOldMap,     // what the state store has received since the last boot
  kStrongRow,  // a strong namespace gets a stray row
  kOrigins,    // what eventual namespaces received after the last image (sim/machine/old_origins.h)
  kMemory,  // as kImage, and until the restart the machine resumes with its memory (sim/machine/resumed_node.h)
  kFiles,  // as kImage, but from a copy of the files, which the node notices by itself
};
constexpr auto JsonWords(Loss) {
  return std::array{"",       "log",     "map",        "all",     "to_image",
                    "row",    "old_map", "strong_row", "origins", "to_memory_image",
                    "to_copy"};
}
constexpr bool RestoresImage(Loss loss) {
  return loss == Loss::kImage || loss == Loss::kMemory || loss == Loss::kFiles;
}

enum class StorePart : std::uint8_t { kLog, kMap };
constexpr auto JsonWords(StorePart) { return std::array{"log", "map"}; }

struct AsNamespace {};  // the name of one of the scenario's namespaces
struct AsKey {};        // a string that is not empty
inline constexpr NumberFormat kAsInterval = AsDuration(1'000'000);
inline constexpr KeyPresence kRequiredOrZone{.if_missing = "is missing", .alternative = "zone"};

struct PartitionAction {
  static constexpr ActionTraits kTraits{"partition", "network.partition", FaultClass::kPartition,
                                        Ends::kAtDeadlineOrHeal,
                                        "Partitions the nodes into groups."};
  std::vector<std::vector<NodeId>> groups;  // the nodes in no group form one more
  bool one_way = false;                     // cuts only the links from a group to an earlier one
  static void Fields(auto& self, auto&& field) {
    field("groups", self.groups, kRequired);
    field("one_way", self.one_way, kOptional);
  }
  bool operator==(const PartitionAction&) const = default;
};

struct IsolateAction {
  static constexpr ActionTraits kTraits{
      "isolate", "network.partition", FaultClass::kPartition, Ends::kAtDeadlineOrHeal,
      "Partitions a node from all others; `direction` is `both`, `into` or `out_of`."};
  NodeRef node;
  Direction direction = Direction::kBoth;
  static void Fields(auto& self, auto&& field) {
    field("node", self.node, kRequiredOrZone);
    field("direction", self.direction, kOptional);
  }
  bool operator==(const IsolateAction&) const = default;
};

struct CutAction {
  static constexpr ActionTraits kTraits{
      "cut", "network.partition", FaultClass::kPartition, Ends::kAtDeadlineOrHeal,
      "Cuts these directed links (`n1>n2`, `c3>n1`); with `flap` they go on and off."};
  std::vector<LinkName> links;  // frames in flight are lost too
  std::int64_t flap_ns = 0;     // the length of each phase; 0: always cut
  static void Fields(auto& self, auto&& field) {
    field("links", self.links, kRequired);
    field("flap", self.flap_ns, kOptional, kAsInterval);
  }
  bool operator==(const CutAction&) const = default;
};

struct ClogAction {
  static constexpr ActionTraits kTraits{
      "clog", "network.clog", FaultClass::kStalledLink, Ends::kAtDeadline,
      "These links hold their frames, then deliver them at once."};
  std::vector<LinkName> links;
  static void Fields(auto& self, auto&& field) { field("links", self.links, kRequired); }
  bool operator==(const ClogAction&) const = default;
};

struct SwizzleStep {
  static constexpr const char* kTooEarly = "must be later than `after`";
  NodeId node;
  std::int64_t after_ns = 0;
  std::int64_t until_ns = 0;
  static void Fields(auto& self, auto&& field) {
    field("node", self.node, kRequired);
    field("after", self.after_ns, kAlwaysWritten, AsDuration());
    field("until", self.until_ns, KeyPresence{.if_missing = kTooEarly}, AsDuration(1));
  }
  void Validate(auto&& check) const { check(until_ns > after_ns, "until", kTooEarly); }
  bool operator==(const SwizzleStep&) const = default;
};
struct SwizzleAction {
  static constexpr ActionTraits kTraits{
      "swizzle", "network.swizzle", FaultClass::kStalledLink, Ends::kAtDeadline,
      "Clogs the links of several nodes. Each step has a `node`, and the times `after` and "
      "`until`, counted from the start of the action."};
  std::vector<SwizzleStep> steps;
  static void Fields(auto& self, auto&& field) { field("steps", self.steps, kRequired); }
  bool operator==(const SwizzleAction&) const = default;
};

struct DisconnectAction {
  static constexpr ActionTraits kTraits{
      "disconnect", "network.disconnect", FaultClass::kStalledLink, Ends::kAtDeadlineOrHeal,
      "Breaks the connection between two nodes and prevents reconnection."};
  NodeId node;
  NodeId peer;
  static void Fields(auto& self, auto&& field) {
    field("node", self.node, kRequired);
    field("peer", self.peer, kRequired);
  }
  void Validate(auto&& check) const { check(node != peer, "peer", "must be another node"); }
  bool operator==(const DisconnectAction&) const = default;
};

struct HealAction {
  static constexpr ActionTraits kTraits{"heal", "", FaultClass::kNone, Ends::kAtOnce,
                                        "Ends all partitions, isolations and cuts."};
  static void Fields(auto& /*self*/, auto&& /*field*/) {}
  bool operator==(const HealAction&) const = default;
};

struct CrashAction {
  static constexpr ActionTraits kTraits{
      "crash", "process.crash", FaultClass::kCrash, Ends::kAtRestart,
      "Crashes a node, and restarts it after `for`. With `call` it crashes at that port call "
      "(from 0) of its next event-loop iteration. `keep` gives the unsynced batches that survive. "
      "`lose` names the part of the disk that is lost; `row` instead changes a row of an eventual "
      "namespace without a checksum error, and `origins` takes the eventual namespaces back to "
      "the last `image`. `to_image` takes the whole disk back to it, and `to_memory_image` also "
      "resumes the machine's peer links until the restart."};
  NodeRef node;
  std::optional<std::uint32_t> call{};  // if there are fewer calls: at the end of the iteration
  std::optional<Kept> keep{};           // nullopt: disk.crash_unsynced decides
  Loss lose = Loss::kNothing;
  static void Fields(auto& self, auto&& field) {
    field("node", self.node, kRequiredOrZone);
    field("call", self.call, kOptional, AsCount());
    field("keep", self.keep, kOptional);
    field("lose", self.lose, kOptional);
  }
  bool operator==(const CrashAction&) const = default;
};

struct WipeAction {
  static constexpr ActionTraits kTraits{
      "wipe", "", FaultClass::kCrash, Ends::kAtRestart,
      "Crashes a node and wipes its disk; a restart is attempted after `for`."};
  NodeRef node;
  static void Fields(auto& self, auto&& field) { field("node", self.node, kRequired); }
  bool operator==(const WipeAction&) const = default;
};

struct RestartAction {
  static constexpr ActionTraits kTraits{"restart", "", FaultClass::kNone, Ends::kAtOnce,
                                        "Restarts a crashed node."};
  NodeRef node;
  static void Fields(auto& self, auto&& field) { field("node", self.node, kRequired); }
  bool operator==(const RestartAction&) const = default;
};

struct PauseAction {
  static constexpr ActionTraits kTraits{
      "pause", "process.pause", FaultClass::kPause, Ends::kAtDeadline,
      "Pauses a process. With `runs_every` it is starved of CPU time instead, and runs for a "
      "twentieth of that interval."};
  NodeRef node;
  std::int64_t runs_every_ns = 0;
  static void Fields(auto& self, auto&& field) {
    field("node", self.node, kRequiredOrZone);
    field("runs_every", self.runs_every_ns, kOptional, kAsInterval);
  }
  bool operator==(const PauseAction&) const = default;
};

struct ClockStepAction {
  static constexpr ActionTraits kTraits{"clock_step", "clock.step", FaultClass::kClock,
                                        Ends::kAtOnce, "Steps a wall clock."};
  NodeRef node;
  std::int64_t by_ns = 0;
  static void Fields(auto& self, auto&& field) {
    field("node", self.node, kRequired);
    field("by", self.by_ns, kRequired, AsDuration(-kDayNs));
  }
  bool operator==(const ClockStepAction&) const = default;
};

struct ClockFreezeAction {
  static constexpr ActionTraits kTraits{"clock_freeze", "clock.freeze", FaultClass::kClock,
                                        Ends::kAtDeadline, "Freezes a wall clock."};
  NodeRef node;
  static void Fields(auto& self, auto&& field) { field("node", self.node, kRequired); }
  bool operator==(const ClockFreezeAction&) const = default;
};

struct DiskSlowAction {
  static constexpr ActionTraits kTraits{
      "disk_slow", "disk.slow", FaultClass::kSlowOrFullDisk, Ends::kAtDeadline,
      "Slows a disk by `factor` (default 20); with `store`, only the log or only the state "
      "store's flushes."};
  NodeRef node;
  std::int64_t factor = 20;
  std::optional<StorePart> store = {};  // nullopt: both
  static void Fields(auto& self, auto&& field) {
    field("node", self.node, kRequired);
    field("factor", self.factor, kAlwaysWritten, AsCount());
    field("store", self.store, kOptional);
  }
  void Validate(auto&& check) const {
    check(factor >= 1 && factor <= 10'000, "factor", "must be between 1 and 10000");
  }
  bool operator==(const DiskSlowAction&) const = default;
};

struct DiskStallAction {
  static constexpr ActionTraits kTraits{
      "disk_stall", "disk.stall", FaultClass::kSlowOrFullDisk, Ends::kAtDeadline,
      "Stalls a disk; with `store`, only the log or only the state store's flushes. The state "
      "store then takes a few more writes, and no others until the stall ends."};
  NodeRef node;
  std::optional<StorePart> store = {};  // nullopt: both
  static void Fields(auto& self, auto&& field) {
    field("node", self.node, kRequired);
    field("store", self.store, kOptional);
  }
  bool operator==(const DiskStallAction&) const = default;
};

struct DiskFullAction {
  static constexpr ActionTraits kTraits{"disk_full", "disk.full", FaultClass::kSlowOrFullDisk,
                                        Ends::kAtDeadline, "Fills a disk."};
  NodeRef node;
  static void Fields(auto& self, auto&& field) { field("node", self.node, kRequired); }
  bool operator==(const DiskFullAction&) const = default;
};

struct ReadErrorsAction {
  static constexpr ActionTraits kTraits{
      "read_errors", "disk.read_errors", FaultClass::kDiskError, Ends::kAtDeadline,
      "Reads of a disk, or of one `store`, fail until the action ends. No byte changes."};
  NodeRef node;
  std::optional<StorePart> store = {};  // nullopt: both
  static void Fields(auto& self, auto&& field) {
    field("node", self.node, kRequired);
    field("store", self.store, kOptional);
  }
  bool operator==(const ReadErrorsAction&) const = default;
};

struct WriteErrorsAction {
  static constexpr ActionTraits kTraits{
      "write_errors", "disk.write_errors", FaultClass::kDiskError, Ends::kAtDeadline,
      "Writes and syncs of a disk, or of one `store`, fail until the action ends."};
  NodeRef node;
  std::optional<StorePart> store = {};  // nullopt: both
  static void Fields(auto& self, auto&& field) {
    field("node", self.node, kRequired);
    field("store", self.store, kOptional);
  }
  bool operator==(const WriteErrorsAction&) const = default;
};

struct DropLargeAction {
  static constexpr ActionTraits kTraits{
      "drop_large", "network.drop_large", FaultClass::kLossyLink, Ends::kAtDeadline,
      "The links between a node and its peers lose each frame of more than `bytes`, as with a "
      "wrong MTU."};
  NodeRef node;
  std::int64_t bytes = 0;
  static void Fields(auto& self, auto&& field) {
    field("node", self.node, kRequired);
    field("bytes", self.bytes, kRequired, AsCount());
  }
  bool operator==(const DropLargeAction&) const = default;
};

struct DropMessagesAction {
  static constexpr ActionTraits kTraits{
      "drop_messages", "", FaultClass::kLossyLink, Ends::kAtDeadline,
      "A node's links lose the messages of one `type`, also those in flight. With `delay` they "
      "arrive that much later instead."};
  NodeRef node;
  MessageType type = MessageType::kOther;
  Direction direction = Direction::kBoth;
  std::int64_t delay_ns = 0;
  static void Fields(auto& self, auto&& field) {
    field("node", self.node, kRequired);
    field("type", self.type, kRequired);
    field("direction", self.direction, kOptional);
    field("delay", self.delay_ns, kOptional, AsDuration(1));
  }
  bool operator==(const DropMessagesAction&) const = default;
};

struct SyncErrorAction {
  static constexpr ActionTraits kTraits{"sync_error", "", FaultClass::kDiskError, Ends::kAtOnce,
                                        "The next sync fails."};
  NodeRef node;
  static void Fields(auto& self, auto&& field) { field("node", self.node, kRequired); }
  bool operator==(const SyncErrorAction&) const = default;
};

struct WriteErrorAction {
  static constexpr ActionTraits kTraits{"write_error", "", FaultClass::kDiskError, Ends::kAtOnce,
                                        "The next log append fails."};
  NodeRef node;
  static void Fields(auto& self, auto&& field) { field("node", self.node, kRequired); }
  bool operator==(const WriteErrorAction&) const = default;
};

struct MapErrorAction {
  static constexpr ActionTraits kTraits{"map_error", "", FaultClass::kDiskError, Ends::kAtOnce,
                                        "The next state store write fails."};
  NodeRef node;
  static void Fields(auto& self, auto&& field) { field("node", self.node, kRequired); }
  bool operator==(const MapErrorAction&) const = default;
};

struct CorruptAction {
  static constexpr ActionTraits kTraits{
      "corrupt", "", FaultClass::kDiskError, Ends::kAtOnce,
      "Corrupts a log entry or state store row until it is rewritten: the first one, or the `nth` "
      "(from 0)."};
  NodeRef node;
  StorePart store = StorePart::kLog;
  std::int64_t nth = 0;  // over all groups, in key order; beyond the end: the last one
  static void Fields(auto& self, auto&& field) {
    field("node", self.node, kRequired);
    field("store", self.store, kRequired);
    field("nth", self.nth, kOptional, AsCount());
  }
  bool operator==(const CorruptAction&) const = default;
};

struct DamageAction {
  static constexpr ActionTraits kTraits{
      "damage", "disk.damage", FaultClass::kDiskError, Ends::kAtScrub,
      "Damages the log or the state store in a place that `salt` chooses. The node has to repair "
      "it, and scrubs its disk after `for`."};
  NodeRef node;
  StorePart store = StorePart::kLog;
  std::int64_t salt = 0;  // see sim/machine/disk_damage.h
  static void Fields(auto& self, auto&& field) {
    field("node", self.node, kRequired);
    field("store", self.store, kRequired);
    field("salt", self.salt, kOptional, AsCount());
  }
  bool operator==(const DamageAction&) const = default;
};

struct ImageAction {
  static constexpr ActionTraits kTraits{"image", "process.image", FaultClass::kNone, Ends::kAtOnce,
                                        "Takes an image of a node's durable data and memory."};
  NodeRef node;
  static void Fields(auto& self, auto&& field) { field("node", self.node, kRequired); }
  bool operator==(const ImageAction&) const = default;
};

struct OldImageAction {
  static constexpr ActionTraits kTraits{
      "old_image", "", FaultClass::kCrash, Ends::kAtRestart,
      "Crashes a node, restores its disk from the last image, and restarts it after `for`."};
  NodeRef node;
  static void Fields(auto& self, auto&& field) { field("node", self.node, kRequired); }
  bool operator==(const OldImageAction&) const = default;
};

struct LyingSyncAction {
  static constexpr ActionTraits kTraits{
      "lying_sync", "", FaultClass::kDiskError, Ends::kAtDeadline,
      "Log syncs report success without making anything durable. Requires budget.over_budget."};
  NodeRef node;
  static void Fields(auto& self, auto&& field) { field("node", self.node, kRequired); }
  bool operator==(const LyingSyncAction&) const = default;
};

struct TransferAction {
  static constexpr ActionTraits kTraits{"transfer", "", FaultClass::kNone, Ends::kAtOnce,
                                        "Transfers a namespace's leadership."};
  std::string name_space = "default";
  NodeId target;  // 0: the leader chooses
  static void Fields(auto& self, auto&& field) {
    field("namespace", self.name_space, kAlwaysWritten, AsNamespace{});
    field("to", self.target, kOptional);
  }
  bool operator==(const TransferAction&) const = default;
};

struct ChangeMembersAction {
  static constexpr ActionTraits kTraits{
      "change_members", "members.change", FaultClass::kNone, Ends::kAtOnce,
      "Asks a namespace's leader, or `node`, to make nodes voters, learners or non-members; with "
      "no lists, to leave the joint configuration. Refused if the active configuration has a "
      "different `epoch`, which defaults to the one that the node knows."};
  NodeRef node;
  std::string name_space = "default";
  std::vector<NodeId> voters{};
  std::vector<NodeId> learners{};
  std::vector<NodeId> removed{};
  Transition transition = Transition::kAuto;
  std::optional<std::uint64_t> epoch{};
  static void Fields(auto& self, auto&& field) {
    field("namespace", self.name_space, kAlwaysWritten, AsNamespace{});
    field("node", self.node, kAlwaysWritten);
    field("voters", self.voters, kOptional);
    field("learners", self.learners, kOptional);
    field("removed", self.removed, kOptional);
    field("transition", self.transition, OmitIf(self.transition == Transition::kAuto));
    field("epoch", self.epoch, kOptional, AsCount());
  }
  bool operator==(const ChangeMembersAction&) const = default;
};

struct ForeignHelloAction {
  static constexpr ActionTraits kTraits{
      "foreign_hello", "network.foreign_hello", FaultClass::kForeignPeer, Ends::kAtOnce,
      "A node of another cluster with the same name dials this node, under the ID of a member."};
  NodeRef node;
  static void Fields(auto& self, auto&& field) { field("node", self.node, kRequired); }
  bool operator==(const ForeignHelloAction&) const = default;
};

enum class ScheduledOp : std::uint8_t {
  kPut,
  kGet,
  kDelete,
  kDropNamespace,
  kSwitchMode,
  kReplaceMember,
  kAllowFallback,
  kDenyFallback,
  kStartFallback,
  kClearLateWrites,
  kAddMember,
  kRemoveMember,
  kHandOver,
  kResetClock,
  kCreateNamespace,
  kFlushNamespace,
  kInspectNamespace,
  kSetQuota,
  kSetHistory,
  kCompactHistory,
  kListConflicts,
};
// One request to `node`, from a client of its own.
struct OperationAction {
  static constexpr ActionTraits kTraitsByOp[] = {
      {"put", "", FaultClass::kNone, Ends::kAtOnce,
       "A client writes. With `pinned` it requires the strong mode, so fallback does not serve "
       "it."},
      {"get", "", FaultClass::kNone, Ends::kAtOnce, "A client reads."},
      {"delete", "", FaultClass::kNone, Ends::kAtOnce, "A client deletes."},
      {"drop_namespace", "", FaultClass::kNone, Ends::kAtOnce,
       "A client drops a namespace, which is then recreated under the same name."},
      {"switch_mode", "", FaultClass::kNone, Ends::kAtOnce,
       "A client switches a namespace to the given mode, by default the other one. Without `node` "
       "it asks the leader. A switch to strong leaves out the members in `without`. A switch to "
       "eventual needs `force` while late writes are owed."},
      {"replace_member", "scheduled.replace_member", FaultClass::kNone, Ends::kAtOnce,
       "An operator replaces a member of the cluster with one of cluster.spares; `lost` declares "
       "its disk lost. The request is sent once, to `node` or the leader, and not within "
       "workload.timeout of time.horizon."},
      {"allow_fallback", "", FaultClass::kNone, Ends::kAtOnce,
       "An operator allows fallback in a namespace. With `after`, a node starts it by itself after "
       "that long without a quorum."},
      {"deny_fallback", "", FaultClass::kNone, Ends::kAtOnce, "An operator denies fallback."},
      {"start_fallback", "", FaultClass::kNone, Ends::kAtOnce,
       "An operator starts fallback on a node."},
      {"clear_late_writes", "", FaultClass::kNone, Ends::kAtOnce,
       "An operator clears a namespace's list of late writes."},
      {"add_member", "", FaultClass::kNone, Ends::kAtOnce,
       "An operator adds one of cluster.spares, or cancels the removal of a member. It is sent as "
       "`replace_member` is."},
      {"remove_member", "", FaultClass::kNone, Ends::kAtOnce,
       "An operator removes a member, or cancels its addition. It is sent as `replace_member` is."},
      {"hand_over", "", FaultClass::kNone, Ends::kAtOnce,
       "A node transfers every leadership that it has, as before a shutdown."},
      {"reset_clock", "", FaultClass::kNone, Ends::kAtOnce,
       "An operator sets the calendar from the median wall clock, if the node's agrees with it."},
      {"create_namespace", "", FaultClass::kNone, Ends::kAtOnce,
       "An operator creates one of the scenario's namespaces, which may exist already."},
      {"flush_namespace", "", FaultClass::kNone, Ends::kAtOnce,
       "An operator deletes all keys of a namespace in one request."},
      {"inspect_namespace", "", FaultClass::kNone, Ends::kAtOnce,
       "An operator requests a namespace's status."},
      {"set_quota", "", FaultClass::kNone, Ends::kAtOnce,
       "An operator limits a namespace's `rows` and `bytes`; without either, removes its quota."},
      {"set_history", "", FaultClass::kNone, Ends::kAtOnce,
       "An operator turns a namespace's history on, which keeps `revisions`; by default all."},
      {"compact_history", "", FaultClass::kNone, Ends::kAtOnce,
       "An operator compacts a namespace's history to its last `revisions`."},
      {"list_conflicts", "", FaultClass::kNone, Ends::kAtOnce,
       "An operator lists the first page of a namespace's conflicts, or the `latest`; with `late`, "
       "only late writes."},
  };
  NodeRef node;
  std::string name_space = "default";
  ScheduledOp op = ScheduledOp::kPut;
  std::string key;
  std::string value;
  std::optional<Mode> mode{};
  ChangeMembers members{};
  ScriptedSwitch switching{};
  std::int64_t after_ns = 0;
  bool is_pinned = false;
  Quota quota{};
  std::int64_t revisions = 0;
  bool is_latest = false;
  bool is_late_only = false;
  bool changes_members() const {
    return op == ScheduledOp::kReplaceMember || op == ScheduledOp::kAddMember ||
           op == ScheduledOp::kRemoveMember;
  }
  static void Fields(auto& self, auto&& field) {
    const bool is_of_node =
        self.op == ScheduledOp::kHandOver || self.op == ScheduledOp::kResetClock;
    const bool needs_node =
        is_of_node || self.op < ScheduledOp::kSwitchMode || self.op == ScheduledOp::kStartFallback;
    field("node", self.node, needs_node ? kRequired : kAlwaysWritten);
    if (self.changes_members()) {
      const bool removes = self.op != ScheduledOp::kAddMember;
      if (removes) field("remove", self.members.remove, kRequired);
      if (self.op != ScheduledOp::kRemoveMember) field("add", self.members.add, kRequired);
      if (removes) field("lost", self.members.lost, kOptional);
    }
    if (is_of_node || self.changes_members()) return;
    const bool drops = self.op == ScheduledOp::kDropNamespace;
    field("namespace", self.name_space, drops ? kRequired : kAlwaysWritten, AsNamespace{});
    if (self.op <= ScheduledOp::kDelete) field("key", self.key, kRequired, AsKey{});
    if (self.op == ScheduledOp::kPut) field("value", self.value, kRequired);
    if (self.op <= ScheduledOp::kDelete) field("pinned", self.is_pinned, kOptional);
    if (self.op == ScheduledOp::kAllowFallback)
      field("after", self.after_ns, kOptional, kAsInterval);
    if (self.op == ScheduledOp::kSetQuota) {
      field("rows", self.quota.rows, kOptional, AsCount());
      field("bytes", self.quota.bytes, kOptional, AsCount());
    }
    if (self.op == ScheduledOp::kSetHistory || self.op == ScheduledOp::kCompactHistory)
      field("revisions", self.revisions, kOptional, AsCount());
    if (self.op == ScheduledOp::kListConflicts) {
      field("latest", self.is_latest, kOptional);
      field("late", self.is_late_only, kOptional);
    }
    if (self.op != ScheduledOp::kSwitchMode) return;
    field("to", self.mode, kOptional);
    field("without", self.switching.without, kOptional);
    field("force", self.switching.force, kOptional);
  }
  void Validate(auto&& check) const {
    if (op == ScheduledOp::kReplaceMember)
      check(members.add != members.remove, "add", "must be another node");
    check(switching.without.empty() || mode != Mode::kEventual, "without",
          "is only for a switch to strong");
  }
  bool operator==(const OperationAction&) const = default;
};

// In the order of the schema and the reference page.
using Action =
    std::variant<PartitionAction, IsolateAction, CutAction, ClogAction, SwizzleAction,
                 DisconnectAction, HealAction, CrashAction, WipeAction, RestartAction, PauseAction,
                 ClockStepAction, ClockFreezeAction, DiskSlowAction, DiskStallAction,
                 DiskFullAction, ReadErrorsAction, WriteErrorsAction, DropLargeAction,
                 DropMessagesAction, SyncErrorAction, WriteErrorAction, MapErrorAction,
                 CorruptAction, DamageAction, ImageAction, OldImageAction, LyingSyncAction,
                 TransferAction, ChangeMembersAction, ForeignHelloAction, OperationAction>;

const ActionTraits& TraitsOf(const Action& action);
inline const char* NameOf(const Action& action) { return TraitsOf(action).name; }

}  // namespace quorate::sim
