#include "sim/history/call.h"

#include <algorithm>

namespace quorate::sim {

bool KeyTxn::HasPuts() const {
  return std::ranges::any_of(writes, [](const KeyWrite& write) { return write.value.has_value(); });
}

bool KeyTxn::SetsExpiry() const {
  return std::ranges::any_of(writes, [](const KeyWrite& write) { return write.expiry_ms != 0; });
}

std::vector<std::string> KeyTxn::Keys() const {
  std::vector<std::string> keys;
  keys.reserve(compares.size() + writes.size());
  for (const KeyCompare& compare : compares) keys.push_back(compare.key);
  for (const KeyWrite& write : writes) keys.push_back(write.key);
  return keys;
}

bool HasTransactions(const Call& call) {
  if (const Read* const read = std::get_if<Read>(&call)) return read->form == Read::Form::kEncoded;
  const KeyTxn* const txn = std::get_if<KeyTxn>(&call);
  return txn != nullptr && txn->form == KeyTxn::Form::kEncoded;
}

}  // namespace quorate::sim
