#include "node/door/door.h"

#include <sys/socket.h>

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"

namespace quorate {
namespace {

constexpr std::size_t kMostUntaken = std::size_t{1} << 20;  // replies that a client does not take
constexpr std::size_t kReadBytes = 256 << 10;
constexpr int kSilenceSeconds = 300;
constexpr Duration kStrangersTime = Seconds(5);
constexpr Duration kLingers = Seconds(2);
constexpr std::size_t kMostDiscarded = std::size_t{64} << 20;

// The client has said by NS.USE in which mode it takes the namespace to be.
bool IsOfOtherMode(const Client& client, const Outcome& outcome) {
  const std::optional<Mode>& wanted = client.manners.mode;
  return outcome.refusal == Refusal::kWrongMode && wanted && outcome.standing &&
         outcome.standing->mode != *wanted;
}

}  // namespace

class Door::Connection final : public Waiter {
 public:
  Connection(Door& door, std::uint64_t id, Fd fd)
      : door_(door),
        stream_(std::move(fd),
                door.tls_ ? std::make_unique<Tls>(door.tls_, TlsSide::kIsDialled) : nullptr),
        client_(door, id, PeerOf(stream_.fd()), stream_.out()) {
    door_.poller_.Add(stream_.fd().get(), *this, wants_);
  }
  ~Connection() override { CloseSocket(); }

  void CloseSocket() {
    if (!stream_.fd().is_open()) return;
    door_.poller_.Remove(stream_.fd().get(), *this);
    stream_.Close();
    client_.is_gone = true;
  }

  void OnReady(Readiness ready) override {
    if (is_lingering_) return Discard();
    if (ready.to_read) {
      const std::optional<std::string_view> got = stream_.Read(door_.room_);
      if (!got) return door_.Close(*this);
      if (!got->empty()) client_.Take(*got);
    }
    door_.Touch(*this);
  }

  // false: the connection is over.
  bool Flush() {
    if (!stream_.Flush()) return false;
    while (client_.can_go_on() && stream_.queued() == 0) {
      const std::uint64_t before = client_.commands();
      client_.Take({});
      if (!stream_.Flush()) return false;
      if (client_.commands() == before) break;  // the rest of a request is on its way
    }
    if (client_.has_ended() && stream_.queued() == 0) return client_.is_cut_short() && Linger();
    const Readiness wants{.to_read = client_.wants_bytes() && stream_.queued() < kMostUntaken,
                          .to_write = stream_.is_blocked()};
    if (wants.to_read != wants_.to_read || wants.to_write != wants_.to_write) {
      wants_ = wants;
      door_.poller_.Change(stream_.fd().get(), *this, wants_);
    }
    return true;
  }

  Client& client() { return client_; }
  bool is_touched = false;

 private:
  // To close a connection while its client sends takes what he was told away from him. So he is left to end it, for a while.
  bool Linger() {
    if (std::exchange(is_lingering_, true)) return true;
    shutdown(stream_.fd().get(), SHUT_WR);
    door_.lingering_.push_back({door_.now_.mono + kLingers, client_.id()});
    wants_ = {.to_read = true};
    door_.poller_.Change(stream_.fd().get(), *this, wants_);
    return true;
  }
  void Discard() {
    const std::optional<std::string_view> got = stream_.Read(door_.room_);
    if (!got || (discarded_ += got->size()) > kMostDiscarded) door_.Close(*this);
  }

  Door& door_;
  Stream stream_;
  Client client_;
  Readiness wants_{.to_read = true};
  bool is_lingering_ = false;
  std::size_t discarded_ = 0;
};

Door::Door(Poller& poller, const Settings& settings,
           const absl::btree_map<NodeId, Endpoint>& members, const Now& now, Counters& counters,
           Fd listener)
    : poller_(poller),
      settings_(settings),
      members_(members),
      now_(now),
      counters_(counters),
      listener_(std::move(listener)),
      cursors_(now.wall),
      room_(kReadBytes) {}

Door::~Door() { Shut(); }

void Door::Open(Host& host) {
  host_ = &host;
  poller_.Add(listener_.get(), *this, {.to_read = true});
}

void Door::SetUsers(const Users* users) {
  users_ = users;
  for (Client* const client : clients()) {
    if (client->user == nullptr) continue;
    client->user = users == nullptr ? nullptr : users->Again(*client->user);
    // What it has queued was allowed by the former file.
    if (client->transaction.begun) client->transaction.spoilt = true;
  }
}

void Door::Shut() {
  if (host_ == nullptr || std::exchange(is_shut_, true)) return;
  poller_.Remove(listener_.get(), *this);
  // What is under way is answered still.
  for (const auto& [id, connection] : connections_) {
    connection->client().End();
    Touch(*connection);
  }
}

void Door::OnReady(Readiness /*ready*/) {
  while (std::optional<Fd> fd = Accept(listener_)) {
    if (connections_.size() >= settings_.max_clients) {
      ++counters_.refused_clients;
      Stream refused(*std::move(fd));
      refused.out() =
          absl::StrCat("-ERR max number of clients reached: ", settings_.max_clients, "\r\n");
      refused.Flush();
      continue;
    }
    EndWhenSilent(*fd, kSilenceSeconds);
    const std::uint64_t id = ++last_client_;
    if (users_ != nullptr) strangers_.push_back({now_.mono + kStrangersTime, id});
    connections_.emplace(id, std::make_unique<Connection>(*this, id, *std::move(fd)));
  }
}

MonoTime Door::NextTimer() const {
  MonoTime next = strangers_.empty() ? kNever : strangers_.front().until;
  if (!lingering_.empty()) next = std::min(next, lingering_.front().until);
  for (const CopiesWait& wait : waits_) next = std::min(next, wait.until);
  return next;
}

void Door::OnTimer() {
  for (; !strangers_.empty() && strangers_.front().until <= now_.mono; strangers_.pop_front()) {
    const auto at = connections_.find(strangers_.front().client);
    if (at != connections_.end() && at->second->client().user == nullptr) Close(*at->second);
  }
  for (; !lingering_.empty() && lingering_.front().until <= now_.mono; lingering_.pop_front()) {
    const auto at = connections_.find(lingering_.front().client);
    if (at != connections_.end()) Close(*at->second);
  }
}

void Door::Touch(Connection& connection) {
  if (!std::exchange(connection.is_touched, true)) touched_.push_back(&connection);
}

void Door::Close(Connection& connection) {
  connection.CloseSocket();
  const auto at = connections_.find(connection.client().id());
  if (at == connections_.end()) return;
  closed_.push_back(std::move(at->second));
  connections_.erase(at);
}

// Each is owed an answer, and its client stays until then.
void Door::Await(CopiesWait wait) {
  if (const std::optional<std::size_t> holders = EndOf(wait, host_->replica(), now_.mono))
    return wait.call.Integer(static_cast<std::int64_t>(*holders));
  ++wait.call.client().questions;
  waits_.push_back(std::move(wait));
}

void Door::LookAtWaits() {
  std::erase_if(waits_, [this](const CopiesWait& wait) {
    Client& client = wait.call.client();
    const bool is_over = client.is_ending() || client.is_gone;
    const std::optional<std::size_t> holders =
        EndOf(wait, host_->replica(), is_over ? kNever : now_.mono);
    if (!holders) return false;
    --client.questions;
    if (client.is_gone) return true;
    wait.call.Integer(static_cast<std::int64_t>(*holders));
    Touch(client);
    return true;
  });
}

void Door::Flush() {
  LookAtWaits();
  // Going on may touch others.
  for (std::size_t i = 0; i < touched_.size(); ++i) {
    Connection& connection = *touched_[i];
    connection.is_touched = false;
    if (!connection.client().is_gone && !connection.Flush()) Close(connection);
  }
  touched_.clear();
  std::erase_if(closed_, [](const auto& one) { return one->client().questions == 0; });
}

void Door::Ask(const Call& call, ClientRequest request, Then then) {
  ++call.client().questions;
  const RequestKind kind = request.kind;
  AddQuestion(std::move(request), Question{call, std::move(then), nullptr, kind, now_.mono});
}

// From now on each client is owed an answer, and stays until then.
void Door::AskSets(SetRun run) {
  for (const Call& call : run.calls) ++call.client().questions;
  sets_.Add(settings_.engine.kv, std::move(run));
}

void Door::AskTogether(SetRun run) {
  ClientRequest request = RequestOf(run);
  const Call first = run.calls[0];
  AddQuestion(std::move(request),
              Question{first, nullptr, std::make_shared<const SetRun>(std::move(run)),
                       RequestKind::kWrite, now_.mono});
}

void Door::AddQuestion(ClientRequest request, Question question) {
  request.id = RequestId(first_question_.value() + questions_.size());
  requests_.push_back(std::move(request));
  questions_.push_back(std::move(question));
  ++under_way_;
}

std::vector<ClientRequest> Door::TakeRequests() {
  for (SetRun& run : sets_.Take()) AskTogether(std::move(run));
  return std::exchange(requests_, {});
}

void Door::Answer(RequestId request, const Outcome& outcome) {
  if (request < first_question_) return;
  Question& question =
      questions_[static_cast<std::size_t>(request.value() - first_question_.value())];
  if (IsOfOtherMode(question.call.client(), outcome)) {
    Outcome moved = outcome;
    moved.refusal = Refusal::kWrongEpoch;
    return Answer(request, moved);
  }
  if (!std::exchange(question.is_open, false)) return;
  const Question answered = std::move(question);
  while (!questions_.empty() && !questions_.front().is_open) {
    questions_.pop_front();
    first_question_ = Next(first_question_);
  }
  --under_way_;
  Count(answered, outcome);
  if (answered.sets != nullptr) return AnswerTogether(*answered.sets, outcome);
  Client& client = answered.call.client();
  --client.questions;
  if (client.is_gone) return;
  if (!outcome.token.empty()) client.manners.token = outcome.token;
  answered.then(answered.call, outcome);
  Touch(client);
}

void Door::AnswerTogether(const SetRun& run, const Outcome& outcome) {
  for (const Call& call : run.calls) {
    Client& client = call.client();
    --client.questions;
    if (!outcome.token.empty()) client.manners.token = outcome.token;
  }
  AnswerSets(*this, run, outcome);
  for (const Call& call : run.calls) Touch(call.client());
}

void Door::Touch(const Client& client) {
  const auto connection = connections_.find(client.id());
  if (connection != connections_.end()) Touch(*connection->second);
}

void Door::Count(const Question& question, const Outcome& outcome) {
  const bool reads =
      question.kind == RequestKind::kRead || question.kind == RequestKind::kStaleRead;
  (reads ? counters_.reads : counters_.writes).Add(now_.mono - question.since);
  if (outcome.kind == OutcomeKind::kUnknown) ++counters_.unknown_outcomes;
  if (outcome.kind == OutcomeKind::kNotApplied)
    ++(reads ? counters_.refused_reads : counters_.refused_writes)[outcome.refusal];
}

std::vector<Client*> Door::clients() {
  std::vector<Client*> clients;
  for (const auto& one : connections_) clients.push_back(&one.second->client());
  return clients;
}

bool Door::End(std::uint64_t client) {
  const auto at = connections_.find(client);
  if (at == connections_.end()) return false;
  Close(*at->second);
  return true;
}

void Door::Tell(Input input) { told_.push_back(std::move(input)); }

}  // namespace quorate
