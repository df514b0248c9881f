#include "sim/programs/client/headline.h"

#include <algorithm>
#include <span>
#include <vector>

#include "sim/report/text.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

using OutputLines = std::span<const std::string>;

std::string_view Stripped(std::string_view line) {
  line.remove_prefix(std::min(line.find_first_not_of(" \t"), line.size()));
  return line.substr(0, line.find_last_not_of(" \t") + 1);
}

// Those that have text.
std::vector<std::string> PlainLinesOf(std::string_view output) {
  std::vector<std::string> lines(1);
  for (std::size_t at = 0; at < output.size(); ++at) {
    if (output.substr(at).starts_with("\x1b[")) {
      at = std::min(output.find_first_not_of("0123456789;?", at + 2), output.size());
    } else if (output[at] == '\n') {
      lines.emplace_back();
    } else if (output[at] != '\r') {
      lines.back() += output[at];
    }
  }
  std::erase_if(lines, [](const std::string& line) { return Stripped(line).empty(); });
  return lines;
}

// The lines from the first one that passes the test; empty: none does.
OutputLines FromFirst(OutputLines lines, bool (*test)(std::string_view)) {
  return {std::ranges::find_if(lines, test), lines.end()};
}

// "AssertionError: …", "java.lang.IllegalStateException: …", "Exception in thread …"
bool NamesAnError(std::string_view line) {
  line = Stripped(line);
  const std::string_view first = line.substr(0, line.find_first_of(" :"));
  return first.ends_with("Error") || first.ends_with("Exception") ||
         line.starts_with("Unhandled exception.");
}

// Its summary is cut to the terminal's width, and the lines that start with "E" are not.
std::string PytestError(OutputLines lines) {
  const OutputLines summary = FromFirst(lines, [](std::string_view line) {
    return (line.starts_with("FAILED ") || line.starts_with("ERROR ")) && line.contains(".py");
  });
  const OutputLines error =
      FromFirst(lines, [](std::string_view line) { return line.starts_with("E   "); });
  if (error.empty()) return summary.empty() ? "" : summary[0];
  const std::string_view message = Stripped(std::string_view(error[0]).substr(1));
  // The output may have lost its beginning, and with it the first test's error.
  for (std::string_view line : summary) {
    TakeWord(line);
    const std::string_view test = TakeWord(line);
    if (TakePrefix(line, "- ") && message.starts_with(line.substr(0, line.rfind("..."))))
      return Cat(test, ": ", message);
  }
  return std::string(message);
}

// "● the test's name", the message, and then the source or the stack.
std::string JestError(OutputLines lines) {
  constexpr std::size_t kMaxMessageLines = 3;
  const OutputLines failure = FromFirst(lines, [](std::string_view line) {
    return Stripped(line).starts_with("● ") && Stripped(line) != "● Console";
  });
  if (failure.empty()) return "";
  std::vector<std::string> message;
  for (const std::string& indented : failure.subspan(1)) {
    const std::string_view line = Stripped(indented);
    const bool is_source = (line[0] == '>' || LeadingNumber(line) > 0) && line.contains(" |");
    if (is_source || line.starts_with("at ") || message.size() == kMaxMessageLines) break;
    message.emplace_back(line.substr(0, line.find(" // ")));
  }
  std::string_view name = Stripped(failure[0]);
  TakeWord(name);
  return Cat(name, ": ", JoinTexts(message, "; "));
}

std::string RuntimeError(OutputLines lines) {
  // PHP, Go and Ruby.
  OutputLines found = FromFirst(lines, [](std::string_view line) {
    TakePrefix(line, "PHP ");
    return line.starts_with("Fatal error: ") || line.starts_with("Parse error: ") ||
           line.starts_with("panic: ") ||
           (line.contains(":in ") && line.ends_with(')') && line[0] != '\t');
  });
  if (!found.empty()) return found[0];
  // `go test`, PHPUnit and Rust have the message on the next line.
  found = FromFirst(lines, [](std::string_view line) {
    return line.starts_with("--- FAIL: ") || (line.starts_with("1) ") && line.contains("::")) ||
           (line.starts_with("thread '") && line.contains(" panicked at "));
  });
  if (found.empty()) return "";
  const bool is_whole = found.size() == 1 || found[1].starts_with("note: ");
  return is_whole ? found[0]
                  : Cat(found[0], found[0].ends_with(':') ? " " : ": ", Stripped(found[1]));
}

// What Node.js, unittest and Java print after the error.
bool IsTrailer(std::string_view line) {
  return line[0] == ' ' || line[0] == '\t' || line.starts_with("Node.js v") ||
         line.starts_with("FAILED (");
}

}  // namespace

std::string HeadlineOf(std::string_view output) {
  const std::vector<std::string> lines = PlainLinesOf(output);
  if (lines.empty()) return "";
  for (const auto reader : {PytestError, JestError, RuntimeError}) {
    if (std::string error = reader(lines); !error.empty()) return error;
  }
  if (!IsTrailer(lines.back())) return lines.back();
  auto found = std::find_if(lines.rbegin(), lines.rend(), NamesAnError);
  if (found == lines.rend()) found = std::find_if_not(lines.rbegin(), lines.rend(), IsTrailer);
  return std::string(Stripped(found == lines.rend() ? lines.back() : *found));
}

}  // namespace quorate::sim
