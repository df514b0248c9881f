#include "net/resp/collection_commands.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <map>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "engine/base/bytes.h"
#include "engine/base/glob.h"
#include "net/api/call.h"
#include "net/resp/string_commands.h"
#include "net/resp/table.h"

namespace quorate {
namespace {

// Redis lists a set of up to so many integers in numerical order, which programs come to rely on.
constexpr std::size_t kMaxSortedIntegers = 512;
// A pattern is matched on the event loop, so the work is limited in proportion to the bytes of the request and the value.
constexpr std::uint64_t kMatchStepsPerByte = 32;

CollectionType TypeOfCommand(std::string_view name) {
  return Is(name.substr(0, 1), "H") ? CollectionType::kHash : CollectionType::kSet;
}

bool IsOfSet(std::string_view command) { return TypeOfCommand(command) == CollectionType::kSet; }

// ---- reads ---------------------------------------------------------------------------------------------

// `format(collection, out)` writes the reply.
OpsFormatter ReadCollection(Words words, TxnDraft& draft, auto format) {
  draft.Add(GetOp{words[1]});
  return [type = TypeOfCommand(words[0]), format = std::move(format)](
             OpResults ops, const service::Result&, ValueWriter& out) {
    if (const auto collection = ExpectCollection(type, ops.front(), out)) format(*collection, out);
  };
}

// Calls `visit` for each field, in the order of replies.
void VisitFields(const Collection& collection, const auto& visit) {
  if (collection.type() == CollectionType::kSet && collection.size() <= kMaxSortedIntegers) {
    std::multimap<std::int64_t, CollectionField> sorted;
    for (const CollectionField& member : collection) {
      const std::optional<std::int64_t> number = ParseInteger(member.name);
      if (!number) break;
      sorted.emplace(*number, member);
    }
    if (sorted.size() == collection.size()) {
      for (const auto& [number, member] : sorted) visit(member);
      return;
    }
  }
  for (const CollectionField& field : collection) visit(field);
}

void AddGetFields(Words words, TxnDraft& draft) {
  draft.Add(GetFieldsOp{words[1], IsOfSet(words[0]), EncodeFieldNames(words.subspan(2))});
}

// The next one in the result of a GetFieldsOp. That of an absent key has none.
std::optional<std::string_view> TakeFoundField(Decoder& in) {
  return in.left() > 0 && in.U8() != 0 ? std::optional(in.Bytes()) : std::nullopt;
}

void WriteFieldValue(std::optional<std::string_view> value, ValueWriter& out) {
  if (value) return out.Bulk(*value);
  out.Null();
}

void FormatFieldValue(OpResults ops, const service::Result& /*result*/, ValueWriter& out) {
  if (!RefuseWrongType(ops, out)) WriteFieldValue(OnlyFieldOf(ops.front()), out);
}
void FormatFieldSize(OpResults ops, const service::Result& /*result*/, ValueWriter& out) {
  if (!RefuseWrongType(ops, out)) out.Integer(std::ssize(OnlyFieldOf(ops.front()).value_or("")));
}
void FormatFieldExists(OpResults ops, const service::Result& /*result*/, ValueWriter& out) {
  if (!RefuseWrongType(ops, out)) out.Integer(OnlyFieldOf(ops.front()) ? 1 : 0);
}

bool IsScanCursor(std::string_view word) {
  word = word.substr(std::min(word.find_first_not_of(" \t\n\v\f\r"), word.size()));
  if (word.starts_with('+')) word.remove_prefix(1);
  std::uint64_t number = 0;
  const auto [end, error] = std::from_chars(word.data(), word.data() + word.size(), number);
  return error == std::errc() && end == word.data() + word.size();
}

struct FieldScan {
  std::string pattern = "*";
  bool has_values = false;
  const char* error = nullptr;
};

FieldScan ParseFieldScan(Words words) {
  const bool is_hash = TypeOfCommand(words[0]) == CollectionType::kHash;
  FieldScan scan{.has_values = is_hash};
  for (std::size_t i = 3; i < words.size() && scan.error == nullptr; ++i) {
    const bool has_next = i + 1 < words.size();
    if (Is(words[i], "MATCH") && has_next) {
      scan.pattern = words[++i];
    } else if (Is(words[i], "COUNT") && has_next) {
      const std::optional<std::int64_t> count = ParseInteger(words[++i]);
      if (count.value_or(0) < 1) scan.error = count ? kBadSyntax : kNotAnInteger;
    } else if (Is(words[i], "NOVALUES")) {
      scan.has_values = false;
      if (!is_hash) scan.error = "ERR NOVALUES option can only be used in HSCAN";
    } else {
      scan.error =
          Is(words[i], "NOSCORES") ? "ERR NOSCORES option can only be used in ZSCAN" : kBadSyntax;
    }
  }
  return scan;
}

void WriteFieldScan(const FieldScan& scan, const Collection& collection, ValueWriter& out) {
  // Redis looks at the options only if the key exists.
  if (scan.error != nullptr && collection.size() > 0) return out.Error(scan.error);
  std::uint64_t steps = kMatchStepsPerByte * scan.pattern.size();
  for (const CollectionField& field : collection)
    steps += kMatchStepsPerByte * field.encoded.size();
  std::vector<bool> matches;
  VisitFields(collection, [&](const CollectionField& field) {
    matches.push_back(MatchesGlobWithin(scan.pattern, field.name, steps));
  });
  if (steps == 0 && collection.size() > 0)
    return out.Error(absl::StrCat("TOOBIG matching the pattern takes more than ",
                                  kMatchStepsPerByte, " steps per byte of the ",
                                  NameOf(collection.type()), "; use a shorter pattern, or none"));
  out.Array(2);
  out.Bulk("0");
  out.Array(static_cast<std::size_t>(std::count(matches.begin(), matches.end(), true)) *
            (scan.has_values ? 2 : 1));
  std::size_t position = 0;
  VisitFields(collection, [&](const CollectionField& field) {
    if (!matches[position++]) return;
    out.Bulk(field.name);
    if (scan.has_values) out.Bulk(field.value);
  });
}

// ---- writes --------------------------------------------------------------------------------------------

struct StoredField {
  bool is_of_hash = false;  // otherwise the reply is written
  std::optional<std::string> value = {};
};

// The field `words[2]`, which the command may then change.
StoredField FindFieldToUpdate(Computation& call, Words words) {
  call.caller().updates_collection = true;
  const OpResult get =
      call.Run(GetFieldsOp{words[1], false, EncodeFieldNames(words.subspan(2, 1))});
  if (RefuseWrongType({&get, 1}, call.reply())) return {};
  return {true, std::optional<std::string>(OnlyFieldOf(get))};
}

void StoreField(Computation& call, Words words, std::string_view value) {
  std::string field;
  AppendField(CollectionType::kHash, words[2], value, field);
  call.Run(ChangeFieldsOp{.key = words[1], .fields = field});
}

}  // namespace

const char* CollectionGroupOf(const CommandInfo& info) {
  constexpr std::string_view kOfSets[] = {
      "sadd",        "scard",     "sdiff",    "sdiffstore", "sinter",     "sintercard",
      "sinterstore", "sismember", "smembers", "smismember", "smove",      "spop",
      "srandmember", "srem",      "sscan",    "sunion",     "sunionstore"};
  if (info.name[0] == 'h' && info.keys.exist()) return NameOf(CollectionType::kHash);
  return std::ranges::contains(kOfSets, info.name) ? NameOf(CollectionType::kSet) : nullptr;
}

std::optional<Collection> ExpectCollection(CollectionType type, const OpResult& get,
                                           ValueWriter& out) {
  if (!get.value) return Collection(type);
  const std::optional<Collection> collection = Collection::Parse(*get.value);
  if (collection && collection->type() == type) return collection;
  out.Error(kWrongType);
  return std::nullopt;
}

void WriteMembers(const Collection& set, ValueWriter& out) {
  out.Set(set.size());
  VisitFields(set, [&out](const CollectionField& member) { out.Bulk(member.name); });
}

std::string EncodeFieldNames(Words names) {
  std::string encoded;
  for (const std::string_view name : names) AppendField(CollectionType::kSet, name, {}, encoded);
  return encoded;
}

std::optional<std::string_view> OnlyFieldOf(const OpResult& get) {
  Decoder in(ValueOf(get));
  return TakeFoundField(in);
}

OpsFormatter TranslateFieldValue(Words words, TxnDraft& draft) {
  AddGetFields(words, draft);
  return Is(words[0], "HGET") ? FormatFieldValue : FormatFieldSize;
}

OpsFormatter TranslateFieldExists(Words words, TxnDraft& draft) {
  AddGetFields(words, draft);
  return FormatFieldExists;
}

OpsFormatter TranslateNamedFields(Words words, TxnDraft& draft) {
  AddGetFields(words, draft);
  return [count = words.size() - 2, is_set = IsOfSet(words[0])](
             OpResults ops, const service::Result&, ValueWriter& out) {
    if (RefuseWrongType(ops, out)) return;
    out.Array(count);
    Decoder in(ValueOf(ops.front()));
    for (std::size_t i = 0; i < count; ++i) {
      const std::optional<std::string_view> value = TakeFoundField(in);
      is_set ? out.Integer(value ? 1 : 0) : WriteFieldValue(value, out);
    }
  };
}

OpsFormatter TranslateFieldCount(Words words, TxnDraft& draft) {
  AddGetFields(words, draft);
  return FormatNumber;
}

OpsFormatter TranslateAllFields(Words words, TxnDraft& draft) {
  const bool has_names = !Is(words[0], "HVALS");
  const bool has_values = !has_names || Is(words[0], "HGETALL");
  return ReadCollection(words, draft, [=](const Collection& collection, ValueWriter& out) {
    if (collection.type() == CollectionType::kSet) return WriteMembers(collection, out);
    if (has_names && has_values) {
      out.Map(collection.size());
    } else {
      out.Array(collection.size());
    }
    for (const CollectionField& field : collection) {
      if (has_names) out.Bulk(field.name);
      if (has_values) out.Bulk(field.value);
    }
  });
}

OpsFormatter TranslateFieldScan(Words words, TxnDraft& draft) {
  if (!IsScanCursor(words[2])) return Failing("ERR invalid cursor");
  return ReadCollection(
      words, draft, [scan = ParseFieldScan(words)](const Collection& collection, ValueWriter& out) {
        WriteFieldScan(scan, collection, out);
      });
}

OpsFormatter TranslateHashSet(Words words, TxnDraft& draft) {
  if (words.size() % 2 != 0) return WrongArity(words);
  std::string fields;
  for (std::size_t i = 2; i < words.size(); i += 2)
    AppendField(CollectionType::kHash, words[i], words[i + 1], fields);
  draft.Add(ChangeFieldsOp{.key = words[1], .fields = fields});
  return Is(words[0], "HSET") ? FormatNumber : FormatOkOrNull;
}

OpsFormatter TranslateAddOrRemove(Words words, TxnDraft& draft) {
  draft.Add(ChangeFieldsOp{words[1], IsOfSet(words[0]), !Is(words[0], "SADD"),
                           EncodeFieldNames(words.subspan(2))});
  return FormatNumber;
}

void ComputeHashSetNx(Computation& call, Words words) {
  const StoredField field = FindFieldToUpdate(call, words);
  if (!field.is_of_hash) return;
  if (!field.value) StoreField(call, words, words[3]);
  call.reply().Integer(field.value ? 0 : 1);
}

void ComputeHashIncrement(Computation& call, Words words) {
  const std::optional<std::int64_t> by = ParseInteger(words[3]);
  if (!by) return call.reply().Error(kNotAnInteger);
  const StoredField field = FindFieldToUpdate(call, words);
  if (!field.is_of_hash) return;
  const std::optional<std::int64_t> number = ParseInteger(field.value.value_or("0"));
  if (!number) return call.reply().Error("ERR hash value is not an integer");
  std::int64_t sum = 0;
  if (__builtin_add_overflow(*number, *by, &sum))
    return call.reply().Error("ERR increment or decrement would overflow");
  StoreField(call, words, std::to_string(sum));
  call.reply().Integer(sum);
}

void ComputeHashIncrementByFloat(Computation& call, Words words) {
  const std::optional<long double> by = ParseRedisFloat(words[3]);
  if (!by) return call.reply().Error("ERR value is not a valid float");
  if (std::isinf(*by)) return call.reply().Error("ERR value is NaN or Infinity");
  const StoredField field = FindFieldToUpdate(call, words);
  if (!field.is_of_hash) return;
  const std::optional<long double> number = ParseRedisFloat(field.value.value_or("0"));
  if (!number) return call.reply().Error("ERR hash value is not a float");
  if (!std::isfinite(*number + *by))
    return call.reply().Error("ERR increment would produce NaN or Infinity");
  const std::string sum = RedisFloatText(*number + *by);
  StoreField(call, words, sum);
  call.reply().Bulk(sum);
}

}  // namespace quorate
