// quorate restore: writes the namespaces of a backup to a running cluster, as an ordinary client.
//
// The whole file is verified first, and no namespace that holds keys is touched, unless an interrupted restore has left
// them. The namespaces are reserved until all are complete (engine/catalogue.h). Rows are loaded in strong mode and
// without a quota, so that each is on a majority when the command returns. After a failure everything is undone,
// except that a namespace that existed keeps a history, and its leases until they expire.
#include <algorithm>
#include <cstdio>
#include <random>
#include <span>

#include "absl/strings/str_cat.h"
#include "tools/cli/backup.h"
#include "tools/cli/interrupt.h"
#include "tools/cli/verbs.h"

namespace quorate::cli {
namespace {

// A cluster gives out namespace IDs in order. An unused one is skipped by creating a namespace and dropping it.
constexpr std::uint64_t kMaxSkippedIds = 1000;

constexpr const char* kRunAgain = "; run it again if `quorate health` reports restore_incomplete";

std::string NewRestoreId() {
  std::random_device device;
  return std::to_string(std::uniform_int_distribution<std::int64_t>(1)(device));
}

class Restore {
 public:
  explicit Restore(const Asking& asking) : client_(asking), only_(asking.space) {}

  // Returns what was restored, with the IDs that the namespaces have now.
  BackupSummary Run(BackupReader& file, const BackupSummary& contents);
  void Undo();
  bool is_loaded() const { return is_loaded_; }

 private:
  struct Change {
    BackupNamespace before;
    bool was_created = false;
    bool was_interrupted = false;  // an earlier restore had reserved it
    bool may_have_rows = false;
  };

  bool IsWanted(const BackupNamespace& space) const { return only_.empty() || only_ == space.name; }
  bool Exists(const std::string& name) const {
    return std::find(existing_.begin(), existing_.end(), name) != existing_.end();
  }
  void Select(const std::string& name);
  void RequireEmpty(const std::string& name);
  bool IsReserved(const std::string& name);
  // Creates the namespace if necessary, and appends to `changes_`.
  void Reserve(const std::string& name);
  void Release();
  // Returns the namespace's ID, which is that in the backup if possible.
  std::uint64_t Prepare(const BackupNamespace& space);
  void Clear(Change& change);
  // Returns the pages of leases that it has imported, unless the namespace is eventual, where leases do not age.
  std::vector<std::string> Fill(BackupReader& file, const BackupNamespace& space);
  void Configure(const BackupNamespace& space);
  void RestartHistory(const BackupHistory& history);
  void Load(BackupLayout layout, std::span<const BackupRow> rows);
  void Drop(const std::string& name);
  void DeleteAllKeys(const std::string& name);

  RetryingClient client_;
  const std::string only_;  // empty: all namespaces
  const std::string id_ = NewRestoreId();
  bool can_reserve_ = true;
  bool is_loaded_ = false;
  std::string reserved_;  // any namespace that `Reserve` was called for
  BackupProgress progress_{"restoring"};
  std::vector<std::string> existing_;
  std::vector<Change> changes_;
};

BackupSummary Restore::Run(BackupReader& file, const BackupSummary& contents) {
  existing_ = ListNamespaces(client_);
  for (const BackupNamespace& space : contents.namespaces) {
    if (IsWanted(space) && Exists(space.name) && !IsReserved(space.name)) RequireEmpty(space.name);
  }
  BackupSummary restored{contents.started_ms, {}};
  for (const BackupNamespace& space : contents.namespaces) {
    if (!IsWanted(space)) continue;
    const std::uint64_t id = Prepare(space);
    restored.namespaces.emplace_back(space).id = id;
    if (id == space.id) continue;
    std::fputs(absl::StrCat("warning: namespace ", space.name, " had ID ", space.id,
                            " and now has ID ", id, "; update the clients that use SELECT\n")
                   .c_str(),
               stderr);
  }
  std::vector<std::vector<std::string>> leases;  // as `changes_`
  file.Rewind();
  for (const BackupNamespace& space : contents.namespaces) {
    const std::optional<BackupNamespace> next = file.NextNamespace();
    if (!next || next->name != space.name) throw Failure(kRefused, "the backup file has changed");
    if (!IsWanted(space)) continue;
    Clear(changes_[leases.size()]);
    leases.push_back(Fill(file, space));
  }
  if (file.NextNamespace()) throw Failure(kRefused, "the backup file has changed");
  // Importing a lease again renews it, so that it reports its whole time to live.
  for (std::size_t i = 0; i < leases.size() && can_reserve_; ++i) {
    Select(changes_[i].before.name);
    for (const std::string& page : leases[i]) client_.Ask({"BACKUP.IMPORT", page});
  }
  is_loaded_ = true;
  Release();
  return restored;
}

std::vector<std::string> Restore::Fill(BackupReader& file, const BackupNamespace& space) {
  std::vector<std::string> leases;
  if (space.history) RestartHistory(*space.history);
  while (const std::optional<BackupPage> page = file.NextPage()) {
    if (!page->leases.empty()) {
      leases.push_back(EncodeBackupPage(space.layout(), page->leases, {}));
      client_.Ask({"BACKUP.IMPORT", leases.back()});
    }
    if (!page->rows.empty()) Load(space.layout(), page->rows);
    progress_.Update(file.summary().namespaces.back(), space.keys);
  }
  // Imported rows have no events, so a watch that began meanwhile has to start over.
  if (space.history) RestartHistory(*space.history);
  Configure(space);
  progress_.Finish(space);
  if (space.mode != "strong") leases.clear();
  return leases;
}

bool Restore::IsReserved(const std::string& name) {
  return client_.Ask({"NS.INFO", name}).Find("restoring") != nullptr;
}

void Restore::Reserve(const std::string& name) {
  Change change{.before = {.name = name, .mode = "strong"}};
  if (can_reserve_) {
    const RespReply reply = client_.Try({"NS.RESTORE", name, "BEGIN", id_});
    can_reserve_ = !reply.is_error();
    if (can_reserve_) {
      reserved_ = name;
      client_.SetGreeting({"NS.RESTORE", name, "RESUME", id_});
      change.was_created = NumberOf(reply, "created") != 0;
      change.was_interrupted = NumberOf(reply, "was_reserved") != 0;
    } else if (IsError(reply, "ERR unknown command") || IsError(reply, "ERR NS.RESTORE requires")) {
      std::fputs(
          "warning: below cluster version 4, clients can see a restore that is incomplete; keep "
          "them away until it ends\n",
          stderr);
    } else {
      throw Failure(kRefused, reply.text);
    }
  }
  if (!can_reserve_ && !Exists(name)) {
    client_.Ask({"NS.CREATE", name, "strong"});
    change.was_created = true;
  }
  BackupNamespace& before = changes_.emplace_back(std::move(change)).before;
  const RespReply info = client_.Ask({"NS.INFO", name});
  const RespReply quota = client_.Ask({"NS.QUOTA", name});
  before = {name, NumberOf(info, "id"), FieldOf(info, "mode").text, NumberOf(quota, "most_rows"),
            NumberOf(quota, "most_bytes")};
}

void Restore::Release() {
  if (!reserved_.empty()) client_.Ask({"NS.RESTORE", reserved_, "END", id_});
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

std::uint64_t Restore::Prepare(const BackupNamespace& space) {
  for (;;) {
    Reserve(space.name);
    const std::uint64_t id = changes_.back().before.id;
    if (!changes_.back().was_created || id >= space.id || space.id - id > kMaxSkippedIds ||
        !only_.empty())
      return id;
    Drop(space.name);
    changes_.pop_back();
  }
}

// Makes the namespace strong and empty, and selects it.
void Restore::Clear(Change& change) {
  const std::string& name = change.before.name;
  Configure({.name = name, .mode = "strong"});
  if (change.was_interrupted) DeleteAllKeys(name);
  RequireEmpty(name);  // in eventual mode, the node may not have had every key
  const RespReply history = client_.Try({"NS.HISTORY", name});
  if (!history.is_error() && NumberOf(history, "enabled") != 0)
    change.before.history = HistoryIn(history);
  change.may_have_rows = true;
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

// The cluster refuses all of this if another restore has taken over.
void Restore::Undo() {
  client_.IgnoreInterrupt();
  if (!changes_.empty()) std::fputs("undoing the restore\n", stderr);
  bool holds_any = false;
  for (; !changes_.empty(); changes_.pop_back()) {
    const Change& change = changes_.back();
    if (change.was_created) {
      Drop(change.before.name);
      continue;
    }
    if (change.may_have_rows || change.was_interrupted) DeleteAllKeys(change.before.name);
    if (change.before.history) RestartHistory(*change.before.history);
    Configure(change.before);
    holds_any = true;
  }
  if (holds_any) Release();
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
      if (!restore.is_loaded()) restore.Undo();
    } catch (const Failure& second) {
      outcome = absl::StrCat("it could not be undone (", second.what(), ")", kRunAgain);
    }
    if (restore.is_loaded()) outcome = absl::StrCat("all keys were written", kRunAgain);
    throw Failure(failure.code(), absl::StrCat(failure.what(), "; ", outcome));
  }
  return kDone;
}

}  // namespace quorate::cli
