// engine/catalogue_command.h — the commands of the catalogue (catalogue.h), their replies and their limits.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>
#include <variant>
#include "absl/status/statusor.h"
#include "engine/mode/mode.h"

namespace quorate {

inline constexpr std::size_t kMaxPlaceBytes = 300;

struct CreateNamespace {
  std::string name;  // 1..64 bytes of [a-z0-9._-], starting with a letter
  Mode mode = Mode::kStrong;
  friend bool operator==(const CreateNamespace&, const CreateNamespace&) = default;
};
struct DropNamespace {
  GroupId number;
  friend bool operator==(const DropNamespace&, const DropNamespace&) = default;
};
// Somebody comes, somebody goes, or one takes the other's place. Nobody who is to come leaves a hole: he is there before the
// other one goes.
struct ChangeMembers {
  NodeId add;         // 0 = nobody. A member: it is at another place from now on
  std::string place;  // of `add`: where the others reach it, in the words of whoever runs the nodes
  NodeId remove;      // 0 = nobody
  // What only `remove` holds is gone, and nobody waits for it. Else it has to hand over first whatever it took in eventual
  // namespaces.
  bool lost = false;
  friend bool operator==(const ChangeMembers&, const ChangeMembers&) = default;
};
// Cluster time is `offset_ms` ahead of the calendar, and has reached `floor_ms`.
struct SetCalendar {
  std::int64_t offset_ms = 0;  // at most 2^42 either way
  std::uint64_t floor_ms = 0;  // at most 2^42
  friend bool operator==(const SetCalendar&, const SetCalendar&) = default;
};
using RestoreId = Strong<struct RestoreIdTag, std::uint64_t>;  // chosen by the client; not 0
inline constexpr RestoreId kAbandonedRestore{~std::uint64_t{0}};
// Reserves the namespace for this restore. One that does not exist is created strong. If another restore had it, that one
// loses all its namespaces, which stay reserved for kAbandonedRestore.
struct BeginRestore {
  std::string name;
  RestoreId restore;
  friend bool operator==(const BeginRestore&, const BeginRestore&) = default;
};
// Releases all namespaces that are reserved for it. There must be one.
struct EndRestore {
  RestoreId restore;
  friend bool operator==(const EndRestore&, const EndRestore&) = default;
};
// Whether the namespace takes hash writes (kv/txn.h) in eventual mode and fallback, by last writer wins. From cluster version 8.
struct SetLwwHashes {
  GroupId number;
  bool is_on = false;
  friend bool operator==(const SetLwwHashes&, const SetLwwHashes&) = default;
};
using CatalogueCommand = std::variant<CreateNamespace, DropNamespace, ChangeMembers, SetCalendar,
                                      BeginRestore, EndRestore, SetLwwHashes>;

std::string EncodeCatalogueCommand(const CatalogueCommand& command);
absl::StatusOr<CatalogueCommand> DecodeCatalogueCommand(std::string_view bytes);

enum class CatalogueStatus : std::uint8_t {  // stored: do not renumber
  kCreated = 1,
  kExists = 2,  // of the same mode: `number` is the one that lives
  kDropped = 3,
  kNotFound = 4,
  kBadName = 5,
  kOtherMode = 6,     // lives in another mode
  kNotSupported = 7,  // the default namespace is not dropped
  kLimit = 8,         // as many namespaces, or members, as there may be
  kMalformed = 9,
  kForgotten = 10,       // an earlier copy may have been applied; this one was not
  kMembersChanged = 11,  // they are to be so; or were already
  kUsedNumber = 12,      // was a member, and stood for a data directory that has gone
  kNoSuchMember = 13,
  kLastMember = 14,
  kCalendarSet = 15,
  kRestoreEnded = 16,
  kWasReserved = 17,  // and is now for this restore
  kNoSuchRestore = 18,
  kLwwHashesSet = 19,
};
struct CatalogueReply {
  CatalogueStatus status;
  GroupId number;
  friend bool operator==(const CatalogueReply&, const CatalogueReply&) = default;
};
std::string EncodeCatalogueReply(const CatalogueReply& reply);
absl::StatusOr<CatalogueReply> DecodeCatalogueReply(std::string_view bytes);

}  // namespace quorate
