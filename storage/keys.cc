#include "storage/keys.h"

#include <limits>

#include "engine/base/bytes.h"
#include "engine/base/check.h"

namespace quorate {
namespace {

constexpr int kMostNumberBytes = 8;

void AppendNumber(std::uint64_t number, std::string& out) {
  int width = 0;
  for (std::uint64_t rest = number; rest != 0; rest >>= 8) ++width;
  out.push_back(static_cast<char>(width));
  for (int i = width - 1; i >= 0; --i)
    out.push_back(static_cast<char>((number >> (8 * i)) & 0xffu));
}

// It sorts after every number, so the keys of a later boot follow those without a boot ID.
constexpr char kBootFollows = '\xff';

std::uint64_t ReadNumber(Decoder& in,
                         std::uint64_t most = std::numeric_limits<std::uint64_t>::max()) {
  const int width = in.U8();
  if (width > kMostNumberBytes) in.Fail();
  std::uint64_t number = 0;
  for (int i = 0; in.ok() && i < width; ++i) {
    const std::uint8_t byte = in.U8();
    if (i == 0 && byte == 0) in.Fail();  // a second spelling
    number = (number << 8) | byte;
  }
  if (number > most) in.Fail();
  return in.ok() ? number : 0;
}

GroupId ReadGroup(Decoder& in) {
  return GroupId(
      static_cast<GroupId::rep>(ReadNumber(in, std::numeric_limits<GroupId::rep>::max())));
}

}  // namespace

std::string StoreKey(LogTag tag) { return std::string(1, static_cast<char>(tag)); }

std::string GroupKey(LogTag tag, GroupId group) {
  std::string key = StoreKey(tag);
  AppendNumber(group.value(), key);
  return key;
}

std::string EntryKey(GroupId group, Generation generation, Index index) {
  std::string key = GroupKey(LogTag::kEntry, group);
  AppendNumber(generation.value(), key);
  AppendNumber(index.value(), key);
  return key;
}

std::string EraPrefix(GroupId group, std::uint32_t era) {
  std::string key = GroupKey(LogTag::kOriginEntry, group);
  AppendNumber(era, key);
  return key;
}

std::string OriginEntryKey(GroupId group, std::uint32_t era, WriterId origin, OriginSeq seq) {
  std::string key = EraPrefix(group, era);
  AppendNumber(origin.origin.value(), key);
  if (origin.boot != BootId()) {
    key += kBootFollows;
    AppendNumber(origin.boot.value(), key);
  }
  AppendNumber(seq.value(), key);
  return key;
}

std::optional<LogKey> ParseLogKey(std::string_view key) {
  Decoder in(key);
  LogKey parsed{static_cast<LogTag>(in.U8()), GroupId{}, Generation{}, Index{}};
  bool known = false;
  switch (parsed.tag) {
    case LogTag::kIdentity:
    case LogTag::kBoot:
    case LogTag::kGroups:
    case LogTag::kTimeFloor:
    case LogTag::kRemoved:
    case LogTag::kPastBoots:
      known = true;
      break;
    case LogTag::kHardState:
    case LogTag::kStart:
    case LogTag::kTail:
    case LogTag::kOrigins:
    case LogTag::kOutline:
      known = true;
      parsed.group = ReadGroup(in);
      break;
    case LogTag::kEntry:
      known = true;
      parsed.group = ReadGroup(in);
      parsed.generation = Generation(ReadNumber(in));
      parsed.index = Index(ReadNumber(in));
      break;
    case LogTag::kOriginEntry:
      known = true;
      parsed.group = ReadGroup(in);
      parsed.era =
          static_cast<std::uint32_t>(ReadNumber(in, std::numeric_limits<std::uint32_t>::max()));
      parsed.origin = OriginId(
          static_cast<OriginId::rep>(ReadNumber(in, std::numeric_limits<OriginId::rep>::max())));
      if (key.substr(key.size() - in.left()).starts_with(kBootFollows)) {
        in.U8();
        parsed.origin.boot = BootId(ReadNumber(in));
        if (parsed.origin.boot == BootId()) in.Fail();
      }
      parsed.seq = OriginSeq(ReadNumber(in));
      break;
  }
  if (!known || !in.done()) return std::nullopt;
  return parsed;
}

std::string MapIdentityKey() { return std::string(1, static_cast<char>(MapTag::kIdentity)); }

std::string SpacePrefix(const MapSpace& space) {
  std::string prefix(1, static_cast<char>(MapTag::kRow));
  AppendNumber(space.group.value(), prefix);
  AppendNumber(space.generation.value(), prefix);
  return prefix;
}

std::string TablePrefix(const MapSpace& space, Table table) {
  std::string prefix = SpacePrefix(space);
  if (table == Table::kChanges) prefix.front() = static_cast<char>(MapTag::kChange);
  prefix.push_back(static_cast<char>(table));
  return prefix;
}

std::string AfterPrefix(std::string prefix) {
  while (!prefix.empty() && prefix.back() == '\xff') prefix.pop_back();
  REQUIRE(!prefix.empty());
  prefix.back() = static_cast<char>(prefix.back() + 1);
  return prefix;
}

std::optional<MapSpace> ParseMapSpace(std::string_view key) {
  Decoder in(key);
  const bool is_row = in.U8() == static_cast<std::uint8_t>(MapTag::kRow) || IsChangeKey(key);
  const GroupId group = ReadGroup(in);
  const Generation generation(ReadNumber(in));
  if (!is_row || !in.ok()) return std::nullopt;
  return MapSpace{group, generation};
}

std::string_view TablePrefixOf(std::string_view key) {
  if (!key.starts_with(static_cast<char>(MapTag::kRow)) && !IsChangeKey(key)) return {};
  std::size_t table_at = 1;
  for (int number = 0; number < 2 && table_at < key.size(); ++number)
    table_at += std::size_t{1} + static_cast<unsigned char>(key[table_at]);
  return table_at < key.size() ? key.substr(0, table_at + 1) : std::string_view();
}

std::string_view ChangeRunOf(std::string_view key) {
  const std::size_t table = IsChangeKey(key) ? TablePrefixOf(key).size() : 0;
  return table == 0 || table == key.size() ? std::string_view() : key.substr(0, table + 1);
}

bool IsSpanKey(std::string_view key) {
  return IsChangeKey(key) || TablePrefixOf(key).ends_with(static_cast<char>(Table::kChangeIndex));
}

bool IsSpanRange(std::string_view from, std::string_view to) {
  const std::string_view table = TablePrefixOf(from);
  return IsSpanKey(table) && to <= AfterPrefix(std::string(table));
}

}  // namespace quorate
