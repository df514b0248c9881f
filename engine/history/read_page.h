// engine/history/read_page.h — the encoded result of a lone `Read`, taken apart without copying its rows.
//
// Ownership: it points into the encoded result.
#pragma once
#include <cstdint>
#include <string_view>

#include "engine/history/request.h"

namespace quorate::history {

// As `KeyValue`.
struct KeyValueView {
  std::string_view key;
  std::string_view value;
  std::int64_t created = 0;
  std::int64_t modified = 0;
  std::int64_t writes = 0;
  std::int64_t lease = 0;
  Version version = {};
  std::uint64_t expiry_ms = 0;
};

// The fields are those of `Result` and `StepResult`.
struct ReadPage {
  // Requires: `Encode` has made these bytes of the result of one step.
  explicit ReadPage(std::string_view encoded);
  // Requires: `rows_left` is not 0.
  KeyValueView TakeRow();

  Status status = Status::kOk;
  std::int64_t revision = 0;
  std::int64_t number = 0;
  bool flag = false;
  std::uint64_t ttl_ms = 0;
  std::string_view rest;
  std::uint64_t rows_left = 0;
  FieldDecoder rows;
};

}  // namespace quorate::history
