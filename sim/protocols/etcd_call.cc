#include "sim/protocols/etcd_call.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "sim/check/request_results.h"
#include "sim/protocols/error_codes.h"
#include "sim/protocols/etcd_messages.h"

namespace quorate::sim {
namespace {

using rpc::Code;

constexpr Duration kCallTimeout = Seconds(1);

// etcd's clients recognize an error by its code and text.
struct EtcdError {
  Code code = Code::kOk;
  const char* text = "";  // how it begins
};

EtcdError EtcdErrorFor(history::Status status) {
  switch (status) {
    case history::Status::kNoHistory:
    case history::Status::kLateWrites:
      return {Code::kFailedPrecondition, "NOHISTORY "};
    case history::Status::kCompacted:
      return {Code::kOutOfRange, "etcdserver: mvcc: required revision has been compacted"};
    case history::Status::kFutureRevision:
      return {Code::kOutOfRange, "etcdserver: mvcc: required revision is a future revision"};
    case history::Status::kKeyNotFound:
      return {Code::kInvalidArgument, "etcdserver: key not found"};
    case history::Status::kLeaseNotFound:
      return {Code::kNotFound, "etcdserver: requested lease not found"};
    case history::Status::kLeaseExists:
      return {Code::kFailedPrecondition, "etcdserver: lease already exists"};
    case history::Status::kLeaseFull:
    case history::Status::kTooManyLeases:
      return {Code::kResourceExhausted, "OVERQUOTA "};
    case history::Status::kMalformed:
      return {Code::kInvalidArgument, "etcdserver: "};
    case history::Status::kOk:
      break;
  }
  UNREACHABLE("it is an error");
}

// nullopt: etcd has no such error, so it has Quorate's code.
std::optional<EtcdError> EtcdErrorFor(const service::Result& result) {
  const Refusal refusal = result.outcome.refusal;
  const auto* const txn = std::get_if<TxnResult>(&result.body);
  const ReplyStatus status = txn == nullptr ? ReplyStatus::kOk : txn->status;
  if (result.outcome.kind == OutcomeKind::kUnknown || refusal == Refusal::kTimeout)
    return EtcdError{Code::kUnavailable, "etcdserver: request timed out"};
  if (refusal == Refusal::kNoLeader) return EtcdError{Code::kUnavailable, "etcdserver: no leader"};
  if (refusal == Refusal::kBusy)
    return EtcdError{Code::kResourceExhausted, "etcdserver: too many requests"};
  if (refusal == Refusal::kNoSpace || status == ReplyStatus::kOverQuota)
    return EtcdError{Code::kResourceExhausted, "etcdserver: mvcc: database space exceeded"};
  if (refusal == Refusal::kTooBig || status == ReplyStatus::kTooBig)
    return EtcdError{Code::kInvalidArgument, "etcdserver: request is too large"};
  if (refusal == Refusal::kBehind) return EtcdErrorFor(history::Status::kCompacted);
  if (refusal == Refusal::kWrongMode || refusal == Refusal::kWrongEpoch ||
      refusal == Refusal::kMalformed)
    return EtcdErrorFor(history::Status::kNoHistory);
  return std::nullopt;
}

bool DecodeHistoryResult(const service::Result& result, history::Result& decoded) {
  const auto* const txn = std::get_if<TxnResult>(&result.body);
  return txn != nullptr && txn->results.size() == 1 &&
         Decode(txn->results.front().value.value_or(""), decoded);
}

}  // namespace

std::unique_ptr<EtcdCall> EtcdCall::Start(ProtocolClient& client, const service::Execute& request,
                                          service::Scope scope, Wording& wording) {
  const history::Steps& steps = *HistoryRequestOf(*request.txn);
  const std::optional<std::string> name = client.node().NameOf(scope.group);
  if (!name || scope.required_mode != Mode::kStrong || !IsPlain(request) || request.uses_watches ||
      !history::IsRequest(steps))
    return nullptr;
  std::optional<etcd::Request> message = etcd::RequestFor(steps, scope.reads_stale, wording);
  if (!message || message->bytes.size() > history::kExtraValueBytes) return nullptr;
  scope.reads_stale = message->is_serializable;
  ProtocolSettings settings;
  settings.etcd_namespace = *name;
  if (wording.OneIn(2)) settings.client_memory_mb = 0;  // a long range is then read twice
  auto call =
      std::make_unique<EtcdCall>(client, request.txn, scope, std::move(settings), message->method);
  call->has_short_deadline_ = history::Writes(steps) && wording.OneIn(3);
  EtcdTransport& transport = call->port_.call;
  transport.is_gateway = wording.OneIn(3);
  transport.is_last_request = true;
  call->port_.Send(std::move(message->bytes));
  const std::optional<rpc::Status>& status = transport.status;
  const bool is_right = status ? status->code == Code::kInvalidArgument &&
                                     call->relay().requests.empty() &&
                                     (message->must_be_refused || message->may_be_refused)
                               : !message->must_be_refused;
  client.Expect(is_right, [&] {
    return absl::StrCat(history::Render(steps), status ? " is refused: " + status->message
                                                       : " is accepted, but etcd refuses it");
  });
  return status ? nullptr : std::move(call);
}

EtcdCall::EtcdCall(ProtocolClient& client, OwnedTxn txn, const service::Scope& scope,
                   ProtocolSettings settings, const std::string& method)
    : client_(client),
      txn_(std::move(txn)),
      scope_(scope),
      port_(client.node(), std::move(settings),
            {.path = "/etcdserverpb." + method, .timeout = kCallTimeout}) {}

bool EtcdCall::Expect(bool holds, const service::Result& result, const char* what) {
  return client_.Expect(holds, [&] {
    const rpc::Status status = port_.call.status.value_or(rpc::Status{Code::kUnknown, "none"});
    return absl::StrCat(history::Render(steps()), " -> ", Render(result), ": ", what,
                        " (gRPC status ", static_cast<int>(status.code), " ", status.message, ")");
  });
}

std::optional<service::Result> EtcdCall::OnResult(service::Result result) {
  history::Result known;
  if (!Expect(IsError(result) || DecodeHistoryResult(result, known), result, "it is malformed"))
    return result;
  if (!first_page_ && known.steps.size() == 1 && !known.steps.front().rest.empty()) {
    first_page_ = result;
    pages_.revision = known.steps.front().revision;
  }
  if (has_short_deadline_ && result.outcome.kind == OutcomeKind::kUnknown) {
    port_.Wait(kCallTimeout * 2);
  } else {
    port_.Deliver(result);
  }
  const bool tells_missing_lease = std::holds_alternative<history::Renew>(steps().front()) ||
                                   std::holds_alternative<history::InspectLease>(steps().front());
  const bool has_response =
      known.status == history::Status::kOk ||
      (known.status == history::Status::kLeaseNotFound && tells_missing_lease);
  if (IsError(result) || !has_response) {
    CheckError(result, known.status);
    // The revision was there when the read began, so its failure says nothing about the namespace then.
    return first_page_ && !IsError(result) ? service::NotApplied(Refusal::kBehind) : result;
  }
  if (!first_page_) return Decoded(std::move(result), known);
  for (history::KeyValue& row : known.steps.at(0).rows) pages_.rows.push_back(std::move(row));
  if (!port_.call.status && relay().requests.size() == 1) return std::nullopt;
  ReachMark("etcd.range_in_pages");
  return Decoded(*first_page_, {.steps = {pages_}});
}

void EtcdCall::CheckError(const service::Result& result, history::Status status) {
  const bool is_unknown = result.outcome.kind == OutcomeKind::kUnknown;
  SOMETIMES(is_unknown, "etcd.unknown");
  SOMETIMES(result.outcome.kind == OutcomeKind::kNotApplied, "etcd.not_applied");
  const rpc::Status told = port_.call.status.value_or(rpc::Status{});
  const std::optional<EtcdError> error =
      IsError(result) ? EtcdErrorFor(result) : EtcdErrorFor(status);
  Expect(error ? told.code == error->code && told.message.starts_with(error->text)
               : !told.ok() && HasCodeFor(result, told.message),
         result, "the call does not end with that error");
  Expect((told.outcome == ErrorOutcome::kUnknown) == is_unknown, result,
         "the call ends with another outcome");
}

service::Result EtcdCall::Decoded(service::Result result, const history::Result& known) {
  const EtcdTransport& call = port_.call;
  if (!Expect(call.status && call.status->ok() && call.responses.size() == 1, result,
              "the call does not end with one response"))
    return result;
  const std::string& response = call.responses.front();
  Expect(!first_page_ || call.is_gateway || call.announced_bytes == response.size(), result,
         "the response has another size than was announced");
  history::Result told = known;
  const auto header = etcd::DecodeResponse(steps(), response, result.clock.now_ms, told);
  Expect(header.has_value(), result, "the response does not fit");
  if (!header) return result;
  auto& txn = std::get<TxnResult>(result.body);
  const quorate::NodeView& view = *client_.node().view;
  Expect(std::cmp_equal(header->revision(), txn.revision.value()) &&
             header->member_id() == view.self().value() &&
             header->cluster_id() == view.cluster_name_digest(),
         result, "the response has a wrong header");
  client_.Expect(first_page_ || told == known, [&] {
    return absl::StrCat(history::Render(steps()), " -> ", history::Render(known),
                        ", but the response says ", history::Render(told));
  });
  ReachMark("etcd.answered");
  SOMETIMES(told.steps.size() > 1, "etcd.transaction");
  SOMETIMES(std::holds_alternative<history::Grant>(steps().front()), "etcd.lease_granted");
  txn.results.front().value = Encode(told);
  return result;
}

}  // namespace quorate::sim
