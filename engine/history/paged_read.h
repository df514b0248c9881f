// engine/history/paged_read.h — assembles the result of a `Read` that has paused, from its pages.
//
// Model: the owner runs `Next` as a query and passes its result to `Add`, until the read is complete. All pages are of the
//   revision of the first. A read in key order can hand out its rows early, so that its memory stays bounded.
#pragma once
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "engine/history/request.h"

namespace quorate::history {

class PagedRead {
 public:
  // Requires: `first` has a `rest`.
  explicit PagedRead(StepResult first);
  // Without a first page. Requires: `read` names its revision.
  explicit PagedRead(Read read);

  bool is_complete() const { return result_.rest.empty(); }
  // It is `count_only` once no further row can be part of the result. It points into this object. Requires: !is_complete.
  Read Next() const;
  void Add(StepResult page);
  // Instead of the remaining pages of a `count_only` read.
  void AddCount(std::int64_t keys);

  // Removes rows that are certain to begin the result. Requires: the read is in key order.
  std::vector<KeyValue> TakeRows();
  // Without the rows that were taken. Requires: all rows are read.
  StepResult Finish() &&;

  std::size_t bytes() const { return bytes_; }

 private:
  Read Rest() const;

  StepResult result_;
  Read read_;  // without its keys; the limit does not count the rows that were taken
  std::size_t bytes_ = 0;
};

// The value of `StepResult::rest` that continues with this read.
std::string EncodeRest(Read read);

}  // namespace quorate::history
