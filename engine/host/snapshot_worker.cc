#include "engine/host/snapshot_worker.h"

#include <algorithm>
#include <utility>

namespace quorate::host {

SnapshotOpened SnapshotWorker::Open(const OpenSnapshot& open, const StateMachine* machine) {
  SnapshotOpened opened{
      .id = open.id, .group = open.group, .entry = {}, .generation = {}, .ok = false};
  if (machine == nullptr) return opened;
  absl::StatusOr<std::unique_ptr<MapReader>> reader = store_.PinForSnapshot(machine->space());
  if (!reader.ok()) return opened;
  opened.entry = machine->applied();
  opened.generation = machine->space().generation;
  opened.ok = true;
  opened.mode = machine->mode();
  opened.merged = machine->merged();
  View view{.space = machine->space(), .reader = *std::move(reader), .starts = {std::string()}};
  views_.insert_or_assign(open.group, std::move(view));
  return opened;
}

std::optional<Input> SnapshotWorker::Read(ReadChunk& read) {
  const auto found = views_.find(read.group);
  if (found == views_.end()) return std::nullopt;  // closed meanwhile
  View& view = found->second;
  ChunkRead answer{.id = read.id, .group = read.group, .number = read.number, .rows = {}};
  // A view that was reopened at the same entry has the same chunks. To resume a transfer, it reads up to the requested one.
  std::uint64_t at = std::min<std::uint64_t>(read.number, view.starts.size() - 1);
  for (std::size_t done = 0; done < options_.snapshot_seek_chunks; ++done, ++at) {
    absl::StatusOr<StateMachine::Chunk> chunk =
        StateMachine::ReadChunk(*view.reader, view.starts[at], options_.snapshot_chunk_bytes);
    answer.ok = store_.Check(view.space, chunk.status());
    if (!chunk.ok()) return answer;
    if (!chunk->last && at + 1 == view.starts.size()) view.starts.push_back(chunk->next);
    answer.number = at;
    answer.rows = chunk->rows;
    answer.last = chunk->last;
    if (at == read.number) return answer;
    if (chunk->last) {
      read.number = 0;
      return Read(read);
    }
  }
  queue_.PushBack(read);
  return std::nullopt;
}

void SnapshotWorker::Close(GroupId group) { views_.erase(group); }

std::optional<Input> SnapshotWorker::Install(const InstallChunk& install) {
  const MapSpace space{install.group, install.generation};
  ChunkInstalled installed{
      .id = install.id, .group = install.group, .number = install.number, .ok = false};
  // Bad bytes only restart the transfer.
  const auto failure = [&installed](const absl::Status& status) {
    const bool is_bad =
        absl::IsDataLoss(status) || status.code() == absl::StatusCode::kInvalidArgument;
    return is_bad ? Input(installed) : StopInput(StopReason::kStorageFailed);
  };
  if (install.number == 0) {
    if (const absl::Status dropped = store_.Drop(space); !dropped.ok()) return failure(dropped);
  }
  const absl::StatusOr<std::optional<StateCheck>> check =
      StateMachine::WriteChunk(store_, space, install.entry, install.rows.bytes(), install.last);
  if (!check.ok()) return failure(check.status());
  if (*check) return Check({installed, space, **check});
  installed.ok = true;
  return installed;
}

std::optional<Input> SnapshotWorker::Check(CheckSnapshot snapshot) {
  const absl::StatusOr<bool> finished = snapshot.check.GoOn(
      store_, std::min(options_.snapshot_check_chunks * options_.snapshot_chunk_bytes,
                       options_.snapshot_check_bytes));
  if (!finished.ok()) return snapshot.answer;
  if (!*finished) {
    queue_.PushBack(std::move(snapshot));
    return std::nullopt;
  }
  // Opening it finds what digests do not: replies without a session, or outside its window.
  const absl::StatusOr<StateMachine> opened =
      StateMachine::Open(store_, snapshot.space, options_.kv);
  snapshot.answer.ok = opened.ok();
  if (opened.ok() && opened->merged().sealed()) snapshot.answer.merged = opened->merged();
  return snapshot.answer;
}

}  // namespace quorate::host
