// Random logs against a reference: the naive state machine that the specification describes, on std::map,
// with no batches, no overlay and no encoding. The real one crashes, falls back and replays at any point.
#include <algorithm>
#include <charconv>
#include <map>

#include <gtest/gtest.h>

#include "engine/base/match.h"
#include "engine/kv/expire.h"
#include "engine/kv/owned_txn.h"
#include "tests/engine/kv_testing.h"

namespace quorate::kv_model_test {
namespace {

using S = ReplyStatus;

struct ModelRow {
  Version version;
  std::string value;
  std::uint64_t expiry_ms = 0;
};
using ModelRows = std::map<std::string, std::optional<ModelRow>, std::less<>>;
struct ModelSession {
  std::uint64_t max_seq = 0;
  std::uint64_t floor = 0;
  std::uint64_t last_used = 0;
  std::map<std::uint64_t, std::pair<std::uint64_t, std::string>> window;  // seq: where, bytes
};

struct ModelAsker {
  std::uint64_t boot = 0;
  std::map<std::uint64_t, std::uint64_t> opened;  // seq: where
};

class Model {
 public:
  explicit Model(const KvLimits& limits) : limits_(limits) {}

  struct Result {
    std::uint64_t took_effect;
    std::string reply;
  };

  // Answered as the first opening with this nonce, as long as that is remembered.
  Result OpenOnce(std::uint64_t index, const Nonce& nonce) {
    ModelAsker& asker = askers_[nonce.node.value()];
    const std::uint64_t seq = nonce.seq.value();
    if (nonce.boot.value() > asker.boot) asker = {nonce.boot.value(), {}};
    const std::uint64_t highest = asker.opened.empty() ? 0 : asker.opened.rbegin()->first;
    const bool behind = seq + limits_.nonce_window <= highest;
    if (nonce.boot.value() < asker.boot || behind)
      return {index, EncodeReply({S::kSessionUnknown, Revision(revision_), {}, {}})};
    if (asker.opened.contains(seq)) return {asker.opened[seq], ""};
    asker.opened[seq] = index;
    Open(index);
    return {index, ""};
  }

  void Open(std::uint64_t index) {
    while (sessions_.size() >= limits_.max_sessions) {
      auto oldest = sessions_.begin();
      for (auto at = sessions_.begin(); at != sessions_.end(); ++at) {
        if (at->second.last_used < oldest->second.last_used) oldest = at;
      }
      sessions_.erase(oldest);
    }
    sessions_[index].last_used = index;
  }

  Result Apply(std::uint64_t index, std::uint64_t session, std::uint64_t seq, const Txn& txn) {
    if (session == 0) return {index, Encoded(Decide(index, txn))};
    const auto at = sessions_.find(session);
    const KvReply unknown{S::kSessionUnknown, Revision(revision_), {}, {}};
    if (at == sessions_.end()) return {index, EncodeReply(unknown)};
    ModelSession& s = at->second;
    if (s.window.contains(seq)) {
      s.last_used = index;
      return {s.window[seq].first, s.window[seq].second};
    }
    if (seq <= s.floor) return {index, EncodeReply(unknown)};
    const std::string reply = Encoded(Decide(index, txn));
    s.last_used = index;
    const bool fits = reply.size() <= limits_.max_range_bytes + limits_.session_window_bytes;
    s.window[seq] = {index, fits ? reply : Bare(reply)};
    s.max_seq = std::max(s.max_seq, seq);
    if (s.max_seq > limits_.session_window) {
      s.floor = std::max(s.floor, s.max_seq - limits_.session_window);
    }
    while (s.window.begin()->first <= s.floor) s.window.erase(s.window.begin());
    for (auto& [number, done] : s.window) {
      if (BytesOf(s) <= limits_.session_window_bytes) break;
      if (number != seq) done.second = Bare(done.second);
    }
    return {index, reply};
  }

  OpResult Read(std::string_view key, const ModelRows& written = {}) const {
    const std::optional<ModelRow> row = RowAt(key, written);
    if (!row) return Absent();
    return {OpStatus::kOk, std::ssize(row->value), row->version, row->expiry_ms, row->value};
  }

  OpResult Scan(const std::string& from, const std::string& to, std::size_t limit) const {
    OpResult page;
    limit = limit == 0 ? limits_.max_range_rows : std::min(limit, limits_.max_range_rows);
    std::size_t bytes = 0;
    for (const auto& [key, row] : rows_) {
      if (key < from || (!to.empty() && key >= to)) continue;
      if (page.rows.size() == limit || (!page.rows.empty() && bytes >= limits_.max_range_bytes)) {
        page.value = key;
        break;
      }
      bytes += key.size() + row.value.size();
      page.rows.push_back({key, row.version, row.value, row.expiry_ms});
    }
    return page;
  }

  // It is that late, or later already.
  void PassTo(std::uint64_t date) {
    date_ = std::max(date_, date);
    if (std::erase_if(rows_, [&](const auto& row) { return IsOver(row.second.expiry_ms); }) > 0)
      ++revision_;
  }

  std::uint64_t revision() const { return revision_; }
  std::size_t sessions() const { return sessions_.size(); }

 private:
  static std::size_t BytesOf(const ModelSession& s) {
    std::size_t bytes = 0;
    for (const auto& [seq, recorded] : s.window)
      bytes += recorded.second.size() - Bare(recorded.second).size();
    return bytes;
  }
  // How it went, without what was found or written.
  static std::string Bare(const std::string& reply) {
    KvReply decoded = *DecodeReply(reply);
    decoded.results.clear();
    return EncodeReply(decoded);
  }
  static std::string Encoded(const TxnResult& result) {
    KvReply reply{result.status == S::kOk ? S::kOk : S::kConditionFailed, result.revision, {}, {}};
    AppendResult(result, reply.results);
    return EncodeReply(reply);
  }
  std::optional<ModelRow> RowAt(std::string_view key, const ModelRows& written = {}) const {
    if (const auto own = written.find(key); own != written.end()) return own->second;
    const auto at = rows_.find(std::string(key));
    return at == rows_.end() ? std::nullopt : std::optional(at->second);
  }
  bool IsOver(std::uint64_t expiry) const { return expiry != 0 && expiry <= date_; }

  bool Fits(const Txn& txn) const {
    bool fits = true;
    std::size_t bytes = 0;
    const auto add = [&](std::string_view key, std::string_view value = {}) {
      fits &= key.size() <= limits_.max_key_bytes && value.size() <= limits_.max_value_bytes;
      bytes += key.size() + value.size();
    };
    const auto add_op = Match{[&](const PutOp& op) { add(op.key, op.value); },
                              [&](const auto& op) {
                                if constexpr (requires { op.key; }) add(op.key);
                              }};
    for (const TxnCompare& compare : txn.compares) {
      add(compare.key);
      bytes += compare.value.size();
    }
    for (const TxnOp& op : txn.then) std::visit(add_op, op);
    for (const TxnOp& op : txn.otherwise) std::visit(add_op, op);
    return fits && bytes <= limits_.max_batch_bytes &&
           txn.compares.size() + txn.then.size() + txn.otherwise.size() <=
               limits_.max_batch_operations;
  }

  bool Holds(const TxnCompare& compare) const {
    const OpResult row = Read(compare.key);
    if (compare.test == TxnCompare::Test::kAbsent) return !row.value;
    if (compare.test == TxnCompare::Test::kVersion) return row.version == compare.version;
    return row.value == compare.value;
  }

  OpResult Run(const TxnOp& any, ModelRows& written) const {
    const auto put = [&](std::string_view key, std::string_view value, auto expiry) {
      written[std::string(key)] =
          ModelRow{{}, std::string(value), static_cast<std::uint64_t>(expiry)};
      return OpResult();
    };
    return std::visit(
        Match{[&](const GetOp& op) { return Read(op.key, written); },
              [&](const PutOp& op) { return put(op.key, op.value, op.ttl.ms); },
              [&](const DeleteOp& op) {
                const bool there = RowAt(op.key, written).has_value();
                written[std::string(op.key)] = std::nullopt;
                return there ? OpResult() : Absent();
              },
              [&](const ExpireOp& op) {
                const std::optional<ModelRow> row = RowAt(op.key, written);
                return row ? put(op.key, row->value, op.ttl.ms) : Absent();
              },
              [&](const IncrementOp& op) {
                const OpResult row = Read(op.key, written);
                const std::string text = row.value.value_or("0");
                std::int64_t number = 0;
                const auto parsed = std::from_chars(text.data(), text.data() + text.size(), number);
                if (parsed.ec != std::errc() || parsed.ptr != text.data() + text.size())
                  return OpResult{OpStatus::kNotANumber};
                put(op.key, std::to_string(number + op.by), row.expiry_ms);
                return OpResult{.number = number + op.by};
              },
              [](const auto&) -> OpResult { UNREACHABLE("not generated here"); }},
        any);
  }

  TxnResult Decide(std::uint64_t index, const Txn& txn) {
    if (!Fits(txn)) return ReplyOf(S::kTooBig, revision_);
    const bool holds = std::ranges::all_of(txn.compares, [&](const auto& c) { return Holds(c); });
    TxnResult result{holds ? S::kOk : S::kConditionFailed};
    ModelRows written;
    for (const TxnOp& op : holds ? std::span(txn.then) : std::span(txn.otherwise))
      result.results.push_back(Run(op, written));
    bool changed = false;
    for (const auto& [key, row] : written) {
      changed |= rows_.erase(key) > 0 || row.has_value();
      if (row && !IsOver(row->expiry_ms)) rows_[key] = {At(index), row->value, row->expiry_ms};
    }
    if (changed) ++revision_;
    result.revision = Revision(revision_);
    return result;
  }

  KvLimits limits_;
  std::map<std::string, ModelRow> rows_;
  std::map<std::uint64_t, ModelSession> sessions_;
  std::map<std::uint32_t, ModelAsker> askers_;
  std::uint64_t revision_ = 0;
  std::uint64_t date_ = 0;
};

// One random history: a log, what the model said at each index, and the machine that has to keep up.
class History {
 public:
  explicit History(std::uint64_t seed) : dice_(seed), bed_(LimitsOf(dice_)), model_(bed_.limits) {
    bed_.map.page_rows = 1 + dice_.Roll(5);
    if (dice_.OneIn(2)) bed_.map.page_rows = 1000;
  }

  void Run(int rounds) {
    for (int i = 0; i < rounds; ++i) {
      for (std::uint64_t n = 1 + dice_.Roll(6); n > 0; --n) AppendOne();
      CatchUp();
      if (::testing::Test::HasFatalFailure()) return;
      if (dice_.OneIn(6)) Crash();
      if (::testing::Test::HasFatalFailure()) return;
    }
  }
  std::size_t retries() const { return retries_; }
  std::size_t refused() const { return refused_; }
  std::size_t replayed() const { return replayed_; }
  std::size_t openings_again() const { return openings_again_; }

 private:
  static KvLimits LimitsOf(Dice& dice) {
    KvLimits limits;
    limits.max_key_bytes = 2;
    limits.max_value_bytes = 12;
    limits.max_batch_operations = 4;
    limits.max_batch_bytes = 24;
    limits.max_range_rows = 1 + dice.Roll(4);
    limits.max_range_bytes = 1 + dice.Roll(20);
    limits.max_sessions = 1 + dice.Roll(4);
    limits.session_window = 1 + dice.Roll(5);
    limits.session_window_bytes = 10 + dice.Roll(60);
    limits.nonce_window = 1 + dice.Roll(4);
    limits.max_expired_rows = 1 + dice.Roll(3);
    return limits;
  }

  std::string Key() {
    if (dice_.OneIn(40)) return "xyz";  // over the limit
    return std::string(1, static_cast<char>('a' + dice_.Roll(5)));
  }
  std::string Value() {
    if (dice_.OneIn(3)) return std::to_string(dice_.Roll(3));
    if (dice_.OneIn(20)) return "9223372036854775807";
    return std::string(dice_.Roll(13), static_cast<char>('p' + dice_.Roll(2)));
  }
  Version SomeVersion() { return dice_.OneIn(3) ? Version{} : At(1 + dice_.Roll(log_.size() + 1)); }

  // Now and then over as it is written.
  std::uint64_t Expiry() {
    if (dice_.OneIn(2)) return 0;
    return std::max<std::uint64_t>(date_ + dice_.Roll(12), 3) - 2;
  }

  void AddSomeCompare(OwnedTxn& txn) {
    const std::string key = Key();
    if (dice_.OneIn(3)) return txn.AddCompare(IfAbsent(key));
    if (dice_.OneIn(2)) return txn.AddCompare(IfValue(key, Value()));
    txn.AddCompare(IfVersion(key, dice_.OneIn(2) ? model_.Read(key).version : SomeVersion()));
  }
  void AddSomeOp(OwnedTxn& txn) {
    switch (dice_.Roll(7)) {
      case 0:
        return txn.Add(GetOp{Key()});
      case 1:
        return txn.Add(DeleteOp{Key()});
      case 2:
        return txn.Add(IncrementOp{Key(), static_cast<std::int64_t>(dice_.Roll(5)) - 2});
      case 3:
        return txn.Add(ExpireOp{Key(), TtlUntil(Expiry())});
      default:
        return txn.Add(PutOp{Key(), Value(), TtlUntil(Expiry())});
    }
  }
  OwnedTxn SomeTxn() {
    OwnedTxn txn;
    for (std::uint64_t n = dice_.OneIn(2) ? 0 : dice_.Roll(3); n > 0; --n) AddSomeCompare(txn);
    for (std::uint64_t n = dice_.OneIn(2) ? 1 : dice_.Roll(4); n > 0; --n) AddSomeOp(txn);
    if (!txn->compares.empty()) txn.AddOtherwise(GetOp{txn->compares.front().key});
    return txn;
  }

  void AppendOpening(std::uint64_t index) {
    if (dice_.OneIn(3)) {
      log_.push_back(OpenEntry());
      model_.Open(index);
      sessions_seen_.push_back(index);
      expected_.push_back(Model::Result{index, ""});
      return;
    }
    if (dice_.OneIn(10)) ++boot_;
    if (dice_.OneIn(2)) ++opening_;
    const std::uint64_t back = dice_.OneIn(3) ? dice_.Roll(5) : 0;
    const std::uint64_t boot = boot_ - (dice_.OneIn(8) ? 1 : 0);
    const Nonce nonce{NodeId(1 + static_cast<std::uint32_t>(dice_.Roll(2))), Incarnation(1),
                      BootNumber(boot), SessionSeq(opening_ > back ? opening_ - back : 1)};
    log_.push_back({Term(1), EntryKind::kOpenSession, Payload(EncodeNonce(nonce))});
    expected_.push_back(model_.OpenOnce(index, nonce));
    if (expected_.back()->took_effect == index) {
      if (expected_.back()->reply.empty()) sessions_seen_.push_back(index);
    } else {
      ++openings_again_;
    }
  }

  // Appends an entry and asks the model at once.
  void AppendOne() {
    const std::uint64_t index = log_.size() + 1;
    if (dice_.OneIn(12)) {
      AppendOpening(index);
      return;
    }
    if (dice_.OneIn(15)) {
      log_.push_back({Term(1), EntryKind::kBarrier, {}});
      expected_.push_back(std::nullopt);
      return;
    }
    if (dice_.OneIn(10)) {
      date_ += dice_.Roll(6);
      const std::uint64_t date = date_ - std::min<std::uint64_t>(date_, dice_.Roll(3));
      log_.push_back({Term(1), EntryKind::kExpire, Payload(Encode(Expire{date}))});
      expected_.push_back(std::nullopt);
      model_.PassTo(date);
      return;
    }
    if (!commands_.empty() && dice_.OneIn(4)) {  // sent again, perhaps long after
      const std::size_t back = std::min<std::size_t>(commands_.size(), 8);
      Append(commands_[commands_.size() - 1 - dice_.Roll(back)]);
      return;
    }
    Sent sent{0, 0, SomeTxn()};
    if (!sessions_seen_.empty() && !dice_.OneIn(5)) {
      const std::size_t back = std::min<std::size_t>(sessions_seen_.size(), 3);
      sent.session = sessions_seen_[sessions_seen_.size() - 1 - dice_.Roll(back)];
      std::uint64_t& last = last_seq_[sent.session];
      sent.seq = dice_.OneIn(3) ? last + dice_.Roll(4) : ++last;
      last = std::max(last, sent.seq);
    }
    commands_.push_back(sent);
    Append(sent);
  }

  struct Sent {
    std::uint64_t session;
    std::uint64_t seq;
    OwnedTxn txn;
  };
  void Append(const Sent& sent) {
    const std::uint64_t index = log_.size() + 1;
    log_.push_back(CommandEntry(EncodeTxns({*sent.txn}), sent.session, sent.seq));
    const Model::Result result = model_.Apply(index, sent.session, sent.seq, *sent.txn);
    if (result.took_effect != index) ++retries_;
    if (DecodeReply(result.reply)->status == S::kSessionUnknown) ++refused_;
    expected_.push_back(result);
  }

  // Applies what is missing, in batches of any size, and compares every result.
  void CatchUp() {
    while (bed_.next() <= log_.size()) {
      const std::size_t from = bed_.next() - 1;
      const std::size_t count = 1 + dice_.Roll(std::min<std::size_t>(log_.size() - from, 5));
      const std::vector<Entry> entries(log_.begin() + static_cast<std::ptrdiff_t>(from),
                                       log_.begin() + static_cast<std::ptrdiff_t>(from + count));
      const std::vector<ApplyResult> results = bed_.ApplyAll(entries);
      std::size_t r = 0;
      for (std::size_t i = from; i < from + count; ++i) {
        if (!expected_[i].has_value()) continue;
        ASSERT_LT(r, results.size());
        ASSERT_EQ(results[r].index, Index(i + 1));
        ASSERT_EQ(results[r].took_effect, Index(expected_[i]->took_effect));
        ASSERT_EQ(results[r].reply.bytes(), expected_[i]->reply) << "at " << i + 1;
        ++r;
      }
      ASSERT_EQ(r, results.size());
      bed_.ExpectDigestFromScratch();
      if (digests_.size() <= from + count) digests_.resize(from + count + 1);
      Digest& digest = digests_[from + count];
      // However the entries were batched, and however often they were replayed.
      if (digest != Digest{}) {
        ASSERT_EQ(digest, bed_.machine.digest());
      }
      digest = bed_.machine.digest();
    }
    ASSERT_EQ(bed_.machine.revision(), Revision(model_.revision()));
    ASSERT_EQ(bed_.machine.session_count(), model_.sessions());
    for (int i = 0; i < 2; ++i) {
      const std::string key = Key();
      if (key.size() <= 2) {
        ASSERT_EQ(bed_.Ask(GetTxn(key)), ReplyOf(S::kOk, model_.revision(), model_.Read(key)));
      }
      const std::string from = Key();
      const std::string to = dice_.OneIn(2) ? "" : Key();
      const std::size_t limit = dice_.Roll(6);
      ASSERT_EQ(bed_.Ask(RangeTxn(from, to, limit)),
                ReplyOf(S::kOk, model_.revision(), model_.Scan(from, to, limit)));
    }
  }

  // The map falls back by some batches; the log is replayed from there.
  void Crash() {
    bed_.map.FallBack(dice_.Roll(8));
    bed_.Reopen();
    if (::testing::Test::HasFatalFailure()) return;
    bed_.ExpectDigestFromScratch();
    replayed_ += log_.size() + 1 - bed_.next();
    CatchUp();
  }

  Dice dice_;
  Bed bed_;
  Model model_;
  std::vector<Entry> log_;
  std::vector<std::optional<Model::Result>> expected_;
  std::vector<Digest> digests_;
  std::vector<std::uint64_t> sessions_seen_;
  std::map<std::uint64_t, std::uint64_t> last_seq_;
  std::vector<Sent> commands_;
  std::size_t retries_ = 0;
  std::size_t refused_ = 0;
  std::size_t replayed_ = 0;
  std::uint64_t boot_ = 2;
  std::uint64_t opening_ = 1;
  std::uint64_t date_ = 0;
  std::size_t openings_again_ = 0;
};

TEST(KvModel, AnyLogGivesTheRepliesOfTheReferenceThroughCrashesAndRetries) {
  std::size_t retries = 0;
  std::size_t refused = 0;
  std::size_t replayed = 0;
  std::size_t openings_again = 0;
  for (std::uint64_t seed = 1; seed <= 150; ++seed) {
    SCOPED_TRACE(seed);
    History history(seed);
    history.Run(40);
    if (HasFatalFailure()) return;
    retries += history.retries();
    refused += history.refused();
    replayed += history.replayed();
    openings_again += history.openings_again();
  }
  // What the histories reach: else the test proves nothing about sessions and replays.
  EXPECT_GT(retries, 500u);
  EXPECT_GT(refused, 500u);
  EXPECT_GT(openings_again, 100u);
  EXPECT_GT(replayed, 1000u);
}

}  // namespace
}  // namespace quorate::kv_model_test
