// sim/check/exemptions.h — every case in which a check does not apply, and those that a run has met.
//
// Model: an exemption has a name, a scope and the checks that it suspends. The simulator *grants* one when the faults meet its
//   condition; all other checks, and all other namespaces, are judged as before. The text of an excuse names its limit, so the
//   name passes through workers, shards and reports with it. Names are stored in reports: never rename one.
#pragma once
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "engine/base/strong.h"
#include "sim/check/ids.h"

namespace quorate::sim {

// The first rows of the table, in its order. The others are conditions within single checks.
enum class Exempt : std::uint8_t {
  kUnheardCopy,
  kMostDisksOld,
  kDamagedLastRecord,
  kForgottenEra,
  kMergedWrite,
  kLearnerCopy,
  kOfflineCopy,
  kUndecidedEntry,
  kChangedRows,
  kOldClusterVersion,
  kLostQuorum,
  kLastCopy,
  kUnnoticedLoss,
  kWrongRowEverywhere,
};

struct Exemption {
  enum class Kind : std::uint8_t {
    kLoss,   // excuses the run: the product may lose acknowledged writes
    kLimit,  // excuses the run: the data exists, but the product cannot use it
    kFault,  // excuses the run: no product could survive the faults
    kRule,   // the run can still pass
  };

  Kind kind;
  std::string_view name;
  std::string_view scope;
  // IDs, and families such as "SW-*". "progress" leaves the scope out of the healing and of the liveness checks.
  // "all but" inverts the list, and ends the checkers' record. "none": the run only counts as excused.
  std::string_view checks;
  std::string_view reason;
};

std::span<const Exemption> AllExemptions();
const Exemption& ExemptionOf(Exempt id);
// Requires: each word names some check.
CheckSet ChecksOf(const Exemption& exemption);
// The losses and limits that the text of an excuse names, losses first.
std::vector<const Exemption*> LimitsNamedIn(std::string_view excuse);
// The first such loss; empty: none.
std::string_view LossNamedIn(std::string_view excuse);

class Exemptions {
 public:
  // To one namespace, or to kEveryGroup. `why` joins the excuse, unless an earlier grant has ended the record.
  // Requires: one for a single namespace suspends only its progress.
  void Grant(Exempt id, GroupId group, std::string_view why);

  // In these two, kEveryGroup means any namespace.
  bool Has(Exempt id, GroupId group) const;
  bool LeavesOut(GroupId group) const;
  bool Suspends(Check check) const { return suspended_.test(static_cast<std::size_t>(check)); }
  // Nodes may contradict what they have promised, in any group, so the checkers keep no ghost state any more.
  bool is_record_void() const { return is_record_void_; }
  // Empty unless the run is excused.
  const std::string& excuse() const { return excuse_; }

 private:
  struct Granted {
    bool Covers(GroupId other) const {
      return group == other || group == kEveryGroup || other == kEveryGroup;
    }

    Exempt id;
    GroupId group;
  };

  std::vector<Granted> granted_;
  CheckSet suspended_;
  bool is_record_void_ = false;
  std::string excuse_;
};

}  // namespace quorate::sim
