#include "node/grpc/gateway_call.h"

#include <google/protobuf/util/json_util.h>

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/grpc/etcd_errors.h"
#include "node/readiness.h"

namespace quorate::rpc {
namespace {

constexpr std::size_t kMaxUnsentJsonBytes = std::size_t{64} << 10;
constexpr std::string_view kJsonSpace = " \t\r\n";

constexpr std::pair<std::string_view, std::string_view> kGatewayRoutes[] = {
    {"kv/range", "KV/Range"},
    {"kv/put", "KV/Put"},
    {"kv/deleterange", "KV/DeleteRange"},
    {"kv/txn", "KV/Txn"},
    {"kv/compaction", "KV/Compact"},
    {"watch", "Watch/Watch"},
    {"lease/grant", "Lease/LeaseGrant"},
    {"lease/keepalive", "Lease/LeaseKeepAlive"},
    {"lease/revoke", "Lease/LeaseRevoke"},
    {"lease/timetolive", "Lease/LeaseTimeToLive"},
    {"lease/leases", "Lease/LeaseLeases"},
    {"kv/lease/revoke", "Lease/LeaseRevoke"},
    {"kv/lease/timetolive", "Lease/LeaseTimeToLive"},
    {"kv/lease/leases", "Lease/LeaseLeases"},
    {"cluster/member/list", "Cluster/MemberList"},
    {"maintenance/alarm", "Maintenance/Alarm"},
    {"maintenance/status", "Maintenance/Status"},
    {"auth/authenticate", "Auth/Authenticate"}};

// Empty: there is none.
std::string MethodPathOf(std::string_view path) {
  for (const std::string_view prefix : {"/v3/", "/v3beta/"}) {
    for (const auto& [route, method] : kGatewayRoutes) {
      if (path.starts_with(prefix) && path.substr(prefix.size()) == route)
        return std::string("/etcdserverpb.").append(method);
    }
  }
  return "";
}

unsigned HttpStatusOf(Code code) {
  constexpr std::pair<Code, unsigned> kStatuses[] = {{Code::kOk, 200},
                                                     {Code::kInvalidArgument, 400},
                                                     {Code::kOutOfRange, 400},
                                                     {Code::kUnauthenticated, 401},
                                                     {Code::kPermissionDenied, 403},
                                                     {Code::kNotFound, 404},
                                                     {Code::kAlreadyExists, 409},
                                                     {Code::kFailedPrecondition, 412},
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

std::optional<std::size_t> JsonObjectLength(std::string_view text) {
  constexpr int kMaxDepth = 100;
  int depth = 0;
  bool is_in_string = false;
  const std::size_t first = text.find_first_not_of(kJsonSpace);
  if (first == text.npos || text[first] != '{') return std::nullopt;
  for (std::size_t i = first; i < text.size() && depth <= kMaxDepth; ++i) {
    const char c = text[i];
    if (is_in_string) {
      i += c == '\\' ? 1 : 0;
      is_in_string = c != '"';
    } else if (c == '{' || c == '[') {
      ++depth;
    } else if ((c == '}' || c == ']') && --depth == 0) {
      return i + 1;
    } else {
      is_in_string = c == '"';
    }
  }
  return std::nullopt;
}

void GatewayCall::AddToBody(std::string_view bytes) {
  // Twice the limit of a message, for base64 and field names.
  const std::size_t max_bytes = 2 * (node().settings.engine.kv.max_value_bytes + (1 << 20));
  is_too_big_ |= body_.size() + bytes.size() > max_bytes;
  if (!is_too_big_) body_.append(bytes);
}

void GatewayCall::Route(std::string_view verb, std::string_view path, bool is_from_web_page) {
  const bool serves_etcd = !node().settings.etcd_namespace.empty();
  if (verb == "GET" && path == "/version" && serves_etcd) {
    return Respond(200, absl::StrCat(R"({"etcdserver":")", etcd::kServerVersion,
                                     R"(","etcdcluster":")", etcd::kClusterVersion, "\"}"));
  }
  if (verb == "GET" && path == "/health") {
    return IsReady(node()) ? Respond(200, R"({"health":"true"})")
                           : Respond(503, R"({"health":"false"})");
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

void GatewayCall::Respond(unsigned http_status, std::string text) {
  http_status_ = http_status;
  out_ = std::move(text);
  Finish({});
}

Rpc::Input GatewayCall::Receive(Message& request, std::size_t& bytes) {
  const std::string_view rest = std::string_view(body_).substr(taken_);
  if (rest.find_first_not_of(kJsonSpace) == rest.npos) return Input::kEnd;
  bytes = JsonObjectLength(rest).value_or(0);
  taken_ += bytes;
  google::protobuf::util::JsonParseOptions options;
  options.ignore_unknown_fields = true;
  if (bytes > 2 * max_message_bytes()) {
    Finish(etcd::TooLarge());
  } else if (bytes == 0 ||
             !google::protobuf::util::JsonStringToMessage({rest.data(), bytes}, &request, options)
                  .ok()) {
    Fail(GenericError(absl::StrCat("the body is not a valid ", request.GetTypeName(),
                                   " in JSON; keys and values must be in base64")));
  }
  return Input::kMessage;
}

void GatewayCall::Send(const Message& response) {
  google::protobuf::util::JsonPrintOptions options;
  options.preserve_proto_field_names = true;
  std::string json;
  if (!google::protobuf::util::MessageToJsonString(response, &json, options).ok())
    return Fail(Code::kInternal, GenericError("the response cannot be written as JSON"));
  http_status_ = 200;
  is_chunked_ = method()->streams_responses;
  absl::StrAppend(&out_, is_chunked_ ? R"({"result":)" : "", json, is_chunked_ ? "}\n" : "");
}

void GatewayCall::SendStatus(const Status& status) {
  const unsigned http_status = HttpStatusOf(status.code);
  http_status_ = http_status_.value_or(http_status);
  const std::string text = QuotedForJson(status.message);
  const int code = static_cast<int>(status.code);
  if (!status.ok() && is_chunked_) {
    absl::StrAppend(&out_, R"({"error":{"grpc_code":)", code, R"(,"http_code":)", http_status,
                    R"(,"message":)", text, "}}\n");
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
