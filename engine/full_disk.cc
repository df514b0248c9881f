#include "engine/full_disk.h"

#include <algorithm>
#include <variant>

#include "engine/catalogue.h"
#include "engine/history/request.h"
#include "engine/kv/envelope.h"
#include "engine/kv/txn.h"
#include "engine/kv/v1/command.h"
#include "engine/late/entry.h"

namespace quorate {
namespace {

bool HasNoValue(const EventualWrites& writes) {
  return std::none_of(writes.begin(), writes.end(),
                      [](const auto& write) { return write.value.has_value(); });
}

bool DropsNamespace(std::string_view payload) {
  Nonce nonce;
  std::string_view bytes;
  if (!DecodeNonce(payload, nonce, bytes)) return false;
  const absl::StatusOr<CatalogueCommand> command = DecodeCatalogueCommand(bytes);
  return command.ok() && std::holds_alternative<DropNamespace>(*command);
}

bool HasNoLateValue(std::string_view payload) {
  const std::optional<LateEntry> entry = DecodeLateEntry(payload);
  const auto* const late = entry ? std::get_if<LateWrites>(&*entry) : nullptr;
  return late == nullptr || std::ranges::all_of(late->entries, [](const OriginEntry& one) {
           return IsAllowedOnFullDisk(one);
         });
}

}  // namespace

bool OnlyDeletes(const Txn& txn) {
  if (const auto* const request = HistoryRequestOf(txn)) return history::OnlyFrees(*request);
  bool deletes = false;
  const auto stores_nothing = [&deletes](const TxnOp& op) {
    if (std::holds_alternative<DeleteOp>(op) || std::holds_alternative<DeleteRangeOp>(op)) {
      deletes = true;
      return true;
    }
    return std::visit([]<class Op>(const Op&) { return Op::kClass == OpClass::kRead; }, op);
  };
  return std::all_of(txn.then.begin(), txn.then.end(), stores_nothing) &&
         std::all_of(txn.otherwise.begin(), txn.otherwise.end(), stores_nothing) && deletes;
}

bool CommandOnlyDeletes(std::string_view command) {
  const std::optional<std::string_view> encoded = TxnBatchOf(command);
  if (!encoded) return v1::OnlyDeletes(command);
  TxnBatch batch;
  return DecodeTxnBatch(*encoded, batch) && std::ranges::all_of(batch.txns, OnlyDeletes);
}

bool IsAllowedOnFullDisk(GroupId group, const Entry& entry) {
  switch (entry.kind) {
    case EntryKind::kBarrier:
    case EntryKind::kClusterVersion:  // it may be a barrier
    case EntryKind::kConfiguration:
    case EntryKind::kSwitchStep:
    case EntryKind::kRelease:
    case EntryKind::kStrip:
    case EntryKind::kCollect:
    case EntryKind::kExpire:
    case EntryKind::kRestartHistory:
    case EntryKind::kRetireOrigin:
    case EntryKind::kOpenSession:  // a delete needs one
      return true;
    case EntryKind::kLate:
      return HasNoLateValue(entry.payload.bytes());
    case EntryKind::kSwitchMode:
    case EntryKind::kSetQuota:
      return false;
    case EntryKind::kCommand:
    case EntryKind::kSizedCommand:
      break;
  }
  if (group == kSystemGroup) return DropsNamespace(entry.payload.bytes());
  Envelope envelope;
  return DecodeEnvelope(entry, envelope) && CommandOnlyDeletes(envelope.command);
}

bool IsAllowedOnFullDisk(const OriginEntry& entry) {
  EventualWrites writes;
  return DecodeWrites(entry.payload.bytes(), writes) && HasNoValue(writes);
}

}  // namespace quorate
