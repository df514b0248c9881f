// engine/base/arguments.h — the argument parser and the help tables of all three programs.
//
// Model: a program takes options out of its arguments by a table, and then reads the operands that remain. An option
//   may appear anywhere before a bare "--", as "--name value", "--name=value" or, with one letter, "-j4".
// Errors: the first one is kept as a line of text. Nothing is printed or thrown.
#pragma once
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

namespace quorate {

struct OptionSpec {
  // Consumes the next argument only if it is "true" or "false". Without a value it stores "true".
  struct Toggle {
    std::string* text;
  };
  std::string name;  // with its dashes; an underscore also matches a dash
  std::variant<bool*, std::string*, std::uint64_t*, Toggle> target;  // a bool takes no value
  std::uint64_t min = 0;  // of a number; above 0, a string must not be empty
  std::uint64_t max = UINT64_MAX;
};

class ArgumentParser {
 public:
  explicit ArgumentParser(std::vector<std::string> arguments) : rest_(std::move(arguments)) {}

  // Removes the leftmost option that `table` lists, stores its value and returns its row. nullptr if there is none.
  const OptionSpec* TakeOption(std::span<const OptionSpec> table);
  // Removes the first "--". No argument after it is an option or the value of one.
  void EndOptions();
  // Requires: an argument remains.
  std::string TakeOperand();
  const std::vector<std::string>& rest() const { return rest_; }
  // How many of `rest` preceded the "--".
  std::size_t option_end() const { return rest_.size() - literals_; }

  // Records an error about `name` if `text` is not a number.
  std::uint64_t ParseNumber(std::string_view name, std::string_view text);
  void Fail(std::string_view subject, std::string_view why);
  const std::string& error() const { return error_; }  // empty: none

 private:
  void Consume(std::size_t at, const OptionSpec& option);
  void Store(const OptionSpec& option, std::string_view name, const std::string& value);

  std::vector<std::string> rest_;
  std::size_t literals_ = 0;
  std::string error_;
};

struct HelpTopic {
  std::string_view name;  // of a subcommand, such as "dev up"
  std::string_view syntax;
  std::string_view about;
  std::string_view details = {};
  std::string_view examples = {};  // one per line, without the program
};

// nullptr if there is none.
const HelpTopic* FindHelpTopic(std::span<const HelpTopic> topics, std::string_view name);
// A line for each topic, with its description at `column`.
std::string ListHelpTopics(std::span<const HelpTopic> topics, std::size_t column);
// `program` starts the synopsis, and `invocation` each example. Both end with a space.
std::string RenderHelpTopic(const HelpTopic& topic, std::string_view program,
                            std::string_view invocation);

}  // namespace quorate
