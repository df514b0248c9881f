#include "sim/programs/monitor/program_log.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_format.h"
#include "engine/base/bytes.h"
#include "net/resp/table.h"
#include "sim/programs/scenario/program_text.h"
#include "sim/report/collection_text.h"
#include "sim/report/text.h"
#include "sim/scenario/text.h"

namespace quorate::sim {

bool IsScript(std::string_view name) { return name.starts_with("EVAL"); }

bool ArrivedCommand::has_script() const {
  return std::ranges::any_of(parts, [](const CommandWords& part) { return IsScript(part[0]); });
}

bool ArrivedCommand::Has(std::string_view command) const {
  return std::ranges::any_of(parts, [&](const CommandWords& part) { return part[0] == command; });
}

bool ArrivedCommand::Names(std::string_view key) const {
  return std::ranges::binary_search(keys, key, std::less<>());
}

bool ArrivedCommand::HasArgument(std::string_view argument) const {
  for (const CommandWords& part : parts) {
    for (std::size_t i = IsScript(part[0]) ? 3 : 2; i < part.size(); ++i) {
      if (part[i] == argument ||
          (part[i].size() > argument.size() && Abridged(part[i]) == argument))
        return true;
    }
  }
  return false;
}

void LoggedValue::Set(std::string_view bytes) {
  constexpr std::size_t kMaxFieldBytes = 80;
  value = Abridged(bytes);
  const std::optional<Collection> parsed = Collection::Parse(bytes);
  if (!parsed) return;
  collection = CollectionLine(*parsed, kMaxFieldBytes, QuoteValue);
  // So that different values never look alike.
  if (collection.ends_with("...}"))
    absl::StrAppendFormat(&collection, " (%d in all, #%08x)", parsed->size(), Crc32c(bytes));
}

std::string LoggedValue::Text() const {
  return value && collection.empty() ? QuoteValue(*value) : collection;
}

std::vector<std::string> KeysNamedBy(const CommandWords& words) {
  const CommandInfo* const info = FindCommand(words[0]);
  if (info == nullptr || !HasArity(*info, words.size())) return {};
  if (IsScript(words[0])) {
    std::uint32_t count = 0;
    if (!absl::SimpleAtoi(words[2], &count) || count > words.size() - 3) return {};
    return {words.begin() + 3, words.begin() + 3 + count};
  }
  const std::vector<std::string_view> views(words.begin(), words.end());
  const std::vector<std::string_view> keys = KeysOf(*info, views);
  return {keys.begin(), keys.end()};
}

bool HasNumber(std::string_view text, std::string_view number) {
  for (std::size_t at = text.find(number); at != std::string_view::npos;
       at = text.find(number, at + 1)) {
    const std::size_t end = at + number.size();
    const auto is_part = [&](std::size_t i) {
      return i < text.size() && absl::ascii_isalnum(static_cast<unsigned char>(text[i]));
    };
    if ((at == 0 || !is_part(at - 1)) && !is_part(end)) return true;
  }
  return false;
}

std::string Abridged(std::string_view value) {
  constexpr std::size_t kMaxWholeBytes = 100;
  constexpr std::size_t kHeadBytes = 20;
  constexpr std::size_t kTailBytes = 48;
  if (value.size() <= kMaxWholeBytes) return std::string(value);
  return Cat(value.substr(0, kHeadBytes),
             absl::StrFormat("...(%d bytes, #%08x)...", value.size(), Crc32c(value)),
             value.substr(value.size() - kTailBytes));
}

std::string QuoteValue(std::string_view bytes) {
  std::string text = "\"";
  for (const char c : Abridged(bytes)) {
    if (c < ' ' || c > '~') {
      absl::StrAppendFormat(&text, "\\x%02x", static_cast<unsigned char>(c));
    } else {
      text += c == '"' || c == '\\' ? std::string{'\\', c} : std::string{c};
    }
  }
  return WithShortEscapes(text) + "\"";
}

std::string DescribeCommand(const ArrivedCommand& command) {
  constexpr std::size_t kMaxShownParts = 3;
  if (command.is_etcd) return JoinTexts(command.parts.front(), " ");
  if (command.name != "EXEC") return RenderCommand(command.parts.front());
  std::vector<std::string> parts = {"MULTI"};
  for (const CommandWords& part : command.parts) {
    if (parts.size() > kMaxShownParts + 1) break;
    parts.push_back(parts.size() > kMaxShownParts ? "..." : RenderCommand(part));
  }
  return JoinTexts(parts, "; ") + "; EXEC";
}

}  // namespace quorate::sim
