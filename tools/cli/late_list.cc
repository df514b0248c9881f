#include "tools/cli/late_list.h"

#include <algorithm>
#include <cstdio>
#include <nlohmann/json.hpp>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "net/api/utc_text.h"
#include "node/reply_json.h"
#include "tools/cli/retrying_client.h"
#include "tools/cli/show.h"

namespace quorate::cli {
namespace {

constexpr const char* kLateReasons[] = {"outranked", "displaced", "maybe-deleted",
                                        "expired",   "eventual",  "unordered"};

RespReply ReadGuardedPage(Connection& connection, const std::string& name,
                          const std::string& cursor) {
  RespReply reply = Need(connection.Ask({"NS.LATE.GUARDS", name, cursor}));
  if (reply.is_error()) throw Failure(kRefused, reply.text);
  return reply;
}

}  // namespace

ConflictFilter ConflictFilter::Take(Args& args) {
  ConflictFilter filter;
  filter.prefix = UnescapedBytes(args.ValueIfGiven("--prefix").value_or(""));
  const std::optional<std::string> reasons = args.ValueIfGiven("--reason");
  if (!reasons) return filter;
  for (const absl::string_view part : absl::StrSplit(*reasons, ',')) {
    const std::string reason(part);
    if (std::ranges::count(kLateReasons, reason) == 0)
      throw Usage(absl::StrCat("--reason: expected one of ", absl::StrJoin(kLateReasons, ", "),
                               ", not \"", reason, "\""));
    filter.reasons.insert(reason);
  }
  return filter;
}

bool ConflictFilter::MatchesKey(const std::string& key) const {
  return (keys.empty() || keys.contains(key)) && key.starts_with(prefix);
}

bool ConflictFilter::Matches(const RespReply& record) const {
  const RespReply* const late = record.Find("late");
  return MatchesKey(FieldOf(record, "key").text) &&
         (reasons.empty() || (late != nullptr && reasons.contains(late->text)));
}

bool IsTtlChange(const RespReply& record) {
  const RespReply* const refresh = record.Find("refresh");
  return refresh != nullptr && refresh->integer != 0;
}

const std::string& KeyOutcome::key() const { return FieldOf(last, "key").text; }

const std::string& KeyOutcome::value() const { return FieldOf(last, "value").text; }

std::int64_t KeyOutcome::expires_ms() const { return FieldOf(last, "expires_ms").integer; }

bool KeyOutcome::IsAbsent(std::int64_t now_ms) const {
  return FieldOf(last, "value").kind == RespReply::Kind::kNull ||
         (expires_ms() != 0 && expires_ms() <= now_ms);
}

const char* KeyOutcome::Kind(std::int64_t now_ms) const {
  if (FieldOf(last, "value").kind == RespReply::Kind::kNull) return "delete";
  if (IsAbsent(now_ms)) return "expired";
  return changes_only_ttl ? "ttl" : "put";
}

std::string KeyOutcome::Text(std::int64_t now_ms) const {
  if (IsAbsent(now_ms)) return Kind(now_ms);
  if (expires_ms() == 0) return changes_only_ttl ? "TTL removed" : "put";
  return (changes_only_ttl ? "TTL until " : "put until ") + UtcText(expires_ms() / 1000);
}

nlohmann::ordered_json KeyOutcome::ToJson(std::int64_t now_ms) const {
  return {{"key", JsonValueOf(FieldOf(last, "key"))},
          {"outcome", Kind(now_ms)},
          {"expires_ms", expires_ms()},
          {"late", FieldOf(last, "late").text},
          {"records", records}};
}

KeyOutcomes ReadKeyOutcomes(Connection& connection, const std::string& name,
                            const ConflictFilter& filter, WithGuards guards) {
  const bool has_guards = guards == WithGuards::kYes;
  KeyOutcomes outcomes;
  std::string cursor;
  do {
    const RespReply reply = has_guards ? ReadGuardedPage(connection, name, cursor)
                                       : Ask(connection, {"NS.LATE", name, cursor});
    const RespReply& page = has_guards ? FieldOf(reply, "page") : reply;
    if (cursor.empty()) WarnIfOutOfDate(page);
    const std::vector<RespReply>& records = FieldOf(page, "records").parts;
    for (std::size_t i = 0; i < records.size(); ++i) {
      const std::string& key = FieldOf(records[i], "key").text;
      if (!filter.MatchesKey(key)) continue;
      KeyOutcome& outcome = outcomes[key];
      outcome.last = records[i];
      ++outcome.records;
      outcome.changes_only_ttl &= IsTtlChange(records[i]);
      if (!has_guards) continue;
      const RespReply& guard = FieldOf(reply, "guards").parts.at(i);
      outcome.guard = guard.text.empty() ? std::nullopt : std::optional(guard.text);
    }
    cursor = FieldOf(page, "next").text;
  } while (!cursor.empty());
  std::erase_if(outcomes, [&filter](const auto& one) { return !filter.Matches(one.second.last); });
  return outcomes;
}

void WarnIfOutOfDate(const RespReply& page) {
  if (FieldOf(page, "missing").parts.size() >= FieldOf(page, "members").parts.size())
    std::fputs("warning: no majority of the members replied, so the list may be out of date\n",
               stderr);
}

std::int64_t NodeTimeMs(Connection& connection) {
  const RespReply time = Ask(connection, {"TIME"});
  return ToNumber(time.parts.at(0).text, "TIME") * 1000 +
         ToNumber(time.parts.at(1).text, "TIME") / 1000;
}

}  // namespace quorate::cli
