#include "net/resp/data_commands.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "engine/kv/txn.h"
#include "engine/rows/collection.h"
#include "net/api/call.h"

namespace quorate {
namespace {

using service::Result;

// ---- formatters ----------------------------------------------------------------------------------------

std::string NamedError(const char* before, std::string_view command) {
  return absl::StrCat(before, " '", absl::AsciiStrToLower(std::string(command)), "' command");
}

bool Succeeded(const OpResult& op) { return op.status == OpStatus::kOk; }

void WriteValue(const OpResult& get, ValueWriter& out) {
  if (get.value) return out.Bulk(*get.value);
  out.Null();
}
// Of a command that only reads, and so needs no check by the engine.
void FormatString(OpResults ops, const Result& /*result*/, ValueWriter& out) {
  if (!RefuseCollection(ops.front(), out)) WriteValue(ops.front(), out);
}
void FormatFirstValue(OpResults ops, const Result& /*result*/, ValueWriter& out) {
  if (!RefuseWrongType(ops, out)) WriteValue(ops.front(), out);
}
void FormatSuccesses(OpResults ops, const Result& /*result*/, ValueWriter& out) {
  out.Integer(std::count_if(ops.begin(), ops.end(), Succeeded));
}

// ---- expiry times --------------------------------------------------------------------------------------

struct TimeUnit {
  std::int64_t ms = 1;
  Ttl::Kind kind = Ttl::Kind::kRelative;
};

// Of an option of SET and GETEX.
std::optional<TimeUnit> UnitOfOption(std::string_view option) {
  if (Is(option, "EX")) return TimeUnit{1'000, Ttl::Kind::kRelative};
  if (Is(option, "PX")) return TimeUnit{1, Ttl::Kind::kRelative};
  if (Is(option, "EXAT")) return TimeUnit{1'000, Ttl::Kind::kUnixTime};
  if (Is(option, "PXAT")) return TimeUnit{1, Ttl::Kind::kUnixTime};
  return std::nullopt;
}

// Commands in milliseconds begin with P; those with a Unix time end with AT or TIME.
TimeUnit UnitOfCommand(std::string_view name) {
  const bool is_unix_time =
      Is(name.substr(name.size() - 2), "AT") || Is(name.substr(name.size() - 2), "ME");
  return {Is(name.substr(0, 1), "P") ? 1 : 1'000,
          is_unix_time ? Ttl::Kind::kUnixTime : Ttl::Kind::kRelative};
}

ParsedTtl ParseAnyTtl(Words words, std::string_view word, TimeUnit unit, const TxnClock& clock) {
  const std::optional<std::int64_t> number = ParseInteger(word);
  if (!number) return {.error = kNotAnInteger};
  const std::int64_t base =
      unit.kind == Ttl::Kind::kUnixTime ? clock.offset_ms : static_cast<std::int64_t>(clock.now_ms);
  std::int64_t ms = 0;
  std::int64_t at = 0;
  if (__builtin_mul_overflow(*number, unit.ms, &ms) || __builtin_add_overflow(ms, base, &at))
    return {.error = NamedError("ERR invalid expire time in", words[0])};
  return {.ttl = {unit.kind, ms}};
}

ParsedTtl ParsePositiveTtl(Words words, std::string_view word, TimeUnit unit,
                           const TxnClock& clock) {
  ParsedTtl parsed = ParseAnyTtl(words, word, unit, clock);
  if (parsed.error.empty() && parsed.ttl.ms <= 0)
    parsed.error = NamedError("ERR invalid expire time in", words[0]);
  return parsed;
}

// ---- SET -----------------------------------------------------------------------------------------------

struct SetOptions {
  std::optional<TxnCompare> condition;
  Ttl ttl;
  bool returns_old = false;
  std::string error;

  void Require(const TxnCompare& compare) {
    if (condition && condition->test != compare.test) error = kBadSyntax;
    condition = compare;
  }
};

SetOptions ParseSetOptions(Words words, const TxnClock& clock) {
  SetOptions options;
  const std::string_view key = words[1];
  for (std::size_t i = 3; i < words.size() && options.error.empty(); ++i) {
    const std::string_view word = words[i];
    const bool has_next = i + 1 < words.size();
    if (Is(word, "NX")) {
      options.Require({.key = key, .test = TxnCompare::Test::kAbsent});
    } else if (Is(word, "XX")) {
      options.Require({.key = key, .test = TxnCompare::Test::kPresent});
    } else if (Is(word, "IFEQ") && has_next) {
      options.Require({.key = key, .test = TxnCompare::Test::kValue, .value = words[++i]});
    } else if (Is(word, "GET")) {
      options.returns_old = true;
    } else if (Is(word, "KEEPTTL") && !options.ttl.has_time()) {
      options.ttl.kind = Ttl::Kind::kKeep;
    } else if (const std::optional<TimeUnit> unit = UnitOfOption(word);
               unit && has_next && options.ttl.kind == Ttl::Kind::kNone) {
      ParsedTtl parsed = ParsePositiveTtl(words, words[++i], *unit, clock);
      options.ttl = parsed.ttl;
      options.error = std::move(parsed.error);
    } else {
      options.error = kBadSyntax;
    }
  }
  return options;
}

}  // namespace

std::optional<GroupId> Databases::NamespaceOf(std::int64_t number) const {
  if (number < 0 || number >= kEveryGroup.value()) return std::nullopt;
  if (number == 0) return home;
  const GroupId id(static_cast<std::uint32_t>(number));
  return id == selected_as ? selected : id;
}

OpsFormatter Failing(std::string error) {
  return
      [error = std::move(error)](OpResults, const Result&, ValueWriter& out) { out.Error(error); };
}

OpsFormatter WrongArity(Words words) {
  return Failing(NamedError("ERR wrong number of arguments for", words[0]));
}

bool RefuseWrongType(OpResults ops, ValueWriter& out) {
  const bool is_wrong = !ops.empty() && ops.front().status == OpStatus::kWrongType;
  if (is_wrong) out.Error(kWrongType);
  return is_wrong;
}

bool RefuseCollection(const OpResult& get, ValueWriter& out) {
  const bool is_wrong = IsCollection(ValueOf(get));
  if (is_wrong) out.Error(kWrongType);
  return is_wrong;
}

void FormatNumber(OpResults ops, const Result& /*result*/, ValueWriter& out) {
  if (!RefuseWrongType(ops, out)) out.Integer(ops.front().number);
}

void FormatOkOrNull(OpResults ops, const Result& /*result*/, ValueWriter& out) {
  if (ops.empty() || Succeeded(ops.back())) return out.Simple("OK");
  if (!RefuseWrongType(ops, out)) out.Null();
}

OpsFormatter TranslateGet(Words words, TxnDraft& draft) {
  draft.Add(GetOp{words[1]});
  return FormatString;
}

OpsFormatter TranslateSet(Words words, TxnDraft& draft) {
  SetOptions options = ParseSetOptions(words, draft.clock);
  if (!options.error.empty()) return Failing(std::move(options.error));
  const bool reads_string = options.returns_old && draft.checks_types;
  if (options.returns_old) draft.Add(GetOp{words[1], true, reads_string});
  if (const std::optional<TxnCompare>& condition = options.condition)
    draft.Add(
        GuardOp{*condition, 1, condition->test == TxnCompare::Test::kValue && draft.checks_types});
  draft.Add(PutOp{words[1], words[2], options.ttl, reads_string});
  return options.returns_old ? FormatFirstValue : FormatOkOrNull;
}

OpsFormatter TranslateSetEx(Words words, TxnDraft& draft) {
  ParsedTtl parsed = ParsePositiveTtl(words, words[2], UnitOfCommand(words[0]), draft.clock);
  if (!parsed.error.empty()) return Failing(std::move(parsed.error));
  draft.Add(PutOp{words[1], words[3], parsed.ttl});
  return FormatOkOrNull;
}

OpsFormatter TranslateGetSet(Words words, TxnDraft& draft) {
  draft.Add(GetOp{words[1], true, draft.checks_types});
  draft.Add(PutOp{words[1], words[2], {}, draft.checks_types});
  return FormatFirstValue;
}

OpsFormatter TranslateGetDel(Words words, TxnDraft& draft) {
  draft.Add(GetOp{words[1], true, draft.checks_types});
  draft.Add(DeleteOp{words[1], draft.checks_types});
  return FormatFirstValue;
}

OpsFormatter TranslateGetEx(Words words, TxnDraft& draft) {
  const bool persists = words.size() == 3 && Is(words[2], "PERSIST");
  const std::optional<TimeUnit> unit = words.size() == 4 ? UnitOfOption(words[2]) : std::nullopt;
  if (words.size() != 2 && !persists && !unit) return Failing(kBadSyntax);
  if (words.size() == 2) return TranslateGet(words, draft);
  const bool typed = draft.checks_types;
  draft.Add(GetOp{words[1], true, typed});
  if (persists) draft.Add(ExpireOp{.key = words[1], .if_expiring = true, .needs_string = typed});
  if (!unit) return FormatFirstValue;
  ParsedTtl parsed = ParsePositiveTtl(words, words[3], *unit, draft.clock);
  if (parsed.error.empty()) {
    draft.Add(ExpireOp{.key = words[1], .ttl = parsed.ttl, .needs_string = typed});
    return FormatFirstValue;
  }
  // Redis reports an invalid time only if the key exists.
  return [error = std::move(parsed.error)](OpResults ops, const Result&, ValueWriter& out) {
    if (Succeeded(ops.front())) return out.Error(error);
    if (!RefuseWrongType(ops, out)) out.Null();
  };
}

OpsFormatter TranslateAppend(Words words, TxnDraft& draft) {
  draft.Add(AppendOp{words[1], words[2], draft.checks_types});
  return FormatNumber;
}

OpsFormatter TranslateStrlen(Words words, TxnDraft& draft) {
  draft.Add(GetOp{words[1], false, draft.checks_types});
  return FormatNumber;
}

OpsFormatter TranslateIncrement(Words words, TxnDraft& draft) {
  const std::optional<std::int64_t> amount = words.size() == 2 ? 1 : ParseInteger(words[2]);
  if (!amount) return Failing(kNotAnInteger);
  std::int64_t by = *amount;
  if (Is(words[0].substr(0, 4), "DECR") && __builtin_sub_overflow(std::int64_t{0}, *amount, &by))
    return Failing("ERR decrement would overflow");
  draft.Add(IncrementOp{words[1], by, draft.checks_types});
  return [](OpResults ops, const Result&, ValueWriter& out) {
    if (Succeeded(ops.front())) return out.Integer(ops.front().number);
    if (RefuseWrongType(ops, out)) return;
    out.Error(ops.front().status == OpStatus::kOverflow
                  ? "ERR increment or decrement would overflow"
                  : kNotAnInteger);
  };
}

OpsFormatter TranslateMget(Words words, TxnDraft& draft) {
  for (const std::string_view key : words.subspan(1)) draft.Add(GetOp{key});
  return [](OpResults ops, const Result&, ValueWriter& out) {
    out.Array(ops.size());
    for (const OpResult& get : ops) IsCollection(ValueOf(get)) ? out.Null() : WriteValue(get, out);
  };
}

OpsFormatter TranslateMset(Words words, TxnDraft& draft) {
  if (words.size() % 2 == 0) return WrongArity(words);
  for (std::size_t i = 1; i < words.size(); i += 2) draft.Add(PutOp{words[i], words[i + 1]});
  return FormatOkOrNull;
}

OpsFormatter TranslateSetNx(Words words, TxnDraft& draft) {
  if (words.size() % 2 == 0) return WrongArity(words);
  const std::size_t pairs = words.size() / 2;
  // A guard that fails skips the remaining guards and all puts.
  for (std::size_t i = 0; i < pairs; ++i)
    draft.Add(
        GuardOp{{.key = words[2 * i + 1], .test = TxnCompare::Test::kAbsent}, 2 * pairs - i - 1});
  TranslateMset(words, draft);
  return [](OpResults ops, const Result&, ValueWriter& out) {
    out.Integer(Succeeded(ops.back()) ? 1 : 0);
  };
}

OpsFormatter TranslateDelete(Words words, TxnDraft& draft) {
  for (const std::string_view key : words.subspan(1)) draft.Add(DeleteOp{key});
  return FormatSuccesses;
}

OpsFormatter TranslateRename(Words words, TxnDraft& draft) {
  draft.Add(RenameOp{words[1], words[2]});
  return [](OpResults ops, const Result&, ValueWriter& out) {
    Succeeded(ops.front()) ? out.Simple("OK") : out.Error(kNoSuchKey);
  };
}

OpsFormatter TranslateExists(Words words, TxnDraft& draft) {
  for (const std::string_view key : words.subspan(1)) draft.Add(GetOp{key, false});
  return FormatSuccesses;
}

OpsFormatter TranslateType(Words words, TxnDraft& draft) {
  draft.Add(GetOp{words[1]});
  return [](OpResults ops, const Result&, ValueWriter& out) {
    out.Simple(Succeeded(ops.front()) ? TypeNameOfValue(ValueOf(ops.front())) : "none");
  };
}

std::optional<ParsedTtl> ParseTtlOption(Words words, std::size_t at, const TxnClock& clock) {
  const std::optional<TimeUnit> unit = UnitOfOption(words[at]);
  if (!unit || at + 1 == words.size()) return std::nullopt;
  return ParsePositiveTtl(words, words[at + 1], *unit, clock);
}

OpsFormatter TranslateTtl(Words words, TxnDraft& draft) {
  draft.Add(GetOp{words[1], false});
  return [unit = UnitOfCommand(words[0])](OpResults ops, const Result& result, ValueWriter& out) {
    const OpResult& row = ops.front();
    if (!Succeeded(row)) return out.Integer(-2);
    if (row.expiry_ms == 0) return out.Integer(-1);
    const auto unit_ms = static_cast<std::uint64_t>(unit.ms);
    const std::uint64_t ms = unit.kind == Ttl::Kind::kUnixTime
                                 ? result.clock.ToCalendar(row.expiry_ms)
                                 : result.RemainingMs(row);
    out.Integer(static_cast<std::int64_t>((ms + unit_ms / 2) / unit_ms));
  };
}

OpsFormatter TranslateExpire(Words words, TxnDraft& draft) {
  ExpireOp op{.key = words[1]};
  for (const std::string_view word : words.subspan(3)) {
    if (Is(word, "NX")) {
      op.if_persistent = true;
    } else if (Is(word, "XX")) {
      op.if_expiring = true;
    } else if (Is(word, "GT")) {
      op.if_later = true;
    } else if (Is(word, "LT")) {
      op.if_earlier = true;
    } else {
      return Failing(absl::StrCat("ERR Unsupported option ", std::string(word.substr(0, 64))));
    }
  }
  if (op.if_persistent && (op.if_expiring || op.if_later || op.if_earlier))
    return Failing("ERR NX and XX, GT or LT options at the same time are not compatible");
  if (op.if_later && op.if_earlier)
    return Failing("ERR GT and LT options at the same time are not compatible");
  ParsedTtl parsed = ParseAnyTtl(words, words[2], UnitOfCommand(words[0]), draft.clock);
  if (!parsed.error.empty()) return Failing(std::move(parsed.error));
  op.ttl = parsed.ttl;
  draft.Add(op);
  return FormatSuccesses;
}

OpsFormatter TranslatePersist(Words words, TxnDraft& draft) {
  draft.Add(ExpireOp{.key = words[1], .if_expiring = true});
  return FormatSuccesses;
}

OpsFormatter TranslateEcho(Words words, TxnDraft& /*draft*/) {
  if (words.size() > 2) return WrongArity(words);
  if (words.size() == 1)
    return [](OpResults, const Result&, ValueWriter& out) { out.Simple("PONG"); };
  return [text = std::string(words[1])](OpResults, const Result&, ValueWriter& out) {
    out.Bulk(text);
  };
}

OpsFormatter TranslateOk(Words /*words*/, TxnDraft& /*draft*/) { return FormatOkOrNull; }

}  // namespace quorate
