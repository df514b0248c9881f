#include "node/http/admin.h"

#include <microhttpd.h>
#include <sys/socket.h>

#include <algorithm>
#include <cstring>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "net/api/errors.h"
#include "net/api/readiness.h"
#include "net/grpc/health_pages.h"
#include "net/http/json_call.h"
#include "net/http/routes.h"
#include "net/http/status_page.h"
#include "node/authenticator.h"
#include "node/descriptors.h"
#include "node/reply_json.h"

namespace quorate {
namespace {

// Requests that wait for the engine, which may take its time: others need room.
constexpr std::ptrdiff_t kMostQuestions = 64;
constexpr unsigned kIdleSeconds = 30;
// While somebody does not go on with his handshake the library wants to run all the time.
constexpr Duration kBetweenRuns = Milliseconds(1);
constexpr std::size_t kConnectionBytes = 32 << 10;
// Tools of operators may be older than clients.
constexpr const char* kTls = "NORMAL:-VERS-ALL:+VERS-TLS1.3:+VERS-TLS1.2";

struct Answer {
  unsigned status = MHD_HTTP_OK;
  std::string text;
  const char* type = "application/json";
  std::string allow = {};  // what can be done there, where it was something else
};

std::string ErrorJson(std::string_view why) {
  RespReply reply;
  reply.kind = RespReply::Kind::kError;
  reply.text = std::string(why);
  return JsonOf(reply);
}

unsigned AdminStatusOf(ErrorCode code) {
  switch (code) {
    case ErrorCode::kErr:
      return MHD_HTTP_BAD_REQUEST;
    case ErrorCode::kNoNamespace:
      return MHD_HTTP_NOT_FOUND;
    case ErrorCode::kWrongEpoch:
    case ErrorCode::kWrongMode:
      return MHD_HTTP_CONFLICT;
    case ErrorCode::kNoPerm:
    case ErrorCode::kNoAuth:
      return MHD_HTTP_FORBIDDEN;
    case ErrorCode::kBusy:
    case ErrorCode::kClockSkewed:
    case ErrorCode::kClusterDown:
    case ErrorCode::kCompacted:
    case ErrorCode::kExecAbort:
    case ErrorCode::kExists:
    case ErrorCode::kFuture:
    case ErrorCode::kInDoubt:
    case ErrorCode::kLeft:
    case ErrorCode::kLoading:
    case ErrorCode::kNoHistory:
    case ErrorCode::kNoLease:
    case ErrorCode::kNoReplica:
    case ErrorCode::kNoReplicas:
    case ErrorCode::kNoSpace:
    case ErrorCode::kOverQuota:
    case ErrorCode::kSessionLost:
    case ErrorCode::kStopped:
    case ErrorCode::kTimeout:
    case ErrorCode::kTooBig:
    case ErrorCode::kTryAgain:
      return MHD_HTTP_SERVICE_UNAVAILABLE;
  }
  UNREACHABLE("a code is in the list");
}

std::string Argument(MHD_Connection* connection, const char* name) {
  const char* value = nullptr;
  std::size_t size = 0;
  MHD_lookup_connection_value_n(connection, MHD_GET_ARGUMENT_KIND, name, std::strlen(name), &value,
                                &size);
  return value == nullptr ? "" : std::string(value, size);
}

// Nothing here has that name, or it is there for something else.
Answer Nothing(const NodeContext& node, std::string_view path) {
  std::string allow;
  for (const char* const method : {"GET", "PUT", "POST", "DELETE"}) {
    if (FindRoute(method, path)) absl::StrAppend(&allow, allow.empty() ? "" : ", ", method);
  }
  for (const std::string_view page : {"/", "/metrics", "/version"}) {
    if (path == page) allow = "GET";
  }
  if (rpc::HealthPageAt(node, path, "")) allow = "GET";
  if (allow.empty())
    return {MHD_HTTP_NOT_FOUND,
            ErrorJson("unknown path; the admin API serves /, /livez, /readyz, /metrics, /version, "
                      "/health, /api/status, /api/health, /api/members and /api/namespaces")};
  return {MHD_HTTP_METHOD_NOT_ALLOWED, ErrorJson("method not allowed for this path; use " + allow),
          "application/json", allow};
}

constexpr std::string_view kEventualProbe = "/readyz/eventual";

Answer Readyz(const NodeContext& node, std::string_view path, bool verbose) {
  std::string text;
  bool is_ready = true;
  for (const ReadinessCheck& check :
       path == kEventualProbe ? CheckEventualReadiness(node) : CheckReadiness(node)) {
    is_ready = is_ready && check.problem == nullptr;
    absl::StrAppend(&text, check.problem == nullptr ? "[+] " : "[-] ", check.what, "\n");
  }
  if (node.settings.is_open_to_anybody)
    text +=
        "[!] insecure_listen: a port of this node is reachable from other machines without "
        "authentication\n";
  return {is_ready ? unsigned{MHD_HTTP_OK} : unsigned{MHD_HTTP_SERVICE_UNAVAILABLE},
          verbose    ? text
          : is_ready ? "ok\n"
                     : "not ready\n",
          "text/plain"};
}

// nullopt: etcd has no probe at that path.
std::optional<Answer> EtcdProbe(const NodeContext& node, MHD_Connection* connection,
                                std::string_view path) {
  std::string query;
  const auto append = [](void* text, MHD_ValueKind /*kind*/, const char* name, const char* value) {
    absl::StrAppend(static_cast<std::string*>(text), name, "=", value == nullptr ? "" : value, "&");
    return MHD_YES;
  };
  MHD_get_connection_values(connection, MHD_GET_ARGUMENT_KIND, append, &query);
  std::optional<rpc::HealthPage> page = rpc::HealthPageAt(node, path, query);
  if (!page) return std::nullopt;
  return Answer{page->is_healthy ? unsigned{MHD_HTTP_OK} : unsigned{MHD_HTTP_SERVICE_UNAVAILABLE},
                std::move(page->text), page->is_json ? "application/json" : "text/plain"};
}

// The checks name the namespaces, so they need a login. A probe that asks for them without
// credentials still gets the status.
bool WantsReadinessChecks(const NodeContext& node, MHD_Connection* connection) {
  const auto has = [connection](MHD_ValueKind kind, const char* name) {
    return MHD_lookup_connection_value_n(connection, kind, name, std::strlen(name), nullptr,
                                         nullptr) == MHD_YES;
  };
  return has(MHD_GET_ARGUMENT_KIND, "verbose") &&
         (node.users == nullptr || has(MHD_HEADER_KIND, MHD_HTTP_HEADER_AUTHORIZATION));
}

MHD_Result QueueResponse(MHD_Connection* connection, const Answer& answer) {
  MHD_Response* const response = MHD_create_response_from_buffer(
      answer.text.size(), const_cast<char*>(answer.text.data()), MHD_RESPMEM_MUST_COPY);
  if (response == nullptr) return MHD_NO;
  MHD_add_response_header(response, MHD_HTTP_HEADER_CONTENT_TYPE, answer.type);
  if (std::string_view(answer.type) == kStatusPageType) {
    MHD_add_response_header(response, "Content-Security-Policy", kStatusPagePolicy);
    MHD_add_response_header(response, MHD_HTTP_HEADER_CACHE_CONTROL, "no-store");
  }
  if (!answer.allow.empty())
    MHD_add_response_header(response, MHD_HTTP_HEADER_ALLOW, answer.allow.c_str());
  const MHD_Result queued = MHD_queue_response(connection, answer.status, response);
  MHD_destroy_response(response);
  return queued;
}

int FdOf(MHD_Connection* connection) {
  return MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
}

std::string AdminClientAddress(int connection) {
  Fd borrowed(connection);
  std::string address = PeerOf(borrowed);
  borrowed.Release();
  return address;
}

}  // namespace

class Admin::Request final : public ClientMemory::Holder {
 public:
  Request(Admin& admin, int fd) : Holder(admin.memory_), call(admin.node_), fd_(fd) {}

  // May close any client's connection.
  MHD_Result Respond(MHD_Connection* connection, const Answer& answer) {
    const MHD_Result queued = QueueResponse(connection, answer);
    Hold(kConnectionBytes + answer.text.size());
    return queued;
  }
  ClientMemory::Client Describe() const override {
    return {AdminClientAddress(fd_), "read responses sooner"};
  }
  // The library notices, and ends the request.
  void Evict() override { HangUp(fd_); }

  // Requires: it is answered.
  Answer Take() {
    const RespReply reply = call.TakeReply();
    const std::optional<Error>& error = call.error();
    const unsigned status = error ? AdminStatusOf(error->code) : unsigned{MHD_HTTP_OK};
    if (page) return {status, page(reply), kStatusPageType};
    return {status, JsonOf(reply)};
  }

  JsonCall call;
  decltype(AdminRoute::page) page;
  std::shared_ptr<Login> login;
  std::shared_ptr<const User> user;
  bool is_asked = false;
  bool is_ended = false;
  MHD_Connection* waits = nullptr;  // for the reply

 private:
  const int fd_;
};

// What the library calls.
class AdminCalls {
 public:
  static void Connect(void* admin, MHD_Connection* connection, void** kept,
                      MHD_ConnectionNotificationCode code) {
    Admin& self = *static_cast<Admin*>(admin);
    using KeptTls = std::shared_ptr<const AdminTls>;
    if (code == MHD_CONNECTION_NOTIFY_CLOSED) {
      delete static_cast<KeptTls*>(std::exchange(*kept, nullptr));
      std::erase(self.silent_, FdOf(connection));
      // Closing with unread input, such as a close_notify, would reset the connection and discard the end of the reply.
      char unread[4096];
      recv(FdOf(connection), unread, sizeof(unread), MSG_DONTWAIT);
      return;
    }
    self.IsHeardOf(FdOf(connection));
    if (self.tls_ == nullptr) return;
    *kept = new KeptTls(self.tls_);
    self.tls_->UseFor(
        MHD_get_connection_info(connection, MHD_CONNECTION_INFO_GNUTLS_SESSION)->tls_session);
  }

  // A path comes without its size. One with a zero byte would end there, and stays as it was written: nothing has that name.
  static std::size_t Unescape(void* /*admin*/, MHD_Connection* /*connection*/, char* text) {
    const bool is_cut = text[0] == '/' && std::strstr(text, "%00") != nullptr;
    return is_cut ? std::strlen(text) : MHD_http_unescape(text);
  }

  static MHD_Result Handle(void* admin, MHD_Connection* connection, const char* url,
                           const char* method, const char* /*version*/, const char* /*upload*/,
                           std::size_t* upload_size, void** kept) {
    Admin& self = *static_cast<Admin*>(admin);
    if (*kept == nullptr) {
      self.requests_.push_back(std::make_unique<Admin::Request>(self, FdOf(connection)));
      *kept = self.requests_.back().get();
      self.IsHeardOf(FdOf(connection));
      return MHD_YES;
    }
    if (*upload_size > 0) {  // nothing here takes a body
      *upload_size = 0;
      return MHD_YES;
    }
    Admin::Request& request = *static_cast<Admin::Request*>(*kept);
    if (!request.is_asked) {
      // A HEAD is a GET whose text the library leaves out.
      const std::string_view wanted = method;
      return Begin(self, request, connection, {wanted == "HEAD" ? "GET" : wanted, url});
    }
    if (request.call.Poll()) return request.Respond(connection, request.Take());
    request.waits = connection;
    std::erase(self.silent_, FdOf(connection));
    MHD_suspend_connection(connection);
    return MHD_YES;
  }

  static void End(void* /*admin*/, MHD_Connection* /*connection*/, void** kept,
                  MHD_RequestTerminationCode /*code*/) {
    if (*kept == nullptr) return;
    Admin::Request& request = *static_cast<Admin::Request*>(*kept);
    request.is_ended = true;
    request.Release();
    request.waits = nullptr;
  }

 private:
  struct Asked {
    std::string_view method;
    std::string_view path;
  };

  // Starts or polls the check of the request's password. Without users, every request is accepted.
  static Login::State LogIn(const NodeContext& node, Admin::Request& request,
                            MHD_Connection* connection) {
    if (node.users == nullptr) return Login::State::kAccepted;
    if (request.login == nullptr) {
      char* password = nullptr;
      char* const name = MHD_basic_auth_get_username_password(connection, &password);
      if (name != nullptr && password != nullptr)
        request.login = BeginLogin(node, name, password, AdminClientAddress(FdOf(connection)));
      MHD_free(name);
      MHD_free(password);
    }
    if (request.login == nullptr) return Login::State::kWrong;
    if (request.login->state != Login::State::kAccepted) return request.login->state;
    request.user = node.users->Again(*request.login->user);  // the file may have been reloaded
    return request.user != nullptr ? Login::State::kAccepted : Login::State::kWrong;
  }
  static MHD_Result AskForLogin(MHD_Connection* connection) {
    const std::string text = ErrorJson(
        "NOAUTH authentication required; send a valid user name and password with HTTP Basic "
        "authentication");
    MHD_Response* const response = MHD_create_response_from_buffer(
        text.size(), const_cast<char*>(text.data()), MHD_RESPMEM_MUST_COPY);
    const MHD_Result queued = MHD_queue_basic_auth_fail_response(connection, "quorate", response);
    MHD_destroy_response(response);
    return queued;
  }

  static MHD_Result Begin(Admin& self, Admin::Request& request, MHD_Connection* connection,
                          Asked asked) {
    request.is_asked = true;
    const bool reads = asked.method == "GET";
    if (!reads && MHD_lookup_connection_value(connection, MHD_HEADER_KIND, "Origin") != nullptr)
      return request.Respond(
          connection,
          {MHD_HTTP_FORBIDDEN,
           ErrorJson("requests from web pages (with an Origin header) may only use GET or HEAD")});
    if (reads && asked.path == "/livez")
      return request.Respond(connection, {MHD_HTTP_OK, "ok\n", "text/plain"});
    const bool is_readyz = reads && (asked.path == "/readyz" || asked.path == kEventualProbe);
    if (is_readyz && !WantsReadinessChecks(self.node_, connection))
      return request.Respond(connection, Readyz(self.node_, asked.path, /*verbose=*/false));
    // /readyz stays the node's own: a new cluster has to be ready before its etcd namespace can be created.
    if (reads && !is_readyz) {
      if (const std::optional<Answer> probe = EtcdProbe(self.node_, connection, asked.path))
        return request.Respond(connection, *probe);
    }
    const Login::State login = LogIn(self.node_, request, connection);
    if (login == Login::State::kPending) {
      // The library calls again. The connection is not suspended, so it can still be closed to make room for another.
      request.is_asked = false;
      return MHD_YES;
    }
    if (login == Login::State::kThrottled)
      return request.Respond(
          connection, {MHD_HTTP_TOO_MANY_REQUESTS, ErrorJson(LoginThrottledError().message())});
    if (login == Login::State::kWrong) return AskForLogin(connection);
    if (is_readyz)
      return request.Respond(connection, Readyz(self.node_, asked.path, /*verbose=*/true));
    if (reads && asked.path == "/") {
      const StatusView view{Argument(connection, "filter"), Argument(connection, "refresh") == "1"};
      return request.Respond(connection,
                             {MHD_HTTP_OK, StatusPage(self.node_, view), kStatusPageType});
    }
    if (reads && asked.path == "/metrics")
      return request.Respond(connection,
                             {MHD_HTTP_OK, self.metrics_(), "text/plain; version=0.0.4"});
    if (reads && asked.path == "/version")
      return request.Respond(
          connection,
          {MHD_HTTP_OK, "{\"name\": \"quorate\", \"version\": \"" QUORATE_VERSION "\"}\n"});
    const std::optional<AdminRoute> route = FindRoute(asked.method, asked.path);
    if (!route) return request.Respond(connection, Nothing(self.node_, asked.path));
    request.page = route->page;
    const auto asks = [](const auto& other) { return other->call.is_waiting(); };
    if (std::count_if(self.requests_.begin(), self.requests_.end(), asks) >= kMostQuestions)
      return request.Respond(
          connection, {MHD_HTTP_SERVICE_UNAVAILABLE,
                       ErrorJson(absl::StrCat("BUSY ", kMostQuestions,
                                              " admin requests are in flight; retry later"))});
    if (const auto why =
            WhyForbidden(self.node_, request.user.get(), route->access, route->name_space)) {
      request.call.Fail(*why);
    } else {
      const Caller caller{"http", request.user ? request.user->name : "",
                          AdminClientAddress(FdOf(connection))};
      request.call.Run(caller, [run = route->run, connection](Call& call) {
        run(call, [connection](const char* name) { return Argument(connection, name); });
      });
    }
    if (request.call.Poll()) return request.Respond(connection, request.Take());
    // The library calls `Handle` again, which suspends the connection. If it were suspended in this first call, the library
    // would read once more on resuming it, and drop the request of a client that has closed its side.
    return MHD_YES;
  }
};

absl::StatusOr<std::unique_ptr<Admin>> Admin::Open(Poller& poller, ClientMemory& memory,
                                                   NodeContext& node,
                                                   std::function<std::string()> metrics,
                                                   std::shared_ptr<const AdminTls> tls,
                                                   std::vector<Fd> listeners) {
  std::unique_ptr<Admin> admin(
      new Admin(poller, memory, node, std::move(metrics), std::move(listeners)));
  std::vector<MHD_OptionItem> options = {
      {MHD_OPTION_CONNECTION_LIMIT, static_cast<intptr_t>(BudgetDescriptors().admin_connections),
       nullptr},
      {MHD_OPTION_CONNECTION_TIMEOUT, kIdleSeconds, nullptr},
      {MHD_OPTION_CONNECTION_MEMORY_LIMIT, kConnectionBytes, nullptr},
      {MHD_OPTION_NOTIFY_COMPLETED, reinterpret_cast<intptr_t>(AdminCalls::End), admin.get()},
      {MHD_OPTION_NOTIFY_CONNECTION, reinterpret_cast<intptr_t>(AdminCalls::Connect), admin.get()},
      {MHD_OPTION_UNESCAPE_CALLBACK, reinterpret_cast<intptr_t>(AdminCalls::Unescape), admin.get()},
  };
  // It would take no connection any more after one too many.
  unsigned flags = MHD_USE_EPOLL | MHD_ALLOW_SUSPEND_RESUME | MHD_USE_NO_LISTEN_SOCKET;
  if (tls != nullptr) {
    flags |= MHD_USE_TLS;
    options.push_back({MHD_OPTION_HTTPS_PRIORITIES, 0, const_cast<char*>(kTls)});
    // The library does not start without them; connections use `tls_`.
    options.push_back(
        {MHD_OPTION_HTTPS_MEM_CERT, 0, const_cast<char*>(tls->certificate().c_str())});
    options.push_back({MHD_OPTION_HTTPS_MEM_KEY, 0, const_cast<char*>(tls->key().c_str())});
  }
  admin->tls_ = std::move(tls);
  options.push_back({MHD_OPTION_END, 0, nullptr});
  admin->daemon_ = MHD_start_daemon(flags, 0, nullptr, nullptr, AdminCalls::Handle, admin.get(),
                                    MHD_OPTION_ARRAY, options.data(), MHD_OPTION_END);
  if (admin->daemon_ == nullptr)
    return absl::ResourceExhaustedError("cannot start the HTTP server of the admin API");
  admin->epoll_fd_ = MHD_get_daemon_info(admin->daemon_, MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd;
  poller.Add(admin->epoll_fd_, *admin, {.to_read = true});
  for (const Fd& listener : admin->listeners_)
    poller.Add(listener.get(), *admin, {.to_read = true});
  return admin;
}

Admin::Admin(Poller& poller, ClientMemory& memory, NodeContext& node,
             std::function<std::string()> metrics, std::vector<Fd> listeners)
    : poller_(poller),
      memory_(memory),
      node_(node),
      metrics_(std::move(metrics)),
      listeners_(std::move(listeners)) {}

Admin::~Admin() {
  if (daemon_ == nullptr) return;
  poller_.Remove(epoll_fd_, *this);
  for (const Fd& listener : listeners_) poller_.Remove(listener.get(), *this);
  for (const std::unique_ptr<Request>& request : requests_) {
    if (request->waits != nullptr) MHD_resume_connection(std::exchange(request->waits, nullptr));
  }
  MHD_stop_daemon(daemon_);
}

void Admin::OnReady(Readiness /*ready*/) {
  for (const Fd& listener : listeners_) {
    if (std::optional<Fd> connection = Accept(listener)) Welcome(*std::move(connection));
  }
  MHD_run(daemon_);
}

void Admin::Welcome(Fd connection) {
  const MHD_DaemonInfo* const taken =
      MHD_get_daemon_info(daemon_, MHD_DAEMON_INFO_CURRENT_CONNECTIONS);
  if (taken->num_connections >= BudgetDescriptors().admin_connections && !silent_.empty()) {
    HangUp(silent_.front());
    MHD_run(daemon_);
  }
  const sockaddr from = {};  // nobody asks for it
  // It closes the connection if there is still no room.
  MHD_add_connection(daemon_, connection.Release(), &from, sizeof(from));
}

void Admin::IsHeardOf(int connection) {
  std::erase(silent_, connection);
  silent_.push_back(connection);
}

void Admin::Turn() {
  bool resumed = false;
  for (const std::unique_ptr<Request>& request : requests_) {
    if (request->waits == nullptr || !request->call.Poll()) continue;
    IsHeardOf(FdOf(request->waits));
    MHD_resume_connection(std::exchange(request->waits, nullptr));
    resumed = true;
  }
  MHD_UNSIGNED_LONG_LONG ms = 0;
  const MonoTime now = node_.now.mono;
  const bool is_due = MHD_get_timeout(daemon_, &ms) == MHD_YES && ms == 0 && now >= run_at_;
  if (resumed || is_due) MHD_run(daemon_);
  if (is_due) run_at_ = now + kBetweenRuns;
  requests_.remove_if([](const std::unique_ptr<Request>& request) { return request->is_ended; });
}

MonoTime Admin::NextTimer(MonoTime now) const {
  MHD_UNSIGNED_LONG_LONG ms = 0;
  if (MHD_get_timeout(daemon_, &ms) != MHD_YES) return kNever;
  return std::max(now + Milliseconds(static_cast<std::int64_t>(ms)), run_at_);
}

}  // namespace quorate
