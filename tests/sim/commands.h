// tests/sim/commands.h — the commands of release 0.1.0, as a short way to write the calls of a history.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "engine/base/match.h"
#include "sim/history/old_commands.h"

namespace quorate::sim {

struct Put {
  std::string key;
  std::string value;
  std::uint64_t expiry_ms = 0;
};
struct PutIfAbsent {
  std::string key;
  std::string value;
  std::uint64_t expiry_ms = 0;
};
struct Delete {
  std::string key;
};
struct CasValue {
  std::string key;
  std::optional<std::string> expected;
  std::string value;
  std::uint64_t expiry_ms = 0;
};
struct CasVersion {
  std::string key;
  Version expected;
  std::string value;
  std::uint64_t expiry_ms = 0;
};
struct Increment {
  std::string key;
  std::int64_t by = 0;
};
struct SetExpiry {
  std::string key;
  std::uint64_t expiry_ms = 0;
};
struct Condition {
  std::string key;
  std::variant<std::monostate /* absent */, Version, std::string /* value */> must_be;
};
struct Batch {
  std::vector<Condition> conditions;
  std::vector<KeyWrite> writes;
};
struct Transactions {
  std::string batch;
};
using Command = std::variant<Put, PutIfAbsent, Delete, CasValue, CasVersion, Increment, Batch,
                             SetExpiry, Transactions>;

inline KeyTxn KeyTxnOf(const Command& command) {
  using Form = KeyTxn::Form;
  const auto put = [](const auto& c) { return KeyWrite{c.key, c.value, c.expiry_ms}; };
  const Match convert{
      [&](const Put& c) { return KeyTxn::OnKey(Form::kPut, put(c)); },
      [&](const PutIfAbsent& c) { return KeyTxn::OnKey(Form::kPutIfAbsent, put(c)); },
      [&](const CasValue& c) { return KeyTxn::OnKey(Form::kCas, put(c), c.expected); },
      [&](const CasVersion& c) { return KeyTxn::OnKey(Form::kCasVersion, put(c), {}, c.expected); },
      [](const Delete& c) { return KeyTxn::OnKey(Form::kDelete, {c.key}); },
      [](const Increment& c) {
        return KeyTxn{Form::kIncrement, {}, {{c.key}}, c.by};
      },
      [](const SetExpiry& c) {
        return KeyTxn::OnKey(Form::kSetExpiry, {c.key, {}, c.expiry_ms});
      },
      [](const Batch& c) {
        KeyTxn txn{.writes = c.writes};
        for (const auto& [key, must_be] : c.conditions) {
          KeyCompare& compare = txn.compares.emplace_back(KeyCompare{key});
          if (const auto* const value = std::get_if<std::string>(&must_be)) compare.value = *value;
          if (const auto* const version = std::get_if<Version>(&must_be))
            compare.version = *version;
        }
        return txn;
      },
      [](const Transactions& c) { return KeyTxn::Encoded(c.batch); }};
  return std::visit(convert, command);
}

inline std::string EncodeCommand(const Command& command) { return EncodeKeyTxn(KeyTxnOf(command)); }

}  // namespace quorate::sim
