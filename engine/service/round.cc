#include "engine/service/round.h"

namespace quorate::service {

void Round::Run(RoundEnvironment& environment) {
  workspace_.Attach(environment);
  std::size_t count = 0;
  std::size_t reply_bytes = 0;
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
    if (workspace_.has_failed() || workspace_.held_bytes() + reply_bytes >= max_bytes_ ||
        environment.Elapsed() > kSharedTime)
      break;
  }
  members_.resize(count);
}

}  // namespace quorate::service
