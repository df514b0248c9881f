// tools/cli/backup_file.h — writes and reads the file of `quorate backup`.
//
// Model: see storage/backup/backup_records.h.
// Limits: one record in memory.
// Errors: Failure is thrown: 74 if the file cannot be written, 1 if it cannot be read or is damaged.
#pragma once
#include <cstdint>
#include <cstdio>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "net/transport/tcp.h"
#include "storage/backup/backup_records.h"

namespace quorate::cli {

// Nothing appears at the path, and a file that is there stays as it is, until `Commit`.
class BackupWriter {
 public:
  explicit BackupWriter(std::string path);
  ~BackupWriter();
  BackupWriter(const BackupWriter&) = delete;
  BackupWriter& operator=(const BackupWriter&) = delete;

  void Start(std::uint64_t started_ms);
  void AddNamespace(const BackupNamespace& space);
  // Of the last namespace.
  void AddPage(std::string_view page);
  // Makes the file durable under its name.
  void Commit();

  const BackupSummary& summary() const { return encoder_.summary(); }

 private:
  // Gives the file a temporary name that is not in use. If `create` fails, it sets errno.
  void CreatePartial(const std::function<bool(const char*)>& create);
  void Write(std::string_view bytes);
  [[noreturn]] void Fail() const;

  const std::string path_;
  const std::string directory_;
  std::string partial_path_;
  Fd file_;
  bool has_partial_path_ = false;  // otherwise it has no name, and vanishes with the process
  BackupEncoder encoder_;
};

class BackupReader {
 public:
  explicit BackupReader(std::string path);

  // Reads and checks the header.
  void Rewind();
  // Skips what is left of the current namespace. nullopt: the file has ended, and is complete.
  std::optional<BackupNamespace> NextNamespace();
  // Valid until the next call. nullopt: the current namespace has no more pages.
  std::optional<BackupPage> NextPage();

  // Of what was read since `Rewind`.
  const BackupSummary& summary() const { return summary_; }

 private:
  std::string Read(std::size_t size);
  void ReadChecksum();
  void ReadRecord();
  [[noreturn]] void Fail(const std::string& why) const;

  const std::string path_;
  std::unique_ptr<std::FILE, int (*)(std::FILE*)> file_;
  std::uint32_t format_ = 0;
  std::uint64_t offset_ = 0;
  std::uint32_t checksum_ = 0;
  std::uint8_t type_ = 0;  // of the record that was read ahead; 0: none
  std::string payload_;
  BackupSummary summary_;
};

}  // namespace quorate::cli
