#include "node/door/waits.h"

#include <algorithm>
#include <utility>

namespace quorate {
namespace {

constexpr Duration kRestForEachWait = Microseconds(2);
constexpr Duration kWaitOfTheMute = Seconds(1);

}  // namespace

// It is owed an answer, and its client stays until then.
void Waits::Add(Wait wait) {
  if (wait.holds()) return wait.reply(wait.call);
  ++wait.call.client().questions;
  due_ = std::min(due_, rests_until_);
  waits_.push_back(std::move(wait));
}

std::vector<Client*> Waits::Look(MonoTime now) {
  if (now < rests_until_) {
    due_ = rests_until_;
    return {};
  }
  due_ = kNever;
  std::vector<Client*> answered;
  for (Wait& wait : waits_) {
    if (wait.call.client().is_mute) wait.until = std::min(wait.until, now + kWaitOfTheMute);
  }
  std::erase_if(waits_, [&](const Wait& wait) {
    Client& client = wait.call.client();
    if (!client.is_gone && !client.is_ending() && now < wait.until && !wait.holds()) {
      due_ = std::min(due_, wait.until);
      return false;
    }
    --client.questions;
    if (client.is_gone) return true;
    wait.reply(wait.call);
    answered.push_back(&client);
    return true;
  });
  rests_until_ = now + kRestForEachWait * static_cast<std::int64_t>(waits_.size());
  return answered;
}

}  // namespace quorate
