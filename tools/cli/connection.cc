#include "tools/cli/connection.h"

#include <chrono>

#include "absl/strings/str_cat.h"

namespace quorate::cli {
namespace {

using Clock = std::chrono::steady_clock;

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

}  // namespace

absl::StatusOr<Stream> Connect(const Endpoint& at, const TlsPtr& tls, int most_ms) {
  absl::StatusOr<Fd> fd = StartConnect(at);
  if (!fd.ok()) return fd.status();
  if (!WaitFor(*fd, Direction::kWrite, most_ms))
    return absl::DeadlineExceededError(absl::StrCat("connect to ", Render(at), ": timed out"));
  if (const absl::Status made = EndConnect(*fd); !made.ok()) {
    return absl::UnavailableError(
        absl::StrCat("connect to ", Render(at), ": ", std::string(made.message())));
  }
  if (tls == nullptr) return Stream(*std::move(fd));
  Stream stream(*std::move(fd), std::make_unique<Tls>(tls, TlsSide::kDials, at.host));
  if (absl::Status greeted = Greet(at, stream, most_ms); !greeted.ok()) return greeted;
  return stream;
}

absl::StatusOr<Connection> Connection::Open(const std::vector<Endpoint>& nodes, int most_ms,
                                            const Credentials& as) {
  std::vector<std::string_view> greeting = {"HELLO", "3"};
  if (!as.user.empty()) greeting.insert(greeting.end(), {"AUTH", as.user, as.password});
  absl::Status last = absl::InvalidArgumentError("no node address was given");
  for (const Endpoint& at : nodes) {
    absl::StatusOr<Stream> stream = Connect(at, as.tls, most_ms);
    if (!stream.ok()) {
      last = stream.status();
      continue;
    }
    Connection connection(at, *std::move(stream));
    const absl::StatusOr<RespReply> hello = connection.Ask(greeting, most_ms);
    if (hello.ok() && !hello->is_error()) return connection;
    if (hello.ok() && (hello->text.starts_with("NOAUTH") || hello->text.starts_with("WRONGPASS"))) {
      return absl::UnauthenticatedError(absl::StrCat(
          Render(at), as.user.empty() ? ": authentication required; use --user"
                                      : ": authentication failed: unknown user or wrong password"));
    }
    last = hello.ok() ? absl::UnavailableError(absl::StrCat(Render(at), ": ", hello->text))
                      : hello.status();
    // Who speaks TLS only ends it at the first word, without a reply.
    if (as.tls == nullptr && absl::IsUnavailable(last) && !hello.ok())
      last = absl::UnavailableError(
          absl::StrCat(std::string(last.message()), "; if the node requires TLS, use --tls"));
  }
  return last;
}

absl::StatusOr<RespReply> Connection::Ask(const std::vector<std::string_view>& words, int most_ms) {
  const Clock::time_point until = Clock::now() + std::chrono::milliseconds(most_ms);
  const auto failed = [this](std::string_view why) {
    if (!stream_.error().empty()) why = stream_.error();
    return absl::UnavailableError(absl::StrCat(Render(at_), ": ", std::string(why)));
  };
  WriteRequest(words, stream_.out());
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
