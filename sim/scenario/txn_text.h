// sim/scenario/txn_text.h — an encoded transaction as JSON in a script, both ways.
//
// Model: {"if": [compare…], "then": [operation…], "else": [operation…]}. An operation has its name under "op", and its
//   `Fields` (engine/kv/txn.h) under their names. What is empty or has its default value is left out.
//   A history request is {"history": [step…]}, with the `Fields` of engine/history/request.h.
// Errors: a complaint with the path, as in reader.cc.
#pragma once
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "sim/scenario/json_codec.h"
#include "sim/scenario/script.h"

namespace quorate::sim {

std::string WriteTxn(std::string_view encoded);
absl::StatusOr<std::string> ReadTxn(const std::string& path, const Json& json);

// The fields of a watch command, in the same form.
std::string WriteWatch(const ScriptedWatch& watch);
void ReadWatch(const JsonInput& in, ScriptedWatch& watch);

}  // namespace quorate::sim
