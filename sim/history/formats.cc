#include "sim/history/formats.h"

#include <algorithm>
#include <array>
#include <filesystem>
#include <fstream>
#include <new>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "engine/base/check.h"
#include "sim/history/foreign.h"
#include "sim/history/jsonl.h"
#include "sim/history/version_check.h"

namespace quorate::sim {
namespace {

// What a text can be, judging by how it begins.
enum class Family : std::uint8_t { kOurs, kEtcd, kEdn };

std::string_view WithoutBlanks(std::string_view text) {
  text.remove_prefix(std::min(text.find_first_not_of(" \t\r\n\f\v,"), text.size()));
  return text;
}

absl::StatusOr<Family> Recognise(std::string_view text) {
  bool comments = false;  // there are some in EDN alone
  for (text = WithoutBlanks(text); text.starts_with(";"); text = WithoutBlanks(text)) {
    comments = true;
    text.remove_prefix(std::min(text.find('\n'), text.size()));
  }
  if (text.empty()) return WrongLine(1, comments ? "no operations" : "an empty file");
  for (const char* level : {"INFO", "WARN", "ERROR", "DEBUG"}) {
    if (text.starts_with(level)) return Family::kEtcd;
  }
  const std::string_view second = WithoutBlanks(text.substr(1));
  if (text.starts_with("{") && second.starts_with("\"")) return Family::kOurs;
  if (text.starts_with("[") && second.starts_with("{") &&
      WithoutBlanks(second.substr(1)).starts_with("\"")) {
    return WrongLine(1, "a JSON array: the only JSON format supported is Quorate's JSON lines");
  }
  constexpr std::string_view kOpens = "{[(#^";
  if (kOpens.find(text.front()) != std::string_view::npos) return Family::kEdn;
  return WrongLine(1, "not a history of a known format");
}

absl::StatusOr<ForeignHistory> ReadForeign(Family family, std::string_view text) {
  if (family == Family::kEdn) return ReadEdnHistory(text);
  absl::StatusOr<std::vector<Problem>> problems = ReadJepsenEtcd(text);
  if (!problems.ok()) return problems.status();
  return ForeignHistory{HistoryFormat::kJepsenEtcd, *std::move(problems)};
}

absl::StatusOr<CheckReport> CheckOurs(std::string_view text, const SearchLimits& limits) {
  absl::StatusOr<History> history = ReadHistory(text);
  if (!history.ok()) return history.status();
  CheckReport report;
  report.operations = history->operations.size();
  for (const Operation& op : history->operations) {
    if (op.outcome() == OutcomeClass::kInfo) ++report.infos;
  }
  history = WithoutEventual(*std::move(history));
  if (std::optional<VersionFinding> found = CheckVersions(*history, nullptr)) {
    report.verdict = SearchVerdict::kViolation;
    report.found_by = "versions";
    report.counterexample = absl::StrCat(found->rule, ": ", found->what, "\n");
    for (const OpId id : {found->first, found->second}) {
      const Operation& op = history->operations[id.value()];
      if (!report.witness.empty() && found->first == found->second) report.witness.clear();
      report.witness.push_back(
          {op.invoked.value(), op.ok() ? op.completed.value() : kForever, Render(op),
           id == found->second ? WitnessOp::Role::kStuck : WitnessOp::Role::kPart});
    }
    return report;
  }
  AddSearchResult(ProblemsOf(*history), limits, report);
  return report;
}

absl::StatusOr<CheckReport> CheckAnyFormat(std::string_view text, const SearchLimits& limits) {
  constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";
  if (text.starts_with(kByteOrderMark)) text.remove_prefix(kByteOrderMark.size());
  const absl::StatusOr<Family> family = Recognise(text);
  if (!family.ok()) return family.status();
  if (*family == Family::kOurs) return CheckOurs(text, limits);
  return CheckForeign(ReadForeign(*family, text), limits);
}

}  // namespace

absl::StatusOr<CheckReport> CheckText(std::string_view text, const SearchLimits& limits) {
  try {
    return CheckAnyFormat(text, limits);
  } catch (const std::bad_alloc&) {
    return OutOfMemoryReport();
  }
}

absl::StatusOr<CheckReport> CheckFile(const std::string& path, const SearchLimits& limits) {
  std::error_code nothing;
  if (std::filesystem::is_directory(path, nothing)) {
    return absl::InvalidArgumentError(absl::StrCat(path, ": is a directory, not a history"));
  }
  std::ifstream in(path, std::ios::binary);
  if (!in) return absl::NotFoundError(absl::StrCat(path, ": no such file, or not readable"));
  std::string content;
  try {
    std::array<char, 65'536> block;
    while (in.read(block.data(), block.size()) || in.gcount() > 0) {
      // No format begins with a zero byte, so a device or a binary file is refused without reading it all.
      const std::string_view part(block.data(), static_cast<std::size_t>(in.gcount()));
      const bool is_binary = content.empty() && part.starts_with('\0');
      content += part;
      if (is_binary) break;
    }
  } catch (const std::bad_alloc&) {
    return OutOfMemoryReport();
  }
  absl::StatusOr<CheckReport> report = CheckText(content, limits);
  if (report.ok()) return report;
  return absl::InvalidArgumentError(absl::StrCat(path, ": ", report.status().message()));
}

}  // namespace quorate::sim
