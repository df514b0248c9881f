#include "sim/history/catalogue_model.h"

#include <algorithm>

#include "engine/base/check.h"
#include "engine/base/match.h"
#include "engine/kv/envelope.h"

namespace quorate::sim {
namespace {

constexpr std::size_t kLongestName = 64;

bool MayBeNamed(const std::string& name) {
  constexpr std::string_view kLetters = "abcdefghijklmnopqrstuvwxyz";
  constexpr std::string_view kAll = "abcdefghijklmnopqrstuvwxyz0123456789._-";
  return !name.empty() && name.size() <= kLongestName &&
         kLetters.find(name.front()) != std::string_view::npos &&
         name.find_first_not_of(kAll) == std::string::npos;
}

}  // namespace

CatalogueModel::CatalogueModel(const KvLimits& limits, const NodeSet& members)
    : limits_(limits),
      window_(std::max<std::uint64_t>(limits.nonce_window, 1)),
      configured_(members),
      staying_(members),
      ever_(members) {
  namespaces_.push_back({.number = kDefaultNamespace, .name = "default", .born = Index(0)});
}

const CatalogueEffect& CatalogueModel::Apply(Index index, const Entry& entry) {
  REQUIRE(index == Next(applied()));
  CatalogueEffect effect;
  switch (entry.kind) {
    case EntryKind::kConfiguration:
      if (const auto now = DecodeConfiguration(entry.payload.bytes()); now.ok()) {
        configured_ = now->Members();
        staying_ = now->incoming;
        for (const NodeId learner : now->learners) Insert(staying_, learner);
      }
      break;
    case EntryKind::kBarrier:
    case EntryKind::kOpenSession:
    case EntryKind::kCollect:
    case EntryKind::kSwitchMode:
    case EntryKind::kSwitchStep:
    case EntryKind::kExpire:
    case EntryKind::kSetQuota:
    case EntryKind::kRelease:
    case EntryKind::kStrip:
    case EntryKind::kSizedCommand:
    case EntryKind::kRestartHistory:
    case EntryKind::kRetireOrigin:
    case EntryKind::kLate:
      break;
    case EntryKind::kClusterVersion:
      version_ = std::max(version_, DecodeClusterVersion(entry.payload.bytes()).value_or(version_));
      break;
    case EntryKind::kCommand:
      effect = Decide(index, entry.payload.bytes());
      break;
  }
  effects_.push_back(std::move(effect));
  return effects_.back();
}

const CatalogueEffect* CatalogueModel::At(Index index) const {
  if (index == Index() || index > applied()) return nullptr;
  return &effects_[static_cast<std::size_t>(index.value() - 1)];
}

CatalogueEffect CatalogueModel::Decide(Index index, std::string_view payload) {
  CatalogueEffect effect;
  effect.kind = CatalogueEffect::Kind::kApplied;
  effect.took_effect = index;
  effect.payload = payload;
  Nonce nonce;
  std::string_view command;
  if (!DecodeNonce(payload, nonce, command)) {
    effect.reply = CatalogueReply{CatalogueStatus::kMalformed, GroupId(0)};
    return effect;
  }
  effect.command = command;
  const std::pair life(nonce.incarnation, nonce.boot);
  const auto known = askers_.find(nonce.node);
  if (known != askers_.end() && life <= known->second.life) {
    const std::map<SessionSeq, Index>& done = known->second.done;
    const bool former = life < known->second.life;
    if (former || nonce.seq.value() + window_ <= done.rbegin()->first.value()) {
      effect.kind = CatalogueEffect::Kind::kForgotten;
      effect.reply = CatalogueReply{CatalogueStatus::kForgotten, GroupId(0)};
      return effect;
    }
    if (const auto first = done.find(nonce.seq); first != done.end()) {
      effect.kind = CatalogueEffect::Kind::kRetried;
      effect.took_effect = first->second;
      effect.reply = At(first->second)->reply;
      return effect;
    }
  }
  effect.reply = Execute(index, command);
  Asker& asker = askers_[nonce.node];
  if (asker.life != life) asker = {life, {}};
  asker.done[nonce.seq] = index;
  const std::uint64_t highest = asker.done.rbegin()->first.value();
  while (asker.done.begin()->first.value() + window_ <= highest)
    asker.done.erase(asker.done.begin());
  asker.last_used = index;
  if (askers_.size() > limits_.max_nonce_nodes)
    askers_.erase(std::ranges::min_element(askers_, {},
                                           [](const auto& one) { return one.second.last_used; }));
  return effect;
}

CatalogueReply CatalogueModel::Execute(Index index, std::string_view command) {
  const absl::StatusOr<CatalogueCommand> decoded = DecodeCatalogueCommand(command);
  if (!decoded.ok()) return {CatalogueStatus::kMalformed, GroupId(0)};
  return std::visit(
      Match{[&](const CreateNamespace& create) { return Create(index, create); },
            [&](const DropNamespace& drop) { return Drop(index, drop); },
            [&](const ChangeMembers& change) { return Change(index, change); },
            [&](const SetCalendar& calendar) -> CatalogueReply {
              offsets_[index] = Milliseconds(calendar.offset_ms);
              return {CatalogueStatus::kCalendarSet, GroupId(0)};
            },
            [&](const SetLwwHashes& set) -> CatalogueReply {
              if (version_ < kClusterVersion8) return {CatalogueStatus::kMalformed, GroupId(0)};
              const bool lives =
                  std::ranges::contains(LivingAt(index), set.number, &Namespace::number);
              return {lives ? CatalogueStatus::kLwwHashesSet : CatalogueStatus::kNotFound,
                      set.number};
            },
            [](const BeginRestore&) -> CatalogueReply { UNREACHABLE("no scenario restores"); },
            [](const EndRestore&) -> CatalogueReply { UNREACHABLE("no scenario restores"); }},
      *decoded);
}

CatalogueReply CatalogueModel::Create(Index index, const CreateNamespace& create) {
  if (!MayBeNamed(create.name)) return {CatalogueStatus::kBadName, GroupId(0)};
  for (const Namespace& one : namespaces_) {
    if (one.dropped || one.name != create.name) continue;
    return {create.mode == one.mode ? CatalogueStatus::kExists : CatalogueStatus::kOtherMode,
            one.number};
  }
  const auto living =
      std::ranges::count_if(namespaces_, [](const Namespace& one) { return !one.dropped; });
  if (std::cmp_greater_equal(living, limits_.max_namespaces))
    return {CatalogueStatus::kLimit, GroupId(0)};
  const GroupId number = Next(namespaces_.back().number);
  namespaces_.push_back(
      {.number = number, .name = create.name, .born = index, .mode = create.mode});
  return {CatalogueStatus::kCreated, number};
}

CatalogueReply CatalogueModel::Drop(Index index, const DropNamespace& drop) {
  if (drop.number == kDefaultNamespace) return {CatalogueStatus::kNotSupported, drop.number};
  for (Namespace& one : namespaces_) {
    if (one.number != drop.number || one.dropped) continue;
    one.dropped = index;
    return {CatalogueStatus::kDropped, drop.number};
  }
  return {CatalogueStatus::kNotFound, drop.number};
}

CatalogueReply CatalogueModel::Change(Index index, const ChangeMembers& change) {
  const auto reply = [](CatalogueStatus status) { return CatalogueReply{status, GroupId(0)}; };
  const bool nobody_comes = change.add == NodeId();
  const bool nobody_goes = change.remove == NodeId();
  if ((nobody_comes && nobody_goes) || (!nobody_comes && change.add == change.remove) ||
      (nobody_goes && change.lost) || (!nobody_comes && change.place.size() > kMaxPlaceBytes))
    return reply(CatalogueStatus::kMalformed);
  Members wanted = MembersAt(index);
  if (wanted.empty()) {
    for (const NodeId node : configured_) wanted.emplace(node, "");
  }
  if (!nobody_goes && wanted.erase(change.remove) == 0) {
    const bool takes_a_place = !nobody_comes && !wanted.contains(change.add);
    if (takes_a_place || !Contains(ever_, change.remove))
      return reply(CatalogueStatus::kNoSuchMember);
  }
  if (!nobody_comes) {
    const bool there = wanted.contains(change.add);
    const bool may_return = Contains(staying_, change.add) && !Contains(lost_, change.add);
    if (!there && Contains(ever_, change.add) && !may_return)
      return reply(CatalogueStatus::kUsedNumber);
    if (!there && wanted.size() >= limits_.max_members) return reply(CatalogueStatus::kLimit);
    wanted[change.add] = change.place;
    Insert(ever_, change.add);
  }
  if (wanted.empty()) return reply(CatalogueStatus::kLastMember);
  if (change.lost) Insert(lost_, change.remove);
  members_[index] = std::move(wanted);
  return reply(CatalogueStatus::kMembersChanged);
}

std::vector<CatalogueModel::Namespace> CatalogueModel::LivingAt(Index at) const {
  std::vector<Namespace> living;
  for (const Namespace& one : namespaces_) {
    if (one.born <= at && (!one.dropped || *one.dropped > at)) living.push_back(one);
  }
  return living;
}

bool CatalogueModel::IsGone(GroupId number, Index at) const {
  return std::any_of(namespaces_.begin(), namespaces_.end(), [&](const Namespace& one) {
    return one.number == number && one.dropped && *one.dropped <= at;
  });
}

std::vector<Index> CatalogueModel::Remembered() const {
  std::vector<Index> indexes;
  for (const auto& [node, asker] : askers_) {
    for (const auto& [seq, index] : asker.done) indexes.push_back(index);
  }
  std::sort(indexes.begin(), indexes.end());
  return indexes;
}

}  // namespace quorate::sim
