// Many rows at a time, in the order of their keys.
#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "engine/base/glob.h"
#include "engine/kv/prefix.h"
#include "engine/kv/txn.h"
#include "engine/rows/collection.h"
#include "net/api/data.h"
#include "net/api/errors.h"
#include "net/resp/data_commands.h"
#include "net/resp/own_commands.h"

namespace quorate {
namespace {

constexpr std::uint64_t kRowsOfScan = 10;  // where the client does not say
constexpr std::uint64_t kRowsOfSample = 100;
constexpr std::uint64_t kRowsOfSampleStep = 10;
constexpr unsigned kStepsOfNewWalk = 6;
constexpr std::size_t kReplyBytesPerKey = 8;
constexpr std::size_t kMostPattern = 4096;
// A pattern may be held against every byte of a key, and others wait meanwhile: a page ends after so many.
constexpr std::uint64_t kMostComparisons = 2'000'000;

// As in RangeOp.
struct KeySpan {
  std::string from;
  std::string to;
  std::string pattern = {};
};

// `previous`: of the command's page before, if any. A state that includes it is new enough, so only the first page needs a quorum.
service::Execute ReadOfKeys(const Session& call, const KeySpan& range, std::uint64_t limit,
                            const service::Result* previous = nullptr) {
  service::Execute read{{RangeOfKeys(
      call.node().view,
      {.from = range.from, .to = range.to, .limit = limit, .pattern = range.pattern})}};
  if (Token token;
      previous != nullptr && Decode(service::TokenOf(previous->outcome).bytes(), token)) {
    read.consistency = service::Consistency::kLocal;
    read.at_least = std::move(token);
  }
  return read;
}

struct ScanWords {
  std::string pattern = "*";
  std::uint64_t count = kRowsOfScan;
  std::optional<std::string> type = {};
  std::string error = {};

  bool AcceptsType(std::string_view value) const {
    return !type || Is(*type, TypeNameOfValue(value));
  }
  // Only keys that begin as the pattern does can match.
  KeySpan Candidates() const {
    const std::string prefix = pattern.substr(0, pattern.find_first_of("*?[\\"));
    const bool all_match = pattern == prefix + '*';
    return {prefix, EndOfPrefix(prefix), all_match ? "" : pattern};
  }
};

constexpr const char* kUnknownCursor =
    "ERR invalid cursor: it has expired or belongs to another namespace; restart the scan with "
    "cursor 0";
constexpr const char* kLongPattern = "ERR pattern too long: the limit is 4096 bytes";

ScanWords ParseScan(Words words) {
  ScanWords scan;
  if (words.size() % 2 != 0) scan.error = "ERR syntax error";  // an option without its value
  for (std::size_t i = 2; i + 1 < words.size(); i += 2) {
    if (Is(words[i], "MATCH")) {
      scan.pattern = std::string(words[i + 1]);
    } else if (Is(words[i], "TYPE")) {
      scan.type = std::string(words[i + 1]);
    } else if (const std::optional<std::int64_t> count = ParseInteger(words[i + 1]);
               Is(words[i], "COUNT") && count && *count > 0) {
      scan.count = static_cast<std::uint64_t>(*count);
    } else {
      scan.error = "ERR syntax error";
    }
  }
  if (ParseInteger(words[1]).value_or(-1) < 0) scan.error = "ERR invalid cursor";
  if (scan.pattern.size() > kMostPattern) scan.error = kLongPattern;
  return scan;
}

struct ScanPage {
  std::vector<std::string_view> keys;
  std::optional<std::string> next;
};

ScanPage PageOf(const ScanWords& scan, const OpResult& page) {
  std::vector<std::string_view> keys;
  std::uint64_t comparisons = 0;
  for (const ReplyRow& row : page.rows) {
    if (comparisons > kMostComparisons) return {std::move(keys), row.key};
    comparisons += scan.pattern.size() * row.key.size();
    if (MatchesGlob(scan.pattern, row.key) && (!row.value || scan.AcceptsType(*row.value)))
      keys.push_back(row.key);
  }
  return {std::move(keys), page.value};
}

void WriteKeys(const auto& keys, ValueWriter& out) {
  out.Array(keys.size());
  for (const auto& key : keys) out.Bulk(key);
}

// KEYS reads page by page, so that the node serves other clients in between.
struct KeysListing {
  ScanWords scan;
  KeySpan range;
  std::vector<std::string> keys = {};
  std::size_t bytes = 0;
};

void ListNextPage(Session& call, const std::shared_ptr<KeysListing>& listing,
                  const service::Result* previous = nullptr) {
  call.SubmitStep(ReadOfKeys(call, listing->range, 0, previous),
                  [&call, listing](const service::Result& result, ValueWriter& out) {
                    if (const auto error = ResultError(call.node(), result))
                      return out.Error(error->message());
                    const ScanPage page = PageOf(listing->scan, api::OnlyResult(result));
                    for (const std::string_view key : page.keys)
                      listing->bytes += listing->keys.emplace_back(key).size();
                    const std::size_t max_bytes =
                        kTxnReplyFactor * call.node().settings.engine.kv.max_txn_bytes;
                    if (listing->bytes + listing->keys.size() * kReplyBytesPerKey > max_bytes)
                      return out.Error(absl::StrCat("TOOBIG the matching keys exceed ", max_bytes,
                                                    " bytes; use SCAN"));
                    if (!page.next) return WriteKeys(listing->keys, out);
                    listing->range.from = *page.next;
                    ListNextPage(call, listing, &result);
                  });
  call.NoteStepBytes(listing->bytes + listing->keys.size() * sizeof(std::string));
}

std::uint64_t RandomBits(const Session& call, std::uint64_t salt) {
  return Mix(Mix(Mix(static_cast<std::uint64_t>(call.node().now.mono.ns)) + call.commands()) +
             call.id().value() + Mix(salt));
}

// A prefix of the key, with another last byte. Most jumps count only if that prefix has keys: otherwise the walks would gather
// behind the gaps between keys.
KeySpan RandomJump(const std::string& key, std::uint64_t random) {
  constexpr std::uint64_t kMaxStride = 16;
  constexpr std::uint64_t kJumpsPerUnboundedJump = 10;
  std::string prefix = key.substr(0, 1 + (random >> 32) % std::max<std::size_t>(key.size(), 1));
  if (!prefix.empty())
    prefix.back() =
        static_cast<char>(static_cast<std::uint64_t>(prefix.back()) + random % kMaxStride);
  const bool is_bounded = (random >> 8) % kJumpsPerUnboundedJump != 0;
  return {prefix, is_bounded ? EndOfPrefix(prefix) : ""};
}

void StartWalk(Session& call, std::uint64_t walk, std::string from,
               const service::Result* previous);

// Reads at a random place near `key`, and at `key` in case that place is empty. Without `previous`, `key` is only a hint.
void ContinueWalk(Session& call, std::uint64_t walk, const std::string& key, unsigned steps,
                  const service::Result* previous) {
  const std::uint64_t random = RandomBits(call, steps);
  service::Execute read = ReadOfKeys(call, RandomJump(key, random), kRowsOfSampleStep, previous);
  read.txn.Add(RangeOfKeys(call.node().view, {key, "", kRowsOfSampleStep}));
  call.SubmitStep(std::move(read), [&call, walk, key, steps, random, is_hint = previous == nullptr](
                                       const service::Result& result, ValueWriter& out) {
    if (const auto error = ResultError(call.node(), result)) return out.Error(error->message());
    const OpResults pages = std::get<TxnResult>(result.body).results;
    const auto& rows = pages[pages.front().rows.empty() ? 1 : 0].rows;
    if (rows.empty() && is_hint) return StartWalk(call, walk, "", &result);
    const std::string& next = rows.empty() ? key : rows[Mix(random) % rows.size()].key;
    if (steps > 1) return ContinueWalk(call, walk, next, steps - 1, &result);
    call.sessions().key_walks.Keep(walk, result.group, next);
    out.Bulk(next);
  });
}

void StartWalk(Session& call, std::uint64_t walk, std::string from,
               const service::Result* previous) {
  call.SubmitStep(ReadOfKeys(call, {std::move(from), ""}, kRowsOfSample, previous),
                  [&call, walk](const service::Result& result, ValueWriter& out) {
                    if (const auto error = ResultError(call.node(), result))
                      return out.Error(error->message());
                    const OpResult& page = api::OnlyResult(result);
                    if (page.rows.empty())
                      return page.value ? StartWalk(call, walk, *page.value, &result) : out.Null();
                    const std::string& key = page.rows[Mix(walk) % page.rows.size()].key;
                    if (!page.value) return out.Bulk(key);
                    ContinueWalk(call, walk, key, kStepsOfNewWalk, &result);
                  });
}

// In a procedure: looks at `max_count` keys from `from` on. With an error the page is empty.
ScanPage ComputePage(Computation& call, const ScanWords& scan, std::string_view from = {},
                     std::uint64_t max_count = UINT64_MAX) {
  constexpr std::uint64_t kMaxComparisons = 100 * kMostComparisons;
  const KeySpan range = scan.Candidates();
  ScanPage page;
  std::uint64_t comparisons = 0;
  auto key = call.rows().KeyFrom(std::max<std::string_view>(range.from, from), range.to);
  for (; key && max_count > 0; --max_count) {
    comparisons += scan.pattern.size() * key->size();
    if (comparisons > kMaxComparisons) {
      call.Abort("TOOBIG not applied: the pattern is too long for so many keys");
      return {};
    }
    if (MatchesGlob(scan.pattern, *key) &&
        (!scan.type || scan.AcceptsType(ValueOf(call.Run(GetOp{*key})))))
      page.keys.push_back(*key);
    key = call.rows().KeyFrom(std::string(*key) + '\0', range.to);
  }
  if (key) page.next = *key;
  return page;
}

}  // namespace

void RunKeys(Session& call, Words words) {
  if (words[1].size() > kMostPattern) return call.Error(kLongPattern);
  const ScanWords scan{std::string(words[1])};
  ListNextPage(call, std::make_shared<KeysListing>(KeysListing{scan, scan.Candidates()}));
}

void RunRandomKey(Session& call, Words /*words*/) {
  const GroupId group = call.connection().scope().group;
  const std::uint64_t walk = RandomBits(call, 0);
  const std::optional<StateSummary> state = call.node().view.StateOf(group);
  const std::string* const position = call.sessions().key_walks.Find(walk, group);
  // The first page of a new walk has all keys of a small namespace, and so chooses uniformly.
  if (position == nullptr || !state || state->size.rows <= kRowsOfSample)
    return StartWalk(call, walk, "", nullptr);
  ContinueWalk(call, walk, *position, 1, nullptr);
}

void ComputeKeys(Computation& call, Words words) {
  if (words[1].size() > kMostPattern) return call.reply().Error(kLongPattern);
  WriteKeys(ComputePage(call, {std::string(words[1])}).keys, call.reply());
}

void ComputeScan(Computation& call, Words words) {
  const ScanWords scan = ParseScan(words);
  if (!scan.error.empty()) return call.reply().Error(scan.error);
  const auto from = static_cast<std::uint64_t>(ParseInteger(words[1]).value_or(0));
  const std::optional<std::string> position =
      from == 0 ? "" : call.cursors().PositionOf(call.rows(), from);
  if (!position) return call.reply().Error(kUnknownCursor);
  const ScanPage page = ComputePage(call, scan, *position, scan.count);
  call.reply().Array(2);
  call.reply().Bulk(std::to_string(page.next ? call.cursors().Issue(from, *page.next) : 0));
  WriteKeys(page.keys, call.reply());
}

void ComputeDbsize(Computation& call, Words /*words*/) {
  call.reply().Integer(call.Run(CountOp{}).number);
}

void ComputeRandomKey(Computation& call, Words /*words*/) {
  const std::vector<std::string_view> keys = ComputePage(call, {}, {}, kRowsOfSample).keys;
  if (keys.empty()) return call.reply().Null();
  call.reply().Bulk(keys[Mix(call.rows().clock().now_ms) % keys.size()]);
}

void RunDbsize(Session& call, Words /*words*/) {
  call.Execute({CountOp{}}, [](OpResults ops, const service::Result&, ValueWriter& out) {
    out.Integer(ops.front().number);
  });
}

void RunScan(Session& call, Words words) {
  const ScanWords scan = ParseScan(words);
  if (!scan.error.empty()) return call.Error(scan.error);
  KeySpan range = scan.Candidates();
  const std::uint64_t limit =
      std::min<std::uint64_t>(scan.count, call.node().settings.engine.kv.max_range_rows);
  Sessions& sessions = call.sessions();
  const auto from = static_cast<std::uint64_t>(ParseInteger(words[1]).value_or(0));
  if (from != 0) {
    const std::optional<SharedCache::Value> entry = call.AwaitValue(
        sessions.caches.cursors, ScanCursors::KeyOf(call.connection().scope().group, from));
    if (!entry) return;
    if (*entry == nullptr) return call.Error(kUnknownCursor);
    range.from = std::max<std::string_view>(range.from, ScanCursors::PositionIn(**entry));
  }
  // Only a value shows its type.
  service::Execute read = scan.type ? service::Execute{{RangeOp{range.from, range.to, limit}}}
                                    : ReadOfKeys(call, range, limit);
  call.Ask(
      std::move(read), [&sessions, scan, from](const service::Result& result, ValueWriter& out) {
        const ScanPage page = PageOf(scan, api::OnlyResult(result));
        out.Array(2);
        out.Bulk(std::to_string(page.next
                                    ? ScanCursors::Keep(sessions.caches.cursors, result.group, from,
                                                        sessions.cursors.NextNumber(), *page.next)
                                    : 0));
        WriteKeys(page.keys, out);
      });
}

// Replies with the rows, and the key to continue from or null. A page without rows may still have such a key.
void RunKvRange(Session& call, Words words) {
  RangeOp range{words[1], words[2]};
  bool keys_only = false;
  bool count_only = false;
  for (std::size_t i = 3; i < words.size(); ++i) {
    const std::int64_t limit = i + 1 < words.size() ? ParseInteger(words[i + 1]).value_or(0) : 0;
    if (Is(words[i], "KEYSONLY")) {
      keys_only = true;
    } else if (Is(words[i], "COUNTONLY")) {
      count_only = true;
    } else if (Is(words[i], "LIMIT") && limit > 0) {
      range.limit = static_cast<std::uint64_t>(limit);
      ++i;
    } else {
      return call.Error("ERR syntax error: KV.RANGE from to [LIMIT n] [KEYSONLY | COUNTONLY]");
    }
  }
  call.Ask(service::Execute{{range}},
           [keys_only, count_only](const service::Result& result, ValueWriter& out) {
             const OpResult& page = api::OnlyResult(result);
             out.Array(2);
             if (count_only) {
               out.Integer(static_cast<std::int64_t>(page.rows.size()));
             } else {
               out.Array(keys_only ? page.rows.size() : 2 * page.rows.size());
               for (const ReplyRow& row : page.rows) {
                 out.Bulk(row.key);
                 if (!keys_only) out.Bulk(*row.value);
               }
             }
             if (page.value) return out.Bulk(*page.value);
             out.Null();
           });
}

}  // namespace quorate
