// net/api/data.h — transactions and results that RESP and gRPC have in common.
#pragma once
#include <optional>
#include <string>
#include <variant>

#include "absl/strings/str_cat.h"
#include "engine/api/request.h"

namespace quorate::api {

// Of a transaction with one operation. Requires: it has succeeded.
auto& OnlyResult(auto& result) { return std::get<TxnResult>(result.body).results.front(); }

// "ERA.NUMBER" or "ERA.NUMBER.ORIGIN", as RESP replies show it.
inline std::string VersionText(const Version& version) {
  std::string text = absl::StrCat(version.era, ".", version.ord);
  if (version.origin != 0) absl::StrAppend(&text, ".", version.origin);
  return text;
}

// Writes the key, unless a version is expected and the key has another. `put`: a PutOp or a LeasedPutOp.
service::Execute PutWithVersion(const auto& put, const std::optional<Version>& expected) {
  service::Execute write{.txn = {}, .shows_versions = true};
  write.txn.Add(put);
  write.txn.Add(VersionOp{});
  if (!expected) return write;
  const auto test = *expected == Version{} ? TxnCompare::Test::kAbsent : TxnCompare::Test::kVersion;
  write.txn.AddCompare({.key = put.key, .test = test, .version = *expected});
  write.txn.AddOtherwise(GetOp{put.key, false});
  return write;
}

// The key's version after that transaction. nullopt: the reply to a retry no longer has it.
inline std::optional<Version> VersionAfterPut(const TxnResult& put) {
  if (put.results.empty()) return std::nullopt;
  const OpResult& last = put.results.back();
  if (last.version == Version{} && last.status != OpStatus::kNotFound) return std::nullopt;
  return last.version;
}

}  // namespace quorate::api
