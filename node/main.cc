// quorate-node: the program.
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <string>
#include <vector>

#include "node/door/table.h"
#include "node/journal.h"
#include "node/node.h"
#include "node/offline.h"
#include "node/trust.h"
#include "node/users.h"

namespace quorate {
namespace {

constexpr int kUsage = 64;

constexpr const char* kHelp = R"(quorate-node: one node of a Quorate cluster

usage: quorate-node [run] [SETTINGS]      serve
       quorate-node init SETTINGS         begin a cluster: on each of its nodes, once
       quorate-node join SETTINGS         begin a new node of a cluster that is there; a member then asks it in (CLUSTER.ADD)
       quorate-node config SETTINGS       check the settings, and print all of them (also --print-config, --check-config)
       quorate-node password              what stands in the file of users for the password on standard input
       quorate-node check FOLDER          read all data of a node that does not run, and compare it with its check values
       quorate-node alone FOLDER SETTINGS what is left of a cluster whose majority is gone for good goes on as a new one:
                                          FOLDER is the old data, the settings name another cluster and an empty folder
       quorate-node options [--markdown]  list the settings
       quorate-node commands              list what clients can say, as a page of the documentation
       quorate-node --version

Settings come from --config FILE (JSON), then the environment (QUORATE_NAME), then flags (--name VALUE).

exit codes: 0 ended by a signal; 64 wrong usage; 65 the data is damaged; 69 a port is taken, a host is not known, or another
            process has the data: it may pass; 74 the disk failed; 78 wrong settings.

examples:
  quorate-node init --node 1 --data /var/lib/quorate --members 1=10.0.0.1:7100,2=10.0.0.2:7100,3=10.0.0.3:7100
  quorate-node run --config /etc/quorate.json
)";

int CodeOf(const absl::Status& status) {
  if (absl::IsDataLoss(status)) return 65;
  if (absl::IsUnavailable(status)) return 69;
  return absl::IsInvalidArgument(status) || absl::IsFailedPrecondition(status) ? 78 : 74;
}

int Fail(const absl::Status& status) {
  std::fprintf(stderr, "quorate-node: %s\n", std::string(status.message()).c_str());
  return CodeOf(status);
}

// Of a service: whoever collects its log is to find it there.
int FailToRun(Journal& journal, const absl::Status& status) {
  const int code = CodeOf(status);
  journal.Say("node.failed", {{"why", std::string(status.message())}, {"code", code}});
  return code;
}

int Misused(std::string_view verb, const char* why) {
  std::fprintf(stderr, "quorate-node: %s: %s; see quorate-node help\n", std::string(verb).c_str(),
               why);
  return kUsage;
}

int Password() {
  std::string password;
  for (int c = std::getchar(); c != EOF && c != '\n'; c = std::getchar())
    password.push_back(static_cast<char>(c));
  if (password.empty()) return Misused("password", "expected one on standard input");
  std::printf("%s\n", DigestOfPassword(password, NewSalt()).c_str());
  return 0;
}

// A connection of each client is a descriptor.
void RaiseLimits() {
  rlimit limit = {};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
  limit.rlim_cur = limit.rlim_max;
  setrlimit(RLIMIT_NOFILE, &limit);
}

int Main(std::vector<std::string_view> words) {
  std::string_view verb = "run";
  if (!words.empty() && !words[0].starts_with("--")) {
    verb = words[0];
    words.erase(words.begin());
  }
  const bool wants_help = verb == "help" || (!words.empty() && words[0] == "--help");
  if (wants_help) {
    std::fputs(kHelp, stdout);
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
    if (words.size() != 1)
      return Misused("check", "expected the data folder of a node that does not run");
    const absl::StatusOr<std::string> found = CheckData(std::string(words[0]));
    if (!found.ok()) return Fail(found.status());
    std::fputs(found->c_str(), stdout);
    return 0;
  }
  std::string from;
  if (verb == "alone") {
    if (words.empty() || words[0].starts_with("--"))
      return Misused("alone", "expected the old data folder first");
    from = std::string(words[0]);
    words.erase(words.begin());
  }
  if (verb != "run" && verb != "init" && verb != "join" && verb != "config" &&
      verb != "check-config" && verb != "alone") {
    return Misused(verb, "there is no such verb");
  }
  std::vector<std::string_view> environment;
  for (char** at = environ; *at != nullptr; ++at) environment.emplace_back(*at);
  const absl::StatusOr<Settings> settings = ReadSettings(words, environment);
  Journal journal(STDERR_FILENO);
  if (!settings.ok())
    return verb == "run" ? FailToRun(journal, settings.status()) : Fail(settings.status());
  if (verb == "config") std::fputs(Print(*settings).c_str(), stdout);
  if (verb == "config" || verb == "check-config") {
    const absl::StatusOr<Trust> files = LoadTrust(*settings);
    return files.ok() ? 0 : Fail(files.status());
  }
  if (verb == "init" || verb == "join" || verb == "alone") {
    const absl::Status begun = verb == "init"   ? InitStores(*settings)
                               : verb == "join" ? InitNewcomer(*settings)
                                                : BeginAlone(from, *settings);
    return begun.ok() ? 0 : Fail(begun);
  }
  RaiseLimits();
  const absl::StatusOr<std::unique_ptr<Node>> node = Node::Start(*settings, journal);
  return node.ok() ? (*node)->Run() : FailToRun(journal, node.status());
}

}  // namespace
}  // namespace quorate

int main(int argc, char** argv) {
  return quorate::Main(std::vector<std::string_view>(argv + 1, argv + argc));
}
