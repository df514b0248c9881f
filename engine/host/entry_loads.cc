#include "engine/host/entry_loads.h"

#include <algorithm>
#include <utility>

#include "engine/eventual/merge_limit.h"
#include "engine/kv/needed_rows.h"

namespace quorate {
namespace {

constexpr std::uint64_t kExaminedKeysPerRow = 4;

// While late writes are expected, such entries are applied in several batches, which start their own loads.
bool IsLargeAppend(const AppendEntries& append, const KvLimits& limits) {
  std::size_t bytes = 0;
  for (const Entry& entry : append.entries) bytes += entry.payload.size();
  return append.entries.size() > 1 && bytes > limits.max_examined_bytes;
}

}  // namespace

EntryLoads::Namespace* EntryLoads::Find(const StateMachine* machine) {
  return loader_ == nullptr || machine == nullptr ? nullptr : &namespaces_[machine->space().group];
}

bool EntryLoads::IsCached(const StateMachine& machine, Namespace& state) {
  const std::uint64_t rows = machine.meta().row_count;
  const std::uint64_t misses = loader_->cache_misses();
  if (std::exchange(state.cache_misses, misses) != misses)
    state.keys_to_examine = limits_.min_examined_keys + kExaminedKeysPerRow * rows;
  return state.keys_to_examine == 0 && FitsIntoCache(machine.meta(), *loader_);
}

std::uint64_t EntryLoads::Start(const StateMachine& machine, Namespace& state,
                                const NeededRows& rows) {
  state.keys_to_examine -= std::min<std::uint64_t>(state.keys_to_examine, rows.key_count());
  const bool records_changes =
      machine.history() != nullptr || clients_.FeedOf(machine.space().group) != nullptr;
  return rows.Load(*loader_, machine.space(),
                   records_changes ? ReadNeed::kValue : ReadNeed::kSummary);
}

template <class LogEntry>
std::uint64_t EntryLoads::Examine(const StateMachine& machine, Namespace& state,
                                  std::span<const LogEntry> entries) {
  if (IsCached(machine, state)) return RowLoader::kNoLoad;
  NeededRows rows(limits_);
  for (const LogEntry& entry : entries) rows.Add(entry);
  return Start(machine, state, rows);
}

// An append at an earlier position replaces the entries from there on.
void EntryLoads::Record(LogLoads& log, Started started) const {
  log.first_appended = std::min(log.first_appended, started.first);
  std::deque<Started>& all = log.started;
  while (!all.empty() && all.front().load <= loader_->last_finished()) all.pop_front();
  while (!all.empty() && all.back().first >= started.first) all.pop_back();
  if (started.load > (all.empty() ? RowLoader::kNoLoad : all.back().load)) all.push_back(started);
}

std::uint64_t EntryLoads::LoadBefore(const LogLoads& log, std::uint64_t end) {
  std::uint64_t load = RowLoader::kNoLoad;
  for (const Started& started : log.started) {
    if (started.first >= end) break;
    load = started.load;
  }
  return load;
}

void EntryLoads::OnAppended(const StateMachine* machine, const AppendEntries& append) {
  Namespace* const state = Find(machine);
  if (state == nullptr) return;
  if (machine->meta().late.is_open() && IsLargeAppend(append, limits_)) {
    state->raft.first_appended = append.first.value() + append.entries.size();
    return;
  }
  Record(state->raft, {append.first.value(), Examine<Entry>(*machine, *state, append.entries)});
}

void EntryLoads::OnAppended(const StateMachine* machine, const AppendOrigin& append) {
  Namespace* const state = Find(machine);
  if (state == nullptr) return;
  if (append.first == OriginSeq(1)) {
    std::erase_if(state->origins, [&](const auto& one) {
      return machine->merged().SealedEndOf(one.first).seq != OriginSeq();
    });
  }
  LogLoads& log = state->origins[append.origin];
  if (PrefixWithinKeys(append.entries, limits_.max_examined_keys).size() < append.entries.size()) {
    log.first_appended = append.first.value() + append.entries.size();
    return;
  }
  Record(log, {append.first.value(), Examine<OriginEntry>(*machine, *state, append.entries)});
}

std::uint64_t EntryLoads::LoadFor(const StateMachine* machine, const Apply& apply) {
  Namespace* const state = Find(machine);
  if (state == nullptr) return RowLoader::kNoLoad;
  const std::uint64_t first = apply.first.value();
  const std::uint64_t load = LoadBefore(state->raft, first + apply.entries.size());
  if (first >= state->raft.first_appended) return load;
  return std::max(load,
                  Examine<Entry>(*machine, *state, {apply.entries.data(), apply.entries.size()}));
}

std::uint64_t EntryLoads::LoadFor(const StateMachine* machine, const MergeEntries& merge) {
  Namespace* const state = Find(machine);
  if (state == nullptr) return RowLoader::kNoLoad;
  const LogLoads& log = state->origins[merge.origin];
  const std::uint64_t load = LoadBefore(log, merge.first.value() + merge.entries.size());
  if (merge.first.value() >= log.first_appended) return load;
  return std::max(load, Examine<OriginEntry>(*machine, *state, merge.entries));
}

std::uint64_t EntryLoads::LoadFor(const StateMachine* machine, const Prepare& prepare) {
  Namespace* const state = Find(machine);
  if (state == nullptr || IsCached(*machine, *state)) return RowLoader::kNoLoad;
  NeededRows rows(limits_);
  rows.AddCommand(prepare.command.bytes());
  return Start(*machine, *state, rows);
}

}  // namespace quorate
