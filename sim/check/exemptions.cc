#include "sim/check/exemptions.h"

#include <algorithm>

#include "engine/base/check.h"

namespace quorate::sim {
namespace {

using enum Exemption::Kind;

// What the writes of a namespace decide. Its Raft group is still checked.
constexpr std::string_view kContentChecks =
    "progress I-32 I-50 I-52 I-53 I-54 I-81 LIN-* SW-3 SW-4 SW-7 SW-9 SW-16 SW-17 SW-20 SW-20b "
    "STUB-1 COUNT-1 CONFLICT-* LATE-* FALLBACK-* TOKEN-* FORK-* EXP-2 EXP-3 EXP-5 EXP-6 CONN-1 "
    "CONN-2 CONN-3 CONN-4 CONN-5 CONN-6 CONN-7 CONN-8 WATCH-1 WATCH-2 WATCH-3 STEP-7 MEMBER-3 "
    "REPAIR-2 REPAIR-3 RES-3 ALARM-2 OLD-7";
// What each process owes on its own. To refuse and to stop is always right.
constexpr std::string_view kClusterChecks =
    "all but I-47 I-56 SCAN-1 BOOT-1 BOOT-3 OLD-2 STORE-* ANSWER-1 ANSWER-2 CODEC-1 EXCUSE-1 "
    "LIVE-5 LIVE-6";
// A cluster with old disks also has to serve again.
constexpr std::string_view kOldClusterChecks =
    "all but I-47 I-56 SCAN-1 BOOT-1 BOOT-3 OLD-2 STORE-* ANSWER-1 ANSWER-2 CODEC-1 EXCUSE-1 "
    "LIVE-5 LIVE-6 OLD-7";

// tools/lib/invariants_page.py copies this table into docs/reference/invariants.md.
constexpr Exemption kExemptions[] = {
    {kLoss, "fork-start", "namespace", kContentChecks,
     "Compaction has hidden the start of a fork. Writes of one branch can be lost although they "
     "were replicated, or the replicas never converge."},
    {kLoss, "old-origins", "namespace", kContentChecks,
     "A restored disk lacks eventual entries, and no repair is promised: their era has ended or is "
     "fenced, the node has forked in it before, or the run has late writes or damage."},
    {kLoss, "unheard-copy", "cluster", kOldClusterChecks,
     "The first peer that a restored node met had not heard it since the copy."},
    {kLoss, "most-disks-old", "cluster", kOldClusterChecks,
     "Most voters of a group were recovering from old disks at once."},
    {kLoss, "damaged-last-record", "cluster", kClusterChecks,
     "The last synced record of a log was damaged, which looks like a torn write."},
    {kLimit, "merged-write", "namespace", "progress",
     "An eventual write that a member lacks is damaged in every log, and its rows are not sure to "
     "give it back."},
    {kLimit, "learner-copy", "namespace", "progress",
     "Only the state of a learner has the data, and only a leader sends snapshots."},
    {kLimit, "offline-copy", "namespace", "progress",
     "Only a removed node has the data, or one that `corrupt` or a lost log has stopped."},
    {kLimit, "undecided-entry", "namespace", "progress",
     "Every copy of an uncommitted entry is damaged, and too few voters lack it to prove that."},
    {kLimit, "changed-rows", "namespace", "progress",
     "Each usable state has lost a row that no other holds in the same version, and that neither a "
     "replay of blind writes nor a merge restores."},
    {kLimit, "old-cluster-version", "namespace", "progress",
     "Each usable state is damaged, and fetching rows needs cluster version 5."},
    {kLimit, "lost-quorum", "cluster", "progress",
     "Too few voters are left, or a recovery from an old disk needs a lost one."},
    {kFault, "last-copy", "namespace", "progress",
     "A fault has destroyed the last copy of an entry or a row."},
    {kFault, "unnoticed-loss", "cluster", kClusterChecks,
     "A lying sync, or an image that is damaged or older than cluster version 7, lost synced "
     "data."},
    {kRule, "forked-log", "a namespace, until the era of a restore ends", "LAG-1 LIVE-15 RES-5",
     "They count entries, and a sequence number may name two."},
    {kRule, "forked-vector", "the same", "STEP-3 STEP-5 STEP-6 STEP-9 STUB-1 CONFLICT-*",
     "Only their rules that compare vectors or versions, which a repair changes."},
    {kRule, "forked-token", "entries after a fork", "TOKEN-* SW-9 LATE-4",
     "A token names no branch. FORK-1 to FORK-3 and the final rows check these entries."},
    {kRule, "republished-write", "copies that a fork repair makes", "SW-3 CONN-8",
     "A node without a state republishes behind its fence, and a copy does not name its original."},
    {kRule, "only-copy", "eventual writes that a lost or restored disk held", "SW-7 MEMBER-3",
     "A write has only the copies that its client asked for. A quorum write may become late."},
    {kRule, "resubmitted-write", "late writes after a fork or log damage", "LATE-1",
     "Their holder cannot tell what was decided. LATE-2 still checks each verdict."},
    {kRule, "damaged-late-write", "late writes in a damaged log", "LATE-3 LATE-4",
     "They may have one copy. The node must report the loss, unless another absentee holds them."},
    {kRule, "collected-conflict", "deletes, TTLs and, after a restart, replaced puts", "CONFLICT-2",
     "Their rows may be collected before the next write, and a replay merges in another order."},
    {kRule, "own-clock", "reads of an absentee or in fallback", "EXP-3 FALLBACK-2",
     "The node has no cluster time, and does not learn when the era ends."},
    {kRule, "changed-row", "a replica with an injected row, and its copies", "SW-16 CONN-6",
     "The fault keeps all checksums right, so they differ until the majority replaces them."},
    {kRule, "dropped-namespace", "that namespace", "progress SW-*",
     "Its replicas are deleted at different times."},
    {kRule, "damaged-node", "a node with damage or lasting read errors", "SW-16 SW-17 BOOT-2",
     "It repairs itself by compacting, requesting snapshots or restarting. It must still heal."},
    {kRule, "hopeless-repair", "stops for damage, once a last copy is gone", "REPAIR-2",
     "A stop names no namespace. REPAIR-1 still requires the repair of all others."},
    {kRule, "unfinished-rebuild", "an excused namespace, or one that the node has left", "SCAN-3",
     "The node keeps trying to build a later generation."},
    {kRule, "unreadable-state", "a state, from a read error to the next read", "WATCH-3",
     "A watch cannot deliver changes that its node cannot read."},
    {kRule, "split-vote", "requests during a split vote", "LIVE-2",
     "Random timeouts can collide repeatedly. I-19 bounds the number of terms."},
    {kRule, "catching-up", "a replica that reports a recovery, repair or backlog", "LIVE-4 LIVE-8",
     "This takes the node's word. OLD-6, REPAIR-1 and LIVE-3 bound it after the healing."},
    {kRule, "reported-fallback", "a node that may fall back", "READY-1",
     "This takes the node's word, because the timer runs on its view of the leader."},
    {kRule, "readable-entries", "a damaged segment file", "REPAIR-2",
     "The real recovery says which entries are readable. STORE-2 checks the recovered rows."},
    {kRule, "no-revival", "runs with damage, a fork or a lying sync; new members", "OLD-7",
     "Each can stop a namespace by itself, and no node believes a member without the cluster's "
     "ID."},
    {kRule, "unrecorded-writes", "runs in which programs write", "LIN-4 LIN-5 CONN-*",
     "These checks have to know every write."},
};

constexpr std::string_view kAllBut = "all but ";

}  // namespace

std::span<const Exemption> AllExemptions() { return kExemptions; }

const Exemption& ExemptionOf(Exempt id) { return kExemptions[static_cast<std::size_t>(id)]; }

CheckSet ChecksOf(const Exemption& exemption) {
  const bool is_inverted = exemption.checks.starts_with(kAllBut);
  CheckSet checks;
  for (auto rest = exemption.checks.substr(is_inverted ? kAllBut.size() : 0); !rest.empty();) {
    const std::string_view word = rest.substr(0, rest.find(' '));
    rest.remove_prefix(std::min(rest.size(), word.size() + 1));
    CheckSet named;
    for (std::size_t i = 0; i < kChecks; ++i) {
      const std::string_view id = IdOf(static_cast<Check>(i));
      named[i] = word.ends_with('*') ? id.starts_with(word.substr(0, word.size() - 1)) : id == word;
    }
    REQUIRE(named.any() || word == "progress");
    checks |= named;
  }
  return is_inverted ? ~checks : checks;
}

std::vector<const Exemption*> LimitsNamedIn(std::string_view excuse) {
  std::vector<const Exemption*> named;
  for (const Exemption& one : kExemptions) {
    if (excuse.find(std::string(": ").append(one.name).append(")")) != std::string_view::npos)
      named.push_back(&one);
  }
  return named;
}

std::string_view LossNamedIn(std::string_view excuse) {
  const std::vector<const Exemption*> named = LimitsNamedIn(excuse);
  return !named.empty() && named.front()->kind == kLoss ? named.front()->name : "";
}

void Exemptions::Grant(Exempt id, GroupId group, std::string_view why, std::uint32_t last_era) {
  const Exemption& exemption = ExemptionOf(id);
  granted_.push_back({id, group, last_era, ChecksOf(exemption)});
  if (is_record_void_ || exemption.kind == kRule) return;
  is_record_void_ = exemption.checks.starts_with(kAllBut);
  excuse_.append(excuse_.empty() ? "" : "; ").append(why);
  if (exemption.kind == kFault) return;
  excuse_.append(exemption.kind == kLoss ? " (known loss: " : " (known limit: ");
  excuse_.append(exemption.name).append(")");
}

bool Exemptions::Has(Exempt id, GroupId group, std::uint32_t era) const {
  return std::ranges::any_of(
      granted_, [&](const Granted& one) { return one.id == id && one.Covers(group, era); });
}

bool Exemptions::Suspends(Check check, GroupId group, std::uint32_t era) const {
  return std::ranges::any_of(granted_, [&](const Granted& one) {
    return one.checks.test(static_cast<std::size_t>(check)) && one.Covers(group, era);
  });
}

bool Exemptions::LeavesOut(GroupId group) const {
  return std::ranges::any_of(granted_, [&](const Granted& one) {
    return one.Covers(group, 0) && ExemptionOf(one.id).checks.starts_with("progress");
  });
}

}  // namespace quorate::sim
