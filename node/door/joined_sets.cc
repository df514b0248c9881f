#include "node/door/joined_sets.h"

#include <algorithm>
#include <map>
#include <memory>
#include <utility>

#include "engine/kv/command_view.h"
#include "node/door/answers.h"
#include "node/door/table.h"

namespace quorate {
namespace {

// The error for a write with this outcome; empty: it is done. Of a large reply only the head is read.
std::string ErrorOf(const Services& services, GroupId group, const Outcome& outcome) {
  if (outcome.kind != OutcomeKind::kDone) return RefusalText(services, group, outcome);
  ReplyHead head;
  REQUIRE(DecodeReplyHead(outcome.result.bytes(), head));
  return FailureText(services, head.status);
}

void Tell(const Call& call, const std::string& error) {
  if (error.empty()) return call.Ok();
  call.Error(error);
}

struct Rest {
  SetRun run;
  std::size_t next = 0;
};

// Of one client, one after the other: a client that is gone keeps nobody else waiting.
void SendNext(Services& services, const std::shared_ptr<Rest>& rest) {
  if (rest->next == rest->run.calls.size()) return;
  const std::size_t at = rest->next++;
  const BatchWrite& write = rest->run.writes[at];
  const Call& call = rest->run.calls[at];
  services.Ask(call,
               RequestOf(call, RequestKind::kWrite, EncodeCommand(Put{write.key, *write.value})),
               [&services, rest](const Call& back, const Outcome& outcome) {
                 Tell(back, ErrorOf(services, back.client().manners.space, outcome));
                 SendNext(services, rest);
               });
}

bool IsOverQuota(const Outcome& outcome) {
  if (outcome.kind != OutcomeKind::kDone) return outcome.refusal == Refusal::kOverQuota;
  ReplyHead head;
  return DecodeReplyHead(outcome.result.bytes(), head) && head.status == ReplyStatus::kOverQuota;
}

}  // namespace

void SetRun::Add(const Call& call, Words words) {
  calls.push_back(call);
  writes.push_back({std::string(words[1]), std::string(words[2])});
  bytes += words[1].size() + words[2].size();
}

bool MayJoin(const Services& services, const Client& client, Words words) {
  static const CommandInfo& set = *FindCommand("set");
  const KvLimits& limits = services.settings().engine.kv;
  return words.size() == 3 && Is(words[0], "SET") && !client.transaction.begun &&
         words[1].size() <= limits.max_key_bytes && words[2].size() <= limits.max_value_bytes &&
         WhyForbidden(services, client, set, words) == nullptr &&
         RedirectOf(services, client) == nullptr;
}

void JoinedSets::Add(const KvLimits& limits, SetRun run) {
  const Manners& manners = run.calls[0].client().manners;
  const auto fits = [&](const SetRun& other) {
    const Manners& theirs = other.calls[0].client().manners;
    return theirs.space == manners.space && theirs.mode == manners.mode &&
           other.HasRoomFor(limits, run.calls.size(), run.bytes);
  };
  const auto at = std::find_if(runs_.rbegin(), runs_.rend(), fits);
  if (at == runs_.rend()) return runs_.push_back(std::move(run));
  at->calls.insert(at->calls.end(), run.calls.begin(), run.calls.end());
  std::move(run.writes.begin(), run.writes.end(), std::back_inserter(at->writes));
  at->bytes += run.bytes;
}

ClientRequest RequestOf(const SetRun& run) {
  const BatchWrite& first = run.writes[0];
  ClientRequest request =
      RequestOf(run.calls[0], RequestKind::kWrite,
                run.calls.size() == 1 ? EncodeCommand(Put{first.key, *first.value})
                                      : EncodeCommand(Batch{{}, run.writes}));
  request.token = Payload();  // whatever this node has shown to anybody comes before its writes
  return request;
}

void AnswerSets(Services& services, const SetRun& run, const Outcome& outcome) {
  if (run.calls.size() == 1 || !IsOverQuota(outcome)) {
    const std::string error = ErrorOf(services, run.calls[0].client().manners.space, outcome);
    for (const Call& call : run.calls) {
      if (!call.client().is_gone) Tell(call, error);
    }
    return;
  }
  std::map<std::uint64_t, std::shared_ptr<Rest>> by_client;
  for (std::size_t i = 0; i < run.calls.size(); ++i) {
    std::shared_ptr<Rest>& rest = by_client[run.calls[i].client().id()];
    if (rest == nullptr) rest = std::make_shared<Rest>();
    rest->run.calls.push_back(run.calls[i]);
    rest->run.writes.push_back(run.writes[i]);
  }
  for (const auto& one : by_client) {
    if (!one.second->run.calls[0].client().is_gone) SendNext(services, one.second);
  }
}

}  // namespace quorate
