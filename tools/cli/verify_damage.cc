#include "tools/cli/verify_damage.h"

#include <algorithm>
#include <chrono>
#include <csignal>
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "engine/base/prf.h"
#include "tools/cli/health_survey.h"
#include "tools/cli/processes.h"
#include "tools/cli/scrub.h"

namespace quorate::cli {
namespace {

constexpr std::size_t kSectorBytes = 512;
constexpr std::chrono::seconds kRepairTime{60};
constexpr int kExitMs = 20'000;

std::vector<std::filesystem::path> FilesIn(const std::string& directory) {
  std::vector<std::filesystem::path> files;
  std::error_code error;
  for (std::filesystem::recursive_directory_iterator at(directory, error); !error && at != end(at);
       at.increment(error)) {
    std::error_code gone;
    if (at->is_regular_file(gone) && at->file_size(gone) > 0) files.push_back(at->path());
  }
  std::sort(files.begin(), files.end());
  return files;
}

// Log segments are allocated in advance, and damage to their unused end would go unnoticed.
std::size_t UsedBytesOf(std::fstream& file) {
  std::size_t used = 0;
  std::string chunk(std::size_t{1} << 20, '\0');
  for (std::size_t at = 0; file; at += chunk.size()) {
    file.read(chunk.data(), static_cast<std::streamsize>(chunk.size()));
    const std::string_view read(chunk.data(), static_cast<std::size_t>(file.gcount()));
    if (const std::size_t last = read.find_last_not_of('\0'); last != std::string_view::npos)
      used = at + last + 1;
  }
  file.clear();
  return used;
}

// Returns what was done.
std::string DamageFile(const std::filesystem::path& path, std::uint64_t seed) {
  const std::uint64_t kind = Mix(seed, 1) % 4;
  if (std::error_code error; kind == 0) {
    std::filesystem::remove(path, error);
    return absl::StrCat(path.string(), " was deleted");
  }
  std::fstream file(path, std::ios::in | std::ios::out | std::ios::binary);
  const std::size_t used = UsedBytesOf(file);
  std::size_t offset = Mix(seed, 2) % std::max<std::size_t>(used, 1);
  std::string bytes;
  if (kind == 1) {
    offset -= offset % kSectorBytes;
    bytes.assign(std::min(kSectorBytes, used - offset), '\0');
  } else {
    file.seekg(static_cast<std::streamoff>(offset));
    bytes.assign(1, static_cast<char>(file.get() ^ (1 << Mix(seed, 3) % 8)));
  }
  file.seekp(static_cast<std::streamoff>(offset));
  file << bytes;
  return absl::StrCat(path.string(), kind == 1 ? " was zeroed" : " had a bit flipped", " at ",
                      offset);
}

bool IsHealthy(const SurveyedMember& member) {
  return member.report && member.report->is_ready &&
         std::ranges::count(member.report->alarms, "log_damaged") == 0 &&
         std::ranges::all_of(member.report->replicas,
                             [](const auto& replica) { return replica.second.problem.empty(); });
}

bool IsRepaired(const DevCluster& cluster, const DevNode& node) {
  const Endpoint endpoint{"127.0.0.1", static_cast<std::uint16_t>(node.client_port)};
  if (ScrubNode(endpoint, {}).exit_code != kDone) return false;
  try {
    return std::ranges::all_of(SurveyCluster({cluster.Clients(), {}, {}, {}}),
                               [](const auto& member) { return IsHealthy(member.second); });
  } catch (const Failure&) {
    return false;
  }
}

absl::Status AwaitRepair(const DevCluster& cluster, const DevNode& node,
                         const std::string& damage) {
  const auto deadline = std::chrono::steady_clock::now() + kRepairTime;
  do {
    Sleep(100);
    if (IsRepaired(cluster, node)) return absl::OkStatus();
  } while (cluster.IsAlive(node) && std::chrono::steady_clock::now() < deadline);
  return absl::DataLossError(absl::StrCat(
      "node ", node.number, cluster.IsAlive(node) ? " did not become healthy" : " exited",
      " after ", damage));
}

}  // namespace

absl::Status DamageAndAwaitRepair(DevCluster& cluster, DevNode& node, std::uint64_t seed) {
  const auto damage_a_file = [&] {
    const std::vector<std::filesystem::path> files = FilesIn(cluster.DataOf(node));
    return files.empty() ? std::string() : DamageFile(files[Mix(seed, 4) % files.size()], seed);
  };
  const bool is_while_running = Mix(seed, 5) % 2 == 0;
  std::string damage;
  if (is_while_running) {
    damage = damage_a_file() + " while it ran";
    if (absl::Status repaired = AwaitRepair(cluster, node, damage); !repaired.ok()) return repaired;
  }
  if (absl::Status killed = cluster.Signal(node, SIGKILL); !killed.ok()) return killed;
  WaitForEnd(node.process, kExitMs);
  if (!is_while_running) damage = damage_a_file();
  if (absl::Status started = cluster.Start(node); !started.ok()) return started;
  return AwaitRepair(cluster, node, damage);
}

}  // namespace quorate::cli
