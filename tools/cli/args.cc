#include "tools/cli/args.h"

#include <charconv>

namespace quorate::cli {

std::int64_t ToNumber(const std::string& text, const std::string& what) {
  std::int64_t number = 0;
  const auto parsed = std::from_chars(text.data(), text.data() + text.size(), number);
  if (parsed.ec != std::errc() || parsed.ptr != text.data() + text.size() || number < 0)
    throw Usage(what + ": \"" + text + "\" is not a non-negative integer");
  return number;
}

void Args::Take(const OptionSpec& option) {
  parser_.TakeOption({&option, 1});
  if (!parser_.error().empty()) throw Usage(parser_.error());
}

bool Args::NextIsFlag() const {
  return parser_.option_end() > 0 && parser_.rest()[0].starts_with("--");
}

std::string Args::Value(const std::string& flag, const std::string& otherwise) {
  std::string value = otherwise;
  Take({flag, &value});
  return value;
}

std::optional<std::string> Args::ValueIfGiven(const std::string& flag) {
  const std::string absent(1, '\0');  // no argument can contain it
  std::string value = Value(flag, absent);
  if (value.empty()) throw Usage(flag + ": the value is empty");
  if (value == absent) return std::nullopt;
  return value;
}

std::int64_t Args::Number(const std::string& flag, std::int64_t otherwise) {
  return ToNumber(Value(flag, std::to_string(otherwise)), flag);
}

bool Args::Has(const std::string& flag) {
  bool is_given = false;
  Take({flag, &is_given});
  return is_given;
}

std::string Args::Word(const std::string& what) {
  if (NextIsFlag()) {
    throw Usage("expected " + what + ", but \"" + parser_.rest()[0] +
                "\" is not a known option; to pass it as an argument, put it after --");
  }
  return Text(what);
}

std::string Args::WordAfterSubcommand(const std::string& what) {
  Word("a subcommand");
  return Word(what);
}

std::string Args::WordOr(const std::string& otherwise) {
  return parser_.rest().empty() || NextIsFlag() ? otherwise : Text("");
}

std::string Args::Text(const std::string& what) {
  if (parser_.rest().empty()) throw Usage("expected " + what);
  return parser_.TakeOperand();
}

void Args::End() const {
  if (!parser_.rest().empty()) throw Usage("unexpected argument \"" + parser_.rest()[0] + "\"");
}

}  // namespace quorate::cli
