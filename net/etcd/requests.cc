#include "net/etcd/requests.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "net/api/errors.h"

namespace quorate::rpc::etcd {
namespace {

// etcd has no such limits, so no client expects a particular text.
Status OverLimit(const Rpc& rpc) {
  const KvLimits& kv = rpc.node().settings.engine.kv;
  Status status = TooLarge();
  absl::StrAppend(&status.message, ": the ranges of a request may hold ",
                  kv.max_txn_operations * history::kRangeKeysFactor, " keys if it writes, ",
                  kv.max_txn_operations, " in the compares of one that only reads, and ",
                  kTxnReadFactor * kv.max_txn_bytes >> 20, " MiB of values; a write may return ",
                  kTxnReplyFactor * kv.max_txn_bytes >> 20, " MiB; use smaller ranges");
  return status;
}

Status ResponseTooLarge() {
  const std::size_t limit_mb = service::Limits().max_long_read_bytes >> 20;
  Status status = TooLarge();
  absl::StrAppend(&status.message, ": a sorted range may return ", limit_mb,
                  " MiB and a transaction ", limit_mb / 2,
                  " MiB; use a limit, or a range in key order");
  return status;
}

// It stops at the first dropped namespace, so it costs no more than a search by name.
bool FollowsDroppedNamespace(const NodeView& view, GroupId group) {
  for (GroupId earlier(1); earlier < group; earlier = Next(earlier)) {
    if (view.IsDropped(earlier)) return true;
  }
  return false;
}

// Patroni refuses a node whose term is below one that it has seen with the same cluster ID. Raft's term falls in two cases, and
// each adds to the reported term:
// 1. The namespace is dropped and created again. The new one has a higher ID, and follows a dropped one.
// 2. An older copy is restored. The history then restarts at a revision that rises with the time.
// From version 8 on, the random part of a term is left out, because a later restore may draw a lower one.
std::uint64_t ReportedTerm(const NodeView& view, GroupId group, Term term) {
  constexpr std::uint64_t kRevisionsPerTerm = 1000;  // so a restart adds 100 terms for each second
  constexpr std::uint64_t kTermsPerNamespace = 10'000'000'000'000;  // more than any restart adds
  constexpr std::uint64_t kEarlierTerms = std::uint64_t{1} << 32;   // more than version 7 reached
  std::uint64_t reported = term.value();
  if (view.cluster_version() >= kClusterVersion8) reported = reported / kTermStride + kEarlierTerms;
  if (FollowsDroppedNamespace(view, group)) reported += group.value() * kTermsPerNamespace;
  if (const std::optional<StateSummary> state = view.StateOf(group); state && state->stored_history)
    reported += static_cast<std::uint64_t>(state->stored_history->base) / kRevisionsPerTerm;
  return reported;
}

}  // namespace

Status StatusOfFailure(const Rpc& rpc, const service::Result& result, bool writes) {
  const Outcome& outcome = result.outcome;
  if (outcome.kind == OutcomeKind::kUnknown) return TimedOut(ErrorOutcome::kUnknown);
  if (outcome.refusal == Refusal::kTimeout) return TimedOut(ErrorOutcome::kNotApplied);
  if (const auto* const txn = std::get_if<TxnResult>(&result.body))
    return txn->status == ReplyStatus::kOverQuota ? NoSpace() : OverLimit(rpc);
  const Refusal refusal = outcome.refusal;
  if (refusal == Refusal::kNoLeader) return NoLeader();
  if (refusal == Refusal::kBusy) return TooManyRequests();
  if (refusal == Refusal::kNoSpace) return NoSpace();
  // The service has lost the revision of a long read between two pages.
  if (refusal == Refusal::kBehind) return StatusOf(rpc, history::Status::kCompacted);
  if (refusal == Refusal::kTooBig) return writes ? TooLarge() : ResponseTooLarge();
  if (refusal == Refusal::kWrongMode || refusal == Refusal::kWrongEpoch) return NoHistory(rpc);
  return ToStatus(
      ResultError(rpc.node(), result).value_or(RefusalError(rpc.node(), result.group, refusal)));
}

std::optional<Status> EndOfCall(const Rpc& rpc, const service::WatchMessage& message) {
  using service::WatchEnd;
  if (message.why == WatchEnd::kNoHistory) return NoHistory(rpc);
  if (message.kind != service::WatchMessage::Kind::kEnded || message.watch != service::kWholeStream)
    return std::nullopt;
  if (message.why == WatchEnd::kNoLeader) return NoLeader();
  if (message.why == WatchEnd::kRestoring) return ToStatus(RestoringError());
  if (message.why != WatchEnd::kUnavailable) return NoHistory(rpc);
  return ToStatus({ErrorCode::kLoading, "this node cannot read its replica; try another node"});
}

Status NoHistory(const Rpc& rpc) {
  return ToStatus(
      {ErrorCode::kNoHistory,
       absl::StrCat("the etcd API needs a strong namespace with a history, and \"",
                    rpc.name_space(), "\" is not one; see NS.CREATE, NS.MODE and NS.HISTORY")});
}

std::optional<GroupId> FindBoundGroup(Rpc& rpc) {
  const std::optional<GroupId> group = GroupOf(rpc);
  if (group) return group;
  const auto loading = CatalogueLoadingError(rpc.node());
  if (!loading && rpc.AwaitCatalogue()) return std::nullopt;
  rpc.Finish(loading ? ToStatus(*loading) : NoHistory(rpc));
  return std::nullopt;
}

Status StatusOf(const Rpc& rpc, history::Status status) {
  switch (status) {
    case history::Status::kOk:
      return {};
    case history::Status::kMalformed:
      return ServerError(Code::kInvalidArgument, "too many operations in txn request");
    case history::Status::kNoHistory:
    case history::Status::kLateWrites:
      return NoHistory(rpc);
    case history::Status::kCompacted:
      return ServerError(Code::kOutOfRange, "mvcc: required revision has been compacted");
    case history::Status::kFutureRevision:
      return ServerError(Code::kOutOfRange, "mvcc: required revision is a future revision");
    case history::Status::kKeyNotFound:
      return ServerError(Code::kInvalidArgument, "key not found");
    case history::Status::kLeaseNotFound:
      return ServerError(Code::kNotFound, "requested lease not found");
    case history::Status::kLeaseExists:
      return ServerError(Code::kFailedPrecondition, "lease already exists");
    case history::Status::kLeaseFull:
      return ToStatus(
          {ErrorCode::kOverQuota, "the lease has too many keys or bytes; use another lease"});
    case history::Status::kTooManyLeases:
      return ToStatus({ErrorCode::kOverQuota, "the namespace has too many leases; revoke some"});
  }
  UNREACHABLE("a status was checked when it was decoded");
}

std::optional<history::Result> TakeDecided(Rpc& rpc, service::Result& result, bool writes) {
  std::optional<history::Result> decided = TakeHistoryResult(result);
  if (!decided) rpc.Finish(StatusOfFailure(rpc, result, writes));
  return decided;
}

void Ask(Rpc& rpc, std::span<const history::Step> steps, bool is_serializable, OnDecided then,
         bool returns_page) {
  if (const std::optional<GroupId> group = FindBoundGroup(rpc))
    AskGroup(rpc, {*group, Mode::kStrong, is_serializable}, steps, std::move(then), returns_page);
}

void AskGroup(Rpc& rpc, const service::Scope& scope, std::span<const history::Step> steps,
              OnDecided then, bool returns_page) {
  rpc.Ask(scope, service::Execute{.txn = OwnedTxn::OfHistory(steps), .returns_page = returns_page},
          [&rpc, writes = history::Writes(steps), then = std::move(then)](service::Result& result) {
            if (std::optional<history::Result> decided = TakeDecided(rpc, result, writes))
              then(*decided, result);
          });
}

// This node has the revision, so the read need not be linearizable. The service completes a count by itself.
void ReadNextPage(Rpc& rpc, GroupId group, history::PagedRead& pages, std::function<void()> then) {
  const history::Step step = pages.Next();
  const auto add = [&rpc, &pages, then = std::move(then)](history::Result& page,
                                                          const service::Result& /*whole*/) {
    if (page.status != history::Status::kOk) return rpc.Finish(StatusOf(rpc, page.status));
    pages.Add(std::move(page.steps.at(0)));
    then();
  };
  AskGroup(rpc, {group, Mode::kStrong, true}, {&step, 1}, add,
           !std::get<history::Read>(step).count_only);
}

void FillHeader(const Rpc& rpc, std::int64_t revision, pb::ResponseHeader& out) {
  const NodeView& view = rpc.node().view;
  out.set_cluster_id(view.cluster_name_digest());
  out.set_member_id(view.self().value());
  out.set_revision(revision);
  const std::optional<GroupId> group = GroupOf(rpc);
  if (const auto raft = group ? view.StatusOf(*group) : std::nullopt)
    out.set_raft_term(ReportedTerm(view, *group, raft->term));
}

void FillLocalHeader(const Rpc& rpc, pb::ResponseHeader& out) {
  const std::optional<GroupId> group = GroupOf(rpc);
  const std::optional<StateSummary> state = group ? rpc.node().view.StateOf(*group) : std::nullopt;
  FillHeader(rpc, state ? history::Signed(state->revision) : 0, out);
}

void FillRow(history::KeyValue row, mvccpb::KeyValue& out) {
  out.set_key(std::move(row.key));
  if (!row.value.empty()) out.set_value(std::move(row.value));
  out.set_create_revision(row.created);
  out.set_mod_revision(row.modified);
  out.set_version(row.writes);
  out.set_lease(row.lease);
}

}  // namespace quorate::rpc::etcd
