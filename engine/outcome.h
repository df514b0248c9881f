// engine/outcome.h — how a client's request ended.
#pragma once
#include <cstdint>
#include <optional>
#include "engine/base/payload.h"
#include "engine/mode/mode.h"

namespace quorate {

// What a client is told. Not a status: *unknown* is a value of its own.
enum class OutcomeKind : std::uint8_t {
  kDone,        // committed (a write) or confirmed (a read); `result` says what happened
  kNotApplied,  // certainly not applied, and never will be
  kUnknown,     // may have been applied, or may still be
};
enum class Refusal : std::uint8_t {
  kNone,
  kNoLeader,  // none is known, and the node is cut off from the majority or the time is over
  kTimeout,
  kBusy,  // a limit of this node or of the leader was reached
  kNoSpace,
  kTooBig,
  kNoSuchNamespace,
  kMalformed,
  kStopped,      // this node has stopped
  kWrongMode,    // has no meaning in the namespace's mode
  kLoading,      // this node is still reading what it holds
  kClockSkewed,  // this node's clock stands too far from the others': another one may take it
  kTooFew,       // the namespace has not so many replicas
  kNoReplica,    // this node holds nothing of the namespace: another one does
  kBehind,       // what the client has seen did not come to this node in time
  kWrongEpoch,   // the namespace has switched its mode since
  kSwitching,    // it is about to: nothing is written meanwhile
  kOverQuota,  // of an eventual namespace: it may not grow so far (of a strong one the reply says so)
  kRemoved,    // this node was removed from the cluster
  kQuorumAtRisk,  // the membership change would leave no working majority
  kNeedsQuorum,   // this node is in fallback, which serves only plain transactions (kv/txn.h)
  kFallbackFull,  // this node holds `Options::max_fallback_bytes` of undecided fallback writes
  kLatePending,   // late writes that the request must see are not decided yet
};
const char* NameOf(OutcomeKind kind);
const char* NameOf(Refusal refusal);
struct Outcome {
  OutcomeKind kind = OutcomeKind::kUnknown;
  Refusal refusal = Refusal::kNone;
  // Where it takes its place in the namespace's order: a write (and a refused one) at the index where it
  // was applied first, a read behind the index of the state it read. 0 unless kDone, and of an inspection.
  Index serial;
  Payload
      result;  // encoded KvReply, CatalogueReply, SwitchReply, QuotaReply or Inspection; of kOpenSession empty: the id is `serial`
  // Of an eventual namespace: an encoded `Token` of what the client has seen now. Else empty.
  Payload token = {};
  // Of an eventual write: its stamp is by this node's clock alone, which no majority has confirmed yet.
  bool unverified = false;
  // Of the namespace, as far as this node has come. nullopt: it does not know (yet).
  std::optional<Standing> standing = {};
  // Served without a quorum, from the state at `serial` under this node's undecided writes. A write is on this disk only.
  bool by_fallback = false;
  friend bool operator==(const Outcome&, const Outcome&) = default;
};

}  // namespace quorate
