// quorate import etcd: moves the data of a running etcd to a namespace.
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <nlohmann/json.hpp>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "net/transport/secret_text.h"
#include "tools/cli/etcd_follow.h"
#include "tools/cli/etcd_import.h"
#include "tools/cli/interrupt.h"
#include "tools/cli/show.h"
#include "tools/cli/verbs.h"

namespace quorate::cli {
namespace {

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
  if (from.contains("https://") || !files.certificate.empty() || !files.authority.empty()) {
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

// Without --follow, the clients should have stopped before the copy.
void FinishPlainCopy(EtcdSource& source, EtcdImport& import) {
  const auto written_at = import.written_at();
  import.CatchUp(source.ReadRevision());
  import.ReadLeaseTimes(std::chrono::steady_clock::time_point::max());
  if (import.written_at() == written_at) return;
  const std::string warning = absl::StrCat(
      "warning: etcd is still being written; writes after revision ", source.watched_revision(),
      " are not copied; stop the writers first, or use --follow\n");
  std::fputs(warning.c_str(), stderr);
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
  const std::string text =
      absl::StrCat("imported ", Counted(imported.keys, "key"), " and ",
                   Counted(imported.leases, "lease"), " as of etcd's revision ", source_revision,
                   "; namespace ", imported.name, " serves them, from revision ", revision);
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
  ListenForCutOver();
  EtcdSource source(std::move(options.endpoints), std::move(options.as));
  RestoreTarget target(asking, "import");
  EtcdImport import(source, target, asking.space);
  try {
    import.Copy();
    import.Verify();
    if (follows) {
      FollowUntilCutOver(source, import);
      import.VerifyKeyCount();
    } else {
      FinishPlainCopy(source, import);
    }
    PrintImport(import.Complete(), source.watched_revision(), form);
  } catch (const Failure& failure) {
    throw target.Abandon(failure, "nothing was imported");
  }
  return kDone;
}

}  // namespace quorate::cli
