// quorate restore: writes the namespaces of a backup to a running cluster, as an ordinary client.
//
// The whole file is verified first, and no namespace that holds keys is touched. Rows are loaded in strong mode and
// without a quota, so that each is on a majority when the command returns. After a failure everything is undone,
// except that a namespace that existed keeps a history, and its leases until they expire.
#include <algorithm>
#include <cstdio>
#include <span>

#include "absl/strings/str_cat.h"
#include "tools/cli/backup.h"
#include "tools/cli/interrupt.h"
#include "tools/cli/verbs.h"

namespace quorate::cli {
namespace {

// A cluster gives out namespace IDs in order. An unused one is skipped by creating a namespace and dropping it.
constexpr std::uint64_t kMaxSkippedIds = 1000;

class Restore {
 public:
  explicit Restore(const Asking& asking) : client_(asking), only_(asking.space) {}

  // Returns what was restored, with the IDs that the namespaces have now.
  BackupSummary Run(BackupReader& file, const BackupSummary& contents);
  void Undo();

 private:
  struct Change {
    BackupNamespace before;  // only the name, if it was created
    bool was_created = false;
    bool may_have_rows = false;
  };

  bool IsWanted(const BackupNamespace& space) const { return only_.empty() || only_ == space.name; }
  bool Exists(const std::string& name) const {
    return std::find(existing_.begin(), existing_.end(), name) != existing_.end();
  }
  void Select(const std::string& name);
  void RequireEmpty(const std::string& name);
  std::uint64_t Create(const BackupNamespace& space);
  std::uint64_t Reuse(const BackupNamespace& space);
  void Configure(const BackupNamespace& space);
  void RestartHistory(const BackupHistory& history);
  void Load(BackupLayout layout, std::span<const BackupRow> rows);
  void Drop(const std::string& name);
  void DeleteAllKeys(const std::string& name);

  RetryingClient client_;
  const std::string only_;  // empty: all namespaces
  std::vector<std::string> existing_;
  std::vector<Change> changes_;
};

BackupSummary Restore::Run(BackupReader& file, const BackupSummary& contents) {
  existing_ = ListNamespaces(client_);
  for (const BackupNamespace& space : contents.namespaces) {
    if (IsWanted(space) && Exists(space.name)) RequireEmpty(space.name);
  }
  BackupSummary restored{contents.started_ms, {}};
  BackupProgress progress("restoring");
  file.Rewind();
  for (const BackupNamespace& space : contents.namespaces) {
    const std::optional<BackupNamespace> next = file.NextNamespace();
    if (!next || next->name != space.name) throw Failure(kRefused, "the backup file has changed");
    if (!IsWanted(space)) continue;
    const std::uint64_t id = Exists(space.name) ? Reuse(space) : Create(space);
    if (space.history) RestartHistory(*space.history);
    while (const std::optional<BackupPage> page = file.NextPage()) {
      if (!page->leases.empty())
        client_.Ask({"BACKUP.IMPORT", EncodeBackupPage(space.layout(), page->leases, {})});
      if (!page->rows.empty()) Load(space.layout(), page->rows);
      progress.Update(file.summary().namespaces.back(), space.keys);
    }
    // Imported rows have no events, so a watch that began meanwhile has to start over.
    if (space.history) RestartHistory(*space.history);
    Configure(space);
    progress.Finish(space);
    restored.namespaces.emplace_back(space).id = id;
    if (id == space.id) continue;
    std::fputs(absl::StrCat("warning: namespace ", space.name, " had ID ", space.id,
                            " and now has ID ", id, "; update the clients that use SELECT\n")
                   .c_str(),
               stderr);
  }
  if (file.NextNamespace()) throw Failure(kRefused, "the backup file has changed");
  return restored;
}

void Restore::Select(const std::string& name) {
  if (!client_.Use(name))
    throw Failure(kRefused, absl::StrCat("namespace ", name, " was dropped during the restore"));
}

// Also selects it.
void Restore::RequireEmpty(const std::string& name) {
  Select(name);
  const RespReply size = client_.Ask({"DBSIZE"});
  if (size.integer == 0) return;
  throw Failure(kRefused, absl::StrCat("namespace ", name, " already holds ", size.integer,
                                       " keys; restore to a new cluster, or empty the namespace"));
}

std::uint64_t Restore::Create(const BackupNamespace& space) {
  for (;;) {
    const auto id =
        static_cast<std::uint64_t>(client_.Ask({"NS.CREATE", space.name, "strong"}).integer);
    changes_.push_back({.before = {.name = space.name, .mode = "strong"}, .was_created = true});
    Select(space.name);
    if (id >= space.id || space.id - id > kMaxSkippedIds || !only_.empty()) return id;
    Drop(space.name);
    changes_.pop_back();
  }
}

std::uint64_t Restore::Reuse(const BackupNamespace& space) {
  const std::string& name = space.name;
  const RespReply info = client_.Ask({"NS.INFO", name});
  const RespReply quota = client_.Ask({"NS.QUOTA", name});
  const BackupNamespace before{name, NumberOf(info, "id"), FieldOf(info, "mode").text,
                               NumberOf(quota, "most_rows"), NumberOf(quota, "most_bytes")};
  changes_.push_back({before});
  Configure({.name = name, .mode = "strong"});
  RequireEmpty(name);  // in eventual mode, the node may not have had every key
  if (space.history) {
    const RespReply history = client_.Ask({"NS.HISTORY", name});
    if (NumberOf(history, "enabled") != 0) changes_.back().before.history = HistoryIn(history);
  }
  changes_.back().may_have_rows = true;
  return before.id;
}

// Sets the quota and the mode.
void Restore::Configure(const BackupNamespace& space) {
  client_.Ask({"NS.QUOTA", space.name, std::to_string(space.quota_keys),
               std::to_string(space.quota_bytes)});
  client_.Ask({"NS.MODE", space.name, space.mode},
              [](const RespReply& reply) { return reply.text == "OK"; });
}

// Of the selected namespace. Afterwards its revision is higher than before, and far above `history.revision`.
void Restore::RestartHistory(const BackupHistory& history) {
  client_.Ask({"BACKUP.HISTORY", std::to_string(history.revision),
               std::to_string(history.max_revisions), std::to_string(history.max_bytes)});
}

void Restore::Load(BackupLayout layout, std::span<const BackupRow> rows) {
  const RespReply reply =
      client_.Try({layout == BackupLayout::kHistory ? "BACKUP.IMPORT" : "BACKUP.LOAD",
                   EncodeBackupPage(layout, {}, rows)});
  if (!reply.is_error()) return;
  if (!IsError(reply, "TOOBIG")) throw Failure(kRefused, reply.text);
  if (rows.size() == 1) {
    throw Failure(kRefused,
                  absl::StrCat("a value of ", rows[0].value.size(),
                               " bytes is too large for this cluster; raise max_value_bytes"));
  }
  // Below cluster version 3 a transaction has fewer keys than a page.
  Load(layout, rows.first(rows.size() / 2));
  Load(layout, rows.subspan(rows.size() / 2));
}

void Restore::Drop(const std::string& name) {
  Select("default");
  const RespReply reply = client_.Try({"NS.DROP", name});
  if (reply.is_error() && !IsError(reply, "NONAMESPACE")) throw Failure(kRefused, reply.text);
}

void Restore::DeleteAllKeys(const std::string& name) {
  Select(name);
  for (std::string from;;) {
    const RespReply page = client_.Ask({"KV.RANGE", from, "", "LIMIT", "128", "KEYSONLY"});
    RetryingClient::Command command = {"DEL"};
    for (const RespReply& key : page.parts.at(0).parts) command.push_back(key.text);
    if (command.size() > 1) client_.Ask(command);
    if (page.parts.at(1).kind == RespReply::Kind::kNull) return;
    from = page.parts.at(1).text;
  }
}

void Restore::Undo() {
  client_.IgnoreInterrupt();
  if (!changes_.empty()) std::fputs("undoing the restore\n", stderr);
  for (; !changes_.empty(); changes_.pop_back()) {
    const Change& change = changes_.back();
    if (change.was_created) {
      Drop(change.before.name);
      continue;
    }
    if (change.may_have_rows) DeleteAllKeys(change.before.name);
    if (change.before.history) RestartHistory(*change.before.history);
    Configure(change.before);
  }
}

}  // namespace

int RunRestore(Args args, Form form) {
  const Asking asking = TakeAsking(args);
  const std::string path = args.Word("the name of the backup file");
  args.End();
  BackupReader file(path);
  const BackupSummary contents = VerifyBackup(file);
  const auto is_selected = [&](const BackupNamespace& space) { return space.name == asking.space; };
  if (!asking.space.empty() &&
      std::none_of(contents.namespaces.begin(), contents.namespaces.end(), is_selected))
    throw Failure(kRefused, absl::StrCat(path, " has no namespace ", Printable(asking.space)));
  HearInterrupts();
  Restore restore(asking);
  try {
    PrintBackup(path, restore.Run(file, contents), "is restored", form);
  } catch (const Failure& failure) {
    std::string outcome = "nothing was restored";
    try {
      restore.Undo();
    } catch (const Failure& second) {
      outcome = absl::StrCat("the cluster holds part of the backup, which could not be removed (",
                             second.what(), "); start again with a new cluster");
    }
    throw Failure(failure.code(), absl::StrCat(failure.what(), "; ", outcome));
  }
  return kDone;
}

}  // namespace quorate::cli
