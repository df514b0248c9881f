// tools/cli/backup.h — what `quorate backup` and `quorate restore` share.
//
// Errors: Failure is thrown.
#pragma once
#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "tools/cli/backup_file.h"
#include "tools/cli/retrying_client.h"
#include "tools/cli/show.h"

namespace quorate::cli {

// Prints a line on standard error when a namespace is complete, and at most once a second before.
class BackupProgress {
 public:
  explicit BackupProgress(const char* action) : action_(action) {}
  // `total_keys`: 0 if unknown.
  void Update(const BackupNamespace& space, std::uint64_t total_keys);
  void Finish(const BackupNamespace& space) { Print(space, 0); }

 private:
  void Print(const BackupNamespace& space, std::uint64_t total_keys);

  const char* action_;
  std::chrono::steady_clock::time_point printed_ = std::chrono::steady_clock::now();
};

// Of a reply to BACKUP.OPEN or NS.HISTORY.
BackupHistory HistoryIn(const RespReply& reply);
// The names, by ID. They include every namespace that was created before the call.
std::vector<std::string> ListNamespaces(RetryingClient& client);
// Reads the whole file.
BackupSummary VerifyBackup(BackupReader& file);
// `outcome` ends the text for people, as in "FILE is intact".
void PrintBackup(const std::string& path, const BackupSummary& summary, const char* outcome,
                 Form form);

}  // namespace quorate::cli
