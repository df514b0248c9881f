#include "tools/cli/conflicts.h"

#include <set>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "net/api/utc_text.h"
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
  std::string time = UtcText(ms / 1000);
  time.pop_back();
  cells.push_back(
      absl::StrCat(FieldOf(write, "operation").text, " on node ", NumberOf(write, "node")));
  cells.push_back(absl::StrCat(time, ".", absl::Dec(ms % 1000, absl::kZeroPad3), "Z"));
}

std::string ConflictsText(const RespReply& list) {
  std::vector<std::vector<std::string>> rows = {
      {"KEY", "LOST", "AT", "WINNER", "AT", "LOST VALUE"}};
  for (const RespReply& record : FieldOf(list, "records").parts) {
    std::vector<std::string>& cells = rows.emplace_back(1, Printable(FieldOf(record, "key").text));
    AddWriteCells(FieldOf(record, "loser"), cells);
    AddWriteCells(FieldOf(record, "winner"), cells);
    const std::string& value = FieldOf(record, "value").text;
    cells.push_back(Printable(value.substr(0, kShownValueBytes)) +
                    (value.size() > kShownValueBytes ? "..." : ""));
  }
  std::string text = rows.size() > 1 ? SparseTable(rows) : "";
  absl::StrAppend(&text, Counted(rows.size() - 1, "conflict"), "\n");
  for (const RespReply& member : FieldOf(list, "members").parts) {
    if (const std::uint64_t dropped = NumberOf(member, "dropped"); dropped > 0)
      absl::StrAppend(&text, "node ", NumberOf(member, "member"), " has dropped ",
                      Counted(dropped, "older record"), "\n");
  }
  for (const RespReply& node : FieldOf(list, "missing").parts)
    absl::StrAppend(&text, "node ", node.integer, " did not reply, and may have further records\n");
  if (!FieldOf(list, "next").text.empty()) text += "newer conflicts are not listed\n";
  return text;
}

}  // namespace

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
