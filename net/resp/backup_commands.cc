// What `quorate backup`, `restore` and `import` send. BACKUP.* applies to the connection's namespace.
#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "engine/api/request.h"
#include "engine/history/request.h"
#include "engine/kv/txn.h"
#include "net/api/text_commands.h"
#include "net/resp/own_commands.h"
#include "storage/backup/backup_rows.h"
#include "storage/backup/backup_views.h"

namespace quorate {
namespace {

constexpr const char* kNoBackups = "ERR this node does not support backups";
constexpr const char* kMalformedPage = "ERR malformed page: expected a reply of BACKUP.READ";
constexpr std::int64_t kMaxRestoredRevision = std::int64_t{1} << 61;

// A snapshot may have replaced the state since the read. In an eventual era it then lacks some writes for a moment.
bool HoldsWhatWasRead(const NodeContext& node, const service::Result& read) {
  Token token;
  return Decode(service::TokenOf(read.outcome).bytes(), token) &&
         node.view.Includes(read.group, token);
}

void OpenBackupView(Session& call, const service::Result& read, ValueWriter& out) {
  const NodeContext& node = call.node();
  const std::optional<GroupStatus> raft = node.view.StatusOf(read.group);
  const std::optional<StateSummary> state = node.view.StateOf(read.group);
  if (!raft || !state || raft->is_being_repaired || !HoldsWhatWasRead(node, read))
    return out.Error(RefusalError(node, read.group, Refusal::kLoading).message());
  call.state().backup_namespace = NameOfSpace(node, read.group);
  // The users file may have been reloaded during the read.
  if (const auto why = WhyForbidden(node, call.state().user.get(), Access::kAdmin,
                                    call.state().backup_namespace)) {
    node.backups->Close(call.id());
    return out.Error(why->message());
  }
  const absl::Status opened =
      node.backups->Open(call.id(), read.group, node.view.read_clock(), node.now.mono);
  if (!opened.ok()) return out.Error(std::string(opened.message()));
  api::AuditDone(call, {"backup", call.state().backup_namespace});
  const std::optional<history::State>& history = state->stored_history;
  const std::pair<const char*, std::uint64_t> numbers[] = {
      {"id", read.group.value()},
      {"epoch", state->standing.epoch},
      {"keys", state->size.rows},
      {"quota_keys", state->quota.rows},
      {"quota_bytes", state->quota.bytes},
      {"history", history ? 1 : 0},
      {"revision", state->revision.value()},
      {"max_revisions", history ? history->max_revisions : 0},
      {"max_bytes", history ? history->max_bytes : 0}};
  out.Map(1 + std::size(numbers));
  out.Bulk("mode");
  out.Bulk(NameOf(state->standing.mode));
  for (const auto& [name, number] : numbers) text::WriteField(name, number, out);
}

// The requests share log entries, as a pipeline does. The reply is the first error, or OK. Requires: at least one.
void WriteAllToHistory(Session& call, GroupId group, const std::vector<history::Steps>& requests) {
  const auto first_error = std::make_shared<std::optional<Error>>();
  for (const history::Steps& request : requests) {
    auto write = api::WriteToHistory(group, request);
    call.Submit(std::move(write.request), [&call, first_error, finish = std::move(write.finish),
                                           is_last = &request == &requests.back()](
                                              const service::Result& result, ValueWriter& out) {
      const std::expected<service::Result, Error> done = finish(call.node(), result);
      if (!done && !*first_error) *first_error = done.error();
      if (!is_last) return;
      if (*first_error) return call.WriteError(**first_error, out);
      out.Simple("OK");
    });
  }
}

}  // namespace

// The read brings this replica up to date: it is linearizable in a strong namespace, and a quorum read in an eventual one.
void RunBackupOpen(Session& call, Words words) {
  if (call.node().backups == nullptr) return call.Error(kNoBackups);
  service::Execute barrier{{GetOp{"backup", false}}, service::Consistency::kQuorum};
  if (words.size() > 1) {
    if (words.size() > 2 || !Is(words[1], "LOCAL"))
      return call.Error("ERR syntax error: BACKUP.OPEN [LOCAL]");
    barrier.consistency = service::Consistency::kLocal;
    barrier.scope = service::Scope{call.connection().scope().group, Mode::kEventual};
  }
  call.Ask(std::move(barrier), [&call](const service::Result& read, ValueWriter& out) {
    OpenBackupView(call, read, out);
  });
}

void RunBackupRead(Session& call, Words /*words*/) {
  if (call.node().backups == nullptr) return call.Error(kNoBackups);
  const absl::StatusOr<std::optional<std::string>> page =
      call.node().backups->Read(call.id(), call.node().now.mono);
  if (!page.ok()) return call.Error(std::string(page.status().message()));
  if (const std::optional<std::string>& rows = *page) return call.reply().Bulk(*rows);
  call.reply().Null();
}

void RunNamespaceRestore(Session& call, Words words) {
  const std::int64_t number = ParseInteger(words[3]).value_or(0);
  const bool begins = Is(words[2], "BEGIN");
  const bool ends = Is(words[2], "END");
  if (number <= 0 || (!begins && !ends && !Is(words[2], "RESUME")))
    return call.Error("ERR syntax error: NS.RESTORE name BEGIN|RESUME|END id");
  const RestoreId restore(static_cast<std::uint64_t>(number));
  call.state().restore_namespace = words[1];
  if (!begins && !ends) {
    call.node().service.JoinRestore(call.id(), restore);
    return call.Submit(service::AwaitCatalogue{},
                       [&call](const service::Result& result, ValueWriter& out) {
                         const std::optional<Error> error = ResultError(call.node(), result);
                         if (error) return call.WriteError(*error, out);
                         out.Simple("OK");
                       });
  }
  if (ends) {
    return text::Run(call, api::ChangeCatalogue(EndRestore{restore}),
                     [&call](GroupId, ValueWriter& out) {
                       call.node().service.JoinRestore(call.id(), RestoreId());
                       out.Simple("OK");
                     });
  }
  call.node().service.JoinRestore(call.id(), restore);
  api::Operation<GroupId> begin =
      api::ChangeCatalogue(BeginRestore{std::string(words[1]), restore});
  const auto audit = text::OpenAudit(call, begin.Describe(call.node()));
  call.Submit(std::move(begin.request), [&call, audit, finish = std::move(begin.finish)](
                                            const service::Result& result, ValueWriter& out) {
    std::expected<GroupId, Error> group = finish(call.node(), result);
    group ? audit->Succeed() : audit->Fail(group.error());
    if (!group) return call.WriteError(group.error(), out);
    const CatalogueStatus status = std::get<CatalogueReply>(result.body).status;
    out.Map(3);
    text::WriteField("id", group->value(), out);
    text::WriteField("created", status == CatalogueStatus::kCreated, out);
    text::WriteField("was_reserved", status == CatalogueStatus::kWasReserved, out);
  });
}

// The cluster that was backed up may have given out later revisions, which must not be used again.
void RunBackupHistory(Session& call, Words words) {
  const std::int64_t revision = ParseInteger(words[1]).value_or(-1);
  const std::int64_t max_revisions = ParseInteger(words[2]).value_or(-1);
  const std::int64_t max_bytes = ParseInteger(words[3]).value_or(-1);
  if (revision < 0 || revision > kMaxRestoredRevision || max_revisions < 0 || max_bytes < 0)
    return call.Error("ERR syntax error: BACKUP.HISTORY revision revisions bytes");
  const GroupId group = call.connection().scope().group;
  const std::optional<StateSummary> state = call.node().view.StateOf(group);
  const std::int64_t highest = std::max(revision, state ? history::Signed(state->revision) : 0);
  const std::int64_t time = history::RevisionTime(highest, call.node().now.wall.ns / 1000);
  const history::Configure restored{max_revisions, max_bytes,
                                    history::LastRevisionIssued(revision, time)};
  text::RunHistoryWrite(call, api::SetHistory(call.node(), group, restored));
}

void RunBackupImport(Session& call, Words words) {
  const std::optional<BackupPage> page = DecodeBackupPage(BackupLayout::kHistory, words[1]);
  if (!page) return call.Error(kMalformedPage);
  const GroupId group = call.connection().scope().group;
  const std::optional<StateSummary> state = call.node().view.StateOf(group);
  if (!state) return call.Fail(RefusalError(call.node(), group, Refusal::kNoReplica));
  std::vector<history::Steps> requests;
  requests.reserve(2 * page->leases.size() + 1);
  for (const BackupLease& lease : page->leases) {
    requests.push_back({history::Grant{lease.id, lease.ttl_ms}});
    requests.push_back({history::Renew{lease.id}});  // it may have been imported before
  }
  std::vector<history::Step> steps = {history::If{.then_steps = page->rows.size()}};
  for (const BackupRow& row : page->rows) {
    const RowRevisions& own = row.revisions;
    if (own.modified > history::Signed(state->revision)) {
      return call.Error(absl::StrCat("TRYAGAIN BEHIND ns=", NameOfSpace(call.node(), group),
                                     ": not applied: this node has not reached revision ",
                                     own.modified, "; send BACKUP.HISTORY first"));
    }
    steps.emplace_back(history::Import{row.key, row.value, static_cast<std::int64_t>(row.expiry_ms),
                                       own.created, own.modified, own.writes, own.lease});
  }
  if (!page->rows.empty()) requests.push_back(std::move(steps));
  if (requests.empty()) return call.Ok();
  WriteAllToHistory(call, group, requests);
}

void RunBackupAge(Session& call, Words words) {
  const std::optional<BackupPage> page = DecodeBackupPage(BackupLayout::kHistory, words[1]);
  if (!page || !page->rows.empty()) return call.Error(kMalformedPage);
  std::vector<history::Steps> requests;
  requests.reserve(page->leases.size());
  for (const BackupLease& lease : page->leases)
    requests.push_back({history::Age{.lease = lease.id, .elapsed_ms = lease.ttl_ms}});
  if (requests.empty()) return call.Ok();
  WriteAllToHistory(call, call.connection().scope().group, requests);
}

OpsFormatter TranslateBackupLoad(Words words, TxnDraft& draft) {
  const std::optional<BackupPage> page = DecodeBackupPage(BackupLayout::kPlain, words[1]);
  if (!page)
    return [](OpResults, const service::Result&, ValueWriter& out) { out.Error(kMalformedPage); };
  for (const BackupRow& row : page->rows) {
    const Ttl ttl{row.expiry_ms == 0 ? Ttl::Kind::kNone : Ttl::Kind::kUnixTime,
                  static_cast<std::int64_t>(row.expiry_ms)};
    draft.Add(PutOp{row.key, row.value, ttl});
  }
  return [](OpResults, const service::Result&, ValueWriter& out) { out.Simple("OK"); };
}

}  // namespace quorate
