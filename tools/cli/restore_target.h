// tools/cli/restore_target.h — the namespaces that `quorate restore` or `quorate import` fills, as an ordinary client.
//
// Model: no namespace that holds keys is touched, unless an interrupted restore has left them. The namespaces are reserved
//   until all are complete (engine/catalogue.h). Rows are loaded in strong mode and without a quota, so that each is on a
//   majority when the command returns. After a failure everything is undone, except that a namespace that existed keeps a
//   history.
// Errors: Failure is thrown.
#pragma once
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "tools/cli/backup.h"

namespace quorate::cli {

// The rows of the selected namespace, in key order. Requires: it has a history.
class StoredRows {
 public:
  explicit StoredRows(RetryingClient& client) : client_(client) { client_.Ask({"BACKUP.OPEN"}); }

  // Valid until the next call. nullptr: there are no more.
  const BackupRow* Next();

 private:
  RetryingClient& client_;
  RespReply reply_;
  BackupPage page_;
  std::size_t next_ = 0;
};

class RestoreTarget {
 public:
  // `command`: for messages.
  RestoreTarget(const Asking& asking, const char* command);

  // Requires that the namespace is absent, empty, or left by an interrupted restore.
  void RequireUnused(const std::string& name);
  // Reserves it, and creates it if necessary. Returns its ID, which is `wanted_id` if possible.
  std::uint64_t Prepare(const std::string& name, std::uint64_t wanted_id);
  // Makes a prepared namespace strong and empty, and selects it. Returns the history that it has had.
  std::optional<BackupHistory> Clear(const std::string& name);
  void Select(const std::string& name);
  // Sets the quota and the mode.
  void Configure(const BackupNamespace& space);
  // These two apply to the selected namespace. Afterwards its revision is higher than before, and far above `history.revision`.
  void RestartHistory(const BackupHistory& history);
  void Load(BackupLayout layout, std::span<const BackupRow> rows);
  // `ttl_ms` of each is its age; kEndsLease revokes it.
  static constexpr std::uint64_t kEndsLease = kMaxBackupExpiryMs;
  void AgeLeases(std::span<const BackupLease> ages);
  // Ends the reservations.
  void Complete();
  // Empties and releases a namespace that an interrupted restore has left. Refuses any other.
  void EmptyInterrupted(const std::string& name);
  // Undoes what it can. Returns the failure together with its outcome, which is `undone` if all went well.
  Failure Abandon(const Failure& failure, const char* undone);

  RetryingClient& client() { return client_; }
  // The settings that the last prepared namespace had.
  const BackupNamespace& former_settings() const { return changes_.back().before; }

 private:
  struct Change {
    BackupNamespace before;
    bool was_created = false;
    bool was_interrupted = false;  // an earlier restore had reserved it
    bool may_have_rows = false;
    std::vector<std::int64_t> leases = {};  // that it had before, in ascending order
  };

  bool Exists(const std::string& name);
  void RequireEmpty(const std::string& name);
  bool IsReserved(const std::string& name);
  // Appends to `changes_`.
  void Reserve(const std::string& name);
  void Release();
  void Drop(const std::string& name);
  void DeleteAllKeys(const std::string& name);
  std::vector<std::int64_t> ListLeases();
  void RevokeLeasesExcept(const std::vector<std::int64_t>& kept);
  void Undo();

  RetryingClient client_;
  const char* const command_;
  const std::string id_;
  bool is_loaded_ = false;
  std::string reserved_;                              // any namespace that `Reserve` was called for
  std::optional<std::vector<std::string>> existing_;  // at the start
  std::vector<Change> changes_;
};

}  // namespace quorate::cli
