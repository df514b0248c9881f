// sim/programs/report/program_lines.h — a run as its programs saw it: their commands, what struck them, and the cluster's faults.
//
// Model: a *poll* is a command that repeats one of its client's last few, with the same reply or error code, while that client gets no
//   news. It is folded into the first of its kind, and so are the sleeps between. Of Raft only new leaders remain.
// Errors: none; a client's line of an unknown form counts as something that struck it.
#pragma once
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "sim/report/timeline.h"

namespace quorate::sim {

// How the line about a change of mode ends. Such a line has a group, but no client.
inline constexpr std::string_view kBecomesEventual = " becomes eventual";

struct ProgramLine {
  enum class Kind : std::uint8_t {
    kFolded,   // a poll, or a wait between polls
    kCommand,  // with a reply that is no error; a watch event; a regular exit
    kNews,     // a new leader, a reconnect, a node's restart, or a change of mode
    kTrouble,  // a fault, a lease's expiry, an error or an unknown outcome
  };
  Kind kind = Kind::kCommand;
  std::size_t step = 0;     // position in the timeline
  std::string client = {};  // "c1"; empty: of the cluster
  std::string what = {};    // the command, or what happened
  std::string result = {};  // of a command: starts with "ok", "error" or "unknown"
  std::string group = {};
  std::uint32_t node = 0;
  std::int64_t begin_ns = 0;
  std::int64_t end_ns = 0;  // of its last repetition, or of a pause
  std::uint64_t times = 1;

  // It creates an etcd watch, is an event of one, or ends one.
  bool is_of_watch() const;
  // The result, and how often it came.
  std::string Outcome() const;
  // `focus`: the group that needs no name.
  std::string Text(const GroupNames& names, std::string_view focus) const;
};

// In the order of their steps.
std::vector<ProgramLine> ProgramLinesOf(const Timeline& timeline);

}  // namespace quorate::sim
