// sim/check/eras/history.h — the eventual eras of all namespaces in a run.
//
// Model: an era is *known* once it has begun, and *tracked* until its namespace is dropped.
//   Queries accept an unknown era unless they say otherwise.
//   The record's vectors are *expanded*: they list every writer instead of naming a seal.
#pragma once
#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "engine/eventual/token.h"
#include "sim/check/eras/recorded_era.h"

namespace quorate::sim {

class EraHistory {
 public:
  // The Raft entry at `at` has begun the era with these rows, and has removed those that expire by
  // `expired_ms`. Requires: no node has acted in the era yet.
  void OnBegun(EraId id, const Configuration& members, Index at, const std::vector<ReplyRow>& rows,
               std::uint64_t expired_ms = 0);
  // A replica applies a `Strip` entry.
  void OnStrip(GroupId group, std::string_view payload);
  // The restored node serves or opens links, and has not noticed the restore yet.
  void OnActedUnaware(NodeId node);
  // The origin logs of this strong era are fallback logs, which are not recorded here.
  void OnFallbackAllowed(EraId id) { with_fallback_.insert(id); }

  // ---- eras
  std::map<EraId, RecordedEra>& all() { return eras_; }
  const std::map<EraId, RecordedEra>& all() const { return eras_; }
  RecordedEra& FindOrAdd(EraId id) { return eras_[id]; }
  // Requires: it is known.
  RecordedEra& At(EraId id) { return eras_.at(id); }
  const RecordedEra& At(EraId id) const { return eras_.at(id); }
  // nullptr: it is not known.
  RecordedEra* Find(EraId id);
  const RecordedEra* Find(EraId id) const;
  // nullptr: the namespace has had no eventual era.
  const EraId* Latest(GroupId group) const;
  bool IsKnown(EraId id) const { return eras_.contains(id); }
  bool IsTracked(EraId id) const { return FindTracked(id) != nullptr; }
  bool WasEverEventual(GroupId group) const { return Latest(group) != nullptr; }
  // Whether the namespace's state at that index is of an eventual era.
  bool IsEventualAt(GroupId group, Index index) const;
  bool HasFallback(EraId id) const { return with_fallback_.contains(id); }
  bool has_any_fallback() const { return !with_fallback_.empty(); }

  // ---- entries. Each pointer is nullptr if the era is not tracked.
  const WritesByKey* WritesOf(EraId id) const;
  // Also nullptr if it has ended.
  const CreatedLogs* LiveLogsOf(EraId id) const;
  // Also nullptr if it has not ended.
  const VersionVector* CutOf(EraId id) const;
  // True of any entry if the namespace was dropped.
  bool WasCreated(EraId id, OriginAt dot, const OriginEntry& entry) const;
  // How many entries of all of the namespace's eras put this value under this key.
  std::size_t CountPuts(GroupId group, const std::string& key, const std::string& value) const;

  // ---- seals
  VersionVector Expand(EraId id, const VersionVector& vector) const;
  VersionVector SealedAt(EraId id, Index index) const;
  // Decodes and expands a token. Returns false if it is malformed.
  bool DecodeToken(GroupId group, std::string_view bytes, Token& token) const;

  // ---- absentees and restored nodes
  bool IsAbsent(NodeId node, EraId id) const;
  bool HasRestore(EraId id) const;
  bool WasRestored(NodeId node, EraId id) const;
  bool HasActedUnaware(NodeId node, EraId id) const;
  // The same for the node that created a log. Its entries can then appear at any time.
  bool IsOfRestoredNode(EraId id, WriterId writer) const;
  bool IsOfUnawareNode(EraId id, WriterId writer) const;

 private:
  const RecordedEra* FindTracked(EraId id) const;

  std::map<EraId, RecordedEra> eras_;
  std::set<EraId> with_fallback_;
};

}  // namespace quorate::sim
