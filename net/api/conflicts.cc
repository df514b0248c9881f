#include "net/api/conflicts.h"

#include <algorithm>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "engine/base/hex.h"
#include "engine/eventual/clock.h"
#include "net/api/data.h"
#include "net/api/late_guards.h"
#include "net/api/text_commands.h"

namespace quorate::api {

std::uint64_t Conflicts::TimeOf(const ConflictWrite& write) const {
  return write.is_strong ? 0 : clock.ToCalendar(MillisOf(Stamp(write.version.ord)));
}

std::expected<Operation<Conflicts>, Error> ListConflicts(GroupId group, std::string_view cursor,
                                                         ConflictKinds kinds) {
  // It is sent to every member. A real one is a key and a version, in hex.
  constexpr std::size_t kMaxCursorBytes = std::size_t{16} << 10;
  if (cursor.size() > kMaxCursorBytes)
    return std::unexpected(GenericError("invalid cursor: it is too long"));
  const std::string text(cursor);
  ConflictQuery query{.is_late_only = kinds == ConflictKinds::kLateOnly};
  if (absl::EqualsIgnoreCase(text, "latest")) {
    query.is_latest = true;
  } else if (std::optional<std::string> position = DecodeHex(text)) {
    query.from = *std::move(position);
  } else {
    return std::unexpected(
        GenericError("invalid cursor: expected the `next` of a page, or LATEST"));
  }
  const auto finish = [](const NodeContext& node,
                         const service::Result& result) -> std::expected<Conflicts, Error> {
    if (const std::optional<Error> error = ResultError(node, result))
      return std::unexpected(*error);
    Conflicts conflicts{std::get<ConflictReport>(result.body), result.clock};
    if (conflicts.report.members.empty())
      return std::unexpected(GenericError("no member can list the conflicts now; try again"));
    if (std::optional<std::string>& next = conflicts.report.next)
      next = absl::BytesToHexString(*next);
    return conflicts;
  };
  return Operation<Conflicts>{service::ListConflicts{group, std::move(query)}, finish};
}

}  // namespace quorate::api

namespace quorate::text {
namespace {

void WriteConflictWrite(const api::Conflicts& conflicts, const ConflictWrite& write,
                        ValueWriter& out) {
  if (write.version == Version{}) return out.Null();
  out.Map(4);
  WriteField("time_ms", conflicts.TimeOf(write), out);
  WriteField("node", write.node.value(), out);
  WriteField("origin", write.is_strong ? 0 : write.version.origin, out);
  WriteField("operation", write.is_delete ? "delete" : "put", out);
}

void WriteBulkOrNull(const char* name, const std::optional<std::string>& bytes, ValueWriter& out) {
  out.Bulk(name);
  if (!bytes) return out.Null();
  out.Bulk(*bytes);
}

void WriteConflicts(const api::Conflicts& conflicts, ValueWriter& out) {
  const ConflictReport& report = conflicts.report;
  std::uint64_t count = report.records.size();
  for (const ConflictReport::Member& member : report.members)
    count = std::max({count, member.counted, member.kept + member.dropped});
  out.Map(8);
  WriteField("conflicts", std::max(count, report.late_listed - report.late_cleared), out);
  out.Bulk("lost");
  out.Array(static_cast<std::size_t>(std::ranges::count_if(
      report.records, [](const Conflict& record) { return record.value.has_value(); })));
  for (const Conflict& record : report.records) {
    if (!record.value) continue;
    out.Map(2);
    WriteField("key", record.key, out);
    WriteField("value", *record.value, out);
  }
  WriteBulkOrNull("next", report.next, out);
  out.Bulk("records");
  out.Array(report.records.size());
  for (const Conflict& record : report.records) {
    const bool is_late = record.late != LateReason::kNotLate;
    out.Map(is_late ? 7 : 4);
    WriteField("key", record.key, out);
    out.Bulk("loser");
    WriteConflictWrite(conflicts, record.loser, out);
    out.Bulk("winner");
    WriteConflictWrite(conflicts, record.winner, out);
    WriteBulkOrNull("value", record.value, out);
    if (!is_late) continue;
    WriteField("late", NameOf(record.late), out);
    WriteField("expires_ms", conflicts.clock.ToCalendar(record.expiry_ms), out);
    WriteField("refresh", record.is_refresh, out);
  }
  out.Bulk("members");
  out.Array(report.members.size());
  for (const ConflictReport::Member& member : report.members) {
    out.Map(3);
    WriteField("member", member.node.value(), out);
    WriteField("kept", member.kept, out);
    WriteField("dropped", member.dropped, out);
  }
  out.Bulk("missing");
  out.Array(report.missing.size());
  for (const NodeId node : report.missing) out.Integer(node.value());
  WriteField("late_listed", report.late_listed, out);
  WriteField("late_cleared", report.late_cleared, out);
}

void ListRecords(Call& call, Arguments arguments, api::ConflictKinds kinds) {
  const std::optional<GroupId> group = FindNamespace(call, arguments[0]);
  if (!group) return;
  const std::string_view cursor = arguments.size() == 2 ? arguments[1] : "";
  if (auto operation = ValueOrFail(call, api::ListConflicts(*group, cursor, kinds)))
    Run(call, *std::move(operation), WriteConflicts);
}

}  // namespace

void ListConflicts(Call& call, Arguments arguments) {
  ListRecords(call, arguments, api::ConflictKinds::kAll);
}

void ListLateWrites(Call& call, Arguments arguments) {
  if (arguments.size() > 2) return call.Fail(GenericError("syntax error: NS.LATE name [from]"));
  ListRecords(call, arguments, api::ConflictKinds::kLateOnly);
}

void ListLateGuards(Call& call, Arguments arguments) {
  if (arguments.size() > 2)
    return call.Fail(GenericError("syntax error: NS.LATE.GUARDS name [from]"));
  const std::optional<GroupId> group = FindNamespace(call, arguments[0]);
  if (!group) return;
  const std::string_view cursor = arguments.size() == 2 ? arguments[1] : "";
  auto list = ValueOrFail(call, api::ListConflicts(*group, cursor, api::ConflictKinds::kLateOnly));
  if (!list) return;
  Run(call, *std::move(list), [&call, id = *group](api::Conflicts& page, ValueWriter& out) {
    std::expected<api::GuardedPage, Error> guarded =
        api::AddGuards(call.node(), id, std::move(page));
    if (!guarded) return call.WriteError(guarded.error(), out);
    out.Map(2);
    out.Bulk("page");
    WriteConflicts(guarded->page, out);
    out.Bulk("guards");
    out.Array(guarded->guards.size());
    for (const std::optional<Version>& guard : guarded->guards)
      guard ? out.Bulk(api::VersionText(*guard)) : out.Null();
  });
}

}  // namespace quorate::text
