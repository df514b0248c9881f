#include "node/io/io_thread.h"

#include <pthread.h>
#include <sys/eventfd.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "node/io/client_socket.h"

namespace quorate {
namespace {

void MovePumps(SocketPumps& from, SocketPumps& to) {
  std::ranges::move(from, std::back_inserter(to));
  from.clear();
}

}  // namespace

IoThread::IoThread(Poller poller, int loop_wake_fd)
    : shared_{std::move(poller), std::vector<char>(ClientSocket::kMaxReadBytes), {}},
      loop_wake_fd_(loop_wake_fd),
      thread_([this] { Run(); }) {}

IoThread::~IoThread() {
  {
    const std::lock_guard lock(mutex_);
    is_stopping_ = true;
  }
  eventfd_write(shared_.poller.wake_fd(), 1);
}

std::shared_ptr<SocketPump> IoThread::NewPump(Stream stream, std::size_t read_bytes,
                                              StreamFilterFactory make_filter) {
  return std::make_shared<SocketPump>(shared_, std::move(stream), read_bytes,
                                      std::move(make_filter));
}

void IoThread::Post(SocketPumps& pumps) { Enqueue(pumps, ordered_, shared_.poller.wake_fd()); }

void IoThread::TakeReported(SocketPumps& pumps) {
  const std::lock_guard lock(mutex_);
  MovePumps(reported_, pumps);
}

void IoThread::Enqueue(SocketPumps& from, SocketPumps& queue, int wake_fd) {
  if (from.empty()) return;
  std::unique_lock lock(mutex_);
  const bool was_empty = queue.empty();
  MovePumps(from, queue);
  lock.unlock();
  if (was_empty) eventfd_write(wake_fd, 1);
}

void IoThread::Run() {
  pthread_setname_np(pthread_self(), "client-io");
  SocketPumps ordered;
  for (bool is_last = false; !is_last;) {
    shared_.poller.Wait(kNever);
    shared_.poller.Dispatch();
    Enqueue(shared_.reported, reported_, loop_wake_fd_);
    {
      const std::lock_guard lock(mutex_);
      ordered.swap(ordered_);
      is_last = is_stopping_;
    }
    for (const std::shared_ptr<SocketPump>& pump : ordered) pump->OnReady({});
    ordered.clear();
    Enqueue(shared_.reported, reported_, loop_wake_fd_);
  }
}

}  // namespace quorate
