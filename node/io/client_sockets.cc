#include "node/io/client_sockets.h"

#include <algorithm>
#include <span>
#include <utility>

#include "node/io/threaded_sockets.h"

namespace quorate {
namespace {

class LoopSocket final : public ClientSocket {
 public:
  LoopSocket(Poller& poller, Stream stream, std::span<char> room, Waiter& waiter)
      : poller_(poller), stream_(std::move(stream)), room_(room), waiter_(waiter) {
    poller_.Add(stream_.fd().get(), waiter_, wants_);
  }
  ~LoopSocket() override { LoopSocket::Close(); }
  LoopSocket(const LoopSocket&) = delete;
  LoopSocket& operator=(const LoopSocket&) = delete;

  const Fd& fd() const override { return stream_.fd(); }
  bool is_open() const override { return stream_.fd().is_open(); }
  void Want(Readiness wants) override {
    if (std::exchange(wants_, wants) != wants) poller_.Change(stream_.fd().get(), waiter_, wants);
  }

  std::optional<std::string_view> Read() override { return stream_.Read(room_); }
  bool has_ended() const override { return stream_.has_ended(); }
  std::size_t unread_bytes() const override { return 0; }
  std::string PeerCommonName() const override { return stream_.PeerCommonName(); }

  std::string& out() override { return stream_.out(); }
  bool Flush() override { return stream_.Flush(); }
  std::size_t queued() const override { return stream_.queued(); }
  bool is_blocked() const override { return stream_.is_blocked(); }
  std::size_t transit_bytes() const override { return 0; }
  void SendCloseNotify() override { stream_.SendCloseNotify(); }
  void EndSending() override { quorate::EndSending(stream_.fd()); }
  void Close() override {
    if (!stream_.fd().is_open()) return;
    poller_.Remove(stream_.fd().get(), waiter_);
    stream_.Close();
  }

 private:
  Poller& poller_;
  Stream stream_;
  const std::span<char> room_;
  Waiter& waiter_;
  Readiness wants_ = kFirstWants;
};

}  // namespace

absl::StatusOr<std::vector<Poller>> ClientSockets::MakePollers(std::size_t threads) {
  std::vector<Poller> pollers;
  while (pollers.size() < threads) {
    absl::StatusOr<Poller> poller = Poller::Make({});
    if (!poller.ok()) return poller.status();
    pollers.push_back(*std::move(poller));
  }
  return pollers;
}

ClientSockets::ClientSockets(Poller& loop, std::vector<Poller> thread_pollers)
    : loop_(loop), room_(ClientSocket::kMaxReadBytes) {
  for (Poller& poller : thread_pollers)
    threads_.push_back(std::make_unique<ThreadedSockets>(std::move(poller), loop.wake_fd()));
}

ClientSockets::~ClientSockets() = default;

std::unique_ptr<ClientSocket> ClientSockets::Open(Stream stream, std::size_t read_bytes,
                                                  Waiter& waiter, StreamFilterFactory make_filter) {
  if (threads_.empty()) {
    REQUIRE(make_filter == nullptr);
    return std::make_unique<LoopSocket>(loop_, std::move(stream),
                                        std::span(room_).first(read_bytes), waiter);
  }
  const auto& thread = *std::ranges::min_element(threads_, {}, &ThreadedSockets::size);
  return thread->Open(std::move(stream), read_bytes, waiter, std::move(make_filter));
}

void ClientSockets::Dispatch() {
  for (const auto& thread : threads_) thread->Dispatch();
}

void ClientSockets::EndTurn() {
  for (const auto& thread : threads_) thread->EndTurn();
}

}  // namespace quorate
