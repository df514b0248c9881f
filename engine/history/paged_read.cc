#include "engine/history/paged_read.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "engine/history/range_rows.h"

namespace quorate::history {
namespace {

std::size_t BytesOfRows(const std::vector<KeyValue>& rows) {
  std::size_t bytes = 0;
  for (const KeyValue& row : rows) bytes += row.bytes();
  return bytes;
}

}  // namespace

std::string EncodeRest(Read read) {
  read.is_continued = true;
  std::string rest;
  FieldEncoder encoder{Encoder(rest)};
  WriteSteps(Steps{read}, encoder);
  return rest;
}

PagedRead::PagedRead(StepResult first)
    : result_(std::move(first)), read_(Rest()), bytes_(BytesOfRows(result_.rows)) {
  read_.keys = {};
}

PagedRead::PagedRead(Read read) : PagedRead(StepResult{.rest = EncodeRest(read)}) {}

Read PagedRead::Rest() const {
  Steps steps;
  const bool is_request = Decode(result_.rest, steps) && steps.size() == 1;
  INVARIANT(is_request);
  return std::get<Read>(steps.front());
}

Read PagedRead::Next() const {
  Read next = read_;
  next.keys = Rest().keys;
  next.count_only = !WantsMoreRows(read_, result_.rows);
  return next;
}

void PagedRead::Add(StepResult page) {
  result_.number += page.number;
  result_.rest = std::move(page.rest);
  bytes_ += BytesOfRows(page.rows);
  for (KeyValue& row : page.rows) {
    if (WantsMoreRows(read_, result_.rows)) AddRow(read_, std::move(row), result_.rows);
  }
  if (read_.limit > 0) bytes_ = BytesOfRows(result_.rows);
}

void PagedRead::AddCount(std::int64_t keys) {
  result_.number += keys;
  result_.rest.clear();
}

// The last row within the limit stays, because a limit of 0 would be none.
std::vector<KeyValue> PagedRead::TakeRows() {
  std::vector<KeyValue>& rows = result_.rows;
  const std::int64_t count = read_.limit > 0
                                 ? std::min<std::int64_t>(std::ssize(rows), read_.limit - 1)
                                 : std::ssize(rows);
  std::vector<KeyValue> taken(std::make_move_iterator(rows.begin()),
                              std::make_move_iterator(rows.begin() + count));
  rows.erase(rows.begin(), rows.begin() + count);
  if (read_.limit > 0) read_.limit -= count;
  bytes_ = BytesOfRows(rows);
  return taken;
}

StepResult PagedRead::Finish() && {
  result_.rest.clear();
  FinishRows(read_, result_);
  return std::move(result_);
}

}  // namespace quorate::history
