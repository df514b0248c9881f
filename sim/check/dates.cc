#include "sim/check/dates.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "engine/kv/expire.h"
#include "engine/mode/switch.h"

namespace quorate::sim {

void Dates::Widen(std::optional<Range>& range, std::int64_t ahead) {
  if (!range) range = Range{ahead, ahead};
  range->least = std::min(range->least, ahead);
  range->most = std::max(range->most, ahead);
}

void Dates::OnClocks(std::int64_t now_ns, WallTime wall, std::optional<WallTime> agreed) {
  now_ns_ = now_ns;
  Widen(walls_, wall.ns - now_ns);
  if (agreed) Widen(agreed_, agreed->ns - now_ns);
}

void Dates::CheckAhead(GroupId group, const char* what, std::uint64_t date_ms, Duration allowed) {
  if (!walls_) return;
  const std::int64_t latest_ns =
      now_ns_ + walls_->most + allowed.ns + now_ns_ / 1'000'000 * drift_ppm_;
  verdicts_.Expect(Check::kEndsInTime, date_ms <= static_cast<std::uint64_t>(latest_ns / 1'000'000),
                   [&] {
                     return absl::StrCat("g", group.value(), ": ", what, " uses the time ", date_ms,
                                         ", but no clock shows more than ", latest_ns / 1'000'000);
                   });
}

void Dates::CheckVerified(GroupId group, const char* what, std::uint64_t date_ms) {
  const std::int64_t latest_ms =
      !agreed_
          ? 0
          : (now_ns_ + agreed_->most + bound_.ns + now_ns_ / 1'000'000 * drift_ppm_) / 1'000'000;
  verdicts_.Expect(Check::kExpiresByClusterTime, std::cmp_less_equal(date_ms, latest_ms), [&] {
    return absl::StrCat("g", group.value(), ": ", what, " uses the time ", date_ms,
                        ", but no verified cluster time is later than ", latest_ms);
  });
}

// The one that ends an eventual era allows for members whose dates are ahead of its own.
void Dates::OnAppended(GroupId group, const Entry& entry) {
  if (entry.kind == EntryKind::kExpire) {
    if (const auto expire = DecodeExpire(entry.payload.bytes())) {
      CheckAhead(group, "an expiry entry", expire->upto_ms, bound_);
      CheckVerified(group, "an expiry entry", expire->upto_ms);
    }
  } else if (entry.kind == EntryKind::kStrip) {
    if (const auto strip = DecodeStrip(entry.payload.bytes()))
      CheckVerified(group, "a strip entry", Decoder(strip->end).BigU64());
  } else if (entry.kind == EntryKind::kSwitchStep) {
    if (const auto step = DecodeSwitchStep(entry.payload.bytes()))
      CheckAhead(group, "a step of a switch", step->date_ms, bound_ * 2);
  }
}

void Dates::OnRead(EraId era, std::uint64_t date_ms) {
  if (date_ms == 0) return;
  CheckAhead(era.group, "a read", date_ms, bound_);
  CheckVerified(era.group, "a read", date_ms);
  Read& read = reads_[era];
  read.latest_ms = std::max(read.latest_ms, date_ms);
  CheckEnd(era, read);
}

void Dates::OnEnded(EraId era, std::uint64_t date_ms) {
  Read& read = reads_[era];
  read.ended_ms = date_ms;
  CheckEnd(era, read);
}

void Dates::CheckEnd(EraId era, const Read& read) {
  if (!read.ended_ms || !agreed_ || agreed_->most - agreed_->least > bound_.ns) return;
  verdicts_.Expect(Check::kOverInTheNextEra, read.latest_ms <= *read.ended_ms, [&] {
    return absl::StrCat("g", era.group.value(), " era ", era.era, " ended at time ", *read.ended_ms,
                        ", but a read in it used the time ", read.latest_ms);
  });
}

}  // namespace quorate::sim
