// sim/check/checked_kv.h — compares a real storage backend with an in-memory reference store.
//
// Model: a subclass sends every write to the reference store and to the backend. Reads go to the
//   backend and are compared with the reference store. A row that the simulator has corrupted reads
//   as it does in the reference store, so the layers above see the corruption.
//   Once the backend's own files were damaged, only the rows that it keeps twice are compared.
// Reported ids: STORE-1, STORE-2.
#pragma once
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include <set>
#include "sim/check/violation.h"
#include "storage/mem_kv.h"

namespace quorate::sim {

class CheckedKv : public Kv {
 public:
  // `verdicts` and `reference` must outlive it. `name` starts the text of each violation.
  CheckedKv(Verdicts& verdicts, std::string name, MemKv& reference)
      : verdicts_(verdicts), name_(std::move(name)), reference_(reference) {}

  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const final;
  absl::StatusOr<LentRow> Lend(std::string_view key, ReadNeed need, std::string& copy) const final;
  bool LendRows(std::string_view from, std::string_view to, WantedKeys is_wanted,
                LentRowVisitor visit) const final;
  void Prefetch(std::span<const std::string_view> keys, ReadNeed need) const final {
    backend().Prefetch(keys, need);
  }
  void SetSummarizer(const Summarizer& summarizer) override { summarizer_ = summarizer; }
  absl::StatusOr<KvPage> Scan(std::string_view from, std::optional<std::string_view> to,
                              KvLimit limit) const final;
  absl::StatusOr<std::unique_ptr<KvReader>> Pin(std::string_view from,
                                                std::optional<std::string_view> to) const final;

 protected:
  virtual const Kv& backend() const = 0;
  MemKv& reference() const { return reference_; }

  using KeyPredicate = bool (*)(std::string_view key);
  // From now on, other rows may be unreadable, missing or stale.
  void CompareOnly(KeyPredicate is_protected) { is_protected_ = is_protected; }

  // Checks that a write or sync of the backend fails exactly when its disk has failed.
  void CheckStatus(const absl::Status& status, bool disk_failed) const;
  // Checks that a recovery finds no damage unless `CompareOnly` has announced some. Otherwise the
  // repair would hide damage that the backend itself has caused.
  void CheckRecoveryDamage(const absl::Status& damage) const;
  // Checks that `recovered` holds the rows of the last sync or of a later write, and crashes the
  // reference store at that write.
  // With `Losses::kExcused` a mismatch is no violation. Returns whether the rows match.
  enum class Losses : std::uint8_t { kForbidden, kExcused };
  bool CrashReferenceTo(const absl::StatusOr<const KvReader*>& recovered,
                        Losses losses = Losses::kForbidden);

 private:
  class View;
  struct Readers {
    const KvReader& backend;
    const KvReader& reference;
    const std::set<std::string>& corrupt_keys;
  };

  absl::StatusOr<std::optional<std::string>> GetBoth(const Readers& readers,
                                                     std::string_view key) const;
  absl::StatusOr<KvPage> ScanBoth(const Readers& readers, std::string_view from,
                                  std::optional<std::string_view> to, KvLimit limit) const;

  bool IsCompared(std::string_view key) const {
    return is_protected_ == nullptr || is_protected_(key);
  }
  bool MatchesReference(std::span<const KvRow> rows) const;

  Verdicts& verdicts_;
  const std::string name_;
  MemKv& reference_;
  Summarizer summarizer_;
  KeyPredicate is_protected_ = nullptr;
};

}  // namespace quorate::sim
