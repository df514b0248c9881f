#include "tools/cli/bring_up.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/file.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>

#include "absl/strings/str_cat.h"
#include "tools/cli/processes.h"

namespace quorate::cli {
namespace {

// Beside this program, where it was built, or wherever programs are.
std::string FindProgram() {
  std::error_code error;
  const std::filesystem::path own =
      std::filesystem::read_symlink("/proc/self/exe", error).parent_path();
  for (const std::filesystem::path& at : {own / "quorate-node", own / "../../node/quorate-node"}) {
    if (std::filesystem::exists(at, error)) return std::filesystem::canonical(at, error).string();
  }
  std::string path = getenv("PATH") == nullptr ? "" : getenv("PATH");
  while (!path.empty()) {
    const std::string folder = path.substr(0, path.find(':'));
    path.erase(0, folder.size() + 1);
    if (std::filesystem::exists(folder + "/quorate-node", error)) return folder + "/quorate-node";
  }
  throw Usage(
      "cannot find quorate-node next to this program or on PATH; give its path with --program");
}

std::optional<std::int64_t> TakeNumber(Args& args, const std::string& flag, std::int64_t most) {
  const std::string text = args.Value(flag, "");
  if (text.empty()) return std::nullopt;
  const std::int64_t number = ToNumber(text, flag);
  if (number < 1 || number > most) throw Usage(absl::StrCat(flag, ": must be from 1 to ", most));
  return number;
}

// What stands is not made over by the way.
void Compare(const Wanted& wanted, DevCluster& cluster) {
  const auto differs = [&](const std::string& what) {
    throw Usage(absl::StrCat(wanted.folder, " already contains a cluster ", what,
                             "; choose another --dir, or delete this cluster with ",
                             cluster.Advice("dev down --wipe")));
  };
  const auto nodes = static_cast<std::int64_t>(cluster.nodes().size());
  if (wanted.nodes.value_or(nodes) != nodes) differs(absl::StrCat("of ", nodes, " nodes"));
  if (wanted.port.value_or(cluster.first_port()) != cluster.first_port())
    differs(absl::StrCat("with ports starting at ", cluster.first_port()));
  std::error_code error;
  const bool is_gone = !std::filesystem::exists(cluster.program(), error);
  const std::string program = !wanted.program.empty() ? wanted.program
                              : is_gone               ? FindProgram()
                                                      : cluster.program();
  if (program == cluster.program()) return;
  for (const DevNode& node : cluster.nodes()) {
    if (cluster.IsAlive(node)) {
      throw Usage(absl::StrCat("--program: nodes of ", cluster.program(),
                               " are still running; stop them first with ",
                               cluster.Advice("dev down")));
    }
  }
  Need(cluster.UseProgram(program));
}

}  // namespace

std::string TakeFolder(Args& args, const char* otherwise) {
  std::string folder = args.Value("--dir", otherwise);
  if (folder.empty()) throw Usage("--dir: expected a directory");
  return folder;
}

Wanted TakeWanted(Args& args, const char* folder) {
  Wanted wanted{TakeFolder(args, folder), TakeNumber(args, "--nodes", 9),
                TakeNumber(args, "--port", 65'000), args.Value("--program", "")};
  std::error_code error;
  if (wanted.program.empty()) return wanted;
  wanted.program = std::filesystem::canonical(wanted.program, error).string();
  if (error) throw Usage("--program: " + error.message());
  return wanted;
}

absl::StatusOr<bool> HoldFolder(const std::string& folder) {
  for (;;) {
    std::error_code error;
    const bool is_new = std::filesystem::create_directories(folder, error);
    Fd held(open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (!held.is_open()) {
      return absl::UnavailableError(
          absl::StrCat(folder, ": ", error ? error.message() : std::strerror(errno)));
    }
    if (flock(held.get(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
      std::fprintf(stderr, "quorate: waiting for another command that is changing %s\n",
                   folder.c_str());
      flock(held.get(), LOCK_EX);
    }
    // That one may have deleted it.
    const std::string path = absl::StrCat("/proc/self/fd/", held.get());
    if (!std::filesystem::equivalent(path, folder, error)) continue;
    held.Release();
    return is_new;
  }
}

DevCluster BringUp(const Wanted& wanted, int usual_port) {
  const bool is_new = Need(HoldFolder(wanted.folder));
  const bool stands = DevCluster::StandsIn(wanted.folder);
  DevCluster cluster =
      stands ? Need(DevCluster::Load(wanted.folder))
             : DevCluster::Plan(wanted.folder, static_cast<int>(wanted.nodes.value_or(3)),
                                static_cast<int>(wanted.port.value_or(usual_port)),
                                wanted.program.empty() ? FindProgram() : wanted.program);
  if (stands) Compare(wanted, cluster);
  std::error_code error;
  const absl::Status free = cluster.CheckPorts();
  if (!free.ok() && is_new) std::filesystem::remove(wanted.folder, error);
  Need(free);
  if (!cluster.is_made()) Need(cluster.Make());
  for (DevNode& node : cluster.nodes()) Need(cluster.Start(node));
  const absl::Status up = cluster.WaitUntilUp(cluster.Numbers(), kStartMs);
  if (!up.ok() && !stands) BringDown(cluster);  // it is good for nothing yet
  Need(up);
  if (cluster.cut_off() != 0) Need(cluster.CutOff(cluster.cut_off()));
  return cluster;
}

void BringDown(DevCluster& cluster) {
  for (const DevNode& node : cluster.nodes()) {
    for (const int signal : {SIGCONT, SIGTERM}) cluster.Signal(node, signal).IgnoreError();
  }
  for (const DevNode& node : cluster.nodes()) {
    if (WaitForEnd(node.process, kEndMs)) continue;
    std::fprintf(stderr, "quorate: node %d did not shut down in time; killing it\n", node.number);
    cluster.Signal(node, SIGKILL).IgnoreError();
    WaitForEnd(node.process, kEndMs);
  }
}

}  // namespace quorate::cli
