// net/transport/tcp.h — TCP connections. The only place that knows sockets.
//
// Model: nothing here blocks, but for looking up the name of a host (`LookUp`, `Listen`, `IsLoopback`). What cannot be sent yet waits in its stream; whoever
//   polls the descriptor says when there is room again.
// Errors: statuses name the address. A connection that broke says so once, without a reason: its peer will be asked again.
// Threads: none.
#pragma once
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "net/transport/address.h"
#include "net/transport/endpoint.h"
#include "net/transport/tls.h"

namespace quorate {

// A descriptor that is closed with its owner.
class Fd {
 public:
  Fd() = default;
  explicit Fd(int fd) : fd_(fd) {}
  Fd(Fd&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
  Fd& operator=(Fd&& other) noexcept {
    std::swap(fd_, other.fd_);
    return *this;
  }
  ~Fd();
  int get() const { return fd_; }
  bool is_open() const { return fd_ >= 0; }
  // Somebody else closes it.
  int Release() { return std::exchange(fd_, -1); }

 private:
  int fd_ = -1;
};

// Whether only this machine can reach it. A name that cannot be looked up is not.
bool IsLoopback(const Endpoint& endpoint);

// On the first address of the name that this machine has. Port 0: any that is free, see PortOf.
absl::StatusOr<Fd> Listen(const Endpoint& at);
// On every address of the name that this machine has; at least one.
absl::StatusOr<std::vector<Fd>> ListenOnAll(const Endpoint& at);
std::uint16_t PortOf(const Fd& listener);
// Whether a listener could have it on all IPv4 addresses. Closed connections hinder one that lacks SO_REUSEADDR.
enum class TimeWait : std::uint8_t { kCounts, kIgnored };
bool IsPortFree(std::uint16_t port, TimeWait time_wait);
// It refuses connections and resets those that wait, but keeps its address.
void PauseListening(const Fd& listener);
// false: another program listens on the address now.
bool ResumeListening(const Fd& listener);
// The next one that has come in; nullopt: there is none, or no descriptor is left for it.
std::optional<Fd> Accept(const Fd& listener);
// By a client port in one event-loop iteration. Otherwise a storm of new connections would hold the loop for as long as it lasts.
inline constexpr int kAcceptsAtOnce = 64;
// Where it comes from, "" if it is gone already.
std::string PeerOf(const Fd& connection);

// The address of this machine that it has reached, in the same form.
std::string LocalAddressOf(const Fd& connection);
// The connection is over, for whoever has its descriptor, too: reading says so.
void HangUp(int connection);
// The other side reads what was sent, and then the end of the stream. It can still send.
void EndSending(const Fd& connection);

// How long a byte takes there and back, as the kernel has measured it; 0: it has not.
int RoundTripUs(const Fd& connection);

// All addresses of the name, at least one, in the system's order of preference. May wait for a name server, for many seconds.
absl::StatusOr<std::vector<Address>> LookUp(const Endpoint& endpoint);

// Begins a connection; it is there, or has failed, once the descriptor can be written to.
absl::StatusOr<Fd> StartConnect(const Address& to);
absl::StatusOr<Fd> StartConnect(const Endpoint& to);  // to the first address of the name
absl::Status EndConnect(const Fd& connection);

// Silence of the other machine for so long ends a connection, whether something was sent or not.
void EndWhenSilent(const Fd& connection, int seconds);
// The kernel accepts no more data while about so many bytes wait for their first transmission.
void LimitUnsent(const Fd& connection, std::size_t bytes);
// The system holds bytes that the other side has not acknowledged, or this one not read: to close now might lose the former.
bool HasBytesUnderWay(const Fd& connection);

enum class Direction : std::uint8_t { kRead, kWrite };
// Waits until the connection can be read from (or is over), or written to. false: not in that time. For programs that have
// one conversation at a time.
bool WaitFor(const Fd& connection, Direction direction, int most_ms);
// The index of a connection that can be written to; nullopt: none in that time.
std::optional<std::size_t> WaitUntilAnyIsWritable(std::span<const Fd> connections, int most_ms);

class Stream {
 public:
  // `tls`: what travels is sealed; nullptr: it is not.
  explicit Stream(Fd fd, std::unique_ptr<Tls> tls = nullptr)
      : fd_(std::move(fd)), tls_(std::move(tls)) {}
  Stream(Stream&&) = default;
  Stream& operator=(Stream&&) = default;
  ~Stream() { Close(); }

  const Fd& fd() const { return fd_; }
  // Takes what has arrived, about as much as there is room for, into that room: the result is good until the next call.
  // Empty: nothing now; nullopt: it is over.
  std::optional<std::string_view> Read(std::span<char> room);
  // The peer has ended its side with a TLS close_notify: nothing more arrives, but sending still works.
  bool has_ended() const { return has_ended_; }
  // What is to be sent is appended here.
  std::string& out() { return out_; }
  std::size_t queued() const { return out_.size() + sealed_.size() - sent_; }
  // Something of it goes as soon as the connection can be written to.
  bool is_blocked() const { return (tls_ ? sealed_ : out_).size() > sent_; }
  // Sends what goes without waiting. false: it is over.
  bool Flush();
  // Sends a TLS close_notify if all else has been sent, so that a truncated stream never looks complete. Nothing may be
  // appended to `out` after it. The alert counts as `queued` until the socket accepts it.
  void SendCloseNotify();
  // What was not sent is lost. Includes `SendCloseNotify`.
  void Close();
  // Both sides have proved themselves, if they have to.
  bool is_ready() const { return tls_ == nullptr || tls_->is_ready(); }
  std::string PeerCommonName() const { return tls_ ? tls_->PeerCommonName() : ""; }
  // Why it is over, if TLS says so.
  std::string_view error() const {
    return tls_ ? std::string_view(tls_->error()) : std::string_view();
  }

 private:
  bool Send(std::string& bytes);

  Fd fd_;
  std::unique_ptr<Tls> tls_;
  std::string out_;
  std::string sealed_;
  std::string opened_;
  bool has_ended_ = false;
  std::size_t sent_ = 0;  // of what is sent as it is, from its beginning
};

}  // namespace quorate
