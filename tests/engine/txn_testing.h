// tests/engine/txn_testing.h — encoded transactions as clients send them, and their decoded results.
//
// Units: `expiry_ms` is in cluster time; 0 means no expiry.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "engine/kv/txn.h"

namespace quorate {

inline Txn TxnOf(const std::vector<TxnOp>& then, const std::vector<TxnCompare>& compares = {},
                 const std::vector<TxnOp>& otherwise = {}) {
  return {compares, {then.begin(), then.end()}, otherwise};
}
inline TxnCompare IfAbsent(std::string_view key) { return {key, TxnCompare::Test::kAbsent}; }
inline TxnCompare IfValue(std::string_view key, std::string_view value) {
  return {.key = key, .test = TxnCompare::Test::kValue, .value = value};
}
inline TxnCompare IfVersion(std::string_view key, const Version& version) {
  return {.key = key, .test = TxnCompare::Test::kVersion, .version = version};
}
inline Ttl TtlUntil(std::uint64_t expiry_ms) {
  if (expiry_ms == 0) return {};
  return {Ttl::Kind::kClusterTime, static_cast<std::int64_t>(expiry_ms)};
}

inline std::string EncodeTxns(const std::vector<Txn>& txns, const TxnClock& clock = {}) {
  TxnBatchWriter batch(clock);
  for (const Txn& txn : txns) batch.Add(txn);
  return std::move(batch).Finish();
}
inline std::string OpsTxn(const std::vector<TxnOp>& then,
                          const std::vector<TxnCompare>& compares = {},
                          const std::vector<TxnOp>& otherwise = {}) {
  return EncodeTxns({TxnOf(then, compares, otherwise)});
}

inline std::string GetTxn(std::string_view key) { return OpsTxn({GetOp{key}}); }
inline std::string RangeTxn(std::string_view from, std::string_view to, std::uint64_t limit) {
  return OpsTxn({RangeOp{from, to, limit}});
}
inline std::string DeleteTxn(std::string_view key) { return OpsTxn({DeleteOp{key}}); }

// The second result of these has the version that they write, as in a gRPC put.
inline std::string PutTxn(std::string_view key, std::string_view value,
                          std::uint64_t expiry_ms = 0) {
  return OpsTxn({PutOp{key, value, TtlUntil(expiry_ms)}, VersionOp{}});
}
inline std::string IncrementTxn(std::string_view key, std::int64_t by) {
  return OpsTxn({IncrementOp{key, by}, VersionOp{}});
}
inline std::string ExpireTxn(std::string_view key, std::uint64_t expiry_ms) {
  return OpsTxn({ExpireOp{key, TtlUntil(expiry_ms)}, VersionOp{}});
}
// Puts the compared key, or else gets it.
inline std::string PutIfTxn(const TxnCompare& compare, std::string_view value,
                            std::uint64_t expiry_ms = 0) {
  return OpsTxn({PutOp{compare.key, value, TtlUntil(expiry_ms)}, VersionOp{}}, {compare},
                {GetOp{compare.key}});
}

// Of the reply to one transaction. A refusal, or a retry whose results were dropped, has only status and revision.
inline TxnResult TxnResultOf(const Payload& reply) {
  const KvReply decoded = DecodeReply(reply.bytes()).value();
  std::vector<TxnResult> results;
  const bool is_valid = DecodeTxnResults(decoded.results, results);
  REQUIRE(is_valid && results.size() <= 1);
  return results.empty() ? TxnResult{decoded.status, decoded.revision} : results.front();
}
// Of the reply to a GetTxn.
inline std::optional<std::string> ValueIn(const Payload& reply) {
  return TxnResultOf(reply).results.at(0).value;
}

}  // namespace quorate
