#include "sim/history/reference_fields.h"

#include "engine/base/bytes.h"

namespace quorate::sim {
namespace {

std::string StartOfCollection(bool is_set) {
  return std::string("\xffquorate.typed\xc0\xfe") + (is_set ? "s\1" : "h\1");
}

}  // namespace

std::optional<ModelCollection> ModelCollection::Of(std::string_view value) {
  for (const bool is_set : {false, true}) {
    const std::string start = StartOfCollection(is_set);
    if (!value.starts_with(start)) continue;
    const std::vector<std::string> strings = SplitStrings(value.substr(start.size()));
    const std::size_t step = is_set ? 1 : 2;
    ModelCollection collection{is_set};
    for (std::size_t i = 0; i + step <= strings.size(); i += step)
      collection.fields.emplace_back(strings[i], is_set ? "" : strings[i + 1]);
    if (!collection.fields.empty() && collection.Encoded() == value) return collection;
  }
  return std::nullopt;
}

std::string ModelCollection::Encoded() const {
  std::string value = StartOfCollection(is_set);
  for (const auto& [name, of_name] : fields)
    value += is_set ? JoinStrings({name}) : JoinStrings({name, of_name});
  return value;
}

std::string* ModelCollection::Find(const std::string& name) {
  for (auto& field : fields) {
    if (field.first == name) return &field.second;
  }
  return nullptr;
}

std::vector<std::string> SplitStrings(std::string_view bytes) {
  std::vector<std::string> strings;
  for (Decoder in(bytes); in.left() > 0;) {
    const std::string_view next = in.Bytes();
    if (!in.ok()) break;
    strings.emplace_back(next);
  }
  return strings;
}

std::string JoinStrings(const std::vector<std::string>& strings) {
  std::string bytes;
  for (const std::string& one : strings) Encoder(bytes).Bytes(one);
  return bytes;
}

}  // namespace quorate::sim
