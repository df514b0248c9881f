#include "tools/cli/args.h"

#include <algorithm>
#include <charconv>

namespace quorate::cli {

std::int64_t ToNumber(const std::string& text, const std::string& what) {
  std::int64_t number = 0;
  const auto parsed = std::from_chars(text.data(), text.data() + text.size(), number);
  if (parsed.ec != std::errc() || parsed.ptr != text.data() + text.size() || number < 0)
    throw Usage(what + ": \"" + text + "\" is not a non-negative integer");
  return number;
}

Args::Args(const std::vector<std::string>& words) {
  bool may_be_flag = true;
  for (const std::string& word : words) {
    if (may_be_flag && word == "--") {
      may_be_flag = false;
    } else {
      words_.push_back({word, may_be_flag});
    }
  }
}

std::vector<Args::Given>::iterator Args::Find(const std::string& flag) {
  return std::find_if(words_.begin(), words_.end(), [&flag](const Given& word) {
    return word.may_be_flag && (word.text == flag || word.text.starts_with(flag + "="));
  });
}

std::string Args::Value(const std::string& flag, const std::string& otherwise) {
  const auto at = Find(flag);
  if (at == words_.end()) return otherwise;
  if (at->text != flag) {
    std::string value = at->text.substr(flag.size() + 1);
    words_.erase(at);
    return value;
  }
  if (at + 1 == words_.end() || !at[1].may_be_flag) throw Usage(flag + ": expected a value");
  std::string value = at[1].text;
  words_.erase(at, at + 2);
  return value;
}

std::int64_t Args::Number(const std::string& flag, std::int64_t otherwise) {
  return ToNumber(Value(flag, std::to_string(otherwise)), flag);
}

bool Args::Has(const std::string& flag) {
  const auto at = Find(flag);
  if (at == words_.end()) return false;
  if (at->text != flag) throw Usage(flag + " does not accept a value");
  words_.erase(at);
  return true;
}

std::string Args::Word(const std::string& what) {
  if (!words_.empty() && words_[0].IsFlag()) {
    throw Usage("expected " + what + ", but \"" + words_[0].text +
                "\" is not a known option; to pass it as an argument, put it after --");
  }
  return Text(what);
}

std::string Args::WordOr(const std::string& otherwise) {
  return words_.empty() || words_[0].IsFlag() ? otherwise : Text("");
}

std::string Args::Text(const std::string& what) {
  if (words_.empty()) throw Usage("expected " + what);
  std::string word = std::move(words_[0].text);
  words_.erase(words_.begin());
  return word;
}

void Args::End() const {
  if (!words_.empty()) throw Usage("unexpected argument \"" + words_[0].text + "\"");
}

}  // namespace quorate::cli
