#include "node/command_line.h"

#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <iostream>
#include <string>
#include <utility>
#include <vector>

#include "engine/base/arguments.h"
#include "net/resp/table.h"
#include "net/transport/secret_text.h"
#include "node/descriptors.h"
#include "node/journal.h"
#include "node/node.h"
#include "node/offline.h"
#include "node/reply_json.h"
#include "node/shutdown_timer.h"
#include "node/trust.h"
#include "node/users.h"

namespace quorate {
namespace {

constexpr int kUsage = 64;

constexpr HelpTopic kSubcommands[] = {
    {"run", "[SETTINGS]", "run the node; this is the default command"},
    {"init", "SETTINGS", "initialize a node of a new cluster; run once on each node"},
    {"join", "SETTINGS",
     "initialize a new node for an existing cluster; then add it with\n"
     "`quorate members add` (CLUSTER.ADD)"},
    {"config", "SETTINGS", "validate and print the settings (also --print-config)"},
    {"check-config", "SETTINGS", "only validate the settings (also --check-config)"},
    {"password", "", "read a password from standard input and print its hash for users_file"},
    {"check", "DIR", "verify the checksums of all data of a stopped node"},
    {"alone", "DIR... SETTINGS",
     "force a new cluster from the data in DIR after a majority is permanently\n"
     "lost; SETTINGS must give a new cluster name and an empty data directory;\n"
     "--salvage merges what is intact in every DIR, the data directories of the\n"
     "surviving members, and lists what is lost"},
    {"options", "[--markdown]", "list the settings"},
    {"commands", "", "print the command reference as Markdown"},
    {"--version", "", "print the version"},
};

constexpr const char* kHelp = R"(
Settings are read from --config FILE (JSON), the environment (QUORATE_NAME) and flags (--name VALUE).
Flags override the environment, which overrides the file.

exit codes:
  0   success, or shut down by SIGTERM or SIGINT
  64  usage error
  65  the data is corrupt or was restored from an old copy
  69  a port or the data directory is in use, or a host name cannot be resolved; a retry may succeed
  74  disk I/O error
  78  invalid settings

examples:
  quorate-node init --node 1 --data quorate-data --members 1=127.0.0.1:7101
  quorate-node run --node 1 --data quorate-data --members 1=127.0.0.1:7101
  quorate-node run --config /etc/quorate/node.json

A node that other machines can reach needs authentication; see docs/operate/secure-cluster.md.
)";

constexpr int kIoError = 74;

int CodeOf(const absl::Status& status) {
  if (absl::IsDataLoss(status)) return 65;
  if (absl::IsUnavailable(status)) return 69;
  return absl::IsInvalidArgument(status) || absl::IsFailedPrecondition(status) ? 78 : kIoError;
}

int Fail(const absl::Status& status) {
  std::fprintf(stderr, "quorate-node: %s\n", std::string(status.message()).c_str());
  return CodeOf(status);
}

// Logs the failure as an event, so that the log collector of a service sees it.
int FailToRun(Journal& journal, const absl::Status& status) {
  const int code = CodeOf(status);
  journal.Say("node.failed", {{"why", std::string(status.message())}, {"code", code}});
  return code;
}

int Misused(std::string_view verb, const char* why) {
  std::fprintf(stderr, "quorate-node: %s: %s; see `quorate-node help`\n", std::string(verb).c_str(),
               why);
  return kUsage;
}

int Password() {
  const std::string password = ReadPassword(std::cin).text;
  if (password.empty()) return Misused("password", "expected a password on standard input");
  const std::string hash = HashPassword(password);
  if (hash.empty()) return Fail(absl::ResourceExhaustedError("password: out of memory"));
  std::puts(hash.c_str());
  return 0;
}

int RunNode(const Settings& settings, Journal& journal) {
  Supervisor supervisor;
  BootNumber after;
  for (DamageProof proof(settings);;) {
    ShutdownTimer shutdown;
    if (proof.is_pending()) sleep(1);
    proof.BeginAttempt();
    absl::StatusOr<std::unique_ptr<Node>> node =
        Node::Start(settings, journal, supervisor, shutdown, after);
    if (!node.ok()) return FailToRun(journal, node.status());
    const int code = (*node)->Run(shutdown, proof);
    shutdown.Start(code == Node::kRestart ? kIoError : code);
    if (code == Node::kRestart) supervisor.Restarting();
    after = (*node)->later_boot();
    node->reset();  // waits for the threads that use the disk
    if (code == Node::kRestart && shutdown.signal() == 0) continue;
    if (code > 0) return code;
    journal.Say("node.ended");
    return 0;
  }
}

int Main(std::vector<std::string_view> words) {
  std::string_view verb = "run";
  if (!words.empty() && !words[0].starts_with("--")) {
    verb = words[0];
    words.erase(words.begin());
  }
  const bool wants_help = verb == "help" || (!words.empty() && words[0] == "--help");
  if (wants_help) {
    std::printf("quorate-node: one node of a Quorate cluster\n\ncommands:\n%s%s",
                ListHelpTopics(kSubcommands, 25).c_str(), kHelp);
    return 0;
  }
  if (!words.empty() && words[0] == "--version") {
    std::puts("quorate-node " QUORATE_VERSION);
    return 0;
  }
  // As flags, too: what other servers have.
  for (const std::string_view flag : {"--check-config", "--print-config"}) {
    const auto at = std::find(words.begin(), words.end(), flag);
    if (at == words.end()) continue;
    verb = flag == "--print-config" ? "config" : "check-config";
    words.erase(at);
  }
  if (verb == "options") {
    const bool markdown = !words.empty() && words[0] == "--markdown";
    std::fputs(
        SettingsReference(markdown ? ReferenceForm::kMarkdown : ReferenceForm::kText).c_str(),
        stdout);
    return 0;
  }
  if (verb == "password") return Password();
  if (verb == "commands") {
    std::fputs(CommandReference().c_str(), stdout);
    return 0;
  }
  if (verb == "check") {
    if (words.size() != 1) return Misused("check", "expected the data directory of a stopped node");
    const absl::StatusOr<std::string> found = CheckData(std::string(words[0]));
    if (!found.ok()) return Fail(found.status());
    std::fputs(found->c_str(), stdout);
    return 0;
  }
  std::string from;
  std::vector<std::string> others;
  const bool salvage = verb == "alone" && std::erase(words, "--salvage") > 0;
  if (verb == "alone") {
    if (words.empty() || words[0].starts_with("--"))
      return Misused("alone", "expected the old data directory as the first argument");
    from = std::string(words[0]);
    words.erase(words.begin());
    for (; salvage && !words.empty() && !words[0].starts_with("-"); words.erase(words.begin()))
      others.emplace_back(words[0]);
  }
  if (FindHelpTopic(kSubcommands, verb) == nullptr) return Misused(verb, "unknown subcommand");
  std::vector<std::string_view> environment;
  for (char** at = environ; *at != nullptr; ++at) environment.emplace_back(*at);
  const absl::StatusOr<Settings> settings = ReadSettings(words, environment);
  Journal journal(STDERR_FILENO);
  if (!settings.ok())
    return verb == "run" ? FailToRun(journal, settings.status()) : Fail(settings.status());
  if (verb == "config") std::fputs(EscapeJsonControls(Print(*settings)).c_str(), stdout);
  if (verb == "config" || verb == "check-config") {
    const absl::Status files = CheckTrust(*settings);
    return files.ok() ? 0 : Fail(files);
  }
  if (verb == "alone" && !salvage) {
    const absl::Status begun = BeginAlone(from, *settings);
    return begun.ok() ? 0 : Fail(begun);
  }
  if (verb == "alone") {
    const absl::StatusOr<std::string> report = SalvageAlone(from, others, *settings);
    if (!report.ok()) return Fail(report.status());
    std::fputs(report->c_str(), stdout);
    return 0;
  }
  if (verb == "init" || verb == "join") {
    const absl::Status begun = verb == "init" ? InitStores(*settings) : InitNewcomer(*settings);
    return begun.ok() ? 0 : Fail(begun);
  }
  if (const absl::Status limit = CheckDescriptorLimit(); !limit.ok())
    return FailToRun(journal, limit);
  return RunNode(*settings, journal);
}

}  // namespace

int RunCommandLine(std::vector<std::string_view> arguments) {
  RaiseDescriptorLimit();
  return Main(std::move(arguments));
}

}  // namespace quorate
