// engine/rows/meta.h — the one row of a space that says as of when the others are.
//
// Model: written in the same batch as what it speaks of. A space without it is new-born, or unfinished.
// Stored: do not change the layout. Errors: a status for bytes that `EncodeMeta` would not have written.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "engine/base/bytes.h"
#include "engine/eventual/coverage.h"
#include "engine/late/state.h"
#include "engine/mode/mode.h"
#include "engine/raft/types.h"
#include "engine/rows/history_state.h"
#include "engine/rows/quota.h"

namespace quorate {

inline constexpr std::string_view kMetaKey = "state";  // in Table::kMeta

// How far the log of the current eventual era has removed rows. Old entries leave it empty.
struct EraCleanup {
  std::uint64_t horizon = 0;  // the latest timestamp of a Collect entry
  std::string stripped = {};  // a key of Table::kExpiry: the rows before it have lost their values
  friend bool operator==(const EraCleanup&, const EraCleanup&) = default;

  bool empty() const { return horizon == 0 && stripped.empty(); }
};

struct KvMeta {
  EntryId applied;
  Revision revision;
  std::uint64_t row_digest = 0;      // sum over Table::kRow, mod 2^64
  std::uint64_t session_digest = 0;  // sum over Table::kSession and kSessionReply, mod 2^64
  std::uint64_t row_count = 0;       // of Table::kRow
  ModeState mode;
  VersionVector merged;  // of an eventual era: what of it is in the rows
  // Rows that were to be over by then are, to everybody, whatever any clock says. Never falls.
  std::uint64_t expired_before = 0;
  Size size;  // of the rows that have a value
  QuotaState quota;
  std::optional<history::State> history = {};
  EraCleanup cleanup = {};
  LateState late = {};
  Coverage coverage = {};
  std::uint64_t ends_digest =
      0;  // of the row with the tables of ends (meta_rows.h); 0: there is none
  std::uint16_t strong_origin = 0;  // of an entry's first version; from cluster version 8
  friend bool operator==(const KvMeta&, const KvMeta&) = default;

  // Forgets what concerns only the era that ends.
  void ClearEra() {
    merged = {};
    cleanup = {};
    coverage = {};
  }
  bool has_coverage() const { return ends_digest != 0 || !coverage.empty(); }
};

inline constexpr std::uint8_t kMetaFormat = 5;
inline constexpr std::uint8_t kMetaFormatWithHistory = 6;
inline constexpr std::uint8_t kMetaFormatWithSpans = 7;
inline constexpr std::uint8_t kMetaHasCleanup = 16;   // added to any of them
inline constexpr std::uint8_t kMetaHasLate = 32;      // likewise
inline constexpr std::uint8_t kMetaHasCoverage = 64;  // likewise
inline constexpr std::uint8_t kMetaHasOrigin = 128;   // likewise

inline std::uint8_t MetaFormatOf(const KvMeta& meta) {
  if (!meta.history) return kMetaFormat;
  return meta.history->spans.is_on() ? kMetaFormatWithSpans : kMetaFormatWithHistory;
}

inline std::string EncodeMeta(const KvMeta& meta) {
  std::string out;
  out.reserve(meta.history ? 224 : 98);
  Encoder encoder(out);
  encoder.U8(static_cast<std::uint8_t>(
      MetaFormatOf(meta) | (meta.cleanup.empty() ? 0 : kMetaHasCleanup) |
      (meta.late.empty() ? 0 : kMetaHasLate) | (meta.has_coverage() ? kMetaHasCoverage : 0) |
      (meta.strong_origin == 0 ? 0 : kMetaHasOrigin)));
  encoder.U64(meta.applied.index.value());
  encoder.U64(meta.applied.term.value());
  encoder.U64(meta.revision.value());
  encoder.U64(meta.row_digest);
  encoder.U64(meta.session_digest);
  encoder.U64(meta.row_count);
  Encode(meta.mode, encoder);
  Encode(meta.merged, encoder);
  encoder.U64(meta.expired_before);
  encoder.U64(meta.size.rows);
  encoder.U64(meta.size.bytes);
  Encode(meta.quota, encoder);
  if (meta.history) Encode(*meta.history, encoder);
  if (!meta.cleanup.empty()) {
    encoder.U64(meta.cleanup.horizon);
    encoder.Bytes(meta.cleanup.stripped);
  }
  if (!meta.late.empty()) Encode(meta.late, encoder);
  if (meta.has_coverage()) {
    Encode(meta.coverage, encoder);
    encoder.U64(meta.ends_digest);
  }
  if (meta.strong_origin != 0) encoder.Varint(meta.strong_origin);
  return out;
}

inline bool DecodeMeta(std::string_view bytes, KvMeta& meta) {
  Decoder decoder(bytes);
  const std::uint8_t first = decoder.U8();
  const auto format = static_cast<std::uint8_t>(
      first & ~(kMetaHasCleanup | kMetaHasLate | kMetaHasCoverage | kMetaHasOrigin));
  meta.applied.index = Index(decoder.U64());
  meta.applied.term = Term(decoder.U64());
  meta.revision = Revision(decoder.U64());
  meta.row_digest = decoder.U64();
  meta.session_digest = decoder.U64();
  meta.row_count = decoder.U64();
  meta.mode = DecodeModeState(decoder);
  meta.merged = DecodeVector(decoder);
  meta.expired_before = decoder.U64();
  meta.size.rows = decoder.U64();
  meta.size.bytes = decoder.U64();
  meta.quota = DecodeQuotaState(decoder);
  meta.history.reset();
  if (format != kMetaFormat)
    meta.history = history::DecodeState(decoder, format == kMetaFormatWithSpans);
  meta.cleanup = {};
  if ((first & kMetaHasCleanup) != 0) {
    meta.cleanup = {decoder.U64(), std::string(decoder.Bytes())};
    if (meta.cleanup.empty()) decoder.Fail();
  }
  meta.late = {};
  if ((first & kMetaHasLate) != 0) {
    meta.late = DecodeLateState(decoder);
    if (meta.late.empty()) decoder.Fail();
  }
  meta.coverage = {};
  meta.ends_digest = 0;
  if ((first & kMetaHasCoverage) != 0) {
    meta.coverage = DecodeCoverage(decoder);
    meta.ends_digest = decoder.U64();
    if (!meta.has_coverage()) decoder.Fail();
  }
  meta.strong_origin = 0;
  if ((first & kMetaHasOrigin) != 0) {
    const std::uint64_t origin = decoder.Varint();
    meta.strong_origin = static_cast<std::uint16_t>(origin);
    if (origin == 0 || origin != meta.strong_origin) decoder.Fail();
  }
  return decoder.done() && format == MetaFormatOf(meta);
}

}  // namespace quorate
