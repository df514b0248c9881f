#include "node/io/socket_pump.h"

#include <algorithm>
#include <optional>

#include "net/transport/move_bytes.h"

namespace quorate {
namespace {

constexpr std::size_t kUncountedBytes = std::size_t{64} << 10;
constexpr std::size_t kScarceReadBytes = std::size_t{4} << 10;
// Of one filter, before other connections have their turn:
constexpr std::size_t kFilteredBytesPerWrite = std::size_t{256} << 10;
constexpr int kFilteredWritesAtOnce = 16;
constexpr std::size_t kMaxKeptRecordBytes = std::size_t{256} << 10;

void ClearRecords(std::string& records) {
  records.clear();
  if (records.capacity() > kMaxKeptRecordBytes) records.shrink_to_fit();
}

}  // namespace

// A connection that ends must know that the kernel has its last reply, so from then on every byte counts, and so does the alert.
std::size_t SocketMailbox::Backlog() const {
  const std::size_t bytes = outgoing.size() + unsent_bytes;
  if (orders.sends_close_notify) return bytes + (has_sent_close_notify ? 0 : 1);
  return is_blocked || bytes > kUncountedBytes ? bytes : 0;
}

void SocketPump::OnReady(Readiness ready) {
  if (!stream_.fd().is_open()) return;
  const std::shared_ptr<SocketPump> alive = shared_from_this();
  if (make_filter_) filter_ = std::exchange(make_filter_, nullptr)(thread_.pool);
  std::unique_lock lock(mailbox_.mutex);
  const std::size_t taken = mailbox_.outgoing.size();
  MoveBytes(mailbox_.outgoing, filter_ ? thread_.records : stream_.out());
  mailbox_.unsent_bytes = stream_.queued();
  const SocketOrders orders = mailbox_.orders;
  const std::size_t incoming = mailbox_.incoming.size();
  lock.unlock();
  if (filter_) filter_->Send(thread_.records);
  ClearRecords(thread_.records);
  thread_.output.Remove(taken);
  if (orders.closes) {
    thread_.input.Remove(incoming);
    Unwatch();
    Flush();
    filter_.reset();
    return stream_.Close();
  }
  ends_.has_peer_ended |= ready.to_end;
  // The poller reports a connection that has ended in both directions whatever it was asked for. If this side has ended in
  // order, the input must still be read: closing before that would reset the connection, and discard the last replies.
  const bool has_ended = ready.to_read && !watched_.to_read;
  ends_.is_broken |= has_ended && !has_ended_sending_;
  const std::size_t limit = MaxIncoming();
  const bool has_room = orders.reads && incoming < limit && !ends_.is_broken;
  const bool reads = has_room && ready.to_read && !is_filter_paused();
  std::string_view received = reads ? Receive(limit - incoming) : std::string_view();
  const bool is_filtered = filter_ && (!has_room || filter_->Receive(received, limit - incoming));
  Send(orders);
  if (filter_) {
    // Its end would never be read, and the loop would be told of it again and again.
    ends_.is_read_over |= ends_.has_peer_ended && !filter_->wants_input();
    MoveBytes(filter_->input(), thread_.records);
    received = thread_.records;
    if (!is_filtered) filter_.reset();
  }
  const Readiness wants = Report(received);
  ClearRecords(thread_.records);
  if (ends_.is_broken || (has_ended && !wants.to_read)) return Unwatch();
  Watch(wants);
}

std::size_t SocketPump::MaxIncoming() {
  return thread_.input.IsOverLimit() ? std::min(read_bytes_, kScarceReadBytes) : read_bytes_;
}

std::string_view SocketPump::Receive(std::size_t max_bytes) {
  const std::optional<std::string_view> got =
      stream_.Read(std::span(thread_.room).first(max_bytes));
  ends_.has_close_notify = stream_.has_ended();
  ends_.is_read_over = !got || stream_.has_ended();
  return got.value_or(std::string_view());
}

void SocketPump::Flush() {
  const auto flush = [this] { ends_.is_broken |= stream_.queued() > 0 && !stream_.Flush(); };
  flush();
  has_more_ = filter_ && !has_sent_close_notify_;
  for (int i = 0; i < kFilteredWritesAtOnce; ++i) {
    if (!has_more_ || stream_.is_blocked() || ends_.is_broken) return;
    has_more_ = filter_->Produce(stream_.out(), kFilteredBytesPerWrite);
    flush();
  }
}

void SocketPump::Send(const SocketOrders& orders) {
  if (!ends_.is_broken) Flush();
  if (ends_.is_broken || stream_.queued() > 0) return;
  if (orders.sends_close_notify && !std::exchange(has_sent_close_notify_, true))
    stream_.SendCloseNotify();
  if (orders.ends_sending && stream_.queued() == 0 && !std::exchange(has_ended_sending_, true))
    EndSending(stream_.fd());
}

Readiness SocketPump::Report(std::string_view received) {
  const bool is_first = !received.empty() && !std::exchange(has_received_, true);
  std::string peer_name = is_first ? stream_.PeerCommonName() : std::string();
  const std::lock_guard lock(mailbox_.mutex);
  if (is_first) mailbox_.peer_name = std::move(peer_name);
  mailbox_.incoming += received;
  thread_.input.Add(received.size());
  mailbox_.unsent_bytes = stream_.queued();
  const bool was_blocked = std::exchange(mailbox_.is_blocked, stream_.is_blocked());
  mailbox_.has_sent_close_notify = has_sent_close_notify_;
  mailbox_.is_reading = mailbox_.orders.reads && !ends_.is_read_over && !is_filter_paused() &&
                        mailbox_.incoming.size() < MaxIncoming();
  const bool has_news = std::exchange(mailbox_.ends, ends_) != ends_ || !received.empty() ||
                        mailbox_.is_blocked != was_blocked ||
                        mailbox_.Backlog() != mailbox_.known_backlog;
  if (has_news && !std::exchange(mailbox_.is_reported, true))
    thread_.reported.push_back(shared_from_this());
  return {.to_read = mailbox_.is_reading && (!filter_ || filter_->wants_input()),
          .to_write = mailbox_.is_blocked || has_more_,
          .to_end = !ends_.has_peer_ended};
}

void SocketPump::Watch(Readiness wants) {
  if (self_ == nullptr) {
    self_ = shared_from_this();
    thread_.poller.Add(stream_.fd().get(), *this, wants);
  } else if (wants != watched_) {
    thread_.poller.Change(stream_.fd().get(), *this, wants);
  }
  watched_ = wants;
}

void SocketPump::Unwatch() {
  if (self_ != nullptr) thread_.poller.Remove(stream_.fd().get(), *this);
  self_.reset();
}

}  // namespace quorate
