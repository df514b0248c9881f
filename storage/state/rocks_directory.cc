#include "storage/state/rocks_directory.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <fstream>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "storage/trash.h"

namespace quorate {
namespace {

constexpr const char* kKeepMarker = "/KEEP";
constexpr int kMaxSetAside = 8;

std::string SetAsideName(const std::string& path, int number) {
  return absl::StrCat(path, ".damaged", number == 1 ? "" : absl::StrCat(".", number));
}

std::vector<std::filesystem::path> ListDatabaseFiles(const std::string& path,
                                                     std::error_code& error) {
  std::vector<std::filesystem::path> files;
  for (std::filesystem::directory_iterator at(path, error); !error && at != end(at);
       at.increment(error)) {
    if (at->path().extension() != Trash::kExtension) files.push_back(at->path());
  }
  return files;
}

std::uint64_t DatabaseBytes(const std::string& path, std::error_code& error) {
  std::uint64_t bytes = 0;
  for (const std::filesystem::path& file : ListDatabaseFiles(path, error)) {
    std::error_code deleted;  // by a compaction
    const std::uint64_t size = std::filesystem::file_size(file, deleted);
    if (!deleted) bytes += size;
  }
  return bytes;
}

std::error_code LinkDatabaseFiles(const std::string& from, const std::string& to) {
  std::error_code error;
  const std::vector<std::filesystem::path> files = ListDatabaseFiles(from, error);
  if (!error) std::filesystem::create_directory(to, error);
  for (const std::filesystem::path& file : files) {
    if (!error) std::filesystem::create_hard_link(file, to / file.filename(), error);
  }
  return error;
}

absl::Status DirectoryStatus(const std::error_code& error, const std::string& doing) {
  if (!error) return absl::OkStatus();
  const std::string text = absl::StrCat("cannot ", doing, ": ", error.message());
  return error == std::errc::no_space_on_device ? absl::ResourceExhaustedError(text)
                                                : absl::InternalError(text);
}

bool IsKnownAbsent(const std::string& path) {
  std::error_code error;
  return !std::filesystem::exists(path, error) && !error;
}

absl::Status RemoveDirectoryTree(const std::string& path) {
  std::error_code error;
  std::filesystem::remove_all(path, error);
  return DirectoryStatus(error, "delete " + path);
}

absl::Status SyncDirectoryEntries(const std::string& path) {
  const int fd = open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  const int code = fd >= 0 && fsync(fd) == 0 ? 0 : errno;
  if (fd >= 0) close(fd);
  return DirectoryStatus({code, std::generic_category()}, "sync " + path);
}

}  // namespace

RocksDirectory::RocksDirectory(const std::string& path) {
  std::filesystem::path real(path);
  std::error_code error;
  const std::filesystem::path target = std::filesystem::read_symlink(real, error);
  if (!error) real = real.parent_path() / target;
  if (!real.has_filename()) real = real.parent_path();
  path_ = real.string();
  parent_ = real.has_parent_path() ? real.parent_path().string() : ".";
}

std::string RocksDirectory::current() const {
  const bool is_interrupted =
      IsKnownAbsent(path_) && !IsKnownAbsent(replaced()) && !IsKnownAbsent(copy());
  return is_interrupted ? copy() : path_;
}

absl::Status RocksDirectory::Rename(const std::string& from, const std::string& to) const {
  std::error_code error;
  std::filesystem::rename(from, to, error);
  if (error) return DirectoryStatus(error, absl::StrCat("rename ", from, " to ", to));
  return SyncDirectoryEntries(parent_);
}

absl::Status RocksDirectory::CleanUp() const {
  absl::Status status = current() == path_ ? absl::OkStatus() : Rename(copy(), path_);
  std::error_code error;
  const bool is_kept = std::filesystem::exists(replaced() + kKeepMarker, error);
  status.Update(DirectoryStatus(error, "inspect " + replaced()));
  if (status.ok() && is_kept) status = MoveAside(replaced());
  for (const std::string& leftover : {replaced(), copy(), links()}) {
    if (status.ok() && !IsKnownAbsent(leftover)) status = RemoveDirectoryTree(leftover);
  }
  return status;
}

absl::Status RocksDirectory::CheckCanCopy(std::uint64_t spare_bytes) const {
  struct stat own = {};
  struct stat parent = {};
  if (stat(path_.c_str(), &own) != 0 || stat(parent_.c_str(), &parent) != 0)
    return DirectoryStatus({errno, std::generic_category()}, "inspect " + path_);
  if (own.st_dev != parent.st_dev)
    return absl::InternalError(absl::StrCat("cannot replace ", path_, ": it is a mount point"));
  std::error_code error;
  const std::uint64_t needed = spare_bytes + DatabaseBytes(path_, error);
  const std::uint64_t free = error ? 0 : std::filesystem::space(path_, error).available;
  if (error) return DirectoryStatus(error, "measure " + path_);
  if (free >= needed) return absl::OkStatus();
  return absl::ResourceExhaustedError(
      absl::StrCat("a copy of ", path_, " needs ", needed, " free bytes, but there are ", free));
}

absl::Status RocksDirectory::LinkCopy() const {
  return DirectoryStatus(LinkDatabaseFiles(copy(), links()),
                         absl::StrCat("link the files of ", copy(), " into ", links()));
}

absl::Status RocksDirectory::KeepWhenReplaced() const {
  if (!std::ofstream(path_ + kKeepMarker))
    return DirectoryStatus({errno, std::generic_category()}, "create " + path_ + kKeepMarker);
  return SyncDirectoryEntries(path_);
}

absl::Status RocksDirectory::InstallCopy() const {
  absl::Status status = SyncDirectoryEntries(copy());
  if (status.ok()) status = SyncDirectoryEntries(parent_);
  if (status.ok()) status = Rename(path_, replaced());
  return status.ok() ? Rename(copy(), path_) : status;
}

// After a partial repair, each of the databases may have the only copy of some namespace.
absl::StatusOr<std::string> RocksDirectory::NextSetAsideName() const {
  for (int number = 1; number <= kMaxSetAside; ++number) {
    std::string name = SetAsideName(path_, number);
    std::error_code error;
    if (std::filesystem::exists(name, error)) continue;
    if (error) return DirectoryStatus(error, "inspect " + name);
    return name;
  }
  return absl::DataLossError(
      absl::StrCat(path_, " is damaged, and ", kMaxSetAside,
                   " earlier copies of it await repair; move ", SetAsideName(path_, kMaxSetAside),
                   " to another place and start the node again, or replace this member"));
}

absl::Status RocksDirectory::MoveAside(const std::string& database) const {
  const absl::StatusOr<std::string> name = NextSetAsideName();
  return name.ok() ? Rename(database, *name) : name.status();
}

absl::Status RocksDirectory::SetAside() const {
  absl::Status status = CleanUp();
  if (!status.ok() || IsKnownAbsent(path_)) return status;
  std::error_code error;
  const bool has_rows = std::ranges::any_of(
      ListDatabaseFiles(path_, error),
      [](const std::filesystem::path& file) { return file.extension() == ".sst"; });
  status = has_rows || error ? MoveAside(path_) : Rename(path_, links());
  if (!status.ok()) return status;
  // A symbolic link to the database must not dangle.
  std::filesystem::create_directory(path_, error);
  return error ? DirectoryStatus(error, "create " + path_) : CleanUp();
}

absl::Status RocksDirectory::SetLinksAside() const {
  // An earlier start has done so, and failed before it replaced the MANIFEST and CURRENT.
  for (const std::string& kept : SetAsideStores()) {
    std::error_code absent;
    if (std::filesystem::equivalent(kept + "/CURRENT", path_ + "/CURRENT", absent))
      return absl::OkStatus();
  }
  const std::error_code error = LinkDatabaseFiles(path_, links());
  if (error == std::errc::cross_device_link || error == std::errc::operation_not_permitted ||
      error == std::errc::operation_not_supported)
    return RemoveDirectoryTree(links());
  absl::Status status = DirectoryStatus(error, "link the files of " + path_);
  if (status.ok()) status = SyncDirectoryEntries(links());
  return status.ok() ? MoveAside(links()) : status;
}

std::vector<std::string> RocksDirectory::SetAsideStores() const {
  std::vector<std::string> names;
  for (int number = 1; number <= kMaxSetAside; ++number) {
    if (std::string name = SetAsideName(path_, number); !IsKnownAbsent(name))
      names.push_back(std::move(name));
  }
  return names;
}

absl::Status RocksDirectory::RemoveDamaged() const {
  absl::Status status;
  for (const std::string& name : SetAsideStores()) status.Update(RemoveDirectoryTree(name));
  return status;
}

// Rows are counted before compression, so there is no limit if all the files would fit.
std::uint64_t MaxBytesToCopyFrom(const std::string& directory, std::uint64_t spare_bytes) {
  std::error_code error;
  const std::uint64_t stored = DatabaseBytes(directory, error);
  const std::uint64_t free = error ? 0 : std::filesystem::space(directory, error).available;
  const std::uint64_t usable = error ? 0 : free - std::min(free / 2, spare_bytes);
  return usable > stored ? UINT64_MAX : usable;
}

void EvictFromPageCache(const std::string& directory) {
  std::error_code error;
  for (const std::filesystem::path& file : ListDatabaseFiles(directory, error)) {
    if (file.filename() == "LOCK") continue;  // closing it would release the process's lock
    const int fd = open(file.c_str(), O_RDONLY | O_CLOEXEC);
    if (fd < 0) continue;
    posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
    close(fd);
  }
}

}  // namespace quorate
