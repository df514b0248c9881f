// engine/version.h — the cluster version.
//
// Model: the catalogue holds the cluster version. It says which entry kinds, messages and stored layouts may be
//   used. Every cluster starts at version 1. Each node announces the highest version that it supports, and the leader
//   of the system group logs a higher version once every member has announced it over its current link.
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
inline constexpr ClusterVersion kClusterVersion1{1};  // release 0.1.0
inline constexpr ClusterVersion kClusterVersion2{2};
inline constexpr ClusterVersion kClusterVersion3{3};  // release 0.2.0
inline constexpr ClusterVersion kClusterVersion4{4};  // release 0.3.0
inline constexpr ClusterVersion kClusterVersion5{5};  // release 0.4.0
inline constexpr ClusterVersion kClusterVersion6{6};  // release 0.5.0
inline constexpr ClusterVersion kClusterVersion7{7};  // release 0.6.0; frozen, like those above
inline constexpr ClusterVersion kClusterVersion8{8};
inline constexpr ClusterVersion kLatestClusterVersion = kClusterVersion8;
inline constexpr ClusterVersion kBaseClusterVersion = kClusterVersion7;

// The version by which a node writes and sends. `supported`: the highest that it may use.
constexpr ClusterVersion VersionInUse(ClusterVersion of_catalogue, ClusterVersion supported) {
  return supported < kBaseClusterVersion || of_catalogue > kBaseClusterVersion
             ? of_catalogue
             : kBaseClusterVersion;
}

// Tells apart clusters that have the same name. A cluster gets one with version 4; 0: none.
using ClusterId = Strong<struct ClusterIdTag, std::uint64_t>;

// The payload of an entry of kind kClusterVersion. Decoding refuses versions that this release does not support.
// Requires: `id` is 0 below version 4.
std::string EncodeClusterVersion(ClusterVersion version, ClusterId id = {});
std::optional<ClusterVersion> DecodeClusterVersion(std::string_view bytes);
// 0 if the payload has none, or is malformed.
ClusterId DecodeClusterId(std::string_view bytes);

}  // namespace quorate
