// engine/catalogue.h — the state machine of the system group: which namespaces there are, and who the members are to be.
//
// Model: small, kept in memory, applied inside the step, a pure function of the system group's log. A
//   namespace has a number that is never given out again; its name is a label. Every cluster is born with
//   namespace 0, `default`, strong.
// Origins: whose writes are whose in eventual eras. An origin stands for one life of one node's data directory, and
//   is never given again. The members of a new cluster have theirs from the beginning, others from when they are asked in.
//   A node whose disk has lost entries of its origin gets a new one, and the former is *retired*.
// Members: the target membership. Each group's leader applies it to the group (replica/membership_driver.h). A number stands for one
//   data directory: who was a member once, and is none any more, never is one again under it.
//   From cluster version 4 on, adding a node that is still leaving cancels its removal.
// Restores: a namespace that a restore has begun to fill serves no other client until that restore ends.
// Also: the cluster version and ID (version.h), and how cluster time relates to the calendar (cluster_clock.h).
// Invariants: numbers ascend; names of living namespaces are unique; next_number > every number given.
// Exactly once: a command comes with a nonce; a second copy of it is answered as the first was. Else a name that
//   was dropped meanwhile would be created once more by a copy that comes late.
#pragma once
#include <string>
#include <string_view>
#include <vector>

#include <map>
#include <set>
#include "absl/status/statusor.h"
#include "engine/base/payload.h"
#include "engine/catalogue_command.h"
#include "engine/kv/nonce_table.h"
#include "engine/mode/mode.h"
#include "engine/options.h"
#include "engine/raft/configuration.h"
#include "engine/version.h"

namespace quorate {

struct NamespaceInfo {
  std::string name;
  Mode mode = Mode::kStrong;
  Index born;                   // of the entry that created it; 0 = at bootstrap
  Configuration configuration;  // of the system group at that entry: its group begins with it
  friend bool operator==(const NamespaceInfo&, const NamespaceInfo&) = default;
};

struct OriginInfo {
  NodeId node;
  Incarnation incarnation;
  friend bool operator==(const OriginInfo&, const OriginInfo&) = default;
};

struct MemberInfo {
  std::string place;  // "": as the settings of whoever runs the nodes say
  friend bool operator==(const MemberInfo&, const MemberInfo&) = default;
};
using MemberMap = std::map<NodeId, MemberInfo>;

class Catalogue {
 public:
  // As at the bootstrap of a cluster of `members`: namespace 0 only.
  static Catalogue Bootstrap(const Configuration& members);

  // Of a node that was asked in and knows nothing yet. It is sent the cluster's.
  static Catalogue OfNewcomer();

  // Applies the payload of one command entry, unless a copy of it was applied before.
  struct Applied {
    Index took_effect;  // of the first copy
    CatalogueReply reply;
  };
  Applied ApplyEntry(Index index, std::string_view payload, const Configuration& members,
                     const KvLimits& limits);
  // Applies one command. Malformed bytes change nothing and are answered so. `number` of the reply is
  // that of the namespace made, found or meant; 0 where there is none.
  CatalogueReply Apply(Index index, std::string_view command, const Configuration& members,
                       const KvLimits& limits = kDefaultKvLimits);

  // Applies the payload of an entry of kind kClusterVersion.
  void RaiseVersion(std::string_view payload);

  // Applies the payload of an entry of kind kRetireOrigin. No effect unless it names a node's current origin.
  void RetireOrigin(std::string_view payload);

  ClusterVersion version() const { return version_; }
  ClusterId cluster_id() const { return cluster_id_; }
  const SetCalendar& calendar() const { return calendar_; }
  const std::map<GroupId, NamespaceInfo>& namespaces() const { return namespaces_; }
  // Whether the namespace was born and has been dropped. One that this catalogue has not heard of yet is not
  // gone: a boot replays the catalogue while the groups of later entries are already there.
  bool IsGone(GroupId number) const {
    return number < next_number_ && !namespaces_.contains(number);
  }
  // The namespaces that are reserved for a restore.
  const std::map<GroupId, RestoreId>& restores() const { return restores_; }
  bool HasLwwHashes(GroupId number) const { return lww_hashes_.contains(number); }
  const std::map<OriginId, OriginInfo>& origins() const { return origins_; }
  // 0: it was given none, and writes in no eventual namespace.
  OriginId OriginOf(NodeId node, Incarnation incarnation) const;
  bool IsRetired(OriginId origin) const;
  // Who is to be one. Empty: nobody has changed them by this log, and each group has those that its own log says.
  const MemberMap& members() const { return members_; }
  // The entry that changed them last; 0 = none.
  Index members_at() const { return members_at_; }
  // Was put out, and nobody waits for what it holds.
  bool IsLost(NodeId node) const { return Contains(lost_, node); }
  // nullptr: no such name. `number` may be nullptr.
  const NamespaceInfo* Find(std::string_view name, GroupId* number) const;
  // For messages: the name, or the number if there is no such namespace.
  std::string DisplayName(GroupId group) const;

  std::string Encode() const;
  static absl::StatusOr<Catalogue> Decode(std::string_view bytes);
  Digest digest() const { return DigestOf(Encode()); }
  friend bool operator==(const Catalogue&, const Catalogue&) = default;

 private:
  CatalogueReply Create(Index index, CreateNamespace command, const Configuration& members,
                        const KvLimits& limits);
  CatalogueReply Drop(const DropNamespace& command);
  CatalogueReply Change(Index index, ChangeMembers command, const Configuration& members,
                        const KvLimits& limits);
  CatalogueReply Set(const SetCalendar& command);
  CatalogueReply Begin(Index index, const BeginRestore& command, const Configuration& members,
                       const KvLimits& limits);
  CatalogueReply End(const EndRestore& command);
  CatalogueReply Set(const SetLwwHashes& command);
  std::uint8_t format() const;
  bool HasOrigin(NodeId node) const;
  static bool DecodeMembers(Decoder& decoder, Catalogue& catalogue);
  static bool DecodeRestores(Decoder& decoder, Catalogue& catalogue);
  static bool DecodeLwwHashes(Decoder& decoder, Catalogue& catalogue);

  std::map<GroupId, NamespaceInfo> namespaces_;
  std::map<OriginId, OriginInfo> origins_;
  MemberMap members_;
  Index members_at_;
  NodeSet lost_;
  GroupId next_number_{1};
  NonceTable nonces_;
  ClusterVersion version_ = kClusterVersion1;
  ClusterId cluster_id_;
  SetCalendar calendar_;
  std::map<GroupId, RestoreId> restores_;
  std::set<GroupId> lww_hashes_;
};

}  // namespace quorate
