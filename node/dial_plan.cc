#include "node/dial_plan.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace quorate {
namespace {

constexpr Duration kBetweenDialReports = Seconds(2);
// More than one, because a peer may have two endpoints that are tried in turn.
constexpr std::size_t kRememberedDialReports = 2;

}  // namespace

void DialPlan::BeginRound(std::vector<Address> addresses) {
  std::stable_partition(addresses.begin(), addresses.end(),
                        [this](const Address& one) { return one.bytes == preferred_; });
  left_.assign(addresses.begin(), addresses.end());
  key_ = 0;
  failures_.clear();
}

void DialPlan::FailAddress(std::string_view why) {
  failures_.push_back(absl::StrCat(Render(address()), ": ", std::string(why)));
  left_.pop_front();
  key_ = 0;
}

void DialPlan::Reached(Link link) {
  if (link == Link::kDialled) preferred_ = address().bytes;
  BeginRound({});
  reported_.clear();
}

std::optional<std::string> DialPlan::TakeReport(MonoTime now) {
  std::sort(failures_.begin(), failures_.end());  // name servers rotate their answers
  std::string why = absl::StrJoin(std::exchange(failures_, {}), "; ");
  if (why.empty() || now < quiet_until_ || std::count(reported_.begin(), reported_.end(), why) > 0)
    return std::nullopt;
  quiet_until_ = now + kBetweenDialReports;
  reported_.push_back(why);
  if (reported_.size() > kRememberedDialReports) reported_.pop_front();
  return why;
}

}  // namespace quorate
