#include "sim/client/pipeline_generator.h"

#include <algorithm>
#include <array>
#include <utility>

#include "engine/eventual/options.h"
#include "sim/history/reference_fields.h"
#include "sim/history/reference_txn.h"
#include "sim/protocols/protocol_client.h"

namespace quorate::sim {
namespace {

// Half of the turns fall on multiples of this, so that connections share iterations. No scheduled time is a multiple.
constexpr std::int64_t kSharedTickNs = 20'000'003;
constexpr std::int64_t kNsInAMillisecond = 1'000'000;

// What MULTI can queue.
constexpr std::array kQueuedCommands = {ConnectionOp::kSet,         ConnectionOp::kSetIf,
                                        ConnectionOp::kGetAndWrite, ConnectionOp::kExpire,
                                        ConnectionOp::kIncrement,   ConnectionOp::kAppend,
                                        ConnectionOp::kSetMany,     ConnectionOp::kDelete,
                                        ConnectionOp::kGet,         ConnectionOp::kCount};

}  // namespace

PipelineGenerator::PipelineGenerator(const RunConfig& config, ChoiceSeed seed, std::int64_t nth,
                                     std::uint32_t client)
    : config_(config),
      own_(config.workload.connections),
      client_(client),
      keys_(config, seed),
      has_fields_(own_.shares[static_cast<std::size_t>(ConnectionOp::kFields)] > 0),
      checks_types_(has_fields_ || UsesRedis(config, client)),
      gap_(seed, "connection.gap", static_cast<std::uint64_t>(nth)),
      step_(seed, "connection.step", static_cast<std::uint64_t>(nth)),
      kind_(seed, "connection.kind", static_cast<std::uint64_t>(nth)),
      detail_(seed, "connection.detail", static_cast<std::uint64_t>(nth)),
      history_(config, seed, nth, client) {}

std::int64_t PipelineGenerator::NextTurnAfter(std::int64_t now_ns) {
  const std::int64_t at = now_ns + std::max<std::int64_t>(gap_.From(own_.gap_ns), 1);
  return gap_.Below(2) == 0 ? at : (at / kSharedTickNs + 1) * kSharedTickNs;
}

void PipelineGenerator::OnDisconnected() {
  node_ = NodeId(static_cast<std::uint32_t>(step_.Between(1, config_.cluster.nodes)));
  is_watching_ = false;
  ChangeScope();
}

void PipelineGenerator::ChangeScope() {
  name_space_ = static_cast<std::size_t>(step_.Below(config_.namespaces.size()));
  reads_stale_ = step_.Chance(own_.stale_parts);
  const Mode mode = step_.Below(2) == 0 ? Mode::kStrong : Mode::kEventual;
  required_mode_ = step_.Chance(own_.pinned_parts) ? std::optional(mode) : std::nullopt;
}

std::vector<ScriptedOperation> PipelineGenerator::Turn(
    bool is_serving, WallTime date,
    absl::FunctionRef<const HistoryState&(std::size_t name_space)> history_of) {
  date_ = date;
  std::vector<ScriptedOperation> steps;
  const auto add = [&](auto what) {
    ScriptedOperation& step = steps.emplace_back();
    step.node = node_;
    step.name_space = name_space_;
    step.what = std::move(what);
  };
  if (step_.Chance(own_.close_parts) && !is_serving) {
    add(ScriptedClose{});
    OnDisconnected();
  }
  if (step_.Chance(own_.slow_parts) && !is_serving) {
    const std::int64_t for_ns = step_.From(own_.slow_for_ns);
    add(ScriptedSlowReading{for_ns, step_.Below(2) == 0 ? 0 : for_ns / 4});
  }
  const std::int64_t length = step_.From(own_.pipeline);
  for (std::int64_t i = 0; i < length; ++i) {
    if (step_.Below(i == 0 ? 4 : 16) == 0 && !is_watching_) ChangeScope();
    const auto op = static_cast<ConnectionOp>(
        PickWeighted({own_.shares.begin(), own_.shares.end()}, kind_.Bits()));
    if (op == ConnectionOp::kWatchStream) {
      add(history_.Command(history_of(name_space_)));
      continue;
    }
    const bool is_history = op >= ConnectionOp::kConfigureHistory && op < ConnectionOp::kProcedure;
    ConnectionRequest request =
        is_history ? ConnectionRequest{.txn = history_.Request(op, history_of(name_space_))}
                   : NextRequest(op);
    if (request.is_procedure() && own_.slow_procedure_parts > 0 &&
        detail_.Chance(own_.slow_procedure_parts))
      request.span_ns = detail_.From(own_.procedure_time_ns);
    request.reads_stale = reads_stale_;
    request.required_mode = is_history ? Mode::kStrong : required_mode_;
    const std::optional<std::string> to_expire = std::exchange(to_expire_, std::nullopt);
    add(request);
    if (!to_expire) continue;
    add(ConnectionRequest{.txn = EncodedTxn({ExpireOp{*to_expire, ExpiringTtl()}}),
                          .reads_stale = reads_stale_,
                          .required_mode = required_mode_});
  }
  return steps;
}

ConnectionRequest PipelineGenerator::NextRequest(ConnectionOp op) {
  using enum ConnectionRequest::Kind;
  texts_.clear();
  if (op == ConnectionOp::kProcedure) return ProcedureRequest();
  if (is_watching_ && OneIn(3)) {
    is_watching_ = false;
    if (OneIn(8)) return {.kind = kUnwatch};
    op = ConnectionOp::kMulti;
  }
  if (op == ConnectionOp::kRead && UsesRedis(config_, client_) && OneIn(6))
    return {.txn = EncodedTxn({KeyRange()})};  // KV.RANGE has no options
  if (op == ConnectionOp::kRead) return ReadWithOptions();
  if (op == ConnectionOp::kWrite) return WriteWithOptions();
  if (op == ConnectionOp::kTransaction) return {.txn = EncodeTxn(GeneralTxn())};
  if (op == ConnectionOp::kWait) {
    // Without a timeout, a count that cannot be reached would block the connection for the rest of the run.
    const std::int64_t count = detail_.Between(0, config_.cluster.nodes);
    const bool has_timeout = count > config_.cluster.nodes / 2 || !OneIn(4);
    return {.kind = kWait,
            .count = count,
            .span_ns = has_timeout ? detail_.Between(1, 100) * kNsInAMillisecond : 0};
  }
  Txn txn;
  if (op == ConnectionOp::kWatch) {
    is_watching_ = true;
    for (std::int64_t i = KeyCount(); i > 0; --i) txn.then.push_back(GetOp{Key(), false});
    return {.kind = kWatch, .txn = EncodeTxn(txn)};
  }
  if (op != ConnectionOp::kMulti) {
    AddCommand(op, txn.then);
    return {.txn = EncodeTxn(txn)};
  }
  is_watching_ = false;
  for (std::int64_t i = OneIn(16) ? 0 : KeyCount(); i > 0; --i) AddQueuedCommand(txn.then);
  return {.kind = kExecuteWatched, .txn = EncodeTxn(txn)};
}

void PipelineGenerator::AddQueuedCommand(TxnOps& ops) {
  if (has_fields_ && !OneIn(3)) return AddFieldCommand(ops);
  AddCommand(kQueuedCommands[detail_.Below(kQueuedCommands.size())], ops);
}

void PipelineGenerator::AddCommand(ConnectionOp op, TxnOps& ops) {
  std::vector<std::string_view> keys;
  for (std::int64_t i = KeyCount(); i > 0; --i) keys.push_back(Key());
  const std::string_view key = keys.front();
  switch (op) {
    case ConnectionOp::kSetIf: {
      const bool gets = UsesRedis(config_, client_) && OneIn(4);  // the option GET
      if (gets) ops.push_back(GetOp{key, true, true});
      const TxnCompare compare = CompareOf(key);
      ops.push_back(GuardOp{compare, 1, checks_types_ && compare.test == TxnCompare::Test::kValue});
      PutOp put = PutOf(key);
      put.needs_string = gets;
      return ops.push_back(put);
    }
    case ConnectionOp::kFields:
      return AddFieldCommand(ops);
    case ConnectionOp::kSet:
      return ops.push_back(PutOf(key));
    case ConnectionOp::kGetAndWrite:
      return AddGetAndWrite(ops);
    case ConnectionOp::kExpire:
      return ops.push_back(ExpireOf(key));
    case ConnectionOp::kIncrement:
      return ops.push_back(IncrementOp{
          Key(), OneIn(16) ? std::int64_t{1} << 62 : detail_.Between(-3, 9), checks_types_});
    case ConnectionOp::kAppend:
      return ops.push_back(AppendOp{key, Value({}), checks_types_});
    case ConnectionOp::kSetMany:
      if (OneIn(4)) {  // MSETNX
        for (std::size_t i = 0; i < keys.size(); ++i)
          ops.push_back(GuardOp{{keys[i]}, 2 * keys.size() - i - 1});
      }
      for (const std::string_view one : keys) ops.push_back(PutOp{one, Value(one)});
      return;
    case ConnectionOp::kDelete:
      for (const std::string_view one : keys) ops.push_back(DeleteOp{one});
      return;
    case ConnectionOp::kGet:
      for (const std::string_view one : keys) {
        const bool with_value = !OneIn(6);
        ops.push_back(GetOp{one, with_value, !with_value && checks_types_ && values_ % 8 == 0});
      }
      return;
    case ConnectionOp::kCount:
      return ops.push_back(CountOp{});
    case ConnectionOp::kMulti:
    case ConnectionOp::kWatch:
    case ConnectionOp::kWait:
    case ConnectionOp::kRead:
    case ConnectionOp::kWrite:
    case ConnectionOp::kTransaction:
    case ConnectionOp::kConfigureHistory:
    case ConnectionOp::kHistoryWrite:
    case ConnectionOp::kHistoryIf:
    case ConnectionOp::kHistoryRead:
    case ConnectionOp::kHistoryErase:
    case ConnectionOp::kCompact:
    case ConnectionOp::kGrantLease:
    case ConnectionOp::kRenewLease:
    case ConnectionOp::kRevokeLease:
    case ConnectionOp::kWatchStream:
    case ConnectionOp::kProcedure:
      break;
  }
  UNREACHABLE("not a command that MULTI can queue");
}

// GETSET, GETDEL or GETEX.
void PipelineGenerator::AddGetAndWrite(TxnOps& ops) {
  const std::string_view key = Key();
  ops.push_back(GetOp{key, true, checks_types_});
  const auto add = [&](auto write) {
    write.needs_string = checks_types_;
    ops.push_back(write);
  };
  if (OneIn(2)) return add(PutOf(key));
  if (OneIn(2)) return add(DeleteOp{key});
  add(ExpireOf(key));
}

void PipelineGenerator::AddFieldCommand(TxnOps& ops) {
  if (OneIn(12)) {
    const std::string_view from = Key();
    return ops.push_back(RenameOp{from, OneIn(8) ? from : OneIn(2) ? "t0" : "t1"});
  }
  const std::string_view key = KeyOfFields();
  if (OneIn(10)) return ops.push_back(DeleteOp{key});
  // Most commands on a key have the same type.
  const bool is_set = (Crc32c(key) % 3 == 0) != OneIn(12);
  const bool reads = OneIn(4);
  const bool removes = !reads && OneIn(4);
  std::vector<std::string> strings;
  for (std::int64_t i = reads && OneIn(6) ? 0 : KeyCount(); i > 0; --i) {
    const std::uint64_t name = detail_.Below(OneIn(2) ? 3 : 14);
    strings.push_back(name == 0 ? "" : std::to_string(name));
    if (!is_set && !reads && !removes) strings.push_back(std::to_string(++values_));
  }
  const std::string_view list = Keep(JoinStrings(strings));
  if (reads) return ops.push_back(GetFieldsOp{key, is_set, list});
  ops.push_back(ChangeFieldsOp{key, is_set, removes, list});
  if (OneIn(4)) to_expire_ = key;
}

Txn PipelineGenerator::GeneralTxn() {
  const auto branch = [this] {
    TxnOps ops;
    for (std::int64_t i = detail_.Between(0, 3); i > 0; --i) {
      const RangeOp range = KeyRange();
      if (OneIn(4)) {
        ops.push_back(range);
      } else if (OneIn(6)) {
        ops.push_back(DeleteRangeOp{range.from, range.to});
      } else {
        AddQueuedCommand(ops);
      }
    }
    return ops;
  };
  Txn txn;
  for (std::int64_t i = detail_.Between(0, 2); i > 0; --i) {
    TxnCompare& compare = txn.compares.emplace_back(CompareOf(Key()));
    if (OneIn(3)) {
      compare = {.key = compare.key, .test = TxnCompare::Test::kVersion};
      compare.version.ord = detail_.Below(100);
    }
    if (compare.test >= TxnCompare::Test::kVersion)
      compare.relation = static_cast<TxnCompare::Relation>(detail_.Below(4));
  }
  txn.then = branch();
  for (const TxnOp& op : branch()) txn.otherwise.push_back(op);
  return txn;
}

ConnectionRequest PipelineGenerator::ProcedureRequest() {
  using enum ConnectionRequest::Kind;
  if (OneIn(3)) return StepwiseProcedure();
  Txn txn;
  while (txn.then.empty() || !ShapeOf(txn).suits_procedure) {
    txn = OneIn(3) ? GeneralTxn() : Txn{};
    OneIn(3) ? AddCommand(ConnectionOp::kGet, txn.then) : AddQueuedCommand(txn.then);
    while (has_fields_ && OneIn(2)) AddQueuedCommand(txn.then);
  }
  const bool uses_watches = is_watching_ && OneIn(2);
  is_watching_ &= !uses_watches;
  return {.kind = uses_watches ? kProcedureWatched : kProcedure,
          .txn = EncodeTxn(txn),
          .count = OneIn(10) ? 1 : 0};
}

// What it reads decides which key it writes, and it may write that key twice.
ConnectionRequest PipelineGenerator::StepwiseProcedure() {
  const std::string_view first = Key();
  const std::string_view second = Key();
  Txn txn;
  txn.then = {GetOp{Key()}, PutOf(first), GetOp{first}, PutOf(second)};
  if (OneIn(2)) txn.then.push_back(OneIn(2) ? TxnOp(AppendOp{first, "+"}) : DeleteOp{second});
  return {.kind = ConnectionRequest::Kind::kProcedure,
          .txn = EncodeTxn(txn),
          .count = OneIn(10) ? 1 : 0,
          .is_stepwise = true};
}

ConnectionRequest PipelineGenerator::ReadWithOptions() {
  ConnectionRequest read{.kind = ConnectionRequest::Kind::kRead};
  read.txn = EncodedTxn({OneIn(4) ? TxnOp(KeyRange()) : TxnOp(GetOp{Key()})});
  read.level = static_cast<ConnectionRequest::Level>(detail_.Below(4));
  read.at_least = OneIn(2);
  if (read.level == ConnectionRequest::Level::kDefault && OneIn(3))
    read.span_ns = kNsInAMillisecond << detail_.Below(12);
  return read;
}

ConnectionRequest PipelineGenerator::WriteWithOptions() {
  constexpr std::array kCopies = {kOneCopy,        kOneCopy,        Copies(2),
                                  kQuorumOfCopies, kQuorumOfCopies, kAllCopies};
  ConnectionRequest write{.kind = ConnectionRequest::Kind::kWrite};
  write.count = kCopies[detail_.Below(kCopies.size())].value();
  const std::string_view key = Key();
  TxnOp op = PutOp{key, Value(key)};
  if (OneIn(4)) op = DeleteOp{key};
  if (OneIn(6)) op = IncrementOp{Key(), detail_.Between(-3, 9)};
  write.txn = std::holds_alternative<PutOp>(op) ? EncodedTxn({op, VersionOp{}}) : EncodedTxn({op});
  return write;
}

// ---- arguments -----------------------------------------------------------------------------------------

// Often the same one again, so that the requests of a pipeline depend on each other.
std::string_view PipelineGenerator::Key() {
  if (!OneIn(3)) last_key_ = keys_.Pick(detail_.Bits());
  return Keep(last_key_);
}

// No value returns to a key by renames, so each put still takes effect at most once.
std::string_view PipelineGenerator::KeyOfFields() {
  return OneIn(8) ? (OneIn(2) ? "t0" : "t1") : Key();
}

// An empty one would reach the keys of other clients.
std::string_view PipelineGenerator::Bound() {
  const std::string_view key = Key();
  return key.empty() ? "s" : key;
}

std::string_view PipelineGenerator::Value(std::string_view key) {
  constexpr std::uint64_t kNumbersPerClient = 1'000'000'000;
  const auto bytes = static_cast<std::size_t>(detail_.From(config_.workload.value_bytes));
  std::string value = ClientName(client_) + "." + std::to_string(++values_);
  value.resize(std::max(value.size(), bytes), '.');
  if (OneIn(4)) value = std::to_string(client_ * kNumbersPerClient + values_ * 1'000);
  last_put_[std::string(key)] = value;
  return Keep(std::move(value));
}

std::int64_t PipelineGenerator::KeyCount() {
  return OneIn(2) ? 1 : detail_.Between(1, config_.workload.batch_size);
}

Ttl PipelineGenerator::ExpiringTtl() {
  const std::int64_t ms =
      OneIn(12) ? -1 : detail_.From(config_.workload.ttl_ns) / kNsInAMillisecond;
  Ttl ttl{Ttl::Kind::kRelative, ms};
  if (OneIn(5)) ttl = {Ttl::Kind::kUnixTime, date_.ns / kNsInAMillisecond + ms};
  // For the commands that count in seconds.
  if (UsesRedis(config_, client_) && OneIn(3)) ttl.ms = (ttl.ms + 999) / 1000 * 1000;
  return ttl;
}

PutOp PipelineGenerator::PutOf(std::string_view key) {
  PutOp put{key, Value(key)};
  if (OneIn(4)) put.ttl = OneIn(4) ? Ttl{Ttl::Kind::kKeep} : ExpiringTtl();
  return put;
}

ExpireOp PipelineGenerator::ExpireOf(std::string_view key) {
  if (OneIn(4)) return {.key = key, .if_expiring = true};  // PERSIST
  return {key, ExpiringTtl(), OneIn(6), OneIn(6), OneIn(6), OneIn(6)};
}

// As NX, XX and IFEQ.
TxnCompare PipelineGenerator::CompareOf(std::string_view key) {
  const auto last = last_put_.find(key);
  if (last != last_put_.end() && OneIn(3))
    return {.key = key, .test = TxnCompare::Test::kValue, .value = Keep(last->second)};
  return {.key = key, .test = OneIn(2) ? TxnCompare::Test::kAbsent : TxnCompare::Test::kPresent};
}

// Within the keys of pipelines.
RangeOp PipelineGenerator::KeyRange() {
  const std::string_view from = OneIn(3) ? "s" : Bound();
  const std::string_view to = OneIn(2) ? "u" : Bound();
  return {from, to, detail_.Below(static_cast<std::uint64_t>(config_.workload.range_limit) + 1)};
}

}  // namespace quorate::sim
