#include "sim/history/old_commands.h"

#include "engine/base/check.h"
#include "engine/base/match.h"

namespace quorate::sim {
namespace {

KeyTxn FromBatch(const Batch& batch) {
  KeyTxn txn;
  for (const auto& [key, must_be] : batch.conditions) {
    KeyCompare& compare = txn.compares.emplace_back(KeyCompare{key});
    if (const auto* const value = std::get_if<std::string>(&must_be)) compare.value = *value;
    if (const auto* const version = std::get_if<Version>(&must_be)) compare.version = *version;
  }
  for (const auto& [key, value, expiry_ms] : batch.writes)
    txn.writes.push_back({key, value, expiry_ms});
  return txn;
}

Batch ToBatch(const KeyTxn& txn) {
  Batch batch;
  for (const auto& [key, value, version] : txn.compares) {
    Condition& condition = batch.conditions.emplace_back(Condition{key, {}});
    if (value) condition.must_be = *value;
    if (version) condition.must_be = *version;
  }
  for (const auto& [key, value, expiry_ms] : txn.writes)
    batch.writes.push_back({key, value, expiry_ms});
  return batch;
}

}  // namespace

KeyTxn KeyTxnOf(const Command& command) {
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
      [](const Batch& c) { return FromBatch(c); },
      [](const Transactions& c) { return KeyTxn::Encoded(c.batch); }};
  return std::visit(convert, command);
}

std::optional<KeyTxn> DecodeKeyTxn(std::string_view bytes) {
  const absl::StatusOr<Command> command = DecodeCommand(bytes);
  return command.ok() ? std::optional(KeyTxnOf(*command)) : std::nullopt;
}

Command CommandOf(const KeyTxn& txn) {
  using Form = KeyTxn::Form;
  const auto [key, value, expiry_ms] = txn.has_one_key() ? txn.writes.front() : KeyWrite{};
  switch (txn.form) {
    case Form::kPut:
      return Put{key, *value, expiry_ms};
    case Form::kPutIfAbsent:
      return PutIfAbsent{key, *value, expiry_ms};
    case Form::kCas:
      return CasValue{key, txn.compares.front().value, *value, expiry_ms};
    case Form::kCasVersion:
      return CasVersion{key, *txn.compares.front().version, *value, expiry_ms};
    case Form::kDelete:
      return Delete{key};
    case Form::kIncrement:
      return Increment{key, txn.by};
    case Form::kSetExpiry:
      return SetExpiry{key, expiry_ms};
    case Form::kBatch:
      return ToBatch(txn);
    case Form::kEncoded:
      return Transactions{txn.encoded};
  }
  UNREACHABLE("closed list");
}

Query QueryOf(const Read& read) {
  if (read.form == Read::Form::kGet) return Get{read.key};
  if (read.form == Read::Form::kRange) return Range{read.key, read.to, read.limit};
  return Transactions{read.encoded};
}

}  // namespace quorate::sim
