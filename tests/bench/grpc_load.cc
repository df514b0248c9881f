// Loads a server of etcd's v3 API from one thread, checks every reply, and prints the results as JSON.
//
// usage: grpc_load put|txn|get HOST PORT CONNECTIONS SECONDS CLIENTS KEYS
//          Each client has one call in flight. `txn` is a put if the key's revision is unchanged. `get` reads the keys of `put`.
//        grpc_load watch HOST PORT CONNECTIONS SECONDS WATCHERS KEYS PUTS_PER_SECOND
//          Each watcher has a stream and watches one of the keys. The latency is from sending a put to receiving its event.
#include <poll.h>

#include <algorithm>
#include <chrono>
#include <cinttypes>
#include <cstring>
#include <deque>
#include <span>
#include <vector>

#include "tests/bench/grpc_channel.h"

namespace quorate::bench {
namespace {

constexpr std::size_t kValueBytes = 256;
constexpr std::int64_t kSecond = 1'000'000;
constexpr std::int64_t kWarmUp = kSecond / 2;
constexpr std::int64_t kTimeout = 30 * kSecond;
constexpr std::string_view kPut = "/etcdserverpb.KV/Put";

std::int64_t NowUs() {
  const auto now = std::chrono::steady_clock::now().time_since_epoch();
  return std::chrono::duration_cast<std::chrono::microseconds>(now).count();
}

// Protocol Buffers by hand, to keep the client cheap. Field numbers are those of node/proto/etcd.
std::string Varint(std::uint64_t number) {
  std::string bytes;
  for (; number >= 0x80; number >>= 7) bytes.push_back(static_cast<char>(number | 0x80));
  bytes.push_back(static_cast<char>(number));
  return bytes;
}
std::string Number(std::uint64_t field, std::uint64_t number) {
  return Varint(field << 3) + Varint(number);
}
std::string Bytes(std::uint64_t field, std::string_view bytes) {
  return (Varint(field << 3 | 2) + Varint(bytes.size())).append(bytes);
}

std::uint64_t ReadVarint(std::string_view& bytes) {
  std::uint64_t number = 0;
  for (int shift = 0; shift < 64 && !bytes.empty(); shift += 7) {
    const auto byte = static_cast<std::uint8_t>(bytes.front());
    bytes.remove_prefix(1);
    number |= std::uint64_t{byte & 0x7fU} << shift;
    if (byte < 0x80) return number;
  }
  Fail("a reply is malformed");
}

struct Field {
  std::uint64_t number = 0;
  std::string_view bytes;
};
// Consumes the message up to the next occurrence of the field. An absent field is zero and empty.
Field Next(std::string_view& message, std::uint64_t field) {
  while (!message.empty()) {
    const std::uint64_t tag = ReadVarint(message);
    Field found{ReadVarint(message), {}};
    if ((tag & 7) == 2) found.bytes = message.substr(0, found.number);
    message.remove_prefix(found.bytes.size());
    if (tag >> 3 == field) return found;
  }
  return {};
}
Field Find(std::string_view message, std::uint64_t field) { return Next(message, field); }

struct Options {
  std::string load;
  std::string host;
  int port = 0;
  std::size_t connections = 0;
  std::int64_t duration_us = 0;
  std::size_t clients = 0;
  std::size_t keys = 0;
  std::int64_t puts_per_second = 0;
};

class Load {
 public:
  explicit Load(Options options) : options_(std::move(options)), revisions_(options_.keys) {
    for (std::size_t i = 0; i < options_.connections; ++i)
      channels_.emplace_back(options_.host, options_.port);
    if (options_.load == "txn" || options_.load == "watch")
      prefix_ = options_.load + std::to_string(NowUs()) + ":";  // keys that do not exist yet
  }

  void RunClosedLoop() {
    StartClock();
    for (std::size_t id = 0; id < options_.clients; ++id) {
      Client& client = clients_.emplace_back(Client{{}, id, id, 0});
      client.call.on_message = [this, &client](std::string_view reply) { Check(client, reply); };
      client.call.on_success = [this, &client] { Continue(client); };
      Send(client);
    }
    while (pending_ > 0) Poll(kSecond);
  }

  void RunWatchers() {
    for (std::size_t id = 0; id < options_.clients; ++id) {
      Call& call = clients_.emplace_back().call;
      call.is_stream = true;
      call.on_message = [this](std::string_view response) { OnWatchResponse(response); };
      ChannelOf(id).Start(call, "/etcdserverpb.Watch/Watch",
                          Bytes(1, Bytes(1, Key(id % options_.keys))));
      ++pending_;
    }
    while (pending_ > 0) Poll(kSecond);

    Channel& writer = channels_.emplace_back(options_.host, options_.port);
    StartClock();
    std::size_t key = 0;
    for (std::int64_t due = NowUs(); due < end_; due += kSecond / options_.puts_per_second) {
      while (NowUs() < due) Poll(due - NowUs());
      Call& call = clients_.emplace_back().call;
      call.on_message = [](std::string_view) {};
      call.on_success = [this] { --pending_; };
      const std::int64_t now = NowUs();
      std::memcpy(value_.data(), &now, sizeof now);
      writer.Start(call, kPut, Put(key++ % options_.keys));
      pending_ += 1 + options_.clients / options_.keys;
    }
    while (pending_ > 0) Poll(kSecond);
  }

  // `completed` includes the warm-up.
  void Print() {
    if (latencies_.empty()) Fail("no operation completed");
    std::sort(latencies_.begin(), latencies_.end());
    const std::size_t count = latencies_.size();
    std::printf(R"({"completed": %zu, "per_second": %)" PRId64 R"(, "p50_us": %)" PRId64
                R"(, "p99_us": %)" PRId64 "}\n",
                completed_, static_cast<std::int64_t>(count) * kSecond / options_.duration_us,
                latencies_[count / 2], latencies_[count * 99 / 100]);
  }

 private:
  // Client N uses the keys N, N + clients, and so on.
  struct Client {
    Call call;
    std::size_t id = 0;
    std::size_t key = 0;
    std::int64_t sent_at = 0;
  };

  Channel& ChannelOf(std::size_t id) { return channels_[id % options_.connections]; }
  std::string Key(std::size_t key) const { return prefix_ + std::to_string(key); }
  std::string Put(std::size_t key) const { return Bytes(1, Key(key)) + Bytes(2, value_); }

  void StartClock() {
    start_ = NowUs() + kWarmUp;
    end_ = start_ + options_.duration_us;
  }

  void Send(Client& client) {
    ++pending_;
    client.sent_at = NowUs();
    Channel& channel = ChannelOf(client.id);
    if (options_.load == "put") return channel.Start(client.call, kPut, Put(client.key));
    const std::string range = Bytes(1, Key(client.key));
    if (options_.load == "get") return channel.Start(client.call, "/etcdserverpb.KV/Range", range);
    const std::string unchanged =
        Number(2, 2) + Bytes(3, Key(client.key)) + Number(6, revisions_[client.key]);
    channel.Start(
        client.call, "/etcdserverpb.KV/Txn",
        Bytes(1, unchanged) + Bytes(2, Bytes(2, Put(client.key))) + Bytes(3, Bytes(1, range)));
  }

  void Check(const Client& client, std::string_view reply) {
    const std::uint64_t revision = Find(Find(reply, 1).bytes, 3).number;
    if (options_.load == "get") {
      if (Find(Find(reply, 2).bytes, 5).bytes != value_) Fail("a get did not return the value");
      return;
    }
    if (options_.load == "txn" && Find(reply, 2).number != 1) Fail("a compare failed");
    if (revision <= revisions_[client.key]) Fail("a write did not raise the revision");
    revisions_[client.key] = revision;
  }

  void Continue(Client& client) {
    const std::int64_t now = NowUs();
    --pending_;
    ++completed_;
    if (now >= start_ && now < end_) latencies_.push_back(now - client.sent_at);
    client.key += options_.clients;
    if (client.key >= options_.keys) client.key = client.id;
    // A later `get` needs every key.
    const bool is_filling = options_.load == "put" && revisions_[client.key] == 0;
    if (now < end_ || is_filling) Send(client);
  }

  void OnWatchResponse(std::string_view response) {
    if (Find(response, 4).number != 0) Fail("a watch was canceled");
    if (Find(response, 3).number != 0) --pending_;  // created
    for (Field event = Next(response, 11); !event.bytes.empty(); event = Next(response, 11)) {
      const std::string_view value = Find(Find(event.bytes, 2).bytes, 5).bytes;
      if (value.size() != kValueBytes || pending_ == 0) Fail("a watch got an unexpected event");
      std::int64_t sent_at = 0;
      std::memcpy(&sent_at, value.data(), sizeof sent_at);
      if (sent_at >= start_) latencies_.push_back(NowUs() - sent_at);
      --pending_;
      ++completed_;
    }
  }

  void Poll(std::int64_t timeout_us) {
    polled_.clear();
    for (Channel& channel : channels_) {
      pollfd& entry = polled_.emplace_back(pollfd{channel.descriptor(), POLLIN, 0});
      if (!channel.Flush()) entry.events |= POLLOUT;
    }
    timeout_us = std::max<std::int64_t>(timeout_us, 0);
    const timespec timeout{timeout_us / kSecond, timeout_us % kSecond * 1000};
    ppoll(polled_.data(), polled_.size(), &timeout, nullptr);
    for (std::size_t i = 0; i < polled_.size(); ++i)
      if ((polled_[i].revents & ~POLLOUT) != 0) channels_[i].Receive();
    if (NowUs() > end_ + kTimeout) Fail("timed out waiting for replies or events");
  }

  const Options options_;
  std::string prefix_ = "key:";
  std::string value_ = std::string(kValueBytes, 'v');
  std::deque<Client> clients_;
  std::deque<Channel> channels_;
  std::vector<pollfd> polled_;
  std::vector<std::uint64_t> revisions_;  // of the last write, by key
  std::vector<std::int64_t> latencies_;
  std::size_t pending_ = 0;  // replies and events
  std::size_t completed_ = 0;
  std::int64_t start_ = 0;
  std::int64_t end_ = NowUs();
};

Options Parse(std::span<char*> words) {
  const std::string load = words.size() > 1 ? words[1] : "";
  const bool is_watch = load == "watch";
  if (words.size() != (is_watch ? 9 : 8) ||
      (!is_watch && load != "put" && load != "txn" && load != "get"))
    Fail("usage: put|txn|get|watch HOST PORT CONNECTIONS SECONDS CLIENTS KEYS [PUTS_PER_SECOND]");
  const auto number = [&](std::size_t index) {
    const std::int64_t value = std::strtoll(words[index], nullptr, 10);
    if (value <= 0 || value > kSecond)
      Fail(std::string(words[index]) + " is not a number from 1 to 1,000,000");
    return value;
  };
  const auto count = [&](std::size_t index) { return static_cast<std::size_t>(number(index)); };
  if (is_watch ? count(6) % count(7) != 0 : count(7) < count(6))
    Fail(is_watch ? "WATCHERS must be a multiple of KEYS" : "KEYS must be at least CLIENTS");
  return {load,     words[2], static_cast<int>(number(3)), count(4), number(5) * kSecond,
          count(6), count(7), is_watch ? number(8) : 0};
}

}  // namespace
}  // namespace quorate::bench

int main(int argc, char** argv) {
  const auto options = quorate::bench::Parse({argv, static_cast<std::size_t>(argc)});
  quorate::bench::Load load(options);
  options.load == "watch" ? load.RunWatchers() : load.RunClosedLoop();
  load.Print();
}
