#include "sim/check/branches.h"

#include <algorithm>

namespace quorate::sim {
namespace {

constexpr OriginId::rep kNewerBranchOffset = 10'000;

// Null if nobody has created it. The dots come from the nodes under test.
const CreatedEntry* FindCreated(OriginAt dot, const CreatedLogs& logs) {
  const auto log = logs.find(dot.origin);
  if (log == logs.end() || dot.seq == OriginSeq() || dot.seq.value() > log->second.size())
    return nullptr;
  return &log->second[dot.seq.value() - 1];
}

}  // namespace

OriginId Branches::NewerOf(OriginId origin) {
  return OriginId(static_cast<OriginId::rep>(origin.value() + kNewerBranchOffset));
}

OriginId Branches::OriginOf(OriginId resolved) {
  return OriginId(static_cast<OriginId::rep>(resolved.value() % kNewerBranchOffset));
}

void Branches::Add(OriginAt base, CreatedLogs& logs) {
  forks_.emplace(base.origin, Fork{base.seq});
  std::vector<CreatedEntry>& newer = logs[NewerOf(base.origin)] = logs.at(base.origin);
  newer.resize(base.seq.value());
}

bool Branches::IsAfterFork(OriginAt dot) const {
  const auto fork = forks_.find(OriginOf(dot.origin));
  return fork != forks_.end() && dot.seq > fork->second.base;
}

void Branches::Follow(NodeId node, OriginAt dot, Digest chain, const CreatedLogs& logs) {
  const auto fork = forks_.find(dot.origin);
  if (fork == forks_.end()) return;
  const CreatedEntry* const older = FindCreated(dot, logs);
  fork->second.on_newer.erase(node);
  if (IsAfterFork(dot) && (older == nullptr || older->chain != chain))
    fork->second.on_newer.insert(node);
}

OriginAt Branches::OnNewer(OriginAt dot) const {
  return IsAfterFork(dot) ? OriginAt{NewerOf(dot.origin), dot.seq} : dot;
}

VersionVector Branches::OnNewer(const VersionVector& vector, OriginId origin) const {
  if (!IsAfterFork({origin, vector.Of(origin)})) return vector;
  VersionVector resolved = WithSeq(vector, {origin, forks_.at(origin).base});
  resolved.Raise(NewerOf(origin), vector.Of(origin));
  return resolved;
}

OriginAt Branches::Resolve(NodeId node, OriginAt dot) const {
  return IsAfterFork(dot) && forks_.at(dot.origin).on_newer.contains(node) ? OnNewer(dot) : dot;
}

VersionVector Branches::Resolve(NodeId node, const VersionVector& vector) const {
  VersionVector resolved = vector;
  for (const auto& [origin, fork] : forks_) {
    if (fork.on_newer.contains(node)) resolved = OnNewer(resolved, origin);
  }
  return resolved;
}

std::vector<VersionVector> Branches::Resolutions(const VersionVector& vector) const {
  std::vector<VersionVector> all = {vector};
  for (const auto& [origin, fork] : forks_) {
    if (vector.Of(origin) <= fork.base) continue;
    for (std::size_t i = 0, count = all.size(); i < count; ++i)
      all.push_back(OnNewer(all[i], origin));
  }
  return all;
}

VersionVector Branches::Common(const VersionVector& vector) const {
  VersionVector common = vector;
  for (const auto& [origin, fork] : forks_)
    common = WithSeq(common, {origin, std::min(fork.base, vector.Of(origin))});
  return common;
}

bool Branches::Keeps(std::uint32_t era, const VersionVector& vector, OriginAt dot,
                     const CreatedLogs& logs) const {
  if (!IsAfterFork(dot)) return vector.Holds(dot);
  // Compactions and reports name no branch. Past the end of the older one, they mean the newer.
  if (FindCreated(dot, logs) == nullptr) dot.origin = NewerOf(OriginOf(dot.origin));
  const CreatedEntry* const entry = FindCreated(dot, logs);
  if (entry == nullptr) return false;
  if (vector.Holds(dot) || entry->payload.empty()) return true;
  for (const auto& [origin, log] : logs) {
    for (std::size_t i = 0; i < log.size() && i < vector.Of(origin).value(); ++i) {
      if (log[i].is_copy && Repeats(era, log[i].payload, dot, logs)) return true;
    }
  }
  return false;
}

bool Branches::IsCopy(std::uint32_t era, const OriginEntry& entry, const VersionVector& held,
                      const CreatedLogs& logs) const {
  for (const OriginAt& last : held.origins()) {
    if (!IsAfterFork(last)) continue;
    const OriginId origin = OriginOf(last.origin);
    const OriginSeq base = forks_.at(origin).base;
    for (OriginAt dot{last.origin, Next(base)}; dot.seq <= last.seq; dot.seq = Next(dot.seq)) {
      const CreatedEntry* const original = FindCreated(dot, logs);
      if (original == nullptr) break;
      // It may move just past the end of the older branch.
      const Stamp moved(logs.at(origin).back().stamp.value() + dot.seq.value() - base.value());
      if (original->stamp <= entry.stamp && entry.stamp <= std::max(original->stamp, moved) &&
          Repeats(era, entry.payload, dot, logs))
        return true;
    }
  }
  return false;
}

std::optional<OriginAt> Branches::FindUncopied(std::uint32_t era, OriginAt last,
                                               std::span<const CreatedEntry> copies, Stamp floor,
                                               const CreatedLogs& logs) const {
  if (!IsAfterFork(last)) return std::nullopt;
  const OriginSeq base = forks_.at(OriginOf(last.origin)).base;
  for (OriginAt dot{last.origin, Next(base)}; dot.seq <= last.seq; dot.seq = Next(dot.seq)) {
    const CreatedEntry* const original = FindCreated(dot, logs);
    if (original == nullptr) return dot;
    if (original->payload.empty()) continue;
    std::optional<Stamp> earliest;
    for (const CreatedEntry& copy : copies) {
      if (copy.is_copy && copy.stamp > floor && Repeats(era, copy.payload, dot, logs))
        earliest = std::min(earliest.value_or(copy.stamp), copy.stamp);
    }
    if (!earliest) return dot;
    floor = *earliest;
  }
  return std::nullopt;
}

// A refresh of a value of the same branch becomes a put, because that value gets another version.
bool Branches::Repeats(std::uint32_t era, const Payload& copy, OriginAt dot,
                       const CreatedLogs& logs) const {
  const std::vector<CreatedEntry>& log = logs.at(dot.origin);
  const Payload& original = log.at(dot.seq.value() - 1).payload;
  const std::uint64_t base = forks_.at(OriginOf(dot.origin)).base.value();
  const Version last_common{era, base == 0 ? 0 : log[base - 1].stamp.value(),
                            OriginOf(dot.origin).value()};
  EventualWrites copied;
  EventualWrites written;
  if (!DecodeWrites(copy.bytes(), copied) || !DecodeWrites(original.bytes(), written)) return false;
  return std::ranges::equal(copied, written, [&](const EventualWrite& a, const EventualWrite& b) {
    const bool refreshes_own_branch = b.is_refresh &&
                                      b.value_version.origin == last_common.origin &&
                                      b.value_version > last_common;
    if (!refreshes_own_branch) return a == b;
    return !a.is_refresh && a.key == b.key && a.value == b.value && a.expiry_ms == b.expiry_ms;
  });
}

VersionVector WithSeq(const VersionVector& vector, OriginAt at) {
  VersionVector changed;
  changed.Raise(at.origin, at.seq);
  for (const OriginAt& other : vector.origins()) {
    if (other.origin != at.origin) changed.Raise(other.origin, other.seq);
  }
  return changed;
}

}  // namespace quorate::sim
