// quorate.v1.KV: keys, transactions, watches and leases.
#include <algorithm>
#include <type_traits>
#include <utility>

#include "engine/api/request.h"
#include "engine/kv/prefix.h"
#include "net/api/data.h"
#include "net/api/errors.h"
#include "net/api/request_id.h"
#include "net/grpc/native_values.h"
#include "net/grpc/requests.h"

namespace quorate::rpc {

void Fill(const service::Result& result, v1::Header& out) {
  if (const std::optional<Standing>& standing = result.outcome.standing) {
    out.set_mode(ToMessage(standing->mode));
    out.set_epoch(standing->epoch);
  }
  if (const auto* const txn = std::get_if<TxnResult>(&result.body))
    out.set_revision(history::Signed(txn->revision));
  out.set_fallback(result.outcome.by_fallback);
  out.set_token(std::string(service::TokenOf(result.outcome).bytes()));
}

namespace {

constexpr std::uint64_t kMaxTtlMs = std::uint64_t{100} * 365 * 24 * 3600 * 1000;
constexpr const char* kTtlTooLong = "ttl_ms is more than 100 years";
constexpr const char* kLeaseWithTtl = "lease cannot be combined with ttl_ms";

// nullopt: as for `FindGroup`.
std::optional<service::Scope> ScopeOf(Rpc& rpc, v1::Mode required) {
  const std::optional<GroupId> group = FindGroup(rpc);
  if (!group) return std::nullopt;
  if (v1::Mode_IsValid(required)) return service::Scope{*group, ModeOf(required)};
  rpc.Fail(GenericError("require_mode is not a mode"));
  return std::nullopt;
}

Ttl TtlOf(std::uint64_t ttl_ms) {
  return ttl_ms == 0 ? Ttl{} : Ttl{Ttl::Kind::kRelative, static_cast<std::int64_t>(ttl_ms)};
}

// No write has an origin above 65,535.
Version VersionOf(const v1::Version& version) {
  return {version.era(), version.order(),
          static_cast<std::uint16_t>(std::min<std::uint32_t>(version.origin(), 0xffff))};
}

// ---- reads ---------------------------------------------------------------------------------------------

// Returns what is wrong with them, or nullptr.
const char* ApplyOptions(const v1::ReadOptions& options, service::Execute& read) {
  constexpr std::uint32_t kDayMs = 86'400'000;
  constexpr service::Consistency kLevels[] = {
      service::Consistency::kDefault, service::Consistency::kLinearizable,
      service::Consistency::kQuorum, service::Consistency::kLocal};
  if (!v1::ReadOptions::Consistency_IsValid(options.consistency()))
    return "consistency is not a known level";
  read.consistency = kLevels[options.consistency()];
  read.max_lag = Milliseconds(options.max_lag_ms());
  if (options.max_lag_ms() > kDayMs) return "max_lag_ms is more than one day";
  if (options.max_lag_ms() > 0 && options.consistency() == v1::ReadOptions::LINEARIZABLE)
    return "max_lag_ms cannot be combined with a linearizable read, which never lags";
  if (options.revision() < 0) return "revision is negative";
  if (options.revision() > 0 && (options.max_lag_ms() > 0 || !options.at_least().empty()))
    return "revision cannot be combined with max_lag_ms or at_least";
  if (!options.at_least().empty() && !Decode(options.at_least(), read.at_least.emplace()))
    return "at_least is not the token of a response";
  return nullptr;
}

// Calls `reply(result, rows, next)`, with the engine's rows or those of a history.
template <class Request, class Reply>
void RunRead(Rpc& rpc, const Request& request, const TxnOp& op, const history::Read& past,
             Reply reply) {
  const std::optional<service::Scope> scope = ScopeOf(rpc, request.require_mode());
  if (!scope) return;
  service::Execute read{.txn = {op}, .shows_versions = true};
  if (const char* const error = ApplyOptions(request.options(), read))
    return rpc.Fail(GenericError(error));
  if (past.revision == 0) {
    if (const auto error = KeySizeError(rpc.node(), scope->group, *read.txn))
      return rpc.Fail(*error);
    std::optional<std::string> key;
    if (const auto* const get = std::get_if<GetOp>(&op)) key = get->key;
    return AskOrFail(rpc, *scope, std::move(read), [reply, key](service::Result& result) {
      OpResult& found = api::OnlyResult(result);
      if (key && found.value)
        found.rows.push_back(
            {*key, found.version, std::exchange(found.value, {}), found.expiry_ms});
      reply(result, found.rows, found.value);
    });
  }
  if (scope->required_mode == Mode::kEventual)
    return rpc.Fail({ErrorCode::kWrongMode, "revisions need a strong namespace"});
  const history::Step step = past;
  AskHistory(rpc, {&step, 1}, read.consistency == service::Consistency::kLocal,
             [reply](const service::Result& result, history::StepResult& found) {
               std::optional<std::string> next;
               if (found.flag) next = found.rows.back().key + '\0';
               reply(result, found.rows, next);
             });
}

void HandleGet(Rpc& rpc, const v1::GetRequest& request) {
  RunRead(rpc, request, GetOp{request.key()}, {{request.key()}, request.options().revision()},
          [&rpc](const service::Result& result, auto& rows, const auto& /*next*/) {
            v1::GetResponse response;
            Fill(result, *response.mutable_header());
            if (!rows.empty()) Fill(std::move(rows[0]), result.clock, *response.mutable_kv());
            rpc.Reply(response);
          });
}

void HandleRange(Rpc& rpc, const v1::RangeRequest& request) {
  const std::uint64_t max_rows = rpc.node().settings.engine.kv.max_range_rows;
  const std::uint64_t limit =
      request.limit() == 0 ? max_rows : std::min<std::uint64_t>(request.limit(), max_rows);
  history::Read past{{request.start(), request.end()},
                     request.options().revision(),
                     static_cast<std::int64_t>(limit)};
  if (request.end().empty()) past.keys.end = history::kNoUpperBound;
  // Only the empty key is below a zero byte, which would mean no bound here.
  if (request.end() == history::kNoUpperBound)
    past.keys = request.start().empty() ? history::KeyRange{""} : history::KeyRange{"a", "a"};
  RunRead(rpc, request, RangeOp{request.start(), request.end(), limit}, past,
          [&rpc](const service::Result& result, auto& rows, const auto& next) {
            v1::RangeResponse response;
            Fill(result, *response.mutable_header());
            for (auto& row : rows) Fill(std::move(row), result.clock, *response.add_kvs());
            if (next) response.set_next(*next);
            rpc.Reply(response);
          });
}

// ---- writes --------------------------------------------------------------------------------------------

// Returns what is wrong with them, or nullptr.
const char* ApplyOptions(const v1::WriteOptions& options, service::Execute& write) {
  if (!v1::WriteOptions::Durability_IsValid(options.durability()))
    return "durability is not a known level";
  if (options.client().size() > kMaxClientNameBytes ||
      !std::in_range<std::int64_t>(options.sequence()))
    return "client must have at most 128 bytes, and sequence must be below 2^63";
  constexpr Copies kCopies[] = {kOneCopy, kQuorumOfCopies, kAllCopies};
  write.copies = kCopies[options.durability()];
  if (!options.client().empty())
    write.request_id = {SessionNamed(options.client()), SessionSeq(options.sequence() + 1)};
  return nullptr;
}

template <class Request>
void RunWithOptions(Rpc& rpc, const Request& request, service::Execute execute,
                    std::function<void(service::Result&)> then) {
  const std::optional<service::Scope> scope = ScopeOf(rpc, request.require_mode());
  if (!scope) return;
  if (const char* const error = ApplyOptions(request.options(), execute))
    return rpc.Fail(GenericError(error));
  if constexpr (!std::is_same_v<Request, v1::TxnRequest>) {
    if (const auto error = KeySizeError(rpc.node(), scope->group, *execute.txn))
      return rpc.Fail(*error);
  }
  AskOrFail(rpc, *scope, std::move(execute), std::move(then));
}

void HandlePut(Rpc& rpc, const v1::PutRequest& request) {
  const std::int64_t lease = request.lease();
  if (lease != 0) {
    if (request.ttl_ms() != 0) return rpc.Fail(GenericError(kLeaseWithTtl));
    if (request.require_mode() == v1::EVENTUAL)
      return rpc.Fail({ErrorCode::kWrongMode, "leases need a strong namespace"});
  }
  if (request.ttl_ms() > kMaxTtlMs) return rpc.Fail(GenericError(kTtlTooLong));
  std::optional<Version> expected;
  if (request.has_if_version()) expected = VersionOf(request.if_version());
  service::Execute write =
      lease != 0 ? api::PutWithVersion(LeasedPutOp{request.key(), request.value(), lease}, expected)
                 : api::PutWithVersion(
                       PutOp{request.key(), request.value(), TtlOf(request.ttl_ms())}, expected);
  RunWithOptions(rpc, request, std::move(write), [&rpc](service::Result& result) {
    const auto& put = std::get<TxnResult>(result.body);
    v1::PutResponse response;
    Fill(result, *response.mutable_header());
    response.set_written(put.status == ReplyStatus::kOk);
    if (const std::optional<Version> version = api::VersionAfterPut(put))
      Fill(*version, *response.mutable_version());
    rpc.Reply(response);
  });
}

void HandleDelete(Rpc& rpc, const v1::DeleteRequest& request) {
  RunWithOptions(rpc, request, {{DeleteOp{request.key()}}}, [&rpc](service::Result& result) {
    // There is no result if the request ID was that of a write whose condition failed.
    const std::vector<OpResult>& results = std::get<TxnResult>(result.body).results;
    v1::DeleteResponse response;
    Fill(result, *response.mutable_header());
    response.set_deleted(!results.empty() && results.front().status == OpStatus::kOk);
    rpc.Reply(response);
  });
}

// ---- transactions --------------------------------------------------------------------------------------

// A TxnRequest as the service takes it, and what is needed to format its results.
class NativeTxn {
 public:
  explicit NativeTxn(const v1::TxnRequest& request) {
    for (const v1::Compare& compare : request.compares()) Add(compare);
    for (const v1::Operation& operation : request.success())
      execute.txn.Add(Translate(operation, keys[0]));
    for (const v1::Operation& operation : request.failure())
      execute.txn.AddOtherwise(Translate(operation, keys[1]));
    if (request.local()) execute.consistency = service::Consistency::kLocal;
  }

  service::Execute execute;
  const char* error = nullptr;
  bool writes = false;
  // For each operation of each branch: the key of a get.
  std::array<std::vector<std::optional<std::string>>, 2> keys;

 private:
  void Add(const v1::Compare& given) {
    TxnCompare compare{
        .key = given.key(), .version = VersionOf(given.version()), .value = given.value()};
    if (given.has_exists()) {
      compare.test = given.exists() ? TxnCompare::Test::kPresent : TxnCompare::Test::kAbsent;
    } else if (v1::Compare::Relation_IsValid(given.relation()) &&
               (given.has_version() || given.has_value())) {
      constexpr TxnCompare::Relation kRelations[] = {
          TxnCompare::Relation::kEqual, TxnCompare::Relation::kNotEqual,
          TxnCompare::Relation::kLess, TxnCompare::Relation::kGreater};
      compare.test = given.has_version() ? TxnCompare::Test::kVersion : TxnCompare::Test::kValue;
      compare.relation = kRelations[given.relation()];
    } else {
      error = "a compare needs a known relation, and one of exists, version and value";
    }
    execute.txn.AddCompare(compare);
  }

  TxnOp Translate(const v1::Operation& given, std::vector<std::optional<std::string>>& branch) {
    branch.push_back(given.has_get() ? std::optional(given.get().key()) : std::nullopt);
    const bool reads = given.has_get() || given.has_range();
    writes |= !reads;
    execute.shows_versions |= reads;
    return OperationOf(given);
  }

  TxnOp OperationOf(const v1::Operation& given) {
    switch (given.kind_case()) {
      case v1::Operation::kGet:
        return GetOp{given.get().key()};
      case v1::Operation::kRange:
        return RangeOp{given.range().start(), given.range().end(), given.range().limit()};
      case v1::Operation::kPut: {
        const v1::Operation::Put& put = given.put();
        if (put.ttl_ms() > kMaxTtlMs) error = kTtlTooLong;
        if (put.lease() == 0) return PutOp{put.key(), put.value(), TtlOf(put.ttl_ms())};
        if (put.ttl_ms() != 0) error = kLeaseWithTtl;
        return LeasedPutOp{put.key(), put.value(), put.lease()};
      }
      case v1::Operation::kDelete:
        return DeleteOp{given.delete_().key()};
      case v1::Operation::kDeleteRange:
        return DeleteRangeOp{given.delete_range().start(), given.delete_range().end()};
      case v1::Operation::kIncrement:
        return IncrementOp{given.increment().key(), given.increment().by()};
      case v1::Operation::KIND_NOT_SET:
        break;
    }
    error = "an operation is empty";
    return CountOp{};
  }
};

void FillOperation(OpResult& op, const std::optional<std::string>& key_of_get,
                   const TxnClock& clock, v1::OperationResult& out) {
  if (op.status == OpStatus::kNotFound) return out.set_status(v1::OperationResult::NOT_FOUND);
  if (op.status == OpStatus::kNotANumber) return out.set_status(v1::OperationResult::NOT_A_NUMBER);
  if (op.status == OpStatus::kOverflow) return out.set_status(v1::OperationResult::OUT_OF_RANGE);
  if (key_of_get)
    return Fill(ReplyRow{*key_of_get, op.version, std::move(op.value), op.expiry_ms}, clock,
                *out.add_kvs());
  out.set_number(op.number);
  for (ReplyRow& row : op.rows) Fill(std::move(row), clock, *out.add_kvs());
  if (op.value) out.set_next(*op.value);
}

// The first one of each branch.
void AuditRangeDeletes(Rpc& rpc, const v1::TxnRequest& request) {
  if (!GroupOf(rpc)) return;  // the call fails, or is handled again
  for (const auto* const branch : {&request.success(), &request.failure()}) {
    const auto found = std::find_if(branch->begin(), branch->end(),
                                    [](const v1::Operation& op) { return op.has_delete_range(); });
    if (found == branch->end()) continue;
    api::AuditedAction action = api::RangeDeleteAction(
        rpc.name_space(), found->delete_range().start(), found->delete_range().end());
    if (!request.compares().empty() || branch == &request.failure())
      action.detail += api::kIfBranchRuns;
    rpc.Audit(std::move(action));
  }
}

void HandleTxn(Rpc& rpc, const v1::TxnRequest& request) {
  NativeTxn txn(request);
  if (txn.writes && !rpc.Require(Access::kWrite)) return;
  if (txn.error != nullptr) return rpc.Fail(GenericError(txn.error));
  AuditRangeDeletes(rpc, request);
  RunWithOptions(rpc, request, std::move(txn.execute),
                 [&rpc, keys = std::move(txn.keys)](service::Result& result) {
                   auto& done = std::get<TxnResult>(result.body);
                   v1::TxnResponse response;
                   Fill(result, *response.mutable_header());
                   response.set_succeeded(done.status == ReplyStatus::kOk);
                   for (std::size_t i = 0; i < done.results.size(); ++i) {
                     FillOperation(done.results[i], keys[response.succeeded() ? 0 : 1].at(i),
                                   result.clock, *response.add_results());
                   }
                   rpc.Reply(response);
                 });
}

// ---- watches -------------------------------------------------------------------------------------------

// gRPC clients accept 4 MiB by default. The rest is for the response's other fields.
constexpr std::size_t kMaxEventBytes = (std::size_t{4} << 20) - 256;

void FillEvent(const history::Change& change, const TxnClock& clock, v1::Event& out) {
  out.set_type(change.is_delete ? v1::Event::DELETE : v1::Event::PUT);
  Fill(change.row, clock, *out.mutable_kv());
}

// It measures the encoding, so a write that a client can receive whole is not split.
std::size_t CountFittingEvents(const Rpc& rpc, const service::WatchMessage& message) {
  if (message.bytes() <= kMaxEventBytes) return SIZE_MAX;  // a change is larger than its encoding
  const TxnClock clock = rpc.node().view.clock();
  std::size_t count = 0;
  std::size_t bytes = 0;
  for (const history::SharedChange& change : message.changes) {
    v1::WatchResponse alone;
    FillEvent(*change, clock, *alone.add_events());
    bytes += alone.ByteSizeLong();
    if (bytes > kMaxEventBytes) break;
    ++count;
  }
  return std::max<std::size_t>(count, 1);
}

void SendWatchMessage(Rpc& rpc, const service::WatchMessage& message) {
  using enum service::WatchMessage::Kind;
  if (message.kind == kEnded || message.kind == kRefused) {
    if (message.why == service::WatchEnd::kNoNamespace)
      return rpc.Fail({ErrorCode::kNoNamespace, "the namespace was dropped"});
    if (message.why == service::WatchEnd::kRestoring) return rpc.Fail(RestoringError());
    if (message.why == service::WatchEnd::kNoLeader)
      return rpc.Fail(
          {ErrorCode::kClusterDown, "this node has no leader; resume the watch on another node"});
    return rpc.Fail({ErrorCode::kLoading,
                     "this node cannot read its replica; resume the watch on another node"});
  }
  constexpr std::pair<service::WatchMessage::Kind, v1::WatchResponse::Kind> kKinds[] = {
      {kCreated, v1::WatchResponse::CREATED},   {kChanges, v1::WatchResponse::CHANGES},
      {kProgress, v1::WatchResponse::PROGRESS}, {kReset, v1::WatchResponse::RESET},
      {kRows, v1::WatchResponse::ROWS},         {kSynced, v1::WatchResponse::SYNCED}};
  v1::WatchResponse response;
  for (const auto& [own, sent] : kKinds) {
    if (own == message.kind) response.set_kind(sent);
  }
  response.set_resume_token(message.resume_token);
  response.set_mode(ToMessage(message.standing.mode));
  response.set_era(message.standing.era);
  response.set_more(message.is_partial);
  const TxnClock clock = rpc.node().view.clock();
  for (const history::SharedChange& change : message.changes)
    FillEvent(*change, clock, *response.add_events());
  rpc.Reply(response);
}

void HandleWatch(Rpc& rpc, const v1::WatchRequest& request) {
  const std::optional<GroupId> group = FindGroup(rpc);
  if (!group) return;
  std::string end = EndOfPrefix(request.prefix());
  if (end.empty()) end = history::kNoUpperBound;
  rpc.OpenWatch(
      *group, true, [&rpc](const auto& message) { SendWatchMessage(rpc, message); },
      [&rpc](const auto& message) { return CountFittingEvents(rpc, message); });
  rpc.SubmitWatch(service::AddWatch{
      .key = request.prefix(),
      .end = std::move(end),
      .from_revision = request.revision(),
      .reports_progress = true,
      .resets = true,
      // An empty token comes from a response in the middle of a reset.
      .starts_with_rows =
          request.with_rows() || (request.has_resume_token() && request.resume_token().empty()),
      .resume_token = request.resume_token()});
}

// ---- compaction and leases -----------------------------------------------------------------------------

template <class Response>
void AskOneStep(Rpc& rpc, const history::Step& step,
                std::function<void(const history::StepResult&, Response&)> fill) {
  AskHistory(rpc, {&step, 1}, false,
             [&rpc, fill = std::move(fill)](const service::Result& result, const auto& done) {
               Response response;
               Fill(result, *response.mutable_header());
               fill(done, response);
               rpc.Reply(response);
             });
}

void HandleCompact(Rpc& rpc, const v1::CompactRequest& request) {
  if (GroupOf(rpc)) rpc.Audit(api::CompactAction(rpc.name_space(), request.revision()));
  AskOneStep<v1::CompactResponse>(rpc, history::Compact{request.revision()},
                                  [](const auto& /*done*/, auto& /*response*/) {});
}

void HandleGrantLease(Rpc& rpc, const v1::GrantLeaseRequest& request) {
  if (request.ttl_ms() < 100 || request.ttl_ms() > kMaxTtlMs)
    return rpc.Fail(GenericError("ttl_ms must be from 100 ms to 100 years"));
  AskOneStep<v1::Lease>(rpc, history::Grant{request.id(), request.ttl_ms()},
                        [](const auto& done, v1::Lease& lease) {
                          lease.set_id(done.number);
                          lease.set_ttl_ms(done.ttl_ms);
                        });
}

void HandleRenewLease(Rpc& rpc, const v1::LeaseRequest& request) {
  AskOneStep<v1::Lease>(rpc, history::Renew{request.id()},
                        [id = request.id()](const auto& done, v1::Lease& lease) {
                          lease.set_id(id);
                          lease.set_ttl_ms(done.ttl_ms);
                        });
}

void HandleRevokeLease(Rpc& rpc, const v1::LeaseRequest& request) {
  AskOneStep<v1::RevokeLeaseResponse>(
      rpc, history::Revoke{request.id()},
      [](const auto& done, auto& response) { response.set_deleted_keys(done.number); });
}

}  // namespace

std::vector<Method> NativeKvMethods() {
  return {MethodOf<HandleGet>("quorate.v1.KV.Get", Access::kRead),
          MethodOf<HandleRange>("quorate.v1.KV.Range", Access::kRead),
          MethodOf<HandleWatch>("quorate.v1.KV.Watch", Access::kRead),
          MethodOf<HandlePut>("quorate.v1.KV.Put", Access::kWrite),
          MethodOf<HandleDelete>("quorate.v1.KV.Delete", Access::kWrite),
          MethodOf<HandleTxn>("quorate.v1.KV.Txn", Access::kRead),
          MethodOf<HandleCompact>("quorate.v1.KV.Compact", Access::kWrite),
          MethodOf<HandleGrantLease>("quorate.v1.KV.GrantLease", Access::kWrite),
          MethodOf<HandleRenewLease>("quorate.v1.KV.RenewLease", Access::kWrite),
          MethodOf<HandleRevokeLease>("quorate.v1.KV.RevokeLease", Access::kWrite)};
}

}  // namespace quorate::rpc
