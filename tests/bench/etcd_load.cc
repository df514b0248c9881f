// Loads etcd as `quorate bench` loads a node: a closed loop on one thread, with the same flags, keys, values and JSON.
//
// Sixteen clients share a connection, as in programs that use etcd's own library. The connections are spread over the
// members of --at. `preload` writes every key once, in transactions. The first error ends the run with exit code 1.
// Source: the field numbers of etcd's v3 API (PutRequest, RangeRequest, RangeResponse, TxnRequest, RequestOp).
#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/grpcpp.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <map>
#include <memory>
#include <random>
#include <sstream>
#include <stdexcept>
#include <string>
#include <vector>

#include "engine/base/bytes.h"
#include "tools/cli/bench_data.h"

namespace {

using Clock = std::chrono::steady_clock;
using quorate::cli::BenchData;
using quorate::cli::KeyDistribution;

constexpr const char* kUsage =
    "usage: etcd_load set|get|preload|ycsb-a|ycsb-b --at HOST:PORT,... [--clients N] [--seconds "
    "N]\n"
    "  [--keys N] [--size BYTES] [--distribution uniform|zipfian] [--random-percent N] [--stale]\n";
constexpr std::chrono::milliseconds kWarmUp{500};
constexpr std::size_t kClientsOfConnection = 16;
constexpr std::uint64_t kPutsOfTransaction = 128;  // etcd's default --max-txn-ops

struct Settings {
  std::vector<std::string> members;
  bool is_preload = false;
  std::uint64_t get_percent = 0;
  bool reads_stale = false;
  std::size_t clients = 64;
  std::size_t seconds = 5;
  quorate::cli::BenchDataOptions data;
};

// Throws a std::exception if the arguments are wrong.
Settings ParseSettings(const std::vector<std::string>& words) {
  const std::map<std::string, std::uint64_t> get_percents = {
      {"set", 0},
      {"preload", 0},
      {"get", 100},
      {"ycsb-a", quorate::cli::kYcsbAReadPercent},
      {"ycsb-b", quorate::cli::kYcsbBReadPercent}};
  Settings settings;
  settings.get_percent = get_percents.at(words.at(0));
  settings.is_preload = words[0] == "preload";
  settings.data.seed = std::random_device()();
  const std::map<std::string, std::size_t*> numbers = {
      {"--clients", &settings.clients},
      {"--seconds", &settings.seconds},
      {"--keys", &settings.data.keys},
      {"--size", &settings.data.value_bytes},
      {"--random-percent", &settings.data.random_percent}};
  for (std::size_t i = 1; i < words.size(); ++i) {
    const std::string& flag = words[i];
    if (flag == "--stale") {
      settings.reads_stale = true;
    } else if (flag == "--distribution") {
      settings.data.distribution = quorate::cli::ParseKeyDistribution(words.at(++i)).value();
    } else if (flag == "--at") {
      std::istringstream list(words.at(++i));
      for (std::string member; std::getline(list, member, ',');) settings.members.push_back(member);
    } else {
      *numbers.at(flag) = std::stoul(words.at(++i));
    }
  }
  if (settings.is_preload) settings.data.distribution = KeyDistribution::kEachOnce;
  if (settings.members.empty() || settings.data.keys == 0 || settings.data.random_percent > 100)
    throw std::invalid_argument("out of range");
  return settings;
}

struct Client {
  grpc::GenericStub* stub = nullptr;
  std::unique_ptr<grpc::ClientContext> context;
  std::unique_ptr<grpc::GenericClientAsyncResponseReader> call;
  grpc::ByteBuffer reply;
  grpc::Status status;
  Clock::time_point since;
  bool is_get = false;
};

std::unique_ptr<grpc::GenericStub> Connect(const std::string& at) {
  grpc::ChannelArguments own;
  own.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  own.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  return std::make_unique<grpc::GenericStub>(
      grpc::CreateCustomChannel(at, grpc::InsecureChannelCredentials(), own));
}

// Protocol Buffers write strings and messages as our encoder writes bytes, behind `field << 3 | 2`.
void AppendField(std::uint8_t field, std::string_view bytes, std::string& message) {
  quorate::Encoder out(message);
  out.U8(static_cast<std::uint8_t>(field << 3 | 2));
  out.Bytes(bytes);
}

// Whether a RangeResponse ends after its header, whose length fits in its second byte.
bool IsMiss(const grpc::ByteBuffer& reply) {
  grpc::Slice bytes;
  if (!reply.DumpToSingleSlice(&bytes).ok() || bytes.size() < 2) return true;
  return bytes.size() == std::size_t{2} + bytes.begin()[1];
}

class Load {
 public:
  explicit Load(const Settings& settings)
      : settings_(settings), data_(settings.data), clients_(settings.clients) {
    for (std::size_t i = 0; i < clients_.size(); ++i) {
      if (i % kClientsOfConnection == 0)
        stubs_.push_back(Connect(settings.members[stubs_.size() % settings.members.size()]));
      clients_[i].stub = stubs_.back().get();
    }
  }

  // Prints the result and returns the exit code.
  int Run() {
    const bool is_timed = !settings_.is_preload;
    const Clock::time_point begins = is_timed ? Clock::now() + kWarmUp : Clock::now();
    const Clock::time_point ends =
        is_timed ? begins + std::chrono::seconds(settings_.seconds) : Clock::time_point::max();
    for (Client& client : clients_) Send(client);
    std::string error;
    void* tag = nullptr;
    bool ok = false;
    while (pending_ > 0 && replies_.Next(&tag, &ok)) {
      --pending_;
      Client& client = *static_cast<Client*>(tag);
      const Clock::time_point now = Clock::now();
      if (!client.status.ok()) error = "request failed: " + client.status.error_message();
      if (now >= ends || !error.empty()) continue;
      if (now >= begins) {
        took_us_.push_back((now - client.since) / std::chrono::microseconds(1));
        if (client.is_get && IsMiss(client.reply)) ++misses_;
      }
      Send(client);
    }
    if (!error.empty() || took_us_.empty()) {
      std::fprintf(stderr, "etcd_load: %s\n", error.empty() ? "no reply in time" : error.c_str());
      return 1;
    }
    Print(std::chrono::duration<double>(std::min(ends, Clock::now()) - begins).count());
    return 0;
  }

 private:
  void Send(Client& client) {
    if (settings_.is_preload && sent_ == settings_.data.keys) return;
    client.is_get = data_.NextChance(settings_.get_percent);
    const std::string& method = client.is_get ? range_ : settings_.is_preload ? txn_ : put_;
    request_.clear();
    if (client.is_get) {
      AppendRange(request_);
    } else if (settings_.is_preload) {
      AppendTransaction(request_);
    } else {
      AppendPut(request_);
    }
    const grpc::Slice slice(request_);
    client.call.reset();  // it lies in the context
    client.context = std::make_unique<grpc::ClientContext>();
    client.since = Clock::now();
    client.call = client.stub->PrepareUnaryCall(client.context.get(), method,
                                                grpc::ByteBuffer(&slice, 1), &replies_);
    client.call->StartCall();
    client.call->Finish(&client.reply, &client.status, &client);
    ++pending_;
  }

  void AppendKey(std::string& message) {
    ++sent_;
    AppendField(1, "key:" + std::to_string(data_.NextKey()), message);
  }

  void AppendRange(std::string& message) {
    AppendKey(message);
    if (settings_.reads_stale) message += {7 << 3, 1};  // serializable
  }

  void AppendPut(std::string& message) {
    AppendKey(message);
    AppendField(2, data_.NextValue(), message);
  }

  void AppendTransaction(std::string& message) {
    std::string put;
    std::string operation;
    for (std::uint64_t i = 0; i < kPutsOfTransaction && sent_ < settings_.data.keys; ++i) {
      put.clear();
      operation.clear();
      AppendPut(put);
      AppendField(2, put, operation);      // request_put
      AppendField(2, operation, message);  // success
    }
  }

  // The rate counts keys; a preload's latencies are those of its transactions.
  void Print(double seconds) {
    std::sort(took_us_.begin(), took_us_.end());
    const auto at = [this](std::size_t parts) { return took_us_[took_us_.size() * parts / 1'000]; };
    const std::size_t done = settings_.is_preload ? sent_ : took_us_.size();
    std::printf(
        "{\"seconds\": %.3f, \"a_second\": %.0f, \"p50_us\": %ld, \"p99_us\": %ld, \"p999_us\": "
        "%ld, "
        "\"most_us\": %ld, \"sent\": %zu, \"misses\": %zu}\n",
        seconds, static_cast<double>(done) / seconds, at(500), at(990), at(999), took_us_.back(),
        sent_, misses_);
  }

  const std::string put_ = "/etcdserverpb.KV/Put";
  const std::string range_ = "/etcdserverpb.KV/Range";
  const std::string txn_ = "/etcdserverpb.KV/Txn";
  const Settings settings_;
  BenchData data_;
  grpc::CompletionQueue replies_;
  std::vector<std::unique_ptr<grpc::GenericStub>> stubs_;
  std::vector<Client> clients_;
  std::string request_;
  std::size_t pending_ = 0;
  std::size_t sent_ = 0;
  std::size_t misses_ = 0;
  std::vector<long> took_us_;
};

}  // namespace

int main(int argc, char** argv) {
  Settings settings;
  try {
    settings = ParseSettings({argv + 1, argv + argc});
  } catch (const std::exception&) {
    std::fputs(kUsage, stderr);
    return 64;
  }
  return Load(settings).Run();
}
