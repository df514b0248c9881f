// tests/fuzz/grpc_fuzz.cc — what arrives on the gRPC port: HTTP/2 frames, messages and JSON, all the way to the rows.
//
// Model: an input is one byte that says what it is, then either an HTTP/2 connection, or a path, a space and a body.
// Promises: every call ends unless it is a watch, and nothing stays in flight once its connection is gone.
#include <etcd/rpc.pb.h>
#include <google/protobuf/text_format.h>

#include "net/grpc/framing.h"
#include "net/grpc/gateway_call.h"
#include "net/grpc/http2.h"
#include "tests/fuzz/fuzz.h"
#include "tests/node/test_client.h"

namespace quorate::fuzz {
namespace {

constexpr char kConnection = 'c';
constexpr char kFilteredConnection = 'f';
constexpr char kMessage = 'm';
constexpr char kJson = 'j';

std::string Frame(std::uint8_t type, std::uint8_t flags, std::uint32_t stream,
                  std::string_view payload) {
  std::string bytes;
  Encoder out(bytes);
  out.BigU32(static_cast<std::uint32_t>(payload.size() << 8) | type);
  out.U8(flags);
  out.BigU32(stream);
  out.Raw(payload);
  return bytes;
}

// A connection with one call. Headers are literals (RFC 7541, 6.2.2), whose lengths fit into seven bits.
std::string ConnectionWith(std::string_view path, std::string_view message) {
  std::string headers;
  const std::pair<std::string_view, std::string_view> fields[] = {
      {":method", "POST"},     {":scheme", "http"},
      {":authority", "a:1"},   {":path", path.substr(0, 127)},
      {"grpc-timeout", "10S"}, {"content-type", "application/grpc"}};
  for (const auto& [name, value] : fields) {
    Encoder out(headers);
    out.U8(0);
    out.Bytes(name);
    out.Bytes(value);
  }
  std::string data(1, '\0');
  Encoder(data).BigU32(static_cast<std::uint32_t>(message.size()));
  return "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + Frame(4, 0, 0, "") + Frame(1, 4, 1, headers) +
         Frame(0, 1, 1, data.append(message));
}

Settings ServingEtcd() {
  Settings settings;
  settings.node = NodeId(1);
  settings.etcd_namespace = "default";
  return settings;
}

class Port final : public rpc::Protocol::Owner {
 public:
  Port() {
    const std::string replies =
        client_.Send("NS.HISTORY default ON\r\nMSET a 1 b 2\r\nSET a 3\r\n");
    REQUIRE(replies.find('-') == std::string::npos);
  }
  ~Port() override {
    Run();
    REQUIRE(client_.node().service().requests_in_flight() == 0);
    REQUIRE(client_.node().service().watches().watch_count() == 0);
  }

  void Touch() override {}

  void Connect(std::string_view bytes) {
    const std::unique_ptr<rpc::Protocol> http2 = MakeHttp2(scheduler_, peer_, *this);
    for (const std::string_view piece :
         {bytes.substr(0, bytes.size() / 2), bytes.substr(bytes.size() / 2)}) {
      http2->Receive(piece);
      Run();
      std::string out;
      http2->Produce(out, std::size_t{1} << 20);
    }
  }

  // As with an I/O thread, which is always one step behind the calls.
  void ConnectThroughFilter(std::string_view bytes) {
    constexpr std::size_t kMaxRecordBytes = 1;  // so that it pauses
    const std::unique_ptr<StreamFilter> filter =
        rpc::Http2FilterFactory(scheduler_.node().settings)(scheduler_.pool());
    const std::unique_ptr<rpc::Protocol> calls = MakeFilteredHttp2(scheduler_, peer_, *this);
    for (const std::string_view piece :
         {bytes.substr(0, bytes.size() / 2), bytes.substr(bytes.size() / 2), std::string_view()}) {
      if (!filter->Receive(piece, kMaxRecordBytes)) return;
      while (filter->is_paused()) {
        calls->Receive(std::exchange(filter->input(), {}));
        filter->Receive({}, kMaxRecordBytes);
      }
      std::string records;
      calls->Produce(records, SIZE_MAX);
      filter->Send(records);
      std::string out;
      filter->Produce(out, std::size_t{1} << 20);
      if (!filter->input().empty()) calls->Receive(std::exchange(filter->input(), {}));
      Run();
    }
  }

  void Post(std::string_view path, std::string_view body) {
    rpc::GatewayCall call(scheduler_, peer_, [] {});
    call.AddToBody(body);
    call.Route("POST", path, false);
    Run();
    REQUIRE(call.is_finished() || call.has_watch());
  }

  bool has_succeeded() const { return scheduler_.finished().at(rpc::Code::kOk) > 0; }

 private:
  // The test node keeps to itself which connections are ready, so every call is woken.
  void Run() {
    constexpr int kTurns = 8;
    const service::ConnectionId connections[] = {service::ConnectionId(2),
                                                 service::ConnectionId(3)};
    service::Service& service = client_.node().service();
    for (int turn = 0; turn < kTurns; ++turn) {
      scheduler_.OnResults(connections);
      scheduler_.OnWatches(service.watches().TakeReady());
      scheduler_.Poll();
      scheduler_.RunWoken();
      client_.node().Turn();
    }
  }

  TestClient client_{ServingEtcd()};
  rpc::Scheduler scheduler_{client_.node().context(), ""};
  rpc::Peer peer_{"127.0.0.1:1"};
};

}  // namespace

std::vector<std::string> Examples() {
  const std::pair<std::string, std::string> calls[] = {
      {"/etcdserverpb.KV/Range",
       "key: 'a' range_end: 'z' limit: 1 revision: 2 sort_order: DESCEND sort_target: MOD"},
      {"/etcdserverpb.KV/Put", "key: 'a' prev_kv: true ignore_value: true"},
      {"/etcdserverpb.KV/Txn",
       "compare { key: 'a' range_end: 'c' target: MOD result: GREATER mod_revision: 1 } "
       "success { request_txn { success { request_put { key: 'c' value: 'v' } } } } "
       "success { request_delete_range { key: 'a' range_end: 'b' prev_kv: true } } "
       "failure { request_range { key: 'a' } }"},
      {"/etcdserverpb.KV/Compact", "revision: 2"},
      {"/etcdserverpb.Watch/Watch",
       "create_request { key: 'a' range_end: 'c' start_revision: 1 prev_kv: true }"},
      {"/etcdserverpb.Lease/LeaseGrant", "TTL: 100 ID: 7"},
      {"/etcdserverpb.Lease/LeaseTimeToLive", "ID: 7 keys: true"},
      {"/v3lockpb.Lock/Lock", "name: 'a'"},
      {"/v3electionpb.Election/Campaign", "name: 'a' value: 'v'"},
      {"/v3electionpb.Election/Proclaim", "leader { key: 'a' rev: 2 } value: 'v'"},
      {"/quorate.v1.KV/Range", "start: 'a' limit: 1 options { revision: 2 }"},
      {"/quorate.v1.KV/Get", "key: 'a' options { consistency: LOCAL max_lag_ms: 9 }"},
      {"/quorate.v1.KV/Put",
       "key: 'a' ttl_ms: 9000 if_version { order: 3 } options { client: 'c' sequence: 1 }"},
      {"/quorate.v1.KV/Txn",
       "compares { key: 'a' exists: true } success { increment { key: 'a' by: 2 } } "
       "success { get { key: 'a' } } failure { range { start: 'a' } }"},
      {"/quorate.v1.KV/Watch",
       "prefix: 'a' resume_token: '\\000\\000\\002\\000\\000\\000\\000\\000\\000\\000'"},
      {"/quorate.v1.Namespaces/SetHistory", "namespace: 'default' max_revisions: 1"},
      {"/grpc.reflection.v1.ServerReflection/ServerReflectionInfo",
       "file_containing_symbol: 'quorate.v1.KV'"}};
  std::vector<std::string> examples = {
      R"(j/v3/kv/put {"key": "YQ==", "value": "Yg==", "prev_kv": true})",
      R"(j/v3/kv/txn {"compare": [{"key": "YQ==", "target": "CREATE", "create_revision": "2"}]})",
      R"(j/v3/lease/keepalive {"ID": 1} {"ID": "2"})",
      R"(j/v3/watch {"create_request": {"key": "YQ==", "start_revision": 1}})"};
  for (const auto& [path, text] : calls) {
    const std::unique_ptr<rpc::Message> message(rpc::FindMethod(path)->request->New());
    const bool is_valid = google::protobuf::TextFormat::ParseFromString(text, message.get());
    REQUIRE(is_valid);
    examples.push_back(kMessage + path + " " + message->SerializeAsString());
    for (const char kind : {kConnection, kFilteredConnection})
      examples.push_back(kind + ConnectionWith(path, message->SerializeAsString()));
  }
  return examples;
}

bool Try(std::string_view bytes) {
  if (bytes.empty()) return false;
  const std::string_view rest = bytes.substr(1);
  const std::string_view path = rest.substr(0, rest.find(' '));
  const std::string_view body = rest.substr(std::min(rest.size(), path.size() + 1));
  Port port;
  if (bytes[0] == kJson) {
    port.Post(path, body);
  } else if (bytes[0] == kFilteredConnection) {
    port.ConnectThroughFilter(rest);
  } else {
    port.Connect(bytes[0] == kMessage ? ConnectionWith(path, body) : std::string(rest));
  }
  return port.has_succeeded() || path.ends_with("atch") || rest.find("/Watch") != rest.npos;
}

}  // namespace quorate::fuzz
