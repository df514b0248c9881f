// BACKUP.*: what `quorate backup` and `quorate restore` send. Each applies to the connection's namespace.
#include <string>
#include <utility>

#include "net/backup_rows.h"
#include "node/api/errors.h"
#include "node/backup_views.h"
#include "node/resp/own_commands.h"

namespace quorate {
namespace {

constexpr const char* kNoBackups = "ERR this node does not support backups";

// A snapshot may have replaced the state since the read. In an eventual era it then lacks some writes for a moment.
bool HoldsWhatWasRead(const StateMachine& machine, const service::Result& read) {
  Token token;
  if (!Decode(read.outcome.token.bytes(), token)) return false;
  if (machine.mode().era != token.era) return machine.mode().era > token.era;
  return machine.mode().mode == Mode::kStrong || machine.merged().Covers(token.seen);
}

void OpenBackupView(Session& call, const service::Result& read, ValueWriter& out) {
  const NodeContext& node = call.node();
  const Raft* const raft = node.replica().group(read.group);
  const StateMachine* const machine = node.host.machine(read.group);
  if (raft == nullptr || machine == nullptr || raft->state_fault() != StateFault::kNone ||
      !HoldsWhatWasRead(*machine, read))
    return out.Error(RefusalText(node, read.group, Refusal::kLoading));
  const TxnClock clock{node.replica().clock().ReadTimeAt(node.now.mono),
                       node.replica().catalogue().calendar().offset_ms};
  const absl::Status opened = node.backups->Open(call.id(), *machine, clock, node.now.mono);
  if (!opened.ok()) return out.Error(std::string(opened.message()));
  const std::pair<const char*, std::uint64_t> numbers[] = {
      {"id", read.group.value()},
      {"epoch", machine->mode().epoch},
      {"keys", machine->size().rows},
      {"quota_keys", machine->quota().quota.rows},
      {"quota_bytes", machine->quota().quota.bytes}};
  out.Map(1 + std::size(numbers));
  out.Bulk("mode");
  out.Bulk(NameOf(machine->mode().mode));
  for (const auto& [name, number] : numbers) {
    out.Bulk(name);
    out.Integer(static_cast<std::int64_t>(number));
  }
}

}  // namespace

// The read brings this replica up to date: it is linearizable in a strong namespace, and a quorum read in an eventual one.
void RunBackupOpen(Session& call, Words /*words*/) {
  if (call.node().backups == nullptr) return call.Error(kNoBackups);
  call.Ask(
      service::Read{Get{"backup"}, service::Consistency::kQuorum},
      [&call](const service::Result& read, ValueWriter& out) { OpenBackupView(call, read, out); });
}

void RunBackupRead(Session& call, Words /*words*/) {
  if (call.node().backups == nullptr) return call.Error(kNoBackups);
  const absl::StatusOr<std::optional<std::string>> page =
      call.node().backups->Read(call.id(), call.node().now.mono);
  if (!page.ok()) return call.Error(std::string(page.status().message()));
  if (const std::optional<std::string>& rows = *page) return call.reply().Bulk(*rows);
  call.reply().Null();
}

OpsFormatter TranslateBackupLoad(Words words, TxnDraft& draft) {
  const std::optional<std::vector<BackupRow>> rows = DecodeBackupRows(words[1]);
  if (!rows) {
    return [](OpResults, const service::Result&, ValueWriter& out) {
      out.Error("ERR malformed page: expected a reply of BACKUP.READ");
    };
  }
  for (const BackupRow& row : *rows) {
    const Ttl ttl{row.expiry_ms == 0 ? Ttl::Kind::kNone : Ttl::Kind::kUnixTime,
                  static_cast<std::int64_t>(row.expiry_ms)};
    draft.Add(PutOp{row.key, row.value, ttl});
  }
  return [](OpResults, const service::Result&, ValueWriter& out) { out.Simple("OK"); };
}

}  // namespace quorate
