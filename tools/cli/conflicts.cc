#include "tools/cli/conflicts.h"

#include <cstdio>
#include <functional>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "net/api/utc_text.h"
#include "node/reply_json.h"
#include "tools/cli/failure.h"
#include "tools/cli/late_apply.h"
#include "tools/cli/late_copy.h"
#include "tools/cli/late_list.h"
#include "tools/cli/retrying_client.h"
#include "tools/cli/value_text.h"

namespace quorate::cli {
namespace {

// More than the members keep together. It ends the list while new conflicts outrun the command.
constexpr std::size_t kMaxListedConflicts = 100'000;
constexpr std::size_t kShownValueBytes = 40;

using ConflictCells = std::vector<std::string>;

void AddWriteCells(const RespReply& write, bool is_ttl_change, ConflictCells& cells) {
  if (write.kind == RespReply::Kind::kNull) return cells.resize(cells.size() + 2);
  const std::string operation = is_ttl_change ? "TTL change" : FieldOf(write, "operation").text;
  const std::int64_t ms = FieldOf(write, "time_ms").integer;
  if (ms == 0) {
    cells.insert(cells.end(), {"strong " + operation, ""});
    return;
  }
  std::string time = UtcText(ms / 1000);
  time.pop_back();
  cells.push_back(absl::StrCat(operation, " on node ", NumberOf(write, "node")));
  cells.push_back(absl::StrCat(time, ".", absl::Dec(ms % 1000, absl::kZeroPad3), "Z"));
}

void AddRecordCells(const RespReply& record, std::size_t value_bytes, ConflictCells& cells) {
  AddWriteCells(FieldOf(record, "loser"), IsTtlChange(record), cells);
  AddWriteCells(FieldOf(record, "winner"), /*is_ttl_change=*/false, cells);
  const RespReply* const late = record.Find("late");
  cells.push_back(late == nullptr ? "" : late->text);
  const RespReply& value = FieldOf(record, "value");
  cells.push_back(value.kind == RespReply::Kind::kNull ? "" : ValueCell(value.text, value_bytes));
}

std::string ConflictTable(const std::vector<RespReply>& records, std::size_t value_bytes) {
  std::vector<ConflictCells> rows = {{"KEY", "LOST", "AT", "WINNER", "AT", "LATE", "LOST VALUE"}};
  for (const RespReply& record : records)
    AddRecordCells(record, value_bytes,
                   rows.emplace_back(1, BytesCell(FieldOf(record, "key").text)));
  return records.empty() ? "" : SparseTable(rows);
}

std::vector<RespReply> SelectedRecords(const RespReply& page, const ConflictFilter& filter) {
  std::vector<RespReply> records = FieldOf(page, "records").parts;
  std::erase_if(records, [&filter](const RespReply& record) { return !filter.Matches(record); });
  return records;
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

struct ConflictOptions {
  explicit ConflictOptions(Args& args)
      : only_late(args.Has("--late")),
        shows_all(args.Has("--all")),
        clears(args.Has("--clear")),
        applies(args.Has("--apply")),
        only_checks(args.Has("--check")),
        force(args.Has("--force")),
        save(args.ValueIfGiven("--save")),
        filter(ConflictFilter::Take(args)),
        name(args.WordAfterSubcommand("a namespace name")) {
    while (!args.IsAtEnd()) filter.keys.insert(UnescapedBytes(args.Word("a key")));
    if (applies && (clears || save || shows_all))
      throw Usage("--apply cannot be combined with --clear, --save or --all");
    if ((clears || save) && !filter.empty())
      throw Usage(
          "--clear and --save take the whole late list, without keys, --prefix or --reason");
    if (only_checks && !clears && !applies)
      throw Usage("--check applies only to `ns conflicts` with --apply or --clear");
    if (force && !applies) throw Usage("--force applies only to `ns conflicts` with --apply");
  }

  bool only_late;
  bool shows_all;
  bool clears;
  bool applies;
  bool only_checks;
  bool force;
  std::optional<std::string> save;
  ConflictFilter filter;
  std::string name;
};

std::uint64_t RecordsInList(const RespReply& page) {
  return NumberOf(page, "late_listed") - NumberOf(page, "late_cleared");
}

// Visits this page and all later ones. Returns the number of their records.
std::uint64_t VisitLatePages(Connection& connection, const std::string& name, RespReply page,
                             const std::function<void(const RespReply&)>& visit) {
  std::uint64_t count = 0;
  for (;; page = Ask(connection, {"NS.LATE", name, FieldOf(page, "next").text})) {
    visit(page);
    count += FieldOf(page, "records").parts.size();
    if (FieldOf(page, "next").text.empty()) return count;
  }
}

// Prints the selected records as they arrive, with whole values. Returns the number of all records.
std::uint64_t PrintLatePages(Connection& connection, const ConflictOptions& options,
                             const RespReply& first, LateCopy& copy, Form form) {
  std::uint64_t printed = 0;
  if (form == Form::kJson) std::fputs("{\"records\": [\n", stdout);
  const std::uint64_t count =
      VisitLatePages(connection, options.name, first, [&](const RespReply& page) {
        const std::vector<RespReply> records = SelectedRecords(page, options.filter);
        if (form == Form::kPeople)
          std::fputs(ConflictTable(records, std::string::npos).c_str(), stdout);
        for (const RespReply& record : records) {
          if (form == Form::kJson)
            std::printf("%s%s", printed == 0 ? "" : ",", quorate::JsonOf(record).c_str());
          copy.Add(record);
          ++printed;
        }
      });
  std::puts(form == Form::kJson ? "]}" : Counted(printed, "listed write").c_str());
  return count;
}

// The list is cleared only once it is printed, and its copy is durable.
int ListLateRecords(const Asking& asking, const ConflictOptions& options, Form form) {
  Connection connection = Reach(asking);
  const std::string& name = options.name;
  const RespReply first = Ask(connection, {"NS.LATE", name});
  const std::string mark = std::to_string(NumberOf(first, "late_listed"));
  if (options.clears) Ask(connection, {"NS.LATE.CLEAR", name, mark, "CHECK"});
  LateCopy copy;
  if (!options.only_checks && (options.clears || options.save)) {
    if (RecordsInList(first) == 0) {
      std::string note = "the late list is empty, so no copy is saved";
      if (NumberOf(first, "late_cleared") > 0)
        note += "; an earlier --clear saves one in its --save file, or in late-" + name + "-*.json";
      std::fprintf(stderr, "%s\n", note.c_str());
    } else {
      options.save ? copy.Create(*options.save) : copy.CreateFor(name);
    }
  }
  const std::uint64_t count = PrintLatePages(connection, options, first, copy, form);
  WarnIfOutOfDate(first);
  if (!options.clears && !options.save) return kDone;
  const char* const outcome = options.clears ? "cleared" : "saved";
  if (std::fflush(stdout) != 0 || std::ferror(stdout) != 0)
    throw Failure(kNoOutput, absl::StrCat("cannot write the late list, so it is not ", outcome));
  if (count != RecordsInList(first))
    throw Failure(kRefused, absl::StrCat("the late list changed while it was read, so it is not ",
                                         outcome, "; retry"));
  copy.Commit();
  if (!options.clears) return kDone;
  if (!options.only_checks) Ask(connection, {"NS.LATE.CLEAR", name, mark});
  if (form == Form::kPeople)
    std::puts(options.only_checks ? "the late list can be cleared" : "the late list is cleared");
  return kDone;
}

int ListKeyOutcomes(const Asking& asking, const ConflictOptions& options) {
  Connection connection = Reach(asking);
  const KeyOutcomes outcomes =
      ReadKeyOutcomes(connection, options.name, options.filter, WithGuards::kNo);
  const std::int64_t now_ms = NodeTimeMs(connection);
  std::vector<ConflictCells> rows = {
      {"KEY", "OUTCOME", "WRITES", "LAST", "AT", "WINNER", "AT", "LATE", "LOST VALUE"}};
  std::uint64_t records = 0;
  for (const auto& [key, outcome] : outcomes) {
    rows.push_back({BytesCell(key), outcome.Text(now_ms), std::to_string(outcome.records)});
    AddRecordCells(outcome.last, std::string::npos, rows.back());
    records += outcome.records;
  }
  const std::string text = absl::StrCat(
      outcomes.empty() ? "" : SparseTable(rows), Counted(records, "listed write"),
      records > outcomes.size() ? " of " + Counted(outcomes.size(), "key") + "; --all shows each"
                                : "",
      "\n");
  std::fputs(text.c_str(), stdout);
  return kDone;
}

int ListConflicts(const Asking& asking, const ConflictOptions& options, Form form) {
  Connection connection = Reach(asking);
  RespReply records;
  RespReply missing;
  records.kind = missing.kind = RespReply::Kind::kArray;
  std::set<std::int64_t> silent;
  RespReply page;
  std::string cursor;
  do {
    page = Ask(connection, {"NS.CONFLICTS", options.name, cursor});
    const std::vector<RespReply> listed = SelectedRecords(page, options.filter);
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

}  // namespace

int RunConflicts(const Asking& asking, Args args, Form form) {
  const ConflictOptions options(args);
  if (options.applies)
    return ApplyLateWrites(asking, options.name, options.filter,
                           {.only_checks = options.only_checks, .force = options.force}, form);
  if (options.clears || options.save) return ListLateRecords(asking, options, form);
  if (!options.only_late) return ListConflicts(asking, options, form);
  return options.shows_all || form == Form::kJson ? ListLateRecords(asking, options, form)
                                                  : ListKeyOutcomes(asking, options);
}

void SaveLateList(Connection& connection, const std::string& name) {
  const RespReply first = Ask(connection, {"NS.LATE", name});
  if (RecordsInList(first) == 0) return;
  LateCopy copy;
  copy.CreateFor(name);
  VisitLatePages(connection, name, first, [&copy](const RespReply& page) {
    for (const RespReply& record : FieldOf(page, "records").parts) copy.Add(record);
  });
  copy.Commit();
}

}  // namespace quorate::cli
