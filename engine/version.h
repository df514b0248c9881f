// engine/version.h — the cluster version.
//
// Model: the cluster version says which entry kinds, messages and stored layouts may be used. A node always uses at least the
//   base version, that of the previous release, and reads all that lower versions have stored. The catalogue holds the version
//   too, and begins at 1. While it is below the base, a leader of the system group logs a version as its barrier. Each node
//   announces the highest version that it supports, and the leader logs a higher one once every member has announced it over
//   its current link. A new cluster waits only for the founders that are linked.
// Invariants: the cluster version never falls. An announcement counts only for the link session that carried it, so a
//   node that restarts with an older binary is not counted.
// Stored: do not renumber; docs/reference/formats.md lists what each version adds.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "engine/base/strong.h"

namespace quorate {

using ClusterVersion = Strong<struct ClusterVersionTag, std::uint32_t>;
// These select how the catalogue applies old entries.
inline constexpr ClusterVersion kClusterVersion1{1};
inline constexpr ClusterVersion kClusterVersion2{2};
inline constexpr ClusterVersion kClusterVersion4{4};

inline constexpr ClusterVersion kBaseClusterVersion{7};  // release 0.6.0
inline constexpr ClusterVersion kClusterVersion8{8};
inline constexpr ClusterVersion kLatestClusterVersion = kClusterVersion8;

// Tells apart clusters that have the same name. A cluster gets one with version 4; 0: none.
using ClusterId = Strong<struct ClusterIdTag, std::uint64_t>;

// The payload of an entry of kind kClusterVersion. Decoding refuses versions that this release does not support.
// Requires: `id` is 0 below version 4.
std::string EncodeClusterVersion(ClusterVersion version, ClusterId id = {});
std::optional<ClusterVersion> DecodeClusterVersion(std::string_view bytes);
// 0 if the payload has none, or is malformed.
ClusterId DecodeClusterId(std::string_view bytes);

}  // namespace quorate
