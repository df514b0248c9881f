// sim/scenario/script.h — everything that a seed would decide in a run, written out: what a resolved scenario says.
//
// Model: a run with a script draws nothing. Each link has one travel time and each disk one time for each kind of
//   operation; what is different from that is a *deviation*, named by link or node and a count of that link's
//   frames or that node's operations. Clients do what `operations` says, each with its own attempts. Faults that
//   last stand in the run's schedule. What no list speaks of goes the quiet way: frames arrive, nothing fails,
//   nothing is lost in a crash.
// Invariants: within one link or (node, site) counts rise; `nodes` has one entry a node, in order.
// Units: virtual nanoseconds; counts from 0. A frame counts if its link is not cut when it is sent.
// Stored: names of sites and keys stand in files, never rename one.
#pragma once
#include <array>
#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "engine/catalogue_command.h"
#include "engine/rows/quota.h"
#include "sim/history/call.h"
#include "sim/history/connection_request.h"
#include "sim/programs/scenario/program_script.h"
#include "sim/scenario/record_fields.h"

namespace quorate::sim {

// One end of a link: node n (from 1) or client c (from 0).
struct LinkEnd {
  bool is_client = false;
  std::uint32_t number = 0;
  friend auto operator<=>(const LinkEnd&, const LinkEnd&) = default;
};
struct LinkName {  // "n1>n2", "c3>n1": one direction
  LinkEnd from;
  LinkEnd to;
  friend auto operator<=>(const LinkName&, const LinkName&) = default;
};
std::string NameOf(const LinkName& link);

inline constexpr std::uint64_t kKeepAll = 1'000'000'000;
// How many of the batches that were not synced a crash leaves; more than there are: all.
struct Kept {
  std::uint64_t log = 0;
  std::uint64_t map = 0;
  static void Fields(auto& self, auto&& field) {
    field("log", self.log, OmitIf(self.log >= kKeepAll), AsCount(0, kKeepAll));
    field("map", self.map, OmitIf(self.map >= kKeepAll), AsCount(0, kKeepAll));
  }
  friend bool operator==(const Kept&, const Kept&) = default;
};

// ---- frames --------------------------------------------------------------------------------------------
struct FrameArrival {
  std::int64_t travel_ns = 0;
  std::optional<std::int64_t>
      overtaken_ns{};                    // so much later, and what is sent after it does not wait
  std::optional<std::uint64_t> spoil{};  // a byte is changed; these bits say which and how
  friend bool operator==(const FrameArrival&, const FrameArrival&) = default;
};
struct FrameFate {
  bool dropped = false;  // then there are no arrivals
  FrameArrival first;
  std::optional<FrameArrival> second{};  // it arrives twice
  friend bool operator==(const FrameFate&, const FrameFate&) = default;
};
struct FrameDeviation {
  LinkName link;
  std::uint64_t nth = 0;
  FrameFate fate;
  friend bool operator==(const FrameDeviation&, const FrameDeviation&) = default;
};
struct ScriptedLink {
  LinkName link;
  std::int64_t latency_ns = 0;
  friend bool operator==(const ScriptedLink&, const ScriptedLink&) = default;
};

// ---- nodes ---------------------------------------------------------------------------------------------
enum class NodeSite : std::uint8_t {
  kSync,           // takes `value` ns
  kRead,           // likewise
  kWork,           // likewise
  kFlush,          // likewise
  kSyncError,      // the sync fails
  kWriteError,     // the append fails
  kMapError,       // the write of the map fails
  kCorrupt,        // the read finds a row spoiled; `value`: bits that say which
  kSelfFlush,      // the map flushes by itself after this piece of work
  kRestart,        // after stopping by itself it is started `value` ns later
  kRecoveryCrash,  // power fails in the middle of this boot (from 0); `kept` survives
  kCrash,          // a crash that no schedule ordered; `kept` survives
  kLyingSync,      // the sync says that all is durable, and nothing is
  kTail,           // the read or flush takes `value` ns longer
};
inline constexpr std::size_t kNodeSites = 14;
const char* NameOf(NodeSite site);  // the key of the file

struct NodeDeviation {
  NodeId node;
  NodeSite site = NodeSite::kSync;
  std::uint64_t nth = 0;
  std::int64_t value = 0;
  Kept kept{};
  friend bool operator==(const NodeDeviation&, const NodeDeviation&) = default;
};
struct ScriptedNode {
  std::int64_t wall_offset_ns = 0;
  std::int64_t drift_ppm = 0;
  std::int64_t mono_drift_ppm = 0;
  std::int64_t gather_ns = 0;  // a turn gathers what comes within this; 0 = not at all
  std::int64_t sync_ns = 1'000'000;
  std::int64_t read_ns = 200'000;
  std::int64_t work_ns = 50'000;
  std::int64_t flush_ns = 5'000'000;
  std::int64_t restart_ns = 100'000'000;  // after it stopped by itself
  friend bool operator==(const ScriptedNode&, const ScriptedNode&) = default;
};
// Where a node has what is usual at this site; nullptr: what deviates there is no span of time.
std::int64_t ScriptedNode::*UsualTimeOf(NodeSite site);

// ---- operations ----------------------------------------------------------------------------------------
struct ScriptedTransfer {
  NodeId target;  // 0 = whoever is best
  friend bool operator==(const ScriptedTransfer&, const ScriptedTransfer&) = default;
};
struct ScriptedCreation {  // of the namespace
  friend bool operator==(const ScriptedCreation&, const ScriptedCreation&) = default;
};
struct ScriptedDrop {  // of the namespace
  friend bool operator==(const ScriptedDrop&, const ScriptedDrop&) = default;
};
struct ScriptedSwitch {              // of the namespace's mode
  std::vector<NodeId> without = {};  // if it is to strong
  bool force = false;                // if it is to eventual
  friend bool operator==(const ScriptedSwitch&, const ScriptedSwitch&) = default;
};
// An operator's request about the namespace's writes without a quorum.
struct ScriptedLateOrder {
  enum class Kind : std::uint8_t {
    kAllowFallback,
    kDenyFallback,
    kStartFallback,
    kClear,
    kLwwHashes,
    kStrongHashes
  };
  Kind kind = Kind::kAllowFallback;
  std::int64_t after_ns = 0;  // of kAllowFallback; 0: no timer
  friend bool operator==(const ScriptedLateOrder&, const ScriptedLateOrder&) = default;
};
inline const char* NameOf(ScriptedLateOrder::Kind kind) {
  constexpr std::array kNames = {"allow_fallback",    "deny_fallback", "start_fallback",
                                 "clear_late_writes", "lww_hashes",    "strong_hashes"};
  return kNames[static_cast<std::size_t>(kind)];
}
struct ScriptedQuota {  // of the namespace
  Quota quota;
  friend bool operator==(const ScriptedQuota&, const ScriptedQuota&) = default;
};
struct ScriptedMembers {  // of the cluster
  ChangeMembers change;
  friend bool operator==(const ScriptedMembers&, const ScriptedMembers&) = default;
};
// The steps of a connection client are these three and its requests. Those with the same time are one pipeline.
struct ScriptedClose {
  friend bool operator==(const ScriptedClose&, const ScriptedClose&) = default;
};
struct ScriptedSlowReading {
  std::int64_t for_ns = 0;
  std::int64_t every_ns = 0;  // between two results; 0: it takes none
  friend bool operator==(const ScriptedSlowReading&, const ScriptedSlowReading&) = default;
};
// A command on the client's watch stream for the namespace. The fields are those of service::AddWatch.
struct ScriptedWatch {
  enum class Kind : std::uint8_t { kAdd, kCancel, kProgress };
  Kind kind = Kind::kAdd;
  std::string key = {};
  std::string end = {};
  std::int64_t id = 0;
  std::int64_t from_revision = 0;
  bool with_previous = false;
  bool skips_puts = false;
  bool skips_deletes = false;
  bool reports_progress = false;
  bool resets = false;
  bool starts_with_rows = false;
  friend bool operator==(const ScriptedWatch&, const ScriptedWatch&) = default;

  static void Fields(auto& self, auto&& field) {
    field("key", self.key);
    field("end", self.end);
    field("id", self.id);
    field("from_revision", self.from_revision);
    field("with_previous", self.with_previous);
    field("skips_puts", self.skips_puts);
    field("skips_deletes", self.skips_deletes);
    field("reports_progress", self.reports_progress);
    field("resets", self.resets);
    field("starts_with_rows", self.starts_with_rows);
  }
};
inline const char* NameOf(ScriptedWatch::Kind kind) {
  if (kind == ScriptedWatch::Kind::kAdd) return "add_watch";
  return kind == ScriptedWatch::Kind::kCancel ? "cancel_watch" : "request_progress";
}
struct ScriptedRetry {
  std::int64_t after_ns = 0;  // from the attempt before, if nobody has answered
  NodeId node;
  friend bool operator==(const ScriptedRetry&, const ScriptedRetry&) = default;
};
struct ScriptedOperation {
  std::int64_t at_ns = 0;  // not before; since the serve phase began if `serving`
  bool serving = false;
  std::uint32_t client = 0;
  NodeId node;                 // of the first attempt
  std::size_t name_space = 0;  // place in the list of namespaces
  std::variant<KeyTxn, Read, SessionOpening, ScriptedTransfer, ScriptedCreation, ScriptedDrop,
               ScriptedSwitch, ScriptedQuota, ScriptedMembers, ConnectionRequest, ScriptedClose,
               ScriptedSlowReading, ScriptedWatch, ScriptedLateOrder>
      what;
  bool in_session = false;  // of a command: under the client's session, if it has one
  bool may_retry = false;   // as many times as `retries` says, then at its last pace and node
  std::vector<ScriptedRetry> retries;
  std::vector<std::uint32_t> gives_up_at;  // refusals, from 1, that end it
  bool is_pinned = false;                  // a key operation requires the strong mode
  friend bool operator==(const ScriptedOperation&, const ScriptedOperation&) = default;
};

inline bool IsOfConnection(const ScriptedOperation& operation) {
  return std::holds_alternative<ConnectionRequest>(operation.what) ||
         std::holds_alternative<ScriptedWatch>(operation.what) ||
         std::holds_alternative<ScriptedClose>(operation.what) ||
         std::holds_alternative<ScriptedSlowReading>(operation.what);
}

// ---- the end -------------------------------------------------------------------------------------------
struct ScriptedOutsider {
  NodeId node;
  bool dead = false;
  std::vector<LinkName> cut;  // between it and the core; the others stay as they are, whole
  friend bool operator==(const ScriptedOutsider&, const ScriptedOutsider&) = default;
};
// What is due, and when; derived once from the scenario that was resolved.
struct ScriptedBounds {
  std::int64_t latency_ns = 0;
  std::int64_t disk_ns = 0;
  std::int64_t leader_ns = 0;
  std::int64_t operation_ns = 0;
  std::int64_t round_ns = 0;
  std::int64_t calm_ns = 0;  // 0: nothing is due during chaos
  friend bool operator==(const ScriptedBounds&, const ScriptedBounds&) = default;
};

struct Script {
  std::vector<ScriptedNode> nodes;
  std::vector<std::string> zones;       // empty, or that of each node; only reports use them
  std::int64_t latency_ns = 1'000'000;  // of links that `links` does not name
  std::vector<ScriptedLink> links;
  std::vector<FrameDeviation> frames;
  std::vector<NodeDeviation> node_deviations;
  std::vector<ScriptedOperation> operations;  // of one client in the order of their times
  std::vector<std::vector<NodeId>> cores;  // to be healed; the next one if a store is found damaged
  std::vector<ScriptedOutsider> outside;
  ScriptedBounds bounds;
  ProgramScript programs;
  friend bool operator==(const Script&, const Script&) = default;
};

}  // namespace quorate::sim
