#include "node/door/door.h"

#include <sys/socket.h>

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "node/door/reply_sender.h"

namespace quorate {
namespace {

constexpr std::size_t kReadBytes = 64 << 10;  // of one client in one turn
constexpr int kSilenceSeconds = 300;
constexpr Duration kStrangersTime = Seconds(5);
constexpr Duration kLingers = Seconds(2);
constexpr std::size_t kMostDiscarded = std::size_t{64} << 20;
constexpr int kResumesAtOnce = 4;  // for one client in one event-loop iteration
// The read-ahead grows with the time that a client has not read, so a slow reader gets little of it.
constexpr Duration kReadAheadPerKiB = Microseconds(4);
constexpr Duration kStallPoll = Milliseconds(10);
constexpr Duration kStallPollPerClient = Microseconds(50);
constexpr Duration kDeadlockTimeout = Seconds(5);
constexpr std::size_t kMinHeadroom = std::size_t{12} << 20;  // for one client's commands in flight

}  // namespace

class Door::Connection final : public Waiter {
 public:
  Connection(Door& door, std::uint64_t id, Fd fd)
      : door_(door),
        stream_(std::move(fd),
                door.tls_ ? std::make_unique<Tls>(door.tls_, TlsSide::kIsDialled) : nullptr),
        replies_(stream_),
        client_(door, id, PeerOf(stream_.fd()), replies_.out()) {
    door_.poller_.Add(stream_.fd().get(), *this, wants_);
  }
  ~Connection() override { CloseSocket(); }

  void CloseSocket() {
    if (!stream_.fd().is_open()) return;
    door_.poller_.Remove(stream_.fd().get(), *this);
    stream_.Close();
    replies_.Clear();
    client_.Abandon();
  }

  void OnReady(Readiness ready) override {
    if (is_lingering_) return Discard();
    if (ready.to_read) {
      const std::optional<std::string_view> got = stream_.Read(door_.room_);
      // Nothing is asked of the socket after its end: it speaks again only when both ways are over.
      if (!got && std::exchange(is_drained_, true)) return door_.Close(*this);
      if (got && !got->empty()) client_.Take(*got);
      is_drained_ |= stream_.has_ended();
    }
    client_.is_mute |= ready.to_end || is_drained_;
    door_.Touch(*this);
    door_.Weigh(*this);
  }

  // false: the connection is over.
  bool Flush() {
    if (!Send()) return false;
    int resumes = 0;
    for (; resumes < kResumesAtOnce && client_.can_go_on() && client_.Resume(); ++resumes) {
      if (!Send()) return false;
    }
    const bool has_more = resumes == kResumesAtOnce;
    if (has_more) door_.Revisit(client_, Duration());
    if (client_.has_reply_space()) door_.AskAgain(client_);
    if (replies_.unsent_bytes() == 0) {
      if (is_drained_ && !has_more && !client_.is_owed_a_reply()) return false;
      if (client_.has_ended())
        return (client_.is_cut_short() || HasBytesUnderWay(stream_.fd())) && Linger();
    }
    const Readiness wants{
        .to_read = PlanReading(), .to_write = stream_.is_blocked(), .to_end = !client_.is_mute};
    if (wants != wants_) {
      wants_ = wants;
      door_.poller_.Change(stream_.fd().get(), *this, wants_);
    }
    return true;
  }

  Client& client() { return client_; }
  std::size_t held_bytes() const { return client_.held_bytes() + replies_.unsent_bytes(); }
  bool has_stopped_reading() const {
    return replies_.stalled_for(door_.now_.mono) >= kDeadlockTimeout;
  }
  // It does not read, and there is no memory for what it is trying to send.
  bool is_deadlocked() const {
    return starved_since_ != kNever && door_.now_.mono - starved_since_ >= kDeadlockTimeout &&
           has_stopped_reading();
  }
  std::size_t weight = 0;  // `held_bytes`, as the door has counted them
  bool is_touched = false;

 private:
  bool Send() {
    if (!replies_.Send(door_.now_.mono)) return false;
    if (replies_.stalled_for(door_.now_.mono) == Duration()) starved_since_ = kNever;
    client_.NoteUnsent(replies_.unsent_bytes(), std::min(ReadAhead(), client_.waiting_bytes()));
    return true;
  }

  // How many bytes of requests may be queued now.
  std::size_t ReadAhead() const {
    if (!door_.HasSpareMemory()) return 0;
    const Duration stalled = replies_.stalled_for(door_.now_.mono);
    return static_cast<std::size_t>(stalled.ns / kReadAheadPerKiB.ns) << 10;
  }

  // Whether to poll for input. If only the client's reading could make room, and it may be blocked sending, looks again soon.
  bool PlanReading() {
    if (is_drained_) return false;
    if (client_.wants_bytes()) return true;
    if (client_.has_reply_space() || client_.is_mute) return false;
    if (client_.waiting_bytes() < ReadAhead()) return true;
    if (starved_since_ == kNever && !door_.HasSpareMemory() &&
        WaitFor(stream_.fd(), Direction::kRead, 0))
      starved_since_ = door_.now_.mono;
    const auto clients = static_cast<std::int64_t>(door_.connections_.size());
    door_.Revisit(client_, kStallPoll + kStallPollPerClient * clients);
    return false;
  }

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
  ReplySender replies_;
  Client client_;
  Readiness wants_{.to_read = true, .to_end = true};
  bool is_drained_ = false;  // all that he will ever send was read
  bool is_lingering_ = false;
  std::size_t discarded_ = 0;
  MonoTime starved_since_ = kNever;  // since when its input waits for client memory
};

Door::Door(Poller& poller, Journal& journal, const Settings& settings,
           const absl::btree_map<NodeId, Endpoint>& members, const Now& now, Counters& counters,
           Fd listener)
    : poller_(poller),
      journal_(journal),
      settings_(settings),
      members_(members),
      now_(now),
      counters_(counters),
      listener_(std::move(listener)),
      cursors_(settings.node, now.wall),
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
  if (!paused_.empty()) next = std::min(next, paused_.begin()->first);
  return std::min({next, revisit_at_, waits_.NextTimer()});
}

void Door::OnTimer() {
  while (!paused_.empty() && paused_.begin()->first <= now_.mono)
    AddQuestion(std::move(paused_.extract(paused_.begin()).mapped()));
  for (; !strangers_.empty() && strangers_.front().until <= now_.mono; strangers_.pop_front()) {
    const auto at = connections_.find(strangers_.front().client);
    if (at != connections_.end() && at->second->client().user == nullptr) Close(*at->second);
  }
  for (; !lingering_.empty() && lingering_.front().until <= now_.mono; lingering_.pop_front()) {
    const auto at = connections_.find(lingering_.front().client);
    if (at != connections_.end()) Close(*at->second);
  }
  if (revisit_at_ > now_.mono) return;
  revisit_at_ = kNever;
  BreakDeadlock();
  for (const std::uint64_t client : std::exchange(revisits_, {})) {
    const auto at = connections_.find(client);
    if (at != connections_.end()) Touch(*at->second);
  }
}

void Door::Revisit(const Client& client, Duration delay) {
  revisits_.insert(client.id());
  revisit_at_ = std::min(revisit_at_, now_.mono + delay);
}

bool Door::HasSpareMemory() const {
  const std::size_t limit = settings_.client_memory_mb << 20;
  return held_bytes_ + std::max(limit / 16, kMinHeadroom) < limit;
}

// Closes one client at most: its memory may be enough for the others.
void Door::BreakDeadlock() {
  if (HasSpareMemory()) return;
  bool is_deadlocked = false;
  Connection* largest = nullptr;
  for (const auto& [id, connection] : connections_) {
    if (!connection->has_stopped_reading()) continue;
    is_deadlocked |= connection->is_deadlocked();
    if (largest == nullptr || connection->weight > largest->weight) largest = connection.get();
  }
  if (!is_deadlocked) return;
  Evict(*largest,
        "client buffers have reached client_memory_mb and this client does not read its replies; "
        "send smaller pipelines, read while sending, or raise client_memory_mb");
}

void Door::Evict(Connection& connection, std::string_view why) {
  ++counters_.evicted_clients;
  journal_.Say("client.evicted", {{"client", connection.client().id()},
                                  {"address", connection.client().from()},
                                  {"held_bytes", connection.weight},
                                  {"client_memory_mb", settings_.client_memory_mb},
                                  {"why", why}});
  Close(connection);
}

void Door::Touch(Connection& connection) {
  if (!std::exchange(connection.is_touched, true)) touched_.push_back(&connection);
}

void Door::Weigh(Connection& connection) {
  if (connection.client().is_gone) return;
  held_bytes_ -= connection.weight;
  connection.weight = connection.held_bytes();
  held_bytes_ += connection.weight;
  if (held_bytes_ > settings_.client_memory_mb << 20) EvictLargest();
}

// An eighth more than is needed, so that not every next byte has all of them sorted.
void Door::EvictLargest() {
  std::vector<Connection*> all;
  for (const auto& one : connections_) all.push_back(one.second.get());
  std::sort(all.begin(), all.end(),
            [](const Connection* a, const Connection* b) { return a->weight > b->weight; });
  for (Connection* const heaviest : all) {
    if (held_bytes_ <= (settings_.client_memory_mb << 20) / 8 * 7) return;
    Evict(*heaviest,
          "client buffers exceed client_memory_mb and this client holds the most; send smaller "
          "requests, use fewer connections, or raise client_memory_mb");
  }
}

void Door::Close(Connection& connection) {
  held_bytes_ -= std::exchange(connection.weight, 0);
  connection.CloseSocket();
  AskAgain(connection.client());
  const auto at = connections_.find(connection.client().id());
  if (at == connections_.end()) return;
  closed_.push_back(std::move(at->second));
  connections_.erase(at);
}

void Door::Flush() {
  for (const Client* const answered : waits_.Look(now_.mono)) Touch(*answered);
  // Going on may touch others.
  for (std::size_t i = 0; i < touched_.size(); ++i) {
    Connection& connection = *touched_[i];
    connection.is_touched = false;
    if (!connection.client().is_gone && !connection.Flush()) Close(connection);
    Weigh(connection);
  }
  touched_.clear();
  std::erase_if(closed_, [](const auto& one) { return one->client().questions == 0; });
}

void Door::Touch(const Client& client) {
  const auto connection = connections_.find(client.id());
  if (connection == connections_.end()) return;
  Touch(*connection->second);
  Weigh(*connection->second);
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
