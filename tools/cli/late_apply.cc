#include "tools/cli/late_apply.h"

#include <algorithm>
#include <cstdio>
#include <nlohmann/json.hpp>
#include <span>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "tools/cli/retrying_client.h"

namespace quorate::cli {
namespace {

// Of one batch. Its reads must fit the socket's buffers, because the node stops reading while its replies are not read.
constexpr std::size_t kMaxApplyKeys = 128;
constexpr std::size_t kMaxApplyKeyBytes = 16 << 10;
constexpr std::size_t kMaxApplyValueBytes = 1 << 20;
constexpr int kMaxFruitlessAttempts = 3;

enum class ApplyResult : std::uint8_t { kWritten, kUnchanged, kNewer, kOtherValue };
// By result: for programs, and for people.
constexpr std::pair<const char*, const char*> kApplyResultNames[] = {
    {"written", "written"},
    {"unchanged", "unchanged: it has this outcome already"},
    {"newer", "skipped: it has changed since"},
    {"other-value", "skipped: the TTL was for a value that was replaced or deleted"}};

struct KeyToApply {
  const KeyOutcome* outcome = nullptr;
  ApplyResult result = ApplyResult::kNewer;
};

class OutcomeWriter {
 public:
  OutcomeWriter(Connection& connection, ApplyOptions options, bool is_eventual)
      : connection_(connection),
        options_(options),
        is_eventual_(is_eventual),
        now_ms_(NodeTimeMs(connection)) {}

  void Apply(std::span<KeyToApply> keys) {
    while (!keys.empty()) {
      std::vector<KeyToApply*> batch;
      std::size_t key_bytes = 0;
      std::size_t value_bytes = 0;
      for (KeyToApply& key : keys.first(std::min(keys.size(), kMaxApplyKeys))) {
        key_bytes += key.outcome->key().size();
        value_bytes += key.outcome->value().size();
        if (!batch.empty() && (key_bytes > kMaxApplyKeyBytes || value_bytes > kMaxApplyValueBytes))
          break;
        batch.push_back(&key);
      }
      keys = keys.subspan(batch.size());
      ApplyBatch(std::move(batch));
    }
  }

  std::int64_t now_ms() const { return now_ms_; }
  std::uint64_t written() const { return written_; }

 private:
  bool watches() const { return !options_.force && !options_.only_checks; }

  // A transaction fails if one of its keys has changed, and the next attempt leaves that key out.
  void ApplyBatch(std::vector<KeyToApply*> batch) {
    for (int fruitless = 0; fruitless < kMaxFruitlessAttempts;) {
      Judge(batch);
      const auto is_decided = [](const KeyToApply* key) {
        return key->result != ApplyResult::kWritten;
      };
      if (std::erase_if(batch, is_decided) == 0) ++fruitless;
      if (batch.empty() || options_.only_checks || Write(batch)) return;
    }
    for (KeyToApply* const key : batch) key->result = ApplyResult::kNewer;
  }

  void Judge(const std::vector<KeyToApply*>& batch) {
    if (watches()) {
      std::vector<std::string_view> watch = {"WATCH"};
      for (const KeyToApply* const key : batch) watch.push_back(key->outcome->key());
      connection_.Send({"UNWATCH"});
      connection_.Send(watch);
    }
    for (const KeyToApply* const key : batch) {
      connection_.Send({"KV.GET", key->outcome->key(), "META", "CONSISTENCY",
                        is_eventual_ ? "quorum" : "linearizable"});
    }
    if (watches()) Receive(2);
    for (KeyToApply* const key : batch) key->result = ResultFor(*key->outcome, Receive(1));
  }

  ApplyResult ResultFor(const KeyOutcome& outcome, const RespReply& row) const {
    const RespReply& value = FieldOf(row, "value");
    const bool is_absent = value.kind == RespReply::Kind::kNull;
    const bool has_value = !is_absent && value.text == outcome.value();
    if (outcome.IsAbsent(now_ms_)
            ? is_absent
            : has_value && FieldOf(row, "expires_ms").integer == outcome.expires_ms())
      return ApplyResult::kUnchanged;
    if (options_.force) return ApplyResult::kWritten;
    if (outcome.guard != (is_absent ? "0.0" : FieldOf(row, "version").text))
      return ApplyResult::kNewer;
    // The client that renewed a session did not mean to undo an update or a logout.
    const bool has_winner = FieldOf(outcome.last, "winner").kind != RespReply::Kind::kNull;
    if (outcome.changes_only_ttl && (is_absent ? has_winner : !has_value))
      return ApplyResult::kOtherValue;
    // Nor to shorten a TTL that the other side has extended further.
    const std::int64_t stored_ms = is_absent ? 0 : FieldOf(row, "expires_ms").integer;
    if (outcome.changes_only_ttl && has_winner && outcome.expires_ms() != 0 &&
        (stored_ms == 0 || stored_ms > outcome.expires_ms()))
      return ApplyResult::kNewer;
    return ApplyResult::kWritten;
  }

  // false: a watched key has changed, and nothing was written.
  bool Write(const std::vector<KeyToApply*>& batch) {
    connection_.Send({"MULTI"});
    for (const KeyToApply* const key : batch) {
      const KeyOutcome& outcome = *key->outcome;
      if (outcome.IsAbsent(now_ms_)) {
        connection_.Send({"DEL", outcome.key()});
      } else if (outcome.expires_ms() == 0) {
        connection_.Send({"SET", outcome.key(), outcome.value()});
      } else {
        connection_.Send(
            {"SET", outcome.key(), outcome.value(), "PXAT", std::to_string(outcome.expires_ms())});
      }
    }
    connection_.Send({"EXEC"});
    const RespReply replies = Receive(batch.size() + 2);
    for (const RespReply& reply : replies.parts) {
      if (reply.is_error()) throw Failure(kRefused, reply.text);
    }
    written_ += replies.parts.size();
    return replies.kind != RespReply::Kind::kNull;
  }

  // Returns the last one.
  RespReply Receive(std::size_t replies) {
    RespReply reply;
    for (; replies > 0; --replies) {
      reply = Need(connection_.Receive(kReplyMs));
      if (reply.is_error()) throw Failure(kRefused, reply.text);
    }
    return reply;
  }

  Connection& connection_;
  const ApplyOptions options_;
  const bool is_eventual_;
  const std::int64_t now_ms_;
  std::uint64_t written_ = 0;
};

std::int64_t CountResults(const std::vector<KeyToApply>& keys, ApplyResult result) {
  return std::ranges::count(keys, result, &KeyToApply::result);
}

// Returns the number of keys that were skipped.
std::int64_t PrintApplied(const std::vector<KeyToApply>& keys, std::int64_t now_ms,
                          ApplyOptions options, Form form) {
  const std::int64_t written = CountResults(keys, ApplyResult::kWritten);
  const std::int64_t unchanged = CountResults(keys, ApplyResult::kUnchanged);
  const std::int64_t skipped = std::ssize(keys) - written - unchanged;
  if (form == Form::kJson) {
    nlohmann::ordered_json list = nlohmann::ordered_json::array();
    for (const KeyToApply& key : keys) {
      list.push_back(key.outcome->ToJson(now_ms));
      list.back()["result"] = kApplyResultNames[static_cast<std::size_t>(key.result)].first;
    }
    PrintJson({{"check", options.only_checks},
               {"written", written},
               {"unchanged", unchanged},
               {"skipped", skipped},
               {"keys", std::move(list)}});
    return skipped;
  }
  std::vector<std::vector<std::string>> rows = {{"KEY", "OUTCOME", "RESULT"}};
  for (const KeyToApply& key : keys) {
    const bool is_planned = options.only_checks && key.result == ApplyResult::kWritten;
    rows.push_back({BytesCell(key.outcome->key()), key.outcome->Text(now_ms),
                    is_planned ? "would be written"
                               : kApplyResultNames[static_cast<std::size_t>(key.result)].second});
  }
  const std::string text = absl::StrCat(keys.empty() ? "" : Table(rows), Counted(written, "key"),
                                        options.only_checks ? " would be written, " : " written, ",
                                        unchanged, " unchanged, ", skipped, " skipped",
                                        skipped > 0 ? "; --force overwrites those too" : "", "\n");
  std::fputs(text.c_str(), stdout);
  return skipped;
}

}  // namespace

int ApplyLateWrites(const Asking& asking, const std::string& name, const ConflictFilter& filter,
                    ApplyOptions options, Form form) {
  Connection connection = Reach(asking);
  const std::string mode = FieldOf(Ask(connection, {"NS.INFO", name}), "mode").text;
  if (mode == "eventual" && !options.force) {
    throw Failure(kRefused,
                  absl::StrCat("namespace ", name,
                               " is eventual, so a write cannot be guarded against newer ones; "
                               "switch it to strong, or add --force to overwrite the keys"));
  }
  // Pinned, so that fallback serves nothing, and a switch ends the command. The read brings the node up to date.
  Ask(connection, {"NS.USE", name, mode});
  Ask(connection, {"EXISTS", "late"});
  const KeyOutcomes outcomes =
      ReadKeyOutcomes(connection, name, filter, options.force ? WithGuards::kNo : WithGuards::kYes);
  for (const std::string& key : filter.keys) {
    if (!outcomes.contains(key))
      throw Failure(kRefused, absl::StrCat("nothing was written: the late list of ", name,
                                           " has no matching write of the key ", BytesCell(key)));
  }
  std::vector<KeyToApply> keys;
  keys.reserve(outcomes.size());
  for (const auto& one : outcomes) keys.push_back({&one.second});
  OutcomeWriter writer(connection, options, mode == "eventual");
  try {
    writer.Apply(keys);
  } catch (const Failure& failure) {
    if (options.only_checks) throw;
    throw Failure(failure.code(),
                  absl::StrCat(failure.what(), "; at least ", Counted(writer.written(), "key"),
                               " written so far; repeat the command to continue"));
  }
  return PrintApplied(keys, writer.now_ms(), options, form) == 0 ? kDone : kRefused;
}

}  // namespace quorate::cli
