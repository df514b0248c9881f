#include "sim/check/steps/seal_rules.h"

namespace quorate::sim {
namespace {

constexpr StepRule<Check::kSealRules> kSealRule;
constexpr StepRule<Check::kNoFork> kNoForkRule;

std::size_t CountLaterLogs(const VersionVector& logs, WriterId writer) {
  return static_cast<std::size_t>(std::ranges::count_if(logs.origins(), [&](const OriginAt& at) {
    return at.origin.origin == writer.origin && at.origin > writer;
  }));
}

// A member that lacks a sealed log needs a snapshot.
void CheckAllMembersHold(const GroupStep& step, const OriginEnd& end) {
  const VersionVector& have = step.era->logs().have();
  const auto is_closed = [&](const OriginAt& at) { return CountLaterLogs(have, at.origin) > 0; };
  if (have.SealedEndOf(end.origin) == end.place ||
      std::cmp_greater(std::ranges::count_if(have.origins(), is_closed),
                       step.options().era.max_closed_logs))
    return;
  for (const NodeId member : step.raft.configuration().Members())
    kSealRule(step, step.eras.disks.HoldsOrLost(member, step.era_id(), {end.origin, end.place.seq}),
              "seals origin ", end.origin, ", which n", member, " lacks, although few logs wait");
}

// All entries of a forgotten log count as delivered.
void CheckForgottenLogs(const GroupStep& step, const Release& release) {
  VersionVector sealed = step.eras.history.SealedAt(step.era_id(), step.raft.applied());
  sealed.Join(release.upto);
  for (const NodeId member : step.raft.configuration().Members()) {
    kSealRule(step, member == step.raft.self() || step.replica.IsLinkedWith(member),
              "forgets logs while n", member, " is unreachable");
    const OriginDisk* const disk = step.eras.disks.Find(member);
    if (disk == nullptr || !disk->durable.contains(step.era_id())) continue;
    for (const OriginAt& last : disk->durable.at(step.era_id()).origins())
      kSealRule(step, sealed.Holds(last) || CountLaterLogs(sealed, last.origin) < release.kept_ends,
                "forgets origin ", last.origin, ", of which n", member, " holds more");
  }
}

void CheckSeals(const GroupStep& step, const Release& release) {
  const VersionVector& have = step.era->logs().have();
  if (release.kept_ends > 0) CheckForgottenLogs(step, release);
  for (const OriginEnd& end : release.seals) {
    kSealRule(step, release.upto.Holds({end.origin, end.place.seq}), "seals more of origin ",
              end.origin, " than it releases");
    kSealRule(step, CountLaterLogs(have, end.origin) > 0, "seals the latest log of origin ",
              end.origin);
    CheckAllMembersHold(step, end);
  }
}

}  // namespace

void CheckSealRules(const GroupStep& step) {
  if (step.era == nullptr || !step.eras.history.IsTracked(step.era_id())) return;
  const Era& era = *step.era;
  kNoForkRule(step, era.forks().empty(), "finds that a log has forked");
  kSealRule(
      step,
      era.state().coverage().lost_refresh == Stamp() || step.eras.history.HasRestore(step.era_id()),
      "is going to merge all logs again, although no node was restored");
  // A repair also compacts as far as a peer has, which may have applied more.
  step.Recorded<DropOriginPrefix>([&](const DropOriginPrefix& drop) {
    if (drop.skips || drop.era != era.era()) return;
    kSealRule(
        step,
        step.eras.history.At(step.era_id()).coverage.needed().Holds({drop.origin, drop.upto.seq}),
        "compacts origin ", drop.origin, " up to ", drop.upto.seq, ", which no entry covers");
  });
  step.Emitted<Prepare>([&](const Prepare&) {
    kSealRule(step, era.logs().own().boot != BootId(), "writes to the log of a former boot");
  });
  step.Proposed([&](Index index, const Entry& entry) {
    if (entry.kind != EntryKind::kRelease) return;
    kSealRule(step, Next(step.raft.applied()) >= index,
              "releases entries before it has applied its whole log");
    CheckSeals(step, DecodeRelease(entry.payload.bytes()).value_or(Release()));
  });
}

}  // namespace quorate::sim
