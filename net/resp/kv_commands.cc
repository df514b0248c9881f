// KV.GET, KV.PUT and KV.DEL: a read or write with explicit consistency, durability or request ID.
#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "engine/api/request.h"
#include "engine/base/hex.h"
#include "engine/kv/txn.h"
#include "net/api/data.h"
#include "net/api/errors.h"
#include "net/api/request_id.h"
#include "net/resp/data_commands.h"
#include "net/resp/own_commands.h"

namespace quorate {
namespace {

std::optional<Version> ParseVersion(std::string_view word) {
  std::uint64_t parts[3] = {};
  std::size_t count = 0;
  for (;;) {
    const std::size_t dot = word.find('.');
    const std::optional<std::int64_t> number = ParseInteger(word.substr(0, dot));
    if (!number || *number < 0 || count == 3) return std::nullopt;
    parts[count++] = static_cast<std::uint64_t>(*number);
    if (dot == std::string_view::npos) break;
    word.remove_prefix(dot + 1);
  }
  if (count < 2 || !std::in_range<std::uint32_t>(parts[0]) ||
      !std::in_range<std::uint16_t>(parts[2]))
    return std::nullopt;
  return Version{static_cast<std::uint32_t>(parts[0]), parts[1],
                 static_cast<std::uint16_t>(parts[2])};
}

// "CLIENT:NUMBER": the same number again is the same write. Returns what is wrong with it, or nullptr.
const char* ParseRequestNumber(std::string_view word, std::optional<service::WriteId>& id) {
  const std::size_t colon = word.rfind(':');
  const std::int64_t seq = ParseInteger(word.substr(colon + 1)).value_or(-1);
  if (colon == 0 || colon > kMaxClientNameBytes || seq < 0)
    return "ERR syntax error: REQID must be client:number, with a unique client name of 1 to 128 "
           "bytes and the sequence number of the write";
  // The engine counts from 1.
  id = {SessionNamed(word.substr(0, colon)), SessionSeq(static_cast<std::uint64_t>(seq) + 1)};
  return nullptr;
}

bool ParseCopies(std::string_view word, Copies& copies) {
  const std::optional<std::int64_t> number = ParseInteger(word);
  if (Is(word, "QUORUM")) {
    copies = kQuorumOfCopies;
  } else if (Is(word, "ALL")) {
    copies = kAllCopies;
  } else if (number && *number >= 1 && *number < kQuorumOfCopies.value()) {
    copies = Copies(static_cast<std::uint16_t>(*number));
  } else {
    return false;
  }
  return true;
}

bool ParseConsistency(std::string_view word, service::Execute& read) {
  if (Is(word, "STALE") || Is(word, "LOCAL")) {
    read.consistency = service::Consistency::kLocal;
  } else if (Is(word, "LINEARIZABLE")) {
    read.consistency = service::Consistency::kLinearizable;
  } else if (Is(word, "QUORUM")) {
    read.consistency = service::Consistency::kQuorum;
  } else {
    return false;
  }
  return true;
}

bool ParseMaxLag(std::string_view word, service::Execute& read) {
  constexpr std::int64_t kDayMs = 86'400'000;
  const std::int64_t ms = ParseInteger(word).value_or(0);
  if (ms < 1 || ms > kDayMs) return false;
  read.max_lag = Milliseconds(ms);
  return true;
}

std::optional<Token> ParseToken(std::string_view word) {
  const std::optional<std::string> bytes = DecodeHex(word);
  Token token;
  if (!bytes || !Decode(*bytes, token)) return std::nullopt;
  return token;
}

void FormatRowValue(const service::Result& result, ValueWriter& out) {
  const OpResult& row = api::OnlyResult(result);
  if (row.value) return out.Bulk(*row.value);
  out.Null();
}

void FormatRowWithMeta(const service::Result& result, ValueWriter& out) {
  const OpResult& row = api::OnlyResult(result);
  out.Map(5);
  out.Bulk("value");
  FormatRowValue(result, out);
  out.Bulk("version");
  out.Bulk(api::VersionText(row.version));
  out.Bulk("expires_ms");
  out.Integer(static_cast<std::int64_t>(result.clock.ToCalendar(row.expiry_ms)));
  out.Bulk("revision");
  out.Integer(static_cast<std::int64_t>(std::get<TxnResult>(result.body).revision.value()));
  out.Bulk("token");
  // In hexadecimal, because client libraries decode replies as text.
  out.Bulk(absl::BytesToHexString(std::string(service::TokenOf(result.outcome).bytes())));
}

// The options that KV.PUT and KV.DEL share.
struct KvWriteOptions {
  Copies copies = kOneCopy;
  std::optional<service::WriteId> id;
  std::string id_text;

  // Takes the option at `words[at]`. Returns what is wrong with it, or nullptr.
  const char* Parse(Words words, std::size_t at, const char* usage) {
    const std::string_view value = at + 1 < words.size() ? words[at + 1] : std::string_view();
    if (Is(words[at], "W")) return ParseCopies(value, copies) ? nullptr : usage;
    if (!Is(words[at], "REQID")) return usage;
    id_text = value;
    return ParseRequestNumber(value, id);
  }
};

void SubmitKvWrite(Session& call, service::Execute write, const KvWriteOptions& options,
                   void (*format)(const TxnResult&, ValueWriter&)) {
  if (const auto error = KeySizeError(call.node(), call.connection().scope().group, *write.txn))
    return call.Fail(*error);
  write.copies = options.copies;
  write.request_id = options.id;
  const auto limit =
      ExceededLimit(Summarize(*write.txn), call.node().settings.engine.kv.txn_sizes());
  call.NoteNeed(api::NeedOf(write, call.node().members.size()));
  call.Submit(std::move(write), [&node = call.node(), limit, request_id = options.id_text, format](
                                    const service::Result& result, ValueWriter& out) {
    if (const auto error = ResultError(node, result, request_id))
      return out.Error(NamingLimit(node, *error, limit).message());
    format(std::get<TxnResult>(result.body), out);
  });
}

void FormatKvPut(const TxnResult& put, ValueWriter& out) {
  if (put.status != ReplyStatus::kOk) return out.Null();
  const std::optional<Version> version = api::VersionAfterPut(put);
  out.Bulk(version ? api::VersionText(*version) : "");
}

// There is no result if the request ID was that of a write whose condition failed.
void FormatKvDel(const TxnResult& del, ValueWriter& out) {
  out.Integer(!del.results.empty() && del.results.front().status == OpStatus::kOk ? 1 : 0);
}

}  // namespace

void RunKvGet(Session& call, Words words) {
  service::Execute read{{GetOp{words[1]}}};
  std::optional<std::string_view> at_least;
  for (std::size_t i = 2; i < words.size(); ++i) {
    const bool has_next = i + 1 < words.size();
    if (Is(words[i], "META")) {
      read.shows_versions = true;
    } else if (Is(words[i], "ATLEAST") && has_next) {
      at_least = words[++i];
    } else if (has_next &&
               ((Is(words[i], "MAXLAG") && ParseMaxLag(words[i + 1], read)) ||
                (Is(words[i], "CONSISTENCY") && ParseConsistency(words[i + 1], read)))) {
      ++i;
    } else {
      return call.Error(
          "ERR syntax error: KV.GET key [CONSISTENCY linearizable|stale|local|quorum] [MAXLAG ms] "
          "[ATLEAST token] [META]");
    }
  }
  if (read.consistency == service::Consistency::kLinearizable && read.max_lag > Duration())
    return call.Error("ERR MAXLAG cannot be combined with a linearizable read, which never lags");
  if (at_least) read.at_least = ParseToken(*at_least);
  if (at_least && !read.at_least)
    return call.Error("ERR ATLEAST: invalid token; use one returned by KV.GET key META");
  if (const auto error = KeySizeError(call.node(), call.connection().scope().group, *read.txn))
    return call.Fail(*error);
  const auto format = read.shows_versions ? FormatRowWithMeta : FormatRowValue;
  call.NoteNeed(api::NeedOf(read, call.node().members.size()));
  call.Ask(std::move(read), format);
}

// Replies with the row's new version, or null if the condition did not hold.
void RunKvPut(Session& call, Words words) {
  constexpr const char* kUsage =
      "ERR syntax error: KV.PUT key value [IFREV version|0] [W n|quorum|all] [REQID "
      "client:number] [EX|PX|EXAT|PXAT time]";
  KvWriteOptions options;
  std::optional<Version> expected;
  PutOp put{words[1], words[2]};
  for (std::size_t i = 3; i < words.size(); i += 2) {
    if (Is(words[i], "IFREV") && i + 1 < words.size()) {
      expected = words[i + 1] == "0" ? Version{} : ParseVersion(words[i + 1]);
      if (!expected) return call.Error(kUsage);
    } else if (const auto parsed = ParseTtlOption(words, i, call.node().view.clock())) {
      if (put.ttl.has_time()) return call.Error(kUsage);
      if (!parsed->error.empty()) return call.Error(parsed->error);
      put.ttl = parsed->ttl;
    } else if (const char* const error = options.Parse(words, i, kUsage)) {
      return call.Error(error);
    }
  }
  SubmitKvWrite(call, api::PutWithVersion(put, expected), options, FormatKvPut);
}

void RunKvDel(Session& call, Words words) {
  constexpr const char* kUsage =
      "ERR syntax error: KV.DEL key [W n|quorum|all] [REQID client:number]";
  KvWriteOptions options;
  for (std::size_t i = 2; i < words.size(); i += 2) {
    if (const char* const error = options.Parse(words, i, kUsage)) return call.Error(error);
  }
  SubmitKvWrite(call, {{DeleteOp{words[1]}}}, options, FormatKvDel);
}

}  // namespace quorate
