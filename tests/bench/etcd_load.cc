// Loads an etcd as `quorate bench` loads a node: a closed loop on one thread, and the same figures as JSON.
//
// usage: etcd_load set|get|stale HOST:PORT CLIENTS SECONDS KEYS VALUE_BYTES
// Sixteen clients share a connection, as programs do that use etcd's own library.
// Source: the numbers of fields in etcd's v3 API (PutRequest, RangeRequest).
#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/grpcpp.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <memory>
#include <string>
#include <vector>

#include "engine/base/bytes.h"

namespace {

using Clock = std::chrono::steady_clock;

constexpr std::chrono::milliseconds kWarmUp{500};
constexpr std::size_t kClientsOfConnection = 16;
constexpr std::size_t kStride = 7'919;  // a prime: all keys come, and not in their order

struct Client {
  grpc::GenericStub* stub = nullptr;
  std::unique_ptr<grpc::ClientContext> context;
  std::unique_ptr<grpc::GenericClientAsyncResponseReader> call;
  grpc::ByteBuffer reply;
  grpc::Status status;
  Clock::time_point since;
};

// Protocol Buffers write numbers and strings as our encoder does, each behind `field << 3 | kind`.
grpc::ByteBuffer RequestOf(const std::string& what, std::size_t key, const std::string& value) {
  std::string bytes;
  quorate::Encoder out(bytes);
  out.U8(1 << 3 | 2);
  out.Bytes("key:" + std::to_string(key));
  if (what == "set") {
    out.U8(2 << 3 | 2);
    out.Bytes(value);
  } else if (what == "stale") {
    out.U8(7 << 3);  // serializable
    out.Varint(1);
  }
  const grpc::Slice slice(bytes);
  return grpc::ByteBuffer(&slice, 1);
}

std::unique_ptr<grpc::GenericStub> Connect(const std::string& at) {
  grpc::ChannelArguments own;
  own.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  own.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  return std::make_unique<grpc::GenericStub>(
      grpc::CreateCustomChannel(at, grpc::InsecureChannelCredentials(), own));
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 7) {
    std::fputs("usage: etcd_load set|get|stale HOST:PORT CLIENTS SECONDS KEYS VALUE_BYTES\n",
               stderr);
    return 64;
  }
  const std::string what = argv[1];
  const std::string method = what == "set" ? "/etcdserverpb.KV/Put" : "/etcdserverpb.KV/Range";
  const std::size_t seconds = std::stoul(argv[4]);
  const std::size_t keys = std::stoul(argv[5]);
  const std::string value(std::stoul(argv[6]), 'v');

  grpc::CompletionQueue answers;
  std::vector<std::unique_ptr<grpc::GenericStub>> stubs;
  std::vector<Client> clients(std::stoul(argv[3]));
  std::size_t sent = 0;
  const auto send = [&](Client& client) {
    client.call.reset();  // it lies in the context
    client.context = std::make_unique<grpc::ClientContext>();
    client.since = Clock::now();
    client.call = client.stub->PrepareUnaryCall(
        client.context.get(), method, RequestOf(what, ++sent * kStride % keys, value), &answers);
    client.call->StartCall();
    client.call->Finish(&client.reply, &client.status, &client);
  };
  for (Client& client : clients) {
    if (sent % kClientsOfConnection == 0) stubs.push_back(Connect(argv[2]));
    client.stub = stubs.back().get();
    send(client);
  }

  const Clock::time_point begins = Clock::now() + kWarmUp;
  const Clock::time_point ends = begins + std::chrono::seconds(seconds);
  std::vector<long> took_us;
  std::string error;
  void* tag = nullptr;
  bool ok = false;
  for (std::size_t busy = clients.size(); busy > 0 && answers.Next(&tag, &ok);) {
    Client& client = *static_cast<Client*>(tag);
    const Clock::time_point now = Clock::now();
    if (!client.status.ok()) error = client.status.error_message();
    if (now >= ends || !error.empty()) {
      --busy;
      continue;
    }
    if (now >= begins) took_us.push_back((now - client.since) / std::chrono::microseconds(1));
    send(client);
  }
  if (!error.empty() || took_us.empty()) {
    std::fprintf(stderr, "etcd_load: %s\n", error.empty() ? "no answer" : error.c_str());
    return 1;
  }
  std::sort(took_us.begin(), took_us.end());
  std::printf("{\"a_second\": %zu, \"p50_us\": %ld, \"p99_us\": %ld, \"sent\": %zu}\n",
              took_us.size() / seconds, took_us[took_us.size() / 2],
              took_us[took_us.size() * 99 / 100], sent);
}
