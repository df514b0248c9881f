// sim/history/call.h — the operations of scripts and histories.
//
// Every write is a `KeyTxn`: compares, then writes. It is the subset of engine/kv/txn.h that can be checked from
// replies alone. Any other transaction is carried in encoded form.
#pragma once
#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "engine/rows/row_version.h"

namespace quorate::sim {

// The key must have the value or the version; at most one is set. With neither, or with version {}, it must be absent.
struct KeyCompare {
  std::string key;
  std::optional<std::string> value = {};
  std::optional<Version> version = {};
  friend bool operator==(const KeyCompare&, const KeyCompare&) = default;
};

struct KeyWrite {
  std::string key;
  std::optional<std::string> value = {};  // of a put
  std::uint64_t expiry_ms = 0;            // 0: never
  friend bool operator==(const KeyWrite&, const KeyWrite&) = default;
};

struct KeyTxn {
  // Its name in scripts and history files. The forms before kBatch have one write, and at most one compare, of that key.
  enum class Form : std::uint8_t {
    kPut,
    kPutIfAbsent,
    kCas,
    kCasVersion,
    kDelete,     // fails if the key is absent
    kIncrement,  // adds `by`, and keeps the expiry time
    kSetExpiry,  // keeps the value; fails if the key is absent
    kBatch,      // a write without a value deletes its key
    kEncoded,    // has only `encoded`
  };
  Form form = Form::kBatch;
  std::vector<KeyCompare> compares = {};
  std::vector<KeyWrite> writes = {};
  std::int64_t by = 0;
  std::string encoded = {};  // a TxnBatch

  // `value` is what a kCas expects, and `version` what a kCasVersion expects.
  static KeyTxn OnKey(Form form, KeyWrite write, std::optional<std::string> value = {},
                      std::optional<Version> version = {}) {
    KeyTxn txn{form};
    if (txn.is_put() && form != Form::kPut) txn.compares = {{write.key, std::move(value), version}};
    txn.writes.push_back(std::move(write));
    return txn;
  }
  static KeyTxn Encoded(std::string batch) {
    return {.form = Form::kEncoded, .encoded = std::move(batch)};
  }

  bool is_put() const { return form <= Form::kCasVersion; }
  bool has_one_key() const { return form < Form::kBatch; }
  bool Deletes(const KeyWrite& write) const {
    return form == Form::kDelete || (form == Form::kBatch && !write.value);
  }
  bool HasPuts() const;
  bool SetsExpiry() const;
  // With repetitions.
  std::vector<std::string> Keys() const;
  friend bool operator==(const KeyTxn&, const KeyTxn&) = default;
};

// The names of the forms in scripts and counters. Stored: do not rename.
inline constexpr std::array kFormNames = {"put",         "put_if_absent", "cas",
                                          "cas_version", "delete",        "increment",
                                          "set_expiry",  "batch",         "transactions"};
inline const char* NameOf(KeyTxn::Form form) { return kFormNames[static_cast<std::size_t>(form)]; }

struct Read {
  enum class Form : std::uint8_t { kGet, kRange, kEncoded };
  Form form = Form::kGet;
  std::string key = {};  // or where the range starts
  std::string to = {};   // `to` and `limit` are as in RangeOp
  std::uint64_t limit = 0;
  std::string encoded = {};  // a TxnBatch
  bool stale = false;  // it reads whatever its node has applied, so real time does not constrain it
  friend bool operator==(const Read&, const Read&) = default;
};

// Its reply is empty; the session's ID is the serial index.
struct SessionOpening {
  friend bool operator==(const SessionOpening&, const SessionOpening&) = default;
};

using Call = std::variant<KeyTxn, Read, SessionOpening>;
// Whether its form is kEncoded.
bool HasTransactions(const Call& call);

}  // namespace quorate::sim
