#include "storage/recovery/verify.h"

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "engine/kv/state_machine.h"
#include "engine/rows/scan.h"

namespace quorate {

// Reads the state as if to send it as a snapshot, which verifies it.
absl::Status VerifyState(const MapStore& map, const MapSpace& space) {
  const absl::StatusOr<std::unique_ptr<MapReader>> pinned = map.Pin(space);
  if (!pinned.ok()) return pinned.status();
  for (StateMachine::Chunk chunk; !chunk.last;) {
    absl::StatusOr<StateMachine::Chunk> next =
        StateMachine::ReadChunk(**pinned, chunk.next, kScanPage.bytes);
    if (!next.ok()) return next.status();
    chunk = *std::move(next);
  }
  // Values that lost a conflict are not part of a snapshot and have only their checksums.
  return ScanRows(map, space, {Table::kLost, {}, std::nullopt, kScanPage},
                  [](const MapRow& /*row*/) { return ScanStep::kGoOn; });
}

absl::Status VerifyStates(const MapStore& map, const Recovered& node) {
  for (const RecoveredGroup& group : node.groups) {
    if (group.group == kSystemGroup) continue;
    const absl::Status status = VerifyState(map, {group.group, group.start.generation});
    if (!status.ok()) {
      return {status.code(),
              absl::StrCat("namespace ", group.group.value(), ": ", status.message())};
    }
  }
  return absl::OkStatus();
}

}  // namespace quorate
