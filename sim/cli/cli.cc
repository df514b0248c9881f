#include "sim/cli/cli.h"

#include <cstdio>
#include <filesystem>
#include <system_error>

#include "engine/base/match.h"
#include "sim/cli/outputs.h"
#include "sim/cli/reference.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

void Print(const std::string& text) {
  std::fputs(text.c_str(), stdout);
  std::fflush(stdout);
}

constexpr const char* kNoOutput = "standard output cannot be written";

std::string& LastRefusal() {
  static std::string why;
  return why;
}

// The JUnit report fails until the command has written its own, so that it also does if the process is killed.
ExitCode WithJUnit(const std::string& path, const auto& command) {
  FailJUnit(path, "quorate-sim ended before it wrote its report; see its error output");
  const ExitCode code = command();
  if (code == ExitCode::kUsage) FailJUnit(path, LastRefusal());
  if (code == ExitCode::kPass && std::ferror(stdout) != 0) FailJUnit(path, kNoOutput);
  return code;
}

}  // namespace

std::string ProgramOf(const char* called) {
  const std::string name = called == nullptr ? "quorate-sim" : called;
  std::error_code error;
  if (name.find('/') == std::string::npos) return name;
  const std::filesystem::path path = std::filesystem::absolute(name, error);
  return error ? name : path.lexically_normal().string();
}

int CodeAfterFlush(ExitCode code) {
  if (std::fflush(stdout) == 0 && std::ferror(stdout) == 0) return static_cast<int>(code);
  Refuse(kNoOutput);
  return static_cast<int>(code == ExitCode::kPass ? ExitCode::kUsage : code);
}

ExitCode Refuse(const std::string& why) {
  std::fprintf(stderr, "quorate-sim: %s\n", why.c_str());
  LastRefusal() = why;
  return ExitCode::kUsage;
}

ExitCode RunCli(const std::vector<std::string>& words, const CliWorld& world) {
  const absl::StatusOr<Args> args = ParseArgs(words);
  if (!args.ok()) {
    return Refuse(std::string(args.status().message()) + "; see quorate-sim --help");
  }
  return std::visit(Match{
                        [&](const RunArgs& run) {
                          return WithJUnit(run.junit, [&] { return RunSuite(run, world); });
                        },
                        [&](const ReplayArgs& replay) { return Replay(replay, world); },
                        [&](const ReportArgs& report) { return Report(report, world); },
                        [&](const WhyArgs& why) { return Why(why, world); },
                        [&](const InitArgs& init) { return Init(init, world); },
                        [&](const ShrinkArgs& shrink) { return Shrink(shrink, world); },
                        [&](const ResolveArgs& resolve) { return Resolve(resolve, world); },
                        [](const CheckArgs& check) { return CheckVerb(check); },
                        [](const MergeArgs& merge) {
                          return WithJUnit(merge.junit, [&] { return MergeReports(merge); });
                        },
                        [](const SchemaArgs& schema) {
                          Print(schema.markdown ? ReferencePage() : ScenarioSchema());
                          return ExitCode::kPass;
                        },
                        [](const HelpArgs& help) {
                          const std::string text = HelpText(help.verb);
                          if (text.empty()) return Refuse(Cat("no help on \"", help.verb, "\""));
                          Print(text);
                          return ExitCode::kPass;
                        },
                        [&](const VersionArgs&) {
                          Print(VersionText(world.commit));
                          return ExitCode::kPass;
                        },
                    },
                    *args);
}

}  // namespace quorate::sim
