#include "sim/history/old_commands.h"

#include <algorithm>
#include <array>

#include "engine/kv/txn.h"

namespace quorate::sim {
namespace {

using Form = KeyTxn::Form;

// In the order of their tags, from 1.
constexpr std::array kForms = {Form::kPut,   Form::kPutIfAbsent, Form::kDelete,
                               Form::kCas,   Form::kCasVersion,  Form::kIncrement,
                               Form::kBatch, Form::kSetExpiry,   Form::kEncoded};
enum class Expects : std::uint8_t { kAbsent, kVersion, kValue };

void PutOptional(const std::optional<std::string>& value, Encoder& out) {
  out.U8(value ? 1 : 0);
  if (value) out.Bytes(*value);
}

std::optional<std::string> GetOptional(Decoder& in) {
  const std::uint8_t is_set = in.U8();
  if (is_set > 1) in.Fail();
  return is_set == 0 ? std::nullopt : std::optional<std::string>(in.Bytes());
}

void PutBatch(const KeyTxn& txn, Encoder& out) {
  out.Varint(txn.compares.size());
  for (const auto& [key, value, version] : txn.compares) {
    out.Bytes(key);
    const Expects unversioned = value ? Expects::kValue : Expects::kAbsent;
    out.U8(std::to_underlying(version ? Expects::kVersion : unversioned));
    if (version) EncodeVersion(*version, out);
    if (value) out.Bytes(*value);
  }
  out.Varint(txn.writes.size());
  for (const auto& [key, value, expiry_ms] : txn.writes) {
    out.Bytes(key);
    PutOptional(value, out);
    if (value) out.Varint(expiry_ms);
  }
}

KeyTxn GetBatch(Decoder& in) {
  KeyTxn txn;
  txn.compares.resize(in.CountOf(2));
  for (auto& [key, value, version] : txn.compares) {
    key = in.Bytes();
    const Expects expects{in.U8()};
    if (expects == Expects::kVersion) version = DecodeVersion(in);
    if (expects == Expects::kValue) value = in.Bytes();
    if (expects > Expects::kValue) in.Fail();
  }
  txn.writes.resize(in.CountOf(2));
  for (auto& [key, value, expiry_ms] : txn.writes) {
    key = in.Bytes();
    value = GetOptional(in);
    if (value) expiry_ms = in.Varint();
  }
  return txn;
}

KeyTxn GetKeyCommand(Form form, Decoder& in) {
  KeyTxn txn = KeyTxn::OnKey(form, {std::string(in.Bytes())});
  if (form == Form::kCas) txn.compares.front().value = GetOptional(in);
  if (form == Form::kCasVersion) txn.compares.front().version = DecodeVersion(in);
  if (txn.is_put()) txn.writes.front().value = in.Bytes();
  if (txn.is_put() || form == Form::kSetExpiry) txn.writes.front().expiry_ms = in.Varint();
  if (form == Form::kIncrement) txn.by = static_cast<std::int64_t>(in.U64());
  return txn;
}

}  // namespace

std::string EncodeKeyTxn(const KeyTxn& txn) {
  std::string bytes;
  Encoder out(bytes);
  out.U8(static_cast<std::uint8_t>(std::ranges::find(kForms, txn.form) - kForms.begin() + 1));
  if (txn.form == Form::kEncoded) out.Raw(txn.encoded);
  if (txn.form == Form::kBatch) PutBatch(txn, out);
  if (!txn.has_one_key()) return bytes;
  const KeyWrite& write = txn.writes.front();
  out.Bytes(write.key);
  if (txn.form == Form::kCas) PutOptional(txn.compares.front().value, out);
  if (txn.form == Form::kCasVersion) EncodeVersion(*txn.compares.front().version, out);
  if (txn.is_put()) out.Bytes(*write.value);
  if (txn.is_put() || txn.form == Form::kSetExpiry) out.Varint(write.expiry_ms);
  if (txn.form == Form::kIncrement) out.U64(static_cast<std::uint64_t>(txn.by));
  return bytes;
}

std::optional<KeyTxn> DecodeKeyTxn(std::string_view bytes) {
  if (const std::optional<std::string_view> encoded = TxnBatchOf(bytes)) {
    TxnBatch batch;
    if (!DecodeTxnBatch(*encoded, batch)) return std::nullopt;
    return KeyTxn::Encoded(std::string(*encoded));
  }
  Decoder in(bytes);
  const std::size_t tag = in.U8();
  if (tag == 0 || tag > kForms.size()) return std::nullopt;
  const Form form = kForms[tag - 1];
  KeyTxn txn = form == Form::kBatch ? GetBatch(in) : GetKeyCommand(form, in);
  return in.done() ? std::optional(std::move(txn)) : std::nullopt;
}

}  // namespace quorate::sim
