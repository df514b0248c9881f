// sim/report/timeline.h — a run's trace as data: its steps, faults and client operations.
//
// Model: the trace is the only input, so a run that crashed can be read as well as one that finished. A step is what
//   one node did in one event, or one thing that the world did. Groups keep their labels from the trace ("sys", "g0").
// Limits: the oldest steps are dropped beyond `max_bytes`; their effect on states and names remains.
// Units: virtual nanoseconds. Errors: none; an unknown line becomes a note of its step.
#pragma once
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sim/report/page_data.h"
#include "sim/report/text.h"

namespace quorate::sim {

struct TracedFrame {
  std::uint32_t from = 0;
  std::uint32_t to = 0;
  std::int64_t sent_ns = 0;
  bool lost = false;
  std::vector<std::string> messages;  // each starts with its group; empty for a link's handshake
};

// States are in the form of sim/machine/tell_step.h, without the group.
struct StateChange {
  std::string group;
  std::string before;  // empty: the node did not have the group
  std::string after;
};

struct TraceStep {
  std::uint64_t event = 0;
  std::int64_t ns = 0;
  std::uint32_t node = 0;  // 0: none
  std::vector<TracedFrame> frames;
  std::vector<std::string> inputs;
  std::vector<StateChange> changes;
  std::vector<std::string> unchanged;  // groups that the step touched, but left as they were
  std::vector<std::string> effects;
  std::vector<std::string> contents;  // of the effects; each starts with its group
  std::vector<std::string> notes;     // boots, crashes, faults, marks and what clients did
  std::size_t bytes = 0;              // roughly, in memory
};

struct FaultSpan {
  enum class Kind : std::uint8_t { kNetwork, kDown, kPaused, kDisk, kClock, kOther };
  enum class EndedBy : std::uint8_t { kNothing, kHeal, kCrash, kBoot };
  Kind kind = Kind::kOther;
  std::string name;                  // as in the trace: "disk.slow", "scheduled crash"
  std::string text;                  // for people
  std::vector<std::uint32_t> nodes;  // empty: the whole cluster
  std::int64_t begin_ns = 0;
  std::int64_t end_ns = kStillOpen;
  EndedBy ended_by = EndedBy::kNothing;  // if that comes before `end_ns`
  // Of a cut: the nodes that it leaves without a majority; empty: none.
  std::vector<std::uint32_t> cut_off = {};

  // The heal phase leaves `nodes[0]` outside its core.
  bool is_outside_core() const { return name.starts_with("outside"); }
};

struct ClientSpan {
  std::uint32_t client = 0;
  std::uint32_t node = 0;  // of its last attempt
  std::string group;
  std::string id;  // as a violation quotes it: "p3 [12,"; empty in a pipeline
  std::string request;
  std::string result;  // starts with "ok", "fail" or "info"; empty while it is open
  std::int64_t begin_ns = 0;
  std::int64_t end_ns = kStillOpen;
  std::uint64_t end_event = 0;
};

// Of a run with users' programs (sim/programs/monitor/key_history.h).
struct KeyValue {
  std::int64_t at_ns = 0;
  std::int64_t expires_ns = 0;  // 0: never
  bool is_notable = false;
  std::string writer = {};  // "c1", or "c1?" if that is a guess; empty: not known
  std::string value = {};   // in quotes, or a hash or set; empty: the key was deleted
  std::string command = {};
  std::string remark = {};
};
struct KeyHistory {
  std::string group;
  std::string key;  // in quotes
  std::vector<KeyValue> values = {};
  bool is_named = false;  // by the failure's message
};
struct TracedProgram {
  std::string label;  // "c5"
  bool is_suspect = false;
  std::string role = {};  // "service 1", "the check"

  std::string Name() const { return role + " (" + label + ")"; }
};

using NodeStates =
    std::map<std::pair<std::uint32_t, std::string>, std::string>;  // by node and group

struct Timeline {
  std::deque<TraceStep> steps;
  std::uint64_t dropped_steps = 0;
  NodeStates first_states;  // before `steps`
  NodeStates last_states;
  std::deque<FaultSpan> faults;         // by their beginning
  std::deque<ClientSpan> operations;    // likewise
  std::vector<KeyHistory> keys;         // that explain how a run of programs ended
  std::vector<std::string> warnings;    // about those programs
  std::vector<TracedProgram> programs;  // by number
  std::vector<std::string> zones;       // empty, or that of each node
  GroupNames names;
  std::uint32_t nodes = 0;
  bool has_programs = false;

  // "service 1 (c5)" for "c5", if that is a program.
  std::string NameOfClient(const std::string& label) const;
};

// The pairs of a state after its role: {"term", "2"}, {"commit", "7"}, …
std::vector<std::pair<std::string_view, std::string_view>> FieldsOfState(std::string_view state);
// "n1>n3 n3>n1 n2>n3 n3>n2" gives "between n1 n2 | n3" if the cut divides the nodes into sides, else "from … to …".
std::string DescribeLinks(std::string_view links);
// A schedule entry, deviation or operation of a scenario, in words: "at 3s: pause n2, for 250ms".
std::string DescribeEntry(std::string_view json);

// Holds about 200,000 events of a busy cluster.
inline constexpr std::size_t kMaxTimelineBytes = std::size_t{160} << 20;

class TimelineReader {
 public:
  explicit TimelineReader(std::size_t max_bytes = kMaxTimelineBytes) : max_bytes_(max_bytes) {}

  void AddLine(std::string_view line);
  const Timeline& timeline() const { return timeline_; }

 private:
  TraceStep& StepOf(std::uint32_t node);
  void AddNodeLine(std::uint32_t node, std::string_view rest);
  // false: it is no line of those that conclude a run of programs.
  bool AddConclusion(std::string_view first, std::string_view rest);
  void AddWorldLine(std::string_view line);
  void AddClientLine(std::uint32_t client, std::string_view rest);
  // These return the note for the step.
  std::string AddRandomFault(std::string_view rest);
  std::string AddScheduledFault(std::string_view rest);
  // Node 0 is any node.
  std::vector<FaultSpan*> ActiveFaults(std::uint32_t node);
  void EndFaults(FaultSpan::EndedBy cause, std::uint32_t node);
  void EndOperation(std::uint32_t client, std::string result);
  void DropOldest();

  std::size_t max_bytes_;
  std::size_t bytes_ = 0;
  Timeline timeline_;
  std::uint64_t event_ = 0;  // of the line being read
  std::int64_t ns_ = 0;
  bool starts_step_ = false;
  bool has_entry_span_ = false;  // the last entry of the schedule has added a fault
  std::uint64_t dropped_operations_ = 0;
  std::map<std::uint32_t, std::deque<std::uint64_t>>
      open_;  // operations by client, numbered from the run's start
};

}  // namespace quorate::sim
