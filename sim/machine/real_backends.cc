#include "sim/machine/real_backends.h"

#include <algorithm>
#include <array>
#include <utility>
#include "sim/check/late_writes.h"
#include "storage/keys.h"
#include "storage/rows.h"

namespace quorate::sim {
namespace {

// A buffered row takes about 200 bytes.
constexpr std::array<std::size_t, 4> kBufferCacheBytes = {0, 1024, 2048, 65536};
static_assert(kBufferCacheBytes.back() < RowCache::kBytesPerIndexShard);
constexpr std::array<std::size_t, 3> kBufferFlushBytes = {512, 2048, 16384};

Choice BackendChoice(const Shared& shared, std::string_view site, NodeId node) {
  return {shared.config.cluster.options.seed, site, NodeKey(node)};
}

bool MayDamageDisks(const RunConfig& config) {
  return config.disk.damage.mtbf_ns.Highest() > 0 || config.aim.is_on() ||
         std::ranges::any_of(config.schedule, [](const ScheduleEntry& entry) {
           return std::holds_alternative<DamageAction>(entry.action);
         });
}

// A repaired Raft entry differs from the original in its first field, the chain, and so in its seal.
std::string_view WithoutChecksums(std::string_view row) {
  return row.size() < 2 * kSealBytes ? row : row.substr(kSealBytes, row.size() - 2 * kSealBytes);
}

// Reads report corrupt rows to the checks, but not the damage of segment files.
void ReportBadOriginEntries(Shared& shared, NodeId node, const std::set<std::string>& bad_keys) {
  const bool has_entry = std::ranges::any_of(bad_keys, [](const std::string& key) {
    const std::optional<LogKey> row = ParseLogKey(key);
    return row && row->tag == LogTag::kOriginEntry;
  });
  if (has_entry) shared.Watch([&](Invariants& watch) { watch.late_writes().OnLogDamaged(node); });
}

}  // namespace

// ---- the segment log -----------------------------------------------------------------------------------

SegmentBackend::SegmentBackend(Shared& shared, NodeId node, MemKv& reference)
    : CheckedKv(shared.verdicts, NodeName(node) + ": the segment log", reference),
      shared_(shared),
      segment_bytes_(static_cast<std::size_t>(shared.config.disk.segment_bytes)),
      crashes_(BackendChoice(shared, "segment.crash", node)),
      mirror_syncs_(BackendChoice(shared, "segment.mirror_sync", node)),
      node_(node) {}

absl::Status SegmentBackend::CreateFiles() {
  files_ = LogFiles();
  is_main_damaged_ = is_mirror_damaged_ = false;
  has_files_ = true;
  was_killed_ = was_torn_ = was_rotating_ = false;
  KvBatch rows;
  for (const auto& [key, value] : reference().rows()) rows.emplace_back(KvPut{key, value});
  bad_keys_.clear();
  if (MayDamageDisks(shared_.config)) history_.emplace().OnWrite(rows, {});
  const absl::StatusOr<std::unique_ptr<MirroredKv>> log = files_.Open(segment_bytes_);
  absl::Status status = log.ok() ? (*log)->Write(std::move(rows)) : log.status();
  if (status.ok()) status = (*log)->Sync();
  files_.Complete(files_.issued());
  return status;
}

absl::Status SegmentBackend::Open() {
  log_.reset();
  if (!has_files_) {
    if (absl::Status status = CreateFiles(); !status.ok()) return status;
  }
  absl::StatusOr<std::unique_ptr<MirroredKv>> log = files_.Open(segment_bytes_);
  if (!log.ok()) return log.status();
  log_ = *std::move(log);
  is_opening_ = true;
  has_new_damage_ = is_scrubbing_ = false;
  CheckRecoveryDamage(log_->damage());
  if (!log_->damage().ok()) Mark(shared_, "segment.opened_with_damage");
  if (std::exchange(was_torn_, false)) Mark(shared_, "segment.recovered_from_torn_write");
  if (std::exchange(was_rotating_, false)) Mark(shared_, "segment.recovered_from_rotation");
  if (std::exchange(was_killed_, false)) {
    Mark(shared_, "segment.recovered_from_page_cache");
    // The checkers count what survived the kill as durable, so no crash interrupts this recovery.
    // What a failed sync left in the page cache must be rewritten, which a damaged log does only at its first use.
    if (had_failed_ && !log_->damage().ok()) CheckStatus(log_->Sync(), false);
    files_.Complete(files_.issued());
  }
  return absl::OkStatus();
}

absl::Status SegmentBackend::Write(KvBatch batch) {
  const absl::Status injected = reference().Write(batch);
  if (!injected.ok()) files_.main().FailNext(injected);
  const SimFiles::Counts before = files_.main().counts();
  const std::uint64_t begin = files_.issued();
  for (const KvChange& change : batch) {
    if (const auto* const put = std::get_if<KvPut>(&change)) bad_keys_.erase(put->key);
  }
  KvBatch kept = history_ ? batch : KvBatch();
  absl::Status status = log_->Write(std::move(batch));
  CheckStatus(status, files_.main().has_failed());
  if (!injected.ok()) return status;
  if (history_)
    history_->OnWrite(std::move(kept),
                      files_.issued() > begin ? files_.main().LastWrite() : SimFiles::Extent());
  const SimFiles::Counts& after = files_.main().counts();
  // A write syncs only to start a segment, and reads only to move rows out of the oldest one.
  unsynced_.push_back({reference().written(), begin, files_.issued(), after.syncs > before.syncs});
  if (after.reads > before.reads) Mark(shared_, "segment.cleaned");
  if (after.reuses > before.reuses) Mark(shared_, "segment.file_reused");
  return status;
}

absl::Status SegmentBackend::SyncUpTo(std::uint64_t upto) {
  absl::Status injected = reference().SyncUpTo(upto);
  if (!injected.ok()) files_.main().FailNext(injected);
  absl::Status status = log_->Sync();
  CheckStatus(status, files_.main().has_failed());
  if (!injected.ok()) return injected;  // even if the log had nothing left to sync
  // A node syncs the mirror once a second, which is after a few writes of a simulation.
  is_mirror_synced_ = mirror_syncs_.Below(4) == 0;
  if (status.ok() && is_mirror_synced_) status = log_->SyncMirror();
  if (history_) history_->OnSync();
  if (history_ && is_mirror_synced_ && !is_mirror_damaged_) history_->OnMirrorSync();
  files_.Complete(files_.issued());
  unsynced_.clear();
  if (std::exchange(is_opening_, false) && !has_new_damage_ && !is_scrubbing_)
    is_main_damaged_ = is_mirror_damaged_ = false;
  return status;
}

ScrubStep SegmentBackend::Scrub(std::size_t max_bytes) {
  if (!std::exchange(is_scrubbing_, true)) has_new_damage_ = false;
  const std::uint64_t before = files_.issued();
  quorate::ScrubStep step = log_->Scrub(max_bytes);
  if (files_.issued() > before) is_mirror_synced_ = false;
  if (!step.ends_pass) return step;
  is_scrubbing_ = false;
  if (!has_damaged_files() || has_new_damage_) return step;
  files_.Complete(files_.issued());
  is_main_damaged_ = is_mirror_damaged_ = false;
  return step;
}

std::vector<std::string> SegmentBackend::KeysAt(std::uint64_t salt) const {
  Choice choice(salt, "segment.damage", 0);
  if (log_ == nullptr || choice.Below(8) == 0) return {};
  const std::optional<SimFiles::Damage> damage = SimFiles(files_.main()).Inject(choice);
  if (!damage) return {};
  const std::string_view file = files_.main().Content(damage->file);
  std::vector<std::string> keys;
  for (const auto& [key, value] : reference().rows()) {
    const std::size_t from = damage->at + 1 - std::min(damage->at + 1, value.size());
    const std::string_view around =
        file.substr(from, damage->at - from + damage->size + value.size() - 1);
    if (!IsLogMetadataKey(key) && around.contains(value)) keys.push_back(key);
  }
  return keys;
}

bool SegmentBackend::Damage(std::uint64_t salt) {
  if (log_ == nullptr) return false;
  for (std::string& key : KeysAt(salt)) bad_keys_.insert(std::move(key));
  ReportBadOriginEntries(shared_, node_, bad_keys_);
  Choice choice(salt, "segment.damage", 0);
  const bool hits_mirror = choice.Below(8) == 0;
  if (!(hits_mirror ? files_.mirror() : files_.main()).Inject(choice)) return false;
  (hits_mirror ? is_mirror_damaged_ : is_main_damaged_) = true;
  has_new_damage_ = true;
  if (history_ && hits_mirror) history_->OnMirrorDamaged();
  CompareOnly(IsLogMetadataKey);
  return true;
}

std::uint64_t SegmentBackend::EndOfWrite(std::uint64_t number) const {
  std::uint64_t end = files_.completed();
  for (const UnsyncedWrite& write : unsynced_) {
    if (write.number <= number) end = std::max(end, write.end);
  }
  return end;
}

void SegmentBackend::Crash(std::uint64_t keep) {
  Choice choice(crashes_.Bits(), "segment.tear", 0);
  const std::uint64_t kept = reference().durable() + keep;
  // Closing issues the operations of an orderly shutdown, which the crash may interrupt too.
  log_.reset();
  const std::uint64_t synced = files_.completed();
  const std::uint64_t first = EndOfWrite(kept);
  const std::uint64_t last =
      kept >= reference().written()
          ? files_.issued()
          : EndOfWrite(choice.Below(2) == 0 ? kept + 1 : reference().written());
  const std::uint64_t crash_at = first + choice.Below(last - first + 1);
  was_rotating_ = std::ranges::any_of(unsynced_, [crash_at](const UnsyncedWrite& write) {
    return write.rotates && write.begin < crash_at && crash_at < write.end;
  });
  // A rotation syncs the full segment, and the mirror learns of that only with the next sync.
  const bool has_rotated = std::ranges::any_of(unsynced_, [crash_at](const UnsyncedWrite& write) {
    return write.rotates && write.begin < crash_at;
  });
  unsynced_.clear();
  was_killed_ = choice.Below(4) == 0;
  had_failed_ = files_.main().has_failed();
  files_.Complete(first);
  if (keep > 0 && !was_killed_) files_.WriteBack();
  files_.Complete(crash_at);
  const bool is_mirror_behind =
      is_opening_ || has_rotated || (!was_killed_ && !is_mirror_synced_) ||
      (crash_at > synced && (!was_killed_ || files_.has_mirror_operation_in_flight()));
  was_torn_ = files_.Kill(choice);
  if (!was_killed_ && files_.CutPower(choice)) was_torn_ = true;

  // The checkers need to know now what survived. The next boot recovers from the untouched files.
  LogFiles copy = files_;
  const absl::StatusOr<std::unique_ptr<MirroredKv>> log = copy.Open(segment_bytes_);
  const bool may_lose_metadata = is_main_damaged_ && (is_mirror_damaged_ || is_mirror_behind);
  const std::uint64_t written = reference().written();
  has_lost_metadata_ =
      !CrashReferenceTo(log.ok() ? absl::StatusOr<const KvReader*>(log->get()) : log.status(),
                        may_lose_metadata ? Losses::kExcused : Losses::kForbidden);
  has_lost_synced_writes_ = has_lost_metadata_ && log.ok();
  if (!history_ || !log.ok()) return;
  if (!has_lost_metadata_) history_->Undo(written - reference().written());
  if (shared_.has_repairable_damage) OnRecoveredFromDamage(**log);
}

void SegmentBackend::OnRecoveredFromDamage(const KvReader& recovered) {
  constexpr std::size_t kAll = std::numeric_limits<std::size_t>::max();
  KvPage page = recovered.Scan("", std::nullopt, {.rows = kAll, .bytes = kAll}).value_or(KvPage());
  KvImage rows;
  for (KvRow& row : page.rows) rows.emplace(std::move(row.key), std::move(row.value));
  if (has_lost_synced_writes_) {
    Mark(shared_, "segment.damage_taken_for_torn_write");
    const std::optional<std::string> wrong = history_->RollBackTo(rows, files_.main());
    shared_.verdicts.Expect(Check::kBackendRecovery, !wrong,
                            [&] { return NodeName(node_) + ": the segment log " + *wrong; });
    reference().Replace(history_->rows());
  }
  bad_keys_.clear();
  for (const auto& [key, value] : reference().rows()) {
    const auto row = rows.find(key);
    if (row == rows.end() || WithoutChecksums(row->second) != WithoutChecksums(value))
      bad_keys_.insert(key);
  }
  ReportBadOriginEntries(shared_, node_, bad_keys_);
}

// ---- the write buffer ----------------------------------------------------------------------------------

BufferBackend::BufferBackend(Shared& shared, NodeId node, MemKv& reference,
                             std::function<std::int64_t()> load_end)
    : CheckedKv(shared.verdicts, NodeName(node) + ": the write buffer", reference),
      shared_(shared),
      boots_(BackendChoice(shared, "buffer.boot", node)),
      steps_(BackendChoice(shared, "buffer.step", node)),
      crashes_(BackendChoice(shared, "buffer.crash", node)),
      read_choices_(BackendChoice(shared, "buffer.read", node)),
      load_end_(std::move(load_end)) {}

void BufferBackend::Open() {
  flush_.reset();
  reads_.reset();
  buffer_.reset();
  disk_.Replace(reference().rows());
  const std::size_t cache_bytes = kBufferCacheBytes[boots_.Below(kBufferCacheBytes.size())];
  buffer_ = std::make_unique<BufferedKv>(disk_, cache_bytes);
  gaps_ = std::make_unique<GapCache>(
      *buffer_, [] { return MonoTime(); }, Duration());
  reads_ = std::make_unique<SimBackgroundReads>(
      shared_, read_choices_,
      SimBackgroundReads::Store{*buffer_, *gaps_, *this, [this] { BeginFlush(); }, load_end_});
  flush_bytes_ = kBufferFlushBytes[boots_.Below(kBufferFlushBytes.size())];
  flushed_upto_ = reference().written();
}

absl::Status BufferBackend::Write(KvBatch batch) {
  if (absl::Status injected = reference().Write(batch); !injected.ok()) return injected;
  absl::Status status = gaps_->Write(std::move(batch));
  CheckStatus(status, disk_.failed());
  if (!flush_) {
    if (buffer_->unsynced_bytes() >= flush_bytes_) BeginFlush();
    return status;
  }
  Mark(shared_, "buffer.written_during_flush");
  if (steps_.Below(2) == 0 && !buffer_->WriteNextLayer(*flush_)) return FinishFlush();
  return status;
}

void BufferBackend::BeginFlush() {
  if (flush_) FinishFlush().IgnoreError();  // the buffer repeats the error in the next flush
  flush_ = buffer_->BeginSync();
  flushing_upto_ = reference().written();
}

absl::Status BufferBackend::FinishFlush() {
  absl::Status status = buffer_->FinishSync(*std::exchange(flush_, std::nullopt));
  CheckStatus(status, disk_.failed());
  if (status.ok()) flushed_upto_ = flushing_upto_;
  return status;
}

absl::Status BufferBackend::SyncUpTo(std::uint64_t upto) {
  const absl::Status injected = reference().SyncUpTo(upto);
  if (injected.ok() && upto <= flushed_upto_) return absl::OkStatus();
  if (!flush_ || flushing_upto_ < upto) BeginFlush();
  if (!injected.ok()) disk_.FailNextSync(injected);
  return FinishFlush();
}

void BufferBackend::Crash(std::uint64_t keep) {
  const std::uint64_t bits = crashes_.Bits();
  if (keep >= reference().unsynced() && keep > 0) {
    BeginFlush();
    FinishFlush().IgnoreError();
  }
  const std::uint64_t layers = keep == 0 ? 0 : Below(bits, disk_.unsynced() + 1);
  if (disk_.unsynced() > 0) Mark(shared_, "buffer.crashed_during_flush");
  disk_.Crash(layers);
  CrashReferenceTo(&disk_);
}

}  // namespace quorate::sim
