// sim/history/expiring.h — which rows of a history may be over without anybody having deleted them.
//
// Model: a client is not told when a row is over: in a strong namespace the log decides that, which the serial-point check
//   replays. Who judges a history by its replies alone leaves out every key that was ever given an expiry, or may have
//   been, with all that rests on it; what is left is judged as ever. The keys that transactions write are left out
//   too: their results are checked at their serial points (sim/check/request_results.h).
// Errors: none.
#pragma once
#include <set>
#include <string>
#include <utility>

#include "sim/history/history.h"

namespace quorate::sim {

// The keys of one namespace that are left out.
class UnjudgedKeys {
 public:
  // Adds the keys whose expiry the operation sets or removes, and those that its transactions may write.
  void Add(const Operation& op);
  bool contains(const std::string& key) const;
  bool empty() const { return keys_.empty() && ranges_.empty(); }
  // How many of them were named, and not only covered by a range.
  std::size_t named() const { return keys_.size(); }

 private:
  std::set<std::string> keys_;
  std::set<std::pair<std::string, std::string>> ranges_;
};

// How many revisions the operation's transactions may create; 0 if it has none. A large delete may run in parts.
std::size_t MaxRevisionsOfTransactions(const Operation& op);
bool WritesToHistory(const Operation& op);

// The history without any such key of its namespace. Of a batch the rest stays, unless it was refused for what may have
// been one of them.
History WithoutExpiring(const History& history);

}  // namespace quorate::sim
