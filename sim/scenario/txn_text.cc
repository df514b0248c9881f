#include "sim/scenario/txn_text.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <concepts>
#include <list>
#include <set>
#include <type_traits>
#include <vector>

#include "absl/strings/escaping.h"
#include "engine/base/hex.h"
#include "sim/history/connection_request.h"
#include "sim/history/reference_txn.h"
#include "sim/scenario/script_text.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

// In the order of the enumerators. Stored: do not rename.
constexpr std::array<std::string_view, 6> WordsOf(TxnCompare::Test /*test*/) {
  return {"absent", "present", "version", "value", "unchanged", "key_count"};
}
constexpr std::array<std::string_view, 4> WordsOf(TxnCompare::Relation /*relation*/) {
  return {"equal", "not_equal", "less", "greater"};
}
constexpr std::array<std::string_view, 5> WordsOf(Ttl::Kind /*kind*/) {
  return {"none", "keep", "relative", "unix_time", "cluster_time"};
}
constexpr std::array<std::string_view, 6> WordsOf(history::Attribute /*attribute*/) {
  return {"key", "writes", "created", "modified", "value", "lease"};
}
constexpr std::array<std::string_view, 3> WordsOf(history::Order /*order*/) {
  return {"none", "ascending", "descending"};
}

template <class T>
concept NamedByWord = requires(T value) {
  WordsOf(value);
};

// Collects each field as a member of an object.
struct TxnFieldWriter {
  std::vector<std::string> members;

  // JSON strings hold only UTF-8.
  static std::string Text(std::string_view bytes) {
    if (std::ranges::all_of(bytes, [](char c) { return static_cast<unsigned char>(c) < 0x80; }))
      return QuoteJson(bytes);
    return Cat("{\"hex\": \"", absl::BytesToHexString(std::string(bytes)), "\"}");
  }
  static std::string Text(const std::string& bytes) { return Text(std::string_view(bytes)); }
  // A history request is written as a transaction of its own kind.
  static std::string Text(const history::Steps& /*steps*/) { return "[]"; }
  static std::string Text(bool flag) { return flag ? "true" : "false"; }
  static std::string Text(std::integral auto number) { return std::to_string(number); }
  static std::string Text(NamedByWord auto value) {
    return QuoteJson(WordsOf(value)[static_cast<std::size_t>(value)]);
  }
  static std::string Text(const Version& version) {
    return Cat("[", version.era, ", ", version.ord, ", ", version.origin, "]");
  }
  static std::string Text(const Ttl& ttl) { return Cat("[", Text(ttl.kind), ", ", ttl.ms, "]"); }
  void operator()(const char* name, const auto& field, FieldRole /*role*/ = {}) {
    members.push_back(Cat("\"", name, "\": ", Text(field)));
  }
};

std::string JoinedBetween(const char* open, const std::vector<std::string>& items,
                          const char* close) {
  std::string text;
  for (const std::string& item : items) text += Cat(text.empty() ? "" : ", ", item);
  return Cat(open, text, close);
}

template <class Item>
std::string WriteTxnItem(const Item& item) {
  TxnFieldWriter written;
  TxnFieldWriter defaults;
  const Item usual{};
  Item::Fields(item, written);
  Item::Fields(usual, defaults);
  std::vector<std::string> members;
  if constexpr (requires { Item::kName; }) members.push_back(Cat("\"op\": \"", Item::kName, "\""));
  for (std::size_t i = 0; i < written.members.size(); ++i) {
    if (i >= defaults.members.size() || written.members[i] != defaults.members[i])
      members.push_back(written.members[i]);
  }
  return JoinedBetween("{", members, "}");
}

template <class... Kinds>
std::string WriteTxnItem(const std::variant<Kinds...>& op) {
  return std::visit([](const auto& one) { return WriteTxnItem(one); }, op);
}

using DecodedStrings = std::list<std::string>;

// Strings point into the JSON, or into `decoded`.
struct TxnFieldReader {
  const std::string& path;
  const Json& object;
  DecodedStrings& decoded;
  std::set<std::string_view> names = {};
  absl::Status status = {};

  bool Read(const Json& json, std::string_view& bytes) {
    bytes = json.text;
    const Json* const hex = json.members.size() == 1 ? json.Find("hex") : nullptr;
    if (hex == nullptr) return json.kind == JsonKind::kText;
    std::optional<std::string> binary = DecodeHex(hex->text);
    if (!binary || hex->kind != JsonKind::kText) return false;
    bytes = decoded.emplace_back(*std::move(binary));
    return true;
  }
  bool Read(const Json& json, std::string& bytes) {
    std::string_view view;
    const bool is_string = Read(json, view);
    bytes = view;
    return is_string;
  }
  static bool Read(const Json& /*json*/, history::Steps& /*steps*/) { return false; }
  static bool Read(const Json& json, bool& flag) {
    flag = json.flag;
    return json.kind == JsonKind::kBool;
  }
  static bool Read(const Json& json, std::integral auto& number) {
    const char* const end = json.text.data() + json.text.size();
    const std::from_chars_result parsed = std::from_chars(json.text.data(), end, number);
    return json.kind == JsonKind::kNumber && parsed.ec == std::errc() && parsed.ptr == end;
  }
  template <NamedByWord Enum>
  static bool Read(const Json& json, Enum& value) {
    const auto words = WordsOf(value);
    const auto place = std::find(words.begin(), words.end(), json.text) - words.begin();
    if (place == std::ssize(words)) return false;
    value = static_cast<Enum>(place);
    return true;
  }
  static bool Read(const Json& json, Version& version) {
    return json.items.size() == 3 && Read(json.items[0], version.era) &&
           Read(json.items[1], version.ord) && Read(json.items[2], version.origin);
  }
  static bool Read(const Json& json, Ttl& ttl) {
    return json.items.size() == 2 && Read(json.items[0], ttl.kind) && Read(json.items[1], ttl.ms);
  }
  void operator()(const char* name, auto& field, FieldRole /*role*/ = {}) {
    names.insert(name);
    const Json* const json = object.Find(name);
    if (json != nullptr && !Read(*json, field))
      status.Update(
          Complaint(Under(path, name), Cat("must have the form of ", TxnFieldWriter::Text(field))));
  }
};

template <class Item>
absl::Status ReadTxnItem(const std::string& path, const Json& json, Item& item,
                         DecodedStrings& decoded) {
  if (json.kind != JsonKind::kObject) return Complaint(path, "must be an object");
  TxnFieldReader reader{path, json, decoded};
  if constexpr (requires { Item::kName; }) reader.names.insert("op");
  Item::Fields(item, reader);
  for (const JsonMember& member : json.members) {
    if (!reader.names.contains(member.key))
      return Complaint(Under(path, member.key), "unknown key");
  }
  return reader.status;
}

// `Op` is TxnOp or history::Step.
template <std::size_t kIndex = 0, class Op>
absl::Status ReadTxnOperation(const std::string& path, const Json& json, Op& op,
                              DecodedStrings& decoded) {
  if constexpr (kIndex == std::variant_size_v<Op>) {
    return Complaint(Under(path, "op"), "must name an operation of a transaction");
  } else {
    const Json* const name = json.Find("op");
    if (name == nullptr || name->text != std::variant_alternative_t<kIndex, Op>::kName)
      return ReadTxnOperation<kIndex + 1>(path, json, op, decoded);
    return ReadTxnItem(path, json, op.template emplace<kIndex>(), decoded);
  }
}

absl::StatusOr<std::string> ReadHistoryRequest(const std::string& path, const Json& list) {
  history::Steps steps;
  DecodedStrings decoded;
  for (std::size_t i = 0; i < list.items.size(); ++i) {
    history::Step& step = steps.emplace_back();
    const absl::Status status = ReadTxnOperation(Under(path, i), list.items[i], step, decoded);
    if (!status.ok()) return status;
    if (std::holds_alternative<history::Import>(step) || std::holds_alternative<history::Age>(step))
      return Complaint(Under(path, i), "is not a step that simulated clients send");
  }
  std::string txn = EncodedTxn({HistoryOpOf(steps)});
  if (!HistoryStepsOf(DecodedTxn(txn))) return Complaint(path, "must be the steps of one request");
  return txn;
}

}  // namespace

std::string WriteTxn(std::string_view encoded) {
  std::vector<std::string> members;
  const auto add = [&members](const char* name, const auto& list) {
    std::vector<std::string> items;
    items.reserve(list.size());
    for (const auto& item : list) items.push_back(WriteTxnItem(item));
    if (!items.empty()) members.push_back(Cat("\"", name, "\": ", JoinedBetween("[", items, "]")));
  };
  const Txn txn = DecodedTxn(encoded);
  if (const auto steps = HistoryStepsOf(txn);
      steps && EncodedTxn({HistoryOpOf(*steps)}) == encoded) {
    add("history", *steps);
    return JoinedBetween("{", members, "}");
  }
  add("if", txn.compares);
  add("then", txn.then);
  add("else", txn.otherwise);
  return JoinedBetween("{", members, "}");
}

absl::StatusOr<std::string> ReadTxn(const std::string& path, const Json& json) {
  if (json.kind != JsonKind::kObject) return Complaint(path, "must be an object");
  if (const Json* const steps = json.Find("history"); steps != nullptr && json.members.size() == 1)
    return ReadHistoryRequest(Under(path, "history"), *steps);
  Txn txn;
  DecodedStrings decoded;
  for (const auto& [key, list] : json.members) {
    const std::string at = Under(path, key);
    if (key != "if" && key != "then" && key != "else") return Complaint(at, "unknown key");
    if (list.kind != JsonKind::kArray) return Complaint(at, "must be a list");
    for (std::size_t i = 0; i < list.items.size(); ++i) {
      const absl::Status status =
          key == "if"
              ? ReadTxnItem(Under(at, i), list.items[i], txn.compares.emplace_back(), decoded)
              : ReadTxnOperation(
                    Under(at, i), list.items[i],
                    key == "then" ? txn.then.emplace_back() : txn.otherwise.emplace_back(),
                    decoded);
      if (!status.ok()) return status;
    }
  }
  return EncodeTxn(txn);
}

std::string WriteWatch(const ScriptedWatch& watch) { return WriteTxnItem(watch); }

absl::Status ReadWatch(const std::string& path, const Json& json, ScriptedWatch& watch) {
  DecodedStrings decoded;
  return ReadTxnItem(path, json, watch, decoded);
}

}  // namespace quorate::sim
