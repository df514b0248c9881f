// tests/fuzz/segment_fuzz.cc — segment files that hold anything.
//
// Model: the input is a folder of files. Random damage is found by the records' check values; so that it also reaches
//   what stands behind them, an input may ask for them to be made right again.
// Promises: opened or refused; what is opened can be written to, and holds the same when it is opened again.
#include <limits>
#include <string>

#include "engine/base/bytes.h"
#include "storage/log/segment_kv.h"
#include "tests/fuzz/fuzz.h"
#include "tests/storage/faulty_files.h"

namespace quorate::fuzz {
namespace {

constexpr std::size_t kSegmentBytes = 1024;
constexpr std::size_t kMostBytes = std::size_t{1} << 20;  // of one file
constexpr std::size_t kHeaderBytes = 24;
constexpr KvLimit kAll{1'000'000, 1'000'000'000};

std::string Encode(FaultyDisk& disk, bool check_again) {
  std::string out;
  Encoder encoder(out);
  encoder.U8(check_again ? 1 : 0);
  encoder.Varint(disk.files().size());
  for (const auto& [id, file] : disk.files()) {
    encoder.Varint(id);
    encoder.Bytes(file.now);
  }
  return out;
}

// Wherever a record says that it stands where it does.
void CheckAgain(std::string& file) {
  for (std::size_t at = 0; at + kHeaderBytes <= file.size(); at += 8) {
    Decoder in(std::string_view(file).substr(at + 4));
    const std::uint32_t size = in.U32();
    in.U32();
    if (in.U32() != at || size > file.size() - at - kHeaderBytes) continue;
    std::string check;
    Encoder(check).U32(Crc32c(std::string_view(file).substr(at + 4, kHeaderBytes - 4 + size)));
    file.replace(at, check.size(), check);
  }
}

void Decode(std::string_view bytes, FaultyDisk& disk) {
  Decoder in(bytes);
  const bool check_again = in.U8() != 0;
  for (std::uint64_t left = in.CountOf(2); left > 0 && in.ok(); --left) {
    const std::uint64_t id = in.Varint();
    std::string file(in.Bytes());
    if (!in.ok() || id >= std::numeric_limits<std::uint32_t>::max() || file.size() > kMostBytes)
      return;
    if (check_again) CheckAgain(file);
    disk.files()[static_cast<std::uint32_t>(id)] = {file, file, {}};
  }
}

std::vector<KvRow> RowsOf(const Kv& kv) {
  absl::StatusOr<KvPage> page = kv.Scan("", std::nullopt, kAll);
  REQUIRE(page.ok());
  return std::move(page->rows);
}

}  // namespace

std::vector<std::string> Examples() {
  std::vector<std::string> examples;
  for (int writes = 0; writes < 40; writes += 8) {
    FaultyDisk disk;
    {
      const auto kv = SegmentKv::Open(disk.Attach(), kSegmentBytes);
      for (int n = 0; n < writes; ++n) {
        const std::string key = std::to_string(n);
        REQUIRE(
            (*kv)
                ->Write({KvPut{key, std::string(100, 'v')}, KvDelete{"7"}, KvDeleteRange{"1", "2"}})
                .ok());
        REQUIRE(n % 3 != 0 || (*kv)->Sync().ok());
      }
    }
    examples.push_back(Encode(disk, false));
    examples.push_back(Encode(disk, true));
  }
  return examples;
}

bool Try(std::string_view bytes) {
  FaultyDisk disk;
  Decode(bytes, disk);
  std::vector<KvRow> rows;
  {
    const auto kv = SegmentKv::Open(disk.Attach(), kSegmentBytes);
    if (!kv.ok()) return false;
    // The last segment there can be is the end.
    if (!(*kv)->Write({KvPut{"written", "now"}}).ok()) return false;
    REQUIRE((*kv)->Get("written").value() == "now");
    rows = RowsOf(**kv);
  }
  const auto again = SegmentKv::Open(disk.Attach(), kSegmentBytes);
  REQUIRE(again.ok());
  REQUIRE(RowsOf(**again) == rows);
  return true;
}

}  // namespace quorate::fuzz
