// sim/check/limits.h — the known limits of the product that can end a run as excused, although its data still exists.
//
// Model: the text of such an excuse names its limit, so the name passes through workers, shards and reports with it.
// Stored in reports: never rename one. docs/reference/invariants.md describes each.
#pragma once
#include <string>
#include <string_view>

namespace quorate::sim {

struct ProductLimit {
  std::string_view name;

  std::string Excuse(std::string_view what) const {
    return std::string(what).append(kLabel).append(name).append(")");
  }
  // Empty if the excuse names none.
  static std::string NameIn(std::string_view excuse) {
    const std::size_t at = excuse.find(kLabel);
    if (at == std::string_view::npos) return {};
    excuse.remove_prefix(at + kLabel.size());
    return std::string(excuse.substr(0, excuse.find(')')));
  }

  static constexpr std::string_view kLabel = " (known limit: ";
};

inline constexpr ProductLimit kLimitMergedWrite{"merged-write"};
inline constexpr ProductLimit kLimitLearnerCopy{"learner-copy"};
inline constexpr ProductLimit kLimitUndecidedEntry{"undecided-entry"};
inline constexpr ProductLimit kLimitOfflineCopy{"offline-copy"};
inline constexpr ProductLimit kLimitChangedRows{"changed-rows"};
inline constexpr ProductLimit kLimitOldClusterVersion{"old-cluster-version"};
inline constexpr ProductLimit kLimitLostQuorum{"lost-quorum"};
inline constexpr ProductLimit kLimitDamagedLastRecord{"damaged-last-record"};
inline constexpr ProductLimit kLimitForkStart{"fork-start"};
inline constexpr ProductLimit kLimitUnheardCopy{"unheard-copy"};
inline constexpr ProductLimit kLimitMostDisksOld{"most-disks-old"};
inline constexpr ProductLimit kLimitOldOrigins{"old-origins"};

}  // namespace quorate::sim
