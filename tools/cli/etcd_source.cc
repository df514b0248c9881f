#include "tools/cli/etcd_source.h"

#include <algorithm>
#include <chrono>
#include <thread>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "tools/cli/failure.h"
#include "tools/cli/interrupt.h"
#include "tools/cli/show.h"

namespace quorate::cli {
namespace {

namespace pb = ::etcdserverpb;

constexpr std::chrono::seconds kSourceRetriesFor{30};
constexpr std::chrono::milliseconds kSourceRetryPause{200};
constexpr int kResponseWaitMs = 200;
constexpr std::int64_t kSourcePageBytes = 4 << 20;
constexpr std::int64_t kMaxSourcePageKeys = 10'000;
constexpr std::size_t kLeaseCallsAtOnce = 256;
const std::string kLowestKey(1, '\0');  // as an end, it means none

void CheckSource(const absl::Status& status) {
  if (status.ok()) return;
  const bool is_unreachable = absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status);
  std::string text = "etcd: " + Printable(std::string(status.message()));
  if (status.message() == "etcdserver: user name is empty") text += "; use --from-user";
  throw Failure(is_unreachable ? kNoAnswer : kRefused, text);
}

// A JWT token is outdated by any change of users or roles. The text depends on etcd's version.
bool NeedsNewToken(const absl::Status& status) {
  return absl::IsUnauthenticated(status) ||
         absl::StrContains(status.message(), "revision of auth store is old") ||
         absl::StrContains(status.message(), "revision in header is old");
}

pb::RangeRequest CountOfAllKeys(std::int64_t revision) {
  pb::RangeRequest request;
  request.set_key(kLowestKey);
  request.set_range_end(kLowestKey);
  request.set_count_only(true);
  request.set_revision(revision);
  return request;
}

// The cheapest read.
pb::RangeRequest CountOfOneKey() {
  pb::RangeRequest request;
  request.set_key(kLowestKey);
  request.set_count_only(true);
  return request;
}

void ThrowIfInterrupted() {
  if (WasInterrupted()) throw Failure(kInterrupted, "interrupted");
}

}  // namespace

EtcdSource::EtcdSource(std::vector<Endpoint> endpoints, Credentials as)
    : endpoints_(std::move(endpoints)), as_(std::move(as)) {
  absl::Status status = Reconnect();
  for (std::size_t i = 1; i < endpoints_.size() && !status.ok(); ++i) status = Reconnect();
  if (absl::IsUnavailable(status) && as_.tls == nullptr)
    status = absl::UnavailableError(
        absl::StrCat(status.message(), "; if it requires TLS, use --from-cacert"));
  CheckSource(status);
}

absl::Status EtcdSource::Reconnect() {
  watch_.reset();
  absl::StatusOr<std::unique_ptr<GrpcClient>> client =
      GrpcClient::Open(endpoints_[next_endpoint_++ % endpoints_.size()], as_.tls);
  client_.reset();
  if (!client.ok()) return client.status();
  client_ = *std::move(client);
  absl::Status status = as_.user.empty() ? Probe() : LogIn();
  if (!status.ok()) client_.reset();
  return status;
}

// Not with Status, which some versions of etcd allow only to root. The read is serializable, so that it needs no leader.
absl::Status EtcdSource::Probe() {
  pb::RangeRequest request = CountOfOneKey();
  request.set_serializable(true);
  pb::RangeResponse unused;
  return AwaitCheap(client_->Start("/etcdserverpb.KV/Range", request), unused);
}

// A watch that is open stays open: etcd checks the token only when it creates one.
absl::Status EtcdSource::LogIn() {
  pb::AuthenticateRequest login;
  login.set_name(as_.user);
  login.set_password(as_.password);
  pb::AuthenticateResponse accepted;
  client_->SetToken("");
  absl::Status status = Await(client_->Start("/etcdserverpb.Auth/Authenticate", login), accepted);
  client_->SetToken(accepted.token());
  return status;
}

absl::Status EtcdSource::AwaitNext(GrpcClient::CallId call, GrpcClient::Message& response,
                                   int timeout_ms) {
  absl::Status status = client_->Read(call, response, kResponseWaitMs);
  for (int i = 1; i < timeout_ms / kResponseWaitMs && absl::IsDeadlineExceeded(status); ++i) {
    ThrowIfInterrupted();
    if (while_waiting_) while_waiting_();
    status = client_->Read(call, response, kResponseWaitMs);
  }
  return status;
}

absl::Status EtcdSource::Await(GrpcClient::CallId call, GrpcClient::Message& response) {
  absl::Status status = AwaitNext(call, response);
  client_->Close(call);
  return status;
}

absl::Status EtcdSource::AwaitCheap(GrpcClient::CallId call, GrpcClient::Message& response) {
  if (endpoints_.size() == 1) return Await(call, response);
  absl::Status status = AwaitNext(call, response, cheap_timeout_ms_);
  client_->Close(call);
  if (absl::IsDeadlineExceeded(status))
    cheap_timeout_ms_ = std::min(2 * cheap_timeout_ms_, kResponseTimeoutMs);
  return status;
}

absl::Status EtcdSource::WithRetries(const std::function<absl::Status()>& attempt) {
  const auto until = std::chrono::steady_clock::now() + kSourceRetriesFor;
  for (bool needs_token = false;;) {
    ThrowIfInterrupted();
    absl::Status status = client_ == nullptr ? Reconnect()
                          : needs_token      ? LogIn()
                                             : absl::OkStatus();
    if (status.ok()) status = attempt();
    const bool had_new_token = needs_token;
    needs_token = !as_.user.empty() && NeedsNewToken(status);
    const bool is_lost = absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status);
    if ((!is_lost && !needs_token) || std::chrono::steady_clock::now() >= until) return status;
    if (is_lost) client_.reset();
    if (while_waiting_) while_waiting_();
    if (is_lost || had_new_token) std::this_thread::sleep_for(kSourceRetryPause);
  }
}

absl::Status EtcdSource::Call(const char* method, const GrpcClient::Message& request,
                              GrpcClient::Message& response) {
  return WithRetries([&] {
    return Await(client_->Start(absl::StrCat("/etcdserverpb.", method), request), response);
  });
}

EtcdSource::Size EtcdSource::ReadSize() {
  pb::RangeResponse response;
  CheckSource(Call("KV/Range", CountOfAllKeys(0), response));
  return {response.header().revision(), response.count()};
}

std::optional<std::int64_t> EtcdSource::CountKeys(std::int64_t revision) {
  pb::RangeResponse response;
  const absl::Status status = Call("KV/Range", CountOfAllKeys(revision), response);
  if (absl::IsOutOfRange(status)) return std::nullopt;
  CheckSource(status);
  return response.count();
}

std::int64_t EtcdSource::ReadRevision() {
  const pb::RangeRequest request = CountOfOneKey();
  pb::RangeResponse response;
  CheckSource(WithRetries(
      [&] { return AwaitCheap(client_->Start("/etcdserverpb.KV/Range", request), response); }));
  return response.header().revision();
}

std::optional<pb::RangeResponse> EtcdSource::ReadPage(std::string& from, std::int64_t revision) {
  pb::RangeRequest request;
  request.set_key(from.empty() ? kLowestKey : from);
  request.set_range_end(kLowestKey);
  request.set_revision(revision);
  pb::RangeResponse page;
  for (;; page_keys_ = std::max<std::int64_t>(page_keys_ / 8, 1)) {
    request.set_limit(page_keys_);
    const absl::Status status = Call("KV/Range", request, page);
    if (absl::IsOutOfRange(status)) return std::nullopt;
    if (absl::IsResourceExhausted(status) && page_keys_ > 1) continue;
    CheckSource(status);
    break;
  }
  if (page.kvs().empty()) return page;
  from = page.kvs().rbegin()->key() + '\0';
  const std::int64_t fitting =
      kSourcePageBytes * page.kvs_size() / static_cast<std::int64_t>(page.ByteSizeLong());
  page_keys_ = std::clamp<std::int64_t>(fitting, 1, std::min(2 * page_keys_, kMaxSourcePageKeys));
  return page;
}

std::vector<std::int64_t> EtcdSource::ListLeases() {
  pb::LeaseLeasesResponse response;
  CheckSource(Call("Lease/LeaseLeases", pb::LeaseLeasesRequest(), response));
  std::vector<std::int64_t> ids;
  for (const pb::LeaseStatus& lease : response.leases()) ids.push_back(lease.id());
  return ids;
}

std::vector<SourceLease> EtcdSource::ReadLeases(std::span<const std::int64_t> ids) {
  std::vector<SourceLease> leases;
  const auto read_some = [&] {
    std::vector<GrpcClient::CallId> calls;
    for (std::size_t i = leases.size(); i < ids.size() && calls.size() < kLeaseCallsAtOnce; ++i) {
      pb::LeaseTimeToLiveRequest request;
      request.set_id(ids[i]);
      calls.push_back(client_->Start("/etcdserverpb.Lease/LeaseTimeToLive", request));
    }
    absl::Status status;
    for (const GrpcClient::CallId call : calls) {
      pb::LeaseTimeToLiveResponse response;
      if (status.ok()) status = AwaitNext(call, response);
      client_->Close(call);
      if (!status.ok()) continue;
      const bool is_gone = response.ttl() < 0;
      leases.push_back({ids[leases.size()], is_gone ? 0 : response.grantedttl(),
                        is_gone ? 0 : response.ttl(), std::chrono::steady_clock::now()});
    }
    return status;
  };
  while (leases.size() < ids.size()) CheckSource(WithRetries(read_some));
  return leases;
}

// etcd refuses a watch only for its token, and some versions give "permission denied" as the reason for an outdated one.
absl::Status EtcdSource::OpenWatch() {
  pb::WatchRequest request;
  pb::WatchCreateRequest& create = *request.mutable_create_request();
  create.set_key(kLowestKey);
  create.set_range_end(kLowestKey);
  create.set_start_revision(watched_ + 1);
  create.set_fragment(true);
  const GrpcClient::CallId call =
      client_->Start("/etcdserverpb.Watch/Watch", request, /*is_stream=*/true);
  pb::WatchResponse created;
  absl::Status status = AwaitNext(call, created);
  if (status.ok() && created.canceled())
    status = absl::UnauthenticatedError("the watch is refused: " + created.cancel_reason());
  if (status.ok()) {
    watch_ = call;
  } else {
    client_->Close(call);
  }
  return status;
}

pb::WatchResponse EtcdSource::ReadChanges(int wait_ms) {
  pb::WatchResponse response;
  CheckSource(WithRetries([&] {
    if (absl::Status opened = watch_ ? absl::OkStatus() : OpenWatch(); !opened.ok()) return opened;
    absl::Status status = client_->Read(*watch_, response, wait_ms);
    if (status.ok() || absl::IsDeadlineExceeded(status)) return absl::OkStatus();
    client_->Close(*watch_);
    watch_.reset();
    return status;
  }));
  if (response.compact_revision() != 0)
    throw Failure(
        kRefused,
        "etcd has compacted changes that were not copied yet; compact less often, or write less");
  if (response.canceled())
    throw Failure(kRefused, "etcd has ended the watch: " + Printable(response.cancel_reason()));
  if (response.events().empty()) return response;
  is_within_revision_ = response.fragment();
  watched_ = response.events().rbegin()->kv().mod_revision() - (is_within_revision_ ? 1 : 0);
  return response;
}

}  // namespace quorate::cli
