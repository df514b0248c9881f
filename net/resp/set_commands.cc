#include "net/resp/set_commands.h"

#include <algorithm>
#include <limits>
#include <optional>
#include <set>
#include <utility>

#include "engine/kv/open_value.h"
#include "net/api/call.h"
#include "net/resp/collection_commands.h"

namespace quorate {
namespace {

// ---- algebra -------------------------------------------------------------------------------------------

enum class SetOperation : std::uint8_t { kIntersection, kUnion, kDifference };

SetOperation SetOperationOf(std::string_view command) {
  if (Is(command.substr(0, 2), "SI")) return SetOperation::kIntersection;
  return Is(command.substr(0, 2), "SU") ? SetOperation::kUnion : SetOperation::kDifference;
}

OpenValue EmptySet(Computation& call) {
  return {Collection(CollectionType::kSet), call.RandomBits()};
}

OpenValue Combined(SetOperation operation, OpenValue set, const Collection& other,
                   Computation& call) {
  OpenValue common = EmptySet(call);
  for (const CollectionField& member : other) {
    if (operation == SetOperation::kUnion) set.Set(member);
    if (operation == SetOperation::kDifference) set.Remove(member.name);
    if (operation == SetOperation::kIntersection && set.Find(member.name)) common.Set(member);
  }
  return operation == SetOperation::kIntersection ? std::move(common) : std::move(set);
}

// nullopt: a key has another type, and the reply is written.
std::optional<OpenValue> CombineSets(Computation& call, SetOperation operation, Words keys) {
  std::optional<OpenValue> result;
  std::set<std::string_view> operands;  // after the first; a repetition changes nothing
  for (const std::string_view key : keys) {
    if (result && !operands.insert(key).second) continue;
    const OpResult stored = call.Run(GetOp{key});
    const std::optional<Collection> set =
        ExpectCollection(CollectionType::kSet, stored, call.reply());
    if (!set) return std::nullopt;
    result = result ? Combined(operation, *std::move(result), *set, call)
                    : Combined(SetOperation::kUnion, EmptySet(call), *set, call);
  }
  return result;
}

// ---- random picks --------------------------------------------------------------------------------------

std::vector<CollectionField> FieldsOf(const Collection& collection) {
  std::vector<CollectionField> fields;
  fields.reserve(collection.size());
  for (const CollectionField& field : collection) fields.push_back(field);
  return fields;
}

// At most `count` of them, each once, in random order.
std::vector<CollectionField> PickDistinct(Computation& call, const Collection& collection,
                                          std::uint64_t count) {
  std::vector<CollectionField> fields = FieldsOf(collection);
  const auto picks = static_cast<std::size_t>(std::min<std::uint64_t>(count, fields.size()));
  for (std::size_t i = 0; i < picks; ++i)
    std::swap(fields[i], fields[i + call.RandomBits() % (fields.size() - i)]);
  fields.resize(picks);
  return fields;
}

struct RandomPicks {
  std::optional<std::int64_t> count = {};  // negative: with repetition
  bool has_values = false;
  const char* error = nullptr;
};

RandomPicks ParseRandomPicks(CollectionType type, Words words) {
  constexpr std::int64_t kMax = std::numeric_limits<std::int64_t>::max();
  if (words.size() == 2) return {};
  if (type == CollectionType::kSet && words.size() > 3) return {.error = kBadSyntax};
  const std::optional<std::int64_t> count = ParseInteger(words[2]);
  if (!count) return {.error = kNotAnInteger};
  if (*count < -kMax) {
    return {.error =
                "ERR value is out of range, value must between -9223372036854775807 and "
                "9223372036854775807"};
  }
  if (words.size() == 3) return {count};
  if (words.size() > 4 || !Is(words[3], "WITHVALUES")) return {.error = kBadSyntax};
  if (std::max(*count, -*count) > kMax / 2) return {.error = "ERR value is out of range"};
  return {count, true};
}

void WriteRandomPicks(Computation& call, const Collection& collection, const RandomPicks& picks) {
  constexpr std::size_t kMinBytesPerPick = 6;
  const std::int64_t wanted = picks.count.value();
  const bool repeats = wanted < 0 && collection.size() > 0;
  const std::vector<CollectionField> fields =
      wanted < 0 ? FieldsOf(collection)
                 : PickDistinct(call, collection, static_cast<std::uint64_t>(wanted));
  const std::size_t count = repeats ? static_cast<std::size_t>(-wanted) : fields.size();
  if (count > call.max_reply_bytes() / kMinBytesPerPick)
    return call.AbortAsTooBig(SizeLimit::kBytesReturned);
  RespWriter& out = call.reply();
  const bool has_pairs = picks.has_values && out.version() != RespVersion::k2;
  out.Array(picks.has_values && !has_pairs ? 2 * count : count);
  for (std::size_t i = 0; i < count; ++i) {
    if (call.reply_bytes().size() > call.max_reply_bytes())
      return call.AbortAsTooBig(SizeLimit::kBytesReturned);
    const CollectionField& field = fields[repeats ? call.RandomBits() % fields.size() : i];
    if (has_pairs) out.Array(2);
    out.Bulk(field.name);
    if (picks.has_values) out.Bulk(field.value);
  }
}

}  // namespace

void ComputeSetAlgebra(Computation& call, Words words) {
  std::optional<OpenValue> set = CombineSets(call, SetOperationOf(words[0]), words.subspan(1));
  if (!set) return;
  WriteMembers(Collection::Parse(set->bytes()).value_or(Collection(CollectionType::kSet)),
               call.reply());
}

void ComputeStoredSetAlgebra(Computation& call, Words words) {
  call.caller().updates_collection = true;
  std::optional<OpenValue> set = CombineSets(call, SetOperationOf(words[0]), words.subspan(2));
  if (!set) return;
  call.Run(set->field_count() == 0 ? TxnOp(DeleteOp{words[1]}) : PutOp{words[1], set->bytes()});
  call.reply().Integer(static_cast<std::int64_t>(set->field_count()));
}

void ComputeIntersectionSize(Computation& call, Words words) {
  const std::int64_t count = ParseInteger(words[1]).value_or(0);
  if (count < 1) return call.reply().Error("ERR numkeys should be greater than 0");
  if (count > std::ssize(words) - 2)
    return call.reply().Error("ERR Number of keys can't be greater than number of args");
  const Words keys = words.subspan(2, static_cast<std::size_t>(count));
  std::int64_t limit = 0;
  for (Words rest = words.subspan(2 + keys.size()); !rest.empty(); rest = rest.subspan(2)) {
    if (rest.size() < 2 || !Is(rest[0], "LIMIT")) return call.reply().Error(kBadSyntax);
    limit = ParseInteger(rest[1]).value_or(-1);
    if (limit < 0) return call.reply().Error("ERR LIMIT can't be negative");
  }
  const std::optional<OpenValue> set = CombineSets(call, SetOperation::kIntersection, keys);
  if (!set) return;
  const auto size = static_cast<std::int64_t>(set->field_count());
  call.reply().Integer(limit == 0 ? size : std::min(size, limit));
}

void ComputeMoveMember(Computation& call, Words words) {
  call.caller().updates_collection = true;
  const std::string member = EncodeFieldNames(words.subspan(3));
  const OpResult source = call.Run(GetFieldsOp{words[1], true, member});
  if (source.status == OpStatus::kNotFound) return call.reply().Integer(0);
  if (source.status == OpStatus::kWrongType ||
      call.Run(GetFieldsOp{words[2], true}).status == OpStatus::kWrongType)
    return call.reply().Error(kWrongType);
  const bool is_member = OnlyFieldOf(source).has_value();
  if (is_member && words[1] != words[2]) {
    call.Run(ChangeFieldsOp{.key = words[1], .is_set = true, .removes = true, .fields = member});
    call.Run(ChangeFieldsOp{.key = words[2], .is_set = true, .fields = member});
  }
  call.reply().Integer(is_member ? 1 : 0);
}

void ComputePopMembers(Computation& call, Words words) {
  if (words.size() > 3) return call.reply().Error(kBadSyntax);
  const bool has_count = words.size() == 3;
  const std::int64_t count = has_count ? ParseInteger(words[2]).value_or(-1) : 1;
  if (count < 0) return call.reply().Error("ERR value is out of range, must be positive");
  call.caller().updates_collection = true;
  const OpResult stored = call.Run(GetOp{words[1]});
  const std::optional<Collection> set =
      ExpectCollection(CollectionType::kSet, stored, call.reply());
  if (!set) return;
  const std::vector<CollectionField> members =
      PickDistinct(call, *set, static_cast<std::uint64_t>(count));
  if (has_count) call.reply().Set(members.size());
  if (!has_count && members.empty()) call.reply().Null();
  std::string names;
  for (const CollectionField& member : members) {
    call.reply().Bulk(member.name);
    names.append(member.encoded);
  }
  call.Run(ChangeFieldsOp{.key = words[1], .is_set = true, .removes = true, .fields = names});
}

void ComputeRandomFields(Computation& call, Words words) {
  const CollectionType type =
      Is(words[0], "HRANDFIELD") ? CollectionType::kHash : CollectionType::kSet;
  const RandomPicks picks = ParseRandomPicks(type, words);
  if (picks.error != nullptr) return call.reply().Error(picks.error);
  const OpResult stored = call.Run(GetOp{words[1]});
  const std::optional<Collection> collection = ExpectCollection(type, stored, call.reply());
  if (!collection) return;
  if (picks.count) return WriteRandomPicks(call, *collection, picks);
  if (collection->size() == 0) return call.reply().Null();
  call.reply().Bulk(PickDistinct(call, *collection, 1).front().name);
}

}  // namespace quorate
