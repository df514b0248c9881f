#include "engine/service/seen_tokens.h"

#include <utility>

#include "engine/service/fallback_gate.h"

namespace quorate::service {
namespace {

std::uint32_t EraOfToken(const Payload& token) {
  Token decoded;
  return Decode(token.bytes(), decoded) ? decoded.era : 0;
}

}  // namespace

void SeenTokens::Add(const Replica& replica, GroupId group, const Payload& token) {
  Seen& seen = groups_[group];
  if (NamesLateWrites(replica, group, seen.latest) && EraOfToken(token) > EraOfToken(seen.latest)) {
    std::erase_if(seen.replaced, [&](const Payload& earlier) {
      return !NamesLateWrites(replica, group, earlier);
    });
    seen.replaced.push_back(seen.latest);
  }
  seen.latest = MergeTokens(seen.latest, token, &replica, group);
}

Payload SeenTokens::LatestOf(GroupId group) const {
  const auto found = groups_.find(group);
  return found == groups_.end() ? Payload() : found->second.latest;
}

std::vector<Payload> SeenTokens::ReplacedOf(GroupId group) const {
  const auto found = groups_.find(group);
  return found == groups_.end() ? std::vector<Payload>() : found->second.replaced;
}

// A connection's token names no fallback write of another node.
Payload SeenTokens::ToAwait(const Replica& replica, const Scope& scope) const {
  Payload token = LatestOf(scope.group);
  Token decoded;
  if (token.empty() || scope.required_mode ||
      replica.fallback().StatusOf(scope.group).phase != FallbackPhase::kDraining ||
      !Decode(token.bytes(), decoded))
    return token;
  const ModeState& mode = replica.group(scope.group)->mode();
  if (mode.mode != Mode::kStrong || decoded.era != mode.era) return token;
  Token of_log{decoded.era, {}};
  of_log.seen.Raise(kLogOrigin, decoded.seen.Of(kLogOrigin));
  return Payload(Encode(of_log));
}

Payload SeenTokens::ToAwaitIfStrong(const Replica& replica, const Scope& scope) const {
  for (Payload& earlier : ReplacedOf(scope.group)) {
    if (NamesLateWrites(replica, scope.group, earlier)) return std::move(earlier);
  }
  return ToAwait(replica, scope);
}

}  // namespace quorate::service
