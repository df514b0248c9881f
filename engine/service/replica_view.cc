#include "engine/service/replica_view.h"

#include <algorithm>
#include <utility>

#include "engine/kv/txn_batch.h"
#include "engine/rows/overlay.h"

namespace quorate::service {
namespace {

class PinnedMap final : public MapPort {
 public:
  explicit PinnedMap(std::unique_ptr<MapReader> rows) : rows_(std::move(rows)) {}

  absl::StatusOr<std::optional<std::string>> Get(const MapSpace& /*space*/, Table table,
                                                 std::string_view key) const override {
    return rows_->Get(table, key);
  }
  absl::StatusOr<MapPage> Scan(const MapSpace& /*space*/, Table table, std::string_view from,
                               std::optional<std::string_view> to, MapLimit limit) const override {
    return rows_->Scan(table, from, to, limit);
  }
  absl::Status Write(const MapSpace& /*space*/, std::span<const MapChange> /*changes*/) override {
    UNREACHABLE("a query only reads");
  }
  absl::Status Drop(const MapSpace& /*space*/) override { UNREACHABLE("a query only reads"); }
  absl::StatusOr<std::vector<MapSpace>> Spaces() const override { UNREACHABLE("it has one space"); }
  absl::StatusOr<std::unique_ptr<MapReader>> Pin(const MapSpace& /*space*/) const override {
    UNREACHABLE("it is pinned");
  }
  void StartFlush(PortRequest /*id*/) override { UNREACHABLE("a query only reads"); }

 private:
  const std::unique_ptr<MapReader> rows_;
};

// A range ends its page after many absent rows, but only in an eventual era, so a strong one is not read while it has many
// tombstones left.
absl::StatusOr<OpResult> ReadState(const history::StoredState& state, const TxnOp& op,
                                   const TxnContext& context, std::uint64_t date_ms) {
  const KvMeta& meta = state.meta;
  const bool is_strong = meta.mode.mode == Mode::kStrong;
  if (std::holds_alternative<RangeOp>(op) && is_strong &&
      meta.row_count - meta.size.rows > context.sizes.max_batch_operations)
    return absl::ResourceExhaustedError("too many tombstones");
  const RowOverlay rows(state.map, state.space,
                        std::max(is_strong ? 0 : date_ms, meta.expired_before));
  absl::StatusOr<TxnResult> result =
      AnswerTxn({.compares = {}, .then = {op}, .otherwise = {}}, context, rows, meta);
  if (!result.ok()) return result.status();
  if (result->status == ReplyStatus::kTooBig)
    return absl::ResourceExhaustedError("the key is too long");
  return std::move(result->results.front());
}

}  // namespace

ReplicaView::ReplicaView(const Host& host, GroupId group)
    : host_(&host),
      space_(host.machine(group)->space()),
      meta_(host.machine(group)->stored().meta) {
  if (const Era* const era = host.replica().era(group)) date_ms_ = era->fence().read_time_ms();
}

void ReplicaView::Pin() {
  absl::StatusOr<std::unique_ptr<MapReader>> rows = host_->Pin(space_);
  host_->OnReadFailed(space_, rows.status());
  if (rows.ok()) pinned_ = std::make_unique<PinnedMap>(*std::move(rows));
}

absl::StatusOr<OpResult> ReplicaView::Read(const TxnOp& op, const TxnContext& context,
                                           RoundEnvironment& environment) {
  RowLoader* const loader = host_->loader();
  std::unique_ptr<DirectLoad> load;
  for (std::size_t tries = 0; !reads_pinned_; ++tries) {
    if (!environment.LockHost()) return absl::UnavailableError("the node is stopping");
    if (load != nullptr) std::exchange(load, nullptr)->Finish();
    reads_pinned_ = pinned_ != nullptr;
    absl::StatusOr<OpResult> result;
    const auto read = [&] {
      if (!reads_pinned_) result = ReadLive(op, context);
    };
    if (loader == nullptr || tries == max_load_tries_) {
      read();
    } else if (!loader->TryWithoutDisk(read)) {
      load = loader->TakeMissing();
    }
    environment.UnlockHost();
    if (reads_pinned_) break;
    if (load == nullptr) return result;
    SOMETIMES(true, "procedure.loaded_rows");
    load->Read();
  }
  SOMETIMES(true, "procedure.read_pinned_state");
  absl::StatusOr<OpResult> result =
      ReadState({*pinned_, space_, meta_, *context.limits}, op, context, date_ms_);
  if (absl::IsDataLoss(result.status()) && environment.LockHost()) {
    host_->OnReadFailed(space_, result.status());
    environment.UnlockHost();
  }
  return result;
}

absl::StatusOr<OpResult> ReplicaView::ReadLive(const TxnOp& op, const TxnContext& context) {
  const StateMachine* const machine = host_->machine(group());
  if (machine == nullptr) return absl::UnavailableError("no replica");
  is_consistent_ &= machine->space() == space_ && machine->applied() == meta_.applied &&
                    machine->merged() == meta_.merged;
  absl::StatusOr<OpResult> result = ReadState(machine->stored(), op, context, date_ms_);
  if (is_consistent_ || !result.ok() || !HasNewerRow(*result)) return result;
  return absl::AbortedError("the row is newer than the view");
}

// A procedure's clock stands still, so it must not see what was written after its start.
bool ReplicaView::HasNewerRow(const OpResult& result) const {
  const auto is_newer = [this](const Version& version) {
    return !is_eventual() && version.era == meta_.mode.era &&
           version.ord > meta_.applied.index.value();
  };
  return is_newer(result.version) || std::ranges::any_of(result.rows, is_newer, &ReplyRow::version);
}

}  // namespace quorate::service
