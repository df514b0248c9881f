#include "net/resp/collection_commands.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <map>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "net/api/call.h"
#include "net/resp/collection.h"
#include "net/resp/glob.h"
#include "net/resp/string_commands.h"
#include "net/resp/table.h"

namespace quorate {
namespace {

constexpr const char* kWrongType =
    "WRONGTYPE Operation against a key holding the wrong kind of value";
// Redis lists a set of up to so many integers in numerical order, which programs come to rely on.
constexpr std::size_t kMaxSortedIntegers = 512;
// A pattern is matched on the event loop, so the work is limited in proportion to the bytes of the request and the value.
constexpr std::uint64_t kMatchStepsPerByte = 32;

CollectionType TypeOfCommand(std::string_view name) {
  return Is(name.substr(0, 1), "H") ? CollectionType::kHash : CollectionType::kSet;
}

// nullopt: the value has another type, and `out` has the error.
std::optional<Collection> ExpectCollection(CollectionType type, const OpResult& get,
                                           ValueWriter& out) {
  if (!get.value) return Collection(type);
  const std::optional<Collection> collection = Collection::Parse(*get.value);
  if (collection && collection->type() == type) return collection;
  out.Error(kWrongType);
  return std::nullopt;
}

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
    std::multimap<std::int64_t, Collection::Field> sorted;
    for (const Collection::Field& member : collection) {
      const std::optional<std::int64_t> number = ParseInteger(member.name);
      if (!number) break;
      sorted.emplace(*number, member);
    }
    if (sorted.size() == collection.size()) {
      for (const auto& [number, member] : sorted) visit(member);
      return;
    }
  }
  for (const Collection::Field& field : collection) visit(field);
}

void WriteFieldValue(const std::optional<Collection::Field>& field, ValueWriter& out) {
  if (field) return out.Bulk(field->value);
  out.Null();
}

std::size_t MaxRepetitions(Words names) {
  std::vector<std::string_view> sorted(names.begin(), names.end());
  std::ranges::sort(sorted);
  std::size_t most = 1;
  for (std::size_t i = 1, run = 1; i < sorted.size(); ++i) {
    run = sorted[i] == sorted[i - 1] ? run + 1 : 1;
    most = std::max(most, run);
  }
  return most;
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
  for (const Collection::Field& field : collection)
    steps += kMatchStepsPerByte * field.encoded.size();
  std::vector<bool> matches;
  VisitFields(collection, [&](const Collection::Field& field) {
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
  VisitFields(collection, [&](const Collection::Field& field) {
    if (!matches[position++]) return;
    out.Bulk(field.name);
    if (scan.has_values) out.Bulk(field.value);
  });
}

// ---- writes --------------------------------------------------------------------------------------------

// The key of a write command, from reading it to storing it.
class CollectionUpdate {
 public:
  CollectionUpdate(Computation& call, Words words)
      : call_(call),
        key_(words[1]),
        stored_(call.Run(GetOp{key_})),
        collection_(ExpectCollection(TypeOfCommand(words[0]), stored_, call.reply())) {
    call.caller().updates_collection = true;
  }
  CollectionUpdate(const CollectionUpdate&) = delete;
  CollectionUpdate& operator=(const CollectionUpdate&) = delete;

  // nullopt: the value has another type, and the reply is written.
  const std::optional<Collection>& collection() const { return collection_; }

  void Store(const Collection::Changed& changed) {
    const SizeLimits& sizes = call_.rows().sizes();
    if (changed.value.size() > sizes.max_value_bytes) {
      return call_.Abort(
          absl::StrCat("TOOBIG not applied: ", ExceededText(SizeLimit::kValue, sizes), ": the ",
                       NameOf(collection_.value().type()), " is one value, and would have ",
                       changed.value.size(), " bytes; split it over several keys"));
    }
    call_.Run(changed.value.empty() ? TxnOp(DeleteOp{key_})
                                    : TxnOp(PutOp{key_, changed.value, {Ttl::Kind::kKeep}}));
  }
  void StoreField(std::string_view name, std::string_view value) {
    const Collection::Change change{name, value};
    Store(collection_.value().Apply({&change, 1}));
  }

 private:
  Computation& call_;
  const std::string_view key_;
  const OpResult stored_;
  const std::optional<Collection> collection_;
};

// Gives each name after the key this value. As in Redis, the key counts as written only if its number of fields changes.
void AddOrRemove(Computation& call, Words words, std::optional<std::string_view> value) {
  CollectionUpdate update(call, words);
  if (!update.collection()) return;
  std::vector<Collection::Change> changes;
  for (const std::string_view name : words.subspan(2)) changes.push_back({name, value});
  const Collection::Changed changed = update.collection()->Apply(changes);
  const std::size_t count = changed.added + changed.removed;
  if (count > 0) update.Store(changed);
  call.reply().Integer(static_cast<std::int64_t>(count));
}

}  // namespace

const char* CollectionGroupOf(const CommandInfo& info) {
  constexpr decltype(info.translate) kReads[] = {TranslateFieldValue,  TranslateFieldExists,
                                                 TranslateNamedFields, TranslateFieldCount,
                                                 TranslateAllFields,   TranslateFieldScan};
  constexpr decltype(info.compute) kWrites[] = {ComputeHashSet,       ComputeHashSetNx,
                                                ComputeHashIncrement, ComputeHashIncrementByFloat,
                                                ComputeAddMembers,    ComputeRemoveFields};
  const bool is_own =
      std::ranges::count(kReads, info.translate) + std::ranges::count(kWrites, info.compute) > 0;
  return is_own ? NameOf(TypeOfCommand(info.name)) : nullptr;
}

OpsFormatter TranslateFieldValue(Words words, TxnDraft& draft) {
  return ReadCollection(words, draft,
                        [name = std::string(words[2]), wants_size = Is(words[0], "HSTRLEN")](
                            const Collection& hash, ValueWriter& out) {
                          const std::optional<Collection::Field> field = hash.Find(name);
                          if (wants_size) return out.Integer(field ? std::ssize(field->value) : 0);
                          WriteFieldValue(field, out);
                        });
}

OpsFormatter TranslateFieldExists(Words words, TxnDraft& draft) {
  return ReadCollection(
      words, draft, [name = std::string(words[2])](const Collection& collection, ValueWriter& out) {
        out.Integer(collection.Find(name) ? 1 : 0);
      });
}

OpsFormatter TranslateNamedFields(Words words, TxnDraft& draft) {
  const Words names = words.subspan(2);
  const bool wants_values = TypeOfCommand(words[0]) == CollectionType::kHash;
  // A repeated field could make the reply far larger than the hash. With a get for each time, the limit on the bytes that a
  // transaction returns bounds the reply too.
  for (std::size_t gets = wants_values ? MaxRepetitions(names) : 1; gets > 1; --gets)
    draft.Add(GetOp{words[1]});
  return ReadCollection(
      words, draft,
      [owned = OwnedWords(names), wants_values](const Collection& collection, ValueWriter& out) {
        const auto found = collection.FindAll(owned.views());
        out.Array(found.size());
        for (const std::optional<Collection::Field>& field : found)
          wants_values ? WriteFieldValue(field, out) : out.Integer(field ? 1 : 0);
      });
}

OpsFormatter TranslateFieldCount(Words words, TxnDraft& draft) {
  return ReadCollection(words, draft, [](const Collection& collection, ValueWriter& out) {
    out.Integer(static_cast<std::int64_t>(collection.size()));
  });
}

OpsFormatter TranslateAllFields(Words words, TxnDraft& draft) {
  const bool has_names = !Is(words[0], "HVALS");
  const bool has_values = !has_names || Is(words[0], "HGETALL");
  return ReadCollection(words, draft, [=](const Collection& collection, ValueWriter& out) {
    if (collection.type() == CollectionType::kSet) {
      out.Set(collection.size());
    } else if (has_names && has_values) {
      out.Map(collection.size());
    } else {
      out.Array(collection.size());
    }
    VisitFields(collection, [&](const Collection::Field& field) {
      if (has_names) out.Bulk(field.name);
      if (has_values) out.Bulk(field.value);
    });
  });
}

OpsFormatter TranslateFieldScan(Words words, TxnDraft& draft) {
  if (!IsScanCursor(words[2])) return Failing("ERR invalid cursor");
  return ReadCollection(
      words, draft, [scan = ParseFieldScan(words)](const Collection& collection, ValueWriter& out) {
        WriteFieldScan(scan, collection, out);
      });
}

void ComputeHashSet(Computation& call, Words words) {
  const bool returns_count = Is(words[0], "HSET");
  if (words.size() % 2 != 0)
    return call.reply().Error(absl::StrCat("ERR wrong number of arguments for '",
                                           returns_count ? "hset" : "hmset", "' command"));
  CollectionUpdate update(call, words);
  if (!update.collection()) return;
  std::vector<Collection::Change> changes;
  for (std::size_t i = 2; i < words.size(); i += 2) changes.push_back({words[i], words[i + 1]});
  const Collection::Changed changed = update.collection()->Apply(changes);
  update.Store(changed);
  if (returns_count) return call.reply().Integer(static_cast<std::int64_t>(changed.added));
  call.reply().Simple("OK");
}

void ComputeHashSetNx(Computation& call, Words words) {
  CollectionUpdate update(call, words);
  if (!update.collection()) return;
  if (update.collection()->Find(words[2])) return call.reply().Integer(0);
  update.StoreField(words[2], words[3]);
  call.reply().Integer(1);
}

void ComputeHashIncrement(Computation& call, Words words) {
  const std::optional<std::int64_t> by = ParseInteger(words[3]);
  if (!by) return call.reply().Error(kNotAnInteger);
  CollectionUpdate update(call, words);
  if (!update.collection()) return;
  const std::optional<Collection::Field> field = update.collection()->Find(words[2]);
  const std::optional<std::int64_t> number = ParseInteger(field ? field->value : "0");
  if (!number) return call.reply().Error("ERR hash value is not an integer");
  std::int64_t sum = 0;
  if (__builtin_add_overflow(*number, *by, &sum))
    return call.reply().Error("ERR increment or decrement would overflow");
  update.StoreField(words[2], std::to_string(sum));
  call.reply().Integer(sum);
}

void ComputeHashIncrementByFloat(Computation& call, Words words) {
  const std::optional<long double> by = ParseRedisFloat(words[3]);
  if (!by) return call.reply().Error("ERR value is not a valid float");
  if (std::isinf(*by)) return call.reply().Error("ERR value is NaN or Infinity");
  CollectionUpdate update(call, words);
  if (!update.collection()) return;
  const std::optional<Collection::Field> field = update.collection()->Find(words[2]);
  const std::optional<long double> number = ParseRedisFloat(field ? field->value : "0");
  if (!number) return call.reply().Error("ERR hash value is not a float");
  if (!std::isfinite(*number + *by))
    return call.reply().Error("ERR increment would produce NaN or Infinity");
  const std::string sum = RedisFloatText(*number + *by);
  update.StoreField(words[2], sum);
  call.reply().Bulk(sum);
}

void ComputeAddMembers(Computation& call, Words words) { AddOrRemove(call, words, ""); }

void ComputeRemoveFields(Computation& call, Words words) { AddOrRemove(call, words, std::nullopt); }

}  // namespace quorate
