#include "storage/state/readable_scan.h"

#include <algorithm>
#include <iterator>

namespace quorate {
namespace {

constexpr const char* kEndOfKeys = "\xff";
constexpr std::size_t kMaxPrecisionBytes = 128;
constexpr std::size_t kRangesPerPrecision = 64;

// A position is a key cut or padded to a fixed size, read as a big-endian number.
std::string PositionOf(std::string key, std::size_t size) {
  key.resize(size, '\0');
  return key;
}

std::string KeyAtPosition(std::string position) {
  position.erase(position.find_last_not_of('\0') + 1);
  return position;
}

unsigned DigitAt(const std::string& position, std::size_t i) {
  return static_cast<unsigned char>(position[i]);
}

// Rounds down.
std::string MiddlePosition(const std::string& low, const std::string& high) {
  std::string middle = low;
  unsigned carry = 0;
  for (std::size_t i = low.size(); i-- > 0;) {
    carry += DigitAt(low, i) + DigitAt(high, i);
    middle[i] = static_cast<char>(carry & 0xffU);
    carry >>= 8;
  }
  for (std::size_t i = 0; i < middle.size(); ++i) {
    carry = carry << 8 | DigitAt(middle, i);
    middle[i] = static_cast<char>(carry >> 1);
    carry &= 1U;
  }
  return middle;
}

// Adds 2 to the power of `bit`, but stops at the end of the keys.
std::string AdvancedPosition(std::string position, std::size_t bit) {
  unsigned carry = 1U << (bit % 8);
  for (std::size_t i = position.size() - bit / 8; i-- > 0;) {
    carry += DigitAt(position, i);
    position[i] = static_cast<char>(carry & 0xffU);
    carry >>= 8;
  }
  const bool is_past_end = carry != 0 || position >= kEndOfKeys;
  return is_past_end ? PositionOf(kEndOfKeys, position.size()) : position;
}

}  // namespace

absl::StatusOr<std::vector<KvRow>> ReadableScan::Next(KvLimit limit) {
  std::vector<KvRow> rows;
  while (rows.empty() && next_ < kEndOfKeys) {
    absl::Status status = ReadUpTo(kEndOfKeys, limit, rows);
    if (absl::IsDataLoss(status)) status = ApproachDamage(limit, rows);
    if (!status.ok()) return status;
  }
  return rows;
}

void ReadableScan::SkipTo(const std::string& key) { next_ = std::max(next_, key); }

absl::Status ReadableScan::ReadUpTo(const std::string& to, KvLimit limit,
                                    std::vector<KvRow>& rows) {
  if (to <= next_) return absl::OkStatus();
  limit.rows -= rows.size();
  absl::StatusOr<KvPage> page = reader_.Scan(next_, to, limit);
  if (!page.ok()) return page.status();
  next_ = page->more ? page->rows.back().key + '\0' : to;
  std::move(page->rows.begin(), page->rows.end(), std::back_inserter(rows));
  return absl::OkStatus();
}

absl::Status ReadableScan::ApproachDamage(KvLimit limit, std::vector<KvRow>& rows) {
  std::string low = PositionOf(next_, precision_bytes());
  std::string high = PositionOf(kEndOfKeys, precision_bytes());
  for (;;) {
    const std::string middle = MiddlePosition(low, high);
    // The last scan is repeated, so that a transient error loses nothing.
    const bool is_last = middle == low;
    const std::string to = KeyAtPosition(is_last ? high : middle);
    absl::Status status = ReadUpTo(to, limit, rows);
    if (!status.ok() && !absl::IsDataLoss(status)) return status;
    if (status.ok() && (is_last || next_ < to || rows.size() == limit.rows)) return status;
    (status.ok() ? low : high) = middle;
    if (!is_last) continue;
    absl::StatusOr<std::string> end = FindEndOfDamage();
    if (!end.ok()) return end.status();
    lost_.Add({next_, *end, std::string(status.message())});
    next_ = *std::move(end);
    return absl::OkStatus();
  }
}

// The distance doubles first: a bisection of all later keys could land in other damage, and lose the rows in between.
absl::StatusOr<std::string> ReadableScan::FindEndOfDamage() const {
  const std::string start = PositionOf(next_, precision_bytes());
  std::string low = start;
  std::string high = PositionOf(kEndOfKeys, start.size());
  for (std::size_t bit = 0;; ++bit) {
    std::string probe = bit < 8 * start.size() ? AdvancedPosition(start, bit) : high;
    if (probe >= high) probe = MiddlePosition(low, high);
    if (probe == low) return KeyAtPosition(high);
    const absl::StatusOr<bool> is_readable = IsReadable(KeyAtPosition(probe));
    if (!is_readable.ok()) return is_readable.status();
    (*is_readable ? high : low) = std::move(probe);
  }
}

absl::StatusOr<bool> ReadableScan::IsReadable(const std::string& key) const {
  absl::Status status = reader_.Scan(key, key + '\0', KvLimit{1, 1}).status();
  if (status.ok() || absl::IsDataLoss(status)) return status.ok();
  return status;
}

std::size_t ReadableScan::precision_bytes() const {
  const std::size_t halvings = lost_.ranges().size() / kRangesPerPrecision;
  return kMaxPrecisionBytes >> std::min<std::size_t>(halvings, 7);
}

}  // namespace quorate
