#include "sim/check/upgrade.h"

#include "absl/strings/str_cat.h"

namespace quorate::sim {
namespace {

// What release 0.1.0 can decode.
bool IsKnownToVersion1(EntryKind kind) { return static_cast<int>(kind) <= 10; }

}  // namespace

void UpgradeCheck::OnBoot(NodeId node, BootNumber boot, ClusterVersion supported) {
  supported_[{node, boot}] = supported;
  links_[node] = {{node, boot}};
}

void UpgradeCheck::OnStep(const Replica& replica, const Input& input, const Effects& effects,
                          bool is_raised) {
  if (const auto* up = std::get_if<LinkUp>(&input)) links_[replica.self()][up->peer] = up->boot;
  if (const auto* down = std::get_if<LinkDown>(&input)) links_[replica.self()].erase(down->peer);
  for (const Effect& effect : effects) {
    if (const auto* persist = std::get_if<Persist>(&effect)) {
      for (const LogRecord& record : persist->records) CheckRecord(replica, record, is_raised);
    }
    const auto* send = std::get_if<Send>(&effect);
    const auto* forward = send == nullptr ? nullptr : std::get_if<Forward>(&send->message.message);
    if (forward == nullptr) continue;
    for (const ForwardedRequest& request : forward->requests) {
      if (!IsKnownToVersion1(request.kind)) ExpectRaised(replica, is_raised, NameOf(request.kind));
    }
  }
}

void UpgradeCheck::CheckRecord(const Replica& replica, const LogRecord& record, bool is_raised) {
  if (std::holds_alternative<SetTimeFloor>(record)) ExpectRaised(replica, is_raised, "time floor");
  const auto* append = std::get_if<AppendEntries>(&record);
  if (append == nullptr) return;
  for (const Entry& entry : append->entries) {
    if (entry.kind == EntryKind::kClusterVersion) {
      if (proposed_in_.insert(entry.term).second) CheckProposal(replica);
    } else if (!IsKnownToVersion1(entry.kind)) {
      ExpectRaised(replica, is_raised, NameOf(entry.kind));
    }
  }
}

void UpgradeCheck::CheckProposal(const Replica& replica) {
  const std::map<NodeId, BootNumber>& links = links_[replica.self()];
  for (const NodeId member : replica.group(kSystemGroup)->configuration().Members()) {
    const auto link = links.find(member);
    const bool supports =
        link != links.end() && supported_[{member, link->second}] >= kClusterVersion2;
    verdicts_.Expect(Check::kVersionIsSupported, supports, [&] {
      return absl::StrCat("n", replica.self().value(), " logs cluster version 2, but n",
                          member.value(), " is unreachable or does not support it");
    });
  }
}

void UpgradeCheck::ExpectRaised(const Replica& replica, bool is_raised, const char* what) {
  verdicts_.Expect(Check::kVersionComesFirst, is_raised, [&] {
    return absl::StrCat("n", replica.self().value(), " uses a ", what,
                        " before cluster version 2 is committed");
  });
}

}  // namespace quorate::sim
