// etcd's KV service.
#include <algorithm>
#include <utility>

#include "net/etcd/checks.h"
#include "net/etcd/range.h"
#include "net/grpc/requests.h"

namespace quorate::rpc {
namespace etcd {
namespace {

history::Write StepOf(const pb::PutRequest& request) {
  return {request.key(),     request.value(),        request.lease(),
          request.prev_kv(), request.ignore_value(), request.ignore_lease()};
}

history::Erase StepOf(const pb::DeleteRangeRequest& request) {
  return {{request.key(), request.range_end()}, request.prev_kv()};
}

history::Compare StepOf(const pb::Compare& compare) {
  constexpr TxnCompare::Relation kRelations[] = {
      TxnCompare::Relation::kEqual, TxnCompare::Relation::kGreater, TxnCompare::Relation::kLess,
      TxnCompare::Relation::kNotEqual};
  const std::pair<history::Attribute, std::int64_t> targets[] = {
      {history::Attribute::kWrites, compare.version()},
      {history::Attribute::kCreated, compare.create_revision()},
      {history::Attribute::kModified, compare.mod_revision()},
      {history::Attribute::kValue, 0},
      {history::Attribute::kLease, compare.lease()}};
  const auto [attribute, number] = targets[compare.target()];
  return {{compare.key(), compare.range_end()},
          attribute,
          kRelations[compare.result()],
          number,
          compare.value()};
}

void FillResponse(history::StepResult& step, pb::RangeResponse& out) { FillRange(step, out); }

void FillResponse(history::StepResult& step, pb::PutResponse& out) {
  if (!step.rows.empty()) FillRow(std::move(step.rows[0]), *out.mutable_prev_kv());
}

void FillResponse(history::StepResult& step, pb::DeleteRangeResponse& out) {
  for (history::KeyValue& row : step.rows) FillRow(std::move(row), *out.add_prev_kvs());
  out.set_deleted(step.number);
}

// A transaction as steps, and its outline, which is all that formatting its results needs.
class FlatTxn {
 public:
  struct Node {
    pb::RequestOp::RequestCase kind = pb::RequestOp::kRequestTxn;
    std::size_t then_size = 0;  // in nodes
    std::size_t else_size = 0;
  };
  using Outline = absl::InlinedVector<Node, 4>;

  explicit FlatTxn(const pb::TxnRequest& txn) { Add(txn); }

  history::Steps steps;
  Outline outline;
  bool is_serializable = true;

 private:
  void Add(const pb::TxnRequest& txn) {
    const std::size_t step = steps.size();
    const std::size_t node = outline.size();
    steps.emplace_back();
    outline.emplace_back();
    for (const pb::Compare& compare : txn.compare()) steps.emplace_back(StepOf(compare));
    const std::size_t then_begin = steps.size();
    for (const pb::RequestOp& op : txn.success()) Add(op);
    const std::size_t else_begin = steps.size();
    outline[node].then_size = outline.size() - node - 1;
    for (const pb::RequestOp& op : txn.failure()) Add(op);
    outline[node].else_size = outline.size() - node - 1 - outline[node].then_size;
    steps[step] =
        history::If{then_begin - step - 1, else_begin - then_begin, steps.size() - else_begin};
    // Compares alone are linearizable.
    is_serializable &= else_begin != then_begin || steps.size() != else_begin;
  }

  void Add(const pb::RequestOp& op) {
    is_serializable &= op.request_range().serializable();
    if (op.has_request_txn()) return Add(op.request_txn());
    outline.push_back({op.request_case()});
    if (op.has_request_range()) steps.emplace_back(ReadOf(op.request_range()));
    if (op.has_request_put()) steps.emplace_back(StepOf(op.request_put()));
    if (op.has_request_delete_range()) steps.emplace_back(StepOf(op.request_delete_range()));
  }
};

// `outline` begins with the transaction. It removes the results that it uses from the front of `results`.
void FillTxn(std::span<const FlatTxn::Node> outline, std::span<history::StepResult>& results,
             pb::TxnResponse& out) {
  const auto take = [&results]() -> history::StepResult& {
    return std::exchange(results, results.subspan(1)).front();
  };
  const auto fill = [&take](auto& response) {
    history::StepResult& step = take();
    response.mutable_header()->set_revision(step.revision);
    FillResponse(step, response);
  };
  const FlatTxn::Node& txn = outline.front();
  out.mutable_header();
  out.set_succeeded(take().flag);
  std::span<const FlatTxn::Node> branch = out.succeeded()
                                              ? outline.subspan(1, txn.then_size)
                                              : outline.subspan(1 + txn.then_size, txn.else_size);
  for (; !branch.empty(); branch = branch.subspan(1 + branch[0].then_size + branch[0].else_size)) {
    pb::ResponseOp& op = *out.add_responses();
    const pb::RequestOp::RequestCase kind = branch[0].kind;
    if (kind == pb::RequestOp::kRequestRange) fill(*op.mutable_response_range());
    if (kind == pb::RequestOp::kRequestPut) fill(*op.mutable_response_put());
    if (kind == pb::RequestOp::kRequestDeleteRange) fill(*op.mutable_response_delete_range());
    if (kind == pb::RequestOp::kRequestTxn) FillTxn(branch, results, *op.mutable_response_txn());
  }
}

// false: it has failed the call.
bool IsValid(Rpc& rpc, Status status) {
  if (!status.ok()) rpc.Finish(std::move(status));
  return !rpc.is_finished();
}

bool MayWrite(Rpc& rpc, const Message& request) {
  const std::size_t limit =
      rpc.node().settings.engine.kv.max_value_bytes + history::kExtraValueBytes;
  if (rpc.Require(Access::kWrite) && request.ByteSizeLong() > limit) rpc.Finish(TooLarge());
  return !rpc.is_finished();
}

template <class Response>
void AskLoneStep(Rpc& rpc, const history::Step& step) {
  AskAndReply<Response>(rpc, {&step, 1}, false, [](history::Result& result, Response& out) {
    FillResponse(result.steps.at(0), out);
  });
}

void ServeRange(Rpc& rpc, const pb::RangeRequest& request) {
  if (IsValid(rpc, Check(request))) AnswerRange(rpc, request);
}

void ServePut(Rpc& rpc, const pb::PutRequest& request) {
  if (IsValid(rpc, Check(request)) && MayWrite(rpc, request))
    AskLoneStep<pb::PutResponse>(rpc, StepOf(request));
}

void ServeDeleteRange(Rpc& rpc, const pb::DeleteRangeRequest& request) {
  if (!IsValid(rpc, Check(request)) || !MayWrite(rpc, request)) return;
  if (!request.range_end().empty() && GroupOf(rpc))
    rpc.Audit(api::RangeDeleteAction(rpc.name_space(), request.key(), request.range_end()));
  AskLoneStep<pb::DeleteRangeResponse>(rpc, StepOf(request));
}

void AuditFirstRangeDelete(Rpc& rpc, const history::Steps& steps) {
  for (const history::Step& step : steps) {
    const auto* const erase = std::get_if<history::Erase>(&step);
    if (erase == nullptr || erase->keys.end.empty() || !GroupOf(rpc)) continue;
    const auto& [start, end] = erase->keys;
    api::AuditedAction action = api::RangeDeleteAction(rpc.name_space(), start, end);
    action.detail += api::kIfBranchRuns;
    return rpc.Audit(std::move(action));
  }
}

void ServeTxn(Rpc& rpc, const pb::TxnRequest& request) {
  if (!IsValid(rpc, Check(request, rpc.node().settings))) return;
  FlatTxn txn(request);
  if (history::Writes(txn.steps) && !MayWrite(rpc, request)) return;
  AuditFirstRangeDelete(rpc, txn.steps);
  AskAndReply<pb::TxnResponse>(
      rpc, txn.steps, txn.is_serializable,
      [outline = std::move(txn.outline)](history::Result& result, pb::TxnResponse& out) {
        std::span<history::StepResult> results = result.steps;
        FillTxn(outline, results, out);
      });
}

void ServeCompact(Rpc& rpc, const pb::CompactionRequest& request) {
  if (GroupOf(rpc)) rpc.Audit(api::CompactAction(rpc.name_space(), request.revision()));
  const history::Step step = history::Compact{request.revision()};
  AskAndReply<pb::CompactionResponse>(rpc, {&step, 1}, false,
                                      [](auto& /*result*/, auto& /*out*/) {});
}

}  // namespace
}  // namespace etcd

std::vector<Method> EtcdKvMethods() {
  Method range = MethodOf<etcd::ServeRange>("etcdserverpb.KV.Range", Access::kRead);
  Method put = MethodOf<etcd::ServePut>("etcdserverpb.KV.Put", Access::kWrite);
  range.reuses_requests = put.reuses_requests = true;
  return {range, put,
          MethodOf<etcd::ServeDeleteRange>("etcdserverpb.KV.DeleteRange", Access::kWrite),
          MethodOf<etcd::ServeTxn>("etcdserverpb.KV.Txn", Access::kRead),
          MethodOf<etcd::ServeCompact>("etcdserverpb.KV.Compact", Access::kWrite)};
}

}  // namespace quorate::rpc
