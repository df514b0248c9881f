// Which keys operations are about, and a run without some of them.
#include <algorithm>
#include <set>
#include <string_view>
#include <utility>

#include "sim/history/reference_txn.h"
#include "sim/shrink/edits.h"

namespace quorate::sim {
namespace {

// Each key that an operation names by itself. A range names none.
template <class Visit>
void EachKey(const ScriptedOperation& operation, const Visit& visit) {
  if (const KeyTxn* txn = std::get_if<KeyTxn>(&operation.what)) {
    for (const std::string& key : txn->Keys()) visit(key);
  }
  if (const auto* const request = std::get_if<ConnectionRequest>(&operation.what)) {
    for (const std::string& key : ShapeOf(DecodedTxn(request->txn)).keys) visit(key);
  }
  if (const Read* read = std::get_if<Read>(&operation.what)) {
    if (read->form == Read::Form::kGet) visit(read->key);
  }
}

// Of a batch goes only what is about the key. False: nothing is left.
bool Keeps(ScriptedOperation& operation, const std::set<std::string>& gone) {
  if (KeyTxn* const txn = std::get_if<KeyTxn>(&operation.what)) {
    const auto is_gone = [&](const auto& item) { return gone.contains(item.key); };
    std::erase_if(txn->compares, is_gone);
    return std::erase_if(txn->writes, is_gone) == 0 || !txn->writes.empty();
  }
  bool keeps = true;
  EachKey(operation, [&](const std::string& key) { keeps = keeps && !gone.contains(key); });
  return keeps;
}

}  // namespace

std::vector<std::string> KeysOf(const RunConfig& config) {
  std::set<std::string> keys;
  for (const ScriptedOperation& operation : config.script->operations)
    EachKey(operation, [&](const std::string& key) { keys.insert(key); });
  for (const ScheduleEntry& entry : config.schedule) {
    if (const OperationAction* it = std::get_if<OperationAction>(&entry.action))
      keys.insert(it->key);
  }
  return {keys.begin(), keys.end()};
}

RunConfig WithoutKeys(RunConfig config, std::size_t first, std::size_t count) {
  const std::vector<std::string> keys = KeysOf(config);
  std::set<std::string> gone;
  for (std::size_t i = first; i < std::min(first + count, keys.size()); ++i) gone.insert(keys[i]);
  std::erase_if(config.script->operations,
                [&](ScriptedOperation& operation) { return !Keeps(operation, gone); });
  std::erase_if(config.schedule, [&](const ScheduleEntry& entry) {
    const OperationAction* it = std::get_if<OperationAction>(&entry.action);
    return it != nullptr && gone.contains(it->key);
  });
  return config;
}

}  // namespace quorate::sim
