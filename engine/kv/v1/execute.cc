#include "engine/kv/v1/command.h"

#include <algorithm>
#include <charconv>
#include <map>
#include <utility>

#include "absl/container/inlined_vector.h"
#include "engine/kv/reply.h"
#include "engine/kv/txn_evaluator.h"

namespace quorate::v1 {
namespace {

enum class CommandTag : std::uint8_t {  // stored: do not renumber
  kPut = 1,
  kPutIfAbsent = 2,
  kDelete = 3,
  kCasValue = 4,
  kCasVersion = 5,
  kIncrement = 6,
  kBatch = 7,
  kSetExpiry = 8,
};
enum class ConditionTag : std::uint8_t {  // stored: do not renumber
  kAbsent = 0,
  kVersion = 1,
  kValue = 2,
};

struct ConditionView {
  std::string_view key;
  ConditionTag tag = ConditionTag::kAbsent;
  Version version;         // kVersion
  std::string_view value;  // kValue
};
struct WriteView {
  std::string_view key;
  std::optional<std::string_view> value;
  std::uint64_t expiry_ms = 0;
};

// Fields that a tag does not name stand at their defaults.
struct CommandView {
  CommandTag tag = CommandTag::kPut;
  std::string_view key;
  std::string_view value;
  std::optional<std::string_view> expected_value;    // kCasValue
  Version expected_version;                          // kCasVersion
  std::int64_t by = 0;                               // kIncrement
  std::uint64_t expiry_ms = 0;                       // of the row that is written
  absl::InlinedVector<ConditionView, 2> conditions;  // kBatch
  absl::InlinedVector<WriteView, 2> writes;          // kBatch
};

std::optional<std::string_view> DecodeOptional(Decoder& decoder) {
  const std::uint8_t there = decoder.U8();
  if (there > 1) decoder.Fail();
  if (there == 0) return std::nullopt;
  return decoder.Bytes();
}

ConditionView DecodeCondition(Decoder& decoder) {
  ConditionView view;
  view.key = decoder.Bytes();
  const std::uint8_t tag = decoder.U8();
  view.tag = static_cast<ConditionTag>(tag);
  switch (view.tag) {
    case ConditionTag::kAbsent:
      return view;
    case ConditionTag::kVersion:
      view.version = DecodeVersion(decoder);
      return view;
    case ConditionTag::kValue:
      view.value = decoder.Bytes();
      return view;
  }
  decoder.Fail();
  return view;
}

void DecodeBatch(Decoder& decoder, CommandView& view) {
  constexpr std::size_t kMinItemBytes = 2;  // of a condition or a write: an empty key and a tag
  const std::uint64_t conditions = decoder.CountOf(kMinItemBytes);
  for (std::uint64_t i = 0; i < conditions && decoder.ok(); ++i) {
    view.conditions.push_back(DecodeCondition(decoder));
  }
  const std::uint64_t writes = decoder.CountOf(kMinItemBytes);
  for (std::uint64_t i = 0; i < writes && decoder.ok(); ++i) {
    WriteView write;
    write.key = decoder.Bytes();
    write.value = DecodeOptional(decoder);
    if (write.value) write.expiry_ms = decoder.Varint();
    view.writes.push_back(write);
  }
}

bool DecodeCommandView(std::string_view bytes, CommandView& view) {
  Decoder decoder(bytes);
  view.tag = static_cast<CommandTag>(decoder.U8());
  switch (view.tag) {
    case CommandTag::kPut:
    case CommandTag::kPutIfAbsent:
      view.key = decoder.Bytes();
      view.value = decoder.Bytes();
      view.expiry_ms = decoder.Varint();
      return decoder.done();
    case CommandTag::kDelete:
      view.key = decoder.Bytes();
      return decoder.done();
    case CommandTag::kCasValue:
      view.key = decoder.Bytes();
      view.expected_value = DecodeOptional(decoder);
      view.value = decoder.Bytes();
      view.expiry_ms = decoder.Varint();
      return decoder.done();
    case CommandTag::kCasVersion:
      view.key = decoder.Bytes();
      view.expected_version = DecodeVersion(decoder);
      view.value = decoder.Bytes();
      view.expiry_ms = decoder.Varint();
      return decoder.done();
    case CommandTag::kIncrement:
      view.key = decoder.Bytes();
      view.by = static_cast<std::int64_t>(decoder.U64());
      return decoder.done();
    case CommandTag::kBatch:
      DecodeBatch(decoder, view);
      return decoder.done();
    case CommandTag::kSetExpiry:
      view.key = decoder.Bytes();
      view.expiry_ms = decoder.Varint();
      return decoder.done();
  }
  return false;
}

using Slot = RowOverlay::Slot;

// One command under evaluation.
struct Execution {
  const CommandView& command;
  Version version;  // of what it writes
  const KvLimits& limits;
  RowOverlay& rows;
  Revision& revision;
  const Quota& quota;
  Size stored;  // of the rows in the map

  // Whether the rows may become so much larger still.
  bool Allows(const Size& growth) const {
    const Size now = stored + rows.growth();
    return quota.Allows(now, now + growth);
  }
};

std::string RowReply(ReplyStatus status, Revision revision, std::string_view key,
                     const Version& version, std::optional<std::string_view> value,
                     std::uint64_t expiry_ms = 0) {
  ReplyWriter writer(status, revision, key.size() + (value.has_value() ? value->size() : 0) + 8);
  writer.Row(key, version, value, expiry_ms);
  return std::move(writer).Finish();
}

std::string FoundInstead(const Execution& x, ReplyStatus status, const Slot& slot) {
  return RowReply(status, x.revision, x.command.key, slot.version(), slot.value(),
                  slot.expiry_ms());
}

std::string OverQuota(const Execution& x) {
  SOMETIMES(true, "kv.over_quota");
  return ReplyWriter(ReplyStatus::kOverQuota, x.revision).Finish();
}

Size GrowthOf(const Execution& x, const Slot& slot, std::string_view value) {
  return SizeOfRow(x.command.key, value) - slot.SizeUnder(x.command.key);
}

std::string Write(const Execution& x, Slot& slot) {
  if (!x.Allows(GrowthOf(x, slot, x.command.value))) return OverQuota(x);
  x.rows.Put(x.command.key, slot, x.version, x.command.value, x.command.expiry_ms);
  x.revision = Next(x.revision);
  return RowReply(ReplyStatus::kOk, x.revision, x.command.key, x.version, std::nullopt);
}

std::string DeleteRow(const Execution& x, Slot& slot) {
  x.rows.deletes().Add(x.command.key);
  if (!slot.present()) return FoundInstead(x, ReplyStatus::kNotFound, slot);
  x.rows.Delete(x.command.key, slot);
  x.revision = Next(x.revision);
  return RowReply(ReplyStatus::kOk, x.revision, x.command.key, Version{}, std::nullopt);
}

std::string SetExpiryOf(const Execution& x, Slot& slot) {
  if (!slot.present()) return FoundInstead(x, ReplyStatus::kNotFound, slot);
  const std::string value(*slot.value());
  x.rows.Put(x.command.key, slot, x.version, value, x.command.expiry_ms);
  x.revision = Next(x.revision);
  return RowReply(ReplyStatus::kOk, x.revision, x.command.key, x.version, std::nullopt);
}

std::string AddTo(const Execution& x, Slot& slot) {
  const std::optional<std::int64_t> before = ParseInteger(slot.value().value_or("0"));
  std::int64_t number = 0;
  if (!before || __builtin_add_overflow(*before, x.command.by, &number)) {
    return FoundInstead(x, ReplyStatus::kNotANumber, slot);
  }
  char text[24];
  const std::to_chars_result written = std::to_chars(text, text + sizeof(text), number);
  const std::string_view value(text, static_cast<std::size_t>(written.ptr - text));
  if (value.size() > x.limits.max_value_bytes) {
    return ReplyWriter(ReplyStatus::kTooBig, x.revision).Finish();
  }
  if (!x.Allows(GrowthOf(x, slot, value))) return OverQuota(x);
  const std::uint64_t expiry_ms = slot.expiry_ms();
  x.rows.Put(x.command.key, slot, x.version, value, expiry_ms);
  x.revision = Next(x.revision);
  return RowReply(ReplyStatus::kOk, x.revision, x.command.key, x.version, value, expiry_ms);
}

bool Holds(const ConditionView& condition, const Slot& slot) {
  switch (condition.tag) {
    case ConditionTag::kAbsent:
      return !slot.present();
    case ConditionTag::kVersion:
      return slot.version() == condition.version;
    case ConditionTag::kValue:
      return slot.value() == condition.value;
  }
  UNREACHABLE("a condition's tag was checked when it was decoded");
}

// Of a key that it writes twice the last one counts.
absl::StatusOr<Size> GrowthOfBatch(const Execution& x) {
  Size growth;
  std::map<std::string_view, Size> sizes;
  for (const WriteView& write : x.command.writes) {
    const auto [at, is_new] = sizes.try_emplace(write.key);
    if (is_new) {
      const absl::StatusOr<Slot*> found = x.rows.Find(write.key, ReadNeed::kSummary);
      if (!found.ok()) return found.status();
      at->second = (*found)->SizeUnder(write.key);
    }
    growth -= at->second;
    at->second = write.value.has_value() ? SizeOfRow(write.key, *write.value) : Size{};
    growth += at->second;
  }
  return growth;
}

absl::StatusOr<std::string> RunBatch(const Execution& x) {
  x.rows.Prefetch(x.command.writes);
  std::optional<ReplyWriter> failed;
  std::size_t value_bytes = 0;
  for (const ConditionView& condition : x.command.conditions) {
    const absl::StatusOr<Slot*> found = x.rows.Find(condition.key);
    if (!found.ok()) return found.status();
    const Slot& slot = **found;
    if (Holds(condition, slot)) continue;
    if (!failed.has_value()) failed.emplace(ReplyStatus::kConditionFailed, x.revision);
    std::optional<std::string_view> value = slot.value();
    if (value.has_value()) value_bytes += value->size();
    if (value_bytes > x.limits.max_range_bytes) value.reset();
    failed->Row(condition.key, slot.version(), value, slot.expiry_ms());
  }
  if (failed.has_value()) return std::move(*failed).Finish();
  if (x.quota.is_limited()) {
    const absl::StatusOr<Size> growth = GrowthOfBatch(x);
    if (!growth.ok()) return growth.status();
    if (!x.Allows(*growth)) return OverQuota(x);
  }

  bool changed = false;
  std::size_t key_bytes = 0;
  for (const WriteView& write : x.command.writes) {
    const absl::StatusOr<Slot*> found = x.rows.Find(write.key, ReadNeed::kSummary);
    if (!found.ok()) return found.status();
    Slot& slot = **found;
    key_bytes += write.key.size() + 8;
    if (!write.value.has_value()) x.rows.deletes().Add(write.key);
    changed |= write.value.has_value() || slot.present();
    if (write.value.has_value()) {
      x.rows.Put(write.key, slot, x.version, *write.value, write.expiry_ms);
    } else if (slot.present()) {
      x.rows.Delete(write.key, slot);
    }
  }
  if (changed) x.revision = Next(x.revision);
  ReplyWriter writer(ReplyStatus::kOk, x.revision, key_bytes);
  for (const WriteView& write : x.command.writes) {
    writer.Row(write.key, write.value.has_value() ? x.version : Version{}, std::nullopt);
  }
  return std::move(writer).Finish();
}

bool BatchIsTooBig(const CommandView& command, const KvLimits& limits) {
  if (std::max(command.conditions.size(), command.writes.size()) > limits.max_batch_operations)
    return true;
  std::size_t bytes = 0;
  for (const ConditionView& condition : command.conditions) {
    if (condition.key.size() > limits.max_key_bytes) return true;
    bytes += condition.key.size() + condition.value.size();
  }
  for (const WriteView& write : command.writes) {
    const std::size_t value_bytes = write.value.has_value() ? write.value->size() : 0;
    if (write.key.size() > limits.max_key_bytes || value_bytes > limits.max_value_bytes)
      return true;
    bytes += write.key.size() + value_bytes;
  }
  return bytes > limits.max_batch_bytes;
}

bool IsTooBig(const CommandView& command, const KvLimits& limits) {
  if (command.tag == CommandTag::kBatch) return BatchIsTooBig(command, limits);
  return command.key.size() > limits.max_key_bytes || command.value.size() > limits.max_value_bytes;
}

absl::StatusOr<std::string> Execute(const CommandView& command, const Version& version,
                                    const KvLimits& limits, RowOverlay& rows, KvMeta& meta) {
  if (IsTooBig(command, limits)) return ReplyWriter(ReplyStatus::kTooBig, meta.revision).Finish();
  const Execution x{command, version, limits, rows, meta.revision, meta.quota.quota, meta.size};
  if (command.tag == CommandTag::kBatch) return RunBatch(x);

  const bool is_blind = command.tag == CommandTag::kPut || command.tag == CommandTag::kDelete;
  const absl::StatusOr<Slot*> found =
      rows.Find(command.key, is_blind ? ReadNeed::kSummary : ReadNeed::kValue);
  if (!found.ok()) return found.status();
  Slot& slot = **found;
  switch (command.tag) {
    case CommandTag::kPut:
      return Write(x, slot);
    case CommandTag::kPutIfAbsent:
      if (slot.present()) return FoundInstead(x, ReplyStatus::kConditionFailed, slot);
      return Write(x, slot);
    case CommandTag::kDelete:
      return DeleteRow(x, slot);
    case CommandTag::kCasValue:
      if (slot.value() != command.expected_value) {
        return FoundInstead(x, ReplyStatus::kConditionFailed, slot);
      }
      return Write(x, slot);
    case CommandTag::kCasVersion:
      if (slot.version() != command.expected_version) {
        return FoundInstead(x, ReplyStatus::kConditionFailed, slot);
      }
      return Write(x, slot);
    case CommandTag::kIncrement:
      return AddTo(x, slot);
    case CommandTag::kSetExpiry:
      return SetExpiryOf(x, slot);
    case CommandTag::kBatch:
      break;
  }
  UNREACHABLE("a command's tag was checked when it was decoded");
}

}  // namespace

absl::StatusOr<std::optional<std::string>> Apply(std::string_view command, const Version& version,
                                                 const KvLimits& limits, RowOverlay& rows,
                                                 KvMeta& meta) {
  CommandView view;
  if (!DecodeCommandView(command, view)) return std::nullopt;
  return Execute(view, version, limits, rows, meta);
}

bool OnlyDeletes(std::string_view command) {
  CommandView view;
  if (!DecodeCommandView(command, view)) return false;
  const auto is_put = [](const WriteView& write) { return write.value.has_value(); };
  return view.tag == CommandTag::kDelete ||
         (!view.writes.empty() && std::ranges::none_of(view.writes, is_put));
}

}  // namespace quorate::v1
