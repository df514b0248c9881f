#include "node/door/data_commands.h"

#include <string>

#include "absl/strings/str_cat.h"

#include "node/door/set_words.h"

namespace quorate {
namespace {

constexpr const char* kNoNumber = "ERR value is not an integer or out of range";

void Write(const std::optional<std::string>& value, RespWriter& out) {
  if (value) {
    out.Bulk(*value);
  } else {
    out.Null();
  }
}

// Of EXPIRE and its like, by their names.
TimeUnit UnitOfCommand(std::string_view name) {
  if (Is(name, "EXPIRE")) return {1'000, false};
  if (Is(name, "EXPIREAT")) return {1'000, true};
  if (Is(name, "PEXPIREAT")) return {1, true};
  return {1, false};
}

struct ExpireOptions {
  bool nx = false;
  bool xx = false;
  bool gt = false;
  bool lt = false;
  std::string error = {};

  bool Allow(std::uint64_t before_ms, std::uint64_t expiry_ms) const {
    return (!nx || before_ms == 0) && (!xx || before_ms != 0) &&
           (!gt || (before_ms != 0 && expiry_ms > before_ms)) &&
           (!lt || before_ms == 0 || expiry_ms < before_ms);
  }
};

ExpireOptions OptionsOf(Words words) {
  ExpireOptions options;
  for (const std::string_view word : words.subspan(3)) {
    if (Is(word, "NX")) {
      options.nx = true;
    } else if (Is(word, "XX")) {
      options.xx = true;
    } else if (Is(word, "GT")) {
      options.gt = true;
    } else if (Is(word, "LT")) {
      options.lt = true;
    } else {
      options.error = absl::StrCat("ERR Unsupported option ", std::string(word.substr(0, 64)));
    }
  }
  if (options.nx && (options.xx || options.gt || options.lt))
    options.error = "ERR NX and XX, GT or LT options at the same time are not compatible";
  if (options.gt && options.lt)
    options.error = "ERR GT and LT options at the same time are not compatible";
  return options;
}

}  // namespace

void EvaluateGet(Words words, Rows& rows, RespWriter& out) { Write(rows.At(words[1]).value, out); }

void EvaluateSet(Words words, Rows& rows, RespWriter& out) {
  const SetWords set = ParseSet(words, rows.date());
  if (set.error != nullptr) return out.Error(set.error);
  const bool depends = set.only != SetWords::Only::kAlways || set.returns_old;
  if (depends) rows.DependOnOrder();
  if (!depends && !set.keeps_expiry) {
    rows.Put(set.key, std::string(set.value), set.expiry_ms);
    return out.Simple("OK");
  }
  const Rows::Cell before = rows.At(set.key);
  bool writes = true;
  switch (set.only) {
    case SetWords::Only::kAlways:
      break;
    case SetWords::Only::kIfAbsent:
      writes = !before.value;
      break;
    case SetWords::Only::kIfPresent:
      writes = before.value.has_value();
      break;
    case SetWords::Only::kIfEqual:
      writes = before.value && *before.value == set.equal;
      break;
  }
  if (writes) {
    rows.Put(set.key, std::string(set.value), set.keeps_expiry ? before.expiry_ms : set.expiry_ms);
  }
  if (set.returns_old) return Write(before.value, out);
  if (writes) return out.Simple("OK");
  out.Null();
}

void EvaluateSetNx(Words words, Rows& rows, RespWriter& out) {
  rows.DependOnOrder();
  const bool writes = !rows.At(words[1]).value;
  if (writes) rows.Put(words[1], std::string(words[2]), 0);
  out.Integer(writes ? 1 : 0);
}

void EvaluateSetEx(Words words, Rows& rows, RespWriter& out) {
  const SetExWords set = ParseSetEx(words, rows.date());
  if (set.error != nullptr) return out.Error(set.error);
  rows.Put(words[1], std::string(words[3]), set.expiry_ms);
  out.Simple("OK");
}

void EvaluateGetSet(Words words, Rows& rows, RespWriter& out) {
  rows.DependOnOrder();
  Write(rows.At(words[1]).value, out);
  rows.Put(words[1], std::string(words[2]), 0);
}

void EvaluateGetDel(Words words, Rows& rows, RespWriter& out) {
  rows.DependOnOrder();
  Write(rows.At(words[1]).value, out);
  rows.Delete(words[1]);
}

void EvaluateGetEx(Words words, Rows& rows, RespWriter& out) {
  const bool stays = words.size() == 3 && Is(words[2], "PERSIST");
  const std::optional<TimeUnit> unit = words.size() == 4 ? UnitOf(words[2]) : std::nullopt;
  if (words.size() != 2 && !stays && !unit) return out.Error("ERR syntax error");
  const Rows::Cell before = rows.At(words[1]);
  if (words.size() > 2) rows.DependOnOrder();
  if (!before.value) return out.Null();
  std::uint64_t expiry_ms = stays ? 0 : before.expiry_ms;
  if (unit) {
    const std::optional<std::int64_t> number = ParseInteger(words[3]);
    const std::optional<std::uint64_t> expiry = ParseExpiry(words[3], *unit, rows.date());
    if (!number) return out.Error(kNoNumber);
    if (*number <= 0 || !expiry) return out.Error("ERR invalid expire time in 'getex' command");
    expiry_ms = *expiry;
  }
  out.Bulk(*before.value);
  if (expiry_ms == before.expiry_ms) return;
  rows.Put(words[1], *before.value, expiry_ms);
}

void EvaluateAppend(Words words, Rows& rows, RespWriter& out) {
  rows.DependOnOrder();
  const Rows::Cell before = rows.At(words[1]);
  std::string value = before.value.value_or("");
  value.append(words[2]);
  out.Integer(static_cast<std::int64_t>(value.size()));
  rows.Put(words[1], std::move(value), before.expiry_ms);
}

void EvaluateStrlen(Words words, Rows& rows, RespWriter& out) {
  const std::optional<std::string>& value = rows.At(words[1]).value;
  out.Integer(value ? static_cast<std::int64_t>(value->size()) : 0);
}

Addend AddendOf(Words words) {
  const bool falls = Is(words[0], "DECR") || Is(words[0], "DECRBY");
  if (words.size() == 2) return {falls ? -1 : 1, nullptr};
  const std::optional<std::int64_t> by = ParseInteger(words[2]);
  if (!by) return {0, kNoNumber};
  Addend addend{*by, nullptr};
  if (falls && __builtin_sub_overflow(std::int64_t{0}, *by, &addend.by))
    addend.error = "ERR decrement would overflow";
  return addend;
}

const char* WhyNoSum(std::string_view value) {
  return ParseInteger(value) ? "ERR increment or decrement would overflow" : kNoNumber;
}

void EvaluateIncrement(Words words, Rows& rows, RespWriter& out) {
  rows.DependOnOrder();
  const Addend addend = AddendOf(words);
  if (addend.error != nullptr) return out.Error(addend.error);
  const Rows::Cell before = rows.At(words[1]);
  const std::string value = before.value.value_or("0");
  const std::optional<std::int64_t> number = ParseInteger(value);
  std::int64_t sum = 0;
  if (!number || __builtin_add_overflow(*number, addend.by, &sum))
    return out.Error(WhyNoSum(value));
  rows.Put(words[1], std::to_string(sum), before.expiry_ms);
  out.Integer(sum);
}

void EvaluateMget(Words words, Rows& rows, RespWriter& out) {
  std::size_t bytes = 0;  // a key may stand there many times
  for (const std::string_view key : words.subspan(1)) {
    const std::optional<std::string>& value = rows.At(key).value;
    bytes += value ? value->size() : 0;
  }
  if (bytes > kMostReplyBytes)
    return out.Error("TOOBIG the reply would exceed 16 MiB; request fewer keys");
  out.Array(words.size() - 1);
  for (const std::string_view key : words.subspan(1)) Write(rows.At(key).value, out);
}

void EvaluateMset(Words words, Rows& rows, RespWriter& out) {
  if (words.size() % 2 == 0) return out.Error("ERR wrong number of arguments for 'mset' command");
  for (std::size_t i = 1; i < words.size(); i += 2)
    rows.Put(words[i], std::string(words[i + 1]), 0);
  out.Simple("OK");
}

void EvaluateMsetNx(Words words, Rows& rows, RespWriter& out) {
  if (words.size() % 2 == 0) return out.Error("ERR wrong number of arguments for 'msetnx' command");
  rows.DependOnOrder();
  for (std::size_t i = 1; i < words.size(); i += 2) {
    if (rows.At(words[i]).value) return out.Integer(0);
  }
  for (std::size_t i = 1; i < words.size(); i += 2)
    rows.Put(words[i], std::string(words[i + 1]), 0);
  out.Integer(1);
}

void EvaluateDelete(Words words, Rows& rows, RespWriter& out) {
  std::int64_t count = 0;
  for (const std::string_view key : words.subspan(1)) {
    count += rows.At(key).value ? 1 : 0;
    rows.Delete(key);
  }
  out.Integer(count);
}

void EvaluateExists(Words words, Rows& rows, RespWriter& out) {
  std::int64_t count = 0;
  for (const std::string_view key : words.subspan(1)) count += rows.At(key).value ? 1 : 0;
  out.Integer(count);
}

void EvaluateType(Words words, Rows& rows, RespWriter& out) {
  out.Simple(rows.At(words[1]).value ? "string" : "none");
}

void EvaluateTtl(Words words, Rows& rows, RespWriter& out) {
  const Rows::Cell& row = rows.At(words[1]);
  if (!row.value) return out.Integer(-2);
  if (row.expiry_ms == 0) return out.Integer(-1);
  const bool is_absolute = Is(words[0], "EXPIRETIME") || Is(words[0], "PEXPIRETIME");
  const std::uint64_t left = row.expiry_ms - std::min(row.expiry_ms, rows.date().now_ms);
  const std::uint64_t ms = is_absolute ? rows.date().ToCalendar(row.expiry_ms) : left;
  const bool in_ms = Is(words[0], "PTTL") || Is(words[0], "PEXPIRETIME");
  out.Integer(static_cast<std::int64_t>(in_ms         ? ms
                                        : is_absolute ? ms / 1'000
                                                      : (ms + 500) / 1'000));
}

void EvaluateExpire(Words words, Rows& rows, RespWriter& out) {
  const std::optional<std::uint64_t> expiry =
      ParseExpiry(words[2], UnitOfCommand(words[0]), rows.date());
  const ExpireOptions options = OptionsOf(words);
  if (!options.error.empty()) return out.Error(options.error);
  if (!ParseInteger(words[2])) return out.Error(kNoNumber);
  if (!expiry) {
    return out.Error(
        absl::StrCat("ERR invalid expire time in '", FindCommand(words[0])->name, "' command"));
  }
  const Rows::Cell before = rows.At(words[1]);
  rows.DependOnOrder();  // the value is written again: another one may have come meanwhile
  if (!before.value || !options.Allow(before.expiry_ms, *expiry)) return out.Integer(0);
  rows.Put(words[1], *before.value, *expiry);
  out.Integer(1);
}

void EvaluatePersist(Words words, Rows& rows, RespWriter& out) {
  const Rows::Cell before = rows.At(words[1]);
  rows.DependOnOrder();
  if (!before.value || before.expiry_ms == 0) return out.Integer(0);
  rows.Put(words[1], *before.value, 0);
  out.Integer(1);
}

void EvaluateEcho(Words words, Rows&, RespWriter& out) {
  if (words.size() > 2) return out.Error("ERR wrong number of arguments for 'ping' command");
  if (words.size() == 1) return out.Simple("PONG");
  out.Bulk(words[1]);
}
void EvaluateOk(Words, Rows&, RespWriter& out) { out.Simple("OK"); }

}  // namespace quorate
