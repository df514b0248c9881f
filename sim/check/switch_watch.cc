#include "sim/check/switch_watch.h"

#include "absl/strings/str_cat.h"

namespace quorate::sim {

void SwitchWatch::OnLook(const Look& look) {
  for (const Place& place : look.places) {
    const ModeState& mode = place.mode;
    Seen& seen = seen_[{place.group, place.node}];
    const auto where = [&] {
      return absl::StrCat("n", place.node.value(), " g", place.group.value(), ": ");
    };
    const bool goes_on = mode.phase == Phase::kSteady && mode.era == seen.era &&
                         mode.epoch > seen.epoch && seen.change != Index();
    verdicts_.Expect(Check::kSwitchEnds, !goes_on || mode.given_up != GivenUp::kNot, [&] {
      return absl::StrCat(where(), "the switch of entry ", seen.change.value(),
                          " was aborted without a reason");
    });
    const bool fenced = mode.phase == Phase::kFenced || mode.phase == Phase::kDraining;
    const bool same = mode.change == seen.change && fenced == seen.fenced;
    const bool goes_well = look.sound || (place.led && seen.led);
    const std::int64_t since = same && goes_well && !place.waits ? seen.since : look.now;
    seen = {mode.era, mode.epoch, mode.change, fenced, place.led, since};
    if (mode.phase == Phase::kSteady) continue;
    const std::int64_t most = fenced ? limits_.fenced : limits_.asked;
    verdicts_.Expect(Check::kSwitchEnds, look.now - since <= most, [&] {
      return absl::StrCat(where(), fenced ? "accepts no writes" : "a switch has been pending",
                          " for ", look.now - since, " ns, ", NameOf(mode.phase),
                          ", although there is no fault in ",
                          look.sound ? "any node or link" : "its leader or that leader's majority");
    });
  }
}

}  // namespace quorate::sim
