#include "tests/property/driver.h"

#include <algorithm>
#include <ostream>
#include <set>

#include "absl/strings/str_cat.h"
#include "engine/late/entry.h"
#include "tests/property/rows.h"

namespace quorate::property {
namespace {

constexpr GroupId kGroup = kDefaultNamespace;
constexpr std::string_view kCounter = "counter";

Options OptionsOf(const Shape& shape) {
  const std::size_t seed = shape.seed;
  Options options = Cluster::TestOptions();
  options.seed = seed;
  options.request_timeout = Seconds(1);
  options.era.predrain_most = Seconds(1);
  options.era.fenced_most = Milliseconds(500);
  options.era.collect_every = Milliseconds(200);
  options.era.drop_every = 3;
  options.era.cache_entries = options.log_cache_entries = seed % 4;
  if (seed % 3 == 0) return options;
  options.snapshot_every = 1 + seed % 7;
  options.log_keep = seed % 5;
  options.snapshot_chunk_bytes = 16 + 4 * seed;
  options.max_append_entries = 1 + seed / 4 % 3;
  options.max_inflight_messages = 1 + seed / 8 % 4;
  options.max_apply_entries = 1 + seed / 16 % 3;
  options.max_lent_sessions = 1;
  options.kv.max_sessions = shape.founders + 1;
  options.kv.session_window = 2 + seed / 32 % 4;
  options.kv.max_expired_rows = 2;
  options.era.max_entries = 2;
  options.era.max_in_flight = 5;
  options.era.clock.counter_bits = 4;
  options.era.max_closed_logs = 2;
  return options;
}

// It points into the call.
Txn TxnOf(const Call& call) {
  const std::string& key = call.move.key;
  const Ttl ttl{Ttl::Kind::kRelative, call.move.amount};
  const Kind kind = call.move.kind;
  Txn txn;
  if (kind == Kind::kGet) return {{}, {GetOp{key}}, {}};
  if (kind == Kind::kPut || kind == Kind::kCompareAndPut) txn.then = {PutOp{key, call.witness}};
  if (kind == Kind::kPutWithTtl) txn.then = {PutOp{key, call.witness, ttl}};
  if (kind == Kind::kRefresh) txn.then = {ExpireOp{key, ttl}};
  if (kind == Kind::kDelete) txn.then = {DeleteOp{key}};
  if (kind == Kind::kIncrement) txn.then = {IncrementOp{kCounter, 1}};
  if (kind == Kind::kCompareAndPut) {
    txn.compares = {{.key = key, .test = TxnCompare::Test::kVersion, .version = call.expected}};
    txn.otherwise = {GetOp{key}};
  }
  txn.then.emplace_back(PutOp{call.witness, ""});
  return txn;
}

std::string Describe(const Call& call) {
  return absl::StrCat(rc::toString(call.move), " (move ", call.sent_at, ", witness ", call.witness,
                      ", ", NameOf(call.outcome.kind), ")");
}

}  // namespace

std::ostream& operator<<(std::ostream& out, const Shape& shape) {
  return out << shape.founders << " founders, options of seed " << int{shape.seed};
}

rc::Gen<Shape> AnyShape(std::uint32_t min_founders, std::uint32_t max_founders) {
  const auto shape = rc::gen::construct<Shape>(rc::gen::inRange(min_founders, max_founders + 1),
                                               rc::gen::arbitrary<std::uint8_t>());
  return rc::gen::resize(rc::kNominalSize, shape).as("cluster");
}

Driver::Driver(const Shape& shape, std::optional<Mode> mode)
    : spare_(shape.founders + 1),
      cluster_(spare_.value(), OptionsOf(shape), shape.founders, &ledger_) {
  Crash(spare_, 0);
  for (NodeId node(1); node <= spare_; node = Next(node)) {
    cluster_.log(node).DropOriginPrefixes();
    if (node != spare_) started_.push_back(node);
  }
  if (!mode) return;
  RunUntil([&] { return WhyNotSettled({}); });
  Switch(*mode);
}

// ---- moves -----------------------------------------------------------------------------------------------

void Driver::Play(const Mix& mix, int max_moves) {
  const bool adds = mix.contains(Kind::kAddMember) || mix.contains(Kind::kReplaceMember);
  for (const Move& move : *AnyMoves(mix, spare_.value() - (adds ? 0 : 1), max_moves)) Play(move);
}

void Driver::Play(const Move& move) {
  const NodeId node = move.node;
  const auto amount = static_cast<std::size_t>(move.amount);
  const std::size_t packet = amount % std::max<std::size_t>(1, cluster_.packets().size());
  const Raft* const raft = cluster_.IsUp(node) ? replica(node).group(kGroup) : nullptr;
  const auto set_fallback = [&](const FallbackPolicy& policy) {
    if (raft == nullptr) return;
    const SetFallback entry{policy, raft->late().fallback_change};
    cluster_.Ask(node, RequestKind::kLate, kGroup, EncodeLateEntry(entry));
  };
  const auto change_members = [&](NodeId add, NodeId remove) {
    if (add != NodeId() && !Contains(started_, add)) {
      started_.push_back(add);
      cluster_.Boot(add);
    }
    cluster_.Ask(
        node, RequestKind::kCatalogue, kSystemGroup,
        EncodeCatalogueCommand(ChangeMembers{add, add == NodeId() ? "" : "spare", remove}));
  };
  ++moves_;
  switch (move.kind) {
    case Kind::kPut:
    case Kind::kPutWithTtl:
    case Kind::kRefresh:
    case Kind::kDelete:
    case Kind::kCompareAndPut:
    case Kind::kIncrement:
    case Kind::kGet:
      if (raft != nullptr) Request(move);
      break;
    case Kind::kDeliver:
      for (std::size_t i = 0; i < amount; ++i) cluster_.Deliver(0);
      break;
    case Kind::kReorder:
      cluster_.Deliver(packet);
      break;
    case Kind::kDuplicate:
      cluster_.Duplicate(packet);
      break;
    case Kind::kDrop:
      cluster_.Drop(packet);
      break;
    case Kind::kSync:
      cluster_.Sync(node, amount);
      break;
    case Kind::kWork:
      for (std::size_t i = 0; i < amount; ++i) cluster_.Work(node);
      break;
    case Kind::kPass:
      cluster_.Pass(Milliseconds(move.amount));
      break;
    case Kind::kRun:
      cluster_.Run(Milliseconds(move.amount));
      break;
    case Kind::kCut:
      cluster_.Cut(node, move.other);
      break;
    case Kind::kIsolate:
      cluster_.Isolate(node);
      break;
    case Kind::kReconnect:
      cluster_.Link(node, move.other);
      break;
    case Kind::kStallDisk:
      cluster_.HoldDisk(node);
      break;
    case Kind::kHeal:
      EndPartitions();
      break;
    case Kind::kCrash:
      Crash(node, amount);
      break;
    case Kind::kRestart:
      Crash(node, amount);
      if (Contains(started_, node)) cluster_.Boot(node);
      break;
    case Kind::kSkewClock:
      cluster_.SetWallError(node, Milliseconds(move.amount));
      break;
    case Kind::kTransfer:
      cluster_.Feed(node, TransferLeadership{kGroup, move.other});
      break;
    case Kind::kSwitch:
      if (raft != nullptr)
        AskSwitch(node, raft->mode().mode == Mode::kStrong ? Mode::kEventual : Mode::kStrong);
      break;
    case Kind::kSwitchWithout:
      cluster_.Isolate(node);
      AskSwitch(NodeId(node == NodeId(1) ? 2 : 1), Mode::kStrong, {node});
      break;
    case Kind::kAbortSwitch:
      if (raft != nullptr && raft->mode().phase != Phase::kSteady) AskSwitch(node, Mode::kEventual);
      break;
    case Kind::kAllowFallback:
      set_fallback({.is_allowed = true, .after_ms = amount});
      break;
    case Kind::kDenyFallback:
      set_fallback({});
      break;
    case Kind::kStartFallback:
      cluster_.Ask(node, RequestKind::kStartFallback, kGroup, "");
      break;
    case Kind::kAddMember:
      change_members(spare_, NodeId());
      break;
    case Kind::kRemoveMember:
      change_members(NodeId(), move.other);
      break;
    case Kind::kReplaceMember:
      change_members(spare_, move.other);
      break;
  }
  TakeReplies();
}

void Driver::AskSwitch(NodeId node, Mode mode, const NodeSet& absent) {
  if (!cluster_.IsUp(node) || replica(node).group(kGroup) == nullptr) return;
  const SwitchMode request{mode, cluster_.raft(node).mode().epoch, absent};
  cluster_.Ask(node, RequestKind::kSwitchMode, kGroup, Encode(request));
}

void Driver::Crash(NodeId node, std::size_t kept_writes) {
  if (!cluster_.IsUp(node)) return;
  const Raft* const raft = replica(node).group(kGroup);
  SOMETIMES(raft != nullptr && raft->mode().phase != Phase::kSteady, "crash.during_switch");
  ledger_.OnCrash(node, kept_writes);
  cluster_.Crash(node, kept_writes);
  for (const RequestId id : pending_) {
    if (calls_.at(id).move.node == node) calls_.at(id).ended_at = moves_;
  }
}

void Driver::EndPartitions() {
  cluster_.Heal();
  for (NodeId node(1); node <= spare_; node = Next(node)) cluster_.ReleaseDisk(node);
}

// ---- clients ---------------------------------------------------------------------------------------------

std::uint64_t Driver::TimeAt(NodeId node) {
  return MillisOf(replica(node).clock().DateAt(cluster_.NowAt(node)));
}

ClientRequest Driver::RequestOf(NodeId node, const Txn& txn) {
  ClientRequest request;
  request.group = kGroup;
  const bool is_in_fallback =
      replica(node).fallback().StatusOf(kGroup).phase == FallbackPhase::kActive;
  request.kind = is_in_fallback && IsPlain(txn) ? RequestKind::kFallbackWrite : RequestKind::kWrite;
  if (!Summarize(txn).writes) request.kind = RequestKind::kRead;
  TxnBatchWriter batch({.now_ms = TimeAt(node)});
  batch.Add(txn);
  request.payload = Payload(std::move(batch).Finish());
  return request;
}

void Driver::Request(const Move& move) {
  constexpr Copies kCopies[kClients] = {kOneCopy, kOneCopy, kQuorumOfCopies, kAllCopies};
  Client& client = clients_[move.client];
  Call call{.move = move,
            .witness = move.kind == Kind::kGet ? "" : absl::StrCat("<", moves_, ">"),
            .has_token = client.pending == RequestId(),
            .copies = kCopies[move.client],
            .expected = last_read_[move.key],
            .sent_at = moves_};
  ClientRequest request = RequestOf(move.node, TxnOf(call));
  request.copies = call.copies;
  if (call.has_token) {
    if (!client.token.seen.empty()) request.token = Payload(Encode(client.token));
    request.min_epoch = client.epoch;
    SOMETIMES(!client.token.seen.empty() && client.token.era != cluster_.raft(move.node).mode().era,
              "client.token_of_another_era");
  }
  const RequestId id = cluster_.Ask(move.node, std::move(request));
  ledger_.OnWrite(id, call.witness);
  if (call.has_token) client.pending = id;
  pending_.push_back(id);
  calls_.emplace(id, std::move(call));
}

void Driver::TakeReplies() {
  std::erase_if(pending_, [&](RequestId id) {
    Call& call = calls_.at(id);
    if (const Cluster::Answer* answer = cluster_.AnswerTo(id)) {
      call.outcome = answer->outcome;
      call.ended_at = moves_;
      Learn(call);
    }
    if (call.ended_at != 0 && call.has_token) clients_[call.move.client].pending = {};
    return call.ended_at != 0;
  });
}

void Driver::Learn(Call& call) {
  const Outcome& outcome = call.outcome;
  SOMETIMES(outcome.refusal == Refusal::kTimeout, "client.timeout");
  SOMETIMES(outcome.refusal == Refusal::kClockSkewed, "client.refused_for_clock");
  SOMETIMES(outcome.refusal == Refusal::kLoading, "client.refused_while_loading");
  if (!call.is_done()) return;
  const KvReply reply = DecodeReply(outcome.result.bytes()).value();
  std::vector<TxnResult> results;
  if (!DecodeTxnResults(reply.results, results) || results.size() != 1)
    RC_FAIL(absl::StrCat("the reply has no result but ", NameOf(reply.status), Describe(call)));
  call.result = results.front();
  const bool has_written = !call.witness.empty() && call.result.status == ReplyStatus::kOk;
  const bool is_in_origin_log = ledger_.FirstWriteOf(call.witness) != nullptr;
  SOMETIMES(has_written && !is_in_origin_log, "txn.strong");
  SOMETIMES(has_written && is_in_origin_log && !outcome.by_fallback, "txn.eventual");
  SOMETIMES(has_written && outcome.by_fallback, "txn.fallback");
  SOMETIMES(has_written && call.move.kind == Kind::kCompareAndPut, "txn.compare_held");
  if (!has_written) last_read_[call.move.key] = call.result.results.at(0).version;
  if (!call.has_token) return;

  Client& client = clients_[call.move.client];
  Token token;
  RC_ASSERT(Decode(outcome.token.bytes(), token));
  if (token.era > client.token.era) client.token = {token.era, {}};
  if (token.era == client.token.era) client.token.seen.Join(token.seen);
  if (outcome.by_fallback) return;
  RC_ASSERT(outcome.standing.value().epoch >= client.epoch);
  client.epoch = outcome.standing->epoch;
}

// ---- running to a goal -----------------------------------------------------------------------------------

void Driver::RunUntil(const std::function<std::string()>& obstacle) {
  const MonoTime deadline = cluster_.now().mono + Seconds(20);
  for (cluster_.Settle(); TakeReplies(), !obstacle().empty(); cluster_.Run(Milliseconds(50))) {
    if (cluster_.now().mono < deadline) continue;
    std::string text = "after 20 s there is still " + obstacle();
    for (const NodeId node : started_) {
      if (cluster_.IsUp(node)) absl::StrAppend(&text, "\n", replica(node).Render());
    }
    RC_FAIL(text);
  }
}

bool Driver::Write(NodeId node, const TxnOp& op, Copies copies) {
  if (!cluster_.IsUp(node)) return false;
  ClientRequest request = RequestOf(node, {{}, {op}, {}});
  request.copies = copies;
  const RequestId id = cluster_.Ask(node, std::move(request));
  RunUntil([&] { return cluster_.AnswerTo(id) == nullptr ? "no reply" : ""; });
  return cluster_.AnswerTo(id)->outcome.kind == OutcomeKind::kDone;
}

void Driver::Switch(Mode mode, const NodeSet& absent) {
  RunUntil([&] {
    const NodeId leader = cluster_.LeaderOf();
    if (leader == NodeId()) return "no leader";
    const ModeState& now = cluster_.raft(leader).mode();
    if (now.mode == mode) return "";
    if (now.phase == Phase::kSteady) AskSwitch(leader, mode, absent);
    return "the other mode";
  });
  cluster_.Settle();
}

// Sets `members_`.
std::string Driver::WhyNotSettled(NodeId outside) {
  const NodeId leader = cluster_.LeaderOf();
  if (leader == NodeId() || leader == outside) return "no leader";
  const Raft& lead = cluster_.raft(leader);
  if (lead.commit() != lead.log().last().index) return "an uncommitted entry";
  if (lead.mode().phase != Phase::kSteady) return "a switch";
  if (!lead.late().Debtors().empty()) return "a debt of late writes";
  if (!pending_.empty()) return "a pending request";
  members_ = lead.configuration().Members();
  Remove(members_, outside);
  for (const NodeId node : members_) {
    const Replica& member = replica(node);
    const StateMachine* const state = cluster_.host(node)->machine(kGroup);
    const auto at_node = [&](const char* what) {
      return absl::StrCat(what, " at n", node.value());
    };
    if (state == nullptr || state->applied().index != lead.commit() ||
        member.group(kGroup)->leader() != leader)
      return at_node("a lag in the Raft log");
    if (member.cluster_version() != kLatestClusterVersion) return at_node("an old cluster version");
    if (member.PendingMemberChange(cluster_.now().mono)) return at_node("a change of members");
    if (member.late().Pending(kGroup).entries > 0) return at_node("an undecided late write");
    if (lead.mode().mode == Mode::kStrong) continue;
    const Era* const era = member.era(kGroup);
    if (era == nullptr || !state->merged().Covers(era->logs().have()) ||
        !state->meta().coverage.redo.empty() || state->merged() != this->state(leader).merged())
      return at_node("a lag in the origin logs");
  }
  return "";
}

void Driver::Heal(NodeId outside) {
  ++moves_;
  EndPartitions();
  if (outside != NodeId()) cluster_.Isolate(outside);
  for (const NodeId node : started_) {
    cluster_.SetWallError(node, {});
    if (!cluster_.IsUp(node)) cluster_.Boot(node);
  }
  RunUntil([&] { return WhyNotSettled(outside); });
  SOMETIMES(Contains(members_, spare_), "members.added");
  for (NodeId node(1); node < spare_; node = Next(node))
    SOMETIMES(node != outside && !Contains(members_, node), "members.removed");

  const NodeId first = members_.front();
  const FakeMap::Rows stored = cluster_.map(first).Raw(state(first).space(), Table::kRow);
  for (const NodeId node : members_) {
    RC_ASSERT_ROWS(absl::StrCat("n", node.value(), ", compared with n", first.value()),
                   cluster_.map(node).Raw(state(node).space(), Table::kRow), stored);
    RC_ASSERT(state(node).digest().value == state(first).digest().value);
  }
  rows_.clear();
  for (const auto& [key, bytes] : stored) {
    RowView row;
    RC_ASSERT(DecodeRow(bytes, row));
    if (row.tombstone() || IsOver(row.expiry_ms, TimeAt(first))) continue;
    rows_[key] = {key, row.version, std::string(row.value), row.expiry_ms};
  }
  for (const auto& [id, call] : calls_) CheckWrite(call, outside);
  CheckUpdates();
}

// ---- what clients were promised --------------------------------------------------------------------------

// Whether it is in an origin log, and the rows do not have it under that version.
bool Driver::IsLate(const std::string& witness) const {
  const Ledger::Dot* const dot = ledger_.FirstWriteOf(witness);
  return dot != nullptr && (!rows_.contains(witness) || rows_.at(witness).version != dot->version);
}

void Driver::CheckWrite(const Call& call, NodeId outside) {
  if (call.witness.empty()) return;
  const bool is_present = rows_.contains(call.witness);
  const bool is_acknowledged = call.is_done() && call.result.status == ReplyStatus::kOk;
  if (is_present && !is_acknowledged && call.outcome.kind != OutcomeKind::kUnknown)
    RC_FAIL("a refused write took effect:" + Describe(call));
  if (!is_acknowledged) return;
  if (!IsLate(call.witness)) {
    if (!is_present) RC_FAIL("an acknowledged write is lost:" + Describe(call));
    if (ledger_.FirstWriteOf(call.witness) == nullptr)
      RC_ASSERT(rows_.at(call.witness).version.ord == call.outcome.serial.value());
    return;
  }
  if (call.copies != kOneCopy && !call.outcome.by_fallback)
    RC_FAIL("a write that a majority has acknowledged is lost, or came late:" + Describe(call));
  const Ledger::Dot& dot = *ledger_.FirstWriteOf(call.witness);
  if (outside != NodeId() && ledger_.DurableAt(outside, dot.log) >= dot.seq) return;
  SOMETIMES(is_present, "late.applied");
  const NodeId node = members_.front();
  const bool is_listed =
      std::ranges::any_of(cluster_.map(node).Raw(state(node).space(), Table::kLate),
                          [&](const auto& row) { return row.second.contains(call.witness); });
  if (!is_present && !is_listed)
    RC_FAIL("an acknowledged write is neither applied nor listed:" + Describe(call));
}

// Each increment counts once, and no version is replaced by two conditional puts.
void Driver::CheckUpdates() const {
  std::int64_t increments = 0;
  std::set<std::pair<std::string, Version>> replaced;
  for (const auto& [id, call] : calls_) {
    if (!rows_.contains(call.witness)) continue;
    increments += call.move.kind == Kind::kIncrement ? 1 : 0;
    if (call.move.kind == Kind::kCompareAndPut && call.expected != Version() &&
        !replaced.emplace(call.move.key, call.expected).second)
      RC_FAIL("a second conditional put has replaced the same version:" + Describe(call));
  }
  const auto counter = rows_.find(std::string(kCounter));
  RC_ASSERT(increments == (counter == rows_.end() ? 0 : ParseInteger(*counter->second.value)));
}

void Driver::CheckOrder(Order order) const {
  std::vector<std::pair<const Call*, Version>> shown;
  for (const auto& [id, call] : calls_) {
    if (!call.is_done() || call.result.status != ReplyStatus::kOk) continue;
    const bool is_read = call.witness.empty();
    if (!is_read && call.move.kind != Kind::kPut && call.move.kind != Kind::kCompareAndPut)
      continue;
    const OpResult& read = call.result.results.at(0);
    // A late write gets another version, and a deleted or expired key shows none.
    if (IsLate(is_read ? read.value.value_or("") : call.witness)) continue;
    if (is_read && !read.value && call.move.key != "a") continue;
    const Version version = is_read ? read.version : rows_.at(call.witness).version;
    for (const auto& [earlier, seen] : shown) {
      if (earlier->move.key != call.move.key || earlier->ended_at >= call.sent_at) continue;
      if (is_read ? version >= seen : version > seen) continue;
      SOMETIMES(is_read, "client.stale_read_of_another");
      if (order == Order::kLinearizable ||
          (earlier->has_token && call.has_token && earlier->move.client == call.move.client))
        RC_FAIL("the second request went back before the first:" + Describe(*earlier) +
                Describe(call));
    }
    shown.emplace_back(&call, version);
  }
}

}  // namespace quorate::property
