#include "tools/cli/verify_faults.h"

#include <signal.h>

#include <chrono>

#include "engine/base/prf.h"
#include "tools/cli/processes.h"
#include "tools/cli/verify_damage.h"

namespace quorate::cli {
namespace {

constexpr int kUpMs = 20'000;

}  // namespace

Faults::Faults(DevCluster& cluster, std::uint64_t seed, bool damages_files)
    : cluster_(cluster), seed_(seed), damages_files_(damages_files), thread_([this] { Run(); }) {}

Faults::~Faults() {
  ends_ = true;
  if (thread_.joinable()) thread_.join();
}

absl::Status Faults::End() {
  ends_ = true;
  thread_.join();
  if (!failed_.ok()) return failed_;
  return cluster_.WaitUntilUp(cluster_.Numbers(), kUpMs);
}

void Faults::Sleep(std::int64_t least_ms, std::int64_t most_ms) {
  const std::uint64_t span = static_cast<std::uint64_t>(most_ms - least_ms);
  std::int64_t left = least_ms + static_cast<std::int64_t>(Mix(seed_, ++choices_) % span);
  for (; left > 0 && !ends_; left -= 20) std::this_thread::sleep_for(std::chrono::milliseconds(20));
}

void Faults::Run() {
  while (!ends_ && failed_.ok()) {
    Sleep(200, 1'500);
    if (ends_) return;
    const std::uint64_t choice = Mix(seed_, ++choices_);
    DevNode& node = cluster_.nodes()[choice % cluster_.nodes().size()];
    if (damages_files_) {
      ++kills_;
      ++damaged_files_;
      failed_ = DamageAndAwaitRepair(cluster_, node, choice);
      continue;
    }
    switch (choice / 16 % 4) {
      case 0:
      case 1:
        ++kills_;
        failed_ = cluster_.Signal(node, SIGKILL);
        WaitForEnd(node.process, kUpMs);
        Sleep(10, 2'000);
        if (failed_.ok()) failed_ = cluster_.Start(node);
        if (failed_.ok()) failed_ = cluster_.WaitUntilUp(cluster_.Numbers(), kUpMs);
        break;
      case 2:
        ++pauses_;
        failed_ = cluster_.Signal(node, SIGSTOP);
        Sleep(100, 3'000);
        if (failed_.ok()) failed_ = cluster_.Signal(node, SIGCONT);
        break;
      default:
        ++cuts_;
        failed_ = cluster_.CutOff(node.number);
        Sleep(100, 3'000);
        if (failed_.ok()) failed_ = cluster_.CutOff(0);
        break;
    }
  }
}

}  // namespace quorate::cli
