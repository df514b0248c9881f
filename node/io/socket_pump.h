// node/io/socket_pump.h — moves the bytes of one connection between its socket and a mailbox, on an I/O thread.
//
// Model: the event loop writes orders into the mailbox, and the thread writes reports. Each side is woken only if the
//   other has left it something to do, so a reply that the kernel takes at once costs the loop no further iteration.
//   With a filter, the mailbox holds that filter's records instead of the client's bytes.
// Limits: it reads no more while the mailbox holds `read_bytes`, or 4 KiB if the thread's mailboxes together are over their
//   limit. Up to 64 KiB on their way to a socket that has room count as sent.
// Threads: `mailbox` under its mutex, and `fd` until the order to close, from both. All else belongs to the I/O thread.
#pragma once
#include <cstddef>
#include <memory>
#include <mutex>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "net/transport/stream_filter.h"
#include "net/transport/tcp.h"
#include "node/io/transit_bytes.h"
#include "node/poller.h"

namespace quorate {

struct SocketOrders {
  bool reads = true;
  bool sends_close_notify = false;
  bool ends_sending = false;
  bool closes = false;
};

// Each of these stays true once it is.
struct SocketEnds {
  bool has_peer_ended = false;  // it sends no more, but its last bytes may be unread
  bool has_close_notify = false;
  bool is_read_over = false;
  bool is_broken = false;
  friend bool operator==(const SocketEnds&, const SocketEnds&) = default;
};

struct SocketMailbox {
  // What the loop must count as queued, and wait for.
  std::size_t Backlog() const;

  std::mutex mutex;
  // From the loop:
  std::string outgoing;
  SocketOrders orders;
  std::size_t known_backlog = 0;
  // From the thread:
  std::string incoming;
  std::string peer_name;
  SocketEnds ends;
  std::size_t unsent_bytes = 0;  // that it has taken from `outgoing`
  bool is_blocked = false;
  bool has_sent_close_notify = false;
  bool is_reading = false;   // otherwise it must be woken to read
  bool is_reported = false;  // the loop will look at the mailbox
};

class SocketPump final : public Waiter, public std::enable_shared_from_this<SocketPump> {
 public:
  // What the pumps of one thread share.
  struct Thread {
    Poller poller;
    std::vector<char> room;
    std::vector<std::shared_ptr<SocketPump>> reported;  // to be passed to the loop
    TransitBytes input = {};                            // in all mailboxes
    TransitBytes output = {};
    BlockPool pool = {};       // for the filters
    std::string records = {};  // on their way to or from a filter; empty between pumps
  };

  // `thread` must outlive the order to close.
  SocketPump(Thread& thread, Stream stream, std::size_t read_bytes, StreamFilterFactory make_filter)
      : thread_(thread),
        stream_(std::move(stream)),
        read_bytes_(read_bytes),
        make_filter_(std::move(make_filter)) {}

  SocketMailbox& mailbox() { return mailbox_; }
  const Fd& fd() const { return stream_.fd(); }

  // Also carries out the orders. For those alone, call it with nothing ready.
  void OnReady(Readiness ready) override;

 private:
  // The mailbox then has input, and the loop wakes the pump when it takes that.
  bool is_filter_paused() const { return filter_ && filter_->is_paused(); }
  std::size_t MaxIncoming();
  // Returns what it has read.
  std::string_view Receive(std::size_t max_bytes);
  void Flush();
  void Send(const SocketOrders& orders);
  // Returns what to wait for.
  Readiness Report(std::string_view received);
  void Watch(Readiness wants);
  void Unwatch();

  Thread& thread_;
  Stream stream_;
  const std::size_t read_bytes_;
  StreamFilterFactory make_filter_;  // until the thread first runs the pump
  std::unique_ptr<StreamFilter> filter_;
  bool has_more_ = false;  // the filter has, to send
  SocketMailbox mailbox_;
  std::shared_ptr<SocketPump> self_;  // set while the poller refers to it
  Readiness watched_;
  SocketEnds ends_;
  bool has_received_ = false;
  bool has_sent_close_notify_ = false;
  bool has_ended_sending_ = false;
};

}  // namespace quorate
