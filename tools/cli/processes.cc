#include "tools/cli/processes.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <sstream>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "node/environment.h"

namespace quorate::cli {
namespace {

enum class Lives { kByItself, kWithUs };

// Who speaks with nodes, and how: see asking.cc and failure.cc.
constexpr std::string_view kOurs[] = {"at",   "cacert",   "cert",     "key",
                                      "user", "password", "called_as"};

std::string OptionsOf(const std::string& program) {
  std::string known;
  const std::string quoted = absl::StrReplaceAll(program, {{"'", R"('\'')"}});
  if (FILE* const options = popen(("exec '" + quoted + "' options").c_str(), "r")) {
    char room[4096];
    while (const std::size_t size = std::fread(room, 1, sizeof room, options))
      known.append(room, size);
    pclose(options);
  }
  return known;
}

bool HasSetting(const std::string& program, const std::string& name) {
  static const std::string known = "\n" + OptionsOf(program);  // a command runs only one program
  return known.contains("\n" + name + " (");
}

// A node refuses to run with a setting that it does not know: rightly, but the shell may have other things under such names.
std::vector<std::string> EnvironmentFor(const std::string& program) {
  constexpr std::string_view kPrefix = "QUORATE_";
  std::vector<std::string> environment;
  for (char** entry = environ; *entry != nullptr; ++entry) {
    const std::string_view variable = *entry;
    std::string name(variable.substr(0, variable.find('=')));
    if (name.starts_with(kPrefix)) {
      if (IsInjectedByKubernetes(variable)) continue;
      name.erase(0, kPrefix.size());
      std::transform(name.begin(), name.end(), name.begin(),
                     [](unsigned char c) { return std::tolower(c); });
      if (std::find(std::begin(kOurs), std::end(kOurs), name) != std::end(kOurs)) continue;
      if (!HasSetting(program, name)) {
        std::fprintf(stderr, "quorate: ignoring %s: it is not a node setting\n",
                     std::string(variable.substr(0, variable.find('='))).c_str());
        continue;
      }
    }
    environment.emplace_back(variable);
  }
  return environment;
}

std::vector<char*> Pointers(const std::vector<std::string>& words) {
  std::vector<char*> pointers;
  for (const std::string& word : words) pointers.push_back(const_cast<char*>(word.c_str()));
  pointers.push_back(nullptr);
  return pointers;
}

pid_t Spawn(const std::vector<std::string>& command, const std::string& log, Lives lives) {
  static const std::vector<std::string> environment = EnvironmentFor(command[0]);
  const std::vector<char*> words = Pointers(command);
  const std::vector<char*> variables = Pointers(environment);
  int ends[2];
  if (pipe2(ends, O_CLOEXEC) != 0) return -1;
  const pid_t parent = getpid();
  const pid_t id = fork();
  if (id != 0) {
    close(ends[1]);
    char nothing = 0;
    [[maybe_unused]] const ssize_t size = read(ends[0], &nothing, 1);  // ends with the exec
    close(ends[0]);
    return id;
  }
  if (lives == Lives::kByItself) {
    setsid();
  } else if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || getppid() != parent) {
    _exit(127);
  }
  const int out = open(log.c_str(), O_WRONLY | O_CREAT | O_APPEND, 0644);
  const int in = open("/dev/null", O_RDONLY);
  dup2(in, STDIN_FILENO);
  dup2(out, STDOUT_FILENO);
  dup2(out, STDERR_FILENO);
  // Whoever called this program must not wait for what it leaves behind.
  constexpr int kKept = 3;
  if (ends[1] != kKept) dup3(ends[1], kKept, O_CLOEXEC);
  closefrom(kKept + 1);
  execve(words[0], words.data(), variables.data());
  _exit(127);
}

// What stands behind the name in /proc/ID/stat, of which the first letter is the state.
std::string StateOfProcess(pid_t id) {
  const std::string stat = Slurp(absl::StrCat("/proc/", id, "/stat"));
  const std::size_t end = stat.rfind(')');
  return end == std::string::npos || stat.size() <= end + 2 ? "" : stat.substr(end + 2);
}

}  // namespace

void Sleep(int ms) { usleep(static_cast<useconds_t>(ms) * 1'000); }

std::string Slurp(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  std::ostringstream text;
  text << file.rdbuf();
  return text.str();
}

Process LookAt(pid_t id) { return {id, Slurp(absl::StrCat("/proc/", id, "/cmdline"))}; }

std::vector<Process> AllProcesses() {
  std::vector<Process> processes;
  std::error_code error;
  for (const auto& entry : std::filesystem::directory_iterator("/proc", error)) {
    const pid_t id = std::atoi(entry.path().filename().c_str());
    if (id > 0) processes.push_back(LookAt(id));
  }
  return processes;
}

std::string Joined(const std::vector<std::string>& words) {
  std::string joined;
  for (const std::string& word : words) joined += word + '\0';
  return joined;
}

pid_t Launch(const std::vector<std::string>& command, const std::string& log) {
  const pid_t id = Spawn(command, log, Lives::kByItself);
  // The kernel shows its command line a moment later.
  siginfo_t ended = {};
  while (id > 0 && LookAt(id).words.empty() &&
         waitid(P_PID, static_cast<id_t>(id), &ended, WEXITED | WNOHANG | WNOWAIT) == 0 &&
         ended.si_pid == 0) {
    Sleep(1);
  }
  return id;
}

bool RunToEnd(const std::vector<std::string>& command, const std::string& log) {
  const pid_t id = Spawn(command, log, Lives::kWithUs);
  int status = 0;
  return id > 0 && waitpid(id, &status, 0) == id && status == 0;
}

bool IsPaused(pid_t id) { return id > 0 && StateOfProcess(id).starts_with('T'); }

// One of its threads may wait for a disk: its command line tells nothing of that.
bool HasEnded(pid_t id) {
  if (id <= 0) return true;
  waitpid(id, nullptr, WNOHANG);  // where it is this process's own
  const std::string state = StateOfProcess(id);
  if (state.empty()) return true;
  std::error_code error;
  const std::filesystem::directory_iterator threads(absl::StrCat("/proc/", id, "/task"), error);
  return state.starts_with('Z') && std::distance(begin(threads), {}) <= 1;
}

bool WaitForEnd(pid_t id, int most_ms) {
  const auto until = std::chrono::steady_clock::now() + std::chrono::milliseconds(most_ms);
  while (!HasEnded(id)) {
    if (std::chrono::steady_clock::now() >= until) return false;
    Sleep(kPauseMs);
  }
  return true;
}

}  // namespace quorate::cli
