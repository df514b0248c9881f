// tools/cli/backup_file.h — writes and reads the file of `quorate backup`.
//
// Model: a header, then for each namespace a record that describes it and its pages of rows, then an end record. Each
//   checksum covers the whole file up to that point, so a missing, repeated or moved record is detected too.
// Limits: one record in memory. Stored: do not change the layout (docs/reference/formats.md).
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

#include "net/backup_rows.h"
#include "net/tcp.h"

namespace quorate::cli {

struct BackupHistory {
  std::uint64_t revision = 0;
  std::uint64_t max_revisions = 0;
  std::uint64_t max_bytes = 0;
};

struct BackupNamespace {
  std::string name;
  std::uint64_t id = 0;
  std::string mode;
  std::uint64_t quota_keys = 0;
  std::uint64_t quota_bytes = 0;
  std::optional<BackupHistory> history = {};
  // Counted from its pages:
  std::uint64_t keys = 0;
  std::uint64_t bytes = 0;  // of keys and values
  std::uint64_t leases = 0;

  BackupLayout layout() const { return history ? BackupLayout::kHistory : BackupLayout::kPlain; }
  void Count(const BackupPage& page);
};

struct BackupSummary {
  std::uint64_t started_ms = 0;  // Unix time
  std::vector<BackupNamespace> namespaces;

  std::uint64_t keys() const;
};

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

  const BackupSummary& summary() const { return summary_; }

 private:
  // Gives the file a temporary name that is not in use. If `create` fails, it sets errno.
  void CreatePartial(const std::function<bool(const char*)>& create);
  void Write(std::string bytes);
  void WriteRecord(std::uint8_t type, std::string_view payload);
  [[noreturn]] void Fail() const;

  const std::string path_;
  const std::string directory_;
  std::string partial_path_;
  Fd file_;
  bool has_partial_path_ = false;  // otherwise it has no name, and vanishes with the process
  std::uint32_t checksum_ = 0;
  BackupSummary summary_;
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
