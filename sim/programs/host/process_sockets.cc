#include "sim/programs/host/process_sockets.h"

#include <linux/sockios.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <algorithm>
#include <utility>

#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

// A listener keeps its port during a pause only if it has asked for that port by number.
absl::StatusOr<Fd> ListenOnFixedPort() {
  constexpr int kMaxAttempts = 100;
  for (int attempt = 1;; ++attempt) {
    absl::StatusOr<Fd> made = Listen({"127.0.0.1", 0});
    if (!made.ok()) return made;
    const std::uint16_t port = PortOf(*made);
    PauseListening(*made);
    made = Listen({"127.0.0.1", port});
    if (made.ok() || attempt == kMaxAttempts) return made;
  }
}

}  // namespace

absl::StatusOr<ProcessSockets> ProcessSockets::Open(std::uint32_t first_connection) {
  ProcessSockets sockets;
  sockets.next_connection_ = first_connection;
  for (Fd& listener : sockets.listeners_) {
    absl::StatusOr<Fd> made = ListenOnFixedPort();
    if (!made.ok()) return made.status();
    listener = *std::move(made);
  }
  return sockets;
}

void ProcessSockets::Connection::Parse() {
  constexpr RespLimits kLimits{std::size_t{1} << 21, kMaxProgramBufferMiB << 20};
  if (is_reset || is_silent) {
    request.clear();
    arrived.clear();
    return;
  }
  if (is_etcd) {
    if (arrived.empty()) return;
    request.resize(1);
    request[0] += std::exchange(arrived, {});
    return;
  }
  std::vector<std::string_view> words;
  while (request.empty() && taken < arrived.size()) {
    const absl::StatusOr<RespReader::Step> step =
        reader.Read(std::string_view(arrived).substr(taken), kLimits, words);
    if (!step.ok() && is_busy) {  // the error follows the reply
      reader = {};
      break;
    }
    if (!step.ok()) {
      RespWriter(stream.out(), RespVersion::k2)
          .Error(Cat("ERR ", std::string(step.status().message())));
      is_reset = true;
      return Flush();
    }
    if (step->used == 0) break;
    taken += step->used;
    if (step->found == RespReader::Found::kRequest) request.assign(words.begin(), words.end());
  }
  if (request.empty()) arrived.erase(0, std::exchange(taken, 0));
}

void ProcessSockets::Connection::Flush() {
  is_broken = is_broken || !stream.Flush();
  // After a protocol error the program may still be sending, so closing would reset or not, depending on timing.
  if (is_reset && pending_end == ConnectionEnd::kNone && stream.queued() == 0)
    EndSending(stream.fd());
}

bool ProcessSockets::Connection::TryEnd() {
  if (pending_end == ConnectionEnd::kNone) return false;
  const int fd = stream.fd().get();
  // A reset discards what the kernel has not sent. What has arrived stays readable.
  int unsent = 0;
  ioctl(fd, SIOCOUTQNSD, &unsent);
  if (!is_broken && !has_ended && (stream.queued() > 0 || unsent > 0)) return false;
  if (std::exchange(pending_end, ConnectionEnd::kNone) == ConnectionEnd::kReset) {
    const linger at_once{.l_onoff = 1, .l_linger = 0};
    setsockopt(fd, SOL_SOCKET, SO_LINGER, &at_once, sizeof(at_once));
  } else {
    recv(fd, nullptr, INT32_MAX, MSG_TRUNC | MSG_DONTWAIT);  // unread bytes would cause a reset
  }
  stream.Close();
  has_ended = is_broken = true;
  return true;
}

void ProcessSockets::AddPolled(std::vector<pollfd>& polled) const {
  for (const auto& [number, connection] : connections_) {
    const int events = (connection.has_ended ? 0 : POLLIN) |
                       (connection.stream.is_blocked() && !connection.is_broken ? POLLOUT : 0);
    polled.push_back(
        {events == 0 ? -1 : connection.stream.fd().get(), static_cast<short>(events), 0});
  }
  for (const Fd& listener : listeners_)
    polled.push_back({refuses_ ? -1 : listener.get(), POLLIN, 0});
}

bool ProcessSockets::OnPolled(std::span<const pollfd> polled) {
  auto next = polled.begin();
  for (auto& [number, connection] : connections_) {
    if ((next++)->revents == 0) continue;
    connection.Flush();
    std::array<char, std::size_t{64} << 10> room;
    const std::optional<std::string_view> got =
        connection.has_ended ? std::nullopt : connection.stream.Read(room);
    connection.has_ended = !got;
    connection.arrived.append(got.value_or(""));
    connection.Parse();
  }
  for (const Fd& listener : listeners_) {
    if (std::optional<Fd> fd = (next++)->revents != 0 ? Accept(listener) : std::nullopt)
      connections_.emplace(next_connection_++,
                           Connection{Stream(*std::move(fd)), &listener == &listeners_[1]});
  }
  return std::ranges::any_of(polled, &pollfd::revents);
}

std::optional<ProgramStep> ProcessSockets::TakeStep(Closes closes) {
  const auto request_of = [this](std::uint32_t number,
                                 Connection& connection) -> std::optional<ProgramStep> {
    if (connection.is_busy || connection.request.empty()) return std::nullopt;
    current_ = number;
    connection.is_used = true;
    connection.is_busy = !connection.is_etcd;
    ProgramStep step{
        .kind = connection.is_etcd ? ProgramStep::Kind::kEtcdBytes : ProgramStep::Kind::kCommand,
        .connection = number,
        .arguments = std::exchange(connection.request, {})};
    connection.Parse();
    return step;
  };
  // A sequential program closes one connection before it uses the next, and timing decides when that one is seen.
  for (auto& [number, connection] : connections_) {
    if (closes == Closes::kAfterReply && connection.has_ended &&
        (connection.is_busy || !connection.request.empty()))
      return request_of(number, connection);
  }
  if (const auto last = connections_.find(current_); last != connections_.end()) {
    if (std::optional<ProgramStep> step = request_of(current_, last->second)) return step;
  }
  for (auto& [number, connection] : connections_) {
    if (std::optional<ProgramStep> step = request_of(number, connection)) return step;
    const bool has_more = !connection.request.empty() ||
                          (connection.is_busy && closes == Closes::kAfterReply) ||
                          (!connection.is_broken && connection.stream.is_blocked());
    if (!connection.has_ended || has_more) continue;
    ProgramStep step{.kind = ProgramStep::Kind::kClose, .connection = number};
    connections_.erase(step.connection);
    return step;
  }
  return std::nullopt;
}

void ProcessSockets::Deliver(const ProgramInput& input) {
  const bool is_for_unused = input.connection == ProgramInput::kUnusedConnections;
  for (auto& [number, connection] : connections_) {
    if (is_for_unused ? connection.is_used : number != input.connection) continue;
    connection.stream.out().append(input.bytes);
    connection.is_busy = false;
    connection.is_silent |= input.silences;
    if (input.end != ConnectionEnd::kNone && !std::exchange(connection.is_reset, true))
      connection.pending_end = input.end;
    connection.Parse();
  }
}

void ProcessSockets::Flush() {
  for (auto& [number, connection] : connections_) {
    if (connection.stream.queued() > 0) connection.Flush();
  }
}

bool ProcessSockets::EndConnections() {
  bool has_ended_any = false;
  for (auto& [number, connection] : connections_) has_ended_any |= connection.TryEnd();
  return has_ended_any;
}

bool ProcessSockets::has_pending_end() const {
  return std::ranges::any_of(
      connections_, [](const auto& one) { return one.second.pending_end != ConnectionEnd::kNone; });
}

bool ProcessSockets::has_unsent_bytes() const {
  return std::ranges::any_of(connections_, [](const auto& one) {
    return !one.second.is_broken && one.second.stream.queued() > 0;
  });
}

void ProcessSockets::Refuse() {
  refuses_ = true;
  std::ranges::for_each(listeners_, PauseListening);
}

void ProcessSockets::EndRefusal() {
  refuses_ = refuses_ && !std::ranges::all_of(listeners_, ResumeListening);
}

bool ProcessSockets::has_fault() const {
  return refuses_ ||
         std::ranges::any_of(connections_, [](const auto& one) { return one.second.is_silent; });
}

std::optional<std::string> ProcessSockets::Flood() const {
  constexpr std::size_t kMaxConnections = 200;
  if (connections_.size() > kMaxConnections)
    return Cat("it has more than ", kMaxConnections, " open connections");
  std::size_t held = 0;
  for (const auto& [number, connection] : connections_) {
    held += connection.arrived.size() + connection.stream.queued();
    if (connection.is_etcd && !connection.request.empty()) held += connection.request[0].size();
  }
  if (held <= kMaxProgramBufferMiB << 20) return std::nullopt;
  return Cat("its unread replies and incomplete commands exceed ", kMaxProgramBufferMiB, " MiB");
}

bool ProcessSockets::has_request() const {
  return std::ranges::any_of(connections_,
                             [](const auto& one) { return !one.second.request.empty(); });
}

bool ProcessSockets::is_busy() const {
  return std::ranges::any_of(connections_, [](const auto& one) { return one.second.is_busy; });
}

bool ProcessSockets::has_etcd() const {
  return std::ranges::any_of(
      connections_, [](const auto& one) { return one.second.is_etcd && !one.second.is_reset; });
}

}  // namespace quorate::sim
