#include "tools/cli/connection.h"

#include <chrono>
#include <cstddef>
#include <optional>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace quorate::cli {
namespace {

using Clock = std::chrono::steady_clock;

constexpr int kNextAddressMs = 250;  // RFC 8305, section 5
constexpr int kLoginMs = 5'000;  // a node may queue a login for 3 s before it verifies the password

int Left(Clock::time_point until) {
  const auto left = std::chrono::duration_cast<std::chrono::milliseconds>(until - Clock::now());
  return left.count() > 0 ? static_cast<int>(left.count()) : 0;
}

// Until both sides have proved themselves.
absl::Status Greet(const Endpoint& at, Stream& stream, int most_ms) {
  const Clock::time_point until = Clock::now() + std::chrono::milliseconds(most_ms);
  char room[16384];
  while (!stream.is_ready()) {
    const bool goes_on =
        stream.Flush() &&
        WaitFor(stream.fd(), stream.is_blocked() ? Direction::kWrite : Direction::kRead,
                Left(until)) &&
        stream.Read(room);
    if (goes_on) continue;
    return absl::UnavailableError(absl::StrCat(
        Render(at),
        ": TLS: ", stream.error().empty() ? "handshake timed out" : std::string(stream.error())));
  }
  return absl::OkStatus();
}

// Connects to the addresses of one name, staggered, so that one that never answers causes only a short delay.
class AddressRace {
 public:
  explicit AddressRace(std::vector<Address> addresses) : addresses_(std::move(addresses)) {}

  // The next connection that is established; nullopt: every address has failed, or has had `most_ms`.
  std::optional<Fd> Next(int most_ms) {
    for (;;) {
      if (started_ < addresses_.size() && !Start(addresses_[started_++])) continue;
      if (connecting_.empty()) return std::nullopt;
      const bool is_last = started_ == addresses_.size();
      const std::optional<std::size_t> ready =
          WaitUntilAnyIsWritable(connecting_, is_last ? most_ms : kNextAddressMs);
      if (!ready && is_last) return std::nullopt;
      if (!ready) continue;
      const auto at = static_cast<std::ptrdiff_t>(*ready);
      Fd fd = std::move(connecting_[*ready]);
      const absl::Status made = EndConnect(fd);
      if (!made.ok()) failures_.push_back(labels_[*ready] + std::string(made.message()));
      connecting_.erase(connecting_.begin() + at);
      labels_.erase(labels_.begin() + at);
      if (made.ok()) return fd;
    }
  }

  // After `Next` has returned nullopt.
  absl::Status Failure(const Endpoint& at) const {
    std::vector<std::string> reasons = failures_;
    for (const std::string& label : labels_) reasons.push_back(label + "timed out");
    const std::string text =
        absl::StrCat("connect to ", Render(at), ": ", absl::StrJoin(reasons, "; "));
    return failures_.empty() ? absl::DeadlineExceededError(text) : absl::UnavailableError(text);
  }

 private:
  bool Start(const Address& address) {
    const std::string label = addresses_.size() > 1 ? Render(address) + ": " : "";
    absl::StatusOr<Fd> fd = StartConnect(address);
    if (!fd.ok()) {
      failures_.push_back(label + std::string(fd.status().message()));
      return false;
    }
    connecting_.push_back(*std::move(fd));
    labels_.push_back(label);
    return true;
  }

  const std::vector<Address> addresses_;
  std::size_t started_ = 0;
  std::vector<Fd> connecting_;
  std::vector<std::string> labels_;  // of `connecting_`, for errors
  std::vector<std::string> failures_;
};

bool IsError(const absl::StatusOr<RespReply>& reply, std::string_view code) {
  return reply.ok() && reply->is_error() && reply->text.starts_with(code);
}

constexpr const char* kWrongPortHint =
    "; check that this is a node's client port (client_listen), not its peer, admin or gRPC port";

// It sends nothing after the handshake, which has got far enough if it fails for a certificate.
bool SpeaksTls(const Endpoint& at, int most_ms) {
  const absl::StatusOr<TlsPtr> tls = TlsContext::OfClient({});
  if (!tls.ok()) return false;
  const absl::Status handshake = Connect(at, *tls, most_ms).status();
  return handshake.ok() || absl::StrContains(handshake.message(), "certificate");
}

// A port that requires TLS closes the connection without a reply, and so does one with another protocol.
absl::Status ExplainNoHello(const Endpoint& at, const absl::Status& failure, const Credentials& as,
                            int most_ms) {
  if (absl::IsDeadlineExceeded(failure) || absl::StrContains(failure.message(), "certificate"))
    return failure;
  if (!absl::IsUnavailable(failure)) {
    return {failure.code(),
            absl::StrCat(Render(at), ": the reply is not in the Redis protocol", kWrongPortHint)};
  }
  const bool lacks_tls = as.tls == nullptr && SpeaksTls(at, most_ms);
  return absl::UnavailableError(
      absl::StrCat(failure.message(),
                   lacks_tls ? "; this port requires TLS: use --tls or --cacert" : kWrongPortHint));
}

}  // namespace

absl::StatusOr<Stream> Connect(const Endpoint& at, const TlsPtr& tls, int most_ms, bool is_http2) {
  absl::StatusOr<std::vector<Address>> addresses = LookUp(at);
  if (!addresses.ok()) return addresses.status();
  AddressRace race(*std::move(addresses));
  absl::Status handshake;
  while (std::optional<Fd> fd = race.Next(most_ms)) {
    if (tls == nullptr) return Stream(*std::move(fd));
    auto session = std::make_unique<Tls>(tls, TlsSide::kDials, at.host);
    if (is_http2) session->OfferHttp2();
    Stream stream(*std::move(fd), std::move(session));
    const absl::Status greeted = Greet(at, stream, most_ms);
    if (greeted.ok()) return stream;
    handshake.Update(greeted);
  }
  return handshake.ok() ? race.Failure(at) : handshake;
}

// The first HELLO has no password, so that a node that hangs is skipped without waiting as long as a login may take.
absl::StatusOr<RespReply> Connection::Hello(const Credentials& as, int most_ms) {
  absl::StatusOr<RespReply> reply = Ask({"HELLO", "3"}, most_ms);
  if (as.user.empty() || !reply.ok() || (reply->is_error() && !IsError(reply, "NOAUTH")))
    return reply;
  reply = Ask({"HELLO", "3", "AUTH", as.user, as.password}, most_ms + kLoginMs);
  if (!IsError(reply, "WRONGPASS") || as.legacy_password.empty() ||
      as.legacy_password == as.password)
    return reply;
  absl::StatusOr<RespReply> second =
      Ask({"HELLO", "3", "AUTH", as.user, as.legacy_password}, most_ms + kLoginMs);
  return second.ok() ? second : reply;
}

absl::StatusOr<Connection> Connection::Open(const std::vector<Endpoint>& nodes, int most_ms,
                                            const Credentials& as) {
  absl::Status last = absl::InvalidArgumentError("no node address was given");
  for (const Endpoint& at : nodes) {
    absl::StatusOr<Stream> stream = Connect(at, as.tls, most_ms);
    if (!stream.ok()) {
      last = stream.status();
      if (absl::StrContains(last.message(), "TLS: ") &&
          !absl::StrContains(last.message(), "certificate"))
        last = absl::UnavailableError(absl::StrCat(last.message(), kWrongPortHint));
      continue;
    }
    Connection connection(at, *std::move(stream));
    const absl::StatusOr<RespReply> hello = connection.Hello(as, most_ms);
    if (hello.ok() && !hello->is_error()) return connection;
    if (IsError(hello, "NOAUTH") || IsError(hello, "WRONGPASS")) {
      return absl::UnauthenticatedError(absl::StrCat(
          Render(at), as.user.empty() ? ": authentication required; use --user"
                                      : ": authentication failed: unknown user or wrong password"));
    }
    last = hello.ok() ? absl::UnavailableError(absl::StrCat(Render(at), ": ", hello->text))
                      : hello.status();
    if (!hello.ok()) last = ExplainNoHello(at, last, as, most_ms);
  }
  return last;
}

absl::StatusOr<RespReply> Connection::Ask(const std::vector<std::string_view>& words, int most_ms) {
  Send(words);
  return Receive(most_ms);
}

absl::StatusOr<RespReply> Connection::Receive(int most_ms) {
  const Clock::time_point until = Clock::now() + std::chrono::milliseconds(most_ms);
  const auto failed = [this](std::string_view why) {
    if (!stream_.error().empty()) why = stream_.error();
    return absl::UnavailableError(absl::StrCat(Render(at_), ": ", std::string(why)));
  };
  char room[65536];
  for (;;) {
    if (!stream_.Flush()) return failed("write to the connection failed");
    RespReply reply;
    const absl::StatusOr<std::size_t> used = ParseReply(arrived_, reply);
    if (!used.ok()) return used.status();
    if (*used > 0) {
      arrived_.erase(0, *used);
      return reply;
    }
    const Direction wanted = stream_.is_blocked() ? Direction::kWrite : Direction::kRead;
    if (!WaitFor(stream_.fd(), wanted, Left(until)) && Left(until) == 0)
      return absl::DeadlineExceededError(
          absl::StrCat(Render(at_), ": timed out waiting for a reply"));
    const std::optional<std::string_view> got = stream_.Read(room);
    if (!got) return failed("connection closed");
    arrived_.append(*got);
  }
}

absl::StatusOr<std::vector<Endpoint>> ParseNodes(std::string_view text) {
  std::vector<Endpoint> nodes;
  while (!text.empty()) {
    const std::size_t comma = text.find(',');
    absl::StatusOr<Endpoint> endpoint = ParseEndpoint(text.substr(0, comma));
    if (!endpoint.ok()) return endpoint.status();
    nodes.push_back(*std::move(endpoint));
    text.remove_prefix(comma == std::string_view::npos ? text.size() : comma + 1);
  }
  return nodes;
}

}  // namespace quorate::cli
