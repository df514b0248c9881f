// sim/report/text.h — reading trace lines, and making any text safe to print.
#pragma once
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <ostream>
#include <streambuf>
#include <string>
#include <string_view>
#include <vector>

namespace quorate::sim {

// An output stream that keeps nothing, and calls a function with each complete line.
class LineStream : private std::streambuf, public std::ostream {
 public:
  explicit LineStream(std::function<void(std::string_view)> on_line)
      : std::ostream(this), on_line_(std::move(on_line)) {}

 private:
  std::streambuf::int_type overflow(std::streambuf::int_type c) override;
  std::streamsize xsputn(const char* bytes, std::streamsize count) override;

  std::function<void(std::string_view)> on_line_;
  std::string line_;
};

// Removes the first word, and one space after it, from `text`.
std::string_view TakeWord(std::string_view& text);
// Removes `prefix` if `text` starts with it.
bool TakePrefix(std::string_view& text, std::string_view prefix);
// The leading digits; 0 if there are none.
std::uint64_t LeadingNumber(std::string_view text);
// "n12" is numbered with 'n'; "n1>n2" and "name" are not.
bool IsNumbered(std::string_view word, char letter);
// "12.034056789" in nanoseconds.
std::int64_t ParseSeconds(std::string_view seconds);
// "12.034 s"
std::string SecondsText(std::int64_t ns);
std::string JoinTexts(const std::vector<std::string>& parts, std::string_view separator);
// At most so many bytes of it, and "…" if there was more.
std::string CutText(std::string_view text, std::size_t max_bytes);
// Replaces the filler at the end of the workload's keys and values with "…".
std::string WithoutPadding(std::string_view text);
// One line without control characters, which a terminal would interpret.
std::string Printable(std::string_view text);
// The same, but newlines stay.
std::string PrintableLines(std::string_view text);
// A flat JSON object as words: {"node": 2, "links": ["n1>n2"]} gives {"node", "2"}, {"links", "n1>n2"}.
// Keys, values and other text from users keep their quotes.
std::vector<std::pair<std::string, std::string>> FieldsOfObject(std::string_view json);

// The names of a run's Raft groups, by their labels in the trace: "sys", "g0", "g1", …
class GroupNames {
 public:
  // A namespace that is created again under the same name gets a suffix.
  void Add(std::string_view label, std::string_view name);
  // "default", "system group"; the label if the name is not known.
  std::string Short(std::string_view label) const;
  // "namespace default", "the system group"
  std::string Long(std::string_view label) const;
  // `text` with long names in place of "g1", "group 1" and "namespace 1", except inside quotes.
  std::string Substitute(std::string_view text) const;
  // The same with short names.
  std::string SubstituteShort(std::string_view text) const;
  // The labels of the groups that `text` mentions, in order.
  static std::vector<std::string> MentionedIn(std::string_view text);

 private:
  std::map<std::string, std::string, std::less<>> names_{{"g0", "default"}};
};

}  // namespace quorate::sim
