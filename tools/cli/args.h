// tools/cli/args.h — the words of a command line.
//
// Model: a verb gets what stands behind it. It takes its flags away first, with or without a value, wherever they stand; then
//   the words in their order. What nobody has asked for is wrong. What stands behind "--" is a word, whatever it looks like.
// Errors: Usage is thrown.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "engine/base/arguments.h"
#include "tools/cli/failure.h"

namespace quorate::cli {

class Args {
 public:
  explicit Args(const std::vector<std::string>& words) : parser_(words) { parser_.EndOptions(); }

  // Takes the flag and its value away; `otherwise` if it is not there.
  std::string Value(const std::string& flag, const std::string& otherwise);
  // Throws if the value is empty, as from an unset shell variable.
  std::optional<std::string> ValueIfGiven(const std::string& flag);
  std::int64_t Number(const std::string& flag, std::int64_t otherwise);
  bool Has(const std::string& flag);
  // The next word that is no flag.
  std::string Word(const std::string& what);
  // The word after that one.
  std::string WordAfterSubcommand(const std::string& what);
  std::string WordOr(const std::string& otherwise);
  // The next word, which may look like a flag.
  std::string Text(const std::string& what);
  bool IsAtEnd() const { return parser_.rest().empty(); }
  // Nothing is left over.
  void End() const;

 private:
  void Take(const OptionSpec& option);
  bool NextIsFlag() const;

  ArgumentParser parser_;
};

std::int64_t ToNumber(const std::string& text, const std::string& what);

}  // namespace quorate::cli
