#include "sim/history/reference_model.h"

#include <algorithm>

#include "engine/base/check.h"
#include "engine/eventual/collect.h"
#include "engine/kv/envelope.h"
#include "engine/kv/expire.h"
#include "engine/mode/switch.h"
#include "engine/rows/quota.h"
#include "sim/history/late_model.h"
#include "sim/history/old_commands.h"

namespace quorate::sim {
namespace {

KvReply WithoutRows(KvReply reply) {
  reply.rows.clear();
  reply.continuation.reset();
  reply.results.clear();
  return reply;
}

bool IsSeen(const EntryEffect::Kind kind) {
  return kind == EntryEffect::Kind::kApplied || kind == EntryEffect::Kind::kTooLate;
}

}  // namespace

ReferenceModel::ReferenceModel(const KvLimits& limits, Index start)
    : limits_(limits),
      start_(start),
      applied_(start),
      horizon_(start),
      history_(limits),
      late_(std::make_unique<LateModel>(limits)) {
  revisions_.push_back({start, Revision(0)});
  dates_.push_back({start, 0});
  stored_keys_[start] = 0;
  strong_eras_[Index()] = 0;
}

ReferenceModel::~ReferenceModel() = default;

// ---- entries ------------------------------------------------------------------------------------------

const EntryEffect& ReferenceModel::Apply(Index index, const Entry& entry) {
  REQUIRE(index == Next(applied_));
  const Revision before = revision_;
  effects_.push_back(Decide(index, entry));
  late_->EndEntry();
  applied_ = index;
  history_.RecordStaged(history::Signed(revision_));
  history_.Seal(index, mode_.mode == Mode::kEventual);
  if (revision_ != before) revisions_.push_back({index, revision_});
  if (size_.rows() != stored_keys_.rbegin()->second) stored_keys_[index] = size_.rows();
  const EntryEffect& effect = effects_.back();
  traces_.push_back({effect.took_effect, effect.reply_bytes});
  return effect;
}

EntryEffect ReferenceModel::Decide(Index index, const Entry& entry) {
  EntryEffect effect;
  switch (entry.kind) {
    case EntryKind::kBarrier:
    case EntryKind::kConfiguration:
    case EntryKind::kClusterVersion:
    case EntryKind::kRetireOrigin:
      break;
    case EntryKind::kRelease: {
      const std::optional<Release> release = DecodeRelease(entry.payload.bytes());
      if (release && mode_.mode == Mode::kEventual && release->era == mode_.era)
        late_->OnRelease(index, *release);
      break;
    }
    case EntryKind::kLate:
      ApplyLate(index, entry.payload.bytes());
      break;
    case EntryKind::kStrip: {
      const std::optional<Strip> strip = DecodeStrip(entry.payload.bytes());
      if (strip && mode_.mode == Mode::kEventual && mode_.phase <= Phase::kPredrain &&
          strip->era == mode_.era)
        collected_.push_back({{strip->era, ~std::uint64_t{0}, 0xffff}, strip->end});
      break;
    }
    case EntryKind::kCollect: {
      const std::optional<Collect> collect = DecodeCollect(entry.payload.bytes());
      const bool open = mode_.phase == Phase::kSteady || mode_.phase == Phase::kPredrain;
      if (!collect || mode_.mode != Mode::kEventual || !open || collect->era != mode_.era) break;
      dates_.push_back({index, std::max(dates_.back().date_ms, collect->upto.value() >> 16)});
      collected_.push_back({{collect->era, collect->upto.value(), 0xffff}, collect->end.over});
      late_->OnCollect(collected_.back().upto, collect->stores_horizon);
      break;
    }
    case EntryKind::kExpire: {
      const std::optional<Expire> expire = DecodeExpire(entry.payload.bytes());
      if (!expire || mode_.mode != Mode::kStrong) break;
      if (history_.now().is_configured) {
        ExpireWithEvents(expire->upto_ms, index);
        break;
      }
      const bool ends = !ends_.empty() && ends_.begin()->first <= expire->upto_ms;
      PassTo(expire->upto_ms, index);
      if (ends) revision_ = Next(revision_);
      const std::size_t most = std::max<std::size_t>(limits_.max_expired_rows, 1);
      for (const auto& [expiry_ms, key] : size_.FirstOver(dates_.back().date_ms, most)) {
        late_->OnExpiredRowRemoved(key, expire->has_expiry_markers);
        size_.Put(key, std::nullopt, 0);
      }
      break;
    }
    case EntryKind::kRestartHistory:
      if (const std::string_view payload = entry.payload.bytes(); payload.size() == 9) {
        const std::uint64_t tenths = Decoder(payload).U64() / 10'000;
        const std::uint64_t turned = first_origin_ + 16'385 + tenths % 32'767;
        origin_ = first_origin_ = static_cast<std::uint16_t>(16'384 + turned % 32'768);
      }
      RestartHistoryAfter(history::Signed(revision_) + history::kRecoveryJump);
      break;
    case EntryKind::kOpenSession:
      return DecideOpening(index, entry.payload.bytes());
    case EntryKind::kCommand:
    case EntryKind::kSizedCommand:
      return DecideCommand(index, entry);
    case EntryKind::kSwitchMode:
      return DecideSwitch(index, entry.payload.bytes());
    case EntryKind::kSwitchStep:
      return DecideStep(index, entry.payload.bytes());
    case EntryKind::kSetQuota:
      return DecideQuota(index, entry.payload.bytes());
  }
  effect.took_effect = index;
  return effect;
}

// Late writes ignore the quota.
void ReferenceModel::ApplyLate(Index index, std::string_view payload) {
  const auto row = [this](const std::string& key) -> std::optional<ModelRow> {
    const RowVersion& current = Current(key);
    if (!current.value) return std::nullopt;
    return ModelRow{*current.value, current.version, current.expiry_ms};
  };
  const auto store = [&](const std::vector<KeyWrite>& changes) {
    for (const KeyWrite& write : changes) Write(index, write.key, write.value, write.expiry_ms);
    return revision_ = Next(revision_);
  };
  late_->Apply({index, mode_, history_.now().is_configured, row, store}, payload);
}

void ReferenceModel::PassTo(std::uint64_t date_ms, Index index) {
  while (!ends_.empty() && ends_.begin()->first <= date_ms) {
    const std::string key = ends_.begin()->second;
    Store(index, key, std::nullopt, 0);
    over_.insert(key);
  }
  dates_.push_back({index, std::max(dates_.back().date_ms, date_ms)});
}

std::uint64_t ReferenceModel::DateAt(Index at) const {
  const auto behind = std::upper_bound(dates_.begin(), dates_.end(), at,
                                       [](Index i, const DateSince& one) { return i < one.since; });
  INVARIANT(behind != dates_.begin());
  return std::prev(behind)->date_ms;
}

std::uint32_t ReferenceModel::StrongEraAt(Index at) const {
  return std::prev(strong_eras_.upper_bound(at))->second;
}

EntryEffect ReferenceModel::DecideOpening(Index index, std::string_view payload) {
  EntryEffect effect;
  effect.kind = EntryEffect::Kind::kOpened;
  effect.took_effect = index;
  Nonce nonce;
  std::string_view rest;
  if (DecodeNonce(payload, nonce, rest)) {
    const std::uint64_t width = std::max<std::uint64_t>(limits_.nonce_window, 1);
    const std::pair life(nonce.incarnation, nonce.boot);
    const auto known = askers_.find(nonce.node);
    if (known != askers_.end() && known->second.life == life) {
      const auto& opened = known->second.opened;
      if (const auto first = opened.find(nonce.seq); first != opened.end()) {
        effect.kind = EntryEffect::Kind::kRetried;
        effect.took_effect = first->second;
        return effect;
      }
    }
    const bool former = known != askers_.end() && life < known->second.life;
    const bool behind = known != askers_.end() && life == known->second.life &&
                        nonce.seq.value() + width <= known->second.opened.rbegin()->first.value();
    if (former || behind) {
      effect.kind = EntryEffect::Kind::kSessionUnknown;
      effect.reply = Refuse(ReplyStatus::kSessionUnknown);
      effect.reply_bytes = DigestOf(EncodeReply(effect.reply));
      return effect;
    }
    if (mode_.mode != Mode::kStrong) return TooLate(index);
    if (rest == kImplicitSessionTag) ReplaceImplicitSessions(nonce, SessionId(index.value()));
    Asker& asker = askers_[nonce.node];
    if (asker.life != life) asker = {life, {}, {}};
    asker.last_used = index;
    asker.opened[nonce.seq] = index;
    while (asker.opened.begin()->first.value() + width <= asker.opened.rbegin()->first.value())
      asker.opened.erase(asker.opened.begin());
    if (askers_.size() > limits_.max_nonce_nodes) {
      askers_.erase(std::min_element(askers_.begin(), askers_.end(), [](auto& a, auto& b) {
        return a.second.last_used < b.second.last_used;
      }));
    }
  }
  if (mode_.mode != Mode::kStrong) return TooLate(index);
  OpenSession(SessionId(index.value()), index);
  return effect;
}

EntryEffect ReferenceModel::TooLate(Index index) const {
  EntryEffect effect;
  effect.kind = EntryEffect::Kind::kTooLate;
  effect.took_effect = index;
  effect.reply = Refuse(ReplyStatus::kWrongEpoch);
  effect.reply_bytes = DigestOf(EncodeReply(effect.reply));
  return effect;
}

// Who asks again for what was done, or is being done, is told so.
EntryEffect ReferenceModel::DecideSwitch(Index index, std::string_view payload) {
  EntryEffect effect;
  effect.kind = EntryEffect::Kind::kSwitched;
  effect.took_effect = index;
  const std::optional<SwitchMode> wanted = DecodeSwitchMode(payload);
  if (!wanted) {
    effect.kind = EntryEffect::Kind::kMalformed;
    effect.reply = Refuse(ReplyStatus::kMalformed);
    effect.reply_bytes = DigestOf(EncodeReply(effect.reply));
    return effect;
  }
  SwitchReply told;
  const bool under_way = mode_.phase != Phase::kSteady;
  const bool in_force = wanted->to == mode_.mode && !under_way;
  const std::uint64_t asked = wanted->epoch;
  const std::uint64_t now = mode_.epoch;
  if (wanted->to == Mode::kStrong) {
    if (under_way && (wanted->absent.empty() || wanted->absent == mode_.absent)) {
      // The epoch that it began, the one that it ended, or after its fence the one before that.
      const bool fenced = mode_.phase != Phase::kPredrain;
      const bool known = asked == now || asked + 1 == now || (fenced && asked + 2 == now);
      told.status = known ? SwitchStatus::kUnderWay : SwitchStatus::kOtherEpoch;
    } else if (in_force) {
      told.status =
          asked <= now && now <= asked + 3 ? SwitchStatus::kSwitched : SwitchStatus::kOtherEpoch;
    } else if (asked == now && !wanted->absent.empty() && history_.now().is_configured) {
      told.status = SwitchStatus::kHasHistory;
    } else if (asked == now && !wanted->absent.empty() && late_->IsFull()) {
      told.status = SwitchStatus::kLateListFull;
    } else if (asked == now) {
      told.status = SwitchStatus::kUnderWay;
      mode_ = ModeState{Mode::kEventual, mode_.era, mode_.epoch + 1, Phase::kPredrain, index};
      mode_.absent = wanted->absent;
    } else {
      told.status = SwitchStatus::kOtherEpoch;
    }
  } else if (under_way && asked == now) {
    EndSwitch();
    mode_.given_up = GivenUp::kByOrder;
  } else if (!in_force && asked == now &&
             (wanted->force ? late_->now().policy.is_allowed : late_->now().is_open())) {
    told.status = SwitchStatus::kAwaitsLateWrites;
  } else if (!in_force && asked == now) {
    mode_ = ModeState{Mode::kEventual, mode_.era + 1, mode_.epoch + 1};
    era_began_ = index;
  } else if (!in_force || (asked != now && asked + 1 != now)) {
    told.status = SwitchStatus::kOtherEpoch;
  }
  told.now = mode_;
  effect.reply_bytes = DigestOf(Encode(told));
  return effect;
}

// A copy that comes late finds another change than the one that it follows.
EntryEffect ReferenceModel::DecideQuota(Index index, std::string_view payload) {
  EntryEffect effect;
  effect.kind = EntryEffect::Kind::kQuotaSet;
  effect.took_effect = index;
  const std::optional<SetQuota> wanted = DecodeSetQuota(payload);
  if (!wanted) {
    effect.kind = EntryEffect::Kind::kMalformed;
    effect.reply = Refuse(ReplyStatus::kMalformed);
    effect.reply_bytes = DigestOf(EncodeReply(effect.reply));
    return effect;
  }
  QuotaReply told;
  if (wanted->follows == quota_.change) {
    quota_ = {wanted->quota, quota_.change + 1};
    size_.SetQuota(wanted->quota.rows, wanted->quota.bytes);
    told.set = true;
  } else {
    told.set = wanted->follows + 1 == quota_.change && wanted->quota == quota_.quota;
  }
  told.now = quota_;
  effect.reply_bytes = DigestOf(Encode(told));
  return effect;
}

void ReferenceModel::EndSwitch() { mode_ = ModeState{mode_.mode, mode_.era, mode_.epoch + 1}; }

EntryEffect ReferenceModel::DecideStep(Index index, std::string_view payload) {
  EntryEffect effect;
  effect.took_effect = index;
  const std::optional<SwitchStep> step = DecodeSwitchStep(payload);
  if (!step || mode_.phase == Phase::kSteady || step->change != mode_.change) return effect;
  const bool fenced = mode_.phase != Phase::kPredrain;
  if (step->kind == StepKind::kFence && !fenced) {
    mode_.phase = Phase::kFenced;
    mode_.fence = index;
    ++mode_.epoch;
  } else if (step->kind == StepKind::kCut && mode_.phase == Phase::kFenced) {
    mode_.phase = Phase::kDraining;
    mode_.cut = step->upto;
  } else if (step->kind == StepKind::kAbort) {
    EndSwitch();
    mode_.given_up = step->why;
    mode_.blocked_by = step->blocked_by;
  } else if (step->kind == StepKind::kComplete && fenced) {
    late_->OnComplete(index, mode_, *step);
    mode_ = ModeState{Mode::kStrong, mode_.era + 1, mode_.epoch + 1};
    era_began_ = index;
    revision_ = Next(revision_);
    RestartHistoryAfter(history::Signed(revision_) - 1);
    effect.kind = EntryEffect::Kind::kEraEnded;
    strong_eras_[index] = mode_.era;
    effect.cut = step->upto;
    effect.date_ms = step->date_ms;
    dates_.push_back({index, std::max(dates_.back().date_ms, step->date_ms)});
  }
  return effect;
}

void ReferenceModel::Rebase(const EraOutcome& merged) {
  const std::vector<ReplyRow>& rows = merged.rows;
  std::map<std::string, const ReplyRow*, std::less<>> wanted;
  for (const ReplyRow& row : rows) {
    const bool is_over = row.expiry_ms != 0 && row.expiry_ms <= dates_.back().date_ms;
    if (row.value && !is_over) wanted.emplace(row.key, &row);
  }
  late_->OnRebase(merged);
  size_.Rebase(rows, collected_);
  stored_keys_[applied_] = size_.rows();
  collected_.clear();
  const auto put = [&](const std::string& key, RowVersion row) {
    const auto at = rows_.try_emplace(key).first;
    at->second.push_back(std::move(row));
    superseded_.push_back({applied_, at});
  };
  std::vector<std::string> gone;
  for (const auto& [key, versions] : rows_) {
    if (versions.back().value && !wanted.contains(key)) gone.push_back(key);
  }
  for (const std::string& key : gone) put(key, {applied_, Version{}, std::nullopt});
  ends_.clear();
  for (const auto& [key, row] : wanted) {
    if (Current(key).version != row->version || Current(key).expiry_ms != row->expiry_ms)
      put(key, {applied_, row->version, row->value, row->expiry_ms});
    if (row->expiry_ms != 0) ends_.emplace(row->expiry_ms, key);
  }
  if (!history_.now().is_configured) return;
  AdoptRowsIntoHistory(applied_, merged.written);
  history_.Seal(applied_, false);
}

EntryEffect ReferenceModel::DecideCommand(Index index, const Entry& entry) {
  EntryEffect effect;
  effect.took_effect = index;
  effect.kind = EntryEffect::Kind::kMalformed;
  effect.reply = Refuse(ReplyStatus::kMalformed);
  Envelope envelope;
  if (DecodeEnvelope(entry, envelope)) {
    sizes_ = envelope.sizes.value_or(limits_.sizes());
    effect.session = envelope.session;
    effect.seq = envelope.seq;
    effect.command = DigestOf(envelope.command);
    submitter_ = envelope.submitter;
    const bool too_late = mode_.mode != Mode::kStrong || envelope.era != mode_.era ||
                          (submitter_ && late_->IsOvertaken(mode_.era, *submitter_));
    const bool in_session = envelope.session != SessionId(0);
    const auto session = sessions_.find(envelope.session);
    if (in_session && IsRefused(envelope)) {
      effect.kind = EntryEffect::Kind::kSessionUnknown;
      effect.reply = Refuse(ReplyStatus::kSessionUnknown);
    } else if (session != sessions_.end() && session->second.window.contains(envelope.seq)) {
      const Done& first = session->second.window.at(envelope.seq);
      Use(envelope.session, session->second, index);
      effect.kind = EntryEffect::Kind::kRetried;
      effect.took_effect = first.at;
      effect.reply = first.reply;
      effect.reply_bytes = first.reply_bytes;
      effect.without_rows = first.without_rows;
      return effect;
    } else if (too_late) {
      effect.kind = EntryEffect::Kind::kTooLate;
      effect.reply = Refuse(ReplyStatus::kWrongEpoch);
    } else if (const std::optional<KeyTxn> txn = DecodeKeyTxn(envelope.command)) {
      effect.kind = EntryEffect::Kind::kApplied;
      effect.reply = Execute(index, *txn);
    }
  }
  const std::string bytes = EncodeReply(effect.reply);
  effect.reply_bytes = DigestOf(bytes);
  if (IsSeen(effect.kind) && effect.session != SessionId(0)) {
    Remember(effect.session, effect.seq, effect, bytes.size());
  }
  return effect;
}

// ---- rows ---------------------------------------------------------------------------------------------

const ReferenceModel::RowVersion& ReferenceModel::Current(std::string_view key) const {
  static const RowVersion kAbsentRow{};
  const auto row = rows_.find(key);
  return row == rows_.end() ? kAbsentRow : row->second.back();
}

const ReferenceModel::RowVersion* ReferenceModel::VersionAt(const std::deque<RowVersion>& versions,
                                                            Index at) {
  const auto behind =
      std::upper_bound(versions.begin(), versions.end(), at,
                       [](Index i, const RowVersion& row) { return i < row.since; });
  if (behind == versions.begin()) return nullptr;
  const RowVersion& row = *std::prev(behind);
  return row.value ? &row : nullptr;
}

void ReferenceModel::Write(Index index, const std::string& key, std::optional<std::string> value,
                           std::uint64_t expiry_ms) {
  size_.Put(key, value ? std::optional<std::uint64_t>(value->size()) : std::nullopt, expiry_ms);
  Store(index, key, std::move(value), expiry_ms);
}

// What is over as it is written is there for nobody.
void ReferenceModel::Store(Index index, const std::string& key, std::optional<std::string> value,
                           std::uint64_t expiry_ms) {
  const auto row = rows_.try_emplace(key).first;
  std::deque<RowVersion>& versions = row->second;
  if (!versions.empty()) ends_.erase({versions.back().expiry_ms, key});
  if (value && expiry_ms != 0 && expiry_ms <= dates_.back().date_ms) {
    value.reset();
    over_.insert(key);
  }
  RowVersion written{index, Version{}, std::move(value)};
  if (written.value) {
    written.version = {mode_.era, index.value(), origin_};
    written.expiry_ms = expiry_ms;
    if (expiry_ms != 0) ends_.emplace(expiry_ms, key);
  }
  if (history_.now().is_configured) {
    history_.Stage(key, written.value
                            ? std::optional(ModelRow{*written.value, written.version, expiry_ms})
                            : std::nullopt);
  }
  if (!versions.empty() && versions.back().since == index) {
    versions.back() = std::move(written);  // a batch that writes a key twice
    return;
  }
  versions.push_back(std::move(written));
  superseded_.push_back({index, row});
}

Revision ReferenceModel::RevisionAt(Index at) const {
  const auto behind =
      std::upper_bound(revisions_.begin(), revisions_.end(), at,
                       [](Index i, const RevisionSince& entry) { return i < entry.since; });
  INVARIANT(behind != revisions_.begin());
  return std::prev(behind)->revision;
}

void ReferenceModel::Forget(Index horizon) {
  horizon = std::min(horizon, applied_);
  if (horizon <= horizon_) return;
  while (horizon_ < horizon) {
    effects_.pop_front();
    horizon_ = Next(horizon_);
  }
  while (!superseded_.empty() && superseded_.front().since <= horizon) {
    const auto [since, row] = superseded_.front();
    superseded_.pop_front();
    std::deque<RowVersion>& versions = row->second;
    while (versions.size() > 1 && versions[1].since <= horizon) versions.pop_front();
    // An absence goes with its own note: an earlier one would leave that note without its row.
    if (versions.back().since == since && !versions.back().value) rows_.erase(row);
  }
  while (revisions_.size() > 1 && revisions_[1].since <= horizon) revisions_.pop_front();
  while (dates_.size() > 1 && dates_[1].since <= horizon) dates_.pop_front();
  history_.Forget(horizon);
  stored_keys_.erase(stored_keys_.begin(), std::prev(stored_keys_.upper_bound(horizon)));
}

// ---- questions ----------------------------------------------------------------------------------------

KvReply ReferenceModel::Answer(const Read& read, Index at) const {
  REQUIRE(horizon_ <= at && at <= applied_);
  if (read.form == Read::Form::kEncoded) return AnswerTransactions(read.encoded, at);
  if (read.form == Read::Form::kRange) return AnswerRange(read, at);
  const Revision revision = RevisionAt(at);
  if (read.key.size() > limits_.max_key_bytes) return {ReplyStatus::kTooBig, revision, {}, {}};
  const auto stored = rows_.find(read.key);
  const RowVersion* row = stored == rows_.end() ? nullptr : VersionAt(stored->second, at);
  if (row == nullptr) return {ReplyStatus::kNotFound, revision, {{read.key, {}, {}}}, {}};
  return {ReplyStatus::kOk, revision, {{read.key, row->version, row->value, row->expiry_ms}}, {}};
}

// As many rows as fit: a row too many, in number or once the bytes are reached, is where to go on.
KvReply ReferenceModel::AnswerRange(const Read& range, Index at) const {
  KvReply reply;
  reply.revision = RevisionAt(at);
  const std::uint64_t most = std::max<std::uint64_t>(limits_.max_range_rows, 1);
  const std::uint64_t limit = range.limit == 0 ? most : std::min(range.limit, most);
  std::size_t bytes = 0;
  for (auto row = rows_.lower_bound(range.key); row != rows_.end(); ++row) {
    if (!range.to.empty() && row->first >= range.to) break;
    const RowVersion* found = VersionAt(row->second, at);
    if (found == nullptr) continue;
    const bool full =
        reply.rows.size() == limit || (!reply.rows.empty() && bytes >= limits_.max_range_bytes);
    if (full) {
      reply.continuation = row->first;
      break;
    }
    bytes += row->first.size() + found->value->size();
    reply.rows.push_back({row->first, found->version, found->value, found->expiry_ms});
  }
  return reply;
}

std::vector<ReplyRow> ReferenceModel::RowsBetween(Index at,
                                                  const std::optional<std::string>& behind,
                                                  const std::optional<std::string>& last) const {
  std::vector<ReplyRow> rows;
  for (auto row = behind ? rows_.upper_bound(*behind) : rows_.begin(); row != rows_.end(); ++row) {
    if (last && row->first > *last) break;
    const RowVersion* found = VersionAt(row->second, at);
    if (found != nullptr)
      rows.push_back({row->first, found->version, found->value, found->expiry_ms});
  }
  return rows;
}

const EntryEffect* ReferenceModel::EffectAt(Index at) const {
  REQUIRE(start_ < at && at <= applied_);
  if (at <= horizon_) return nullptr;
  return &effects_[at.value() - horizon_.value() - 1];
}

const ReferenceModel::Trace& ReferenceModel::TraceAt(Index at) const {
  REQUIRE(start_ < at && at <= applied_);
  return traces_[at.value() - start_.value() - 1];
}

// ---- sessions -----------------------------------------------------------------------------------------

void ReferenceModel::OpenSession(SessionId id, Index index) {
  const std::size_t most = std::max<std::size_t>(limits_.max_sessions, 1);
  Use(id, sessions_[id], index);
  auto& by_use = by_use_[IsNamed(id)];
  while (by_use.size() > most) {
    const auto oldest = by_use.begin();
    sessions_.erase(oldest->second);
    by_use.erase(oldest);
    ++evictions_;
  }
}

void ReferenceModel::ReplaceImplicitSessions(const Nonce& opening, SessionId id) {
  auto& by_boot = implicit_[opening.node];
  const std::pair boot(opening.incarnation, opening.boot);
  by_boot.emplace(boot, id);
  for (; by_boot.begin()->first < boot; by_boot.erase(by_boot.begin())) {
    const auto ended = sessions_.extract(by_boot.begin()->second);
    if (ended) by_use_[false].erase(ended.mapped().last_used);
  }
}

bool ReferenceModel::IsRefused(const Envelope& envelope) const {
  const auto session = sessions_.find(envelope.session);
  const bool is_there = session != sessions_.end();
  if (envelope.seq <= (is_there ? session->second.floor : SessionSeq(0))) return true;
  if (!IsNamed(envelope.session)) return !is_there;
  if (is_there && session->second.window.contains(envelope.seq)) return false;
  const auto& named = by_use_[true];
  return named.size() >= std::max<std::size_t>(limits_.max_sessions, 1) &&
         named.upper_bound(Next(envelope.since)) == named.begin();
}

void ReferenceModel::Use(SessionId id, Session& session, Index index) {
  by_use_[IsNamed(id)].erase(session.last_used);
  session.last_used = index;
  by_use_[IsNamed(id)][index] = id;
}

void ReferenceModel::Remember(SessionId id, SessionSeq seq, const EntryEffect& effect,
                              std::size_t reply_size) {
  if (!sessions_.contains(id)) OpenSession(id, effect.took_effect);
  Session& session = sessions_.at(id);
  Use(id, session, effect.took_effect);
  const std::string bare = EncodeReply(WithoutRows(effect.reply));
  const bool is_too_long = !effect.reply.results.empty() &&
                           reply_size > limits_.max_range_bytes + limits_.session_window_bytes;
  session.window[seq] =
      is_too_long ? Done{effect.took_effect, 0, DigestOf(bare), WithoutRows(effect.reply), true}
                  : Done{effect.took_effect, reply_size - bare.size(), effect.reply_bytes,
                         effect.reply, false};
  session.bytes += session.window[seq].bytes;
  session.highest = std::max(session.highest, seq);
  const std::uint64_t width = std::max<std::uint64_t>(limits_.session_window, 1);
  if (session.highest.value() > width) {
    session.floor = std::max(session.floor, SessionSeq(session.highest.value() - width));
  }
  while (session.window.begin()->first <= session.floor) DropLowest(session);
  for (auto& [number, done] : session.window) {
    if (session.bytes <= limits_.session_window_bytes) break;
    if (number == seq || done.bytes == 0) continue;
    session.bytes -= done.bytes;
    const KvReply left = WithoutRows(done.reply);
    done = {done.at, 0, DigestOf(EncodeReply(left)), left, true};
  }
}

void ReferenceModel::DropLowest(Session& session) {
  const auto lowest = session.window.begin();
  session.floor = std::max(session.floor, lowest->first);
  session.bytes -= lowest->second.bytes;
  session.window.erase(lowest);
}

}  // namespace quorate::sim
