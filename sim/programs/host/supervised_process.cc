#include "sim/programs/host/supervised_process.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <sstream>

#include "sim/cli/interrupt.h"
#include "sim/programs/host/process_access.h"

namespace quorate::sim {
namespace {

// In the supervisor, after standard input, output and error.
constexpr int kLifelineFd = 3;
constexpr int kExitFd = 4;
constexpr int kCannotStartCode = 127;
constexpr int kSignalCodeBase = 128;

struct PipeEnds {
  Fd read;
  Fd write;
};

std::optional<PipeEnds> OpenPipe() {
  std::array<int, 2> ends = {};
  if (pipe2(ends.data(), O_CLOEXEC) != 0) return std::nullopt;
  return PipeEnds{Fd(ends[0]), Fd(ends[1])};
}

// Makes them the descriptors from 0 on, and closes all others: a pipe of another program must not stay open here.
void KeepOnlyDescriptors(std::array<int, 5> kept) {
  constexpr int kCount = 5;
  for (int& fd : kept) fd = fcntl(fd, F_DUPFD, kCount);
  for (int fd = 0; fd < kCount; ++fd) dup2(kept[static_cast<std::size_t>(fd)], fd);
  closefrom(kCount);
}

[[noreturn]] void ExecShell(const std::string& command) {
  close(kLifelineFd);
  close(kExitFd);
  setpgid(0, 0);
  HearInterruptsAgain();
  signal(SIGPIPE, SIG_DFL);
  sigset_t none;
  sigemptyset(&none);
  sigprocmask(SIG_SETMASK, &none, nullptr);
  execl("/bin/sh", "sh", "-c", command.c_str(), nullptr);
  _exit(kCannotStartCode);
}

// Also those that have left the process group.
void KillChildren() {
  std::error_code error;
  for (std::filesystem::directory_iterator at("/proc", error), end; !error && at != end;
       at.increment(error)) {
    std::string stat;
    std::getline(std::ifstream(at->path() / "stat"), stat, '\0');
    pid_t pid = 0;
    pid_t parent = 0;
    char state = 0;
    std::istringstream(stat) >> pid;
    std::istringstream(stat.substr(stat.rfind(')') + 1)) >> state >> parent;
    if (pid > 0 && parent == getpid()) kill(pid, SIGKILL);
  }
}

// Returns whether any child is left, and reports the exit of `shell`.
bool ReapChildren(pid_t& shell) {
  for (;;) {
    int status = 0;
    const pid_t pid = waitpid(-1, &status, WNOHANG);
    if (pid <= 0) return pid == 0;
    if (pid != shell) continue;
    shell = -1;
    const auto code = static_cast<unsigned char>(
        WIFEXITED(status) ? WEXITSTATUS(status) : kSignalCodeBase + WTERMSIG(status));
    if (write(kExitFd, &code, 1) != 1) close(kExitFd);
  }
}

[[noreturn]] void Supervise(const std::string& command) {
  setsid();  // signals to the simulator's process group must not end it
  LeaveInterruptsToTheParent();
  signal(SIGPIPE, SIG_IGN);
  signal(SIGCHLD, [](int /*signal*/) {});
  sigset_t blocked;
  sigemptyset(&blocked);
  sigaddset(&blocked, SIGCHLD);
  sigprocmask(SIG_SETMASK, &blocked, nullptr);
  sigemptyset(&blocked);
  prctl(PR_SET_CHILD_SUBREAPER, 1);
  const Fd access = ListenForAccessRequests();
  pid_t shell = fork();
  if (shell == 0) ExecShell(command);
  while (ReapChildren(shell)) {
    std::array<pollfd, 2> polled = {{{kLifelineFd, POLLIN, 0}, {access.get(), POLLIN, 0}}};
    const int ready = ppoll(polled.data(), polled.size(), nullptr, &blocked);
    if (polled[0].revents != 0 || (ready < 0 && errno != EINTR)) break;
    if (polled[1].revents != 0) ServeAccessRequest(access);
  }
  if (shell > 0) kill(-shell, SIGKILL);
  while (ReapChildren(shell)) {
    KillChildren();
    usleep(1'000);
  }
  _exit(0);
}

}  // namespace

absl::StatusOr<std::unique_ptr<SupervisedProcess>> SupervisedProcess::Start(
    const std::string& command, const Environment& environment) {
  std::optional<PipeEnds> lifeline = OpenPipe();
  std::optional<PipeEnds> output = OpenPipe();
  std::optional<PipeEnds> exit = OpenPipe();
  const Fd nothing(open("/dev/null", O_RDONLY | O_CLOEXEC));
  if (!lifeline || !output || !exit || !nothing.is_open())
    return absl::UnavailableError("cannot create a pipe");
  const pid_t pid = fork();
  if (pid < 0) return absl::UnavailableError("cannot create a process");
  if (pid == 0) {
    KeepOnlyDescriptors({nothing.get(), output->write.get(), output->write.get(),
                         lifeline->read.get(), exit->write.get()});
    for (const auto& [name, value] : environment) setenv(name.c_str(), value.c_str(), 1);
    Supervise(command);
  }
  std::unique_ptr<SupervisedProcess> process(new SupervisedProcess());
  process->supervisor_ = pid;
  process->lifeline_ = std::move(lifeline->write);
  process->output_ = std::move(output->read);
  process->exit_ = std::move(exit->read);
  fcntl(process->output_.get(), F_SETFL, O_NONBLOCK);
  return process;
}

SupervisedProcess::~SupervisedProcess() {
  close(lifeline_.Release());
  while (waitpid(supervisor_, nullptr, 0) < 0 && errno == EINTR) {
  }
}

int SupervisedProcess::ReadExitCode() const {
  unsigned char code = 0;
  return read(exit_.get(), &code, 1) == 1 ? code : kCannotStartCode;
}

}  // namespace quorate::sim
