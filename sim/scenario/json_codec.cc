#include "sim/scenario/json_codec.h"

#include <algorithm>
#include <charconv>

#include "sim/scenario/draw.h"

namespace quorate::sim {

std::string ListWords(WordList words, std::string_view quote, std::string_view last) {
  std::string text;
  for (const std::string_view word : words) {
    if (!text.empty()) text += word == words.back() ? last : ", ";
    if (!word.empty()) text += Cat(quote, word, quote);
  }
  return text;
}

JsonInput JsonInput::Member(std::string_view key) const {
  static const Json kAbsent;
  const Json* const member = json.Find(key);
  return {member != nullptr ? *member : kAbsent, Under(path, key), status};
}

void JsonInput::Fail(std::string_view reason) const { status.Update(Complaint(path, reason)); }

bool JsonInput::Check(bool condition, std::string_view reason) const {
  if (!condition) Fail(reason);
  return condition;
}

void JsonInput::EachItem(absl::FunctionRef<void(const JsonInput&)> read) const {
  Check(json.kind == JsonKind::kArray, "must be a list");
  for (std::size_t i = 0; i < json.items.size() && status.ok(); ++i) read(Item(i));
}

void JsonInput::EachMember(
    absl::FunctionRef<void(const std::string&, const JsonInput&)> read) const {
  Check(json.kind == JsonKind::kObject, "must be an object");
  for (const auto& [key, value] : json.members) {
    if (status.ok()) read(key, {value, Under(path, key), status});
  }
}

std::int64_t JsonInput::Number(Unit unit) const {
  const absl::StatusOr<std::int64_t> value = ParseScalar(unit, json);
  return Check(value.ok(), std::string(value.status().message())) ? *value : 0;
}

std::int64_t JsonInput::NumberOrName(char prefix) const {
  if (json.kind == JsonKind::kNumber) return Number(Unit::kCount);
  std::uint32_t number = 0;
  const char* const end = json.text.data() + json.text.size();
  if (json.text.starts_with(prefix)) {
    const auto parsed = std::from_chars(json.text.data() + 1, end, number);
    if (parsed.ec == std::errc() && parsed.ptr == end) return number;
  }
  Fail(prefix == 'n' ? R"(must be a node, like 3 or "n3")" : R"(must be a client, like 0 or "c0")");
  return 0;
}

std::int64_t JsonInput::Probability() const {
  const std::int64_t parts = Number(Unit::kProbability);
  return Check(parts >= 0 && parts <= kWhole, "must be between 0 and 1") ? parts : 0;
}

std::optional<std::size_t> JsonInput::FindWord(WordList words) const {
  const auto found = std::find(words.begin(), words.end(), json.text);
  if (json.text.empty() || found == words.end()) return std::nullopt;
  return static_cast<std::size_t>(found - words.begin());
}

void MemberReader::Take(const char* key, const KeyPresence& presence,
                        absl::FunctionRef<void(const JsonInput&)> read) {
  for (std::size_t i = 0; i < is_read_.size(); ++i) {
    if (in_.json.members[i].key != key) continue;
    is_read_[i] = true;
    absl::Status error;
    read({in_.json.members[i].value, Under(in_.path, key), error});
    return Note(i, error);
  }
  if (presence.alternative != nullptr && in_.json.Find(presence.alternative) != nullptr) return;
  if (presence.if_missing != nullptr)
    Note(kMaxJsonKeys, Complaint(Under(in_.path, key), presence.if_missing));
}

void MemberReader::Check(bool condition, std::string_view reason) {
  if (!condition) Note(kMaxJsonKeys, Complaint(in_.path, reason));
}

void MemberReader::Finish(std::string_view unknown) {
  if (in_.json.kind != JsonKind::kObject) Note(0, Complaint(in_.path, "must be an object"));
  for (std::size_t i = 0; i < is_read_.size() && !unknown.empty(); ++i) {
    if (!is_read_[i]) Note(i, Complaint(Under(in_.path, in_.json.members[i].key), unknown));
  }
  in_.status.Update(error_);
}

void MemberReader::Note(std::size_t rank, const absl::Status& error) {
  if (error.ok() || (!error_.ok() && rank_ <= rank)) return;
  error_ = error;
  rank_ = rank;
}

std::string JoinJson(std::string_view brackets, const std::vector<std::string>& items,
                     std::optional<AsLines> lines) {
  if (items.empty()) return std::string(brackets);
  const std::string end = lines ? "\n" + std::string(lines->indent, ' ') : "";
  const std::string start = lines ? end + "  " : "";
  const std::string separator = lines ? "," + start : ", ";
  std::string text(1, brackets.front());
  for (std::size_t i = 0; i < items.size(); ++i)
    text.append(i == 0 ? start : separator).append(items[i]);
  return text + end + brackets.back();
}

void MemberWriter::Add(std::string_view key, std::string_view json) {
  members.push_back(Cat("\"", key, "\": ", json));
}

}  // namespace quorate::sim
