// Loads a server of etcd's v3 API as `quorate bench` loads a node: from one thread, with the same keys, values and JSON.
// Each client has one call in flight. It checks every reply, and the first error ends the run with exit code 1.
#include <poll.h>

#include <algorithm>
#include <chrono>
#include <cinttypes>
#include <cstring>
#include <deque>
#include <functional>
#include <vector>

#include "tests/bench/grpc_channel.h"
#include "tests/bench/grpc_load_options.h"

namespace quorate::bench {
namespace {

constexpr std::int64_t kSecond = 1'000'000;
constexpr std::int64_t kWarmUp = kSecond / 2;
constexpr std::int64_t kTimeout = 30 * kSecond;   // without any reply
constexpr std::size_t kPutsPerTransaction = 128;  // etcd's default --max-txn-ops
constexpr std::size_t kRowsPerPage = 500;         // kubectl's default --chunk-size
constexpr std::string_view kPut = "/etcdserverpb.KV/Put";
constexpr std::string_view kRange = "/etcdserverpb.KV/Range";
constexpr std::string_view kWatch = "/etcdserverpb.Watch/Watch";
constexpr std::string_view kTxn = "/etcdserverpb.KV/Txn";

std::int64_t NowUs() {
  const auto now = std::chrono::steady_clock::now().time_since_epoch();
  return std::chrono::duration_cast<std::chrono::microseconds>(now).count();
}

// Protocol Buffers by hand, to keep the client cheap. Field numbers are those of net/proto/etcd.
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

class Load {
 public:
  explicit Load(LoadOptions options) : options_(std::move(options)), data_(options_.data) {
    if (!options_.authority.empty()) {
      const auto tls =
          TlsContext::OfClient({.certificate = "", .key = "", .authority = options_.authority});
      if (!tls.ok()) Fail(std::string(tls.status().message()));
      tls_ = *tls;
    }
    for (std::size_t i = 0; i < std::min(options_.connections, options_.clients); ++i)
      Connect(options_.servers[i % options_.servers.size()]);
    if (options_.workload == Workload::kCompareAndPut) revisions_.resize(options_.data.keys);
    if (options_.workload == Workload::kCompareAndPut || options_.workload == Workload::kWatch)
      prefix_ = std::to_string(NowUs()) + ":";  // keys that do not exist yet
  }

  void RunClosedLoop() {
    if (reads_past()) ReadRevision();
    StartClock();
    for (std::size_t id = 0; id < options_.clients; ++id) {
      Client& client = clients_.emplace_back(Client{.call = {}, .id = id, .key = id});
      client.call.on_message = [this, &client](std::string_view reply) { Check(client, reply); };
      client.call.on_success = [this, &client] { Continue(client); };
      Send(client);
    }
    while (pending_ > 0) Poll(kSecond);
  }

  // The latency is from sending a put to receiving its event.
  void RunWatchers() {
    const std::size_t keys = options_.data.keys;
    for (std::size_t id = 0; id < options_.clients; ++id) {
      Call& call = clients_.emplace_back().call;
      call.is_stream = true;
      call.on_message = [this](std::string_view response) { OnWatchResponse(response); };
      ChannelOf(id).Start(call, kWatch, Bytes(1, Bytes(1, Key(id % keys))));
      ++pending_;
    }
    while (pending_ > 0) Poll(kSecond);

    Channel& writer = Connect(options_.servers.front());
    StartClock();
    const std::int64_t interval =
        std::max<std::int64_t>(kSecond / static_cast<std::int64_t>(options_.puts_per_second), 1);
    std::size_t key = 0;
    for (std::int64_t due = NowUs(); due < end_; due += interval) {
      while (NowUs() < due) Poll(due - NowUs());
      Call& call = clients_.emplace_back().call;
      call.on_message = [](std::string_view) {};
      call.on_success = [this] { --pending_; };
      const std::int64_t now = NowUs();
      std::string value(data_.NextValue());
      std::memcpy(value.data(), &now, sizeof now);
      writer.Start(call, kPut, Bytes(1, Key(key++ % keys)) + Bytes(2, value));
      pending_ += 1 + options_.clients / keys;
    }
    while (pending_ > 0) Poll(kSecond);
  }

  // The latency is that of a whole catch-up. Nothing else may write meanwhile.
  void RunCatchUps() {
    ReadRevision();
    start_ = NowUs();
    end_ = INT64_MAX;
    while (NowUs() < start_ + static_cast<std::int64_t>(options_.seconds) * kSecond) {
      const std::int64_t begun = NowUs();
      const Client& client = WatchAllAfter(revision_ - options_.revisions);
      while (client.revision < revision_) Poll(kSecond);
      latencies_.push_back(NowUs() - begun);
    }
  }

  // Writes as kube-apiserver does, each guarded by the key's revision. The latency lasts until both the reply and the event.
  void RunObjects() {
    ReadRevision();
    const Client& watcher = WatchAllAfter(revision_);
    prefix_ += "object:";
    revisions_.resize(std::max<std::size_t>(options_.seconds * options_.puts_per_second / 3, 1));
    start_ = NowUs();
    end_ = INT64_MAX;
    for (std::size_t i = 0; i < 3 * revisions_.size(); ++i) {
      const std::int64_t due =
          start_ + static_cast<std::int64_t>(i * kSecond / options_.puts_per_second);
      while (NowUs() < due) Poll(due - NowUs());
      const std::size_t key = i % revisions_.size();
      const std::string write =
          i < 2 * revisions_.size() ? PutOnSuccess(key) : Bytes(2, Bytes(3, Bytes(1, Key(key))));
      const std::string reply = CallAndWait(kTxn, IfUnchanged(key) + write);
      if (Find(reply, 2).number != 1) Fail("a compare failed");
      revisions_[key] = RevisionIn(reply);
      while (watcher.revision < revisions_[key]) Poll(kSecond);
      latencies_.push_back(NowUs() - due);
    }
  }

  // The latency is that of a page.
  void RunLists() {
    ReadRevision();
    const std::string rest =
        Bytes(2, "key;") + Number(3, kRowsPerPage) + Number(4, revision_ - options_.revisions);
    start_ = NowUs();
    end_ = start_ + static_cast<std::int64_t>(options_.seconds) * kSecond;
    std::string from;
    for (std::uint64_t left = 0; NowUs() < end_; ++sent_) {
      if (left == 0) from = "key:";
      const std::int64_t begun = NowUs();
      const std::string reply = CallAndWait(kRange, Bytes(1, from) + rest);
      latencies_.push_back(NowUs() - begun);
      const std::uint64_t count = Find(reply, 4).number;
      if (left == 0 ? count < options_.data.keys : count != left) Fail("a count is wrong");
      left = count;
      std::string_view rows = reply;
      for (Field row = Next(rows, 2); !row.bytes.empty(); row = Next(rows, 2), --left)
        from = std::string(Find(row.bytes, 1).bytes) + '\0';
    }
  }

  // No range is read twice, so this measures first reads if nothing has listed the keys before.
  void RunRanges() {
    const std::size_t first = options_.data.keys / 100;  // shorter prefixes have longer ranges
    const std::size_t count = options_.data.keys / 10 - first;
    cli::BenchData order({.keys = count, .distribution = cli::KeyDistribution::kEachOnce});
    RunOneByOne(count, [&] {
      const std::string prefix = Key(first + order.NextKey());
      const std::string reply =
          CallAndWait(kRange, Bytes(1, prefix + '0') + Bytes(2, prefix + ':'));
      if (Find(reply, 4).number < 10) Fail("a range lacks keys");
    });
  }

  // Each renewal has a stream of its own, as with `KeepAliveOnce` of etcd's client.
  void RunKeepAlives() {
    const std::uint64_t lease =
        Find(CallAndWait("/etcdserverpb.Lease/LeaseGrant", Number(1, 60)), 2).number;
    RunOneByOne(SIZE_MAX, [&] {
      if (Find(CallAndWait("/etcdserverpb.Lease/LeaseKeepAlive", Number(1, lease)), 3).number == 0)
        Fail("the lease has expired");
    });
  }

  void RunHashes() {
    RunOneByOne(SIZE_MAX, [&] { CallAndWait("/etcdserverpb.Maintenance/HashKV", ""); });
  }

  void RunDeleteAll() {
    RunOneByOne(1, [&] {
      if (Find(CallAndWait("/etcdserverpb.KV/DeleteRange", AllKeys()), 2).number !=
          options_.data.keys)
        Fail("the number of deleted keys is wrong");
    });
    sent_ = options_.data.keys;
  }

  // `sent` includes the warm-up. The rate of a preload or delete counts keys, and a watch load counts events.
  void Print() {
    if (latencies_.empty()) Fail("no operation completed");
    std::sort(latencies_.begin(), latencies_.end());
    const auto at = [this](std::size_t permille) {
      return latencies_[latencies_.size() * permille / 1000];
    };
    const double seconds = static_cast<double>(std::min(end_, NowUs()) - start_) / kSecond;
    const bool counts_sent = is_preload() || options_.workload == Workload::kCatchUp ||
                             options_.workload == Workload::kDeleteAll;
    const std::size_t done = counts_sent ? sent_ : latencies_.size();
    std::printf(R"({"seconds": %.3f, "a_second": %.0f, "p50_us": %)" PRId64
                R"(, "p99_us": %)" PRId64 R"(, "p999_us": %)" PRId64 R"(, "most_us": %)" PRId64
                R"(, "sent": %zu, "misses": %zu})"
                "\n",
                seconds, static_cast<double>(done) / seconds, at(500), at(990), at(999),
                latencies_.back(), sent_, misses_);
  }

 private:
  struct Client {
    Call call;
    std::size_t id = 0;
    std::size_t key = 0;  // of `cas`, where client N uses the keys N, N + clients, and so on
    bool is_get = false;
    std::int64_t sent_at = 0;
    std::uint64_t revision = 0;  // of its last write or event
  };

  bool is_preload() const { return options_.workload == Workload::kPreload; }
  bool reads_past() const {
    return options_.workload == Workload::kPast || options_.workload == Workload::kCount;
  }
  Channel& Connect(const Endpoint& server) { return channels_.emplace_back(server, tls_); }
  Channel& ChannelOf(std::size_t id) { return channels_[id % channels_.size()]; }
  std::string Key(std::size_t key) const { return prefix_ + std::to_string(key); }
  std::string Put(std::size_t key) { return Bytes(1, Key(key)) + Bytes(2, data_.NextValue()); }
  std::string PutOnSuccess(std::size_t key) { return Bytes(2, Bytes(2, Put(key))); }
  // The first two fields of a range, and of a watch.
  static std::string AllKeys() { return Bytes(1, "key:") + Bytes(2, "key;"); }

  std::string IfUnchanged(std::size_t key) const {
    return Bytes(1, Number(2, 2) + Bytes(3, Key(key)) + Number(6, revisions_[key]));
  }
  static std::uint64_t RevisionIn(std::string_view reply) {
    return Find(Find(reply, 1).bytes, 3).number;
  }

  std::string CallAndWait(std::string_view method, std::string_view request) {
    std::string reply;
    Call call;
    call.on_message = [&reply](std::string_view message) { reply = message; };
    call.on_success = [this] { --pending_; };
    ChannelOf(0).Start(call, method, request);
    for (++pending_; pending_ > 0;) Poll(kSecond);
    return reply;
  }

  void RunOneByOne(std::size_t max_calls, const std::function<void()>& call) {
    start_ = NowUs();
    end_ = start_ + static_cast<std::int64_t>(options_.seconds) * kSecond;
    for (; sent_ < max_calls && NowUs() < end_; ++sent_) {
      const std::int64_t begun = NowUs();
      call();
      latencies_.push_back(NowUs() - begun);
    }
  }

  const Client& WatchAllAfter(std::uint64_t revision) {
    Client& client = clients_.emplace_back();
    client.revision = revision;
    client.call.is_stream = true;
    client.call.on_message = [this, &client](std::string_view events) {
      CheckEvents(client, events);
    };
    ChannelOf(0).Start(client.call, kWatch, Bytes(1, AllKeys() + Number(3, revision + 1)));
    return client;
  }

  void ReadRevision() {
    revision_ = RevisionIn(CallAndWait(kRange, Bytes(1, Key(0))));
    if (revision_ <= options_.revisions) Fail("the history is shorter than --revisions");
  }

  std::string NextRange() {
    std::string range = options_.workload == Workload::kCount ? AllKeys() + Number(9, 1)
                                                              : Bytes(1, Key(data_.NextKey()));
    if (reads_past())
      range += Number(4, revision_ - Mix(options_.data.seed + sent_) % options_.revisions);
    return options_.reads_stale ? range + Number(7, 1) : range;
  }

  void StartClock() {
    start_ = NowUs() + (is_preload() ? 0 : kWarmUp);
    end_ =
        is_preload() ? INT64_MAX : start_ + static_cast<std::int64_t>(options_.seconds) * kSecond;
  }

  void Send(Client& client) {
    if (is_preload() && sent_ == options_.data.keys) return;
    ++pending_;
    client.sent_at = NowUs();
    client.is_get = data_.NextChance(options_.get_percent);
    Channel& channel = ChannelOf(client.id);
    if (is_preload()) {
      std::string puts;
      for (std::size_t i = 0; i < kPutsPerTransaction && sent_ < options_.data.keys; ++i, ++sent_)
        puts += PutOnSuccess(data_.NextKey());
      return channel.Start(client.call, kTxn, puts);
    }
    ++sent_;
    if (options_.workload == Workload::kCompareAndPut) {
      const std::string key = Key(client.key);
      return channel.Start(
          client.call, kTxn,
          IfUnchanged(client.key) + PutOnSuccess(client.key) + Bytes(3, Bytes(1, Bytes(1, key))));
    }
    if (options_.is_native) {
      const std::string key = Bytes(1, "etcd") + Bytes(2, Key(data_.NextKey()));
      if (client.is_get) return channel.Start(client.call, "/quorate.v1.KV/Get", key);
      return channel.Start(client.call, "/quorate.v1.KV/Put", key + Bytes(3, data_.NextValue()));
    }
    if (!client.is_get) return channel.Start(client.call, kPut, Put(data_.NextKey()));
    channel.Start(client.call, kRange, NextRange());
  }

  void Check(Client& client, std::string_view reply) {
    if (options_.workload == Workload::kCount) {
      if (Find(reply, 4).number != options_.data.keys) Fail("a count is wrong");
      return;
    }
    if (client.is_get) {
      const std::uint64_t value_field = options_.is_native ? 2 : 5;
      if (Find(Find(reply, 2).bytes, value_field).bytes.size() != options_.data.value_bytes)
        ++misses_;
      return;
    }
    const std::uint64_t revision = RevisionIn(reply);
    if (revision <= std::exchange(client.revision, revision))
      Fail("a write did not raise the revision");
    if (options_.workload != Workload::kCompareAndPut) return;
    if (Find(reply, 2).number != 1) Fail("a compare failed");
    revisions_[client.key] = revision;
    client.key += options_.clients;
    if (client.key >= options_.data.keys) client.key = client.id;
  }

  void Continue(Client& client) {
    const std::int64_t now = NowUs();
    --pending_;
    if (now >= end_) return;
    if (now >= start_) latencies_.push_back(now - client.sent_at);
    Send(client);
  }

  void OnWatchResponse(std::string_view response) {
    if (Find(response, 4).number != 0) Fail("a watch was canceled");
    if (Find(response, 3).number != 0) --pending_;  // created
    for (Field event = Next(response, 11); !event.bytes.empty(); event = Next(response, 11)) {
      const std::string_view value = Find(Find(event.bytes, 2).bytes, 5).bytes;
      if (value.size() != options_.data.value_bytes || pending_ == 0)
        Fail("a watch got an unexpected event");
      std::int64_t sent_at = 0;
      std::memcpy(&sent_at, value.data(), sizeof sent_at);
      if (sent_at >= start_) latencies_.push_back(NowUs() - sent_at);
      --pending_;
      ++sent_;
    }
  }

  void CheckEvents(Client& client, std::string_view response) {
    if (Find(response, 4).number != 0) Fail("a watch was canceled");
    for (Field event = Next(response, 11); !event.bytes.empty(); event = Next(response, 11)) {
      const std::string_view row = Find(event.bytes, 2).bytes;
      const bool is_delete = Find(event.bytes, 1).number != 0;
      if (Find(row, 3).number != ++client.revision ||
          Find(row, 5).bytes.size() != (is_delete ? 0 : options_.data.value_bytes))
        Fail("a watch got an unexpected event");
      ++sent_;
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
    const std::size_t pending_before = pending_;
    const std::size_t sent_before = sent_;
    for (std::size_t i = 0; i < polled_.size(); ++i)
      if ((polled_[i].revents & ~POLLOUT) != 0) channels_[i].Receive();
    const std::int64_t now = NowUs();
    if (pending_ != pending_before || sent_ != sent_before) progress_at_ = now;
    if (now > progress_at_ + kTimeout) Fail("timed out waiting for replies or events");
  }

  const LoadOptions options_;
  cli::BenchData data_;
  std::shared_ptr<const TlsContext> tls_;
  std::string prefix_ = "key:";
  std::deque<Client> clients_;
  std::deque<Channel> channels_;
  std::vector<pollfd> polled_;
  std::vector<std::uint64_t> revisions_;  // of `cas`, by key
  std::vector<std::int64_t> latencies_;
  std::size_t pending_ = 0;  // replies and events
  std::size_t sent_ = 0;
  std::size_t misses_ = 0;
  std::uint64_t revision_ = 0;  // when the run began
  std::int64_t start_ = 0;
  std::int64_t end_ = 0;
  std::int64_t progress_at_ = NowUs();
};

}  // namespace
}  // namespace quorate::bench

int main(int argc, char** argv) {
  using quorate::bench::Workload;
  const auto options =
      quorate::bench::ParseLoadOptions(std::vector<std::string>(argv + 1, argv + argc));
  if (!options) quorate::bench::Fail(std::string(quorate::bench::kUsage));
  quorate::bench::Load load(*options);
  if (options->workload == Workload::kWatch) {
    load.RunWatchers();
  } else if (options->workload == Workload::kCatchUp) {
    load.RunCatchUps();
  } else if (options->workload == Workload::kObjects) {
    load.RunObjects();
  } else if (options->workload == Workload::kList) {
    load.RunLists();
  } else if (options->workload == Workload::kRanges) {
    load.RunRanges();
  } else if (options->workload == Workload::kKeepAlive) {
    load.RunKeepAlives();
  } else if (options->workload == Workload::kHash) {
    load.RunHashes();
  } else if (options->workload == Workload::kDeleteAll) {
    load.RunDeleteAll();
  } else {
    load.RunClosedLoop();
  }
  load.Print();
}
