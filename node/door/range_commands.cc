// Many rows at a time, in the order of their keys.
#include <algorithm>
#include <string>
#include <utility>

#include "engine/kv/prefix.h"
#include "node/door/answers.h"
#include "node/door/glob.h"
#include "node/door/own_commands.h"
#include "node/door/scan_cursors.h"
#include "node/door/set_words.h"

namespace quorate {
namespace {

constexpr std::uint64_t kRowsOfScan = 10;  // where the client does not say
constexpr std::size_t kMostPattern = 4096;
// A pattern may be held against every byte of a key, and others wait meanwhile: a page ends after so many.
constexpr std::uint64_t kMostComparisons = 2'000'000;

RequestKind ReadKindOf(const Client& client) {
  return client.manners.reads_stale ? RequestKind::kStaleRead : RequestKind::kRead;
}

struct ScanWords {
  std::string pattern = "*";
  std::uint64_t count = kRowsOfScan;
  bool wants_strings = true;  // TYPE of something else: nothing is found
  const char* error = nullptr;
};

ScanWords ParseScan(Words words) {
  ScanWords scan;
  for (std::size_t i = 2; i < words.size(); i += 2) {
    if (i + 1 == words.size()) {
      scan.error = "ERR syntax error";
    } else if (Is(words[i], "MATCH")) {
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

bool RunScan(Services& services, const Call& call, Words words) {
  const ScanWords scan = ParseScan(words);
  const GroupId group = call.client().manners.space;
  const std::optional<std::int64_t> cursor = ParseInteger(words[1]);
  const char* error = scan.error;
  if (!cursor || *cursor < 0) error = "ERR invalid cursor";
  if (scan.pattern.size() > kMostPattern) error = "ERR pattern too long: the limit is 4096 bytes";
  if (error != nullptr) {
    call.Error(error);
    return true;
  }
  // Only keys that begin as the pattern does can match.
  const std::string begin = scan.pattern.substr(0, scan.pattern.find_first_of("*?[\\"));
  const KvLimits& limits = services.settings().engine.kv;
  Range range = RangeOfPrefix(begin, std::min<std::uint64_t>(scan.count, limits.max_range_rows));
  if (*cursor != 0) {
    std::optional<std::string> next =
        services.cursors().Find(group, static_cast<std::uint64_t>(*cursor));
    if (!next) {
      call.Error(
          "ERR invalid cursor: it has expired or belongs to another node; restart the scan with "
          "cursor 0");
      return true;
    }
    range.from = std::max(range.from, *std::move(next));
  }
  AskRows(services, call, ReadKindOf(call.client()), EncodeQuery(range),
          [&services, scan, group, from = static_cast<std::uint64_t>(*cursor)](
              const Call& back, const KvReply& reply) {
            const ScanPage page = PageOf(scan, reply);
            const std::uint64_t next =
                page.next ? services.cursors().Keep(group, from, *page.next) : 0;
            back.Reply([&](RespWriter& out) {
              out.Array(2);
              out.Bulk(std::to_string(next));
              out.Array(page.keys.size());
              for (const std::string_view key : page.keys) out.Bulk(key);
            });
          });
  return true;
}

// Replies {rows, the key to go on from or null}.
bool RunKvRange(Services& services, const Call& call, Words words) {
  Range range{std::string(words[1]), std::string(words[2]), 0};
  bool keys_only = false;
  bool count_only = false;
  for (std::size_t i = 3; i < words.size(); ++i) {
    const std::optional<std::int64_t> limit =
        i + 1 < words.size() ? ParseInteger(words[i + 1]) : std::nullopt;
    if (Is(words[i], "KEYSONLY")) {
      keys_only = true;
    } else if (Is(words[i], "COUNTONLY")) {
      count_only = true;
    } else if (Is(words[i], "LIMIT") && limit && *limit > 0) {
      range.limit = static_cast<std::uint64_t>(*limit);
      ++i;
    } else {
      call.Error("ERR syntax error: KV.RANGE from to [LIMIT n] [KEYSONLY | COUNTONLY]");
      return true;
    }
  }
  AskRows(services, call, ReadKindOf(call.client()), EncodeQuery(range),
          [keys_only, count_only](const Call& back, const KvReply& reply) {
            back.Reply([&](RespWriter& out) {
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
              if (reply.continuation) {
                out.Bulk(*reply.continuation);
              } else {
                out.Null();
              }
            });
          });
  return true;
}

}  // namespace quorate
