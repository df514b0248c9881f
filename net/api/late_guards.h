// net/api/late_guards.h — whether a listed write can be put back without overwriting a newer one.
//
// Model: a record's *guard* is the version that its key has as long as nothing was written after the write that the record
//   lost to. The client makes its write conditional on that version, so a replica that lags can only make it refuse.
// Limits: a delete leaves no version, so a key that was absent, and was then written and deleted, matches its guard.
#pragma once
#include <optional>
#include <vector>

#include "net/api/conflicts.h"

namespace quorate::api {

struct GuardedPage {
  Conflicts page;
  // By record. {} stands for an absent key; nullopt: no version is safe to overwrite.
  std::vector<std::optional<Version>> guards;
};

// Shortens the page if its keys have large values.
std::expected<GuardedPage, Error> AddGuards(const NodeContext& node, GroupId group, Conflicts page);

}  // namespace quorate::api
