#include "engine/service/round.h"

namespace quorate::service {
namespace {

// All that the procedures of one connection have passed so far.
class PassedSoFar {
 public:
  void Add(const PassedRequests& more) {
    if (!more.keys.keys.empty()) keys_.Add(more.keys);
    has_read_ |= more.has_read;
  }
  // The reads of a connection never go back in time, even if they have different keys.
  bool Concern(const Footprint& used) const {
    return !keys_.Allows(used) || (has_read_ && !used.writes);
  }

 private:
  KeyLocks keys_;
  bool has_read_ = false;
};

}  // namespace

void Round::Run(RoundEnvironment& environment) {
  workspace_.Attach(environment);
  std::size_t count = 0;
  std::size_t reply_bytes = 0;
  PassedSoFar passed;
  for (Member& member : members_) {
    ++count;
    workspace_.SetDeadline(member.may_be_preempted ? std::optional(kTimeSlice) : std::nullopt);
    member.has_run = member.compares->compares.empty() ||
                     workspace_.Execute(*member.compares).status == ReplyStatus::kOk;
    if (member.has_run) {
      if (member.procedure->Run(workspace_) == Procedure::Verdict::kDiscardWrites)
        workspace_.Rollback();
      reply_bytes += member.procedure->reply_bytes();
    }
    member.used = workspace_.Checkpoint();
    if (member.passed == nullptr) passed = {};
    if (member.passed != nullptr) passed.Add(*member.passed);
    member.depends_on_passed = passed.Concern(member.used);
    if (member.depends_on_passed || workspace_.has_failed() ||
        workspace_.held_bytes() + reply_bytes >= max_bytes_ || environment.Elapsed() > kSharedTime)
      break;
  }
  members_.resize(count);
}

}  // namespace quorate::service
