#include "sim/report/text.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

constexpr std::string_view kDigitCharacters = "0123456789";
constexpr std::string_view kSystemNumber = "4294967295";

// The position after the quoted text that starts at `at`.
std::size_t EndOfQuote(std::string_view text, std::size_t at) {
  for (std::size_t end = at + 1; end < text.size(); ++end) {
    if (text[end] == text[at]) return end + 1;
    if (text[end] == '\\') ++end;
  }
  return at + 1;
}

struct Mention {
  std::size_t begin;
  std::size_t end;
  std::string label;
};

std::optional<Mention> MentionAt(std::string_view text, std::size_t at) {
  std::string_view rest = text.substr(at);
  std::string label = "sys";
  if (!TakePrefix(rest, "sys")) {
    if (!TakePrefix(rest, "group ") && !TakePrefix(rest, "namespace ") && !TakePrefix(rest, "g"))
      return std::nullopt;
    const std::string_view number = rest.substr(0, rest.find_first_not_of(kDigitCharacters));
    if (number.empty()) return std::nullopt;
    if (number != kSystemNumber) label = Cat("g", number);
    rest.remove_prefix(number.size());
  }
  if (!rest.empty() && !std::string_view(" :,;])}\n").contains(rest[0])) return std::nullopt;
  return Mention{at, text.size() - rest.size(), std::move(label)};
}

std::vector<Mention> MentionsIn(std::string_view text) {
  std::vector<Mention> mentions;
  for (std::size_t at = 0; at < text.size();) {
    const bool starts_word = at == 0 || std::string_view(" [({\n").contains(text[at - 1]);
    if (text[at] == '"' || (text[at] == '\'' && starts_word)) {
      at = EndOfQuote(text, at);
      continue;
    }
    std::optional<Mention> mention;
    if (starts_word && !text.substr(0, at).ends_with("key ")) mention = MentionAt(text, at);
    at = mention ? mention->end : at + 1;
    if (mention) mentions.push_back(*std::move(mention));
  }
  return mentions;
}

bool EndsWithNode(std::string_view text) {
  if (!text.ends_with(' ')) return false;
  text.remove_suffix(1);
  const std::size_t digits = text.find_last_not_of(kDigitCharacters) + 1;
  const std::string_view before = text.substr(0, digits);
  return digits < text.size() && (before.ends_with('n') || before.ends_with("node "));
}

}  // namespace

std::streambuf::int_type LineStream::overflow(std::streambuf::int_type c) {
  if (c == std::streambuf::traits_type::eof()) return c;
  const auto byte = static_cast<char>(c);
  xsputn(&byte, 1);
  return c;
}

std::streamsize LineStream::xsputn(const char* bytes, std::streamsize count) {
  std::string_view rest(bytes, static_cast<std::size_t>(count));
  for (std::size_t at = rest.find('\n'); at != std::string_view::npos; at = rest.find('\n')) {
    line_ += rest.substr(0, at);
    on_line_(line_);
    line_.clear();
    rest.remove_prefix(at + 1);
  }
  line_ += rest;
  return count;
}

std::string_view TakeWord(std::string_view& text) {
  text.remove_prefix(std::min(text.find_first_not_of(' '), text.size()));
  const std::string_view word = text.substr(0, text.find(' '));
  text.remove_prefix(std::min(word.size() + 1, text.size()));
  return word;
}

bool TakePrefix(std::string_view& text, std::string_view prefix) {
  if (!text.starts_with(prefix)) return false;
  text.remove_prefix(prefix.size());
  return true;
}

std::uint64_t LeadingNumber(std::string_view text) {
  std::uint64_t number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number);
  return number;
}

bool IsNumbered(std::string_view word, char letter) {
  return word.size() > 1 && word[0] == letter &&
         word.find_first_not_of(kDigitCharacters, 1) == std::string_view::npos;
}

std::int64_t ParseSeconds(std::string_view seconds) {
  std::string_view rest = seconds.substr(std::min(seconds.find('.'), seconds.size()));
  TakePrefix(rest, ".");
  std::string fraction(rest.substr(0, rest.find_first_not_of(kDigitCharacters)));
  fraction.resize(9, '0');
  return static_cast<std::int64_t>(LeadingNumber(seconds) * 1'000'000'000 +
                                   LeadingNumber(fraction));
}

std::string SecondsText(std::int64_t ns) {
  const std::int64_t ms = ns / 1'000'000;
  return Cat(ms / 1'000, ".", std::to_string(1'000 + ms % 1'000).substr(1), " s");
}

std::string JoinTexts(const std::vector<std::string>& parts, std::string_view separator) {
  std::string text;
  for (const std::string& part : parts) {
    if (&part != parts.data()) text += separator;
    text += part;
  }
  return text;
}

std::string CutText(std::string_view text, std::size_t max_bytes) {
  if (text.size() <= max_bytes) return std::string(text);
  // Not within a character of several bytes.
  while (max_bytes > 0 && (static_cast<unsigned char>(text[max_bytes]) & 0xC0) == 0x80) --max_bytes;
  return Cat(text.substr(0, max_bytes), "…");
}

std::string WithoutPadding(std::string_view text) {
  std::string out(text);
  for (const std::string_view filler : {".", "\\x80"}) {
    const std::string ending = Cat(filler, filler, filler, filler, "\"");
    for (std::size_t at = out.find(ending); at != std::string::npos; at = out.find(ending, at)) {
      const std::size_t quote = at + ending.size() - 1;
      while (std::string_view(out).substr(0, at).ends_with(filler)) at -= filler.size();
      out.replace(at, quote - at, "…");
    }
  }
  return out;
}

std::string Printable(std::string_view text) {
  std::string line(text);
  std::replace_if(
      line.begin(), line.end(),
      [](char c) { return static_cast<unsigned char>(c) < 0x20 || c == 0x7f; }, ' ');
  return line;
}

std::string PrintableLines(std::string_view text) {
  std::string out = Printable(text);
  for (std::size_t i = 0; i < text.size(); ++i) out[i] = text[i] == '\n' ? '\n' : out[i];
  return out;
}

std::vector<std::pair<std::string, std::string>> FieldsOfObject(std::string_view json) {
  std::vector<std::pair<std::string, std::string>> fields;
  std::size_t depth = 0;
  bool expects_key = false;
  bool is_user_text = false;
  for (std::size_t at = 0; at < json.size();) {
    const char c = json[at];
    const std::size_t end = c == '"' ? EndOfQuote(json, at) : at + 1;
    const std::string_view token = json.substr(at, end - at);
    at = end;
    if (c == '{' || c == '[') ++depth;
    if (depth == 1 && (c == '{' || c == ',')) {
      expects_key = true;
    } else if (c == '"' && token.size() > 1) {
      const std::string_view text = token.substr(1, token.size() - 2);
      const bool is_key = json.substr(at).starts_with(':');
      if (std::exchange(expects_key, false)) {
        fields.emplace_back(text, "");
        at = std::min(at + 2, json.size());
      } else if (!fields.empty()) {
        fields.back().second += !is_key && is_user_text ? token : text;
      }
      if (is_key)
        is_user_text = text == "key" || text == "value" || text == "expected" || text == "from";
    } else if (!fields.empty() && !expects_key &&
               (depth > 2 || !std::string_view("{}[]:").contains(c))) {
      fields.back().second += c;
    }
    if ((c == '}' || c == ']') && depth > 0) --depth;
  }
  return fields;
}

void GroupNames::Add(std::string_view label, std::string_view name) {
  if (names_.contains(label)) return;
  const auto earlier = std::count_if(names_.begin(), names_.end(), [&](const auto& one) {
    return std::string_view(one.second).substr(0, one.second.find('#')) == name;
  });
  names_.emplace(label, earlier == 0 ? std::string(name) : Cat(name, "#", earlier + 1));
}

std::string GroupNames::Short(std::string_view label) const {
  const auto known = names_.find(label);
  if (known != names_.end()) return known->second;
  return label == "sys" ? "system group" : std::string(label);
}

std::string GroupNames::Long(std::string_view label) const {
  if (label == "sys") return "the system group";
  return Cat("namespace ", names_.contains(label) ? Short(label) : std::string(label.substr(1)));
}

std::string GroupNames::Substitute(std::string_view text) const {
  std::string out;
  std::size_t copied = 0;
  for (const Mention& mention : MentionsIn(text)) {
    out += text.substr(copied, mention.begin - copied);
    out += Cat(EndsWithNode(out) ? "in " : "", Long(mention.label));
    copied = mention.end;
  }
  return Cat(out, text.substr(copied));
}

std::string GroupNames::SubstituteShort(std::string_view text) const {
  std::string out;
  std::size_t copied = 0;
  for (const Mention& mention : MentionsIn(text)) {
    out += Cat(text.substr(copied, mention.begin - copied), Short(mention.label));
    copied = mention.end;
  }
  return Cat(out, text.substr(copied));
}

std::vector<std::string> GroupNames::MentionedIn(std::string_view text) {
  std::vector<std::string> labels;
  for (Mention& mention : MentionsIn(text)) labels.push_back(std::move(mention.label));
  return labels;
}

}  // namespace quorate::sim
