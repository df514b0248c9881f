// sim/machine/disk_damage.h — damage that a node has to repair by itself, and the scrub that finds it.
//
// Model: in the state store a *bad block* makes some neighbouring rows of one namespace unreadable. In the log, a run
//   with segment files damages their bytes (sim_files.h). One without makes neighbouring entries unreadable, since only
//   the files keep a second copy of the other rows.
// Determinism: `salt` decides what is hit.
#pragma once
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "sim/machine/sim_disk.h"

namespace quorate::sim {

class DiskDamage {
 public:
  struct Findings {
    bool in_log = false;
    std::vector<MapSpace> in_states;
  };

  explicit DiskDamage(SimDisk& disk) : disk_(disk) {}

  // The rows that `Strike` would make unreadable.
  std::vector<std::string> KeysAt(StorePart store, std::uint64_t salt) const;
  // false: there is nothing to damage, or the log is older than format 4.
  bool Strike(StorePart store, std::uint64_t salt);
  bool has_struck() const { return has_struck_; }
  // Gives the damaged rows in a copy of a store their former bytes, and returns their keys.
  std::vector<std::string> UndoIn(KvImage& copy) const;
  // Makes these rows unreadable. false: none was readable.
  bool StrikeRows(MemKv& store, const std::vector<std::string>& keys, std::uint64_t salt);

  void StartScrub() { is_scrubbing_ = true; }
  bool is_scrubbing() const { return is_scrubbing_; }
  // Requires: a process runs.
  Findings ScrubStep();

  // Whether some file, or a row, is still damaged.
  bool Remains() const;
  bool IsInState(GroupId group) const;
  std::set<std::string> BadLogKeys() const;

 private:
  bool StrikeLog(std::uint64_t salt);

  SimDisk& disk_;
  std::map<std::pair<std::string, std::string>, std::string> originals_;  // by key and bad value
  bool has_struck_ = false;
  bool is_scrubbing_ = false;
  bool pass_has_found_damage_ = false;
};

}  // namespace quorate::sim
