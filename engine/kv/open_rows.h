// engine/kv/open_rows.h — the values that stay open (open_value.h) from one transaction of a batch to the next.
//
// Model: only the bytes of a value are here. The evaluator's source still decides whether the key is present, and has its version
//   and expiry time. While a value is *withheld*, the source has an empty placeholder for it, and gets the bytes by `Release`.
//   Any other open value equals the source's.
// Invariants: no result of a transaction depends on which values are open or withheld.
// Limits: values that are not withheld are closed once `Commit`'s limit of bytes was opened.
#pragma once
#include <cstddef>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "engine/kv/open_value.h"

namespace quorate {

class OpenRows {
 public:
  bool empty() const { return rows_.empty(); }
  // nullptr: it is not open. A value keeps its address until it is closed.
  OpenValue* Find(std::string_view key);

  // ---- during a transaction
  // Must precede any change of the value. Returns whether this is the transaction's first use. Requires: it is open.
  bool Use(std::string_view key);
  // Replaces an open value of the key, and counts as a use.
  OpenValue& Open(std::string_view key, OpenValue value);
  void Rollback();

  // ---- after it
  // The source has stored a placeholder. Requires: it is open.
  void Withhold(std::string_view key);
  // The source has stored something else, or nothing.
  void Close(std::string_view key);
  // Requires: the transaction's writes were passed to those two, unless the source has the whole open value.
  void Commit(std::size_t max_opened_bytes);

  // ---- for the source
  // By so many bytes its values are too short.
  std::size_t withheld_bytes() const { return withheld_bytes_; }
  std::size_t WithheldBytesOf(std::string_view key) const;
  // Calls `store(key, value)` for each withheld value.
  void Release(absl::FunctionRef<void(std::string_view, std::string_view)> store);
  // Before the source changes by other means than committed transactions.
  void Clear() { *this = OpenRows(); }

 private:
  struct Row {
    OpenValue value;
    std::optional<OpenValue> replaced = {};  // by this transaction
    std::size_t withheld_bytes = 0;
    bool is_used = false;
    bool is_new = false;
    bool is_closed = false;
  };
  using Rows = std::map<std::string, Row, std::less<>>;

  bool Use(Rows::iterator row);

  Rows rows_;
  std::vector<Rows::iterator> used_;  // by this transaction
  std::size_t withheld_bytes_ = 0;
  std::size_t opened_bytes_ = 0;
};

}  // namespace quorate
