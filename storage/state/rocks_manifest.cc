#include "storage/state/rocks_manifest.h"

#include <rocksdb/file_system.h>

#include <algorithm>
#include <bit>
#include <utility>

#include "engine/base/bytes.h"

namespace quorate {
namespace {

constexpr std::size_t kManifestHeaderBytes = 7;
constexpr std::uint8_t kWholeEdit = 1;  // record types
constexpr std::uint8_t kLastPartOfEdit = 4;
constexpr std::uint8_t kDeletedFileTag = 6;

std::uint32_t MaskedCrc(std::string_view bytes) {
  return std::rotr(Crc32c(bytes), 15) + 0xa282ead8U;
}

std::size_t RestOfBlock(std::size_t at) { return kManifestBlockBytes - at % kManifestBlockBytes; }

// With the header, and as that claims.
std::size_t ManifestRecordSize(std::string_view bytes, std::size_t at) {
  Decoder in(bytes.substr(at));
  in.U32();
  const std::size_t low = in.U8();
  return kManifestHeaderBytes + (low | std::size_t{in.U8()} << 8);
}

std::size_t NextManifestRecord(std::string_view bytes, std::size_t at) {
  at += ManifestRecordSize(bytes, at);
  return RestOfBlock(at) < kManifestHeaderBytes ? at + RestOfBlock(at) : at;
}

bool IsManifestRecord(std::string_view bytes, std::size_t at) {
  const std::size_t size = ManifestRecordSize(bytes, at);
  if (size > std::min(RestOfBlock(at), bytes.size() - at)) return false;
  const std::string_view record = bytes.substr(at, size);
  return Decoder(record).U32() == MaskedCrc(record.substr(kManifestHeaderBytes - 1));
}

bool CorrectOneBit(std::string& bytes, std::size_t at) {
  const std::size_t size = std::min(ManifestRecordSize(bytes, at), bytes.size() - at);
  for (std::size_t bit = 0; bit < 8 * size; ++bit) {
    char& byte = bytes[at + bit / 8];
    const char stored = std::exchange(byte, static_cast<char>(byte ^ (1 << (bit % 8))));
    if (IsManifestRecord(bytes, at)) return true;
    byte = stored;
  }
  return false;
}

class FileInMemory final : public rocksdb::FSSequentialFile {
 public:
  explicit FileInMemory(std::string content) : content_(std::move(content)) {}

  rocksdb::IOStatus Read(std::size_t size, const rocksdb::IOOptions& /*options*/,
                         rocksdb::Slice* result, char* scratch,
                         rocksdb::IODebugContext* /*debug*/) override {
    *result = {scratch, content_.copy(scratch, size, offset_)};
    return Skip(size);
  }
  rocksdb::IOStatus Skip(std::uint64_t size) override {
    offset_ += std::min<std::uint64_t>(size, content_.size() - offset_);
    return rocksdb::IOStatus::OK();
  }

 private:
  const std::string content_;
  std::size_t offset_ = 0;
};

class SubstitutedFiles final : public rocksdb::FileSystemWrapper {
 public:
  SubstitutedFiles(const std::shared_ptr<rocksdb::FileSystem>& files, ContentProvider provide)
      : FileSystemWrapper(files), provide_(std::move(provide)) {}
  const char* Name() const override { return "SubstitutedFiles"; }

  rocksdb::IOStatus NewSequentialFile(const std::string& name, const rocksdb::FileOptions& options,
                                      std::unique_ptr<rocksdb::FSSequentialFile>* result,
                                      rocksdb::IODebugContext* debug) override {
    std::optional<std::string> content;
    rocksdb::IOStatus status = provide_(name, content);
    if (!status.ok()) return status;
    if (!content) return target()->NewSequentialFile(name, options, result, debug);
    *result = std::make_unique<FileInMemory>(*std::move(content));
    return status;
  }

 private:
  const ContentProvider provide_;
};

}  // namespace

std::optional<std::size_t> FindBadManifestRecord(std::string_view bytes) {
  for (std::size_t at = 0; at < bytes.size(); at = NextManifestRecord(bytes, at)) {
    if (!IsManifestRecord(bytes, at)) return at;
  }
  return std::nullopt;
}

std::string CorrectManifest(std::string bytes) {
  std::size_t end_of_edits = 0;
  for (std::size_t at = 0; at < bytes.size(); at = NextManifestRecord(bytes, at)) {
    if (!IsManifestRecord(bytes, at) && !CorrectOneBit(bytes, at)) break;
    const auto type = static_cast<std::uint8_t>(bytes[at + kManifestHeaderBytes - 1]);
    if (type == kWholeEdit || type == kLastPartOfEdit)
      end_of_edits = at + ManifestRecordSize(bytes, at);
  }
  bytes.resize(end_of_edits);
  return bytes;
}

void AppendFileRemoval(int level, std::uint64_t file_number, std::string& manifest) {
  std::string checked;
  Encoder edit(checked);
  edit.U8(kWholeEdit);
  edit.Varint(kDeletedFileTag);
  edit.Varint(static_cast<std::uint64_t>(level));
  edit.Varint(file_number);
  const std::size_t length = checked.size() - 1;
  // RocksDB skips zeros at the end of a block.
  if (const std::size_t rest = RestOfBlock(manifest.size()); rest < kManifestHeaderBytes + length)
    manifest.append(rest, '\0');
  Encoder out(manifest);
  out.U32(MaskedCrc(checked));
  out.U8(static_cast<std::uint8_t>(length));
  out.U8(0);
  out.Raw(checked);
}

rocksdb::IOStatus ReadEntireFile(rocksdb::FileSystem& files, const std::string& name,
                                 std::string& bytes) {
  std::uint64_t size = 0;
  rocksdb::IOStatus status = files.GetFileSize(name, {}, &size, nullptr);
  if (status.ok()) status = rocksdb::ReadFileToString(&files, name, &bytes);
  if (status.ok() && bytes.size() < size)
    return rocksdb::IOStatus::IOError(name, "a read ended before the end of the file");
  return status;
}

std::shared_ptr<rocksdb::FileSystem> SubstituteFiles(
    const std::shared_ptr<rocksdb::FileSystem>& files, ContentProvider provide) {
  return std::make_shared<SubstitutedFiles>(files, std::move(provide));
}

}  // namespace quorate
