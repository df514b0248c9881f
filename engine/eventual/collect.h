// engine/eventual/collect.h — the entries of a namespace's log that let go of what an eventual era has left behind.
//
// Model: `Collect{era, upto, needs}` says that every member durably holds all entries of the era that are stamped `upto`
//   or earlier, and that none will ever follow. So no older write of a deleted key can come any more, and each replica
//   drops its tombstones up to there, once it has merged what the entry names in `needs`. What was dropped is thereby
//   state of the one log: replicas that have merged and applied the same hold the same bytes.
// Why not "every member has the tombstone": an older write of a third origin may still be on its way and bring back what
//   was deleted.
// `needs` also covers every refresh that was made without these entries (TombstoneCollector::PastRefreshes).
// Model: `Release{era, upto}` says that one majority of those that vote durably holds all of `upto`, of every origin. So
//   logs may drop entries up to there, be it that a member lacks them: it is sent a state that stands for them.
// Why one majority for all of it: entries of one origin that stand with two members, and of another one with other two, are
//   lost to both of those that are left when the member dies that has all. Who has applied such an entry holds what it names, so
//   that whoever counts only members that have come as far as itself counts no majority that lacks what was released before.
// Model: `Strip{era, end}` takes the values of the rows before `end` in the expiry index, also of those that arrive later.
//   It leaves stubs (rows/row.h), so it needs no promises, and works while a member is unreachable.
// All three also maintain the coverage (coverage.h), and a `Release` may seal logs (log_sealer.h).
// Stored and sent: do not change the layout. Errors: nullopt for bytes that `Encode` would not have written.
#pragma once
#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "engine/eventual/clock.h"
#include "engine/eventual/coverage.h"
#include "engine/eventual/options.h"
#include "engine/eventual/vector.h"

namespace quorate {

// One entry takes what one batch can hold: of rows that were deleted, and of those that are over, only what stands before these
// places in the tables that list them (engine/rows/row.h). Empty: all. A later entry takes the next part.
struct WasteEnd {
  std::string deleted;
  std::string over;

  bool is_all() const { return deleted.empty() && over.empty(); }
  friend bool operator==(const WasteEnd&, const WasteEnd&) = default;
};

// Sizes a run of Collect or Strip entries, so that each removes more rows than were written since the one before it.
class RemovalPace {
 public:
  // `written` never falls within a run.
  void StartRun(std::uint64_t written) { written_ = written; }
  std::uint64_t NextRows(std::uint64_t written, const EraOptions& options) {
    const std::uint64_t min_rows = options.collect_most;
    const std::uint64_t added = written - std::min(written, std::exchange(written_, written));
    return std::max(min_rows, std::min(added + added / 2, options.max_removal_factor * min_rows));
  }
  friend bool operator==(const RemovalPace&, const RemovalPace&) = default;

 private:
  std::uint64_t written_ = 0;
};

struct Collect {
  std::uint32_t era = 0;
  Stamp upto;
  VersionVector needs;  // covers every entry of the era up to that stamp
  WasteEnd end = {};
  bool stores_horizon = false;  // in the meta row; only old entries lack it
  WriterList named = {};        // each voter's writer; old entries name none
  friend bool operator==(const Collect&, const Collect&) = default;
};

inline std::string Encode(const Collect& collect) {
  std::string out;
  Encoder encoder(out);
  encoder.U32(collect.era);
  encoder.U64(collect.upto.value());
  Encode(collect.needs, encoder);
  encoder.Bytes(collect.end.deleted);
  encoder.Bytes(collect.end.over);
  if (!collect.stores_horizon) return out;
  encoder.U8(1);
  if (!collect.named.empty()) Encode(collect.named, encoder);
  return out;
}

inline std::optional<Collect> DecodeCollect(std::string_view bytes) {
  Decoder decoder(bytes);
  Collect collect;
  collect.era = decoder.U32();
  collect.upto = Stamp(decoder.U64());
  collect.needs = DecodeVector(decoder);
  collect.end.deleted = decoder.Bytes();
  collect.end.over = decoder.Bytes();
  collect.stores_horizon = decoder.left() > 0;
  if (collect.stores_horizon && decoder.U8() != 1) decoder.Fail();
  if (decoder.left() > 0) {
    collect.named = DecodeWriters(decoder);
    if (collect.named.empty()) decoder.Fail();
  }
  if (!decoder.done()) return std::nullopt;
  return collect;
}

struct Strip {
  std::uint32_t era = 0;
  std::string end;  // a key of Table::kExpiry
  // Whether rows before the horizon go without a stub. That starts a second merge. Old entries lack it.
  std::optional<bool> may_delete = {};
};

inline std::string Encode(const Strip& strip) {
  std::string out;
  Encoder encoder(out);
  encoder.U32(strip.era);
  encoder.Bytes(strip.end);
  if (strip.may_delete) encoder.U8(*strip.may_delete ? 1 : 0);
  return out;
}

inline std::optional<Strip> DecodeStrip(std::string_view bytes) {
  Decoder decoder(bytes);
  Strip strip{decoder.U32(), std::string(decoder.Bytes())};
  if (decoder.left() > 0) {
    const std::uint8_t flag = decoder.U8();
    if (flag > 1) decoder.Fail();
    strip.may_delete = flag == 1;
  }
  if (!decoder.done() || strip.end.size() < sizeof(std::uint64_t)) return std::nullopt;
  return strip;
}

struct Release {
  std::uint32_t era = 0;
  VersionVector upto;
  // Old entries lack the others.
  bool covers = false;                // the state records `upto` as covered
  std::vector<OriginEnd> seals = {};  // each within `upto`
  std::uint64_t kept_ends = 0;        // of each origin, in the table of sealed logs; 0: all
  bool changes_table() const { return !seals.empty() || kept_ends > 0; }
  friend bool operator==(const Release&, const Release&) = default;
};

inline std::string Encode(const Release& release) {
  std::string out;
  Encoder encoder(out);
  encoder.U32(release.era);
  Encode(release.upto, encoder);
  if (!release.covers) return out;
  Encode(release.seals, encoder);
  encoder.Varint(release.kept_ends);
  return out;
}

inline std::optional<Release> DecodeRelease(std::string_view bytes) {
  Decoder decoder(bytes);
  Release release;
  release.era = decoder.U32();
  release.upto = DecodeVector(decoder);
  release.covers = decoder.left() > 0;
  if (release.covers) {
    release.seals = DecodeOriginEnds(decoder);
    release.kept_ends = decoder.Varint();
  }
  if (!decoder.done()) return std::nullopt;
  return release;
}

}  // namespace quorate
