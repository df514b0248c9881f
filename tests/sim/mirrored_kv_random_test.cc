// The mirrored log against a reference map, under kills, power failures and damage at any moment.
#include <gtest/gtest.h>

#include <limits>
#include <map>
#include <set>

#include "storage/log/segment_survey.h"
#include "tests/sim/mirrored_disk.h"

namespace quorate::sim::mirrored_kv_random_test {
namespace {

constexpr std::uint64_t kSeeds = 100;
constexpr int kBoots = 12;
constexpr std::uint64_t kEntryKeys = 48;
constexpr std::uint64_t kMetadataKeys = 10;
constexpr SegmentPosition kEverything{std::numeric_limits<std::uint32_t>::max(), 0};

struct Totals {
  int damaged_openings = 0;
  int damage_scrubbed = 0;
  int interrupted_repairs = 0;
  int excused = 0;
};

void ApplyTo(KvImage& rows, const KvBatch& batch) {
  for (const KvChange& change : batch) {
    if (const auto* const put = std::get_if<KvPut>(&change)) rows[put->key] = put->value;
    if (const auto* const erase = std::get_if<KvDelete>(&change)) rows.erase(erase->key);
    if (const auto* const range = std::get_if<KvDeleteRange>(&change))
      rows.erase(rows.lower_bound(range->from), rows.lower_bound(range->to));
  }
}

std::optional<std::string> ValueIn(const KvImage& rows, const std::string& key) {
  const auto row = rows.find(key);
  return row == rows.end() ? std::nullopt : std::optional(row->second);
}

class RandomRun {
 public:
  RandomRun(std::uint64_t seed, Totals& totals) : choice_(seed, "test", 0), totals_(totals) {
    disk_.options.segment_bytes = std::size_t{512} << choice_.Below(4);
    disk_.options.mirror_segment_bytes = std::size_t{512} << choice_.Below(4);
    damages_mirror_ = choice_.Below(3) == 0;
  }
  ~RandomRun() { disk_.Kill(kv_, choice_); }

  void Run() {
    for (int boot = 0; boot < kBoots && !testing::Test::HasFailure(); ++boot) {
      if (!Reopen()) return;
      // The first write repairs, so faults are often aimed at the first operations.
      const std::uint64_t span = choice_.Below(2) == 0 ? 25 : 250;
      const std::uint64_t stop_at = disk_.operations() + choice_.Below(2 * span);
      std::uint64_t damage_at = disk_.operations() + choice_.Below(2 * span);
      disk_.before_operation = [&, stop_at] {
        if (disk_.operations() >= damage_at && has_synced_) {
          damage_at = disk_.operations() + 1 + choice_.Below(8 * span);
          InjectDamage();
        }
        if (disk_.operations() >= stop_at) disk_.StopProcess();
      };
      for (std::uint64_t steps = 1 + choice_.Below(80); steps > 0 && !disk_.is_stopped(); --steps)
        Step();
      EndProcess();
      if (has_synced_ && choice_.Below(2) == 0) InjectDamage();
    }
  }

 private:
  KvBatch NextBatch() {
    KvBatch batch;
    const auto put = [&](const std::string& key, std::uint64_t max_bytes) {
      const std::string value =
          std::string(choice_.Below(max_bytes), 'v') + std::to_string(++version_);
      written_.emplace(key, value);
      batch.emplace_back(KvPut{key, value});
    };
    for (std::uint64_t n = choice_.Below(3); n > 0; --n)
      put(TestEntryKey(choice_.Below(kEntryKeys)), choice_.Below(50) == 0 ? 3000 : 120);
    if (choice_.Below(4) != 0) put(TestMetadataKey(choice_.Below(kMetadataKeys)), 20);
    const std::uint64_t n = choice_.Below(kEntryKeys);
    const std::uint64_t deletion = choice_.Below(24);
    if (deletion == 0) batch.emplace_back(KvDelete{TestMetadataKey(n % kMetadataKeys)});
    if (deletion == 1) batch.emplace_back(KvDelete{TestEntryKey(n)});
    if (deletion == 2) batch.emplace_back(KvDeleteRange{TestEntryKey(n), TestEntryKey(n + 9)});
    if (deletion == 3) batch.emplace_back(KvDeleteRange{TestEntryKey(n), TestMetadataKey(5)});
    return batch;
  }

  // Only the end of the process makes an operation fail, or the loss of a file just created.
  bool Succeeded(const absl::Status& status) {
    if (status.ok()) return true;
    EXPECT_TRUE(disk_.is_stopped() || (absl::IsDataLoss(status) && has_lost_file_)) << status;
    if (needs_repair_) ++totals_.interrupted_repairs;
    disk_.StopProcess();
    return false;
  }

  void Step() {
    const std::uint64_t action = choice_.Below(40);
    if (action == 0) return ScrubTwice();
    if (action <= 3) {
      ScrubOnce();
    } else if (action <= 6) {
      Succeeded(kv_->SyncMirror());
    } else if (action <= 8) {
      EXPECT_TRUE(Matches(*kv_, states_.back()));
    } else {
      Write();
    }
  }

  void Write() {
    const KvBatch batch = NextBatch();
    states_.push_back(states_.back());
    ApplyTo(states_.back(), batch);
    if (!Succeeded(kv_->Write(batch))) return;
    needs_repair_ = false;
    if (choice_.Below(3) == 0) return;
    const SimFiles::Counts before = disk_.main.counts();
    if (!Succeeded(kv_->Sync())) return;
    EXPECT_LE(disk_.main.counts().syncs, before.syncs + 1);
    states_ = {states_.back()};
    has_synced_ = is_mirror_current_ = true;
  }

  bool ScrubOnce() {
    ScrubStep step = kv_->Scrub(1 + choice_.Below(600));
    if (absl::IsDataLoss(step.damage)) {
      EXPECT_TRUE(is_main_damaged_ || is_mirror_damaged_) << step.damage;
      ++totals_.damage_scrubbed;
      needs_repair_ = true;
      step.damage = kv_->SyncMirror();  // fails if the step has failed the store
    }
    if (!Succeeded(step.damage)) return false;
    if (step.ends_pass) needs_repair_ = false;
    return step.ends_pass;
  }

  // The second pass starts after all damage so far.
  void ScrubTwice() {
    const int injected = injected_;
    for (int passes = 0, steps = 0; passes < 2; passes += ScrubOnce() ? 1 : 0) {
      ASSERT_LT(++steps, 10'000);
      if (disk_.is_stopped()) return;
    }
    if (!Succeeded(kv_->Sync()) || !Succeeded(kv_->SyncMirror()) || injected != injected_) return;
    ASSERT_TRUE(Matches(*kv_, states_.back()));
    states_ = {AllRows(*kv_)};
    MirroredDisk copy = disk_.Copy();
    Choice choice(choice_.Bits(), "copy", 0);
    for (SimFiles* const files : {&copy.main, &copy.mirror}) {
      files->Kill(choice);
      files->CutPower(choice);
    }
    const absl::StatusOr<std::unique_ptr<MirroredKv>> clean = copy.Open();
    ASSERT_TRUE(clean.ok()) << clean.status();
    ASSERT_EQ((*clean)->damage(), absl::OkStatus());
    ASSERT_EQ(AllRows(**clean), states_.back());
    suspects_.clear();
    damaged_to_ = {};
    is_main_damaged_ = is_mirror_damaged_ = has_lost_file_ = false;
  }

  void EndProcess() {
    if (!disk_.is_stopped() && choice_.Below(4) == 0) kv_.reset();
    if (disk_.is_stopped()) is_mirror_current_ = false;
    disk_.before_operation = nullptr;
    disk_.Kill(kv_, choice_);
    if (choice_.Below(2) == 0) return;
    if (choice_.Below(4) != 0) {
      disk_.mirror.WriteBack();
    } else {
      is_mirror_current_ = false;
    }
    disk_.main.CutPower(choice_);
    disk_.mirror.CutPower(choice_);
  }

  void InjectDamage() {
    ++injected_;
    const bool hits_mirror = damages_mirror_ && choice_.Below(2) == 0;
    SimFiles before = disk_.main;
    const std::optional<SimFiles::Damage> damage =
        (hits_mirror ? disk_.mirror : disk_.main).Inject(choice_);
    if (!damage) return;
    (hits_mirror ? is_mirror_damaged_ : is_main_damaged_) = true;
    if (damage->kind == SimFiles::DamageKind::kLoseFile) has_lost_file_ = true;
    if (!hits_mirror) NoteAffectedRows(*before.Open(), *damage);
  }

  void NoteAffectedRows(SegmentFiles& files, const SimFiles::Damage& damage) {
    // Later writes, and rows that cleaning moves, may go to a file that is lost but still open.
    if (damage.kind == SimFiles::DamageKind::kLoseFile && kv_) {
      for (std::uint64_t n = 0; n < kEntryKeys; ++n) suspects_.insert(TestEntryKey(n));
      damaged_to_ = kEverything;
    }
    if (damage.kind == SimFiles::DamageKind::kTruncate && kv_) damaged_to_ = kEverything;
    const std::string bytes =
        ReadFileImage(files, damage.file, files.Size(damage.file).value())->bytes;
    for (std::size_t at = 0; at < bytes.size(); at += kRecordAlignment) {
      const std::optional<SegmentRecord> record = SegmentRecordAt(bytes, at);
      if (!record) continue;
      const bool is_hit = at < damage.at + damage.size && damage.at < record->end();
      // Recovery also refuses a truncated or unreadable tail, and a duplicated header.
      damaged_to_ = std::max(damaged_to_, SegmentPosition{record->position.segment, record->end()});
      if (damage.kind == SimFiles::DamageKind::kMisdirect && damage.at == 0)
        damaged_to_ = kEverything;
      if (is_hit && at != 0) NoteSuspects(record->payload);
    }
  }

  void NoteSuspects(std::string_view payload) {
    Decoder in(payload);
    while (const std::optional<EncodedChange> change = DecodeSegmentChange(in)) {
      suspects_.emplace(change->key);
      if (change->tag != ChangeTag::kDeleteRange) continue;
      for (std::uint64_t n = 0; n < kEntryKeys; ++n) {
        const std::string key = TestEntryKey(n);
        if (change->key <= key && key < change->argument) suspects_.insert(key);
      }
    }
  }

  // Metadata and undamaged entries are exact. Other entries are missing, unreadable or stale.
  bool Matches(const Kv& kv, const KvImage& state) const {
    for (std::uint64_t n = 0; n < kMetadataKeys; ++n) {
      if (kv.Get(TestMetadataKey(n)).value() != ValueIn(state, TestMetadataKey(n))) return false;
    }
    for (std::uint64_t n = 0; n < kEntryKeys; ++n) {
      const std::string key = TestEntryKey(n);
      const absl::StatusOr<std::optional<std::string>> read = kv.Get(key);
      const std::optional<std::string> value = read.value_or(std::nullopt);
      if (read.ok() && value == ValueIn(state, key)) continue;
      if (!suspects_.contains(key) || (value && !written_.contains({key, *value}))) return false;
      EXPECT_TRUE(read.ok() || absl::IsDataLoss(read.status()));
    }
    return true;
  }

  // Whether the main log is damaged where an outdated or damaged mirror does not cover it.
  bool IsExcused() {
    if (!is_main_damaged_ || (is_mirror_current_ && !is_mirror_damaged_)) return false;
    const std::optional<SegmentBackup> backup =
        LogMirror::Load(disk_.mirror.Open(), disk_.options.mirror_segment_bytes)->Backup();
    return !backup || backup->checkpoint.durable < damaged_to_ || IsRetired(backup->checkpoint);
  }

  bool IsRetired(const SegmentCheckpoint& checkpoint) {
    const absl::StatusOr<SegmentSurvey> survey =
        SurveySegments(*disk_.main.Open(), disk_.options.segment_bytes, checkpoint);
    return !survey.ok() || !survey->checkpoint;
  }

  bool Reopen() {
    const bool is_excused = IsExcused();
    const std::uint64_t changes = disk_.changes();
    absl::StatusOr<std::unique_ptr<MirroredKv>> kv = disk_.Open();
    const absl::Status opened = kv.status();
    auto state = states_.rend();
    if (opened.ok()) {
      kv_ = *std::move(kv);
      state = std::find_if(states_.rbegin(), states_.rend(),
                           [this](const KvImage& rows) { return Matches(*kv_, rows); });
    }
    if (state == states_.rend()) {
      EXPECT_TRUE(opened.ok() || absl::IsDataLoss(opened)) << opened;
      EXPECT_TRUE(is_excused) << "wrong rows, or refused: " << opened;
      ++totals_.excused;
      return false;
    }
    needs_repair_ = !kv_->damage().ok();
    if (needs_repair_) {
      ++totals_.damaged_openings;
      EXPECT_TRUE(is_main_damaged_ || is_mirror_damaged_) << kv_->damage();
      EXPECT_EQ(disk_.changes(), changes);
      // Nothing recovered is durable before the first write.
      states_.erase(state.base(), states_.end());
    } else {
      states_ = {KvImage(*state)};
    }
    return true;
  }

  Choice choice_;
  Totals& totals_;
  MirroredDisk disk_;
  std::unique_ptr<MirroredKv> kv_;
  std::vector<KvImage> states_ = {{}};  // after the last sync, and after each later write
  std::set<std::pair<std::string, std::string>> written_;
  std::uint64_t version_ = 0;
  int injected_ = 0;
  bool damages_mirror_ = false;
  bool has_synced_ = false;
  bool is_mirror_current_ = false;
  bool needs_repair_ = false;
  // Since the files were last known to be clean:
  std::set<std::string> suspects_;  // keys in damaged records
  SegmentPosition damaged_to_;
  bool is_main_damaged_ = false;
  bool is_mirror_damaged_ = false;
  bool has_lost_file_ = false;
};

TEST(MirroredKvRandom, KeepsExactMetadataAndAllUndamagedRows) {
  Totals totals;
  for (std::uint64_t seed = 1; seed <= kSeeds && !HasFailure(); ++seed) {
    SCOPED_TRACE(testing::Message() << "seed " << seed);
    RandomRun(seed, totals).Run();
  }
  EXPECT_GT(totals.damaged_openings, 4 * totals.excused);
  EXPECT_GT(totals.damage_scrubbed, 30);
  EXPECT_GT(totals.interrupted_repairs, 50);
}

}  // namespace
}  // namespace quorate::sim::mirrored_kv_random_test
