#include "sim/shrink/fingerprint.h"

#include <algorithm>
#include <array>
#include <set>
#include <vector>

#include "sim/report/text.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

bool IsAboutProgress(std::string_view id) {
  return id.starts_with("LIVE") || id == "I-19" || id == "RES-3" || id == "CONN-11" ||
         id == "CONN-12";
}

// The words of a finding, without numbers, node names, or the operation that it quotes. The system group stays distinct.
std::string WordsOf(std::string_view finding) {
  constexpr std::string_view kSystemGroup = "4294967295";
  std::string words = finding.contains(kSystemGroup) ? "system:" : "";
  while (!finding.empty()) {
    const std::string_view word = finding.substr(0, finding.find(' '));
    finding.remove_prefix(std::min(word.size() + 1, finding.size()));
    if (word.starts_with('[')) break;
    if (word.find_first_of("0123456789{") == std::string_view::npos) words.append(word).append(" ");
  }
  return words;
}

// Without what is in quotes or brackets, or has a digit. Each word counts once, because a message may list values.
std::string FixedWordsOf(std::string_view message) {
  std::set<std::string> words = {""};
  std::string word;
  int depth = 0;
  for (std::size_t at = 0; at <= message.size(); ++at) {
    const char c = at < message.size() ? message[at] : ' ';
    if (c == '"' || (c == '\'' && (word.empty() || word == "b"))) {
      at = std::min(message.find(c, at + 1), message.size());
      word.clear();
    } else if (std::string_view(" ,;=([{}])").contains(c)) {
      if (word.find_first_of("0123456789") == std::string::npos) words.insert(word);
      word.clear();
      if (c == '(' || c == '[' || c == '{') ++depth;
      if ((c == ')' || c == ']' || c == '}') && depth > 0) --depth;
    } else if (depth == 0) {
      word += c;
    }
  }
  return JoinTexts({words.begin(), words.end()}, " ");
}

// The line numbers in the program's own files that the text names, as in "a.js:3" or "File "a.py", line 3".
std::vector<std::string> SourceLinesIn(std::string_view text) {
  constexpr std::array kFiles = {".py", ".js", ".mjs",  ".cjs", ".ts",     ".go",
                                 ".rb", ".rs", ".java", ".kt",  ".php",    ".pl",
                                 ".sh", ".c",  ".cc",   ".cpp", "<string>"};
  constexpr std::array kLibraries = {"-packages/", "/lib/python",   "node_modules/",
                                     "/usr/lib/",  "/usr/share/go", "/pkg/mod/",
                                     "/gems/",     "/vendor/",      "org.junit."};
  std::vector<std::string> found;
  while (!text.empty()) {
    const std::string_view line = text.substr(0, text.find('\n'));
    text.remove_prefix(std::min(line.size() + 1, text.size()));
    const auto has = [&](const char* part) { return line.contains(part); };
    if (std::ranges::any_of(kLibraries, has)) continue;
    for (const std::string_view file : kFiles) {
      std::string_view rest = line.substr(std::min(line.rfind(file), line.size()));
      const auto take = [&rest](const char* between) { return TakePrefix(rest, between); };
      if (TakePrefix(rest, file) &&
          std::ranges::any_of(std::array{"\", line ", ": line ", " line ", ":"}, take) &&
          LeadingNumber(rest) > 0)
        found.push_back(Cat(LeadingNumber(rest)));
    }
  }
  return found;
}

// The innermost frames of the error's stack trace. The output may also have traces of errors that the program has handled.
std::string PlaceOfError(std::string_view error, std::string_view output) {
  constexpr std::size_t kFrames = 3;
  constexpr std::size_t kNone = std::string_view::npos;
  const std::size_t at = error.empty() ? kNone : output.rfind(error);
  // Only Python's trace comes before the error.
  std::size_t begin = std::min(at, output.size());
  while (begin > 1 && output.substr(output.rfind('\n', begin - 2) + 1).starts_with("  "))
    begin = output.rfind('\n', begin - 2) + 1;
  const std::string_view before = output.substr(begin, at - begin);
  std::vector<std::string> lines;
  if (const std::size_t test = std::min(output.find("\nE   "), output.find("● "));
      test != kNone && at == kNone) {
    lines = SourceLinesIn(output.substr(test));
    lines.resize(1);  // of the first failed test
  } else if (before.find("  File \"") != kNone) {
    lines = SourceLinesIn(before);
    std::ranges::reverse(lines);
  } else {
    lines = SourceLinesIn(at == kNone ? error : output.substr(at));
  }
  lines.resize(kFrames);
  return JoinTexts(lines, " ");
}

// "client 0 (c0) exited with code 1: ERROR\nOUTPUT"
std::string WayOfProgramFailure(const Violation& violation) {
  const std::string_view what = violation.what;
  const std::string_view line = what.substr(0, what.find('\n'));
  const std::string_view how = line.substr(0, line.find(": "));
  if (IsAboutProgress(violation.id)) return WordsOf(how);
  const std::string_view error = line.substr(std::min(how.size() + 2, line.size()));
  std::string_view code = how.substr(std::min(how.find("code "), how.size()));
  TakeWord(code);
  return Cat(WordsOf(how), TakeWord(code), FixedWordsOf(error), " at ",
             PlaceOfError(error, what.substr(line.size())));
}

}  // namespace

Fingerprint FingerprintOf(const Violation& violation) {
  // What clients could see of it is another matter.
  const std::string_view finding =
      std::string_view(violation.what).substr(0, violation.what.find("; clients could see it"));
  if (IsOfProgram(violation.id)) return {violation.id, WayOfProgramFailure(violation)};
  if (violation.id == "ASSERT") return {violation.id, std::string(finding)};
  return {violation.id, IsAboutProgress(violation.id) ? WordsOf(finding) : ""};
}

}  // namespace quorate::sim
