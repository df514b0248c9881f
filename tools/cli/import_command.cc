// quorate import etcd: moves the data of a running etcd to a namespace.
#include <signal.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <nlohmann/json.hpp>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "net/transport/tcp.h"
#include "tools/cli/etcd_import.h"
#include "tools/cli/interrupt.h"
#include "tools/cli/verbs.h"

namespace quorate::cli {
namespace {

constexpr int kFollowWaitMs = 100;
constexpr std::chrono::seconds kQuietTime{1};
constexpr std::chrono::seconds kFollowReportInterval{10};

std::atomic<bool> is_cut_over_signalled = false;

void Report(const std::string& line) { std::fputs((line + "\n").c_str(), stderr); }

struct SourceOptions {
  std::vector<Endpoint> endpoints;
  Credentials as;
};

SourceOptions TakeSourceOptions(Args& args) {
  const std::string from = args.Value("--from", "");
  if (from.empty()) throw Usage("--from HOST:PORT is required: the client address of etcd");
  absl::StatusOr<std::vector<Endpoint>> endpoints =
      ParseNodes(absl::StrReplaceAll(from, {{"http://", ""}, {"https://", ""}}));
  if (!endpoints.ok() || endpoints->empty())
    throw Usage("--from: expected HOST:PORT, or several with commas");
  SourceOptions options{*std::move(endpoints), {}};
  const TlsFiles files{.certificate = args.Value("--from-cert", ""),
                       .key = args.Value("--from-key", ""),
                       .authority = args.Value("--from-cacert", "")};
  if (files.certificate.empty() != files.key.empty())
    throw Usage("--from-cert and --from-key must be given together");
  if (from.find("https://") != std::string::npos || !files.certificate.empty() ||
      !files.authority.empty()) {
    const absl::StatusOr<TlsPtr> tls = TlsContext::OfClient(files);
    if (!tls.ok()) throw Usage(std::string(tls.status().message()));
    options.as.tls = *tls;
  }
  options.as.user = args.Value("--from-user", "");
  const std::string file = args.Value("--from-password-file", "");
  if (const char* const password = std::getenv("ETCDCTL_PASSWORD")) options.as.password = password;
  if (file.empty()) return options;
  std::ifstream in(file);
  options.as.password = ReadPassword(in).text;
  if (in.fail()) throw Usage("--from-password-file: cannot read a password from " + file);
  return options;
}

// The end of the input is no request: the command may run without a terminal.
bool HasInputLine(Fd& input) {
  if (!input.is_open() || !WaitFor(input, Direction::kRead, 0)) return false;
  char byte = 0;
  if (read(input.get(), &byte, 1) != 1) input = Fd();
  return byte == '\n';
}

void FollowUntilCutOver(EtcdSource& source, EtcdImport& import) {
  using std::chrono::steady_clock;
  Report(
      absl::StrCat("following etcd; stop its writers, then press Enter or send SIGUSR1 to process ",
                   getpid(), " to cut over"));
  Fd input(dup(STDIN_FILENO));
  bool is_requested = false;
  steady_clock::time_point changed_at = steady_clock::now();
  steady_clock::time_point reported_at = changed_at;
  for (;;) {
    if (import.ApplyChanges(kFollowWaitMs)) changed_at = steady_clock::now();
    is_requested = is_requested || is_cut_over_signalled || HasInputLine(input);
    const steady_clock::time_point now = steady_clock::now();
    if (is_requested && now - changed_at >= kQuietTime &&
        source.ReadRevision() == source.watched_revision())
      return;
    if (now - reported_at < (is_requested ? 2 * kQuietTime : kFollowReportInterval)) continue;
    reported_at = now;
    const bool is_written = is_requested && now - changed_at < kQuietTime;
    Report(absl::StrCat("copied revision ", source.watched_revision(), " of ",
                        source.ReadRevision(),
                        is_written ? "; etcd is still being written, so the cut-over waits" : ""));
  }
}

void PrintImport(const BackupNamespace& imported, std::int64_t source_revision, Form form) {
  const std::uint64_t revision = imported.history.value_or(BackupHistory{}).revision;
  if (form == Form::kJson) {
    return PrintJson({{"namespace", imported.name},
                      {"keys", imported.keys},
                      {"leases", imported.leases},
                      {"etcd_revision", source_revision},
                      {"revision", revision}});
  }
  const std::string text = absl::StrCat(
      "imported ", imported.keys, " keys and ", imported.leases, " leases as of etcd's revision ",
      source_revision, "; namespace ", imported.name, " serves them, from revision ", revision);
  std::puts(text.c_str());
}

}  // namespace

int RunImport(Args args, Form form) {
  SourceOptions options = TakeSourceOptions(args);
  Asking asking = TakeAsking(args);
  const bool follows = args.Has("--follow");
  if (args.Word("what to import from: etcd") != "etcd")
    throw Usage("only `import etcd` is supported");
  args.End();
  if (asking.space.empty()) throw Usage("--ns NAME is required: the namespace to fill");
  HearInterrupts();
  signal(SIGUSR1, [](int) { is_cut_over_signalled = true; });
  signal(SIGTTIN, SIG_IGN);  // in the background, reading the terminal would stop the process
  EtcdSource source(std::move(options.endpoints), std::move(options.as));
  RestoreTarget target(asking, "import");
  EtcdImport import(source, target, asking.space);
  try {
    import.Copy();
    import.Verify();
    if (follows) {
      FollowUntilCutOver(source, import);
      import.VerifyKeyCount();
    }
    const std::int64_t copied = source.watched_revision();
    if (const std::int64_t latest = source.ReadRevision(); latest > copied) {
      Report(absl::StrCat(
          "warning: etcd has been written since revision ", copied, " and is at ", latest,
          "; these writes are not copied; stop the writers first, or use --follow"));
    }
    PrintImport(import.Complete(), copied, form);
  } catch (const Failure& failure) {
    throw target.Abandon(failure, "nothing was imported");
  }
  return kDone;
}

}  // namespace quorate::cli
