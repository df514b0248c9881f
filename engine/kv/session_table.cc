#include "engine/kv/session_table.h"

#include <algorithm>
#include <functional>
#include <string>
#include <utility>

#include "engine/rows/row.h"
#include "engine/rows/scan.h"

namespace quorate {
namespace {

struct ReplyKey {
  SessionId session;
  std::uint32_t slot = 0;
};
struct StoredReply {
  SessionSeq seq;
  SessionSeq floor;
  Index took_effect;
  std::string_view reply;
  ReplyHead head;
};

std::string HeaderKey(SessionId id) {
  std::string key;
  AppendOrdered(id.value(), key);
  return key;
}

bool DecodeHeaderKey(std::string_view bytes, SessionId& id) {
  Decoder decoder(bytes);
  id = SessionId(TakeOrdered(decoder));
  return decoder.done() && id != SessionId(0);
}

// Sorts before every session: the number 0 is none's.
std::string NonceKey(NodeId node) {
  std::string key;
  AppendOrdered(0, key);
  AppendOrdered(node.value(), key);
  return key;
}

// An opening is answered with nothing but the place where it took effect.
bool IsEmpty(std::string_view reply) { return reply.empty(); }

bool DecodeNonceKey(std::string_view bytes, NodeId& node) {
  Decoder decoder(bytes);
  const std::uint64_t zero = TakeOrdered(decoder);
  const std::uint64_t number = TakeOrdered(decoder);
  node = NodeId(static_cast<std::uint32_t>(number));
  return decoder.done() && zero == 0 && number == node.value() && number != 0;
}

// Only what no reply's row tells: the last use that recorded none, and an implicit session's owner.
std::string EncodeHeader(Index touched, const std::optional<Nonce>& owner) {
  std::string out;
  Encoder(out).Varint(touched.value());
  if (owner) out += EncodeNonce(*owner);
  return out;
}

bool DecodeHeader(std::string_view bytes, Index& touched, std::optional<Nonce>& owner) {
  Decoder decoder(bytes);
  touched = Index(decoder.Varint());
  std::string_view rest = decoder.Rest();
  if (!decoder.ok() || touched == Index(0)) return false;
  return rest.empty() || (DecodeNonce(rest, owner.emplace(), rest) && rest.empty());
}

std::string ReplyKeyOf(SessionId id, std::uint32_t slot) {
  std::string key;
  AppendOrdered(id.value(), key);
  AppendOrdered(slot, key);
  return key;
}

bool DecodeReplyKey(std::string_view bytes, ReplyKey& key) {
  Decoder decoder(bytes);
  key.session = SessionId(TakeOrdered(decoder));
  const std::uint64_t slot = TakeOrdered(decoder);
  key.slot = static_cast<std::uint32_t>(slot);
  return decoder.done() && key.session != SessionId(0) && key.slot == slot;
}

bool DecodeStoredReply(std::string_view bytes, StoredReply& stored) {
  Decoder decoder(bytes);
  stored.seq = SessionSeq(decoder.Varint());
  stored.floor = SessionSeq(decoder.Varint());
  stored.took_effect = Index(decoder.Varint());
  stored.reply = decoder.Rest();
  return decoder.ok() && stored.seq > stored.floor && stored.took_effect != Index(0) &&
         DecodeReplyHead(stored.reply, stored.head);
}

// What the rows of a reply take.
std::size_t BytesBeyondHead(std::string_view reply, const ReplyHead& head) {
  const std::size_t alone = EncodeReplyHead(head).size();
  return reply.size() > alone ? reply.size() - alone : 0;
}

}  // namespace

SessionTable::SessionTable(const KvLimits& limits)
    : max_sessions_(std::max<std::size_t>(limits.max_sessions, 1)),
      window_(std::max<std::size_t>(limits.session_window, 1)),
      window_bytes_(limits.session_window_bytes),
      nonce_window_(std::max<std::size_t>(limits.nonce_window, 1)),
      max_nonce_nodes_(limits.max_nonce_nodes) {}

// ---- loading --------------------------------------------------------------------------------------------

absl::Status SessionTable::Load(const MapPort& map, const MapSpace& space) {
  REQUIRE(sessions_.empty());
  const auto load_header = [&](const MapRow& row) -> absl::StatusOr<ScanStep> {
    if (absl::Status loaded = LoadHeader(row); !loaded.ok()) return loaded;
    return ScanStep::kGoOn;
  };
  const auto load_reply = [&](const MapRow& row) -> absl::StatusOr<ScanStep> {
    if (absl::Status loaded = LoadReply(row); !loaded.ok()) return loaded;
    return ScanStep::kGoOn;
  };
  const ScanRange headers{Table::kSession, {}, std::nullopt, kScanPage};
  if (absl::Status s = ScanRows(map, space, headers, load_header); !s.ok()) return s;
  const ScanRange replies{Table::kSessionReply, {}, std::nullopt, kScanPage};
  if (absl::Status s = ScanRows(map, space, replies, load_reply); !s.ok()) return s;
  for (auto& [id, session] : sessions_) {
    if (absl::Status s = FinishLoading(id, session); !s.ok()) return s;
  }
  return absl::OkStatus();
}

absl::Status SessionTable::LoadHeader(const MapRow& row) {
  SessionId id;
  Index touched;
  std::optional<Nonce> owner;
  NodeId node;
  if (DecodeNonceKey(row.key, node)) {
    if (!nonces_.DecodeRow(node, row.value, IsEmpty))
      return absl::DataLossError("stored nonces are none");
    digest_ += nonce_digests_[node] = DigestOfMapRow(Table::kSession, row.key, row.value);
    return absl::OkStatus();
  }
  if (!DecodeHeaderKey(row.key, id) || !DecodeHeader(row.value, touched, owner)) {
    return absl::DataLossError("a stored session is none");
  }
  Session& session = sessions_[id];
  session.touched = session.last_used = touched;
  session.owner = owner;
  session.header_digest = DigestOfMapRow(Table::kSession, row.key, row.value);
  digest_ += session.header_digest;
  return absl::OkStatus();
}

absl::Status SessionTable::LoadReply(const MapRow& row) {
  ReplyKey key;
  StoredReply stored;
  if (!DecodeReplyKey(row.key, key) || !DecodeStoredReply(row.value, stored)) {
    return absl::DataLossError("a stored session reply is none");
  }
  const auto at = sessions_.find(key.session);
  if (at == sessions_.end()) return absl::DataLossError("a stored reply of no session");
  Session& session = at->second;
  session.max_seq = std::max(session.max_seq, stored.seq);
  session.floor = std::max(session.floor, stored.floor);
  session.last_used = std::max(session.last_used, stored.took_effect);
  const std::uint64_t digest = DigestOfMapRow(Table::kSessionReply, row.key, row.value);
  digest_ += digest;
  const std::size_t bytes = BytesBeyondHead(stored.reply, stored.head);
  session.window_bytes += bytes;
  session.window.push_back({stored.seq, stored.took_effect, stored.head, key.slot, bytes, digest});
  return absl::OkStatus();
}

absl::Status SessionTable::FinishLoading(SessionId id, Session& session) {
  std::vector<Recorded>& window = session.window;
  const auto before = [](const Recorded& a, const Recorded& b) { return a.seq < b.seq; };
  std::sort(window.begin(), window.end(), before);
  const bool twice =
      std::adjacent_find(window.begin(), window.end(), std::not_fn(before)) != window.end();
  if (twice || (!window.empty() && window.front().seq <= session.floor))
    return absl::DataLossError("a stored reply outside its session's window");
  if (!KindOf(id).emplace(session.last_used, id).second)
    return absl::DataLossError("two sessions were last used by the same entry");
  return absl::OkStatus();
}

bool SessionTable::IsRow(Table table, std::string_view key, std::string_view value) {
  SessionId id;
  Index touched;
  std::optional<Nonce> owner;
  ReplyKey reply_key;
  StoredReply stored;
  NodeId node;
  switch (table) {
    case Table::kSession:
      if (DecodeNonceKey(key, node)) return NonceTable().DecodeRow(node, value, IsEmpty);
      return DecodeHeaderKey(key, id) && DecodeHeader(value, touched, owner);
    case Table::kSessionReply:
      return DecodeReplyKey(key, reply_key) && DecodeStoredReply(value, stored);
    case Table::kMeta:
    case Table::kRow:
    case Table::kTombstone:
    case Table::kExpiry:
    case Table::kLost:
    case Table::kLate:
    case Table::kHistory:
    case Table::kChanges:
    case Table::kChangeIndex:
      break;
  }
  UNREACHABLE("not a table of sessions");
}

absl::StatusOr<std::string> SessionTable::ReadReply(const MapPort& map, const MapSpace& space,
                                                    SessionId id, SessionSeq seq) const {
  const auto session = sessions_.find(id);
  const Recorded* const recorded = session == sessions_.end() ? nullptr : session->second.Find(seq);
  REQUIRE(recorded != nullptr);
  absl::StatusOr<std::optional<std::string>> row =
      map.Get(space, Table::kSessionReply, ReplyKeyOf(id, recorded->slot));
  if (!row.ok()) return row.status();
  StoredReply stored;
  if (!row->has_value() || !DecodeStoredReply(**row, stored) || stored.seq != seq) {
    return absl::DataLossError("the reply to a retried command is not in the map");
  }
  return std::string(stored.reply);
}

// ---- applying -------------------------------------------------------------------------------------------

const SessionTable::Recorded* SessionTable::Session::Find(SessionSeq seq) const {
  const auto at =
      std::lower_bound(window.begin(), window.end(), seq,
                       [](const Recorded& recorded, SessionSeq s) { return recorded.seq < s; });
  return at == window.end() || at->seq != seq ? nullptr : &*at;
}

// Whatever has gone was last used before all that are left.
bool SessionTable::MayHaveEvictedNamed(Index used_after) const {
  return named_.size() >= max_sessions_ && named_.begin()->first.value() - 1 > used_after.value();
}

SessionTable::Verdict SessionTable::Judge(const Envelope& envelope) const {
  const SessionSeq seq = envelope.seq;
  const bool named = IsNamed(envelope.session);
  // Though the session is there: another command may have begun it anew.
  const Verdict unrecorded{
      named && MayHaveEvictedNamed(envelope.since) ? Judgement::kUnknown : Judgement::kNew,
      Index(0)};
  const auto at = sessions_.find(envelope.session);
  if (at == sessions_.end())
    return named && seq != SessionSeq() ? unrecorded : Verdict{Judgement::kUnknown, Index(0)};
  const Session& session = at->second;
  if (seq > session.max_seq) return unrecorded;
  if (seq <= session.floor) return {Judgement::kUnknown, Index(0)};
  const Recorded* const in_window = session.Find(seq);
  // A gap within the window: sequence numbers may arrive out of order.
  if (in_window == nullptr) return unrecorded;
  Verdict retry{Judgement::kRetry, in_window->took_effect};
  if (in_window->bytes == 0) retry.reply = in_window->head;
  return retry;
}

SessionTable::Verdict SessionTable::JudgeOpening(std::string_view nonce_bytes) const {
  Nonce nonce;
  std::string_view rest;
  if (!DecodeNonce(nonce_bytes, nonce, rest)) return {Judgement::kNew, Index(0)};
  const NonceTable::Verdict verdict = nonces_.Judge(nonce, nonce_window_);
  switch (verdict.judgement) {
    case NonceTable::Judgement::kNew:
      return {Judgement::kNew, Index(0)};
    case NonceTable::Judgement::kRetry:
      return {Judgement::kRetry, verdict.took_effect};
    case NonceTable::Judgement::kForgotten:
      return {Judgement::kUnknown, Index(0)};
  }
  UNREACHABLE("a nonce's judgement");
}

SessionTable::Verdict SessionTable::Open(Index index, std::string_view nonce_bytes,
                                         std::vector<MapChange>& changes) {
  const Verdict verdict = JudgeOpening(nonce_bytes);
  if (verdict.judgement != Judgement::kNew) return verdict;
  Nonce nonce;
  std::string_view rest;
  std::optional<Nonce> owner;
  if (DecodeNonce(nonce_bytes, nonce, rest)) {
    const NodeId evicted = nonces_.Record(nonce, index, {}, nonce_window_, max_nonce_nodes_);
    if (evicted != NodeId()) ForgetNonces(evicted, changes);
    if (std::find(nonces_changed_.begin(), nonces_changed_.end(), nonce.node) ==
        nonces_changed_.end()) {
      nonces_changed_.push_back(nonce.node);
    }
    if (rest == kImplicitSessionTag) owner = nonce;
  }
  if (owner) CloseEarlierBoots(*owner, changes);
  const SessionId id(index.value());
  Begin(id, index, changes);
  sessions_.at(id).owner = owner;
  return {Judgement::kNew, index};
}

// Their requests ended with their boot, so no reply is awaited, and a late copy of a command is refused.
void SessionTable::CloseEarlierBoots(const Nonce& opening, std::vector<MapChange>& changes) {
  std::vector<SessionId> ended;
  for (const auto& [id, session] : sessions_) {
    const std::optional<Nonce>& owner = session.owner;
    if (owner && owner->node == opening.node &&
        std::pair(owner->incarnation, owner->boot) < std::pair(opening.incarnation, opening.boot))
      ended.push_back(id);
  }
  SOMETIMES(!ended.empty(), "kv.session_of_earlier_boot_closed");
  for (const SessionId id : ended) Evict(id, changes);
}

void SessionTable::Begin(SessionId id, Index index, std::vector<MapChange>& changes) {
  ByLastUse& kind = KindOf(id);
  while (kind.size() >= max_sessions_) Evict(kind.begin()->second, changes);
  const auto [at, is_new] = sessions_.try_emplace(id);
  REQUIRE(is_new);
  Touch(id, index);
}

void SessionTable::ForgetNonces(NodeId node, std::vector<MapChange>& changes) {
  digest_ -= nonce_digests_[node];
  nonce_digests_.erase(node);
  changes.push_back({Table::kSession, NonceKey(node), std::nullopt});
}

void SessionTable::Touch(SessionId id, Index index) {
  const auto at = sessions_.find(id);
  REQUIRE(at != sessions_.end());
  Session& session = at->second;
  Use(id, session, index);
  session.touched = index;
  if (session.header_changed) return;
  session.header_changed = true;
  header_changed_.push_back(id);
}

void SessionTable::Use(SessionId id, Session& session, Index index) {
  REQUIRE(index > session.last_used);
  ByLastUse& kind = KindOf(id);
  kind.erase(session.last_used);
  kind.emplace_hint(kind.end(), index, id);
  session.last_used = index;
}

void SessionTable::Record(SessionId id, SessionSeq seq, Index index, std::string_view reply,
                          std::vector<MapChange>& changes) {
  const bool begins = IsNamed(id) && !sessions_.contains(id);
  SOMETIMES(begins && named_.size() >= max_sessions_, "kv.named_session_evicted");
  if (begins) Begin(id, index, changes);
  const auto at = sessions_.find(id);
  REQUIRE(at != sessions_.end());
  Session& session = at->second;
  REQUIRE(seq > session.floor);
  if (!begins) Use(id, session, index);

  session.max_seq = std::max(session.max_seq, seq);
  if (session.max_seq.value() > window_) {
    session.floor = std::max(session.floor, SessionSeq(session.max_seq.value() - window_));
  }
  Recorded recorded{seq, index, {}, MoveWindow(id, session, changes)};
  const bool decoded = DecodeReplyHead(reply, recorded.head);
  REQUIRE(decoded);
  recorded.bytes = BytesBeyondHead(reply, recorded.head);
  Write(id, session, recorded, reply, changes);
  session.window_bytes += recorded.bytes;
  const auto place =
      std::upper_bound(session.window.begin(), session.window.end(), seq,
                       [](SessionSeq s, const Recorded& other) { return s < other.seq; });
  session.window.insert(place, recorded);
  MakeRoom(id, session, seq, changes);
}

void SessionTable::Write(SessionId id, const Session& session, Recorded& recorded,
                         std::string_view reply, std::vector<MapChange>& changes) {
  MapChange& change = changes.emplace_back();
  change.table = Table::kSessionReply;
  change.key = ReplyKeyOf(id, recorded.slot);
  std::string& row = change.value.emplace();
  row.reserve(reply.size() + 16);
  Encoder encoder(row);
  encoder.Varint(recorded.seq.value());
  encoder.Varint(session.floor.value());
  encoder.Varint(recorded.took_effect.value());
  encoder.Raw(reply);
  digest_ -= recorded.digest;
  recorded.digest = DigestOfMapRow(Table::kSessionReply, change.key, row);
  digest_ += recorded.digest;
}

// The first that goes leaves its row to the next reply. Where none goes, that takes the first that no other has.
std::uint32_t SessionTable::MoveWindow(SessionId id, Session& session,
                                       std::vector<MapChange>& changes) {
  std::vector<Recorded>& window = session.window;
  if (window.empty() || window.front().seq > session.floor) {
    std::vector<bool> taken(window.size() + 1);
    for (const Recorded& recorded : window) {
      if (recorded.slot < taken.size()) taken[recorded.slot] = true;
    }
    return static_cast<std::uint32_t>(std::find(taken.begin(), taken.end(), false) - taken.begin());
  }
  const std::uint32_t slot = window.front().slot;
  const auto end = std::find_if(window.begin(), window.end(), [&](const Recorded& recorded) {
    return recorded.seq > session.floor;
  });
  for (auto at = window.begin(); at != end; ++at) {
    digest_ -= at->digest;
    session.window_bytes -= at->bytes;
    if (at->slot != slot)
      changes.push_back({Table::kSessionReply, ReplyKeyOf(id, at->slot), std::nullopt});
  }
  window.erase(window.begin(), end);
  return slot;
}

// Each reply loses its rows once, so a command still writes O(1) rows. The newest keeps them: it is the one
// that is most likely to be asked for again.
void SessionTable::MakeRoom(SessionId id, Session& session, SessionSeq newest,
                            std::vector<MapChange>& changes) {
  for (Recorded& recorded : session.window) {
    if (session.window_bytes <= window_bytes_) return;
    if (recorded.bytes == 0 || recorded.seq == newest) continue;
    session.window_bytes -= std::exchange(recorded.bytes, 0);
    Write(id, session, recorded, EncodeReplyHead(recorded.head), changes);
  }
}

void SessionTable::Evict(SessionId id, std::vector<MapChange>& changes) {
  const auto at = sessions_.find(id);
  INVARIANT(at != sessions_.end());
  Session& session = at->second;
  for (const Recorded& recorded : session.window) {
    digest_ -= recorded.digest;
    changes.push_back({Table::kSessionReply, ReplyKeyOf(id, recorded.slot), std::nullopt});
  }
  digest_ -= session.header_digest;
  changes.push_back({Table::kSession, HeaderKey(id), std::nullopt});
  KindOf(id).erase(session.last_used);
  sessions_.erase(at);
}

void SessionTable::TakeHeaders(std::vector<MapChange>& changes) {
  for (const SessionId id : header_changed_) {
    const auto at = sessions_.find(id);
    if (at == sessions_.end()) continue;  // evicted by a later entry of the batch
    Session& session = at->second;
    session.header_changed = false;
    MapChange& change = changes.emplace_back();
    change.table = Table::kSession;
    change.key = HeaderKey(id);
    change.value = EncodeHeader(session.touched, session.owner);
    digest_ -= session.header_digest;
    session.header_digest = DigestOfMapRow(Table::kSession, change.key, *change.value);
    digest_ += session.header_digest;
  }
  header_changed_.clear();
  for (const NodeId node : nonces_changed_) {
    if (!nonces_.Has(node)) continue;  // its row went with a later entry of the batch
    MapChange& change = changes.emplace_back();
    change.table = Table::kSession;
    change.key = NonceKey(node);
    change.value = nonces_.EncodeRow(node);
    std::uint64_t& digest = nonce_digests_[node];
    digest_ -= digest;
    digest_ += digest = DigestOfMapRow(Table::kSession, change.key, *change.value);
  }
  nonces_changed_.clear();
}

}  // namespace quorate
