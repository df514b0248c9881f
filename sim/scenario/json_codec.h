// sim/scenario/json_codec.h — reads and writes records by their `Fields` (record_fields.h).
//
// Model: `JsonCodec` handles flags, strings, numbers, enums, optionals, lists and records. Each part of a file has a
//   dialect that derives from it, and overloads `Parse`, `Print` and `Fields` for its own types and formats.
// Errors: the first one is kept, with its JSON path, so a reader need not stop at it. Within an object, the first is that
//   of the earliest wrong or unknown key in the file; missing keys and rules across fields follow.
#pragma once
#include <array>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/strings/str_cat.h"
#include "engine/mode/mode.h"
#include "engine/raft/configuration.h"
#include "sim/scenario/record_fields.h"
#include "sim/scenario/text.h"

namespace quorate::sim {

constexpr auto JsonWords(Mode) { return std::array{"", "strong", "eventual"}; }
constexpr auto JsonWords(Transition) {
  return std::array{"", "auto", "joint_explicit", "joint_implicit"};
}
using WordList = std::span<const char* const>;
// "a, b or c", where `last` is " or ".
std::string ListWords(WordList words, std::string_view quote, std::string_view last);

// A value that is being read.
struct JsonInput {
  const Json& json;
  std::string path;
  absl::Status& status;

  bool Has(std::string_view key) const { return json.Find(key) != nullptr; }
  // Its value is null if there is no such member.
  JsonInput Member(std::string_view key) const;
  JsonInput Item(std::size_t index) const {
    return {json.items[index], Under(path, index), status};
  }
  void Fail(std::string_view reason) const;
  // Returns `condition`.
  bool Check(bool condition, std::string_view reason) const;
  template <class T>
  void Assign(T& value, absl::StatusOr<T> result) const {
    status.Update(result.status());
    if (result.ok()) value = *std::move(result);
  }
  // Requires a list. Stops after an error.
  void EachItem(absl::FunctionRef<void(const JsonInput&)> read) const;
  // Likewise for an object.
  void EachMember(absl::FunctionRef<void(const std::string& key, const JsonInput&)> read) const;
  // These return false or 0 after an error.
  bool Flag() const {
    return Check(json.kind == JsonKind::kBool, "must be true or false") && json.flag;
  }
  std::int64_t Number(Unit unit) const;
  // A count, or the name that the output has for it: 3 or "n3".
  std::int64_t NumberOrName(char prefix) const;
  std::int64_t Probability() const;
  // The position of the value in `words`.
  std::optional<std::size_t> FindWord(WordList words) const;
};

// Reads the members of one object in any order, and chooses the error to report.
class MemberReader {
 public:
  explicit MemberReader(const JsonInput& in) : in_(in), is_read_(in.json.members.size()) {}

  void Take(const char* key, const KeyPresence& presence,
            absl::FunctionRef<void(const JsonInput&)> read);
  void Skip(const char* key) {
    Take(key, kOptional, [](const JsonInput&) {});
  }
  // A rule about the whole object.
  void Check(bool condition, std::string_view reason);
  // The other keys depend on those read so far, so an error in these outranks all others.
  void EndLeadingKeys() { rank_ = 0; }
  // Reports the error. `unknown` is that of a key that was not read; if it is empty, such keys are ignored.
  void Finish(std::string_view unknown = "unknown key");

 private:
  void Note(std::size_t rank, const absl::Status& error);

  const JsonInput& in_;
  std::vector<bool> is_read_;
  absl::Status error_;
  std::size_t rank_ = 0;  // of `error_`; the lowest is reported
};

struct AsHex {};  // 64 bits as sixteen digits
// The format of a list or object with one item on each line. `indent` is that of the closing bracket.
struct AsLines {
  std::size_t indent;
};
// `brackets` is "[]" or "{}".
std::string JoinJson(std::string_view brackets, const std::vector<std::string>& items,
                     std::optional<AsLines> lines = {});

struct MemberWriter {
  std::vector<std::string> members = {};

  void Add(std::string_view key, std::string_view json);
  void EndLeadingKeys() {}
  std::string Text(std::optional<AsLines> lines = {}) const {
    return JoinJson("{}", members, lines);
  }
};

// A dialect with enums has `ExpectedWords(WordList)`, which returns the error for any other word.
template <class Dialect>
class JsonCodec {
 public:
  // What `Fields` gets as `field`.
  struct FieldReader : MemberReader {
    Dialect& dialect;
    void operator()(const char* key, auto& value, const KeyPresence& presence,
                    const auto&... format) {
      Take(key, presence, [&](const JsonInput& in) { dialect.Parse(in, value, format...); });
    }
  };
  struct FieldWriter : MemberWriter {
    Dialect& dialect;
    void operator()(const char* key, const auto& value, const KeyPresence& presence,
                    const auto&... format) {
      if (presence.written == KeyPresence::Written::kNever) return;
      if (presence.written == KeyPresence::Written::kAlways || IsSet(value))
        Add(key, dialect.Print(value, format...));
    }
  };
  FieldReader ReaderOf(const JsonInput& in) { return {MemberReader(in), derived()}; }
  FieldWriter NewWriter() { return {{}, derived()}; }

  static std::string OutOfRange(std::int64_t /*value*/, const NumberFormat& /*format*/) {
    return "out of range";
  }

  template <class T>
  void Parse(const JsonInput& in, T& value, const auto&... format) {
    if constexpr (std::same_as<T, bool>) {
      value = in.Flag();
    } else if constexpr (std::same_as<T, std::string>) {
      if (in.Check(in.json.kind == JsonKind::kText, "must be a string")) value = in.json.text;
    } else if constexpr (std::integral<T>) {
      value = static_cast<T>(ParseNumber(in, format...));
    } else if constexpr (std::is_enum_v<T>) {
      const std::optional<std::size_t> word = in.FindWord(JsonWords(value));
      if (!word) return in.Fail(Dialect::ExpectedWords(JsonWords(value)));
      value = static_cast<T>(*word);
    } else if constexpr (kIsA<T, std::optional>) {
      derived().Parse(in, value.emplace(), format...);
    } else if constexpr (kIsA<T, std::vector>) {
      in.EachItem(
          [&](const JsonInput& item) { derived().Parse(item, value.emplace_back(), format...); });
    } else {
      FieldReader field = ReaderOf(in);
      VisitFields(value, field);
      field.Finish();
      Validate(in, value);
    }
  }

  template <class T>
  std::string Print(const T& value, const auto&... format) {
    if constexpr (std::same_as<T, bool>) {
      return value ? "true" : "false";
    } else if constexpr (std::same_as<T, std::string>) {
      return QuoteJson(value);
    } else if constexpr (std::integral<T>) {
      return PrintNumber(value, format...);
    } else if constexpr (std::is_enum_v<T>) {
      return QuoteJson(JsonWords(value).at(static_cast<std::size_t>(value)));
    } else if constexpr (kIsA<T, std::optional>) {
      return value ? derived().Print(*value, format...) : "null";
    } else if constexpr (kIsA<T, std::vector>) {
      return JoinJson("[]", PrintEach(value, format...));
    } else {
      FieldWriter field = NewWriter();
      VisitFields(value, field);
      return field.Text(format...);
    }
  }

  template <class T>
  void Parse(const JsonInput& in, std::vector<T>& list, const AsLines&) {
    Parse(in, list);
  }
  template <class T>
  std::string Print(const std::vector<T>& list, const AsLines& lines) {
    return JoinJson("[]", PrintEach(list), lines);
  }

  std::vector<std::string> PrintEach(const auto& list, const auto&... format) {
    std::vector<std::string> items;
    items.reserve(list.size());
    for (const auto& item : list) items.push_back(derived().Print(item, format...));
    return items;
  }

  // Returns 0 after an error.
  static std::int64_t ParseNumber(const JsonInput& in, const NumberFormat& format) {
    const std::int64_t value =
        format.prefix != 0 ? in.NumberOrName(format.prefix) : in.Number(format.unit);
    if (value >= format.low && value <= format.high) return value;
    in.Fail(Dialect::OutOfRange(value, format));
    return 0;
  }
  static std::uint64_t ParseNumber(const JsonInput& in, AsHex) {
    const std::string& text = in.json.text;
    const bool is_hex = in.json.kind == JsonKind::kText && text.size() == 16 &&
                        text.find_first_not_of("0123456789abcdef") == std::string::npos;
    return in.Check(is_hex, "must be sixteen hexadecimal digits") ? std::stoull(text, nullptr, 16)
                                                                  : 0;
  }

  static void Validate(const JsonInput& in, const auto& record) {
    const auto check = [&in](bool condition, const char* key, const char* reason) {
      in.Member(key).Check(condition, reason);
    };
    if constexpr (requires { record.Validate(check); }) record.Validate(check);
  }

 private:
  Dialect& derived() { return static_cast<Dialect&>(*this); }

  void VisitFields(auto& record, auto& field) {
    if constexpr (requires { record.Fields(record, field); }) {
      record.Fields(record, field);
    } else {
      derived().Fields(record, field);
    }
  }

  static std::string PrintNumber(auto bits, AsHex) {
    return QuoteJson(absl::StrCat(absl::Hex(bits, absl::kZeroPad16)));
  }
  static std::string PrintNumber(auto value, const NumberFormat& format) {
    if (format.unit == Unit::kCount) return std::to_string(value);
    return Render(format.unit, static_cast<std::int64_t>(value));
  }

  template <class T>
  static bool IsSet(const T& value) {
    if constexpr (kIsA<T, std::optional>) return value.has_value();
    if constexpr (requires { value.empty(); }) return !value.empty();
    if constexpr (std::is_scalar_v<T> || kIsA<T, Strong>) return value != T();
    return true;
  }
};

}  // namespace quorate::sim
