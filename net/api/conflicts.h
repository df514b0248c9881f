// net/api/conflicts.h — lists the conflicts of a namespace, for every protocol.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

#include "net/api/management.h"

namespace quorate::api {

struct Conflicts {
  ConflictReport report;  // `next` is a cursor
  TxnClock clock;

  // In milliseconds since 1970; 0 for a strong write.
  std::uint64_t TimeOf(const ConflictWrite& write) const;
};

enum class ConflictKinds : std::uint8_t { kAll, kLateOnly };
// `cursor`: empty for the first page, the `next` of a page, or "latest" for the last page.
std::expected<Operation<Conflicts>, Error> ListConflicts(GroupId group, std::string_view cursor,
                                                         ConflictKinds kinds);

}  // namespace quorate::api
