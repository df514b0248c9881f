#include "engine/service/long_reads.h"

#include <utility>

#include "engine/history/range_rows.h"

namespace quorate::service {
namespace {

constexpr int kLongReadPagesAtOnce = 2;

std::size_t BytesOfRows(const std::vector<history::KeyValue>& rows) {
  std::size_t bytes = 0;
  for (const history::KeyValue& row : rows) bytes += row.bytes();
  return bytes;
}

std::optional<history::StepResult> PageIn(const TxnResult& txn) {
  history::Result page;
  if (txn.results.size() != 1 || !txn.results[0].value || !Decode(*txn.results[0].value, page) ||
      page.steps.size() != 1)
    return std::nullopt;
  return std::move(page.steps.front());
}

std::optional<history::StepResult> Evaluate(const StateMachine* machine,
                                            const history::Read& read) {
  if (machine == nullptr) return std::nullopt;
  const absl::StatusOr<TxnResult> result =
      machine->Answer(Txn{.compares = {}, .then = {HistoryOpOf(read)}, .otherwise = {}});
  return result.ok() ? PageIn(*result) : std::nullopt;
}

}  // namespace

bool LongReads::IsFirstPage(const Result& result) {
  const auto* const txn = std::get_if<TxnResult>(&result.body);
  if (txn == nullptr || txn->results.size() != 1) return false;
  const std::optional<std::string>& value = txn->results.front().value;
  return value && history::IsPaused(*value);
}

void LongReads::Add(Ticket ticket, GroupId group, Result first_page) {
  SOMETIMES(true, "history.long_read");
  auto& txn = std::get<TxnResult>(first_page.body);
  history::StepResult page = PageIn(txn).value_or(history::StepResult{});
  txn.results.front().value.reset();
  const std::size_t bytes = BytesOfRows(page.rows);
  bytes_ += bytes;
  reads_.push_back({ticket, group, std::move(first_page), std::move(page), bytes});
}

void LongReads::Close(ConnectionId connection) {
  std::erase_if(reads_, [&](const LongRead& read) {
    if (read.ticket.connection == connection) bytes_ -= read.bytes;
    return read.ticket.connection == connection;
  });
}

void LongReads::Advance(const Context& context) {
  const std::size_t limit = context.limits.max_long_read_bytes;
  for (; bytes_ > limit && reads_.size() > 1; reads_.pop_back()) {
    bytes_ -= reads_.back().bytes;
    context.Finish(reads_.back().ticket, NotApplied(Refusal::kBusy));
  }
  for (int i = 0; i < kLongReadPagesAtOnce && !reads_.empty(); ++i) {
    LongRead read = std::move(reads_.front());
    reads_.pop_front();
    bytes_ -= read.bytes;
    std::optional<Result> result = ReadPage(context, read);
    if (read.bytes > limit) result = NotApplied(Refusal::kTooBig);
    if (result) {
      context.Finish(read.ticket, *std::move(result));
      continue;
    }
    // When memory is short, the large read finishes first.
    bytes_ += read.bytes;
    reads_.insert(read.bytes > limit / 8 ? reads_.begin() : reads_.end(), std::move(read));
  }
}

std::optional<Result> LongReads::ReadPage(const Context& context, LongRead& read) {
  history::StepResult& so_far = read.so_far;
  const std::string rest = std::exchange(so_far.rest, {});
  history::Steps steps;
  const bool is_request = Decode(rest, steps) && steps.size() == 1;
  INVARIANT(is_request);
  auto& step = std::get<history::Read>(steps.front());
  step.count_only = !WantsMoreRows(step, so_far.rows);
  std::optional<history::StepResult> page = Evaluate(context.host.machine(read.group), step);
  if (!page) return NotApplied(Refusal::kBehind);
  so_far.number += page->number;
  so_far.rest = std::move(page->rest);
  read.bytes += BytesOfRows(page->rows);
  for (history::KeyValue& row : page->rows) {
    if (WantsMoreRows(step, so_far.rows)) AddRow(step, std::move(row), so_far.rows);
  }
  if (step.limit > 0) read.bytes = BytesOfRows(so_far.rows);
  if (!so_far.rest.empty()) return std::nullopt;
  FinishRows(step, so_far);
  history::Result whole;
  whole.steps.push_back(std::move(so_far));
  std::get<TxnResult>(read.result.body).results.front().value = Encode(whole);
  return std::move(read.result);
}

}  // namespace quorate::service
