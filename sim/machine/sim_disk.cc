#include "sim/machine/sim_disk.h"

#include <algorithm>
#include <string>

#include "engine/rows/row.h"
#include "sim/check/conflicts.h"
#include "sim/check/eras/checkers.h"
#include "sim/machine/real_backends.h"
#include "sim/shared/quiet.h"
#include "storage/keys.h"
#include "storage/state/read_ahead.h"

namespace quorate::sim {
namespace {

// A boot reads a store from end to end, and counts as so many reads.
constexpr std::int64_t kReadsOfABoot = 16;
// It writes as much as many syncs do.
constexpr std::int64_t kSyncsOfAFlush = 8;
constexpr std::int64_t kMostAtRest = kWhole / 4;

absl::Status Injected(const char* what) { return absl::UnavailableError(what); }

void Inject(Shared& shared, NodeId node, const std::string& fault, std::uint64_t count = 1) {
  shared.injected.Add(fault, count);
  if (shared.trace.textual()) shared.trace.Say("fault " + fault + " " + NodeName(node));
}

void Extend(std::array<std::int64_t, 2>& ends, std::int64_t until, std::optional<StorePart> store) {
  for (std::size_t part = 0; part < ends.size(); ++part) {
    if (!store || static_cast<std::size_t>(*store) == part)
      ends[part] = std::max(ends[part], until);
  }
}

class ViewOnDisk final : public MapReader {
 public:
  ViewOnDisk(SimDisk& disk, MapSpace space, std::unique_ptr<MapReader> rows)
      : disk_(disk), space_(space), rows_(std::move(rows)) {}

  absl::StatusOr<std::optional<std::string>> Get(Table table, std::string_view key) const override {
    if (absl::Status failed = disk_.ReadState(space_, table, key); !failed.ok()) return failed;
    return rows_->Get(table, key);
  }
  absl::StatusOr<MapPage> Scan(Table table, std::string_view from,
                               std::optional<std::string_view> to, MapLimit limit) const override {
    if (absl::Status failed = disk_.ReadState(space_, table, from); !failed.ok()) return failed;
    return rows_->Scan(table, from, to, limit);
  }

 private:
  SimDisk& disk_;
  MapSpace space_;
  std::unique_ptr<MapReader> rows_;
};

}  // namespace

SimDisk::SimDisk(Shared& shared, NodeId node) : shared_(shared), node_(node), fates_(shared, node) {
  const DiskConfig& config = shared.config.disk;
  const std::uint64_t entity = NodeKey(node);
  const ChoiceSeed seed = shared.seed;
  sync_ = config.sync_ns.At(entity);
  read_ = config.read_ns.At(entity);
  work_ = config.work_ns.At(entity);
  flush_ = config.flush_ns.At(entity);
  write_error_ = config.write_error_parts.At(entity);
  sync_error_ = config.sync_error_parts.At(entity);
  map_error_ = config.map_error_parts.At(entity);
  corrupt_ = config.corrupt_row_parts.At(entity);
  lying_sync_ = config.lying_sync_parts.At(entity);
  tail_ = config.tail_parts.At(entity);
  self_flush_ = config.self_flush_parts.At(entity);
  sync_time_ = Choice(seed, "disk.sync", entity);
  read_time_ = Choice(seed, "disk.read", entity);
  work_time_ = Choice(seed, "disk.work", entity);
  flush_time_ = Choice(seed, "disk.flush", entity);
  write_error_choice_ = Choice(seed, "disk.write_error", entity);
  sync_error_choice_ = Choice(seed, "disk.sync_error", entity);
  map_error_choice_ = Choice(seed, "disk.map_error", entity);
  lying_sync_choice_ = Choice(seed, "disk.lying_sync", entity);
  corrupt_choice_ = Choice(seed, "disk.corrupt_row", entity);
  at_rest_choice_ = Choice(seed, "disk.corrupt_at_rest", entity);
  flush_error_choice_ = Choice(seed, "disk.flush_error", entity);
  self_flush_choice_ = Choice(seed, "disk.self_flush", entity);
  tail_choice_ = Choice(seed, "disk.tail", entity);
  kept_log_ = Choice(seed, "disk.kept_log", entity);
  kept_map_ = Choice(seed, "disk.kept_map", entity);
  if (config.segment_bytes == 0) return;
  segments_ = std::make_unique<SegmentBackend>(shared, node, log);
  buffer_ = std::make_unique<BufferBackend>(shared, node, map, [this] { return LoadEnd(); });
}

SimDisk::~SimDisk() = default;

absl::Status SimDisk::Open() {
  first_failed_read_.reset();
  has_lasting_read_errors_ = false;
  if (!segments_) return absl::OkStatus();
  buffer_->Open();
  return segments_->Open();
}

Kv& SimDisk::log_backend() { return segments_ ? static_cast<Kv&>(*segments_) : log; }
Kv& SimDisk::map_backend() { return buffer_ ? static_cast<Kv&>(*buffer_) : map; }

SimBackgroundReads* SimDisk::background_reads() const {
  return buffer_ ? buffer_->background_reads() : nullptr;
}

absl::Status SimDisk::SyncLog(std::uint64_t upto) {
  return segments_ ? segments_->SyncUpTo(upto) : log.SyncUpTo(upto);
}

absl::Status SimDisk::SyncMap(std::uint64_t upto) {
  return buffer_ ? buffer_->SyncUpTo(upto) : map.SyncUpTo(upto);
}

void SimDisk::BeginMapFlush() {
  if (buffer_) buffer_->BeginFlush();
}

void SimDisk::Crash(const Kept& kept) {
  const std::uint64_t of_log = std::min(kept.log, log.unsynced());
  const std::uint64_t of_map = std::min(kept.map, map.unsynced());
  if (segments_) {
    segments_->Crash(of_log);
    buffer_->Crash(of_map);
  } else {
    log.Crash(of_log);
    map.Crash(of_map);
  }
}

void SimDisk::ReplaceLog(KvImage image) {
  log.Replace(std::move(image));
  if (segments_) segments_->DiscardFiles();
}

std::int64_t SimDisk::EndOf(std::int64_t ns, std::optional<StorePart> store) {
  const std::int64_t now = shared_.now();
  ns *= SlowFactor(store);
  const std::int64_t end = std::max(now + ns, StalledUntil(store));
  busy_until_ = std::max(busy_until_, end);
  if (end - now > patience_ns_) troubled_until_ = std::max(troubled_until_, end);
  return end;
}

std::int64_t SimDisk::Tail() {
  const NodeFates::Strike strike = fates_.Ask(NodeSite::kTail, tail_choice_, NowOf(tail_));
  if (healed || !strike.bits) return 0;
  const std::int64_t ns = fates_.scripted() ? static_cast<std::int64_t>(*strike.bits)
                                            : Sample(shared_.config.disk.tail_ns, *strike.bits);
  fates_.Note(NodeSite::kTail, strike.nth, ns);
  Inject(shared_, node_, "disk.tail");
  return ns;
}

void SimDisk::Slow(std::int64_t until, std::int64_t factor, std::optional<StorePart> store) {
  std::erase_if(slow_, [this](const Slowness& one) { return one.until <= shared_.now(); });
  slow_.push_back({until, factor, store});
}

std::int64_t SimDisk::SlowFactor(std::optional<StorePart> store) const {
  std::int64_t factor = 1;
  for (const Slowness& one : slow_) {
    if (shared_.now() < one.until && (!one.store || one.store == store))
      factor = std::max(factor, one.factor);
  }
  return factor;
}

void SimDisk::Stall(std::int64_t until, std::optional<StorePart> store) {
  if (store == StorePart::kMap && map_stalled_until_ <= shared_.now())
    map_written_at_stall_ = map.written();
  std::int64_t& end = !store                     ? stalled_until
                      : store == StorePart::kLog ? log_stalled_until_
                                                 : map_stalled_until_;
  end = std::max(end, until);
}

std::int64_t SimDisk::StalledUntil(std::optional<StorePart> store) const {
  if (!store) return stalled_until;
  return std::max(stalled_until,
                  store == StorePart::kLog ? log_stalled_until_ : map_stalled_until_);
}

void SimDisk::FailReads(std::int64_t until, std::optional<StorePart> store) {
  shared_.has_repairable_damage = true;
  Extend(reads_fail_until_, until, store);
}

void SimDisk::FailWrites(std::int64_t until, std::optional<StorePart> store) {
  Extend(writes_fail_until_, until, store);
}

bool SimDisk::FailsReads(std::optional<StorePart> store) const {
  return shared_.now() < (store ? reads_fail_until_[static_cast<std::size_t>(*store)]
                                : std::ranges::max(reads_fail_until_));
}

absl::Status SimDisk::ReadState(const MapSpace& space, Table table, std::string_view key) {
  constexpr std::int64_t kTimeoutsOfLastingError = 4;
  if (!FailsReads(StorePart::kMap)) {
    if (!shared_.is_in_service) shared_.unreadable_states.erase({node_, space.group});
    return absl::OkStatus();
  }
  const Options& options = shared_.config.cluster.options;
  const std::uint64_t salt = Mix(Mix(options.seed, NameKey("disk.cached_keys")), NodeKey(node_));
  const std::uint64_t place = Mix(NameKey(key), static_cast<std::uint64_t>(table));
  if (Below(salt, 2) == 0 && Below(Mix(salt, place), 2) == 0) return absl::OkStatus();
  shared_.unreadable_states.emplace(node_, space.group);
  first_failed_read_ = first_failed_read_.value_or(shared_.now());
  if (shared_.now() - *first_failed_read_ >=
      kTimeoutsOfLastingError * options.election_timeout_max.ns) {
    has_lasting_read_errors_ = true;
    hit_states_.insert(space);
    shared_.Watch([&](Invariants& watch) { watch.eras().record.disks.OnStateLost(node_); });
  }
  return Injected("injected: read failed");
}

void SimDisk::NoteHitState(std::string_view map_key) {
  if (const std::optional<MapSpace> space = ParseMapSpace(map_key)) hit_states_.insert(*space);
}

void SimDisk::NoteCorruptStates() {
  for (const std::string& key : map.corrupt_keys()) NoteHitState(key);
}

void SimDisk::ReadLog() {
  if (FailsReads(StorePart::kLog))
    Stall(reads_fail_until_[static_cast<std::size_t>(StorePart::kLog)], StorePart::kLog);
}

bool SimDisk::FailsWrite(StorePart store) {
  bool fails = shared_.now() < writes_fail_until_[static_cast<std::size_t>(store)];
  return TakeOrder(fails);
}

bool SimDisk::IsBacklogged() const {
  constexpr std::uint64_t kBatchesInMemory = 4;
  return map_stalled_until_ > shared_.now() &&
         map.written() >= map_written_at_stall_ + kBatchesInMemory;
}

void SimDisk::OnSynced(std::int64_t took_ns) {
  const std::int64_t heartbeat_ns = shared_.config.cluster.options.heartbeat.ns;
  const Speed speed = took_ns <= heartbeat_ns / 16  ? Speed::kFast
                      : took_ns >= heartbeat_ns / 2 ? Speed::kSlow
                                                    : Speed::kMedium;
  sync_streak_ = {speed, sync_streak_.speed == speed ? sync_streak_.syncs + 1 : 1, shared_.now()};
}

void SimDisk::Heal(std::int64_t bound_ns) {
  for (Dist* dist : {&sync_, &read_, &work_, &flush_}) *dist = Bounded(*dist, bound_ns);
  fates_.Bound(bound_ns);
  stalled_until = log_stalled_until_ = map_stalled_until_ = 0;
  slow_.clear();
  full = fail_next_sync = fail_next_write = fail_next_map_write = false;
  lies_until = 0;
  reads_fail_until_ = writes_fail_until_ = {};
  healed = true;
}

std::int64_t SimDisk::NowOf(std::int64_t parts) const {
  return healed || IsQuiet(shared_.config.time, shared_.now()) ? 0 : parts;
}

// What is written strikes whatever the budget says: it was asked when the script was made.
bool SimDisk::Strikes(NodeSite site, Choice& choice, std::int64_t parts, const char* name) {
  const NodeFates::Strike strike = fates_.Ask(site, choice, NowOf(parts));
  if (healed || !strike.bits) return false;
  const std::size_t node = shared_.EndpointOf(node_);
  if (!fates_.scripted() && !shared_.budget.MayHurt(node)) return false;
  fates_.Note(site, strike.nth, 0);
  shared_.budget.Set(node, Hurt::kFailed);
  Inject(shared_, node_, name);
  return true;
}

// Ordered and counted by the schedule, perhaps a life ago: it is in this one that something failed.
bool SimDisk::TakeOrder(bool& fail_next) {
  if (!std::exchange(fail_next, false)) return false;
  shared_.budget.Set(shared_.EndpointOf(node_), Hurt::kFailed);
  return true;
}

bool SimDisk::WriteFails() {
  if (TakeOrder(fail_next_write) || FailsWrite(StorePart::kLog)) return true;
  return Strikes(NodeSite::kWriteError, write_error_choice_, write_error_, "disk.write_error");
}
bool SimDisk::MapWriteFails() {
  if (TakeOrder(fail_next_map_write) || FailsWrite(StorePart::kMap)) return true;
  return Strikes(NodeSite::kMapError, map_error_choice_, map_error_, "disk.map_error");
}
bool SimDisk::FlushFails() {
  if (FailsWrite(StorePart::kMap)) return true;
  return Strikes(NodeSite::kSyncError, flush_error_choice_,
                 std::min(sync_error_ * kSyncsOfAFlush, kWhole), "disk.flush_error");
}
bool SimDisk::SyncFails() {
  if (TakeOrder(fail_next_sync) || FailsWrite(StorePart::kLog)) return true;
  return Strikes(NodeSite::kSyncError, sync_error_choice_, sync_error_, "disk.sync_error");
}

bool SimDisk::SyncLies() {
  if (lies_until <= shared_.now()) {
    const NodeFates::Strike strike =
        fates_.Ask(NodeSite::kLyingSync, lying_sync_choice_, NowOf(lying_sync_));
    if (healed || !strike.bits || !shared_.fault_model.Admit(risk::LyingSync{})) return false;
    fates_.Note(NodeSite::kLyingSync, strike.nth, 0);
  }
  Inject(shared_, node_, "disk.lying_sync");
  has_lied_ = true;
  return true;
}

void SimDisk::MaybeCorrupt(MemKv& kv, std::string_view from, std::optional<std::string_view> to) {
  if (!corrupts()) return;
  const NodeFates::Strike strike = fates_.Ask(NodeSite::kCorrupt, corrupt_choice_, NowOf(corrupt_));
  if (!MayStrike(strike)) return;
  Spoil(strike, [&]() -> std::size_t {
    return to ? kv.CorruptRange(from, to, *strike.bits)
              : (kv.CorruptRow(from, *strike.bits) ? 1 : 0);
  });
}

void SimDisk::MaybeCorruptOne(
    absl::FunctionRef<std::optional<std::string>(std::uint64_t bits)> place) {
  if (!corrupts()) return;
  const NodeFates::Strike strike = fates_.Ask(NodeSite::kCorrupt, corrupt_choice_, NowOf(corrupt_));
  if (!MayStrike(strike)) return;
  const std::optional<std::string> key = place(*strike.bits);
  Spoil(strike, [&]() -> std::size_t { return key && log.CorruptRow(*key, *strike.bits) ? 1 : 0; });
}

void SimDisk::MaybeCorruptAtRest() {
  if (!corrupts()) return;
  const NodeFates::Strike strike = fates_.Ask(
      NodeSite::kCorrupt, at_rest_choice_, NowOf(std::min(corrupt_ * kReadsOfABoot, kMostAtRest)));
  if (!MayStrike(strike)) return;
  MemKv& kv = Below(*strike.bits, 4) == 0 ? map : log;
  if (kv.rows().empty()) return;
  const auto nth = static_cast<std::ptrdiff_t>(Below(Mix(*strike.bits), kv.rows().size()));
  const std::string key = std::next(kv.rows().begin(), nth)->first;
  Spoil(strike, [&]() -> std::size_t { return kv.CorruptRow(key, *strike.bits) ? 1 : 0; });
}

bool SimDisk::MayStrike(const NodeFates::Strike& strike) {
  if (!strike.bits) return false;
  const std::size_t node = shared_.EndpointOf(node_);
  return (fates_.scripted() || shared_.budget.MayDamage(node)) &&
         shared_.fault_model.Admit(risk::DiskLoss{node_});
}

void SimDisk::Spoil(const NodeFates::Strike& strike,
                    absl::FunctionRef<std::size_t()> corrupt_rows) {
  const std::size_t rows = corrupt_rows();
  if (rows == 0) return;
  shared_.budget.Set(shared_.EndpointOf(node_), Hurt::kDamaged);
  NoteCorruptStates();
  fates_.Note(NodeSite::kCorrupt, strike.nth, static_cast<std::int64_t>(*strike.bits));
  Inject(shared_, node_, "disk.corrupt_row", rows);
  shared_.Watch([&](Invariants& watch) { watch.eras().record.disks.OnStateLost(node_); });
}

bool SimDisk::FlushesItself() {
  const NodeFates::Strike strike =
      fates_.Ask(NodeSite::kSelfFlush, self_flush_choice_, self_flush_);
  if (strike.bits) fates_.Note(NodeSite::kSelfFlush, strike.nth, 0);
  return strike.bits.has_value();
}

Kept SimDisk::KeptInCrash() {
  const std::uint64_t log_bits = kept_log_.Bits();
  const std::uint64_t map_bits = kept_map_.Bits();
  const auto unsynced =
      static_cast<CrashUnsynced>(shared_.config.disk.crash_unsynced.At(NodeKey(node_)));
  Kept kept{log.unsynced(), map.unsynced()};
  if (unsynced == CrashUnsynced::kKeep) return kept;
  kept.log = unsynced == CrashUnsynced::kLoseAll ? 0 : Below(log_bits, log.unsynced() + 1);
  // Half of the time all the way back to the last flush: the far end is where replay is longest.
  kept.map = Below(map_bits, 2) == 0 ? 0 : Below(Mix(map_bits), map.unsynced() + 1);
  return kept;
}

// ---- the log port --------------------------------------------------------------------------------------

SimLog::SimLog(Shared& shared, NodeId node, std::uint32_t life, SimDisk& disk, LogStore store,
               Breaker& breaker)
    : shared_(shared),
      node_(node),
      life_(life),
      disk_(disk),
      store_(std::move(store)),
      breaker_(breaker) {
  durable_.batch = disk.log.written();
}

void SimLog::Fail(PersistSeq seq) {
  failed_at_ = seq;
  Event event;
  event.kind = EventKind::kSyncDone;
  event.node = static_cast<std::uint16_t>(node_.value());
  event.life = life_;
  event.a = ++sync_number_;
  syncing_.reset();
  shared_.queue.Push(disk_.SyncEnd(), event);
}

void SimLog::Append(PersistSeq seq, std::span<const LogRecord> records) {
  breaker_.Pass();
  if (failed_at_) return;
  if (disk_.WriteFails()) disk_.log.FailNextWrite(Injected("injected: write failed"));
  const absl::Status status = store_.Append(seq, records);
  if (!status.ok()) {
    Fail(seq);
    return;
  }
  appended_ = seq;
  unsynced_.push_back(Mark{seq, disk_.log.written()});
}

void SimLog::Sync() {
  breaker_.Pass();
  if (failed_at_ || unsynced_.empty()) return;
  wanted_ = true;
  if (!syncing_) StartSync();
}

void SimLog::StartSync() {
  wanted_ = false;
  syncing_ = unsynced_.back();
  sync_begun_ns_ = shared_.now();
  Event event;
  event.kind = EventKind::kSyncDone;
  event.node = static_cast<std::uint16_t>(node_.value());
  event.life = life_;
  event.a = ++sync_number_;
  sync_ends_ns_ = disk_.SyncEnd();
  shared_.queue.Push(sync_ends_ns_, event);
}

std::optional<Input> SimLog::OnSyncDone(std::uint64_t number) {
  if (number != sync_number_) return std::nullopt;
  if (disk_.StalledUntil(StorePart::kLog) > shared_.now()) {
    Event event;
    event.kind = EventKind::kSyncDone;
    event.node = static_cast<std::uint16_t>(node_.value());
    event.life = life_;
    event.a = number;
    sync_ends_ns_ = disk_.EndOfStall(StorePart::kLog);
    shared_.queue.Push(sync_ends_ns_, event);
    return std::nullopt;
  }
  if (failed_at_) return PersistFailed{*failed_at_};
  REQUIRE(syncing_.has_value());
  const bool fails = disk_.SyncFails();
  if (fails) disk_.log.FailNextSync(Injected("injected: sync failed"));
  const bool lies = !fails && !disk_.log.failed() && disk_.SyncLies();
  const absl::Status status = lies ? absl::OkStatus() : disk_.SyncLog(syncing_->batch);
  if (!status.ok()) {
    failed_at_ = Next(durable_.seq);
    return PersistFailed{*failed_at_};
  }
  durable_ = *syncing_;
  syncing_.reset();
  // A sync that does what it says keeps what earlier ones only said, too.
  if (!lies) {
    held_ = durable_.seq;
    lied_.clear();
  }
  while (!unsynced_.empty() && unsynced_.front().seq <= durable_.seq) {
    if (lies) lied_.push_back(unsynced_.front());
    unsynced_.pop_front();
  }
  const Duration took{shared_.now() - sync_begun_ns_};  // a paused process measures its pause too
  disk_.OnSynced(sync_ends_ns_ - sync_begun_ns_);
  if (wanted_ && !unsynced_.empty()) StartSync();
  return Persisted{durable_.seq, took};
}

void SimLog::Read(const ReadLog& request) {
  breaker_.Pass();
  disk_.MaybeCorruptOne([&](std::uint64_t bits) { return EntryToSpoil(request.group, bits); });
  LogRead answer;
  answer.id = request.id;
  answer.group = request.group;
  answer.first = request.first;
  absl::StatusOr<EntryList> entries =
      store_.ReadEntries(request.group, request.first, request.last, request.max_bytes);
  disk_.ReadLog();
  answer.ok = entries.ok();
  shared_.Watch([&](Invariants& watch) {
    const std::size_t read = entries.ok() ? entries->size() : 1;
    watch.OnLogRead(node_, request.id, Damaged(request.group, request.first, Count(read)),
                    entries.ok());
  });
  if (entries.ok()) answer.entries = *std::move(entries);
  AnswerRead(std::move(answer));
}

void SimLog::AnswerRead(Input answer) {
  Event event;
  event.kind = EventKind::kLogRead;
  event.node = static_cast<std::uint16_t>(node_.value());
  event.life = life_;
  event.slot = reads_.Put(std::move(answer));
  shared_.queue.Push(disk_.ReadEnd(), event);
}

void SimLog::Read(const ReadOrigin& request) {
  breaker_.Pass();
  const auto spoil = [&](std::uint64_t bits) -> std::optional<std::string> {
    const std::uint64_t count = request.last.value() - request.first.value() + 1;
    return OriginEntryKey(request.group, request.era, request.origin,
                          OriginSeq(request.first.value() + Below(bits, count)));
  };
  disk_.MaybeCorruptOne(spoil);
  OriginRead answer = store_.Read(request);
  disk_.ReadLog();
  shared_.Watch([&](Invariants& watch) {
    watch.OnLogRead(node_, request.id, Damaged(request, answer.ok ? answer.entries.size() : 1),
                    answer.ok);
  });
  AnswerRead(std::move(answer));
}

// The entry before the first one is read, too.
bool SimLog::Damaged(const ReadOrigin& request, std::size_t count) const {
  const auto& spoiled = disk_.log.corrupt_keys();
  return std::any_of(spoiled.begin(), spoiled.end(), [&](const std::string& key) {
    const std::optional<LogKey> parsed = ParseLogKey(key);
    return parsed && parsed->tag == LogTag::kOriginEntry && parsed->group == request.group &&
           parsed->era == request.era && parsed->origin == request.origin &&
           parsed->seq.value() + 1 >= request.first.value() &&
           parsed->seq.value() < request.first.value() + count;
  });
}

// The group's oldest entry or any of them, whether or not it is among those that are read.
std::optional<std::string> SimLog::EntryToSpoil(GroupId group, std::uint64_t bits) const {
  const std::string prefix = GroupKey(LogTag::kEntry, group);
  const absl::StatusOr<KvPage> rows = disk_.log.Scan(prefix, AfterPrefix(prefix), KvLimit{1, 1});
  if (!rows.ok() || rows->rows.empty()) return std::nullopt;
  const std::optional<LogKey> oldest = ParseLogKey(rows->rows.front().key);
  const std::optional<Index> last = store_.LastIndex(group);
  if (!oldest || !last || *last < oldest->index || Below(bits, 2) == 0)
    return rows->rows.front().key;
  const std::uint64_t nth = Below(Mix(bits), last->value() - oldest->index.value() + 1);
  return EntryKey(group, oldest->generation, oldest->index + Count(nth));
}

bool SimLog::Damaged(GroupId group, Index first, Count count) const {
  if (disk_.log.corrupt_keys().empty()) return false;
  const auto& spoiled = disk_.log.corrupt_keys();
  return std::any_of(spoiled.begin(), spoiled.end(), [&](const std::string& key) {
    const std::optional<LogKey> parsed = ParseLogKey(key);
    return parsed && parsed->tag == LogTag::kEntry && parsed->group == group &&
           first <= parsed->index && parsed->index < first + count;
  });
}

PersistSeq SimLog::SeqOfBatch(std::uint64_t batches) const {
  PersistSeq last = held_;
  for (const std::deque<Mark>* marks : {&lied_, &unsynced_}) {
    for (const Mark& mark : *marks) {
      if (mark.batch <= batches) last = mark.seq;
    }
  }
  return last;
}

// ---- the map port --------------------------------------------------------------------------------------

SimMap::SimMap(Shared& shared, NodeId node, std::uint32_t life, SimDisk& disk, MapStore store,
               Breaker& breaker)
    : shared_(shared),
      node_(node),
      life_(life),
      disk_(disk),
      store_(std::move(store)),
      breaker_(breaker) {}

// A read by the service fails its client's request. It is no part of the host's next piece of work.
static void TellMapRead(Shared& shared, Invariants& watch, NodeId node, bool is_damaged,
                        bool is_ok) {
  if (!shared.is_in_service) return watch.OnMapRead(node, is_damaged, is_ok);
  shared.verdicts.Expect(Check::kCorruptionStops, !is_damaged || !is_ok, [&] {
    return NodeName(node) + " reads corrupt data from its state store as valid";
  });
}

template <class Read>
auto SimMap::ReadRow(const MapSpace& space, Table table, std::string_view key,
                     const Read& read) const {
  EndLoan();
  if (table == Table::kRow && disk_.corrupts()) {
    disk_.MaybeCorrupt(disk_.map, TablePrefix(space, table) + std::string(key), std::nullopt);
  }
  if (absl::Status failed = disk_.ReadState(space, table, key); !failed.ok())
    return decltype(read())(std::move(failed));
  auto row = read();
  if (NeedsDisk(row.status())) return row;
  shared_.Watch([&](Invariants& watch) {
    const auto& spoiled = disk_.map.corrupt_keys();
    TellMapRead(shared_, watch, node_,
                !spoiled.empty() && spoiled.contains(TablePrefix(space, table) + std::string(key)),
                row.ok());
  });
  return row;
}

absl::StatusOr<std::optional<std::string>> SimMap::Get(const MapSpace& space, Table table,
                                                       std::string_view key) const {
  return ReadRow(space, table, key, [&] { return store_.Get(space, table, key); });
}

// Nodes with an odd ID get a summary of every row, so replicas diverge if a result depends on it.
absl::StatusOr<LentRow> SimMap::Lend(const MapSpace& space, std::string_view key, ReadNeed need,
                                     std::string& /*copy*/) const {
  std::string copy;
  absl::StatusOr<LentRow> row =
      ReadRow(space, Table::kRow, key, [&] { return store_.Lend(space, key, need, copy); });
  if (!row.ok() || !row->bytes) return row;
  std::string summary;
  if (need == ReadNeed::kSummary && !row->is_summary && node_.value() % 2 == 1 &&
      AppendRowSummary(key, *row->bytes, summary))
    *row = {.bytes = summary, .is_summary = true};
  lent_.assign(row->bytes->begin(), row->bytes->end());
  row->bytes = {lent_.data(), lent_.size()};
  return row;
}

void SimMap::EndLoan() const {
  // Not memset, which the compiler would drop before the memory is freed.
  if (!lent_.empty()) explicit_bzero(lent_.data(), lent_.size());
  lent_ = std::vector<char>();
}

absl::StatusOr<MapPage> SimMap::Scan(const MapSpace& space, Table table, std::string_view from,
                                     std::optional<std::string_view> to, MapLimit limit) const {
  EndLoan();
  if (table == Table::kRow && disk_.corrupts()) {
    const std::string prefix = TablePrefix(space, table);
    const std::string first = prefix + std::string(from);
    const std::string end = to ? prefix + std::string(*to) : AfterPrefix(prefix);
    disk_.MaybeCorrupt(disk_.map, first, std::string_view(end));
  }
  if (absl::Status failed = disk_.ReadState(space, table, from); !failed.ok()) return failed;
  absl::StatusOr<MapPage> page = store_.Scan(space, table, from, to, limit);
  if (NeedsDisk(page.status())) return page;
  shared_.Watch([&](Invariants& watch) {
    TellMapRead(shared_, watch, node_, Damaged(space, table, page), page.ok());
  });
  return page;
}

absl::StatusOr<ReadablePage> SimMap::ScanReadable(const MapSpace& space, Table table,
                                                  std::string_view from,
                                                  std::optional<std::string_view> to,
                                                  MapLimit limit) const {
  if (absl::Status failed = disk_.ReadState(space, table, from); !failed.ok()) return failed;
  return store_.ScanReadable(space, table, from, to, limit);
}

// Of a page that could not be read it is not known what was looked at: it is enough that something is spoiled.
bool SimMap::Damaged(const MapSpace& space, Table table,
                     const absl::StatusOr<MapPage>& page) const {
  const auto& spoiled = disk_.map.corrupt_keys();
  if (spoiled.empty()) return false;
  if (!page.ok()) return true;
  const std::string prefix = TablePrefix(space, table);
  return std::any_of(page->rows.begin(), page->rows.end(),
                     [&](const MapRow& row) { return spoiled.contains(prefix + row.key); });
}

absl::Status SimMap::Write(const MapSpace& space, std::span<const MapChange> changes) {
  EndLoan();
  breaker_.Pass(/*in_state_machine=*/true);
  if (disk_.MapWriteFails()) disk_.map.FailNextWrite(Injected("injected: map write failed"));
  absl::Status written = store_.Write(space, changes);
  if (written.ok())
    shared_.Watch([&](Invariants& watch) { watch.conflicts().OnWrite(node_, space, changes); });
  return written;
}

absl::Status SimMap::Drop(const MapSpace& space) {
  EndLoan();
  breaker_.Pass(/*in_state_machine=*/true);
  return store_.Drop(space);
}

absl::StatusOr<std::unique_ptr<MapReader>> SimMap::Pin(const MapSpace& space) const {
  absl::StatusOr<std::unique_ptr<MapReader>> view = store_.Pin(space);
  if (!view.ok()) return view;
  return std::make_unique<ViewOnDisk>(disk_, space, *std::move(view));
}

void SimMap::StartFlush(PortRequest id) {
  breaker_.Pass();
  flushes_.push_back(Flush{id, disk_.map.written()});
  disk_.BeginMapFlush();
  Event event;
  event.kind = EventKind::kFlushDone;
  event.node = static_cast<std::uint16_t>(node_.value());
  event.life = life_;
  event.a = id.value();
  shared_.queue.Push(disk_.FlushEnd(), event);
}

std::optional<bool> SimMap::OnFlushDone(PortRequest id) {
  if (disk_.StalledUntil(StorePart::kMap) > shared_.now()) {
    Event event;
    event.kind = EventKind::kFlushDone;
    event.node = static_cast<std::uint16_t>(node_.value());
    event.life = life_;
    event.a = id.value();
    shared_.queue.Push(disk_.EndOfStall(StorePart::kMap), event);
    return std::nullopt;
  }
  for (auto flush = flushes_.begin(); flush != flushes_.end(); ++flush) {
    if (flush->id != id) continue;
    if (disk_.FlushFails()) disk_.map.FailNextSync(Injected("injected: flush failed"));
    const bool ok = disk_.SyncMap(flush->upto).ok();
    flushes_.erase(flush);
    return ok;
  }
  return std::nullopt;
}

}  // namespace quorate::sim
