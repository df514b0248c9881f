#include "engine/kv/open_rows.h"

#include <utility>

#include "engine/base/check.h"

namespace quorate {

OpenValue* OpenRows::Find(std::string_view key) {
  const auto row = rows_.find(key);
  return row == rows_.end() ? nullptr : &row->second.value;
}

bool OpenRows::Use(Rows::iterator row) {
  REQUIRE(row != rows_.end());
  if (std::exchange(row->second.is_used, true)) return false;
  used_.push_back(row);
  return true;
}

bool OpenRows::Use(std::string_view key) { return Use(rows_.find(key)); }

OpenValue& OpenRows::Open(std::string_view key, OpenValue value) {
  opened_bytes_ += value.size();
  auto row = rows_.find(key);
  if (row == rows_.end()) {
    row = rows_.emplace(key, Row{.value = std::move(value), .is_new = true}).first;
  } else {
    if (!row->second.replaced) row->second.replaced = std::move(row->second.value);
    row->second.value = std::move(value);
  }
  Use(row);
  return row->second.value;
}

void OpenRows::Rollback() {
  for (const Rows::iterator used : used_) {
    Row& row = used->second;
    if (row.is_new) {
      rows_.erase(used);
      continue;
    }
    if (row.replaced) row.value = *std::move(row.replaced);
    row.replaced.reset();
    row.value.Rollback();
    row.is_used = false;
  }
  used_.clear();
}

void OpenRows::Withhold(std::string_view key) {
  const auto row = rows_.find(key);
  REQUIRE(row != rows_.end());
  const std::size_t bytes = row->second.value.size();
  withheld_bytes_ = withheld_bytes_ + bytes - std::exchange(row->second.withheld_bytes, bytes);
}

void OpenRows::Close(std::string_view key) {
  const auto row = rows_.find(key);
  if (row == rows_.end()) return;
  Use(row);
  withheld_bytes_ -= std::exchange(row->second.withheld_bytes, 0);
  row->second.is_closed = true;
}

void OpenRows::Commit(std::size_t max_opened_bytes) {
  for (const Rows::iterator used : used_) {
    Row& row = used->second;
    if (row.is_closed) {
      rows_.erase(used);
      continue;
    }
    row.replaced.reset();
    row.value.Commit();
    row.is_used = row.is_new = false;
  }
  used_.clear();
  if (opened_bytes_ <= max_opened_bytes) return;
  opened_bytes_ = 0;
  std::erase_if(rows_, [](const auto& row) { return row.second.withheld_bytes == 0; });
}

std::size_t OpenRows::WithheldBytesOf(std::string_view key) const {
  const auto row = rows_.find(key);
  return row == rows_.end() ? 0 : row->second.withheld_bytes;
}

void OpenRows::Release(absl::FunctionRef<void(std::string_view, std::string_view)> store) {
  REQUIRE(used_.empty());
  if (std::exchange(withheld_bytes_, 0) == 0) return;
  for (auto& [key, row] : rows_) {
    if (std::exchange(row.withheld_bytes, 0) > 0) store(key, row.value.bytes());
  }
}

}  // namespace quorate
