#include "net/grpc/gateway_call.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "net/api/errors.h"
#include "net/grpc/etcd_errors.h"
#include "net/grpc/health_pages.h"

namespace quorate::rpc {
namespace {

constexpr std::size_t kMaxUnsentJsonBytes = std::size_t{64} << 10;
// The library takes about 0.1 ms for each kilobyte, so a larger message is parsed on another thread.
constexpr std::size_t kMaxJsonBytesInLoop = std::size_t{32} << 10;
constexpr const char* kPlainText = "text/plain";

constexpr std::pair<std::string_view, std::string_view> kGatewayRoutes[] = {
    {"kv/range", "/etcdserverpb.KV/Range"},
    {"kv/put", "/etcdserverpb.KV/Put"},
    {"kv/deleterange", "/etcdserverpb.KV/DeleteRange"},
    {"kv/txn", "/etcdserverpb.KV/Txn"},
    {"kv/compaction", "/etcdserverpb.KV/Compact"},
    {"watch", "/etcdserverpb.Watch/Watch"},
    {"lease/grant", "/etcdserverpb.Lease/LeaseGrant"},
    {"lease/keepalive", "/etcdserverpb.Lease/LeaseKeepAlive"},
    {"lease/revoke", "/etcdserverpb.Lease/LeaseRevoke"},
    {"lease/timetolive", "/etcdserverpb.Lease/LeaseTimeToLive"},
    {"lease/leases", "/etcdserverpb.Lease/LeaseLeases"},
    {"kv/lease/revoke", "/etcdserverpb.Lease/LeaseRevoke"},
    {"kv/lease/timetolive", "/etcdserverpb.Lease/LeaseTimeToLive"},
    {"kv/lease/leases", "/etcdserverpb.Lease/LeaseLeases"},
    {"cluster/member/list", "/etcdserverpb.Cluster/MemberList"},
    {"maintenance/alarm", "/etcdserverpb.Maintenance/Alarm"},
    {"maintenance/defragment", "/etcdserverpb.Maintenance/Defragment"},
    {"maintenance/hashkv", "/etcdserverpb.Maintenance/HashKV"},
    {"maintenance/snapshot", "/etcdserverpb.Maintenance/Snapshot"},
    {"maintenance/transfer-leadership", "/etcdserverpb.Maintenance/MoveLeader"},
    {"maintenance/status", "/etcdserverpb.Maintenance/Status"},
    {"auth/authenticate", "/etcdserverpb.Auth/Authenticate"},
    {"lock/lock", "/v3lockpb.Lock/Lock"},
    {"lock/unlock", "/v3lockpb.Lock/Unlock"},
    {"election/campaign", "/v3electionpb.Election/Campaign"},
    {"election/proclaim", "/v3electionpb.Election/Proclaim"},
    {"election/leader", "/v3electionpb.Election/Leader"},
    {"election/observe", "/v3electionpb.Election/Observe"},
    {"election/resign", "/v3electionpb.Election/Resign"}};

// Empty: there is none.
std::string MethodPathOf(std::string_view path) {
  for (const std::string_view prefix : {"/v3/", "/v3beta/"}) {
    for (const auto& [route, method] : kGatewayRoutes) {
      if (path.starts_with(prefix) && path.substr(prefix.size()) == route)
        return std::string(method);
    }
  }
  // For the error, which names the replacement.
  if (path.find("/cluster/") != path.npos) return "/etcdserverpb.Cluster/";
  if (path.find("/auth/") != path.npos) return "/etcdserverpb.Auth/";
  if (path.ends_with("/maintenance/hash")) return "/etcdserverpb.Maintenance/Hash";
  return path.ends_with("/maintenance/downgrade") ? "/etcdserverpb.Maintenance/Downgrade" : "";
}

unsigned HttpStatusOf(Code code) {
  constexpr std::pair<Code, unsigned> kStatuses[] = {{Code::kOk, 200},
                                                     {Code::kInvalidArgument, 400},
                                                     {Code::kOutOfRange, 400},
                                                     {Code::kUnauthenticated, 401},
                                                     {Code::kPermissionDenied, 403},
                                                     {Code::kNotFound, 404},
                                                     {Code::kAlreadyExists, 409},
                                                     {Code::kFailedPrecondition, 400},
                                                     {Code::kResourceExhausted, 429},
                                                     {Code::kUnimplemented, 501},
                                                     {Code::kUnavailable, 503},
                                                     {Code::kDeadlineExceeded, 504}};
  for (const auto& [one, status] : kStatuses) {
    if (one == code) return status;
  }
  return 500;
}

// Error messages are ASCII.
std::string QuotedForJson(std::string_view text) {
  std::string out = "\"";
  for (const char c : text) {
    if (c == '"' || c == '\\') out.push_back('\\');
    out.push_back(c >= ' ' && c <= '~' ? c : '?');
  }
  return out + "\"";
}

}  // namespace

struct GatewayCall::Parse {
  std::string json;
  std::unique_ptr<Message> message;
  std::string error = {};
  // These belong to the event loop.
  bool is_done = false;
  GatewayCall* call = nullptr;
};

GatewayCall::~GatewayCall() {
  if (parse_ != nullptr) parse_->call = nullptr;
}

bool GatewayCall::Serves(std::string_view target) {
  const std::string_view path = target.substr(0, target.find('?'));
  return path.starts_with("/v3") || path == "/metrics" || path == "/version" || IsHealthPath(path);
}

void GatewayCall::AddToBody(std::string_view bytes) {
  // Twice the limit of a message, for base64 and field names.
  const std::size_t max_bytes = 2 * (node().settings.engine.kv.max_value_bytes + (1 << 20));
  is_too_big_ |= body_.size() + bytes.size() > max_bytes;
  if (!is_too_big_) body_.append(bytes);
}

void GatewayCall::Route(std::string_view verb, std::string_view target, bool is_from_web_page) {
  if (is_finished()) return;
  const std::string_view path = target.substr(0, target.find('?'));
  const std::string_view query = target.substr(std::min(path.size() + 1, target.size()));
  if (verb == "GET" || verb == "HEAD") {
    if (path == "/version" && !node().settings.etcd_namespace.empty()) {
      return Respond(200, absl::StrCat(R"({"etcdserver":")", etcd::kServerVersion,
                                       R"(","etcdcluster":")", etcd::kClusterVersion,
                                       R"(","storage":")", etcd::kStorageVersion, "\"}"));
    }
    if (std::optional<HealthPage> page = HealthPageAt(node(), path, query)) {
      return Respond(page->is_healthy ? 200 : 503, std::move(page->text),
                     page->is_json ? kJsonType : kPlainText);
    }
    if (path == "/metrics" && node().metrics) return ServeMetrics();
  }
  if (is_from_web_page)
    return Fail(
        {ErrorCode::kNoPerm, "requests from web pages (with an Origin header) are not allowed"});
  if (!path.starts_with("/v3"))
    return Fail(Code::kNotFound,
                GenericError("unknown path; this port serves gRPC, and JSON under /v3/"));
  if (verb != "POST")
    return Fail(Code::kUnimplemented, GenericError("method not allowed; use POST"));
  if (is_too_big_) return Finish(etcd::TooLarge());
  if (body_.find_first_not_of(kJsonSpace) == body_.npos) body_ = "{}";
  mutable_metadata().path = MethodPathOf(path);
  Start();
}

// As on the admin port, any user may read them.
void GatewayCall::ServeMetrics() {
  const auto serve = [this](const Login& login) {
    if (login.state == Login::State::kThrottled) return Fail(LoginThrottledError());
    if (login.state != Login::State::kAccepted)
      return Fail(
          {ErrorCode::kNoAuth, "send a user name and password, a token or a client certificate"});
    Respond(200, node().metrics(), "text/plain; version=0.0.4");
  };
  if (std::shared_ptr<Login> login = BeginLogin()) return Await(std::move(login), serve);
  serve({.state = node().users == nullptr ? Login::State::kAccepted : Login::State::kWrong});
}

void GatewayCall::Respond(unsigned http_status, std::string text, const char* content_type) {
  http_status_ = http_status;
  content_type_ = content_type;
  out_ = std::move(text);
  Finish({});
}

Rpc::Input GatewayCall::Receive(Message& request, std::size_t& bytes) {
  if (parse_ != nullptr) {
    if (!parse_->is_done) return Input::kIncomplete;
    const std::shared_ptr<Parse> parse = std::exchange(parse_, nullptr);
    bytes = parse->json.size();
    request.GetReflection()->Swap(&request, parse->message.get());
    if (!parse->error.empty()) Fail(GenericError(parse->error));
    return Input::kMessage;
  }
  const std::string_view rest = std::string_view(body_).substr(taken_);
  if (rest.find_first_not_of(kJsonSpace) == rest.npos) return Input::kEnd;
  bytes = JsonObjectLength(rest).value_or(0);
  taken_ += bytes;
  if (bytes > 2 * max_message_bytes()) {
    Finish(etcd::TooLarge());
  } else if (bytes == 0) {
    Fail(GenericError(absl::StrCat("the body is not a valid ", request.GetTypeName(),
                                   " in JSON: expected a complete object with at most ",
                                   kMaxJsonDepth, " levels and ", kMaxJsonObjects,
                                   " objects and arrays")));
  } else if (bytes > kMaxJsonBytesInLoop && node().run_in_background) {
    ParseInBackground(rest.substr(0, bytes), request);
    return Input::kIncomplete;
  } else if (const std::string error = ParseJson(rest.substr(0, bytes), request); !error.empty()) {
    Fail(GenericError(error));
  }
  return Input::kMessage;
}

// A job that waits keeps nothing of a call that has been cancelled.
void GatewayCall::ParseInBackground(std::string_view json, const Message& type) {
  parse_ = std::make_shared<Parse>(Parse{
      .json = std::string(json), .message = std::unique_ptr<Message>(type.New()), .call = this});
  node().run_in_background([weak = std::weak_ptr(parse_)]() -> std::function<void()> {
    const std::shared_ptr<Parse> parse = weak.lock();
    if (parse == nullptr) return nullptr;
    parse->error = ParseJson(parse->json, *parse->message);
    return [parse] {
      parse->is_done = true;
      if (parse->call != nullptr) parse->call->Wake();
    };
  });
}

std::size_t GatewayCall::weight() const {
  return held_bytes() + (parse_ == nullptr ? 1 : 3) * body_.size() + out_.size();
}

void GatewayCall::Send(const Message& response) {
  const std::string json = ToJson(response);
  if (json.empty())
    return Fail(Code::kInternal, GenericError("the response cannot be written as JSON"));
  http_status_ = 200;
  is_chunked_ = method()->streams_responses;
  absl::StrAppend(&out_, is_chunked_ ? R"({"result":)" : "", json, is_chunked_ ? "}\n" : "");
}

void GatewayCall::SendPart(const Message& part) {
  http_status_ = 200;
  is_chunked_ = true;
  parts_.Append(ToJson(part), out_);
}

void GatewayCall::SendStatus(const Status& status) {
  const unsigned http_status = HttpStatusOf(status.code);
  http_status_ = http_status_.value_or(http_status);
  const std::string text = QuotedForJson(status.message);
  const int code = static_cast<int>(status.code);
  // After a failure the object of the parts stays open, so that no client takes it for complete.
  if (status.ok()) parts_.End(out_);
  // Errors have the fields of etcd 3.6, `code` and `message`, and also those of 3.5, which older clients need.
  if (!status.ok() && is_chunked_) {
    absl::StrAppend(&out_, R"({"error":{"code":)", code, R"(,"grpc_code":)", code,
                    R"(,"http_code":)", http_status, R"(,"message":)", text, "}}\n");
  } else if (!status.ok()) {
    out_ = absl::StrCat(R"({"error":)", text, R"(,"message":)", text, R"(,"code":)", code, "}");
  }
  on_change_();
}

bool GatewayCall::has_space() const { return output().size() < kMaxUnsentJsonBytes; }

void GatewayCall::Consume(std::size_t bytes) {
  const bool had_space = has_space();
  sent_ += bytes;
  if (sent_ >= out_.size() - sent_) {
    out_.erase(0, std::exchange(sent_, 0));
    out_.shrink_to_fit();
  }
  if (!had_space && has_space()) Wake();
}

}  // namespace quorate::rpc
