// engine/kv/v1/render.cc — commands, queries and replies as one line of text, for traces and failures.
#include "absl/strings/str_cat.h"
#include "engine/base/match.h"
#include "engine/kv/txn.h"
#include "engine/kv/v1/command.h"
#include "engine/rows/field_codec.h"

namespace quorate {
namespace {

std::string QuotedOrAbsent(const std::optional<std::string>& bytes) {
  return bytes.has_value() ? RenderBytes(*bytes) : "absent";
}

std::string Render(const Version& version) {
  if (version == Version{}) return "@absent";
  return absl::StrCat("@", version.era, ".", version.ord, ".", version.origin);
}

std::string RenderCondition(const Condition& condition) {
  const std::string must_be =
      std::visit(Match{
                     [](std::monostate) { return std::string("=absent"); },
                     [](const Version& version) { return Render(version); },
                     [](const std::string& value) { return absl::StrCat("=", RenderBytes(value)); },
                 },
                 condition.must_be);
  return absl::StrCat(RenderBytes(condition.key), must_be);
}

std::string Until(std::uint64_t expiry_ms) {
  return expiry_ms == 0 ? std::string() : absl::StrCat(" until ", expiry_ms);
}

std::string RenderTransactions(const Transactions& transactions) {
  TxnBatch batch;
  if (!DecodeTxnBatch(transactions.batch, batch)) return "malformed transactions";
  std::string out = absl::StrCat("at ", batch.clock.now_ms);
  for (const Txn& txn : batch.txns) absl::StrAppend(&out, " [", Render(txn), "]");
  return out;
}

std::string RenderBatch(const Batch& batch) {
  std::string out = "batch if [";
  const char* separator = "";
  for (const Condition& condition : batch.conditions) {
    absl::StrAppend(&out, separator, RenderCondition(condition));
    separator = ", ";
  }
  absl::StrAppend(&out, "] then [");
  separator = "";
  for (const BatchWrite& write : batch.writes) {
    absl::StrAppend(&out, separator, RenderBytes(write.key), ":=", QuotedOrAbsent(write.value),
                    Until(write.expiry_ms));
    separator = ", ";
  }
  return absl::StrCat(out, "]");
}

}  // namespace

// Long values are cut: a trace line says which value it was, not all of it.
std::string Render(const Command& command) {
  return std::visit(Match{
                        [](const Put& c) {
                          return absl::StrCat("put ", RenderBytes(c.key), " ", RenderBytes(c.value),
                                              Until(c.expiry_ms));
                        },
                        [](const PutIfAbsent& c) {
                          return absl::StrCat("put_if_absent ", RenderBytes(c.key), " ",
                                              RenderBytes(c.value), Until(c.expiry_ms));
                        },
                        [](const Delete& c) { return absl::StrCat("delete ", RenderBytes(c.key)); },
                        [](const CasValue& c) {
                          return absl::StrCat("cas ", RenderBytes(c.key), " ",
                                              QuotedOrAbsent(c.expected), "->",
                                              RenderBytes(c.value), Until(c.expiry_ms));
                        },
                        [](const CasVersion& c) {
                          return absl::StrCat("cas ", RenderBytes(c.key), " ", Render(c.expected),
                                              "->", RenderBytes(c.value), Until(c.expiry_ms));
                        },
                        [](const Increment& c) {
                          return absl::StrCat("increment ", RenderBytes(c.key), " by ", c.by);
                        },
                        [](const Transactions& c) { return RenderTransactions(c); },
                        [](const Batch& c) { return RenderBatch(c); },
                        [](const SetExpiry& c) {
                          return absl::StrCat("set_expiry ", RenderBytes(c.key),
                                              c.expiry_ms == 0 ? " never" : Until(c.expiry_ms));
                        },
                    },
                    command);
}

std::string Render(const Query& query) {
  return std::visit(Match{
                        [](const Get& q) { return absl::StrCat("get ", RenderBytes(q.key)); },
                        [](const Transactions& q) { return RenderTransactions(q); },
                        [](const Range& q) {
                          return absl::StrCat("range [", RenderBytes(q.from), ", ",
                                              q.to.empty() ? "end" : RenderBytes(q.to), ") limit ",
                                              q.limit);
                        },
                    },
                    query);
}

std::string Render(const KvReply& reply) {
  std::string out = absl::StrCat(NameOf(reply.status), " rev=", reply.revision.value());
  for (const ReplyRow& row : reply.rows) {
    absl::StrAppend(&out, " ", RenderBytes(row.key), Render(row.version));
    if (row.value.has_value()) absl::StrAppend(&out, "=", RenderBytes(*row.value));
    absl::StrAppend(&out, Until(row.expiry_ms));
  }
  std::vector<TxnResult> results;
  if (!DecodeTxnResults(reply.results, results)) return out + " malformed results";
  for (const TxnResult& result : results) absl::StrAppend(&out, " [", Render(result), "]");
  if (reply.continuation.has_value())
    absl::StrAppend(&out, " more from ", RenderBytes(*reply.continuation));
  return out;
}

}  // namespace quorate
