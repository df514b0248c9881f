// net/resp/known_names.h — the names of the namespaces that clients have selected on this node, also after they are dropped.
//
// Model: a client that is configured with a database number sends the old ID after a restore. Some libraries reconnect while the
//   namespace is loading, so the connection cannot keep the name for them. It is not stored, and a restart forgets it.
// Limits: beyond kMaxNames, the dropped namespace with the lowest ID is forgotten.
#pragma once
#include <algorithm>
#include <cstddef>
#include <map>
#include <string>

#include "engine/api/node_view.h"

namespace quorate {

class KnownNames {
 public:
  static constexpr std::size_t kMaxNames = 4096;

  // Returns the name, and keeps it. Empty if the namespace was dropped, and its name is not known.
  std::string Remember(const NodeView& view, GroupId group) {
    if (const auto known = names_.find(group); known != names_.end()) return known->second;
    if (!view.ModeOf(group)) return "";
    if (names_.size() >= kMaxNames) {
      const auto oldest =
          std::ranges::find_if(names_, [&](const auto& one) { return view.IsDropped(one.first); });
      if (oldest != names_.end()) names_.erase(oldest);
    }
    return names_[group] = view.NameOf(group);
  }

  // The namespace that has taken the name of a dropped one; otherwise `group` itself.
  GroupId Follow(const NodeView& view, GroupId group) const {
    const auto known = names_.find(group);
    return known == names_.end() ? group : view.FindNamespace(known->second).value_or(group);
  }

 private:
  std::map<GroupId, std::string> names_;
};

}  // namespace quorate
