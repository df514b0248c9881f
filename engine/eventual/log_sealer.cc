#include "engine/eventual/log_sealer.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "engine/eventual/era_members.h"

namespace quorate {
namespace {

WriterList SupersededWriters(const VersionVector& have) {
  WriterList writers;
  const auto& listed = have.origins();
  for (std::size_t i = 1; i < listed.size(); ++i) {
    if (listed[i - 1].origin.origin == listed[i].origin.origin)
      writers.push_back(listed[i - 1].origin);
  }
  return writers;
}

// A peer could otherwise bring entries of a writer that the table is about to forget.
bool HoldsAllOfPeers(const EraCore& core) {
  const VersionVector& have = core.logs.have();
  return std::ranges::all_of(core.reports.peers(), [&](const PeerReport& peer) {
    return peer.is_up && peer.has_reported && peer.have.seal() == have.seal() &&
           std::ranges::all_of(SupersededWriters(peer.have), [&](WriterId writer) {
             return peer.have.Of(writer) <= have.Of(writer);
           });
  });
}

}  // namespace

WriterList SealedOnlyHere(const VersionVector& own, const VersionVector& reported) {
  WriterList writers;
  if (own.seal() != reported.seal()) return writers;
  for (const OriginAt& at : reported.origins()) {
    if (at.seq == own.SealedEndOf(at.origin).seq && at.seq == own.Of(at.origin))
      writers.push_back(at.origin);
  }
  return writers;
}

std::optional<Release> PlanSeal(const EraContext& context, const EraCore& core) {
  const VersionVector& have = core.logs.have();
  const WriterList superseded = SupersededWriters(have);
  const std::size_t max_ends = context.options.max_sealed_ends;
  const bool is_table_full = have.sealed() && have.sealed()->ends.max_writers() > max_ends;
  if (!core.state.MayServe() || core.fence.phase() != SwitchFence::Phase::kOpen)
    return std::nullopt;
  for (const PeerReport& peer : core.reports.peers()) {
    if (peer.unsealed.empty()) continue;
    const OriginEnd end{peer.unsealed.front(), have.SealedEndOf(peer.unsealed.front())};
    Release again{.era = core.era, .upto = {}, .covers = true};
    again.upto.Raise(end.origin, end.place.seq);
    again.seals.push_back(end);
    return again;
  }
  if (superseded.empty() && !is_table_full) return std::nullopt;

  std::optional<VersionVector> majority;
  if (superseded.size() > context.options.max_closed_logs)
    majority = HeldByOneMajority(context, core);
  const WriterList current = CurrentWriters(context, core);
  Release release{.era = core.era, .upto = {}, .covers = true};
  for (const WriterId writer : superseded) {
    const OriginLog& log = core.logs.at(writer);
    const OriginAt end{writer, log.last().seq};
    if (log.merged() != end.seq || Contains(current, writer) || core.forks.Has(writer)) continue;
    const bool is_everywhere = std::ranges::all_of(
        core.reports.peers(),
        [&](const PeerReport& peer) { return peer.have.Of(writer) == end.seq; });
    if (majority ? !majority->Holds(end) : !is_everywhere) continue;
    SOMETIMES(!is_everywhere, "era.sealed_by_majority");
    release.upto.Raise(writer, end.seq);
    release.seals.push_back({writer, log.last()});
  }
  if (is_table_full && release.seals.size() == superseded.size() && HoldsAllOfPeers(core))
    release.kept_ends = max_ends;
  if (!release.changes_table()) return std::nullopt;
  return release;
}

bool HasTooManyOwnLogs(const EraOptions& options, const LogSet& logs) {
  const auto& listed = logs.have().origins();
  if (listed.size() < options.max_own_logs || logs.own_log().last().seq != OriginSeq())
    return false;
  const auto is_own = [&](const OriginAt& at) { return at.origin.origin == logs.own().origin; };
  return std::cmp_greater_equal(std::ranges::count_if(listed, is_own), options.max_own_logs);
}

}  // namespace quorate
