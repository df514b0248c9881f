#include "sim/history/call_text.h"

#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "engine/kv/txn.h"
#include "engine/rows/field_codec.h"

namespace quorate::sim {
namespace {

std::string ValueText(const std::optional<std::string>& bytes) {
  return bytes ? RenderBytes(*bytes) : "absent";
}

std::string VersionText(const Version& version) {
  if (version == Version{}) return "@absent";
  return absl::StrCat("@", version.era, ".", version.ord, ".", version.origin);
}

std::string ExpiryText(std::uint64_t expiry_ms) {
  return expiry_ms == 0 ? std::string() : absl::StrCat(" until ", expiry_ms);
}

std::string BatchText(const KeyTxn& txn) {
  std::vector<std::string> compares;
  std::vector<std::string> writes;
  compares.reserve(txn.compares.size());
  writes.reserve(txn.writes.size());
  for (const auto& [key, value, version] : txn.compares)
    compares.push_back(RenderBytes(key) +
                       (version ? VersionText(*version) : "=" + ValueText(value)));
  for (const auto& [key, value, expiry_ms] : txn.writes)
    writes.push_back(RenderBytes(key) + ":=" + ValueText(value) + ExpiryText(expiry_ms));
  return absl::StrCat("batch if [", absl::StrJoin(compares, ", "), "] then [",
                      absl::StrJoin(writes, ", "), "]");
}

std::string WriteText(const KeyTxn& txn) {
  using Form = KeyTxn::Form;
  if (txn.form == Form::kEncoded) return RenderTransactions(txn.encoded);
  if (txn.form == Form::kBatch) return BatchText(txn);
  const auto& [key, value, expiry_ms] = txn.writes.front();
  std::string text = absl::StrCat(NameOf(txn.form == Form::kCasVersion ? Form::kCas : txn.form),
                                  " ", RenderBytes(key));
  if (txn.form == Form::kIncrement) absl::StrAppend(&text, " by ", txn.by);
  if (txn.form == Form::kSetExpiry && expiry_ms == 0) text += " never";
  if (txn.is_put()) text += " ";
  if (txn.form == Form::kCas) text += ValueText(txn.compares.front().value) + "->";
  if (txn.form == Form::kCasVersion) text += VersionText(*txn.compares.front().version) + "->";
  if (txn.is_put()) text += ValueText(value);
  return text + ExpiryText(expiry_ms);
}

std::string ReadText(const Read& read) {
  if (read.form == Read::Form::kEncoded) return RenderTransactions(read.encoded);
  if (read.form == Read::Form::kGet) return "get " + RenderBytes(read.key);
  return absl::StrCat("range [", RenderBytes(read.key), ", ",
                      read.to.empty() ? "end" : RenderBytes(read.to), ") limit ", read.limit);
}

}  // namespace

std::string RenderTransactions(std::string_view encoded) {
  TxnBatch batch;
  if (!DecodeTxnBatch(encoded, batch)) return "malformed transactions";
  std::string text = absl::StrCat("at ", batch.clock.now_ms);
  for (const Txn& txn : batch.txns) absl::StrAppend(&text, " [", Render(txn), "]");
  return text;
}

std::string Render(const Call& call) {
  if (const auto* const txn = std::get_if<KeyTxn>(&call)) return WriteText(*txn);
  const auto* const read = std::get_if<Read>(&call);
  if (read == nullptr) return "open-session";
  return (read->stale ? "stale " : "") + ReadText(*read);
}

std::string Render(const KvReply& reply) {
  std::string text = absl::StrCat(NameOf(reply.status), " rev=", reply.revision.value());
  for (const ReplyRow& row : reply.rows) {
    absl::StrAppend(&text, " ", RenderBytes(row.key), VersionText(row.version),
                    row.value ? "=" + RenderBytes(*row.value) : "", ExpiryText(row.expiry_ms));
  }
  std::vector<TxnResult> results;
  if (!DecodeTxnResults(reply.results, results)) return text + " malformed results";
  for (const TxnResult& result : results) absl::StrAppend(&text, " [", Render(result), "]");
  if (reply.continuation) absl::StrAppend(&text, " more from ", RenderBytes(*reply.continuation));
  return text;
}

}  // namespace quorate::sim
