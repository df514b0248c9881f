#include "sim/check/upgrade.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "engine/kv/envelope.h"
#include "engine/kv/txn.h"

namespace quorate::sim {
namespace {

bool SaysItWaits(const Message& message) {
  if (const auto* const reply = std::get_if<HeartbeatReply>(&message))
    return std::ranges::any_of(reply->items, &HeartbeatReplyItem::is_waiting);
  const auto has_flag = [](const auto* reply) { return reply != nullptr && reply->is_waiting; };
  return has_flag(std::get_if<VoteReply>(&message)) ||
         has_flag(std::get_if<AppendReply>(&message)) ||
         has_flag(std::get_if<SnapshotReply>(&message));
}

bool HasSubmitterOfVersion8(const Entry& entry) {
  Envelope envelope;
  return entry.kind == EntryKind::kSizedCommand && DecodeEnvelope(entry, envelope) &&
         envelope.submitter && envelope.submitter->is_version8;
}

bool HasTypedOperation(const Entry& entry) {
  Envelope envelope;
  TxnBatch batch;
  if (entry.kind != EntryKind::kSizedCommand || !DecodeEnvelope(entry, envelope) ||
      !DecodeTxnBatch(TxnBatchOf(envelope.command).value_or(""), batch))
    return false;
  const auto is_typed = [](const TxnOp& op) {
    const auto needs_string = [](const auto& one) {
      if constexpr (requires { one.needs_string; }) {
        return one.needs_string;
      } else {
        return false;
      }
    };
    return op.index() > TxnOp(LeasedPutOp{}).index() || std::visit(needs_string, op);
  };
  return std::ranges::any_of(batch.txns, [&](const Txn& txn) {
    return std::ranges::any_of(txn.then, is_typed) || std::ranges::any_of(txn.otherwise, is_typed);
  });
}

}  // namespace

void UpgradeCheck::OnBoot(NodeId node, BootNumber boot, ClusterVersion supported) {
  supported_[{node, boot}] = supported;
  links_[node] = {{node, boot}};
}

void UpgradeCheck::OnStep(const Replica& replica, const Input& input, const Effects& effects,
                          ClusterVersion committed) {
  committed_ = committed;
  if (const auto* up = std::get_if<LinkUp>(&input)) links_[replica.self()][up->peer] = up->boot;
  if (const auto* down = std::get_if<LinkDown>(&input)) links_[replica.self()].erase(down->peer);
  for (const Effect& effect : effects) {
    const auto* send = std::get_if<Send>(&effect);
    if (send != nullptr && SaysItWaits(send->message.message))
      ExpectVersion8(replica, "waiting flag");
    const auto* persist = std::get_if<Persist>(&effect);
    if (persist == nullptr) continue;
    for (const LogRecord& record : persist->records) {
      const auto* append = std::get_if<AppendEntries>(&record);
      for (std::size_t i = 0; append != nullptr && i < append->entries.size(); ++i)
        CheckEntry(replica, append->group, append->first + Count(i), append->entries[i]);
    }
  }
}

void UpgradeCheck::CheckEntry(const Replica& replica, GroupId group, Index index,
                              const Entry& entry) {
  if (entry.kind == EntryKind::kRestartHistory && entry.payload.size() > 8)
    ExpectVersion8(replica, "restart of the versions");
  if (committed_ < kClusterVersion8 && HasTypedOperation(entry))
    ExpectVersion8(replica, "typed operation");
  if (committed_ < kClusterVersion8 && HasSubmitterOfVersion8(entry))
    ExpectVersion8(replica, "submitter that ignores forgotten cursors");
  const bool is_first = group == kSystemGroup && index == Index(1);
  if (entry.kind != EntryKind::kClusterVersion) {
    verdicts_.Expect(Check::kVersionComesFirst, !is_first, [&] {
      return absl::StrCat("n", replica.self().value(), " begins the cluster without a version");
    });
    return;
  }
  const ClusterVersion version =
      DecodeClusterVersion(entry.payload.bytes()).value_or(kLatestClusterVersion);
  if (proposed_.emplace(entry.term, version).second && version > committed_)
    CheckProposal(replica, version, is_first ? Absentees::kExcused : Absentees::kNeeded);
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

void UpgradeCheck::ExpectVersion8(const Replica& replica, const char* what) {
  verdicts_.Expect(Check::kVersionComesFirst, committed_ >= kClusterVersion8, [&] {
    return absl::StrCat("n", replica.self().value(), " uses a ", what,
                        " before cluster version 8 is committed");
  });
}

}  // namespace quorate::sim
