#include "sim/check/steps/seal_rules.h"

namespace quorate::sim {
namespace {

constexpr StepRule<Check::kSealRules> kSealRule;
constexpr StepRule<Check::kNoFork> kNoForkRule;

void CheckSeals(const GroupStep& step, const Release& release) {
  const VersionVector& have = step.era->logs().have();
  for (const OriginEnd& end : release.seals) {
    kSealRule(step, release.upto.Holds({end.origin, end.place.seq}), "seals more of origin ",
              end.origin, " than it releases");
    const auto supersedes = [&](const OriginAt& at) {
      return at.origin.origin == end.origin.origin && at.origin > end.origin;
    };
    kSealRule(step, std::ranges::any_of(have.origins(), supersedes),
              "seals the latest log of origin ", end.origin);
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
  step.Proposed([&](Index, const Entry& entry) {
    const std::string_view bytes = entry.payload.bytes();
    if (entry.kind == EntryKind::kRelease)
      CheckSeals(step, DecodeRelease(bytes).value_or(Release()));
  });
}

}  // namespace quorate::sim
