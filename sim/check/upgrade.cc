#include "sim/check/upgrade.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "engine/kv/envelope.h"
#include "engine/kv/expire.h"
#include "engine/kv/v1/command_view.h"
#include "engine/late/entry.h"
#include "sim/history/reference_txn.h"

namespace quorate::sim {
namespace {

// What release 0.1.0 can decode.
bool IsKnownToVersion1(EntryKind kind) { return static_cast<int>(kind) <= 10; }

bool ReportsFullDisk(const Message& message) {
  const auto has_flag = [](const auto* beat) {
    return beat != nullptr && std::any_of(beat->items.begin(), beat->items.end(),
                                          [](const auto& item) { return item.lacks_space; });
  };
  return has_flag(std::get_if<Heartbeat>(&message)) ||
         has_flag(std::get_if<HeartbeatReply>(&message));
}

bool SpeaksOfRecovery(const Message& message) {
  if (const auto* const beat = std::get_if<Heartbeat>(&message))
    return std::ranges::any_of(beat->items, &HeartbeatItem::ends_recovery);
  if (const auto* const reply = std::get_if<HeartbeatReply>(&message))
    return std::ranges::any_of(reply->items, &HeartbeatReplyItem::is_recovering);
  const auto has_flag = [](const auto* reply) { return reply != nullptr && reply->is_recovering; };
  return has_flag(std::get_if<VoteReply>(&message)) ||
         has_flag(std::get_if<AppendReply>(&message)) ||
         has_flag(std::get_if<SnapshotReply>(&message));
}

bool SaysItWaits(const Message& message) {
  if (const auto* const reply = std::get_if<HeartbeatReply>(&message))
    return std::ranges::any_of(reply->items, &HeartbeatReplyItem::is_waiting);
  const auto has_flag = [](const auto* reply) { return reply != nullptr && reply->is_waiting; };
  return has_flag(std::get_if<VoteReply>(&message)) ||
         has_flag(std::get_if<AppendReply>(&message)) ||
         has_flag(std::get_if<SnapshotReply>(&message));
}

bool ListsSeenWrites(const OriginEntry& entry) {
  EventualWrites writes;
  return DecodeWrites(entry.payload.bytes(), writes) &&
         std::ranges::any_of(writes,
                             [](const EventualWrite& write) { return !write.seen.empty(); });
}

bool StartsSpans(const Txn& txn) {
  const history::Steps* const steps = HistoryRequestOf(txn);
  return steps != nullptr && std::ranges::any_of(*steps, [](const history::Step& step) {
           return std::holds_alternative<history::StartSpans>(step);
         });
}

}  // namespace

void UpgradeCheck::OnBoot(NodeId node, BootNumber boot, ClusterVersion supported) {
  supported_[{node, boot}] = supported;
  if (supported >= kClusterVersion7) committed_ = std::max(committed_, kClusterVersion7);
  links_[node] = {{node, boot}};
}

void UpgradeCheck::OnStep(const Replica& replica, const Input& input, const Effects& effects,
                          ClusterVersion committed) {
  committed_ = std::max(committed_, committed);
  if (const auto* up = std::get_if<LinkUp>(&input)) links_[replica.self()][up->peer] = up->boot;
  if (const auto* down = std::get_if<LinkDown>(&input)) links_[replica.self()].erase(down->peer);
  for (const Effect& effect : effects) {
    if (const auto* persist = std::get_if<Persist>(&effect)) {
      for (const LogRecord& record : persist->records) CheckRecord(replica, record);
    }
    const auto* send = std::get_if<Send>(&effect);
    if (send != nullptr && ReportsFullDisk(send->message.message))
      ExpectRaised(replica, kClusterVersion3, "disk space flag");
    if (send != nullptr && (std::holds_alternative<DiskNotice>(send->message.message) ||
                            std::holds_alternative<RepairRequest>(send->message.message) ||
                            std::holds_alternative<OriginRequest>(send->message.message) ||
                            std::holds_alternative<RemovalNotice>(send->message.message)))
      ExpectRaised(replica, kClusterVersion4, NameOf(send->message.message));
    if (send != nullptr && std::holds_alternative<RowsRequest>(send->message.message))
      ExpectRaised(replica, kClusterVersion5, "RowsRequest");
    if (send != nullptr && std::holds_alternative<ConflictsRequest>(send->message.message))
      ExpectRaised(replica, kClusterVersion6, "ConflictsRequest");
    if (send != nullptr && SpeaksOfRecovery(send->message.message))
      ExpectRaised(replica, kClusterVersion7, "recovery flag");
    if (send != nullptr && SaysItWaits(send->message.message))
      ExpectRaised(replica, kClusterVersion8, "waiting flag");
    const auto* forward = send == nullptr ? nullptr : std::get_if<Forward>(&send->message.message);
    if (forward == nullptr) continue;
    for (const ForwardedRequest& request : forward->requests)
      CheckEntry(replica, send->message.group, {Term(), request.kind, request.payload});
  }
}

void UpgradeCheck::OnBatchLeft(const Replica& replica, const BatchFrame& batch) {
  if (batch.synced != PersistSeq()) ExpectRaised(replica, kClusterVersion7, "counted batch");
}

void UpgradeCheck::CheckRecord(const Replica& replica, const LogRecord& record) {
  if (std::holds_alternative<SetTimeFloor>(record))
    ExpectRaised(replica, kClusterVersion2, "time floor");
  if (std::holds_alternative<SetPastBoots>(record))
    ExpectRaised(replica, kClusterVersion7, "count of writes");
  const auto* const hard = std::get_if<SetHardState>(&record);
  if (hard != nullptr && hard->state.is_recovering)
    ExpectRaised(replica, kClusterVersion7, "recovery flag");
  const auto* const origin = std::get_if<AppendOrigin>(&record);
  if (origin != nullptr && committed_ < kClusterVersion6 &&
      std::ranges::any_of(origin->entries, ListsSeenWrites))
    ExpectRaised(replica, kClusterVersion6, "list of seen writes");
  const auto* append = std::get_if<AppendEntries>(&record);
  if (append == nullptr) return;
  for (const Entry& entry : append->entries) {
    const bool is_first = append->first == Index(1) && &entry == &append->entries.front();
    if (entry.kind != EntryKind::kClusterVersion) {
      CheckEntry(replica, append->group, entry);
      continue;
    }
    const ClusterVersion version =
        DecodeClusterVersion(entry.payload.bytes()).value_or(kLatestClusterVersion);
    if (proposed_.emplace(entry.term, version).second && version > committed_)
      CheckProposal(replica, version, is_first ? Absentees::kExcused : Absentees::kNeeded);
  }
}

void UpgradeCheck::CheckEntry(const Replica& replica, GroupId group, const Entry& entry) {
  if (!IsKnownToVersion1(entry.kind)) ExpectRaised(replica, kClusterVersion2, NameOf(entry.kind));
  if (entry.kind == EntryKind::kRestartHistory && entry.payload.size() > 8)
    ExpectRaised(replica, kClusterVersion8, "restart of the versions");
  if (entry.kind == EntryKind::kStrip ||
      (entry.kind == EntryKind::kCollect &&
       DecodeCollect(entry.payload.bytes()).value_or(Collect()).stores_horizon))
    ExpectRaised(replica, kClusterVersion6, NameOf(entry.kind));
  const bool is_command =
      entry.kind == EntryKind::kCommand || entry.kind == EntryKind::kSizedCommand;
  if (entry.kind == EntryKind::kExpire &&
      DecodeExpire(entry.payload.bytes()).value_or(Expire()).has_expiry_markers)
    ExpectRaised(replica, kClusterVersion7, "expiry with markers of its own");
  if (entry.kind == EntryKind::kLate && committed_ < kClusterVersion7) {
    const std::optional<LateEntry> late = DecodeLateEntry(entry.payload.bytes());
    if (late && std::holds_alternative<LateWrites>(*late) &&
        std::get<LateWrites>(*late).is_version7)
      ExpectRaised(replica, kClusterVersion7, "page of late writes");
  }
  Envelope envelope;
  if (group != kSystemGroup && is_command && DecodeEnvelope(entry, envelope) &&
      TxnBatchOf(envelope.command)) {
    if (envelope.submitter) ExpectRaised(replica, kClusterVersion7, "command with its submitter");
    ExpectRaised(replica, kClusterVersion3, "transaction");
    TxnBatch batch;
    const auto is_new = [](const Txn& txn) { return ShapeOf(txn).needs_version4; };
    if (committed_ < kClusterVersion5 && DecodeTxnBatch(envelope.command.substr(1), batch)) {
      if (std::ranges::any_of(batch.txns, is_new))
        ExpectRaised(replica, kClusterVersion4, "new kind of operation");
      if (std::ranges::any_of(batch.txns, StartsSpans))
        ExpectRaised(replica, kClusterVersion5, "history with spans");
    }
  }
  Nonce nonce;
  std::string_view tag;
  if (entry.kind == EntryKind::kOpenSession && DecodeNonce(entry.payload.bytes(), nonce, tag) &&
      !tag.empty())
    ExpectRaised(replica, kClusterVersion3, "tagged session opening");
}

void UpgradeCheck::CheckProposal(const Replica& replica, ClusterVersion proposed,
                                 Absentees absentees) {
  const std::map<NodeId, BootNumber>& links = links_[replica.self()];
  const NodeSet members = replica.group(kSystemGroup)->configuration().Members();
  const auto linked = std::ranges::count_if(members, [&](NodeId m) { return links.contains(m); });
  const bool excuses = absentees == Absentees::kExcused && 2 * linked > std::ssize(members);
  for (const NodeId member : members) {
    const auto link = links.find(member);
    const bool supports =
        link == links.end() ? excuses : supported_[{member, link->second}] >= proposed;
    verdicts_.Expect(Check::kVersionIsSupported, supports, [&] {
      return absl::StrCat("n", replica.self().value(), " logs cluster version ", proposed.value(),
                          ", but n", member.value(), " is unreachable or does not support it");
    });
  }
}

void UpgradeCheck::ExpectRaised(const Replica& replica, ClusterVersion needed, const char* what) {
  verdicts_.Expect(Check::kVersionComesFirst, committed_ >= needed, [&] {
    return absl::StrCat("n", replica.self().value(), " uses a ", what, " before cluster version ",
                        needed.value(), " is committed");
  });
}

}  // namespace quorate::sim
