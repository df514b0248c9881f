#include "sim/cli/bundled.h"

#include <cstdio>
#include <filesystem>
#include <fstream>
#include <set>
#include <sstream>

#include "sim/cli/embedded_files.h"
#include "sim/cli/outputs.h"
#include "sim/cli/report.h"
#include "sim/report/text.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

absl::StatusOr<std::string> BundledDirectory(const CliWorld& world, std::string_view name) {
  std::string path = Cat(world.scenarios, "/", name);
  std::error_code error;
  if (std::filesystem::is_directory(path, error)) return path;
  return absl::NotFoundError(Cat(
      path, ": the bundled scenarios are not installed; install them, or name a scenario file"));
}

}  // namespace

std::string FindBundledScenarios(const std::string& configured) {
  std::error_code error;
  const std::filesystem::path program = std::filesystem::read_symlink("/proc/self/exe", error);
  for (const char* place : {"../share/quorate/scenarios", "../../scenarios"}) {
    const std::filesystem::path path = (program.parent_path() / place).lexically_normal();
    if (!program.empty() && std::filesystem::is_directory(path / "examples", error))
      return path.string();
  }
  return configured;
}

absl::StatusOr<std::string> StandardSuitePath(const CliWorld& world) {
  return BundledDirectory(world, "smoke");
}

absl::StatusOr<std::string> ExamplePath(const CliWorld& world, const std::string& name,
                                        const std::string& scratch) {
  absl::StatusOr<std::string> directory = BundledDirectory(world, "examples");
  const std::optional<std::string_view> embedded = EmbeddedFile(name + ".json");
  if (!directory.ok() && embedded && !scratch.empty()) {
    std::string path = Cat(scratch, "/", name, ".json");
    if (absl::Status written = WriteText(path, std::string(*embedded)); !written.ok())
      return written;
    return path;
  }
  if (!directory.ok()) return directory;
  std::set<std::string> names;
  std::error_code error;
  for (std::filesystem::directory_iterator at(*directory, error), end; !error && at != end;
       at.increment(error)) {
    if (at->path().extension() == ".json") names.insert(at->path().stem().string());
  }
  if (names.contains(name)) return Cat(*directory, "/", name, ".json");
  return absl::NotFoundError(Cat("--example: no example \"", Printable(name),
                                 "\"; the examples are ",
                                 JoinTexts({names.begin(), names.end()}, ", ")));
}

ExitCode Init(const InitArgs& args, const CliWorld& world) {
  const absl::StatusOr<std::string> example = ExamplePath(world, args.example);
  const std::optional<std::string_view> embedded = EmbeddedFile(args.example + ".json");
  if (!example.ok() && !embedded) return Refuse(std::string(example.status().message()));
  const std::string path = args.path.empty() ? args.example + ".json" : args.path;
  std::error_code error;
  if (std::filesystem::exists(std::filesystem::symlink_status(path, error)))
    return Refuse(Cat(path, ": already exists; give init another file name"));
  std::ostringstream text;
  if (!example.ok()) {
    text << embedded.value_or("");
  } else if (!(text << std::ifstream(*example, std::ios::binary).rdbuf())) {
    return Refuse(Cat(*example, ": cannot be read"));
  }
  const absl::Status written = WriteText(path, text.str());
  if (!written.ok()) return Refuse(std::string(written.message()));
  std::printf("wrote %s; run it with: %s run %s\n", path.c_str(), ShellWord(world.program).c_str(),
              ShellWord(path).c_str());
  return ExitCode::kPass;
}

}  // namespace quorate::sim
