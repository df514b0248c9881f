#include "sim/check/leases.h"

#include <algorithm>
#include <cstdlib>

#include "absl/strings/str_cat.h"
#include "sim/history/reference_model.h"

namespace quorate::sim {
namespace {

constexpr std::int64_t kOneMillion = 1'000'000;

std::int64_t NanosOf(std::uint64_t ms) { return static_cast<std::int64_t>(ms) * kOneMillion; }

}  // namespace

void LeaseCheck::OnBoot(std::int64_t mono_drift_ppm) {
  drift_ppm_ = std::max(drift_ppm_, std::abs(mono_drift_ppm));
}

std::int64_t LeaseCheck::WithDrift(std::int64_t span_ns) const {
  return span_ns + (span_ns / kOneMillion + 1) * drift_ppm_;
}

void LeaseCheck::OnCommitted(GroupId group, std::int64_t now_ns) {
  const ReferenceModel* const model = serial_.model(group);
  if (model == nullptr) return;
  outages_.erase(group);
  for (const LeaseEvent& event : model->history().lease_events()) {
    Timing& timing = timings_[{group, event.lease}];
    if (!event.age_ms) {
      timing = {now_ns};
      continue;
    }
    const std::int64_t renewed_at = timing.renewed_at;
    const std::uint64_t age_ms = *event.age_ms;
    timing.logged_age_ns = std::max(timing.logged_age_ns, NanosOf(age_ms));
    verdicts_.Expect(Check::kLeaseNotEarly, NanosOf(age_ms) <= WithDrift(now_ns - renewed_at), [&] {
      return absl::StrCat("g", group.value(), ": lease ", event.lease, " is logged as ", age_ms,
                          " ms old, but was renewed ", (now_ns - renewed_at) / kOneMillion,
                          " ms ago");
    });
    if (timing.outage_ns == 0) continue;
    const std::int64_t served_ns = now_ns - renewed_at - timing.outage_ns;
    verdicts_.Expect(Check::kLeaseSkipsOutage, NanosOf(age_ms) <= WithDrift(served_ns), [&] {
      return absl::StrCat("g", group.value(), ": lease ", event.lease, " is logged as ", age_ms,
                          " ms old, but could be renewed for at most ", served_ns / kOneMillion,
                          " ms");
    });
  }
}

void LeaseCheck::OnLeaderSeen(GroupId group, bool has_leader, std::int64_t now_ns,
                              std::int64_t notice_ns) {
  if (has_leader) {
    outages_.erase(group);
    return;
  }
  Outage& outage = outages_.try_emplace(group, Outage{now_ns, now_ns}).first->second;
  const std::int64_t from =
      std::max(std::exchange(outage.seen_at, now_ns), outage.since + notice_ns);
  for (auto& [lease, timing] : timings_) {
    if (lease.first == group) timing.outage_ns += std::max<std::int64_t>(now_ns - from, 0);
  }
}

void LeaseCheck::OnLook(GroupId group, bool serves, std::int64_t now_ns, const AgeBounds& bounds) {
  const ReferenceModel* const model = serial_.model(group);
  if (model == nullptr) return;
  for (const auto& one : model->history().now().leases) {
    Timing& timing = timings_[{group, one.first}];
    if (!serves || !model->history().now().is_on()) {
      timing.counts_from.reset();
      continue;
    }
    timing.counts_from = timing.counts_from.value_or(now_ns - timing.logged_age_ns);
    const std::int64_t age_ns = now_ns - *timing.counts_from;
    const std::int64_t due_ns =
        std::min(NanosOf(one.second.ttl_ms), timing.logged_age_ns + bounds.checkpoint_ns);
    verdicts_.Expect(Check::kLeaseAges, age_ns <= WithDrift(due_ns) + bounds.delay_ns, [&] {
      return absl::StrCat("g", group.value(), ": lease ", one.first, " of ", one.second.ttl_ms,
                          " ms is at least ", age_ns / kOneMillion, " ms old, but is logged as ",
                          timing.logged_age_ns / kOneMillion, " ms old");
    });
  }
}

bool LeaseCheck::AwaitsLeader(GroupId group, std::int64_t now_ns, std::int64_t bound_ns) {
  const ReferenceModel* const model = serial_.model(group);
  if (model == nullptr || !model->history().now().is_on()) return false;
  const HistoryModel& kept = model->history();
  const auto& leases = kept.now().leases;
  if (leases.empty() && !kept.IsOverRetention()) {
    awaited_.erase(group);
    return false;
  }
  const std::tuple left(model->mode().era, leases.size(), kept.stored_changes());
  if (!awaited_.contains(group) || awaited_[group].left != left) {
    std::uint64_t ttl_ms = 0;
    for (const auto& one : leases) ttl_ms = std::max(ttl_ms, one.second.ttl_ms);
    awaited_[group] = {left, now_ns + WithDrift(NanosOf(ttl_ms)) + bound_ns};
  }
  const Check check = leases.empty() ? Check::kRetention : Check::kLeaseExpires;
  return verdicts_.Expect(check, now_ns <= awaited_[group].due_ns, [&] {
    if (!leases.empty())
      return absl::StrCat("g", group.value(), ": lease ", leases.begin()->first, " never expires");
    return absl::StrCat("g", group.value(), ": the history is not trimmed: it stores ",
                        kept.stored_changes(), " changes, its floor is ", kept.now().floor,
                        " and its revision ", kept.now().revision);
  });
}

}  // namespace quorate::sim
