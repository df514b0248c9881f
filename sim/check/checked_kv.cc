#include "sim/check/checked_kv.h"

#include <algorithm>
#include <limits>
#include <vector>

#include <set>
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "storage/state/read_ahead.h"

namespace quorate::sim {
namespace {

constexpr KvLimit kWholeStore{.rows = std::numeric_limits<std::size_t>::max(),
                              .bytes = std::numeric_limits<std::size_t>::max()};

std::string HexKey(std::string_view key) { return "0x" + absl::BytesToHexString(std::string(key)); }

std::string ErrorSuffix(const absl::Status& status) {
  return status.ok() ? "" : absl::StrCat(": ", std::string(status.message()));
}

}  // namespace

class CheckedKv::View final : public KvReader {
 public:
  View(const CheckedKv& owner, std::unique_ptr<KvReader> backend,
       std::unique_ptr<KvReader> reference)
      : owner_(owner),
        backend_(std::move(backend)),
        reference_(std::move(reference)),
        corrupt_keys_(owner.reference_.corrupt_keys()) {}

  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override {
    return owner_.GetBoth({*backend_, *reference_, corrupt_keys_}, key);
  }
  absl::StatusOr<KvPage> Scan(std::string_view from, std::optional<std::string_view> to,
                              KvLimit limit) const override {
    return owner_.ScanBoth({*backend_, *reference_, corrupt_keys_}, from, to, limit);
  }

 private:
  const CheckedKv& owner_;
  const std::unique_ptr<KvReader> backend_;
  const std::unique_ptr<KvReader> reference_;
  const std::set<std::string> corrupt_keys_;
};

absl::StatusOr<std::optional<std::string>> CheckedKv::Get(std::string_view key) const {
  return GetBoth({backend(), reference_, reference_.corrupt_keys()}, key);
}

absl::StatusOr<LentRow> CheckedKv::Lend(std::string_view key, ReadNeed need,
                                        std::string& copy) const {
  if (reference_.corrupt_keys().contains(std::string(key))) return LendCopy(Get(key), copy);
  absl::StatusOr<LentRow> row = backend().Lend(key, need, copy);
  if (NeedsDisk(row.status())) return row;
  std::optional<std::string> expected = *reference_.Get(key);
  if (row.ok() && row->is_summary && need == ReadNeed::kSummary && expected) {
    SOMETIMES(true, "buffer.summary_read");
    std::string summary;
    if (summarizer_(key, *expected, summary)) expected = std::move(summary);
  }
  verdicts_.Expect(Check::kBackendResult, row.ok() && row->bytes == expected, [&] {
    return absl::StrCat(name_, " returns neither the last write of key ", HexKey(key),
                        " nor its summary", ErrorSuffix(row.status()));
  });
  return row;
}

bool CheckedKv::LendRows(std::string_view from, std::string_view to, WantedKeys is_wanted,
                         LentRowVisitor visit) const {
  std::set<std::string, std::less<>> refused;
  const auto filter = [&](std::string_view key) {
    const bool wanted = is_wanted(key);
    if (!wanted) refused.emplace(key);
    return wanted;
  };
  std::string next(from);
  const auto next_row = [&] {
    for (;; next += '\0') {
      std::vector<KvRow> rows = reference_.Scan(next, to, {.rows = 1, .bytes = 1})->rows;
      if (rows.empty() || !refused.contains(rows.front().key)) return rows;
      next = rows.front().key;
    }
  };
  const auto check = [&](std::string_view key, std::string_view value, bool& verified) {
    const std::vector<KvRow> expected = next_row();
    const bool is_next = !expected.empty() && expected.front().key == key;
    if (is_next && reference_.corrupt_keys().contains(expected.front().key)) return false;
    verdicts_.Expect(Check::kBackendResult, is_next && expected.front().value == value, [&] {
      return absl::StrCat(name_, " does not lend the first written row from key ", HexKey(next));
    });
    next = std::string(key) + '\0';
    return visit(key, value, verified);
  };
  const bool has_all = backend().LendRows(from, to, filter, check);
  verdicts_.Expect(Check::kBackendResult, !has_all || next_row().empty(), [&] {
    return absl::StrCat(name_, " does not lend the written rows from key ", HexKey(next));
  });
  return has_all;
}

absl::StatusOr<KvPage> CheckedKv::Scan(std::string_view from, std::optional<std::string_view> to,
                                       KvLimit limit) const {
  return ScanBoth({backend(), reference_, reference_.corrupt_keys()}, from, to, limit);
}

absl::StatusOr<std::unique_ptr<KvReader>> CheckedKv::Pin(std::string_view from,
                                                         std::optional<std::string_view> to) const {
  absl::StatusOr<std::unique_ptr<KvReader>> view = backend().Pin(from, to);
  if (!view.ok()) return view;
  return std::make_unique<View>(*this, *std::move(view), *reference_.Pin(from, to));
}

absl::StatusOr<std::optional<std::string>> CheckedKv::GetBoth(const Readers& readers,
                                                              std::string_view key) const {
  absl::StatusOr<std::optional<std::string>> value = readers.backend.Get(key);
  if (NeedsDisk(value.status())) return value;
  const std::optional<std::string> expected = *readers.reference.Get(key);
  if (value.ok() && value->has_value() && readers.corrupt_keys.contains(std::string(key)))
    *value = expected;
  verdicts_.Expect(Check::kBackendResult, !IsCompared(key) || (value.ok() && *value == expected),
                   [&] {
                     return absl::StrCat(name_, " does not return the last write of key ",
                                         HexKey(key), ErrorSuffix(value.status()));
                   });
  return value;
}

absl::StatusOr<KvPage> CheckedKv::ScanBoth(const Readers& readers, std::string_view from,
                                           std::optional<std::string_view> to,
                                           KvLimit limit) const {
  absl::StatusOr<KvPage> page = readers.backend.Scan(from, to, limit);
  if (NeedsDisk(page.status())) return page;
  const KvPage expected = *readers.reference.Scan(from, to, limit);
  if (page.ok()) {
    for (KvRow& row : page->rows) {
      if (readers.corrupt_keys.contains(row.key))
        row.value = readers.reference.Get(row.key)->value_or("");
    }
  }
  const bool same = page.ok() && page->rows == expected.rows && page->more == expected.more;
  verdicts_.Expect(Check::kBackendResult, same || is_protected_ != nullptr, [&] {
    return absl::StrCat(name_, " does not return the written rows in a scan from key ",
                        HexKey(from), ErrorSuffix(page.status()));
  });
  return page;
}

void CheckedKv::CheckStatus(const absl::Status& status, bool disk_failed) const {
  verdicts_.Expect(Check::kBackendResult, status.ok() != disk_failed, [&] {
    return absl::StrCat(
        name_, disk_failed ? " reports success after a disk error" : " fails on a healthy disk",
        ErrorSuffix(status));
  });
}

bool CheckedKv::MatchesReference(std::span<const KvRow> rows) const {
  auto row = rows.begin();
  const auto skip_uncompared = [&] {
    while (row != rows.end() && !IsCompared(row->key)) ++row;
  };
  for (const auto& [key, value] : reference_.rows()) {
    if (!IsCompared(key)) continue;
    skip_uncompared();
    if (row == rows.end() || row->key != key ||
        (row->value != value && !reference_.corrupt_keys().contains(key)))
      return false;
    ++row;
  }
  skip_uncompared();
  return row == rows.end();
}

void CheckedKv::CheckRecoveryDamage(const absl::Status& damage) const {
  verdicts_.Expect(Check::kBackendRecovery, damage.ok() || is_protected_ != nullptr, [&] {
    return absl::StrCat(name_, " finds damage that no fault has caused", ErrorSuffix(damage));
  });
}

bool CheckedKv::CrashReferenceTo(const absl::StatusOr<const KvReader*>& recovered, Losses losses) {
  const absl::StatusOr<KvPage> page = recovered.ok()
                                          ? (*recovered)->Scan("", std::nullopt, kWholeStore)
                                          : absl::StatusOr<KvPage>(recovered.status());
  const auto matches = [&] { return page.ok() && MatchesReference(page->rows); };
  while (reference_.unsynced() > 0 && !matches()) reference_.UndoLastWrite();
  const bool has_matched = matches();
  verdicts_.Expect(Check::kBackendRecovery, has_matched || losses == Losses::kExcused, [&] {
    return absl::StrCat(name_, " does not recover the rows of its last sync or of a later write",
                        ErrorSuffix(page.status()));
  });
  reference_.Crash(reference_.unsynced());
  return has_matched;
}

}  // namespace quorate::sim
