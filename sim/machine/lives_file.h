// sim/machine/lives_file.h — DATA/lives of a simulated node: what its links know of the peers' boots.
//
// Model: the file is replaced as a whole and never synced, so a power failure may bring back its previous content.
#pragma once
#include <utility>

#include "net/peer/link.h"

namespace quorate::sim {

class LivesFile {
 public:
  const Lives& content() const { return content_; }
  void Store(Lives lives) { previous_ = std::exchange(content_, std::move(lives)); }
  void LoseLastUpdate() { content_ = previous_; }
  // What a boot has read, or a restore has put back, stays.
  void Reset(Lives lives) { previous_ = content_ = std::move(lives); }

 private:
  Lives content_;
  Lives previous_;
};

}  // namespace quorate::sim
