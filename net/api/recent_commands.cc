#include "net/api/recent_commands.h"

#include <algorithm>
#include <set>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "engine/base/bytes.h"

namespace quorate::api {
namespace {

constexpr std::uint8_t kRecentCommandNotice = 3;  // after those of net/resp/shared_cache.h
constexpr std::string_view kPinnedUse = "";

std::string ShownCommand(std::string_view name) {
  // Both modes serve the plain forms of these.
  constexpr std::string_view kWithOptions[] = {"expire", "expireat", "kv.del",    "kv.get",
                                               "kv.put", "pexpire",  "pexpireat", "set"};
  if (name == kPinnedUse) return "requests that are pinned to the other mode";
  if (name.starts_with("quorate.")) return absl::StrCat("gRPC ", std::string(name));
  return absl::StrCat(absl::AsciiStrToUpper(std::string(name)),
                      std::ranges::contains(kWithOptions, name) ? " with options" : "");
}

}  // namespace

ModeNeed NeedOf(const Txn& txn) {
  const TxnOp* const only =
      txn.compares.empty() && txn.then.size() == 1 ? txn.then.data() : nullptr;
  if (std::get_if<GetOp>(only) != nullptr || std::get_if<PutOp>(only) != nullptr)
    return ModeNeed::kNone;
  const TxnSummary summary = Summarize(txn);
  if (!summary.writes) return ModeNeed::kNone;
  if (!summary.is_mergeable) return ModeNeed::kStrong;
  return summary.hash_writes > 0 ? ModeNeed::kStrongOrLwwHashes : ModeNeed::kNone;
}

ModeNeed NeedOf(const service::Execute& execute, std::size_t members) {
  if (execute.request_id || execute.max_lag > Duration() ||
      execute.consistency == service::Consistency::kLinearizable)
    return ModeNeed::kStrong;
  if (execute.copies != kQuorumOfCopies && execute.copies.value() > members / 2 + 1)
    return ModeNeed::kEventual;
  return NeedOf(*execute.txn);
}

RecentCommands::Times* RecentCommands::Remember(const UseView& use, MonoTime now) {
  auto found = uses_.find(use);
  if (found == uses_.end()) {
    if (now >= sweep_at_) {
      sweep_at_ = now + kAnnounceEvery;
      std::erase_if(uses_,
                    [&](const auto& one) { return now - one.second.used_at > kRememberedFor; });
    }
    if (uses_.size() == kMaxUses) return nullptr;
    found = uses_.emplace(use, Times{now, now}).first;
  }
  found->second.used_at = now;
  return &found->second;
}

void RecentCommands::NoteUse(const UseView& use, MonoTime now) {
  Times* const times = Remember(use, now);
  if (times == nullptr || now < times->announce_at || !announce) return;
  times->announce_at = now + kAnnounceEvery;
  const auto& [group, need, name] = use;
  std::string bytes;
  Encoder out(bytes);
  out.U8(kRecentCommandNotice);
  out.U32(group.value());
  out.U8(static_cast<std::uint8_t>(need));
  out.Bytes(name);
  announce(std::move(bytes));
}

void RecentCommands::NotePin(GroupId group, Mode mode, MonoTime now) {
  NoteUse({group, mode == Mode::kStrong ? ModeNeed::kStrong : ModeNeed::kEventual, kPinnedUse},
          now);
}

void RecentCommands::OnNotice(std::string_view bytes, MonoTime now) {
  Decoder in(bytes);
  if (in.U8() != kRecentCommandNotice) return;
  const GroupId group(in.U32());
  const auto need = static_cast<ModeNeed>(in.U8());
  const std::string_view name = in.Bytes();
  if (in.done() && need != ModeNeed::kNone && need <= ModeNeed::kEventual &&
      name.size() <= kMaxNameBytes && std::ranges::all_of(name, absl::ascii_isgraph))
    Remember({group, need, name}, now);
}

RecentCommands::Refused RecentCommands::RefusedIn(Mode mode, GroupId group, const NodeView& view,
                                                  MonoTime now) const {
  Refused refused;
  std::set<std::string> commands;
  for (const auto& [use, times] : uses_) {
    const auto& [in, need, name] = use;
    const bool is_hash_write = need == ModeNeed::kStrongOrLwwHashes;
    if (in != group || now - times.used_at > kRememberedFor ||
        (need == ModeNeed::kEventual) != (mode == Mode::kStrong) ||
        (is_hash_write && view.HasLwwHashes(group)))
      continue;
    commands.insert(ShownCommand(name));
    refused.has_hash_writes |= is_hash_write;
  }
  refused.commands.assign(commands.begin(), commands.end());
  return refused;
}

std::string RefusalWarning(const RecentCommands::Refused& refused, std::string_view name,
                           Mode mode) {
  if (refused.commands.empty()) return "";
  return absl::StrCat(NameOf(mode), " mode refuses commands that were used in the last hour: ",
                      absl::StrJoin(refused.commands, ", "),
                      refused.has_hash_writes
                          ? absl::StrCat("; `quorate ns hashes ", std::string(name),
                                         " lww` allows plain writes of hashes and sets")
                          : "");
}

}  // namespace quorate::api
