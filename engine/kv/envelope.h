// engine/kv/envelope.h — what stands in an entry in front of the command: whose it is.
//
// Model: an entry of kind kCommand holds {session, seq, era, command} in a namespace, and {nonce, command} in the
//   system group, which has no sessions; one of kOpenSession holds a nonce and an optional tag. A nonce names one request of one
//   life of one node: every copy of it carries the same one. The engine builds these without looking into
//   commands. A command is of one strong era: a copy that comes in a later one changes nothing.
//   That of a named session (session_table.h) says after the era what was committed when its node took it.
//   An entry of kind kSizedCommand has the size limits of the accepting node in front of the envelope.
//   A submitter (late/submitter.h) precedes the command if the era has `kEnvelopeHasSubmitter` added; twice, from cluster version 8.
// Stored: do not change the layouts.
#pragma once
#include <optional>
#include <string>
#include <string_view>

#include "engine/base/bytes.h"
#include "engine/base/strong.h"
#include "engine/late/submitter.h"
#include "engine/options.h"
#include "engine/raft/types.h"

namespace quorate {

// From here on numbers of sessions are chosen by clients; those below are places in the log.
inline constexpr SessionId kFirstNamedSession{std::uint64_t{1} << 63};
constexpr bool IsNamed(SessionId session) { return session >= kFirstNamedSession; }

inline constexpr std::uint64_t kEnvelopeHasSubmitter = std::uint64_t{1} << 32;

struct Envelope {
  SessionId session;
  SessionSeq seq;
  std::uint64_t era = 0;
  Index since;  // of a named session: every copy of this envelope stands later in the log
  std::string_view command;              // points into the bytes it was decoded from
  std::optional<SizeLimits> sizes = {};  // of a kSizedCommand
  std::optional<Submitter> submitter = {};
};

// With `sizes` it is the payload of a kSizedCommand.
inline std::string EncodeEnvelope(SessionId session, SessionSeq seq, std::string_view command,
                                  std::uint32_t era = 0, Index since = {},
                                  const std::optional<SizeLimits>& sizes = {},
                                  const std::optional<Submitter>& submitter = {}) {
  std::string out;
  out.reserve(32 + command.size());
  Encoder encoder(out);
  if (sizes) {
    encoder.Varint(sizes->max_key_bytes);
    encoder.Varint(sizes->max_value_bytes);
    encoder.Varint(sizes->max_batch_operations);
    encoder.Varint(sizes->max_batch_bytes);
  }
  encoder.U64(session.value());
  encoder.U64(seq.value());
  encoder.Varint(submitter ? era + (submitter->is_version8 ? 2 : 1) * kEnvelopeHasSubmitter : era);
  if (IsNamed(session)) encoder.Varint(since.value());
  if (submitter) {
    encoder.Varint(submitter->origin.value());
    encoder.Varint(submitter->last_fallback.value());
  }
  encoder.Raw(command);
  return out;
}

// Returns false if `bytes` is no envelope.
inline bool DecodeEnvelope(std::string_view bytes, Envelope& envelope) {
  Decoder decoder(bytes);
  envelope.session = SessionId(decoder.U64());
  envelope.seq = SessionSeq(decoder.U64());
  envelope.era = decoder.Varint();
  envelope.since = Index(IsNamed(envelope.session) ? decoder.Varint() : 0);
  envelope.submitter.reset();
  if (const std::uint64_t tag = envelope.era / kEnvelopeHasSubmitter; tag == 1 || tag == 2) {
    envelope.era %= kEnvelopeHasSubmitter;
    envelope.submitter = {OriginId(static_cast<std::uint16_t>(decoder.Varint())),
                          Stamp(decoder.Varint()), tag == 2};
  }
  envelope.command = decoder.Rest();
  return decoder.ok();
}

// The same for an entry of either kind of command.
inline bool DecodeEnvelope(const Entry& entry, Envelope& envelope) {
  Decoder decoder(entry.payload.bytes());
  envelope.sizes.reset();
  if (entry.kind == EntryKind::kSizedCommand)
    envelope.sizes = {decoder.Varint(), decoder.Varint(), decoder.Varint(), decoder.Varint()};
  return decoder.ok() && DecodeEnvelope(decoder.Rest(), envelope);
}

// The `seq`-th request without a session that the node made in this group, in this life of its.
struct Nonce {
  NodeId node;
  Incarnation incarnation;
  BootNumber boot;
  SessionSeq seq;  // from 1, without gaps
  friend bool operator==(const Nonce&, const Nonce&) = default;
};

// Follows the nonce in the opening of an implicit session.
inline constexpr std::string_view kImplicitSessionTag = "\x01";

inline std::string EncodeNonce(const Nonce& nonce, std::string_view command = {}) {
  std::string out;
  out.reserve(24 + command.size());
  Encoder encoder(out);
  encoder.U32(nonce.node.value());
  encoder.U32(nonce.incarnation.value());
  encoder.U64(nonce.boot.value());
  encoder.U64(nonce.seq.value());
  encoder.Raw(command);
  return out;
}

// Returns false if `bytes` do not begin with a nonce; `command` is what follows it.
inline bool DecodeNonce(std::string_view bytes, Nonce& nonce, std::string_view& command) {
  Decoder decoder(bytes);
  nonce.node = NodeId(decoder.U32());
  nonce.incarnation = Incarnation(decoder.U32());
  nonce.boot = BootNumber(decoder.U64());
  nonce.seq = SessionSeq(decoder.U64());
  command = decoder.Rest();
  return decoder.ok() && nonce.node != NodeId() && nonce.seq != SessionSeq();
}

}  // namespace quorate
