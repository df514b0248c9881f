#include "net/peer/link.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "engine/base/check.h"
#include "engine/base/match.h"

namespace quorate {

namespace {

// Far longer than the connection to a machine that is gone stays open.
constexpr Duration kTimeToYield = Seconds(10);
constexpr int kHellosToYield = 4;

// A later life, lived on a disk that knows nothing of the earlier one.
bool HasForgotten(const ConnNumber& life, BootNumber after, const ConnNumber& earlier) {
  return life.incarnation == earlier.incarnation && after < earlier.boot &&
         earlier.boot < life.boot;
}

}  // namespace

const char* NameOf(RejectReason reason) {
  switch (reason) {
    case RejectReason::kOtherCluster:
      return "other-cluster";
    case RejectReason::kOtherNode:
      return "other-node";
    case RejectReason::kOtherProtocol:
      return "other-protocol";
    case RejectReason::kOlderIncarnation:
      return "older-incarnation";
    case RejectReason::kOlderBoot:
      return "older-boot";
    case RejectReason::kOtherDisk:
      return "other-disk";
    case RejectReason::kOlderAttempt:
      return "older-attempt";
    case RejectReason::kOtherSession:
      return "other-session";
    case RejectReason::kOwnPast:
      return "own-past";
    case RejectReason::kOtherRestore:
      return "other-restore";
    case RejectReason::kSecondCopy:
      return "second-copy";
    case RejectReason::kLaterBoot:
      return "later-boot";
  }
  UNREACHABLE("RejectReason");
}

Link::Link(const Identity& self, BootNumber boot, NodeId peer, const LinkOptions& options)
    : self_(self.node),
      peer_(peer),
      cluster_(self.cluster),
      is_newcomer_(options.is_newcomer),
      hello_first_(options.hello_first),
      hello_max_(options.hello_max),
      silence_(options.silence),
      after_(options.last_boot.value_or(BootNumber(boot.value() - 1))),
      conn_{self.incarnation, boot, 1},
      past_boots_(options.past_boots),
      pause_(options.hello_first) {
  REQUIRE(self_ != NodeId{} && peer_ != NodeId{} && self_ != peer_);
  REQUIRE(boot > BootNumber{});
  REQUIRE(hello_first_ > Duration{} && hello_max_ >= hello_first_);
  SetRestores(options.restores);
  if (past_boots_.empty()) past_boots_.push_back({after_, {}});
  const auto met = options.met.find(peer);
  if (met == options.met.end()) return;
  // As if the first hello of that life had just come.
  peer_conn_ = ConnNumber{met->second.incarnation, met->second.boot, 1};
  peer_after_ = met->second.after;
  peer_life_ = met->second;
}

void Link::Enable(MonoTime now, LinkOutputs& out) {
  if (enabled_) return;
  enabled_ = true;
  Say(now, out);
}

void Link::Reset(MonoTime now, LinkOutputs& out) {
  pause_ = hello_first_;
  GoDown(now, out);
  ++conn_.number;
  Say(now, out);
}

void Link::OnFrame(MonoTime now, Frame frame, LinkOutputs& out) {
  std::visit(Match{
                 [&](const HelloFrame& hello) { OnHello(now, hello, out); },
                 [&](BatchFrame& batch) { OnBatch(now, std::move(batch), out); },
             },
             frame);
}

void Link::OnTimer(MonoTime now, LinkOutputs& out) {
  if (now < next_hello_) return;
  pause_ = std::min(pause_ * 2, hello_max_);
  Say(now, out);
}

std::optional<BatchFrame> Link::Pack(LinkSession session, std::vector<PeerMessage> messages,
                                     PersistSeq synced) {
  if (!up_ || session != last_session_) return std::nullopt;
  announced_ = std::max(announced_, synced);
  return BatchFrame{self_, peer_, conn_, *peer_conn_, std::move(messages), synced};
}

std::optional<RejectReason> Link::IsPast(const HelloFrame& hello) const {
  if (!peer_conn_.has_value()) return std::nullopt;
  const ConnNumber& known = *peer_conn_;
  if (hello.conn.incarnation < known.incarnation) return RejectReason::kOlderIncarnation;
  if (hello.conn.incarnation == known.incarnation && hello.conn.boot < known.boot)
    return RejectReason::kOlderBoot;
  if (hello.conn < known) return RejectReason::kOlderAttempt;
  if (HasForgotten(hello.conn, hello.conn_after, known)) return RejectReason::kOtherDisk;
  return std::nullopt;
}

bool Link::IsOfSecondCopy(MonoTime now, const HelloFrame& hello) const {
  return up_ && peer_conn_ && hello.conn.incarnation == peer_conn_->incarnation &&
         hello.conn.boot != peer_conn_->boot && now - heard_at_ < silence_;
}

// Whatever the cluster version, because the hellos of older protocols could not tell the two clusters apart.
void Link::SetRestores(std::uint32_t restores) {
  restores_ = restores;
  if (restores > 0) protocol_ = std::max(protocol_, kProtocolWithRestores);
}

void Link::SetCluster(ClusterVersion version, ClusterId id) {
  static_assert(kNewestProtocolVersion == kLatestClusterVersion.value());
  protocol_ = std::max(protocol_, version.value());
  cluster_id_ = id;
}

std::optional<RejectReason> Link::WhyForeign(const HelloFrame& hello) const {
  if (hello.cluster != cluster_) return RejectReason::kOtherCluster;
  const bool may_learn = is_newcomer_ && cluster_id_ == ClusterId() && restores_ == 0;
  if (hello.restores != restores_ && !may_learn) {
    // A new member is answered, and repeats its hello with the number.
    const bool is_new = hello.cluster_id == ClusterId() && hello.restores == 0;
    return is_new ? RejectReason::kOtherProtocol : RejectReason::kOtherRestore;
  }
  const bool is_id_missing = cluster_id_ != ClusterId() && hello.cluster_id != cluster_id_;
  if (is_id_missing && hello.cluster_id != ClusterId()) return RejectReason::kOtherCluster;
  if (hello.protocol < kProtocolVersion) return RejectReason::kOtherProtocol;
  if (is_id_missing && peer_has_cluster_id_) return RejectReason::kOtherDisk;
  return std::nullopt;
}

// Why a hello changes nothing here, if so.
std::optional<RejectReason> Link::Judge(MonoTime now, const HelloFrame& hello) const {
  if (hello.cluster != cluster_) return RejectReason::kOtherCluster;
  if (hello.from != peer_ || hello.to != self_) return RejectReason::kOtherNode;
  if (const std::optional<RejectReason> foreign = WhyForeign(hello)) return foreign;
  if (hello.protocol > kNewestProtocolVersion) return RejectReason::kOtherProtocol;
  const std::optional<RejectReason> past = IsPast(hello);
  if (past.value_or(RejectReason::kOtherDisk) == RejectReason::kOtherDisk &&
      IsOfSecondCopy(now, hello))
    return RejectReason::kSecondCopy;
  // A peer that knows the cluster's ID recovers, and refuses this side until its recovery is durable.
  if (past && !(past == RejectReason::kOtherDisk && hello.cluster_id != ClusterId())) return past;
  if (!hello.seen.has_value()) return std::nullopt;
  if (AllowsRecovery(hello) && hello.seen->incarnation == conn_.incarnation &&
      hello.seen->boot > conn_.boot)
    return RejectReason::kLaterBoot;
  if (HasForgotten(*hello.seen, hello.seen_after, conn_)) return RejectReason::kOtherDisk;
  const bool was_resumed = hello.heard.boot == conn_.boot && hello.heard.writes > announced_ &&
                           hello.seen->incarnation == conn_.incarnation;
  if (*hello.seen > conn_ || was_resumed) return RejectReason::kOwnPast;
  if (AllowsRecovery(hello)) return std::nullopt;
  // Until it is enabled, this side may not know the cluster's ID. A later hello repeats the claim.
  if (!enabled_) return std::nullopt;
  if (HasForgotten(conn_, after_, *hello.seen) || FindLostWatermark(hello))
    return RejectReason::kOwnPast;
  return std::nullopt;
}

// The peer need not know the ID: a new member learns it over this link, and may be the only witness of an old disk.
bool Link::AllowsRecovery(const HelloFrame& hello) const {
  return cluster_id_ != ClusterId() && !WhyForeign(hello);
}

// A boot is durable before it says hello, so the boot that the peer has accepted is a claim too.
std::optional<Watermark> Link::FindLostWatermark(const HelloFrame& hello) const {
  if (has_recorded_old_disk_ || !hello.seen || hello.seen->incarnation != conn_.incarnation)
    return std::nullopt;
  // A disk that has just been migrated knows only its last boot, but it has never announced a count.
  const bool has_counted = past_boots_.back().writes != PersistSeq();
  for (const Watermark claim : {hello.heard, Watermark{hello.seen->boot, {}}}) {
    if (claim.boot == conn_.boot) continue;
    if (LacksWatermark(past_boots_, claim) || (!has_counted && claim.writes != PersistSeq()))
      return claim;
  }
  return std::nullopt;
}

void Link::WatchForOtherBoot(MonoTime now, const HelloFrame& hello) {
  const BootNumber accepted = hello.seen ? hello.seen->boot : conn_.boot;
  if (hello.kind == HelloKind::kAsk && accepted > conn_.boot) later_boot_ = accepted;
  const bool is_for_other_boot = !up_ && hello.kind == HelloKind::kAnswer && accepted != conn_.boot;
  hellos_for_other_boot_ = is_for_other_boot ? hellos_for_other_boot_ + 1 : 0;
  if (hellos_for_other_boot_ == 1) first_hello_for_other_boot_ = now;
  const bool has_lasted =
      hellos_for_other_boot_ >= kHellosToYield && now - first_hello_for_other_boot_ >= kTimeToYield;
  displaced_by_ = has_lasted ? accepted : BootNumber();
}

void Link::OnHello(MonoTime now, const HelloFrame& hello, LinkOutputs& out) {
  const std::optional<RejectReason> refused = Judge(now, hello);
  if (AllowsRecovery(hello) && (!refused || refused == RejectReason::kLaterBoot))
    WatchForOtherBoot(now, hello);
  if (AllowsRecovery(hello) &&
      refused.value_or(RejectReason::kOtherDisk) == RejectReason::kOtherDisk) {
    if (const std::optional<Watermark> lost = FindLostWatermark(hello)) {
      out.emplace_back(OldDisk{peer_, *lost});
      return;
    }
  }
  if (refused.has_value()) {
    out.emplace_back(FrameRejected{peer_, *refused});
    // A peer whose disk went back in time learns so from what this side has seen (kOwnPast there).
    const std::optional<RejectReason> past = IsPast(hello);
    const std::optional<RejectReason> foreign = WhyForeign(hello);
    if (foreign
            ? foreign != RejectReason::kOtherCluster && foreign != RejectReason::kOtherRestore
            : refused == RejectReason::kSecondCopy || (past && past != RejectReason::kOlderAttempt))
      SayUnlessJustSaid(now, out);
    return;
  }
  protocol_ = std::max(protocol_, hello.protocol);
  peer_has_cluster_id_ |= hello.cluster_id != ClusterId();
  Accept(now, hello, out);
  const bool knows_mine = enabled_ && hello.seen == conn_;  // before that, nobody can: a forgery
  if (knows_mine && !up_) GoUp(now, out);
  // An answer is never answered while up, so hellos die out. One that shows an older attempt of mine is a
  // hello from before the peer knew better, or the peer missed the hello of the current one: say it again.
  if (hello.kind == HelloKind::kAsk) {
    Say(now, out);
  } else if (!up_) {
    SayUnlessJustSaid(now, out);
  }
}

void Link::OnBatch(MonoTime now, BatchFrame&& batch, LinkOutputs& out) {
  if (batch.from != peer_ || batch.to != self_) {
    out.emplace_back(FrameRejected{peer_, RejectReason::kOtherNode});
    return;
  }
  // The hello that was lost or overtaken may have been the one that shows an old disk or a resumed machine.
  if (!up_ || batch.to_conn != conn_ || batch.from_conn != peer_conn_) {
    out.emplace_back(FrameRejected{peer_, RejectReason::kOtherSession});
    if (!up_)
      SayUnlessJustSaid(now,
                        out);  // the peer can be heard, and still lives in a session that is over
    return;
  }
  heard_at_ = now;
  peer_life_->heard = std::max(peer_life_->heard, {batch.from_conn.boot, batch.synced});
  out.emplace_back(FrameReceived{peer_, last_session_, std::move(batch.messages)});
}

// The peer's latest attempt is this one, which is not older than the one known so far.
void Link::Accept(MonoTime now, const HelloFrame& hello, LinkOutputs& out) {
  if (peer_conn_ == hello.conn) return;
  INVARIANT(!peer_conn_.has_value() || hello.conn > *peer_conn_);
  pause_ = hello_first_;
  GoDown(now, out);
  peer_conn_ = hello.conn;
  peer_after_ = hello.conn_after;
}

void Link::GoUp(MonoTime now, LinkOutputs& out) {
  INVARIANT(!up_ && enabled_ && peer_conn_.has_value());
  up_ = true;
  heard_at_ = now;
  last_session_ = quorate::Next(last_session_);
  next_hello_ = kNever;
  Life life{peer_conn_->incarnation, peer_conn_->boot, peer_after_};
  // The peer may crash before it has recorded that its disk is old.
  if (peer_life_ && peer_life_->incarnation == life.incarnation) life.heard = peer_life_->heard;
  peer_life_ = life;
  out.emplace_back(LinkUp{peer_, peer_conn_->boot, last_session_});
}

void Link::GoDown(MonoTime now, LinkOutputs& out) {
  if (!up_) return;
  up_ = false;
  next_hello_ = now + pause_;
  out.emplace_back(LinkDown{peer_, last_session_});
}

void Link::Say(MonoTime now, LinkOutputs& out) {
  if (!enabled_) return;
  last_hello_ = now;
  next_hello_ = up_ ? kNever : now + pause_;
  out.emplace_back(SayHello{Hello()});
}

HelloFrame Link::Hello() const {
  const bool returns_watermark = peer_life_ && peer_life_->incarnation == peer_conn_->incarnation;
  return {.from = self_,
          .to = peer_,
          .cluster = cluster_,
          .protocol = protocol_,
          .kind = up_ ? HelloKind::kAnswer : HelloKind::kAsk,
          .conn = conn_,
          .seen = peer_conn_,
          .conn_after = after_,
          .seen_after = peer_after_,
          .cluster_id = cluster_id_,
          .heard = returns_watermark ? peer_life_->heard : Watermark(),
          .restores = restores_};
}

void Link::SayUnlessJustSaid(MonoTime now, LinkOutputs& out) {
  if (last_hello_.has_value() && now - *last_hello_ < hello_first_) return;
  Say(now, out);
}

std::string Link::Render() const {
  std::string text = absl::StrCat("n", peer_.value(), up_ ? " up " : " down ",
                                  last_session_.value(), " ", quorate::Render(conn_), "/",
                                  peer_conn_.has_value() ? quorate::Render(*peer_conn_) : "none");
  if (!enabled_) text += " silent";
  return text;
}

}  // namespace quorate
