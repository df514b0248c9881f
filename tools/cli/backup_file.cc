#include "tools/cli/backup_file.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <utility>

#include "absl/strings/str_cat.h"
#include "tools/cli/failure.h"

namespace quorate::cli {
namespace {

std::string DirectoryOf(const std::string& path) {
  const std::filesystem::path parent = std::filesystem::path(path).parent_path();
  return parent.empty() ? "." : parent.string();
}

}  // namespace

// ---- writing --------------------------------------------------------------------------------------------

BackupWriter::BackupWriter(std::string path)
    : path_(std::move(path)), directory_(DirectoryOf(path_)) {
  std::error_code ignored;
  const std::filesystem::file_status there = std::filesystem::symlink_status(path_, ignored);
  if (std::filesystem::exists(there) && !std::filesystem::is_regular_file(there))
    throw Failure(kNoOutput, path_ + ": cannot write the backup: it is not a regular file");
  if (access("/proc/self/fd", F_OK) == 0)
    file_ = Fd(open(directory_.c_str(), O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600));
  if (file_.is_open()) return;
  // Some file systems have no unnamed files.
  CreatePartial([this](const char* name) {
    file_ = Fd(open(name, O_CREAT | O_EXCL | O_WRONLY | O_CLOEXEC, 0600));
    return file_.is_open();
  });
}

// Process IDs repeat, above all in containers. A file that has the name is left alone: it may
// belong to a backup that is running in another container or on another machine.
void BackupWriter::CreatePartial(const std::function<bool(const char*)>& create) {
  const std::string first = absl::StrCat(path_, ".partial-", getpid());
  partial_path_ = first;
  for (std::uint64_t attempt = 1; !create(partial_path_.c_str()); ++attempt) {
    if (errno != EEXIST) Fail();
    partial_path_ = absl::StrCat(first, "-", attempt);
  }
  has_partial_path_ = true;
}

BackupWriter::~BackupWriter() {
  if (has_partial_path_) unlink(partial_path_.c_str());
}

void BackupWriter::Fail() const {
  throw Failure(kNoOutput,
                absl::StrCat(path_, ": cannot write the backup: ", std::strerror(errno)));
}

void BackupWriter::Write(std::string_view bytes) {
  for (std::string_view rest = bytes; !rest.empty();) {
    const ssize_t written = write(file_.get(), rest.data(), rest.size());
    if (written < 0 && errno == EINTR) continue;
    if (written <= 0) Fail();
    rest.remove_prefix(static_cast<std::size_t>(written));
  }
}

void BackupWriter::Start(std::uint64_t started_ms) {
  Write(encoder_.Header(kBackupFormat, started_ms));
}

void BackupWriter::AddNamespace(const BackupNamespace& space) { Write(encoder_.Namespace(space)); }

void BackupWriter::AddPage(std::string_view page) {
  const std::optional<std::string> record = encoder_.Page(page);
  if (!record) throw Failure(kRefused, "the node has sent a malformed page");
  Write(*record);
}

void BackupWriter::Commit() {
  Write(encoder_.End());
  if (fsync(file_.get()) != 0) Fail();
  if (!has_partial_path_) {
    // A link cannot replace a file, but a rename can.
    const std::string unnamed = absl::StrCat("/proc/self/fd/", file_.get());
    CreatePartial([&unnamed](const char* name) {
      return linkat(AT_FDCWD, unnamed.c_str(), AT_FDCWD, name, AT_SYMLINK_FOLLOW) == 0;
    });
  }
  if (std::rename(partial_path_.c_str(), path_.c_str()) != 0) Fail();
  has_partial_path_ = false;
  const Fd directory(open(directory_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (directory.is_open() && fsync(directory.get()) != 0 && errno != EINVAL) Fail();
}

// ---- reading --------------------------------------------------------------------------------------------

BackupReader::BackupReader(std::string path)
    : path_(std::move(path)), file_(std::fopen(path_.c_str(), "rbe"), std::fclose) {
  if (file_ == nullptr) Fail(std::strerror(errno));
}

void BackupReader::Fail(const std::string& why) const {
  throw Failure(kRefused, absl::StrCat(path_, ": ", why));
}

std::string BackupReader::Read(std::size_t size) {
  std::string bytes(size, '\0');
  const std::size_t got = std::fread(bytes.data(), 1, size, file_.get());
  offset_ += got;
  if (std::ferror(file_.get()) != 0) Fail(std::strerror(errno));
  if (got < size)
    Fail(absl::StrCat("the backup is truncated or damaged: unexpected end at byte ", offset_));
  checksum_ = Crc32c(bytes, checksum_);
  return bytes;
}

void BackupReader::ReadChecksum() {
  const std::uint32_t expected = checksum_;
  if (Decoder(Read(4)).U32() != expected)
    Fail(absl::StrCat("the backup is damaged: checksum mismatch at byte ", offset_ - 4));
  checksum_ = expected;  // it does not cover earlier checksums
}

void BackupReader::Rewind() {
  if (offset_ > 0 && std::fseek(file_.get(), 0, SEEK_SET) != 0)
    Fail("cannot read the backup a second time; it must be a regular file");
  offset_ = 0;
  checksum_ = 0;
  type_ = 0;
  if (Read(kBackupMagic.size()) != kBackupMagic) Fail("not a file of `quorate backup`");
  format_ = Decoder(Read(4)).U32();
  if (format_ < 1 || format_ > kPaddedBackupFormat) {
    Fail(absl::StrCat("backup format ", format_,
                      " is not supported; this release reads formats 1 to ", kPaddedBackupFormat));
  }
  summary_ = {Decoder(Read(8)).U64(), {}};
  ReadChecksum();
}

void BackupReader::ReadRecord() {
  const std::uint8_t type = Decoder(Read(1)).U8();
  const std::uint32_t size = Decoder(Read(4)).U32();
  const bool is_expected = type == kNamespaceRecord || type == kEndRecord ||
                           (type == kRowsRecord && !summary_.namespaces.empty());
  if (!is_expected || size > kMaxRecordBytes)
    Fail(absl::StrCat("the backup is damaged: invalid record at byte ", offset_ - 5));
  payload_ = Read(size);
  ReadChecksum();
  type_ = type;
}

std::optional<BackupPage> BackupReader::NextPage() {
  if (type_ == 0) ReadRecord();
  if (type_ != kRowsRecord) return std::nullopt;
  type_ = 0;
  BackupNamespace& space = summary_.namespaces.back();
  std::optional<BackupPage> page = DecodeBackupPage(space.layout(), payload_);
  if (!page) Fail(absl::StrCat("the backup is damaged: malformed rows before byte ", offset_));
  space.Count(*page);
  return page;
}

std::optional<BackupNamespace> BackupReader::NextNamespace() {
  while (NextPage()) {
  }
  if (type_ == kEndRecord) {
    std::string totals = EncodeTotals(summary_);
    if (format_ == kPaddedBackupFormat) totals.resize(std::max(totals.size(), payload_.size()));
    if (payload_ != totals) Fail("the backup is damaged: its totals do not match");
    if (std::fgetc(file_.get()) != EOF)
      Fail(absl::StrCat("the backup is damaged: data follows its end at byte ", offset_));
    return std::nullopt;
  }
  type_ = 0;
  Decoder in(payload_);
  BackupNamespace space{std::string(in.Bytes()), in.U64(), std::string(in.Bytes()), in.U64(),
                        in.U64()};
  if (format_ >= 2 && in.left() > 0) space.history = {in.U64(), in.U64(), in.U64()};
  if (!in.done() || (space.mode != "strong" && space.mode != "eventual"))
    Fail(absl::StrCat("the backup is damaged: malformed namespace before byte ", offset_));
  summary_.namespaces.push_back(space);
  return space;
}

}  // namespace quorate::cli
