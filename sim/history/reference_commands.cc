// What each command of a strong namespace does to the rows of the reference model.
#include <algorithm>
#include <charconv>
#include <limits>

#include "engine/base/check.h"
#include "engine/base/match.h"
#include "sim/history/evidence.h"
#include "sim/history/reference_model.h"

namespace quorate::sim {
namespace {

std::optional<std::int64_t> Sum(std::int64_t a, std::int64_t b) {
  constexpr std::int64_t kMost = std::numeric_limits<std::int64_t>::max();
  constexpr std::int64_t kLeast = std::numeric_limits<std::int64_t>::min();
  if (b > 0 && a > kMost - b) return std::nullopt;
  if (b < 0 && a < kLeast - b) return std::nullopt;
  return a + b;
}

}  // namespace

KvReply ReferenceModel::Refuse(ReplyStatus status) const {
  KvReply reply;
  reply.status = status;
  reply.revision = revision_;
  return reply;
}

KvReply ReferenceModel::Found(ReplyStatus status, const std::string& key) const {
  KvReply reply = Refuse(status);
  const RowVersion& row = Current(key);
  reply.rows.push_back({key, row.version, row.value, row.expiry_ms});
  return reply;
}

KvReply ReferenceModel::WriteOne(Index index, const std::string& key, const std::string& value,
                                 std::uint64_t expiry_ms) {
  if (!size_.Admits({{key, value.size()}})) return Refuse(ReplyStatus::kOverQuota);
  Write(index, key, value, expiry_ms);
  revision_ = Next(revision_);
  KvReply reply = Refuse(ReplyStatus::kOk);
  reply.rows.push_back({key, Version{mode_.era, index.value(), 0}, std::nullopt});
  return reply;
}

KvReply ReferenceModel::Execute(Index index, const Command& command) {
  if (ExceedsLimits(command, sizes_)) return Refuse(ReplyStatus::kTooBig);
  return std::visit(Match{
                        [&](const Put& c) { return WriteOne(index, c.key, c.value, c.expiry_ms); },
                        [&](const PutIfAbsent& c) {
                          if (Current(c.key).value)
                            return Found(ReplyStatus::kConditionFailed, c.key);
                          return WriteOne(index, c.key, c.value, c.expiry_ms);
                        },
                        [&](const Delete& c) {
                          if (!Current(c.key).value) return Found(ReplyStatus::kNotFound, c.key);
                          Write(index, c.key, std::nullopt, 0);
                          revision_ = Next(revision_);
                          return Found(ReplyStatus::kOk, c.key);
                        },
                        [&](const CasValue& c) {
                          if (Current(c.key).value != c.expected)
                            return Found(ReplyStatus::kConditionFailed, c.key);
                          return WriteOne(index, c.key, c.value, c.expiry_ms);
                        },
                        [&](const CasVersion& c) {
                          if (Current(c.key).version != c.expected) {
                            return Found(ReplyStatus::kConditionFailed, c.key);
                          }
                          return WriteOne(index, c.key, c.value, c.expiry_ms);
                        },
                        [&](const Increment& c) {
                          const RowVersion& row = Current(c.key);
                          const auto number =
                              row.value ? NumberIn(*row.value) : std::optional<std::int64_t>(0);
                          const auto sum = number ? Sum(*number, c.by) : std::nullopt;
                          if (!sum) return Found(ReplyStatus::kNotANumber, c.key);
                          const std::string value = std::to_string(*sum);
                          if (value.size() > sizes_.max_value_bytes)
                            return Refuse(ReplyStatus::kTooBig);
                          const std::uint64_t expiry_ms = row.expiry_ms;
                          KvReply reply = WriteOne(index, c.key, value, expiry_ms);
                          if (reply.status != ReplyStatus::kOk) return reply;
                          reply.rows.front().value = value;
                          reply.rows.front().expiry_ms = expiry_ms;
                          return reply;
                        },
                        [&](const Batch& c) { return ExecuteBatch(index, c); },
                        [&](const SetExpiry& c) {
                          const std::optional<std::string> value = Current(c.key).value;
                          if (!value) return Found(ReplyStatus::kNotFound, c.key);
                          return WriteOne(index, c.key, *value, c.expiry_ms);
                        },
                    },
                    command);
}

KvReply ReferenceModel::ExecuteBatch(Index index, const Batch& batch) {
  KvReply refused = Refuse(ReplyStatus::kConditionFailed);
  std::size_t shown = 0;
  for (const Condition& condition : batch.conditions) {
    const RowVersion& row = Current(condition.key);
    const bool holds =
        std::visit(Match{
                       [&](std::monostate) { return !row.value.has_value(); },
                       [&](const Version& version) { return row.version == version; },
                       [&](const std::string& value) { return row.value == value; },
                   },
                   condition.must_be);
    if (holds) continue;
    if (row.value) shown += row.value->size();
    const bool fits = shown <= limits_.max_range_bytes;
    refused.rows.push_back(
        {condition.key, row.version, fits ? row.value : std::nullopt, row.expiry_ms});
  }
  if (!refused.rows.empty()) return refused;
  std::map<std::string, std::optional<std::uint64_t>> sizes;
  for (const BatchWrite& write : batch.writes) {
    sizes[write.key] = std::nullopt;
    if (write.value) sizes[write.key] = write.value->size();
  }
  if (!size_.Admits(sizes)) return Refuse(ReplyStatus::kOverQuota);

  bool changed = false;
  KvReply reply = Refuse(ReplyStatus::kOk);
  for (const BatchWrite& write : batch.writes) {
    const bool was_there = Current(write.key).value.has_value();
    if (write.value || was_there) {
      Write(index, write.key, write.value, write.value ? write.expiry_ms : 0);
      changed = true;
    }
    reply.rows.push_back({write.key, Version{}, std::nullopt});
    if (write.value) reply.rows.back().version = {mode_.era, index.value(), 0};
  }
  if (changed) revision_ = Next(revision_);
  reply.revision = revision_;
  return reply;
}

bool ExceedsLimits(const Command& command, const SizeLimits& limits) {
  const auto one = [&](const std::string& key, const std::string& value) {
    return key.size() > limits.max_key_bytes || value.size() > limits.max_value_bytes;
  };
  return std::visit(Match{
                        [&](const Put& c) { return one(c.key, c.value); },
                        [&](const PutIfAbsent& c) { return one(c.key, c.value); },
                        [&](const Delete& c) { return one(c.key, {}); },
                        [&](const CasValue& c) { return one(c.key, c.value); },
                        [&](const CasVersion& c) { return one(c.key, c.value); },
                        [&](const Increment& c) { return one(c.key, {}); },
                        [&](const SetExpiry& c) { return one(c.key, {}); },
                        [&](const Batch& c) {
                          if (c.conditions.size() > limits.max_batch_operations ||
                              c.writes.size() > limits.max_batch_operations)
                            return true;
                          std::size_t total = 0;
                          for (const Condition& condition : c.conditions) {
                            if (condition.key.size() > limits.max_key_bytes) return true;
                            total += condition.key.size();
                            if (const auto* value = std::get_if<std::string>(&condition.must_be)) {
                              total += value->size();
                            }
                          }
                          for (const BatchWrite& write : c.writes) {
                            const std::string value = write.value.value_or("");
                            if (one(write.key, value)) return true;
                            total += write.key.size() + value.size();
                          }
                          return total > limits.max_batch_bytes;
                        },
                    },
                    command);
}

}  // namespace quorate::sim
