#include "engine/base/arguments.h"

#include <algorithm>
#include <charconv>

namespace quorate {
namespace {

bool IsShortOption(std::string_view argument) { return !argument.starts_with("--"); }

bool NamesOption(std::string_view argument, const OptionSpec& option) {
  const std::string_view name =
      argument.substr(0, IsShortOption(argument) ? 2 : argument.find('='));
  return std::equal(
      name.begin(), name.end(), option.name.begin(), option.name.end(),
      [](char given, char own) { return given == own || (given == '-' && own == '_'); });
}

std::string SynopsisOf(const HelpTopic& topic) {
  return std::string(topic.name).append(topic.syntax.empty() ? "" : " ").append(topic.syntax);
}

std::string PrefixLines(std::string_view prefix, std::string_view lines) {
  std::string text(prefix);
  for (const char c : lines) text.append(1, c).append(c == '\n' ? prefix : "");
  return text + "\n";
}

}  // namespace

const OptionSpec* ArgumentParser::TakeOption(std::span<const OptionSpec> table) {
  for (std::size_t at = 0; at < option_end() && rest_[at] != "--"; ++at) {
    for (const OptionSpec& option : table) {
      if (!NamesOption(rest_[at], option)) continue;
      Consume(at, option);
      return &option;
    }
  }
  return nullptr;
}

void ArgumentParser::Consume(std::size_t at, const OptionSpec& option) {
  const auto first = rest_.begin() + static_cast<std::ptrdiff_t>(at);
  auto next = first + 1;
  const std::string name = first->substr(0, option.name.size());
  const bool is_toggle = std::holds_alternative<OptionSpec::Toggle>(option.target);
  if (*first != name) {
    Store(option, name, first->substr(name.size() + (IsShortOption(name) ? 0 : 1)));
  } else if (const auto* flag = std::get_if<bool*>(&option.target)) {
    **flag = true;
  } else if (at + 1 < option_end() && (!is_toggle || *next == "true" || *next == "false")) {
    Store(option, name, *next++);
  } else if (is_toggle) {
    Store(option, name, "true");
  } else {
    Fail(name, "needs a value");
  }
  rest_.erase(first, next);
}

void ArgumentParser::Store(const OptionSpec& option, std::string_view name,
                           const std::string& value) {
  if (const auto* number = std::get_if<std::uint64_t*>(&option.target)) {
    **number = ParseNumber(name, value);
    if (**number < option.min) Fail(name, "must be at least " + std::to_string(option.min));
    if (**number > option.max) Fail(name, "must be at most " + std::to_string(option.max));
  } else if (const auto* text = std::get_if<std::string*>(&option.target)) {
    **text = value;
    if (value.empty() && option.min > 0) Fail(name, "must not be empty");
  } else if (const auto* toggle = std::get_if<OptionSpec::Toggle>(&option.target)) {
    *toggle->text = value;
  } else {
    Fail(name, "takes no value");
  }
}

void ArgumentParser::EndOptions() {
  const auto dashes = std::find(rest_.begin(), rest_.end(), "--");
  if (dashes == rest_.end()) return;
  literals_ = static_cast<std::size_t>(rest_.end() - dashes - 1);
  rest_.erase(dashes);
}

std::string ArgumentParser::TakeOperand() {
  std::string operand = std::move(rest_.front());
  rest_.erase(rest_.begin());
  literals_ = std::min(literals_, rest_.size());
  return operand;
}

std::uint64_t ArgumentParser::ParseNumber(std::string_view name, std::string_view text) {
  std::uint64_t number = 0;
  const auto [end, code] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (text.empty() || end != text.data() + text.size()) {
    Fail(name, "\"" + std::string(text) + "\" is not a number");
  } else if (code != std::errc()) {
    Fail(name, std::string(text) + " is more than " + std::to_string(UINT64_MAX));
  }
  return number;
}

void ArgumentParser::Fail(std::string_view subject, std::string_view why) {
  if (error_.empty()) error_.append(subject).append(": ").append(why);
}

const HelpTopic* FindHelpTopic(std::span<const HelpTopic> topics, std::string_view name) {
  const auto found = std::ranges::find(topics, name, &HelpTopic::name);
  return found == topics.end() ? nullptr : &*found;
}

std::string ListHelpTopics(std::span<const HelpTopic> topics, std::size_t column) {
  std::string text;
  for (const HelpTopic& topic : topics) {
    const std::string synopsis = "  " + SynopsisOf(topic);
    const std::string about = PrefixLines(std::string(column, ' '), topic.about);
    text += synopsis;
    text += synopsis.size() < column ? about.substr(synopsis.size()) : "\n" + about;
  }
  return text;
}

std::string RenderHelpTopic(const HelpTopic& topic, std::string_view program,
                            std::string_view invocation) {
  std::string text = PrefixLines(program, SynopsisOf(topic)) + PrefixLines("  ", topic.about);
  if (!topic.details.empty()) text.append("\n").append(topic.details).append("\n");
  return text + "\nexamples:\n" + PrefixLines("  " + std::string(invocation), topic.examples);
}

}  // namespace quorate
