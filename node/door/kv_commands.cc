// Reads and writes that say exactly what they want: how fresh, on how many replicas, under which number.
#include <algorithm>
#include <charconv>
#include <string>
#include <utility>

#include <openssl/evp.h>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "engine/eventual/token.h"
#include "engine/kv/envelope.h"
#include "node/door/answers.h"
#include "node/door/own_commands.h"
#include "node/door/set_words.h"

namespace quorate {
namespace {

constexpr std::size_t kMostNameBytes = 128;  // of a client in REQID

// "ERA.NUMBER" or "ERA.NUMBER.ORIGIN", as replies tell it.
std::string Show(const Version& version) {
  std::string text = absl::StrCat(version.era, ".", version.ord);
  if (version.origin != 0) absl::StrAppend(&text, ".", version.origin);
  return text;
}

std::optional<Version> ParseVersion(std::string_view word) {
  std::uint64_t parts[3] = {};
  std::size_t count = 0;
  for (;;) {
    const std::size_t dot = word.find('.');
    const std::optional<std::int64_t> number = ParseInteger(word.substr(0, dot));
    if (!number || *number < 0 || count == 3) return std::nullopt;
    parts[count++] = static_cast<std::uint64_t>(*number);
    if (dot == std::string_view::npos) break;
    word.remove_prefix(dot + 1);
  }
  if (count < 2 || !std::in_range<std::uint32_t>(parts[0]) ||
      !std::in_range<std::uint16_t>(parts[2]))
    return std::nullopt;
  return Version{static_cast<std::uint32_t>(parts[0]), parts[1],
                 static_cast<std::uint16_t>(parts[2])};
}

// No name leads to an opened session: those are lent to plain writes, whose numbers a client could use up.
// Stored: every node has to come to the same number, in every version.
SessionId SessionNamed(std::string_view name) {
  char digest[EVP_MAX_MD_SIZE];
  REQUIRE(EVP_Digest(name.data(), name.size(), reinterpret_cast<unsigned char*>(digest), nullptr,
                     EVP_sha256(), nullptr) == 1);
  return SessionId(kFirstNamedSession.value() | Decoder(std::string_view(digest, 8)).U64());
}

// "CLIENT:NUMBER": the same number again is the same write. Returns what is wrong with it, or nullptr.
const char* ParseRequestNumber(std::string_view word, ClientRequest& request) {
  const std::size_t colon = word.rfind(':');
  const std::int64_t seq = ParseInteger(word.substr(colon + 1)).value_or(-1);
  if (colon == 0 || colon > kMostNameBytes || seq < 0)
    return "ERR syntax error: REQID must be client:number, with a unique client name of 1 to 128 "
           "bytes and the sequence number of the write";
  // The engine counts from 1.
  request.seq = SessionSeq(static_cast<std::uint64_t>(seq) + 1);
  request.session = SessionNamed(word.substr(0, colon));
  return nullptr;
}

bool ParseCopies(std::string_view word, Copies& copies) {
  const std::optional<std::int64_t> number = ParseInteger(word);
  if (Is(word, "QUORUM")) {
    copies = kQuorumOfCopies;
  } else if (Is(word, "ALL")) {
    copies = kAllCopies;
  } else if (number && *number >= 1 && *number < kQuorumOfCopies.value()) {
    copies = Copies(static_cast<std::uint16_t>(*number));
  } else {
    return false;
  }
  return true;
}

// A strong write is on a majority when it is answered, and nobody waits for more.
bool IsOnSoMany(const Services& services, const ClientRequest& write) {
  const Raft* const raft = services.host().replica().group(write.group);
  const std::size_t voters = raft == nullptr ? 0 : raft->configuration().incoming.size();
  return write.copies == kQuorumOfCopies || write.copies.value() <= voters / 2 + 1;
}

// How fresh a read has to be.
bool ParseConsistency(std::string_view word, ClientRequest& request) {
  if (Is(word, "STALE")) {
    request.kind = RequestKind::kStaleRead;
  } else if (Is(word, "LINEARIZABLE")) {
    request.kind = RequestKind::kRead;  // READONLY or not
    request.require_mode = Mode::kStrong;
  } else if (Is(word, "QUORUM")) {
    request.kind = RequestKind::kRead;
    request.read_level = ReadLevel::kQuorum;
  } else if (Is(word, "LOCAL")) {
    request.kind = RequestKind::kStaleRead;  // what this node has, in either mode
  } else {
    return false;
  }
  return true;
}

// How old the answer may be. Only a log can tell that.
bool ParseMaxLag(std::string_view word, ClientRequest& request) {
  const std::optional<std::int64_t> ms = ParseInteger(word);
  if (!ms || *ms < 1 || *ms > Seconds(86'400).ns / 1'000'000) return false;
  request.kind = RequestKind::kStaleRead;
  request.require_mode = Mode::kStrong;
  request.max_lag = Milliseconds(*ms);
  return true;
}

// Of a strong namespace a token says how far its log had come: this is the log's place among the origins.
constexpr OriginId kLogItself{0};

std::string TokenOf(const Outcome& outcome) {
  if (!outcome.token.empty() || !outcome.standing || outcome.standing->mode != Mode::kStrong)
    return std::string(outcome.token.bytes());
  Token token{.era = outcome.standing->era, .seen = {}};
  if (outcome.serial != Index()) token.seen.Raise(kLogItself, OriginSeq(outcome.serial.value()));
  return Encode(token);
}

// Whatever that client has seen is to be shown. A strong namespace that has not come so far here asks its leader.
bool ParseToken(const Services& services, std::string_view word, ClientRequest& request) {
  Token token;
  if (word.size() % 2 != 0 || word.find_first_not_of("0123456789abcdef") != std::string_view::npos)
    return false;
  std::string bytes;
  for (std::size_t i = 0; i < word.size(); i += 2) {
    unsigned char byte = 0;
    std::from_chars(word.data() + i, word.data() + i + 2, byte, 16);
    bytes.push_back(static_cast<char>(byte));
  }
  if (!Decode(bytes, token)) return false;
  const Raft* const raft = services.host().replica().group(request.group);
  const bool is_of_this_log =
      raft != nullptr && raft->mode().mode == Mode::kStrong && raft->mode().era == token.era;
  request.token = Payload(std::move(bytes));
  if (is_of_this_log && token.seen.Of(kLogItself).value() > raft->applied().value())
    request.kind = RequestKind::kRead;
  return true;
}

// Of an eventual namespace, whose replicas would wait for members that are known to be away until the time is over.
std::string WhyTooFew(const Services& services, GroupId group, Copies copies) {
  const Replica& replica = services.host().replica();
  const Raft* const raft = replica.group(group);
  if (copies == kOneCopy || raft == nullptr || raft->mode().mode != Mode::kEventual) return "";
  const NodeSet& voters = raft->configuration().incoming;
  const std::size_t needed = copies == kAllCopies        ? voters.size()
                             : copies == kQuorumOfCopies ? voters.size() / 2 + 1
                                                         : copies.value();
  const auto linked =
      static_cast<std::size_t>(std::count_if(voters.begin(), voters.end(), [&](NodeId voter) {
        return voter == replica.self() || replica.IsLinkedWith(voter);
      }));
  if (linked >= needed || needed > voters.size()) return "";
  return absl::StrCat("CLUSTERDOWN NOQUORUM ns=", NameOfSpace(services, group), " voters=", linked,
                      "/", voters.size(),
                      ": not applied: too few replicas are reachable; the request needs ", needed);
}

// What the options ask for cannot be had; empty: it may.
std::string WhyInVain(const Services& services, const Call& call, const ClientRequest& request) {
  const std::optional<Mode>& pinned = call.client().manners.mode;
  if (pinned && request.require_mode != pinned) {
    return absl::StrCat("WRONGMODE ns=", NameOfSpace(services, request.group),
                        ": these options are not supported in the mode given to NS.USE");
  }
  if (request.session != SessionId() || request.require_mode == Mode::kStrong) return "";
  return WhyTooFew(services, request.group,
                   request.read_level == ReadLevel::kQuorum ? kQuorumOfCopies : request.copies);
}

void WriteMeta(const Outcome& outcome, const KvReply& reply, ClusterDate date, RespWriter& out) {
  const ReplyRow row = reply.rows.empty() ? ReplyRow{} : reply.rows[0];
  out.Map(5);
  out.Bulk("value");
  if (row.value) {
    out.Bulk(*row.value);
  } else {
    out.Null();
  }
  out.Bulk("version");
  out.Bulk(Show(row.version));
  out.Bulk("expires_ms");
  out.Integer(static_cast<std::int64_t>(date.ToCalendar(row.expiry_ms)));
  out.Bulk("revision");
  out.Integer(static_cast<std::int64_t>(reply.revision.value()));
  out.Bulk("token");
  out.Bulk(absl::BytesToHexString(TokenOf(outcome)));  // libraries take replies for text
}

}  // namespace

bool RunKvGet(Services& services, const Call& call, Words words) {
  const RequestKind kind =
      call.client().manners.reads_stale ? RequestKind::kStaleRead : RequestKind::kRead;
  ClientRequest request = RequestOf(call, kind, EncodeQuery(Get{std::string(words[1])}));
  bool meta = false;
  bool linearizable = false;
  std::optional<std::string_view> at_least;
  for (std::size_t i = 2; i < words.size(); ++i) {
    const bool has_next = i + 1 < words.size();
    if (Is(words[i], "META")) {
      meta = true;
    } else if (Is(words[i], "ATLEAST") && has_next) {
      at_least = words[++i];
    } else if (Is(words[i], "MAXLAG") && has_next && ParseMaxLag(words[i + 1], request)) {
      ++i;
    } else if (!Is(words[i], "CONSISTENCY") || !has_next ||
               !ParseConsistency(words[++i], request)) {
      return Done(call,
                  "ERR syntax error: KV.GET key [CONSISTENCY linearizable|stale|local|quorum] "
                  "[MAXLAG ms] [ATLEAST token] [META]");
    } else {
      linearizable = linearizable || Is(words[i], "LINEARIZABLE");
    }
  }
  if (linearizable && request.max_lag > Duration())
    return Done(call, "ERR MAXLAG cannot be combined with a linearizable read, which never lags");
  if (at_least && !ParseToken(services, *at_least, request))
    return Done(call, "ERR ATLEAST: invalid token; use one returned by KV.GET key META");
  if (const std::string why = WhyInVain(services, call, request); !why.empty())
    return Done(call, why);
  const GroupId group = request.group;
  services.Ask(call, std::move(request),
               [&services, group, meta](const Call& back, const Outcome& outcome) {
                 if (outcome.kind != OutcomeKind::kDone)
                   return back.Error(RefusalText(services, group, outcome));
                 const KvReply reply = DecodeReply(outcome.result.bytes()).value();
                 const std::string failure = FailureText(services, reply.status);
                 if (!failure.empty()) return back.Error(failure);
                 if (meta)
                   return back.Reply(
                       [&](RespWriter& out) { WriteMeta(outcome, reply, DateOf(services), out); });
                 if (reply.status == ReplyStatus::kOk) return back.Bulk(*reply.rows.at(0).value);
                 back.Reply([](RespWriter& out) { out.Null(); });
               });
  return true;
}

// Replies the version that the row has now; null if the condition did not hold.
bool RunKvPut(Services& services, const Call& call, Words words) {
  ClientRequest request = RequestOf(call, RequestKind::kWrite, "");
  std::optional<Version> expected;
  std::string number;
  for (std::size_t i = 3; i < words.size(); i += 2) {
    const std::string_view value = i + 1 < words.size() ? words[i + 1] : std::string_view();
    bool is_right = false;
    if (Is(words[i], "IFREV")) {
      expected = value == "0" ? Version{} : ParseVersion(value);
      is_right = expected.has_value();
    } else if (Is(words[i], "W")) {
      is_right = ParseCopies(value, request.copies);
    } else if (Is(words[i], "REQID")) {
      if (const char* const wrong = ParseRequestNumber(value, request)) return Done(call, wrong);
      number = value;
      is_right = true;
    }
    if (!is_right)
      return Done(call,
                  "ERR syntax error: KV.PUT key value [IFREV version|0] [W n|quorum|all] "
                  "[REQID client:number]");
  }
  if (!IsOnSoMany(services, request)) request.require_mode = Mode::kEventual;
  if (const std::string why = WhyInVain(services, call, request); !why.empty())
    return Done(call, why);
  std::string key(words[1]);
  std::string value(words[2]);
  const Command command = expected
                              ? Command(CasVersion{std::move(key), *expected, std::move(value)})
                              : Command(Put{std::move(key), std::move(value)});
  request.payload = Payload(EncodeCommand(command));
  const GroupId group = request.group;
  services.Ask(call, std::move(request),
               [&services, group, number](const Call& back, const Outcome& outcome) {
                 if (outcome.kind != OutcomeKind::kDone)
                   return back.Error(RefusalText(services, group, outcome, number));
                 const KvReply reply = DecodeReply(outcome.result.bytes()).value();
                 const std::string failure = FailureText(services, reply.status);
                 if (!failure.empty()) return back.Error(failure);
                 if (reply.status != ReplyStatus::kOk)
                   return back.Reply([](RespWriter& out) { out.Null(); });
                 // Of an answer that came a second time the row may have been let go of.
                 back.Bulk(reply.rows.empty() ? "" : Show(reply.rows[0].version));
               });
  return true;
}

}  // namespace quorate
