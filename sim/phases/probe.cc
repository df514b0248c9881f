#include "sim/phases/probe.h"

#include <algorithm>
#include <array>
#include <limits>
#include <utility>

#include "absl/strings/str_cat.h"
#include "engine/kv/envelope.h"
#include "sim/client/operation.h"
#include "sim/machine/adapter.h"

namespace quorate::sim {
namespace {

constexpr std::uint32_t kFirstProbeClient = 10'000;
constexpr std::int64_t kProbeTtlMs = 3'600'000;

constexpr std::array kProbeNames = {"read",
                                    "write",
                                    "stale read",
                                    "range",
                                    "watch",
                                    "write with a TTL",
                                    "delete",
                                    "wait for a majority",
                                    "inspection",
                                    "read of the catalogue",
                                    "write with a request ID",
                                    "conditional write",
                                    "procedure",
                                    "read with a maximum lag",
                                    "grant of a lease",
                                    "write with a lease",
                                    "renewal of a lease",
                                    "revocation of a lease",
                                    "change of a TTL",
                                    "list of conflicts",
                                    "quorum read",
                                    "quorum write",
                                    "write to all members",
                                    "switch to strong",
                                    "switch to eventual"};
static_assert(kProbeNames.size() == static_cast<std::size_t>(Probe::Kind::kSwitchToEventual) + 1);

std::string ProbeKeyOf(const Machine& machine) { return absl::StrCat("~", machine.id().value()); }

// Besides the node's own.
std::int64_t CopiesForMajority(const Machine& machine, GroupId group) {
  const Raft* const raft = machine.running() ? machine.replica()->group(group) : nullptr;
  return raft == nullptr ? std::numeric_limits<std::int64_t>::max()
                         : std::ssize(raft->configuration().incoming) / 2;
}

}  // namespace

Probe::Probe(Machine& machine, GroupId group, std::deque<Kind> kinds, std::uint32_t number)
    : machine_(machine),
      group_(group),
      kinds_(std::move(kinds)),
      reader_{kFirstProbeClient + number},
      socket_(
          std::make_shared<Socket>(Socket{&reader_, Socket::kFirstProbeId + number, machine.id()})),
      copies_to_await_(CopiesForMajority(machine, group)) {}

std::optional<std::string> Probe::Poll() {
  for (const service::Result& result : std::exchange(socket_->probe_results, {})) {
    is_waiting_ = false;
    if (IsServed(result)) {
      kinds_.pop_front();
      last_failure_.clear();
    } else {
      last_failure_ = result.is_done() ? "incomplete" : ReasonOf(result);
    }
  }
  if (kinds_.empty()) return std::nullopt;
  if (machine_.serving() && !std::exchange(is_waiting_, true)) {
    std::vector items = {NextRequest()};
    if (kinds_.front() == Kind::kWatch && reader_.watches.empty())
      items.push_back(
          {group_,
           ScriptedWatch{.key = ProbeKeyOf(machine_), .resets = true, .starts_with_rows = true}});
    machine_.adapter().Receive({socket_, socket_->calls_sent++, std::move(items)});
    machine_.ScheduleService();
  }
  return absl::StrCat(NodeName(machine_.id()), " serves no ",
                      kProbeNames.at(static_cast<std::size_t>(kinds_.front())), " in group ",
                      group_.value(), ": ", last_failure_.empty() ? "no reply" : last_failure_);
}

ClientRequestItem Probe::NextRequest() {
  using Form = ConnectionRequest::Kind;
  const std::string key = ProbeKeyOf(machine_);
  const std::string value = absl::StrCat("c", reader_.client, ".", socket_->calls_sent);
  const std::string get = EncodedTxn({GetOp{key}});
  const std::string put = EncodedTxn({PutOp{key, value}});
  const auto data = [this](ConnectionRequest request) {
    return ClientRequestItem{group_, DataRequest{std::move(request)}};
  };
  const auto strong = [&](const TxnOp& op) {
    return data({.txn = EncodedTxn({op}), .required_mode = Mode::kStrong});
  };
  const std::int64_t lease = reader_.client;
  switch (kinds_.front()) {
    case Kind::kRead:
    case Kind::kWatch:
      return data({.txn = get});
    case Kind::kWrite:
      return data({.txn = put});
    case Kind::kStaleRead:
      return data({.txn = get, .reads_stale = true});
    case Kind::kRange:
      return data({.kind = Form::kRead, .txn = EncodedTxn({RangeOp{key, "", 1}})});
    case Kind::kWriteWithTtl:
      return data({.txn = EncodedTxn({PutOp{key, value, {Ttl::Kind::kRelative, kProbeTtlMs}}})});
    case Kind::kDelete:
      return data({.txn = EncodedTxn({DeleteOp{key}})});
    case Kind::kWaitForMajority:
      return data({.kind = Form::kWait, .count = copies_to_await_, .span_ns = Seconds(1).ns});
    case Kind::kInspection:
      return {group_, service::InspectNamespace{group_}};
    case Kind::kCatalogueRead:
      return {kSystemGroup, service::AwaitCatalogue{}};
    case Kind::kWriteWithId: {
      const std::uint64_t session = std::uint64_t{reader_.client} << 32 | socket_->calls_sent;
      return {
          group_,
          DataRequest{.request = {.kind = Form::kWrite, .txn = put, .count = 1},
                      .id = {{SessionId(kFirstNamedSession.value() + session), SessionSeq(1)}}}};
    }
    case Kind::kConditionalWrite:
      return data(
          {.txn = EncodeTxn({{{key, TxnCompare::Test::kPresent}}, {PutOp{key, value}}, {}})});
    case Kind::kProcedure:
      return data({.kind = Form::kProcedure, .txn = EncodedTxn({GetOp{key}, PutOp{key, value}})});
    case Kind::kBoundedRead:
      return data({.kind = Form::kRead, .txn = get, .span_ns = Milliseconds(1).ns});
    case Kind::kGrantLease:
      return strong(HistoryOpOf(history::Grant{lease, kProbeTtlMs}));
    case Kind::kLeasedWrite:
      return strong(HistoryOpOf(history::Write{.key = key, .value = value, .lease = lease}));
    case Kind::kRenewLease:
      return strong(HistoryOpOf(history::Renew{lease}));
    case Kind::kRevokeLease:
      return strong(HistoryOpOf(history::Revoke{lease}));
    case Kind::kRefresh:
      return data({.txn = EncodedTxn({ExpireOp{key, {Ttl::Kind::kRelative, kProbeTtlMs}}})});
    case Kind::kConflicts:
      return {group_, service::ListConflicts{group_, {}}};
    case Kind::kQuorumRead:
      return data({.kind = Form::kRead, .txn = get, .level = ConnectionRequest::Level::kQuorum});
    case Kind::kQuorumWrite:
      return data({.kind = Form::kWrite, .txn = put, .count = kQuorumOfCopies.value()});
    case Kind::kWriteToAll:
      return data({.kind = Form::kWrite, .txn = put, .count = kAllCopies.value()});
    case Kind::kSwitchToStrong:
      return {group_, service::SwitchNamespace{group_, Mode::kStrong, std::nullopt}};
    case Kind::kSwitchToEventual:
      return {group_, service::SwitchNamespace{group_, Mode::kEventual, std::nullopt}};
  }
  UNREACHABLE("closed list");
}

bool Probe::IsServed(const service::Result& result) const {
  if (result.is_done()) {
    if (const auto* const replicas = std::get_if<service::Replicas>(&result.body))
      return std::cmp_greater_equal(
          replicas->count,  // the voters may have become fewer
          std::min(copies_to_await_, CopiesForMajority(machine_, group_)));
    if (const auto* const conflicts = std::get_if<ConflictReport>(&result.body))
      return conflicts->missing.empty();
    const auto* const reply = std::get_if<SwitchReply>(&result.body);
    return reply == nullptr ||
           (reply->now.mode == Mode::kStrong) == (kinds_.front() == Kind::kSwitchToStrong);
  }
  // Healing changes no limit or wall clock.
  const Refusal refusal = result.outcome.refusal;
  return refusal == Refusal::kOverQuota || refusal == Refusal::kTooBig ||
         refusal == Refusal::kClockSkewed;
}

}  // namespace quorate::sim
