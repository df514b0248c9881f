#include "tools/cli/restore_target.h"

#include <algorithm>
#include <cstdio>
#include <limits>

#include "absl/strings/str_cat.h"
#include "node/random.h"
#include "tools/cli/show.h"

namespace quorate::cli {
namespace {

// A cluster gives out namespace IDs in order. An unused one is skipped by creating a namespace and dropping it.
constexpr std::uint64_t kMaxSkippedIds = 1000;

constexpr const char* kRunAgain = "; run it again if `quorate health` reports restore_incomplete";

std::string NewRestoreId() {
  constexpr std::uint64_t kMaxId = std::numeric_limits<std::int64_t>::max();
  return std::to_string(DrawRandom<std::uint64_t>() % kMaxId + 1);
}

}  // namespace

const BackupRow* StoredRows::Next() {
  while (next_ == page_.rows.size()) {
    reply_ = client_.AskOnce({"BACKUP.READ"});
    if (reply_.kind == RespReply::Kind::kNull) return nullptr;
    std::optional<BackupPage> page = DecodeBackupPage(BackupLayout::kHistory, reply_.text);
    if (!page) throw Failure(kRefused, "the node has sent a malformed page");
    page_ = *std::move(page);
    next_ = 0;
  }
  return &page_.rows[next_++];
}

RestoreTarget::RestoreTarget(const Asking& asking, const char* command)
    : client_(asking), command_(command), id_(NewRestoreId()) {}

bool RestoreTarget::Exists(const std::string& name) {
  if (!existing_) existing_ = ListNamespaces(client_);
  return std::ranges::count(*existing_, name) > 0;
}

void RestoreTarget::RequireUnused(const std::string& name) {
  if (Exists(name) && !IsReserved(name)) RequireEmpty(name);
}

void RestoreTarget::Complete() {
  is_loaded_ = true;
  Release();
}

void RestoreTarget::EmptyInterrupted(const std::string& name) {
  if (IsReserved(name)) Prepare(name, 0);
  // The other restore may have completed just before this one reserved the namespace.
  const bool was_interrupted = !changes_.empty() && changes_.back().was_interrupted;
  if (was_interrupted) Clear(name);
  Complete();
  if (!was_interrupted)
    throw Failure(kRefused, absl::StrCat("namespace ", name, " has no incomplete restore"));
}

Failure RestoreTarget::Abandon(const Failure& failure, const char* undone) {
  std::string outcome = undone;
  try {
    if (!is_loaded_) Undo();
  } catch (const Failure& second) {
    outcome = absl::StrCat("it could not be undone (", second.what(), ")", kRunAgain);
  }
  if (is_loaded_) outcome = absl::StrCat("all keys were written", kRunAgain);
  return {failure.code(), absl::StrCat(failure.what(), "; ", outcome)};
}

bool RestoreTarget::IsReserved(const std::string& name) {
  return client_.Ask({"NS.INFO", name}).Find("restoring") != nullptr;
}

void RestoreTarget::Reserve(const std::string& name) {
  const RespReply begun = client_.Ask({"NS.RESTORE", name, "BEGIN", id_});
  reserved_ = name;
  client_.SetGreeting({"NS.RESTORE", name, "RESUME", id_});
  changes_.push_back({.before = {.name = name, .mode = "strong"},
                      .was_created = NumberOf(begun, "created") != 0,
                      .was_interrupted = NumberOf(begun, "was_reserved") != 0});
  const RespReply info = client_.Ask({"NS.INFO", name});
  const RespReply quota = client_.Ask({"NS.QUOTA", name});
  changes_.back().before = {name, NumberOf(info, "id"), FieldOf(info, "mode").text,
                            NumberOf(quota, "most_rows"), NumberOf(quota, "most_bytes")};
}

void RestoreTarget::Release() {
  if (!reserved_.empty()) client_.Ask({"NS.RESTORE", reserved_, "END", id_});
}

void RestoreTarget::Select(const std::string& name) {
  if (!client_.Use(name))
    throw Failure(kRefused, absl::StrCat("namespace ", name, " was dropped during the ", command_));
}

// Also selects it.
void RestoreTarget::RequireEmpty(const std::string& name) {
  Select(name);
  const RespReply size = client_.Ask({"DBSIZE"});
  if (size.integer == 0) return;
  throw Failure(
      kRefused,
      absl::StrCat("namespace ", name, " already holds ", Counted(size.integer, "key"), "; ",
                   command_, " to a new cluster or under another name, or empty the namespace"));
}

std::uint64_t RestoreTarget::Prepare(const std::string& name, std::uint64_t wanted_id) {
  for (;;) {
    Reserve(name);
    const std::uint64_t id = changes_.back().before.id;
    if (!changes_.back().was_created || id >= wanted_id || wanted_id - id > kMaxSkippedIds)
      return id;
    Drop(name);
    changes_.pop_back();
  }
}

std::optional<BackupHistory> RestoreTarget::Clear(const std::string& name) {
  Change& change =
      *std::ranges::find_if(changes_, [&](const Change& one) { return one.before.name == name; });
  Configure({.name = name, .mode = "strong"});
  if (change.was_interrupted) DeleteAllKeys(name);
  RequireEmpty(name);  // in eventual mode, the node may not have had every key
  const RespReply history = client_.Ask({"NS.HISTORY", name});
  if (NumberOf(history, "enabled") != 0) change.before.history = HistoryIn(history);
  if (change.before.history) {
    if (change.was_interrupted) RevokeLeasesExcept({});
    change.leases = ListLeases();
  }
  change.may_have_rows = true;
  return change.before.history;
}

void RestoreTarget::Configure(const BackupNamespace& space) {
  client_.Ask({"NS.QUOTA", space.name, std::to_string(space.quota_keys),
               std::to_string(space.quota_bytes)});
  client_.Ask({"NS.MODE", space.name, space.mode},
              [](const RespReply& reply) { return reply.text == "OK"; });
}

void RestoreTarget::RestartHistory(const BackupHistory& history) {
  client_.Ask({"BACKUP.HISTORY", std::to_string(history.revision),
               std::to_string(history.max_revisions), std::to_string(history.max_bytes)});
}

void RestoreTarget::Load(BackupLayout layout, std::span<const BackupRow> rows) {
  const RespReply reply =
      client_.Try({layout == BackupLayout::kHistory ? "BACKUP.IMPORT" : "BACKUP.LOAD",
                   EncodeBackupPage(layout, {}, rows)});
  if (!reply.is_error()) return;
  if (!IsError(reply, "TOOBIG")) throw Failure(kRefused, reply.text);
  if (rows.size() == 1 && rows[0].key.size() > KvLimits().max_key_bytes) {
    throw Failure(kRefused,
                  absl::StrCat("the key ", Printable(rows[0].key.substr(0, 64)), "... has ",
                               rows[0].key.size(), " bytes, which is too long for this cluster"));
  }
  if (rows.size() == 1) {
    throw Failure(kRefused,
                  absl::StrCat("a value of ", rows[0].value.size(),
                               " bytes is too large for this cluster; raise max_value_bytes"));
  }
  // Halving finds the row that is too large.
  Load(layout, rows.first(rows.size() / 2));
  Load(layout, rows.subspan(rows.size() / 2));
}

void RestoreTarget::Drop(const std::string& name) {
  Select("default");
  const RespReply reply = client_.Try({"NS.DROP", name});
  if (reply.is_error() && !IsError(reply, "NONAMESPACE")) throw Failure(kRefused, reply.text);
}

void RestoreTarget::DeleteAllKeys(const std::string& name) {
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

// Of the selected namespace, in ascending order. Requires: it has no keys.
std::vector<std::int64_t> RestoreTarget::ListLeases() {
  std::vector<std::int64_t> ids;
  const bool has_history = NumberOf(client_.Ask({"BACKUP.OPEN"}), "history") != 0;
  for (RespReply reply;
       (reply = client_.AskOnce({"BACKUP.READ"})).kind != RespReply::Kind::kNull;) {
    if (reply.is_error()) throw Failure(kRefused, reply.text);
    const BackupLayout layout = has_history ? BackupLayout::kHistory : BackupLayout::kPlain;
    const BackupPage page = DecodeBackupPage(layout, reply.text).value_or(BackupPage());
    for (const BackupLease& lease : page.leases) ids.push_back(lease.id);
  }
  std::ranges::sort(ids);
  return ids;
}

void RestoreTarget::RevokeLeasesExcept(const std::vector<std::int64_t>& kept) {
  std::vector<BackupLease> ended;
  for (const std::int64_t id : ListLeases()) {
    if (!std::ranges::binary_search(kept, id)) ended.push_back({id, kEndsLease});
  }
  AgeLeases(ended);
}

void RestoreTarget::AgeLeases(std::span<const BackupLease> ages) {
  while (!ages.empty()) {
    const std::span<const BackupLease> page = ages.first(std::min(ages.size(), kMaxBackupPageRows));
    client_.Ask({"BACKUP.AGE", EncodeBackupPage(BackupLayout::kHistory, page, {})});
    ages = ages.subspan(page.size());
  }
}

// The cluster refuses all of this if another restore has taken over.
void RestoreTarget::Undo() {
  client_.IgnoreInterrupt();
  if (!changes_.empty()) std::fputs(absl::StrCat("undoing the ", command_, "\n").c_str(), stderr);
  bool holds_any = false;
  for (; !changes_.empty(); changes_.pop_back()) {
    const Change& change = changes_.back();
    if (change.was_created) {
      Drop(change.before.name);
      continue;
    }
    if (change.may_have_rows || change.was_interrupted) {
      DeleteAllKeys(change.before.name);
      Configure({.name = change.before.name, .mode = "strong"});
      RevokeLeasesExcept(change.leases);
    }
    if (change.before.history) RestartHistory(*change.before.history);
    Configure(change.before);
    holds_any = true;
  }
  if (holds_any) Release();
}

}  // namespace quorate::cli
