#include "sim/check/exemptions.h"

#include <algorithm>

#include "engine/base/check.h"

namespace quorate::sim {
namespace {

using enum Exemption::Kind;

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
    {kLoss, "unheard-copy", "cluster", kOldClusterChecks,
     "The first peer that a restored node met had not heard it since the copy."},
    {kLoss, "most-disks-old", "cluster", kOldClusterChecks,
     "Most voters of a group, or its only one, had old disks at once."},
    {kLoss, "damaged-last-record", "cluster", kClusterChecks,
     "The last synced record of a log was damaged, which looks like a torn write."},
    {kLoss, "forgotten-era", "the writes of a restored node", "none",
     "It wrote in an era that had ended so long ago that the namespace keeps no cut of it."},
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
     "A lying sync, or an image that is beyond repair or older than cluster version 7, lost "
     "synced data."},
    {kFault, "wrong-row-everywhere", "cluster", kClusterChecks,
     "An era ends after snapshots or a change of TTL have given every member a row that a fault "
     "changed without a "
     "trace."},
    {kRule, "restored-node", "the entries of a node, in the eras in which it was restored",
     "SW-3 SW-17 STEP-5 MEMBER-3",
     "It has forgotten its promises and its fence, and perhaps its removal. SW-16 and LATE-3 check "
     "the rows and the verdicts that follow."},
    {kRule, "only-copy", "eventual writes that a lost or restored disk held", "SW-7 MEMBER-3",
     "A write has only the copies that its client asked for. A quorum write may become late."},
    {kRule, "resubmitted-write", "late writes after a restore or log damage", "LATE-1",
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
    {kRule, "pending-seal", "sealed logs, until a node and the member have applied the seal",
     "LAG-1", "A report leaves out sealed logs, and only the same seal says which those are."},
    {kRule, "readable-entries", "a damaged segment file", "REPAIR-2",
     "The real recovery says which entries are readable. STORE-2 checks the recovered rows."},
    {kRule, "no-revival",
     "runs with damage or a lying sync; new members; a restored sole voter; a recovery after a "
     "split",
     "OLD-7",
     "Each can stop a namespace by itself, no node believes a member without the cluster's "
     "ID, no peer can vouch for a sole voter, a voter on a lost branch helps no recovery, and two "
     "branches that have compacted cannot merge."},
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
    REQUIRE(named.any() || word == "progress" || word == "none");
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

void Exemptions::Grant(Exempt id, GroupId group, std::string_view why) {
  const Exemption& exemption = ExemptionOf(id);
  const CheckSet checks = ChecksOf(exemption);
  REQUIRE(group == kEveryGroup || checks.none());
  granted_.push_back({id, group});
  suspended_ |= checks;
  if (is_record_void_ || exemption.kind == kRule) return;
  is_record_void_ = exemption.checks.starts_with(kAllBut);
  excuse_.append(excuse_.empty() ? "" : "; ").append(why);
  if (exemption.kind == kFault) return;
  excuse_.append(exemption.kind == kLoss ? " (known loss: " : " (known limit: ");
  excuse_.append(exemption.name).append(")");
}

bool Exemptions::Has(Exempt id, GroupId group) const {
  return std::ranges::any_of(granted_,
                             [&](const Granted& one) { return one.id == id && one.Covers(group); });
}

bool Exemptions::LeavesOut(GroupId group) const {
  return std::ranges::any_of(granted_, [&](const Granted& one) {
    return one.Covers(group) && ExemptionOf(one.id).checks.starts_with("progress");
  });
}

}  // namespace quorate::sim
