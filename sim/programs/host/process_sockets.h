// sim/programs/host/process_sockets.h — the two loopback ports of one program, and its connections to them.
//
// Model: a Redis connection yields one command, and the next one after an input. An etcd connection yields what has arrived.
//   A connection ends by a real FIN or RST, so that every way of using a socket sees what it would see with a node.
// Limits: open connections; unread replies and incomplete commands.
#pragma once
#include <poll.h>

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "net/resp_codec/resp.h"
#include "net/transport/tcp.h"
#include "sim/programs/client/program_host.h"

namespace quorate::sim {

inline constexpr std::size_t kMaxProgramBufferMiB =
    64;  // each of: requests, unread replies, output

class ProcessSockets {
 public:
  // `first_connection`: the number that the first one gets.
  static absl::StatusOr<ProcessSockets> Open(std::uint32_t first_connection);

  // For Redis, and for etcd.
  std::array<std::uint16_t, 2> ports() const {
    return {PortOf(listeners_[0]), PortOf(listeners_[1])};
  }

  void AddPolled(std::vector<pollfd>& polled) const;
  // With the entries that `AddPolled` has added. Returns whether anything has happened.
  bool OnPolled(std::span<const pollfd> polled);

  // Whether a connection that is closed while it awaits a reply is reported at once, or first runs its commands alone.
  enum class Closes : std::uint8_t { kAtOnce, kAfterReply };
  std::optional<ProgramStep> TakeStep(Closes closes);
  // Its bytes leave with `Flush`, and its end with `EndConnections`.
  void Deliver(const ProgramInput& input);
  void Flush();
  // Ends those that are due and have sent all their bytes. Returns whether there was any.
  bool EndConnections();
  bool has_pending_end() const;
  bool has_unsent_bytes() const;
  void Refuse();
  void EndRefusal();
  // It refuses connections, or one is silent.
  bool has_fault() const;
  // The message continues "floods the simulator: "; nullopt: it does not.
  std::optional<std::string> Flood() const;

  bool has_request() const;  // that is complete, and not taken
  bool is_busy() const;      // a Redis connection awaits a reply
  bool has_etcd() const;     // an open connection
  std::size_t count() const { return connections_.size(); }
  std::uint32_t next_connection() const { return next_connection_; }

 private:
  struct Connection {
    void Parse();
    void Flush();
    bool TryEnd();

    Stream stream;
    bool is_etcd = false;
    RespReader reader = {};
    std::string arrived = {};
    std::size_t taken = 0;
    std::vector<std::string> request = {};  // the next one; empty: none
    bool is_busy = false;
    bool has_ended = false;  // the program sends no more
    bool is_broken = false;  // it reads no more
    bool is_used = false;    // it has yielded a step
    bool is_reset = false;   // what the program sends is discarded
    bool is_silent = false;
    ConnectionEnd pending_end = ConnectionEnd::kNone;
  };

  std::array<Fd, 2> listeners_;
  bool refuses_ = false;
  std::map<std::uint32_t, Connection> connections_;
  std::uint32_t next_connection_ = 0;
  std::uint32_t current_ = 0;  // of the last command
};

}  // namespace quorate::sim
