// engine/service/long_reads.h — reads of a history that are too long for one event-loop iteration.
//
// Model: the first page is an ordinary read, and fixes the revision. The others read this node's state at that revision,
//   a few in each iteration. The client gets one result. If the revision is trimmed meanwhile, the read is refused as kBehind.
// Limits: `Limits::max_long_read_bytes`. The read that exceeds it is refused.
#pragma once
#include <cstddef>
#include <deque>

#include "engine/history/request.h"
#include "engine/service/context.h"

namespace quorate::service {

class LongReads {
 public:
  // Whether it is the first page of such a read.
  static bool IsFirstPage(const Result& result);

  void Add(Ticket ticket, GroupId group, Result first_page);
  void Close(ConnectionId connection);
  void Advance(const Context& context);
  bool empty() const { return reads_.empty(); }

 private:
  struct LongRead {
    Ticket ticket;
    GroupId group;
    Result result;
    history::StepResult so_far;
    std::size_t bytes = 0;
  };

  // nullopt: it is not complete yet.
  static std::optional<Result> ReadPage(const Context& context, LongRead& read);

  std::deque<LongRead> reads_;
  std::size_t bytes_ = 0;
};

}  // namespace quorate::service
