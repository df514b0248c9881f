#include "sim/cli/outputs.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <map>
#include <set>
#include <system_error>
#include <vector>

#include "sim/cli/child.h"
#include "sim/cli/exit_code.h"
#include "sim/cli/interrupt.h"
#include "sim/cli/report.h"
#include "sim/cli/story.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

namespace fs = std::filesystem;

absl::Status Cannot(const std::string& path, std::string_view what, int error) {
  return absl::InvalidArgumentError(Cat(path, ": cannot be ", what, ": ", std::strerror(error)));
}

absl::Status CheckOutputFile(const std::string& path) {
  return path.empty() ? absl::OkStatus() : CheckWritable(path);
}

absl::Status CheckFolder(const std::string& path) {
  if (path.empty()) return absl::OkStatus();
  std::error_code error;
  fs::create_directories(path, error);
  if (error) return Cannot(path, "made", error.value());
  if (!fs::is_directory(path, error))
    return absl::InvalidArgumentError(path + ": is not a directory");
  if (access(path.c_str(), W_OK | X_OK) != 0) return Cannot(path, "written", errno);
  return absl::OkStatus();
}

// All that a failure leaves, besides scenario.json.
constexpr const char* kFilesOfKind[] = {"runs.txt",
                                        "trace.txt",
                                        "history.jsonl",
                                        "engine_case.cc",
                                        "shrunk.json",
                                        "shrunk.json.new",
                                        "resolved.json",
                                        "shrunk.trace.txt",
                                        "shrunk.history.jsonl",
                                        "shrunk.engine_case.cc",
                                        "story.txt",
                                        kPageFile};
constexpr const char* kRecordingsOfKind = "recordings";

// Whether a folder was made by WriteKind.
bool IsOfKind(const fs::directory_entry& entry) {
  std::error_code error;
  return entry.is_directory(error) && fs::is_regular_file(entry.path() / "runs.txt", error) &&
         fs::is_regular_file(entry.path() / "scenario.json", error);
}

// `recorded`: the first finding's, if it ran programs.
absl::Status WriteKind(const fs::path& folder, const Summary& summary,
                       const std::vector<const Finding*>& findings, const ChildSettings& settings,
                       const std::string& program, const FailureRecordings::Recorded* recorded) {
  std::error_code error;
  fs::create_directories(folder, error);
  if (error) return Cannot(folder.string(), "made", error.value());
  const Finding& first = *findings.front();
  std::string file = summary.files()[first.file].file;
  // First, because it may be one of the files that an earlier run has left here.
  if (!fs::equivalent(file, folder / "scenario.json", error)) {
    fs::remove(folder / "scenario.json", error);  // it may be read-only, like its source
    fs::copy_file(file, folder / "scenario.json", error);
  }
  if (error) return Cannot((folder / "scenario.json").string(), "written", error.value());
  for (const char* old : kFilesOfKind) fs::remove(folder / old, error);
  fs::remove_all(folder / kRecordingsOfKind, error);
  std::string lines;
  for (const Finding* finding : findings) lines += Render(summary, *finding) + "\n";
  const absl::Status status = WriteText((folder / "runs.txt").string(), lines);
  if (!status.ok()) return status;
  if (!summary.origin().programs.empty()) {
    if (recorded == nullptr) return absl::OkStatus();
    file = (folder / "resolved.json").string();
    if (absl::Status written = WriteText(file, recorded->scenario); !written.ok()) return written;
  }
  ChildSettings to_trace = settings;
  to_trace.to_file = (folder / "trace.txt").string();
  std::vector<std::string> words = {program,
                                    "replay",
                                    file,
                                    "--seed",
                                    std::to_string(first.seed),
                                    "--trace",
                                    "--history",
                                    (folder / "history.jsonl").string(),
                                    "--test",
                                    (folder / "engine_case.cc").string()};
  std::vector<std::string> options = summary.origin().options;
  if (!first.variation.empty())
    options.insert(options.end(), {"--variation", Render(first.variation)});
  words.insert(words.end(), options.begin(), options.end());
  const absl::StatusOr<ChildResult> trace = RunChild(words, to_trace);
  if (!trace.ok()) return trace.status();
  if (trace->code == static_cast<int>(ExitCode::kUsage))
    return absl::InvalidArgumentError(folder.string() +
                                      ": the trace, history or test case is incomplete");
  if (!summary.origin().is_exploration) return absl::OkStatus();
  // The finding as a file of its own, even if it is not shrunk.
  words = {program, "resolve", file, "--seed", std::to_string(first.seed)};
  words.insert(words.end(), options.begin(), options.end());
  const absl::StatusOr<ChildResult> resolved = RunChild(words, settings);
  if (!resolved.ok() || resolved->code != 0) return resolved.status();
  return WriteText((folder / "resolved.json").string(), resolved->out);
}

}  // namespace

absl::Status CreateDirectoryOf(const std::string& path) {
  const fs::path directory = fs::path(path).parent_path();
  std::error_code error;
  if (!directory.empty()) fs::create_directories(directory, error);
  return error ? Cannot(path, "written", error.value()) : absl::OkStatus();
}

// A file that was not there before is not there afterwards either.
absl::Status CheckWritable(const std::string& path) {
  if (absl::Status created = CreateDirectoryOf(path); !created.ok()) return created;
  int fd = open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC | O_NONBLOCK, 0644);
  const bool made = fd >= 0;
  if (fd < 0 && errno == EEXIST) fd = open(path.c_str(), O_WRONLY | O_CLOEXEC | O_NONBLOCK);
  // A pipe that nobody reads yet.
  if (fd < 0 && errno == ENXIO) return absl::OkStatus();
  if (fd < 0) return Cannot(path, "written", errno);
  close(fd);
  if (made) unlink(path.c_str());
  return absl::OkStatus();
}

absl::Status CheckApart(const std::vector<std::string>& read,
                        const std::vector<std::string>& outputs) {
  std::error_code error;
  for (const std::string& output : outputs) {
    for (const std::string& path : read) {
      if (!output.empty() && fs::equivalent(path, output, error))
        return absl::InvalidArgumentError(Cat(output, ": is an input and would be overwritten"));
    }
  }
  return absl::OkStatus();
}

absl::Status WriteText(const std::string& path, const std::string& text) {
  if (absl::Status created = CreateDirectoryOf(path); !created.ok()) return created;
  errno = 0;
  std::ofstream out(path, std::ios::binary | std::ios::trunc);
  out << text;
  out.close();
  return out ? absl::OkStatus() : Cannot(path, "written", errno);
}

absl::Status CheckOutputs(const RunArgs& args) {
  for (const absl::Status& status : {CheckOutputFile(args.json), CheckOutputFile(args.junit),
                                     CheckFolder(args.out), CheckFolder(args.corpus)}) {
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

absl::Status WriteReports(const RunArgs& args, const Summary& summary, std::uint64_t first_seed) {
  absl::Status status;
  if (!args.json.empty()) status = WriteText(args.json, RenderJson(summary, first_seed));
  if (!args.junit.empty()) status.Update(WriteText(args.junit, RenderJUnit(summary)));
  return status;
}

void FailJUnit(const std::string& path, const std::string& message) {
  if (path.empty()) return;
  std::error_code error;
  if (fs::exists(path, error)) {
    if (!fs::is_regular_file(path, error)) return;
    std::string start(kXmlStart.size(), '\0');
    std::ifstream in(path, std::ios::binary);
    in.read(start.data(), std::ssize(start));
    if (in.gcount() > 0 && start != kXmlStart) return;
  }
  WriteText(path, RenderJUnitOfError(message)).IgnoreError();  // the command reports that itself
}

absl::Status WriteArtifacts(const RunArgs& args, const std::string& out, const Summary& summary,
                            const std::vector<Scenario>& scenarios, const std::string& program,
                            const FailureRecordings& recordings) {
  std::map<std::string, std::vector<const Finding*>> kinds;
  for (const Finding& finding : summary.findings()) {
    if (IsFailure(finding.severity)) kinds[FingerprintOf(finding)].push_back(&finding);
  }
  // Whoever looks into `out` afterwards would take them for this run's. Another shard may have put them there.
  std::error_code error;
  std::set<std::string> old;
  for (fs::directory_iterator at(out, error), end; !error && at != end; at.increment(error)) {
    if (IsOfKind(*at) && !kinds.contains(at->path().filename().string()))
      old.insert(at->path().string());
  }
  if (!old.empty()) {
    std::fprintf(stderr, "quorate-sim: %s: %s left over from an earlier run\n",
                 JoinTexts({old.begin(), old.end()}, ", ").c_str(), old.size() == 1 ? "is" : "are");
  }
  for (auto& [kind, findings] : kinds) {
    if (Interrupted()) break;
    const fs::path folder = fs::path(out) / kind;
    const FailureRecordings::Recorded* const recorded = recordings.Find(kind);
    std::stable_partition(findings.begin(), findings.end(), [&](const Finding* one) {
      return recorded != nullptr && one->number == recorded->number;
    });
    const Finding& first = *findings.front();
    absl::Status status =
        WriteKind(folder, summary, findings, {args.run_limit_s, {}, ""}, program, recorded);
    Scenario scenario = recorded != nullptr ? ParseScenario(recorded->scenario, kind).value()
                                            : scenarios[first.file];
    scenario.variation = first.variation;
    if (status.ok())
      status = WriteUnshrunk(folder.string(), scenario, first, ReplayLine(summary, first));
    if (status.ok() && recorded != nullptr)
      status = recordings.CopyAll(kind, (folder / kRecordingsOfKind).string());
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

}  // namespace quorate::sim
