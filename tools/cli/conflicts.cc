#include "tools/cli/conflicts.h"

#include <cstdio>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "net/api/utc_text.h"
#include "node/reply_json.h"
#include "tools/cli/failure.h"
#include "tools/cli/retrying_client.h"

namespace quorate::cli {
namespace {

// More than the members keep together. It ends the list while new conflicts outrun the command.
constexpr std::size_t kMaxListedConflicts = 100'000;
constexpr std::size_t kShownValueBytes = 40;

void AddWriteCells(const RespReply& write, std::vector<std::string>& cells) {
  if (write.kind == RespReply::Kind::kNull) return cells.resize(cells.size() + 2);
  const std::int64_t ms = FieldOf(write, "time_ms").integer;
  if (ms == 0) {
    cells.insert(cells.end(), {"strong " + FieldOf(write, "operation").text, ""});
    return;
  }
  std::string time = UtcText(ms / 1000);
  time.pop_back();
  cells.push_back(
      absl::StrCat(FieldOf(write, "operation").text, " on node ", NumberOf(write, "node")));
  cells.push_back(absl::StrCat(time, ".", absl::Dec(ms % 1000, absl::kZeroPad3), "Z"));
}

std::string ConflictTable(const std::vector<RespReply>& records, std::size_t value_bytes) {
  std::vector<std::vector<std::string>> rows = {
      {"KEY", "LOST", "AT", "WINNER", "AT", "LATE", "LOST VALUE"}};
  for (const RespReply& record : records) {
    std::vector<std::string>& cells = rows.emplace_back(1, Printable(FieldOf(record, "key").text));
    AddWriteCells(FieldOf(record, "loser"), cells);
    AddWriteCells(FieldOf(record, "winner"), cells);
    const RespReply* const late = record.Find("late");
    cells.push_back(late == nullptr ? "" : late->text);
    const std::string& value = FieldOf(record, "value").text;
    cells.push_back(Printable(value.substr(0, value_bytes)) +
                    (value.size() > value_bytes ? "..." : ""));
  }
  return records.empty() ? "" : SparseTable(rows);
}

std::string ConflictsText(const RespReply& list) {
  const std::vector<RespReply>& records = FieldOf(list, "records").parts;
  std::string text = ConflictTable(records, kShownValueBytes);
  absl::StrAppend(&text, Counted(records.size(), "conflict"), "\n");
  for (const RespReply& member : FieldOf(list, "members").parts) {
    if (const std::uint64_t dropped = NumberOf(member, "dropped"); dropped > 0)
      absl::StrAppend(&text, "node ", NumberOf(member, "member"), " has dropped ",
                      Counted(dropped, "older record"), "\n");
  }
  for (const RespReply& node : FieldOf(list, "missing").parts)
    absl::StrAppend(&text, "node ", node.integer, " did not reply, and may have further records\n");
  if (!FieldOf(list, "next").text.empty())
    text += "newer conflicts are not listed; --late shows the whole late list\n";
  return text;
}

// Prints this page and all later ones. Returns the number of records.
std::uint64_t PrintLatePages(Connection& connection, const std::string& name, RespReply page,
                             Form form) {
  std::uint64_t count = 0;
  if (form == Form::kJson) std::fputs("{\"records\": [\n", stdout);
  for (;; page = Ask(connection, {"NS.LATE", name, FieldOf(page, "next").text})) {
    const std::vector<RespReply>& records = FieldOf(page, "records").parts;
    if (form == Form::kPeople)
      std::fputs(ConflictTable(records, std::string::npos).c_str(), stdout);
    for (const RespReply& record : records) {
      if (form == Form::kJson)
        std::printf("%s%s", count == 0 ? "" : ",", quorate::JsonOf(record).c_str());
      ++count;
    }
    if (FieldOf(page, "next").text.empty()) break;
  }
  std::puts(form == Form::kJson ? "]}" : Counted(count, "listed write").c_str());
  return count;
}

}  // namespace

int ListLateWrites(const Asking& asking, const std::string& name, LateListAction action,
                   Form form) {
  Connection connection = Reach(asking);
  const RespReply first = Ask(connection, {"NS.LATE", name});
  const std::uint64_t listed = NumberOf(first, "late_listed");
  const std::string mark = std::to_string(listed);
  if (action != LateListAction::kShow) Ask(connection, {"NS.LATE.CLEAR", name, mark, "CHECK"});
  const std::uint64_t printed = PrintLatePages(connection, name, first, form);
  if (FieldOf(first, "missing").parts.size() >= FieldOf(first, "members").parts.size())
    std::fputs("warning: no majority of the members replied, so the list may be out of date\n",
               stderr);
  if (action == LateListAction::kShow) return kDone;
  if (std::fflush(stdout) != 0 || std::ferror(stdout) != 0)
    throw Failure(kNoOutput, "cannot write the late list, so it is not cleared");
  if (printed != listed - NumberOf(first, "late_cleared"))
    throw Failure(kRefused, "the late list changed while it was read, so it is not cleared; retry");
  const bool clears = action == LateListAction::kClear;
  if (clears) Ask(connection, {"NS.LATE.CLEAR", name, mark});
  if (form == Form::kPeople)
    std::puts(clears ? "the late list is cleared" : "the late list can be cleared");
  return kDone;
}

int ListConflicts(const Asking& asking, const std::string& name, Form form) {
  Connection connection = Reach(asking);
  RespReply records;
  RespReply missing;
  records.kind = missing.kind = RespReply::Kind::kArray;
  std::set<std::int64_t> silent;
  RespReply page;
  std::string cursor;
  do {
    page = Ask(connection, {"NS.CONFLICTS", name, cursor});
    const std::vector<RespReply>& listed = FieldOf(page, "records").parts;
    records.parts.insert(records.parts.end(), listed.begin(), listed.end());
    for (const RespReply& node : FieldOf(page, "missing").parts) {
      if (silent.insert(node.integer).second) missing.parts.push_back(node);
    }
    cursor = FieldOf(page, "next").text;
  } while (!cursor.empty() && records.parts.size() < kMaxListedConflicts);

  RespReply list;
  list.kind = RespReply::Kind::kMap;
  const auto add = [&list](const char* field, RespReply value) {
    list.parts.push_back({RespReply::Kind::kText, field, 0, {}});
    list.parts.push_back(std::move(value));
  };
  add("records", std::move(records));
  add("members", FieldOf(page, "members"));
  add("missing", std::move(missing));
  add("next", FieldOf(page, "next"));
  PrintReply(list, form, ConflictsText);
  return kDone;
}

}  // namespace quorate::cli
