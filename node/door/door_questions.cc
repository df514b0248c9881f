// What the engine is asked for clients, and what becomes of its answers.
#include <algorithm>

#include "node/door/door.h"

namespace quorate {
namespace {

constexpr std::size_t kMostEvaluated = std::size_t{32} << 20;  // of reads, in one piece of work

bool IsRead(const ClientRequest& request) {
  return request.kind == RequestKind::kRead || request.kind == RequestKind::kStaleRead;
}

// It was not applied because a switch came between, and the other mode will do as well.
bool HasMetASwitch(const ClientRequest& request, const Outcome& outcome) {
  return outcome.kind == OutcomeKind::kNotApplied && outcome.refusal == Refusal::kWrongEpoch &&
         !request.require_mode && request.session == SessionId() &&
         (IsRead(request) || request.kind == RequestKind::kWrite);
}

// The client has said by NS.USE in which mode it takes the namespace to be.
bool IsOfOtherMode(const Client& client, const Outcome& outcome) {
  const std::optional<Mode>& wanted = client.manners.mode;
  return outcome.refusal == Refusal::kWrongMode && wanted && outcome.standing &&
         outcome.standing->mode != *wanted;
}

}  // namespace

void Door::Ask(const Call& call, ClientRequest request, Then then) {
  ++call.client().questions;
  AddQuestion({std::move(request), call, std::move(then), nullptr, now_.mono});
  // It reads once more: what follows it must not show anything older.
  if (call.client().IsFollowedRead(call.number())) questions_.back().FallBehind();
}

// From now on each client is owed an answer, and stays until then.
void Door::AskSets(SetRun run) {
  for (const Call& call : run.calls) ++call.client().questions;
  sets_.Add(settings_.engine.kv, std::move(run));
}

void Door::AskTogether(SetRun run) {
  ClientRequest request = RequestOf(run);
  const Call first = run.calls[0];
  AddQuestion({std::move(request), first, nullptr, std::make_shared<const SetRun>(std::move(run)),
               now_.mono});
}

void Door::AddQuestion(Question question) {
  question.is_open = true;
  question.request.id = RequestId(first_question_.value() + questions_.size());
  requests_.push_back(question.request);
  questions_.push_back(std::move(question));
  ++under_way_;
}

std::vector<ClientRequest> Door::TakeRequests() {
  for (SetRun& run : sets_.Take()) AskTogether(std::move(run));
  return std::exchange(requests_, {});
}

Door::Question* Door::FindQuestion(RequestId request) {
  if (request < first_question_) return nullptr;
  Question& question =
      questions_[static_cast<std::size_t>(request.value() - first_question_.value())];
  return question.is_open ? &question : nullptr;
}

void Door::Question::FallBehind() {
  if (!std::exchange(is_behind, true)) call.client().reads_behind.insert(call.number());
}

void Door::Question::CatchUp() {
  std::multiset<std::uint64_t>& behind = call.client().reads_behind;
  if (std::exchange(is_behind, false)) behind.erase(behind.find(call.number()));
}

// None overtakes an earlier one of its client that was put off: he would see a new value, and then an old one.
bool Door::HasRoomFor(RequestId read) {
  Question* const question = FindQuestion(read);
  if (question == nullptr) return false;
  const Client& client = question->call.client();
  const std::uint64_t number = question->call.number();
  const bool is_next = !client.HasReadsBehindBefore(number);
  if (is_next && expected_bytes_ < kMostEvaluated && client.HasRoomFor(number)) return true;
  question->FallBehind();
  return false;
}

void Door::Expect(RequestId read, std::size_t bytes) {
  Question& question = *FindQuestion(read);
  question.CatchUp();
  question.expected_bytes += bytes;
  question.call.client().expected_bytes += bytes;
  expected_bytes_ += bytes;
}

// It is as fresh then as it had to be, and what its client writes to its keys waits for it still.
void Door::PutOff(Question read) {
  Client& client = read.call.client();
  if (client.is_gone) {
    --client.questions;
    return;
  }
  read.FallBehind();
  put_off_[client.id()].push_back(std::move(read));
  Touch(client);
}

// A node that has not come to the switch yet would be refused again and again, with an entry of the log each time.
void Door::WriteAgain(Question write) {
  if (!std::exchange(write.has_met_a_switch, true)) return AddQuestion(std::move(write));
  const Duration pause = std::min(now_.mono - write.since, settings_.engine.resend);
  paused_.emplace(now_.mono + pause, std::move(write));
}

void Door::AskAgain(Client& client) {
  const auto found = put_off_.find(client.id());
  if (found == put_off_.end()) return;
  // While earlier ones are under way again, these would only come back.
  if (!client.is_gone && found->second.size() < client.reads_behind.size()) return;
  std::vector<Question> reads = std::move(found->second);
  put_off_.erase(found);
  std::sort(reads.begin(), reads.end(),
            [](const Question& a, const Question& b) { return a.call.number() < b.call.number(); });
  for (Question& read : reads) {
    if (client.is_gone) {
      --client.questions;
    } else if (client.HasRoomFor(read.call.number())) {
      AddQuestion(std::move(read));
    } else {
      put_off_[client.id()].push_back(std::move(read));
    }
  }
}

void Door::Answer(RequestId request, const Outcome& outcome) {
  Question* const question = FindQuestion(request);
  if (question == nullptr) return;
  Client& client = question->call.client();
  if (IsOfOtherMode(client, outcome)) {
    Outcome moved = outcome;
    moved.refusal = Refusal::kWrongEpoch;
    return Answer(request, moved);
  }
  question->is_open = false;
  Question answered = std::move(*question);
  while (!questions_.empty() && !questions_.front().is_open) {
    questions_.pop_front();
    first_question_ = Next(first_question_);
  }
  --under_way_;
  client.expected_bytes -= answered.expected_bytes;
  expected_bytes_ -= std::exchange(answered.expected_bytes, 0);
  if (IsRead(answered.request) && outcome.kind == OutcomeKind::kDone &&
      (outcome.result.empty() || client.HasReadsBehindBefore(answered.call.number())))
    return PutOff(std::move(answered));
  if (HasMetASwitch(answered.request, outcome) &&
      now_.mono - answered.since < settings_.engine.request_timeout)
    return IsRead(answered.request) ? PutOff(std::move(answered)) : WriteAgain(std::move(answered));
  answered.CatchUp();
  Count(answered, outcome);
  if (answered.sets != nullptr) return AnswerTogether(*answered.sets, outcome);
  --client.questions;
  if (client.is_gone) return;
  client.manners.See(outcome.token);
  answered.then(answered.call, outcome);
  Touch(client);
}

void Door::AnswerTogether(const SetRun& run, const Outcome& outcome) {
  for (const Call& call : run.calls) {
    Client& client = call.client();
    --client.questions;
    client.manners.See(outcome.token);
  }
  AnswerSets(*this, run, outcome);
  for (const Call& call : run.calls) Touch(call.client());
}

void Door::Count(const Question& question, const Outcome& outcome) {
  const bool reads = IsRead(question.request);
  (reads ? counters_.reads : counters_.writes).Add(now_.mono - question.since);
  if (outcome.kind == OutcomeKind::kUnknown) ++counters_.unknown_outcomes;
  if (outcome.kind == OutcomeKind::kNotApplied)
    ++(reads ? counters_.refused_reads : counters_.refused_writes)[outcome.refusal];
}

}  // namespace quorate
