#include "storage/log/segment_files.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <cstdio>
#include <ctime>
#include <filesystem>
#include <memory>
#include <numeric>
#include <utility>

#include <map>
#include <set>
#include "absl/strings/str_cat.h"
#include "engine/base/check.h"
#include "storage/log/mirrored_kv.h"
#include "storage/log/patient_files.h"
#include "storage/log/segment_kv.h"
#include "storage/log/segment_owner.h"
#include "storage/log/segment_survey.h"
#include "storage/log/set_aside_entries.h"
#include "storage/system_error.h"
#include "storage/trash.h"

namespace quorate {
namespace {

constexpr std::string_view kPrefix = "segment-";
// Written at once. The kernel caches a file in pieces as large as its writes, and each later sync goes over a whole one.
constexpr std::size_t kZeros = 16 << 10;
constexpr std::size_t kMaxOpenSegments = 6;
constexpr std::size_t kMaxOpenMirrorSegments = 2;
constexpr const char* kMirrorDirectory = "/mirror";
constexpr const char* kSetAsideDirectory = "/damaged";
constexpr std::uint32_t kMaxSetAsideFiles = 128;
constexpr std::size_t kDirectIoAlignment = 4096;

absl::Status Failed(const std::string& path, std::string_view doing) {
  const std::error_code error = LastSystemError();
  return StatusOfPath(absl::StrCat(path, ": ", std::string(doing)), error);
}

// A missing file is damage, but a lack of descriptors or permissions is not.
absl::Status OpenFailed(const std::string& path) {
  if (errno == ENOENT) return absl::DataLossError(path + ": the file is missing");
  return Failed(path, "open");
}

// A node repeats the read (patient_files.h). For a tool that reads a log once, a media error is damage; file systems report
// a failed checksum or a corrupt extent as EBADMSG or EUCLEAN.
absl::Status ReadFailed(const std::string& path, int flags) {
  if (errno == ENOENT) return OpenFailed(path);
  const bool is_media = errno == EIO || errno == EBADMSG || errno == EUCLEAN || errno == ENODATA;
  const absl::Status status = Failed(path, "read");
  if (flags == O_RDWR && !absl::IsFailedPrecondition(status))
    return absl::UnavailableError(status.message());
  return is_media ? absl::DataLossError(status.message()) : status;
}

class Descriptor {
 public:
  explicit Descriptor(int fd = -1) : fd_(fd) {}
  Descriptor(Descriptor&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
  Descriptor& operator=(Descriptor&& other) noexcept {
    std::swap(fd_, other.fd_);
    return *this;
  }
  ~Descriptor() {
    if (fd_ >= 0) close(fd_);
  }
  int get() const { return fd_; }

 private:
  int fd_;
};

absl::Status SyncSegmentDirectory(const std::string& path) {
  const Descriptor directory(open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (directory.get() < 0 || fsync(directory.get()) != 0) return Failed(path, "sync");
  return absl::OkStatus();
}

class Folder final : public SegmentFiles {
 public:
  Folder(std::string path, Descriptor lock, int flags)
      : path_(std::move(path)), lock_(std::move(lock)), flags_(flags) {}
  // The mirror of the log in `parent`, whose lock covers it. Its directory is created with a file.
  Folder(const std::string& parent, int flags)
      : path_(parent + kMirrorDirectory),
        parent_(parent),
        flags_(flags),
        max_open_files_(kMaxOpenMirrorSegments) {}

  absl::StatusOr<std::vector<File>> List() override;
  absl::Status Create(const File& file, bool filled) override;
  absl::Status Remove(std::uint32_t id) override;
  absl::Status SetAside(std::uint32_t id) override;
  absl::Status Write(std::uint32_t id, std::uint64_t at, std::string_view bytes) override;
  absl::StatusOr<std::string> Read(std::uint32_t id, std::uint64_t at, std::size_t size) override;
  absl::Status Sync(std::uint32_t id) override;
  void Evict(std::uint32_t id) override {
    posix_fadvise(DescriptorOf(id), 0, 0, POSIX_FADV_DONTNEED);
  }
  absl::StatusOr<std::string> ReadUncached(std::uint32_t id, std::uint64_t at,
                                           std::size_t size) override;
  absl::StatusOr<std::uint64_t> Size(std::uint32_t id) override;

  const std::string& path() const { return path_; }
  std::string PathOf(std::uint32_t id) const { return absl::StrCat(path_, "/segment-", id); }

 private:
  absl::Status Make(const File& file, bool filled);
  absl::Status ReadEndedAt(std::uint32_t id, std::uint64_t at);
  absl::Status SyncFolder() const { return SyncSegmentDirectory(path_); }
  // -1, with errno set, if the file cannot be opened.
  int DescriptorOf(std::uint32_t id, int extra_flags = 0);

  struct OpenFile {
    Descriptor descriptor;
    std::uint64_t last_use = 0;
    bool is_dirty = false;  // it stays open until its sync, which must see any write error
  };

  const std::string path_;
  const std::string parent_;  // empty unless this is a mirror
  const Descriptor lock_;
  const int flags_;  // that files which are there are opened with
  const std::size_t max_open_files_ = kMaxOpenSegments;
  std::map<std::uint32_t, OpenFile> open_;
  std::uint64_t uses_ = 0;
  Trash trash_;
};

int Folder::DescriptorOf(std::uint32_t id, int extra_flags) {
  if (const auto found = open_.find(id); found != open_.end()) {
    found->second.last_use = ++uses_;
    return found->second.descriptor.get();
  }
  if (open_.size() >= max_open_files_) {
    const auto oldest =
        std::min_element(open_.begin(), open_.end(), [](const auto& a, const auto& b) {
          return std::pair(a.second.is_dirty, a.second.last_use) <
                 std::pair(b.second.is_dirty, b.second.last_use);
        });
    if (!oldest->second.is_dirty) open_.erase(oldest);
  }
  const int fd = open(PathOf(id).c_str(), flags_ | extra_flags | O_CLOEXEC, 0600);
  if (fd >= 0) open_.emplace(id, OpenFile{Descriptor(fd), ++uses_});
  return fd;
}

absl::StatusOr<std::vector<SegmentFiles::File>> Folder::List() {
  std::map<std::uint32_t, std::uint64_t> found;
  std::error_code error;
  std::filesystem::directory_iterator at(path_, error);
  if (!parent_.empty() && error == std::errc::no_such_file_or_directory) return std::vector<File>();
  for (; !error && at != std::filesystem::directory_iterator(); at.increment(error)) {
    const std::string name = at->path().filename().string();
    if (!name.starts_with(kPrefix)) continue;
    std::uint32_t id = 0;
    const char* const end = name.data() + name.size();
    const auto read = std::from_chars(name.data() + kPrefix.size(), end, id);
    if (read.ec != std::errc() || read.ptr != end) continue;
    const int fd = DescriptorOf(id);
    struct stat status = {};
    if (fd < 0 || fstat(fd, &status) != 0) return Failed(PathOf(id), "open");
    found[id] = static_cast<std::uint64_t>(status.st_size);
  }
  if (error) return absl::InternalError(absl::StrCat(path_, ": ", error.message()));
  // A process that was killed in `Create` may have left a file whose name is not durable yet.
  if (flags_ == O_RDWR) {
    if (absl::Status status = SyncFolder(); !status.ok()) return status;
  }
  std::vector<File> files;
  for (const auto& [id, size] : found) files.push_back({id, size});
  return files;
}

absl::Status Folder::Create(const File& file, bool filled) {
  absl::Status status = Make(file, filled);
  // What there is of it would take space, and be of no use.
  if (!status.ok()) Remove(file.id).IgnoreError();
  return status;
}

absl::Status Folder::Make(const File& file, bool filled) {
  const std::string path = PathOf(file.id);
  open_.erase(file.id);
  if (!parent_.empty()) {
    if (mkdir(path_.c_str(), 0777) != 0 && errno != EEXIST) return Failed(path_, "create");
    if (absl::Status status = SyncSegmentDirectory(parent_); !status.ok()) return status;
  }
  const int fd = DescriptorOf(file.id, O_CREAT | O_TRUNC);
  if (fd < 0) return Failed(path, "create");
  errno = posix_fallocate(fd, 0, static_cast<off_t>(file.size));
  if (errno != 0) return Failed(path, "allocate space");
  const std::string zeros(kZeros, '\0');
  for (std::uint64_t at = 0; filled && at < file.size; at += kZeros) {
    const auto size = static_cast<std::size_t>(std::min<std::uint64_t>(kZeros, file.size - at));
    absl::Status status = Write(file.id, at, std::string_view(zeros).substr(0, size));
    if (!status.ok()) return status;
  }
  if (fsync(fd) != 0) return Failed(path, "sync");
  open_.at(file.id).is_dirty = false;
  return SyncFolder();
}

absl::Status Folder::Remove(std::uint32_t id) {
  open_.erase(id);
  if (parent_.empty() && trash_.Add(PathOf(id))) return absl::OkStatus();
  if (unlink(PathOf(id).c_str()) != 0 && errno != ENOENT) return Failed(PathOf(id), "remove");
  return absl::OkStatus();
}

// The mirror holds nothing that the log lacks. File IDs are reused, so the kept files get new ones.
absl::Status Folder::SetAside(std::uint32_t id) {
  if (!parent_.empty()) return Remove(id);
  open_.erase(id);
  const std::string directory = path_ + kSetAsideDirectory;
  if (mkdir(directory.c_str(), 0777) != 0 && errno != EEXIST) return Failed(directory, "create");
  if (absl::Status status = SyncFolder(); !status.ok()) return status;
  for (std::uint32_t number = 1; number <= kMaxSetAsideFiles; ++number) {
    const std::string kept = absl::StrCat(directory, "/segment-", number);
    if (access(kept.c_str(), F_OK) == 0) continue;
    if (errno != ENOENT) return Failed(kept, "stat");
    if (std::rename(PathOf(id).c_str(), kept.c_str()) == 0) return SyncSegmentDirectory(directory);
    return errno == ENOENT ? absl::OkStatus() : Failed(PathOf(id), "rename");
  }
  return Remove(id);
}

absl::Status Folder::Write(std::uint32_t id, std::uint64_t at, std::string_view bytes) {
  const int fd = DescriptorOf(id);
  if (fd < 0) return OpenFailed(PathOf(id));
  open_.at(id).is_dirty = true;
  while (!bytes.empty()) {
    const ssize_t size = pwrite(fd, bytes.data(), bytes.size(), static_cast<off_t>(at));
    if (size < 0 && errno == EINTR) continue;
    if (size <= 0) return Failed(PathOf(id), "write");
    bytes.remove_prefix(static_cast<std::size_t>(size));
    at += static_cast<std::uint64_t>(size);
  }
  return absl::OkStatus();
}

absl::StatusOr<std::string> Folder::Read(std::uint32_t id, std::uint64_t at, std::size_t size) {
  const int fd = DescriptorOf(id);
  if (fd < 0) return ReadFailed(PathOf(id), flags_);
  std::string bytes(size, '\0');
  for (std::size_t done = 0; done < size;) {
    const ssize_t read = pread(fd, bytes.data() + done, size - done, static_cast<off_t>(at + done));
    if (read < 0 && errno == EINTR) continue;
    if (read < 0) return ReadFailed(PathOf(id), flags_);
    if (read == 0) return ReadEndedAt(id, at + done);
    done += static_cast<std::size_t>(read);
  }
  return bytes;
}

absl::Status Folder::ReadEndedAt(std::uint32_t id, std::uint64_t at) {
  struct stat status = {};
  if (fstat(DescriptorOf(id), &status) != 0) return ReadFailed(PathOf(id), flags_);
  if (static_cast<std::uint64_t>(status.st_size) <= at)
    return absl::DataLossError(PathOf(id) + ": the file was truncated");
  return {flags_ == O_RDWR ? absl::StatusCode::kUnavailable : absl::StatusCode::kInternal,
          absl::StrCat(PathOf(id), ": a read ended early, at byte ", at)};
}

// Direct I/O leaves the page cache as it is, so it does not slow down later writes and reads.
absl::StatusOr<std::string> Folder::ReadUncached(std::uint32_t id, std::uint64_t at,
                                                 std::size_t size) {
  const std::string path = PathOf(id);
  const Descriptor file(open(path.c_str(), O_RDONLY | O_DIRECT | O_CLOEXEC));
  if (file.get() < 0) return Read(id, at, size);
  const auto skipped = static_cast<std::size_t>(at % kDirectIoAlignment);
  const std::size_t length =
      (skipped + size + kDirectIoAlignment - 1) / kDirectIoAlignment * kDirectIoAlignment;
  std::string buffer(length + kDirectIoAlignment, '\0');
  void* aligned = buffer.data();
  std::size_t space = buffer.size();
  std::align(kDirectIoAlignment, length, aligned, space);
  const ssize_t read = pread(file.get(), aligned, length, static_cast<off_t>(at - skipped));
  if (read < 0 && errno != EINVAL && errno != EINTR) return ReadFailed(path, flags_);
  if (read < static_cast<ssize_t>(skipped + size)) return Read(id, at, size);
  return buffer.substr(buffer.size() - space + skipped, size);
}

absl::StatusOr<std::uint64_t> Folder::Size(std::uint32_t id) {
  const std::string path = PathOf(id);
  struct stat named = {};
  struct stat opened = {};
  const auto found = open_.find(id);
  const bool is_open = found != open_.end();
  if (is_open && fstat(found->second.descriptor.get(), &opened) != 0) return Failed(path, "stat");
  if (stat(path.c_str(), &named) != 0) {
    absl::Status missing = OpenFailed(path);
    const std::string& log = parent_.empty() ? path_ : parent_;
    const bool is_deleted = (is_open && opened.st_nlink == 0) || access(log.c_str(), F_OK) == 0;
    return is_deleted ? missing : absl::UnavailableError(log + ": the directory was moved");
  }
  if (is_open && opened.st_ino != named.st_ino)
    return absl::DataLossError(path + ": the file was replaced");
  return static_cast<std::uint64_t>(named.st_size);
}

absl::Status Folder::Sync(std::uint32_t id) {
  const int fd = DescriptorOf(id);
  if (fd < 0 || fdatasync(fd) != 0) return Failed(PathOf(id), "sync");
  open_.at(id).is_dirty = false;
  return absl::OkStatus();
}

class DiskOfFolder final : public PatientFiles::Disk {
 public:
  explicit DiskOfFolder(const Folder& files) : files_(files) {}

  MonoTime Now() override {
    timespec time = {};
    clock_gettime(CLOCK_MONOTONIC, &time);
    return MonoTime{Seconds(time.tv_sec).ns + time.tv_nsec};
  }
  void Pause() override {
    constexpr useconds_t kMicroseconds = 200'000;
    usleep(kMicroseconds);
  }
  bool ReadsNewFile() override { return ReadsNewSegment(files_.path()); }
  std::string PathOf(std::uint32_t id) const override { return files_.PathOf(id); }

 private:
  const Folder& files_;
};

std::unique_ptr<SegmentFiles> WithPatience(std::unique_ptr<Folder> files,
                                           const ReadFaultPolicy& faults) {
  auto disk = std::make_unique<DiskOfFolder>(*files);
  return std::make_unique<PatientFiles>(std::move(files), std::move(disk), faults);
}

// Files of which none is changed: one that is written to is in memory from then on.
class Draft final : public SegmentFiles {
 public:
  explicit Draft(std::unique_ptr<SegmentFiles> files) : files_(std::move(files)) {}

  absl::StatusOr<std::vector<File>> List() override;
  absl::Status Create(const File& file, bool /*filled*/) override {
    written_[file.id].assign(static_cast<std::size_t>(file.size), '\0');
    return absl::OkStatus();
  }
  absl::Status Remove(std::uint32_t id) override {
    written_.erase(id);
    removed_.insert(id);
    return absl::OkStatus();
  }
  absl::Status Write(std::uint32_t id, std::uint64_t at, std::string_view bytes) override;
  absl::StatusOr<std::string> Read(std::uint32_t id, std::uint64_t at, std::size_t size) override {
    const auto written = written_.find(id);
    if (written == written_.end()) return files_->Read(id, at, size);
    return written->second.substr(static_cast<std::size_t>(at), size);
  }
  absl::Status Sync(std::uint32_t /*id*/) override { return absl::OkStatus(); }

 private:
  const std::unique_ptr<SegmentFiles> files_;
  std::map<std::uint32_t, std::string> written_;
  std::set<std::uint32_t> removed_;
};

absl::StatusOr<std::vector<SegmentFiles::File>> Draft::List() {
  absl::StatusOr<std::vector<File>> files = files_->List();
  if (!files.ok()) return files;
  std::erase_if(*files, [this](const File& file) {
    return removed_.contains(file.id) || written_.contains(file.id);
  });
  for (const auto& [id, bytes] : written_) files->push_back({id, bytes.size()});
  std::ranges::sort(*files, {}, &File::id);
  return files;
}

absl::Status Draft::Write(std::uint32_t id, std::uint64_t at, std::string_view bytes) {
  if (!written_.contains(id)) {
    const absl::StatusOr<std::uint64_t> size = files_->Size(id);
    if (!size.ok()) return size.status();
    absl::StatusOr<FileImage> image = ReadFileImage(*files_, id, *size);
    if (!image.ok()) return image.status();
    written_[id] = std::move(image->bytes);
  }
  written_.at(id).replace(static_cast<std::size_t>(at), bytes.size(), bytes);
  return absl::OkStatus();
}

// RocksDB's, which kept the log of the first format.
bool HoldsFormer(const std::string& folder) {
  std::error_code error;  // of which others speak
  return std::filesystem::exists(folder + "/CURRENT", error);
}

absl::StatusOr<bool> HasSegmentFile(const std::string& folder) {
  std::error_code error;
  std::filesystem::directory_iterator at(folder, error);
  for (; !error && at != std::filesystem::directory_iterator(); at.increment(error)) {
    if (at->path().filename().string().starts_with(kPrefix)) return true;
  }
  if (error && error != std::errc::no_such_file_or_directory) return StatusOfPath(folder, error);
  return false;
}

std::unique_ptr<SegmentFiles> OpenMirrorFiles(const std::string& folder, FolderAccess access,
                                              const ReadFaultPolicy& faults) {
  if (access == FolderAccess::kWrite)
    return WithPatience(std::make_unique<Folder>(folder, O_RDWR), faults);
  return std::make_unique<Draft>(std::make_unique<Folder>(folder, O_RDONLY));
}

}  // namespace

absl::StatusOr<bool> HoldsSegments(const std::string& folder) {
  for (const std::string& directory : {folder, folder + kMirrorDirectory}) {
    absl::StatusOr<bool> found = HasSegmentFile(directory);
    if (!found.ok() || *found) return found;
  }
  return HoldsFormer(folder);
}

absl::StatusOr<std::unique_ptr<SegmentFiles>> OpenSegmentFiles(const std::string& folder,
                                                               FolderAccess access,
                                                               const ReadFaultPolicy& faults) {
  if (HoldsFormer(folder)) {
    return absl::FailedPreconditionError(absl::StrCat(
        folder, ": written by an earlier release in a format that this release cannot read"));
  }
  const bool reads = access == FolderAccess::kReadOnly;
  std::error_code error;
  if (!reads) std::filesystem::create_directories(folder, error);
  if (error) return StatusOfPath(folder, error);
  const std::string path = folder + "/LOCK";
  Descriptor lock(open(path.c_str(), (reads ? O_RDONLY : O_RDWR | O_CREAT) | O_CLOEXEC, 0600));
  // A copy may have been made without it.
  const bool none = reads && lock.get() < 0 && errno == ENOENT;
  if (lock.get() < 0 && !none) return Failed(path, "open");
  if (!none && flock(lock.get(), (reads ? LOCK_SH : LOCK_EX) | LOCK_NB) != 0) {
    if (errno != EWOULDBLOCK) return Failed(path, "lock");
    return absl::UnavailableError(absl::StrCat(
        folder, ": locked by another process; check whether a node is already running on it"));
  }
  auto files = std::make_unique<Folder>(folder, std::move(lock), reads ? O_RDONLY : O_RDWR);
  if (reads) return std::make_unique<Draft>(std::move(files));
  Trash::DeleteLeftovers(folder);
  return WithPatience(std::move(files), faults);
}

// If no file is this node's, the settings are more likely wrong, and opening the log says whose it is.
absl::Status CheckNoForeignSegments(const std::string& folder, std::uint32_t seed) {
  Folder main(folder, Descriptor(), O_RDONLY);
  Folder mirror(folder, O_RDONLY);
  bool has_own = false;
  std::string foreign;
  for (Folder* const files : {&main, &mirror}) {
    for (const SegmentFiles::File& file :
         files->List().value_or(std::vector<SegmentFiles::File>())) {
      const SegmentOwner owner = FindSegmentOwner(*files, file, seed);
      has_own = has_own || owner == SegmentOwner::kSelf;
      if (owner == SegmentOwner::kOther)
        absl::StrAppend(&foreign, foreign.empty() ? "" : ", ", files->PathOf(file.id));
    }
  }
  if (foreign.empty() || !has_own) return absl::OkStatus();
  return absl::DataLossError(absl::StrCat(
      foreign,
      ": written by another node or cluster. Check the settings `node` and `cluster`. If they are "
      "right, move each of these files out of the data directory and start the node, which repairs "
      "from its peers whatever they have overwritten"));
}

bool ReadsNewSegment(const std::string& folder) {
  const std::string probe = folder + "/segment-probe";
  alignas(kDirectIoAlignment) std::array<unsigned char, kDirectIoAlignment> written{};
  alignas(kDirectIoAlignment) std::array<unsigned char, kDirectIoAlignment> read{};
  std::iota(written.begin(), written.end(), std::uint8_t{1});
  constexpr int kFlags = O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC;
  Descriptor file(open(probe.c_str(), kFlags | O_DIRECT, 0600));
  if (file.get() < 0 && errno == EINVAL) file = Descriptor(open(probe.c_str(), kFlags, 0600));
  const bool writes = file.get() >= 0 &&
                      pwrite(file.get(), written.data(), written.size(), 0) == std::ssize(written);
  // A full disk says nothing about reads, and must not defer a verdict for ever.
  const bool is_full = !writes && (errno == ENOSPC || errno == EDQUOT);
  const bool reads = writes && pread(file.get(), read.data(), read.size(), 0) == std::ssize(read);
  unlink(probe.c_str());
  return is_full || (reads && read == written);
}

void RemoveSetAsideSegments(const std::string& folder) {
  std::error_code error;  // the next boot tries again
  if (std::filesystem::exists(folder + kSetAsideDirectory, error))
    std::filesystem::remove_all(folder + kSetAsideDirectory, error);
}

absl::StatusOr<std::unique_ptr<Kv>> OpenSegmentKv(const std::string& folder, FolderAccess access,
                                                  const ReadFaultPolicy& faults) {
  absl::StatusOr<std::unique_ptr<SegmentFiles>> files = OpenSegmentFiles(folder, access, faults);
  if (!files.ok()) return files.status();
  absl::StatusOr<std::unique_ptr<MirroredKv>> kv = MirroredKv::Open(
      *std::move(files), OpenMirrorFiles(folder, access, faults), {.name = folder});
  if (!kv.ok())
    return absl::Status(kv.status().code(),
                        absl::StrCat(folder, ": ", std::string(kv.status().message())));
  // Only the mirror shows that the log's end was read right. A crash during its creation also leaves it empty.
  const std::string mirror = folder + kMirrorDirectory;
  if (faults.report && (*kv)->damage().ok() && !(*kv)->has_usable_mirror() &&
      HasSegmentFile(mirror).value_or(true))
    faults.report(absl::DataLossError(mirror + ": no intact checkpoint was read"));
  // A write would begin the repair of new damage, which the caller may first want to confirm.
  const bool may_write = access == FolderAccess::kReadOnly || (*kv)->damage().ok();
  Folder set_aside(folder + kSetAsideDirectory, Descriptor(), O_RDONLY);
  if (std::error_code error; may_write && std::filesystem::exists(set_aside.path(), error)) {
    if (absl::Status status = TakeBackEntries(set_aside, **kv); !status.ok()) return status;
  }
  return std::unique_ptr<Kv>(*std::move(kv));
}

}  // namespace quorate
