#include "sim/scenario/txn_text.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <concepts>
#include <list>
#include <type_traits>
#include <vector>

#include "absl/strings/escaping.h"
#include "engine/base/hex.h"
#include "sim/history/connection_request.h"
#include "sim/history/reference_txn.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

// In the order of the enumerators. Stored: do not rename.
constexpr std::array<const char*, 6> WordsOf(TxnCompare::Test /*test*/) {
  return {"absent", "present", "version", "value", "unchanged", "key_count"};
}
constexpr std::array<const char*, 4> WordsOf(TxnCompare::Relation /*relation*/) {
  return {"equal", "not_equal", "less", "greater"};
}
constexpr std::array<const char*, 5> WordsOf(Ttl::Kind /*kind*/) {
  return {"none", "keep", "relative", "unix_time", "cluster_time"};
}
constexpr std::array<const char*, 6> WordsOf(history::Attribute /*attribute*/) {
  return {"key", "writes", "created", "modified", "value", "lease"};
}
constexpr std::array<const char*, 3> WordsOf(history::Order /*order*/) {
  return {"none", "ascending", "descending"};
}

// The engine's `Fields` give no formats. So numbers have the range of their type, and an error shows an example.
class TxnCodec : public JsonCodec<TxnCodec> {
 public:
  template <class T>
  std::string Print(const T& value) {
    if constexpr (kIsA<T, std::variant>) {
      return std::visit([this](const auto& one) { return this->Print(one); }, value);
    } else if constexpr (requires { value.size(); }) {
      return JoinJson("[]", PrintEach(value));
    } else {
      MemberWriter written;
      if constexpr (requires { T::kName; }) written.Add("op", QuoteJson(T::kName));
      const std::vector<std::string> defaults = MembersOf(T{});
      for (std::string& member : MembersOf(value)) {
        if (std::ranges::count(defaults, member) == 0) written.members.push_back(std::move(member));
      }
      return written.Text();
    }
  }

  template <class T>
  void Parse(const JsonInput& in, T& value) {
    if constexpr (requires { value.size(); }) {
      in.EachItem([&](const JsonInput& item) { Parse(item, value.emplace_back()); });
    } else {
      MemberReader members(in);
      if constexpr (requires { T::kName; }) members.Skip("op");
      AllFields(value, FieldParser{*this, members});
      members.Finish();
    }
  }
  template <class... Kinds>
  void Parse(const JsonInput& in, std::variant<Kinds...>& op) {
    const JsonInput name = in.Member("op");
    name.Check(((name.json.text == Kinds::kName && (op = Kinds{}, true)) || ...),
               "must name an operation of a transaction");
    std::visit([&](auto& one) { this->Parse(in, one); }, op);
  }

  static void Fields(MaybeConst<Txn> auto& self, auto& field) {
    field("if", self.compares, kOptional);
    field("then", self.then, kOptional);
    field("else", self.otherwise, kOptional);
  }

 private:
  // The engine has `needs_string` in the operation's tag.
  static void AllFields(auto& item, auto field) {
    item.Fields(item, field);
    if constexpr (requires { item.needs_string; }) field("needs_string", item.needs_string);
  }
  static std::vector<std::string> MembersOf(const auto& item) {
    MemberWriter out;
    AllFields(item, [&out](const char* key, const auto& value, FieldRole = {}) {
      out.Add(key, Text(value));
    });
    return out.members;
  }
  struct FieldParser {
    TxnCodec& codec;
    MemberReader& members;
    void operator()(const char* key, auto& value, FieldRole = {}) {
      members.Take(key, kOptional, [&](const JsonInput& in) {
        if (!codec.Read(in, value)) in.Fail("must have the form of " + Text(value));
      });
    }
  };

  template <class T>
  static std::string Text(const T& value) {
    if constexpr (std::same_as<T, bool>) {
      return value ? "true" : "false";
    } else if constexpr (std::integral<T>) {
      return std::to_string(value);
    } else if constexpr (std::is_enum_v<T>) {
      return QuoteJson(WordsOf(value)[static_cast<std::size_t>(value)]);
    } else if (std::ranges::all_of(value, [](unsigned char c) { return c < 0x80; })) {
      return QuoteJson(value);
    } else {  // JSON strings hold only UTF-8
      return Cat("{\"hex\": \"", absl::BytesToHexString(std::string(value)), "\"}");
    }
  }
  static std::string Text(const Version& version) {
    return Cat("[", version.era, ", ", version.ord, ", ", version.origin, "]");
  }
  static std::string Text(const Ttl& ttl) { return Cat("[", Text(ttl.kind), ", ", ttl.ms, "]"); }
  // A history request is written as a transaction of its own kind.
  static std::string Text(const history::Steps& /*steps*/) { return "[]"; }

  template <class T>
  bool Read(const JsonInput& in, T& value) {
    const Json& json = in.json;
    if constexpr (std::same_as<T, bool>) {
      value = json.flag;
      return json.kind == JsonKind::kBool;
    } else if constexpr (std::integral<T>) {
      const char* const end = json.text.data() + json.text.size();
      const std::from_chars_result parsed = std::from_chars(json.text.data(), end, value);
      return json.kind == JsonKind::kNumber && parsed.ec == std::errc() && parsed.ptr == end;
    } else if constexpr (std::is_enum_v<T>) {
      const std::optional<std::size_t> word = in.FindWord(WordsOf(value));
      if (word) value = static_cast<T>(*word);
      return word.has_value();
    } else {
      value = json.text;
      const Json* const hex = json.members.size() == 1 ? json.Find("hex") : nullptr;
      if (hex == nullptr) return json.kind == JsonKind::kText;
      std::optional<std::string> binary = DecodeHex(hex->text);
      if (!binary || hex->kind != JsonKind::kText) return false;
      value = decoded_.emplace_back(*std::move(binary));
      return true;
    }
  }
  bool Read(const JsonInput& in, Version& version) {
    return in.json.items.size() == 3 && Read(in.Item(0), version.era) &&
           Read(in.Item(1), version.ord) && Read(in.Item(2), version.origin);
  }
  bool Read(const JsonInput& in, Ttl& ttl) {
    return in.json.items.size() == 2 && Read(in.Item(0), ttl.kind) && Read(in.Item(1), ttl.ms);
  }
  bool Read(const JsonInput& /*in*/, history::Steps& /*steps*/) { return false; }

  std::list<std::string> decoded_;  // parsed views point here, or into the JSON
};

absl::StatusOr<std::string> ReadHistoryRequest(const JsonInput& in) {
  history::Steps steps;
  TxnCodec codec;
  for (std::size_t i = 0; i < in.json.items.size(); ++i) {
    history::Step& step = steps.emplace_back();
    codec.Parse(in.Item(i), step);
    if (std::holds_alternative<history::Import>(step) || std::holds_alternative<history::Age>(step))
      in.Item(i).Fail("is not a step that simulated clients send");
    if (!in.status.ok()) return in.status;
  }
  std::string txn = EncodedTxn({HistoryOpOf(steps)});
  if (HistoryStepsOf(DecodedTxn(txn))) return txn;
  return Complaint(in.path, "must be the steps of one request");
}

}  // namespace

std::string WriteTxn(std::string_view encoded) {
  const Txn txn = DecodedTxn(encoded);
  const auto steps = HistoryStepsOf(txn);
  if (steps && EncodedTxn({HistoryOpOf(*steps)}) == encoded)
    return Cat("{\"history\": ", TxnCodec().Print(*steps), "}");
  return TxnCodec().JsonCodec::Print(txn);
}

absl::StatusOr<std::string> ReadTxn(const std::string& path, const Json& json) {
  absl::Status status;
  const JsonInput in{json, path, status};
  if (in.Has("history") && json.members.size() == 1)
    return ReadHistoryRequest(in.Member("history"));
  Txn txn;
  TxnCodec codec;
  codec.JsonCodec::Parse(in, txn);
  if (!status.ok()) return status;
  return EncodeTxn(txn);
}

std::string WriteWatch(const ScriptedWatch& watch) { return TxnCodec().Print(watch); }
void ReadWatch(const JsonInput& in, ScriptedWatch& watch) { TxnCodec().Parse(in, watch); }

}  // namespace quorate::sim
