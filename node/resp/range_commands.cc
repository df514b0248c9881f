// Many rows at a time, in the order of their keys.
#include <algorithm>
#include <string>
#include <utility>

#include "engine/kv/prefix.h"
#include "engine/kv/txn_evaluator.h"
#include "node/resp/glob.h"
#include "node/resp/own_commands.h"

namespace quorate {
namespace {

constexpr std::uint64_t kRowsOfScan = 10;  // where the client does not say
constexpr std::size_t kMostPattern = 4096;
// A pattern may be held against every byte of a key, and others wait meanwhile: a page ends after so many.
constexpr std::uint64_t kMostComparisons = 2'000'000;

struct ScanWords {
  std::string pattern = "*";
  std::uint64_t count = kRowsOfScan;
  bool wants_strings = true;  // TYPE of something else: nothing is found
  const char* error = nullptr;
};

ScanWords ParseScan(Words words) {
  ScanWords scan;
  if (words.size() % 2 != 0) scan.error = "ERR syntax error";  // an option without its value
  for (std::size_t i = 2; i + 1 < words.size(); i += 2) {
    if (Is(words[i], "MATCH")) {
      scan.pattern = std::string(words[i + 1]);
    } else if (Is(words[i], "TYPE")) {
      scan.wants_strings = Is(words[i + 1], "STRING");
    } else if (const std::optional<std::int64_t> count = ParseInteger(words[i + 1]);
               Is(words[i], "COUNT") && count && *count > 0) {
      scan.count = static_cast<std::uint64_t>(*count);
    } else {
      scan.error = "ERR syntax error";
    }
  }
  return scan;
}

struct ScanPage {
  std::vector<std::string_view> keys;
  std::optional<std::string> next;
};

ScanPage PageOf(const ScanWords& scan, const KvReply& reply) {
  std::vector<std::string_view> keys;
  std::uint64_t comparisons = 0;
  for (const ReplyRow& row : reply.rows) {
    if (comparisons > kMostComparisons) return {std::move(keys), row.key};
    comparisons += scan.pattern.size() * row.key.size();
    if (scan.wants_strings && MatchesGlob(scan.pattern, row.key)) keys.push_back(row.key);
  }
  return {std::move(keys), reply.continuation};
}

}  // namespace

void RunDbsize(Session& call, Words /*words*/) {
  std::string txn;
  AppendOperation(CountOp{}, txn);
  call.Execute(std::move(txn), [](OpResults ops, const service::Result&, ValueWriter& out) {
    out.Integer(ops.front().number);
  });
}

void RunScan(Session& call, Words words) {
  const ScanWords scan = ParseScan(words);
  const std::int64_t cursor = ParseInteger(words[1]).value_or(-1);
  if (scan.pattern.size() > kMostPattern)
    return call.Error("ERR pattern too long: the limit is 4096 bytes");
  if (cursor < 0) return call.Error("ERR invalid cursor");
  if (scan.error != nullptr) return call.Error(scan.error);
  // Only keys that begin as the pattern does can match.
  const std::string prefix = scan.pattern.substr(0, scan.pattern.find_first_of("*?[\\"));
  Range range = RangeOfPrefix(
      prefix, std::min<std::uint64_t>(scan.count, call.node().settings.engine.kv.max_range_rows));
  ScanCursors& cursors = call.sessions().cursors;
  const auto from = static_cast<std::uint64_t>(cursor);
  if (from != 0) {
    const std::optional<std::string> next = cursors.Find(call.connection().scope().group, from);
    if (!next)
      return call.Error(
          "ERR invalid cursor: it has expired or belongs to another node; restart the scan with "
          "cursor 0");
    range.from = std::max(range.from, *next);
  }
  call.Ask(service::Read{std::move(range)},
           [&cursors, scan, from](const service::Result& result, ValueWriter& out) {
             const ScanPage page = PageOf(scan, std::get<KvReply>(result.body));
             out.Array(2);
             out.Bulk(std::to_string(page.next ? cursors.Keep(result.group, from, *page.next) : 0));
             out.Array(page.keys.size());
             for (const std::string_view key : page.keys) out.Bulk(key);
           });
}

// Replies with the rows, and the key to continue from or null.
void RunKvRange(Session& call, Words words) {
  Range range{std::string(words[1]), std::string(words[2]), 0};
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
  call.Ask(service::Read{std::move(range)},
           [keys_only, count_only](const service::Result& result, ValueWriter& out) {
             const auto& reply = std::get<KvReply>(result.body);
             out.Array(2);
             if (count_only) {
               out.Integer(static_cast<std::int64_t>(reply.rows.size()));
             } else {
               out.Array(keys_only ? reply.rows.size() : 2 * reply.rows.size());
               for (const ReplyRow& row : reply.rows) {
                 out.Bulk(row.key);
                 if (!keys_only) out.Bulk(*row.value);
               }
             }
             if (reply.continuation) return out.Bulk(*reply.continuation);
             out.Null();
           });
}

}  // namespace quorate
