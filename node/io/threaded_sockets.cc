#include "node/io/threaded_sockets.h"

#include <sys/eventfd.h>

#include <algorithm>
#include <mutex>

#include "net/transport/move_bytes.h"

namespace quorate {

class ThreadedSockets::Socket final : public ClientSocket {
 public:
  Socket(ThreadedSockets& sockets, std::shared_ptr<SocketPump> pump, Waiter& waiter)
      : sockets_(sockets), pump_(std::move(pump)), mailbox_(pump_->mailbox()), waiter_(waiter) {
    sockets_.open_.emplace(pump_.get(), this);
    WakeThread();
  }
  ~Socket() override { Socket::Close(); }
  Socket(const Socket&) = delete;
  Socket& operator=(const Socket&) = delete;

  const Fd& fd() const override { return pump_->fd(); }
  bool is_open() const override { return is_open_; }

  void Want(Readiness wants) override {
    const Readiness before = std::exchange(wants_, wants);
    if (wants != before) sockets_.changed_.push_back(pump_);
    if (wants.to_read == before.to_read) return;
    const std::lock_guard lock(mailbox_.mutex);
    mailbox_.orders.reads = wants.to_read;
    ResumeReading();
  }

  std::optional<std::string_view> Read() override {
    has_ended_ = ends_.has_close_notify;
    if (input_.empty() && (ends_.is_read_over || ends_.is_broken)) return std::nullopt;
    sockets_.read_.clear();
    MoveBytes(input_, sockets_.read_);
    return sockets_.read_;
  }
  bool has_ended() const override { return has_ended_; }
  std::size_t unread_bytes() const override { return input_.size(); }
  std::string PeerCommonName() const override {
    const std::lock_guard lock(mailbox_.mutex);
    return mailbox_.peer_name;
  }

  std::string& out() override { return out_; }
  bool Flush() override {
    if (!out_.empty()) {
      sockets_.thread_.output().Add(out_.size());
      Order([this] { MoveBytes(out_, mailbox_.outgoing); });
      sockets_.LimitOutput();
    }
    // The kernel takes bytes long before it reports room, and only that shows that a slow client is reading.
    if (backlog_ > 0) WakeThread();
    return !ends_.is_broken;
  }
  std::size_t queued() const override { return out_.size() + backlog_; }
  bool is_blocked() const override { return backlog_ > 0; }
  std::size_t transit_bytes() const override { return is_full_ ? 0 : backlog_; }
  void SendCloseNotify() override {
    if (!std::exchange(is_ending_, true))
      Order([this] { mailbox_.orders.sends_close_notify = true; });
  }
  void EndSending() override {
    Order([this] { mailbox_.orders.ends_sending = true; });
  }
  void Close() override {
    if (!std::exchange(is_open_, false)) return;
    Order([this] { mailbox_.orders.closes = true; });
    sockets_.open_.erase(pump_.get());
    backlog_ = 0;
    std::string().swap(input_);
    std::string().swap(out_);
  }

  // The waiter may destroy the socket.
  void Dispatch() {
    if (std::exchange(dispatched_in_, sockets_.iteration_) == sockets_.iteration_) return;
    TakeReports();
    // Otherwise only the thread or `Want` can make it ready again.
    if (wants_.to_write || !wants_.to_read || ends_ != SocketEnds())
      sockets_.changed_.push_back(pump_);
    waiter_.OnReady(readiness());
  }

  Readiness readiness() const {
    return {
        .to_read = ends_.is_broken || (wants_.to_read && (!input_.empty() || ends_.is_read_over)),
        .to_write = ends_.is_broken || (wants_.to_write && backlog_ == 0),
        .to_end = wants_.to_end && (ends_.has_peer_ended || ends_.is_broken)};
  }

 private:
  void TakeReports() {
    const std::lock_guard lock(mailbox_.mutex);
    sockets_.thread_.input().Remove(mailbox_.incoming.size());
    MoveBytes(mailbox_.incoming, input_);
    is_full_ = mailbox_.is_blocked;
    ends_ = mailbox_.ends;
    backlog_ = mailbox_.known_backlog = mailbox_.Backlog();
    mailbox_.is_reported = false;
    ResumeReading();
  }

  // Requires: the mailbox is locked.
  void ResumeReading() {
    if (wants_.to_read && !mailbox_.is_reading && !ends_.is_read_over) WakeThread();
  }

  void Order(const auto& change_mailbox) {
    const std::lock_guard lock(mailbox_.mutex);
    change_mailbox();
    backlog_ = mailbox_.known_backlog = mailbox_.Backlog();
    WakeThread();
  }

  void WakeThread() {
    if (sockets_.ordered_.empty() || sockets_.ordered_.back() != pump_)
      sockets_.ordered_.push_back(pump_);
  }

  ThreadedSockets& sockets_;
  const std::shared_ptr<SocketPump> pump_;
  SocketMailbox& mailbox_;
  Waiter& waiter_;
  Readiness wants_ = kFirstWants;
  std::string input_;
  std::string out_;
  SocketEnds ends_;
  std::size_t backlog_ = 0;
  std::size_t dispatched_in_ = 0;  // the iteration
  bool is_full_ = false;           // the kernel has no room for the backlog
  bool has_ended_ = false;
  bool is_ending_ = false;
  bool is_open_ = true;
};

std::unique_ptr<ClientSocket> ThreadedSockets::Open(Stream stream, std::size_t read_bytes,
                                                    Waiter& waiter,
                                                    StreamFilterFactory make_filter) {
  return std::make_unique<Socket>(
      *this, thread_.NewPump(std::move(stream), read_bytes, std::move(make_filter)), waiter);
}

ThreadedSockets::Socket* ThreadedSockets::Find(const std::shared_ptr<SocketPump>& pump) const {
  const auto found = open_.find(pump.get());
  return found == open_.end() ? nullptr : found->second;
}

// The thread never blocks, so this takes no longer than if the loop did its work.
void ThreadedSockets::LimitOutput() {
  if (!thread_.output().IsOverLimit()) return;
  thread_.Post(ordered_);
  thread_.output().WaitUntilWithinLimit();
}

void ThreadedSockets::Dispatch() {
  constexpr std::ptrdiff_t kWaitersAtOnce = 512;
  ++iteration_;
  thread_.TakeReported(due_);
  const auto end = due_.begin() + std::min(std::ssize(due_), kWaitersAtOnce);
  for (auto pump = due_.begin(); pump != end; ++pump) {
    if (Socket* const socket = Find(*pump)) socket->Dispatch();
  }
  due_.erase(due_.begin(), end);
}

void ThreadedSockets::EndTurn() {
  thread_.Post(ordered_);
  for (std::shared_ptr<SocketPump>& pump : changed_) {
    const Socket* const socket = Find(pump);
    if (socket != nullptr && socket->readiness() != Readiness()) due_.push_back(std::move(pump));
  }
  changed_.clear();
  if (!due_.empty()) eventfd_write(loop_wake_fd_, 1);
}

}  // namespace quorate
