#include "engine/service/long_reads.h"

#include <algorithm>
#include <utility>

#include "engine/kv/needed_rows.h"

namespace quorate::service {
namespace {

history::Result HistoryResultIn(const TxnResult& txn) {
  history::Result result;
  if (txn.results.size() != 1 || !txn.results[0].value || !Decode(*txn.results[0].value, result))
    return {};
  return result;
}

}  // namespace

bool LongReads::IsFirstPage(const Result& result) {
  const auto* const txn = std::get_if<TxnResult>(&result.body);
  if (txn == nullptr || txn->results.size() != 1) return false;
  const std::optional<std::string>& value = txn->results.front().value;
  return value && history::IsPaused(*value);
}

void LongReads::LongRead::TakePausedStep() {
  pages.reset();
  count = {};
  while (step < so_far.steps.size() && so_far.steps[step].rest.empty()) ++step;
  if (step == so_far.steps.size()) return;
  pages.emplace(std::exchange(so_far.steps[step], {}));
  other_bytes -= pages->bytes();
}

void LongReads::Add(Ticket ticket, GroupId group, Result first_page) {
  SOMETIMES(true, "history.long_read");
  LongRead& read = reads_.emplace_back(LongRead{ticket, group, std::move(first_page)});
  auto& txn = std::get<TxnResult>(read.result.body);
  read.so_far = HistoryResultIn(txn);
  txn.results.front().value.reset();
  for (const history::StepResult& step : read.so_far.steps) {
    for (const history::KeyValue& row : step.rows) read.other_bytes += row.bytes();
  }
  read.TakePausedStep();
  bytes_ += read.bytes();
}

void LongReads::Close(ConnectionId connection) {
  std::erase_if(reads_, [&](const LongRead& read) {
    if (read.ticket.connection == connection) bytes_ -= read.bytes();
    return read.ticket.connection == connection;
  });
}

void LongReads::Advance(const Context& context) {
  if (reads_.empty()) return;
  loader_ = context.host.loader();
  const std::size_t limit = context.limits.max_long_read_bytes;
  for (; bytes_ > limit && reads_.size() > 1; reads_.pop_back()) {
    bytes_ -= reads_.back().bytes();
    context.Finish(reads_.back().ticket, NotApplied(Refusal::kBusy));
  }
  for (std::size_t i = 0;
       i < context.options.long_read_pages && !reads_.empty() && !MustWait(context.now.mono); ++i) {
    LongRead read = std::move(reads_.front());
    reads_.pop_front();
    bytes_ -= read.bytes();
    if (std::optional<Result> result = Continue(context, read)) {
      context.Finish(read.ticket, *std::move(result));
      continue;
    }
    // When memory is short, one read finishes before the next goes on.
    bytes_ += read.bytes();
    const bool stays_first = read.loads > 0 || read.bytes() > limit / 8 || bytes_ > limit / 2;
    reads_.insert(stays_first ? reads_.begin() : reads_.end(), std::move(read));
  }
  LimitCounts(context);
}

bool LongReads::MustWait(MonoTime now) {
  if (load_ != RowLoader::kNoLoad && !timer_.MustWait(*loader_, load_, now))
    load_ = RowLoader::kNoLoad;
  return load_ != RowLoader::kNoLoad;
}

// Loading the predicted rows first spares an evaluation that would fail halfway.
LongReads::PageOutcome LongReads::TryPage(const Context& context, const StateMachine& machine,
                                          LongRead& read) {
  const KvLimits& kv = context.options.kv;
  if (!read.pages) return PageOutcome::kUnreadable;
  history::PagedRead& pages = *read.pages;
  bool is_read = false;
  const auto read_page = [&] { is_read = ReadPage(context, machine, pages, read.count); };
  const auto await = [&](std::uint64_t load) {
    SOMETIMES(true, "history.long_read_waited_for_load");
    load_ = load;
    read.loads = MustWait(context.now.mono) ? read.loads + 1 : context.options.max_load_tries;
    return PageOutcome::kLoading;
  };
  const history::Read next = pages.Next();
  if (loader_ == nullptr || read.loads >= context.options.max_load_tries) {
    read_page();
  } else {
    NeededRows rows(kv);
    if (read.loads == 0 && !next.count_only) rows.AddRangeOf(next);
    if (const std::uint64_t load = rows.Load(*loader_, machine.space()); load != RowLoader::kNoLoad)
      return await(load);
    if (!loader_->TryWithoutDisk(read_page) && !is_read) return await(loader_->LoadMissing());
  }
  read.loads = 0;
  return is_read ? PageOutcome::kRead : PageOutcome::kUnreadable;
}

std::optional<Result> LongReads::Continue(const Context& context, LongRead& read) {
  const StateMachine* const machine = context.host.machine(read.group);
  if (machine == nullptr) return NotApplied(Refusal::kBehind);
  const PageOutcome page = TryPage(context, *machine, read);
  if (page == PageOutcome::kLoading) return std::nullopt;
  if (page == PageOutcome::kUnreadable || !read.pages) return NotApplied(Refusal::kBehind);
  const std::size_t limit = context.limits.max_long_read_bytes;
  if (read.bytes() > (read.so_far.steps.size() == 1 ? limit : limit / 2))
    return NotApplied(Refusal::kTooBig);
  if (!read.pages->is_complete()) return std::nullopt;
  read.other_bytes += read.pages->bytes();
  read.so_far.steps[read.step] = std::move(*read.pages).Finish();
  read.TakePausedStep();
  if (read.pages) return std::nullopt;
  std::get<TxnResult>(read.result.body).results.front().value = Encode(read.so_far);
  return std::move(read.result);
}

bool LongReads::ReadPage(const Context& context, const StateMachine& machine,
                         history::PagedRead& pages, history::KeyCounts::Progress& count) {
  const MapLimit page{context.options.kv.max_range_rows, context.options.kv.max_range_bytes};
  const history::Read next = pages.Next();
  if (!next.count_only || next.keys.end.empty()) {
    const absl::StatusOr<TxnResult> answer =
        machine.Answer(Txn{.compares = {}, .then = {HistoryOpOf(next)}, .otherwise = {}});
    history::Result result = answer.ok() ? HistoryResultIn(*answer) : history::Result{};
    if (result.steps.size() == 1) pages.Add(std::move(result.steps.front()));
    return result.steps.size() == 1;
  }
  const history::State* const history = machine.history();
  if (history == nullptr || next.revision + 1 < history->intact_from() ||
      next.revision > history::Signed(machine.revision()))
    return false;
  history::KeyCounts& counts =
      counts_.try_emplace(machine.space().group, context.options.max_key_count_bytes).first->second;
  const absl::StatusOr<std::optional<std::int64_t>> keys =
      counts.Count(machine.stored(), next.keys, next.revision, page, count);
  if (const std::optional<std::int64_t> known = keys.value_or(std::nullopt)) pages.AddCount(*known);
  return keys.ok();
}

// Only the namespaces that are being read may exceed the limit together.
void LongReads::LimitCounts(const Context& context) {
  std::size_t bytes = 0;
  for (auto counts = counts_.begin(); counts != counts_.end();) {
    const GroupId group = counts->first;
    bytes += counts->second.bytes();
    const bool stays = context.host.machine(group) != nullptr &&
                       (bytes <= 2 * context.options.max_key_count_bytes ||
                        std::ranges::count(reads_, group, &LongRead::group) > 0);
    counts = stays ? std::next(counts) : counts_.erase(counts);
  }
}

}  // namespace quorate::service
