#include "tools/cli/asking.h"

#include <cstdlib>
#include <fstream>

#include "net/transport/secret_text.h"
#include "tools/cli/dev_cluster.h"

namespace quorate::cli {
namespace {

constexpr const char* kNodes = "127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003";

// The flag, else the environment.
std::string Take(Args& args, const std::string& flag, const char* variable) {
  const char* const known = std::getenv(variable);
  return args.Value(flag, known == nullptr ? "" : known);
}

std::vector<Endpoint> Parse(const std::string& source, const std::string& text) {
  const absl::StatusOr<std::vector<Endpoint>> nodes = ParseNodes(text);
  if (!nodes.ok()) throw Usage(source + ": " + std::string(nodes.status().message()));
  return *nodes;
}

void TakeNodes(Args& args, Asking& asking) {
  const std::string at = args.Value("--at", "");
  const std::string folder = args.Value("--dir", "");
  const char* const known = std::getenv("QUORATE_AT");
  if (!at.empty()) {
    asking.nodes = Parse("--at", at);
  } else if (folder.empty() && known != nullptr && *known != '\0') {
    asking.nodes = Parse("QUORATE_AT", known);
    asking.hint = "; the address comes from QUORATE_AT";
  } else if (!folder.empty() || DevCluster::StandsIn(kDevFolder)) {
    const DevCluster cluster = Need(DevCluster::Load(folder.empty() ? kDevFolder : folder));
    asking.nodes = cluster.Clients();
    asking.hint = "; check the local cluster with " + cluster.Advice("dev status");
  } else {
    asking.nodes = Parse("", kNodes);
    asking.hint = "; start a local cluster with " + Quoted("dev up") +
                  ", or select a cluster with --at HOST:PORT";
  }
}

// Whoever names a file wants it, too.
TlsPtr TakeTls(Args& args) {
  const bool wanted = args.Has("--tls");
  const TlsFiles files{.certificate = Take(args, "--cert", "QUORATE_CERT"),
                       .key = Take(args, "--key", "QUORATE_KEY"),
                       .authority = Take(args, "--cacert", "QUORATE_CACERT")};
  if (files.certificate.empty() != files.key.empty())
    throw Usage("--cert and --key must be given together");
  if (!wanted && files.certificate.empty() && files.authority.empty()) return nullptr;
  const absl::StatusOr<TlsPtr> tls = TlsContext::OfClient(files);
  if (!tls.ok()) throw Usage(std::string(tls.status().message()));
  return *tls;
}

// A password on the command line could be read by everybody on this machine.
PasswordText TakePassword(Args& args) {
  const std::string file = args.Value("--password-file", "");
  const char* const known = std::getenv("QUORATE_PASSWORD");
  // The variable is often set from a file, with $(cat FILE).
  if (file.empty()) return {SecretOfFile(known == nullptr ? "" : known), ""};
  std::ifstream in(file);
  PasswordText password = ReadPassword(in);
  if (in.fail()) throw Usage("--password-file: cannot read a password from " + file);
  return password;
}

}  // namespace

Asking TakeAsking(Args& args) {
  Asking asking;
  TakeNodes(args, asking);
  asking.as.tls = TakeTls(args);
  asking.as.user = Take(args, "--user", "QUORATE_USER");
  const PasswordText password = TakePassword(args);
  asking.as.password = password.text;
  asking.as.legacy_password = password.raw_line;
  asking.space = args.Value("--ns", "");
  return asking;
}

Connection Reach(const Asking& asking) {
  return Reached(Connection::Open(asking.nodes, kConnectMs, asking.as), asking);
}

Connection Reached(absl::StatusOr<Connection> connection, const Asking& asking) {
  if (absl::IsUnavailable(connection.status()) || absl::IsDeadlineExceeded(connection.status()))
    throw Failure(kNoAnswer, std::string(connection.status().message()) + asking.hint);
  Need(connection.status());
  if (!asking.space.empty()) Ask(*connection, {"NS.USE", asking.space});
  return *std::move(connection);
}

RespReply Ask(Connection& connection, const std::vector<std::string>& command) {
  RespReply reply = Need(connection.Ask({command.begin(), command.end()}));
  if (reply.is_error()) throw RefusalBy(connection, reply);
  return reply;
}

Failure RefusalBy(const Connection& connection, const RespReply& error) {
  if (error.text.find("this node") == std::string::npos) return {kRefused, error.text};
  return {kRefused, error.text + " (the node at " + Render(connection.at()) + ")"};
}

}  // namespace quorate::cli
