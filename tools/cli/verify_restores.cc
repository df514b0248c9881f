#include "tools/cli/verify_restores.h"

#include <algorithm>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <deque>
#include <filesystem>
#include <nlohmann/json.hpp>
#include <ranges>

#include "absl/strings/str_cat.h"
#include "engine/base/prf.h"
#include "tools/cli/interrupt.h"
#include "tools/cli/verify_driver.h"

namespace quorate::cli {
namespace {

constexpr std::size_t kRestoredNode = 0;
constexpr std::size_t kInformedPeer = 1;
constexpr std::size_t kLaggingPeer = 2;
constexpr std::chrono::seconds kRestoreConvergeTime{30};

// Writes 0, 1, 2, … through one node, each under a key of its own.
class SequenceWriter {
 public:
  SequenceWriter(Endpoint node, std::string name, std::string copies)
      : name_(std::move(name)),
        copies_(std::move(copies)),
        prefix_(absl::StrCat(node.port, ":w-", copies_, ":")),
        connection_(std::move(node), {"NS.USE", name_}),
        thread_([this] { Run(); }) {}
  ~SequenceWriter() { Stop(); }

  void Stop() {
    runs_ = false;
    if (thread_.joinable()) thread_.join();
  }
  const std::string& name() const { return name_; }
  std::string KeyOf(std::size_t write) const { return absl::StrCat(prefix_, write); }
  // The writes before this one have ended; it may be in flight.
  std::size_t current() const { return current_; }
  std::uint64_t acknowledged() const { return acknowledged_; }
  // Requires: it has stopped.
  const std::vector<OutageWrite>& writes() const { return writes_; }

 private:
  void Run() {
    for (; runs_; Sleep(10)) {
      writes_.push_back(connection_.Put(KeyOf(current_), std::to_string(current_), copies_));
      ++current_;
      if (writes_.back().reply == OutageWrite::Reply::kAcknowledged) ++acknowledged_;
    }
  }

  const std::string name_;
  const std::string copies_;
  const std::string prefix_;
  OutageConnection connection_;
  std::vector<OutageWrite> writes_;
  std::atomic<std::size_t> current_ = 0;
  std::atomic<std::uint64_t> acknowledged_ = 0;
  std::atomic<bool> runs_ = true;
  std::thread thread_;
};

// A thread stops only after its system call, which may still change a file.
bool AreAllThreadsPaused(pid_t process) {
  std::error_code error;
  const std::filesystem::directory_iterator threads(absl::StrCat("/proc/", process, "/task"),
                                                    error);
  return std::all_of(begin(threads), end(threads), [](const auto& thread) {
    return IsPaused(std::stoi(thread.path().filename().string()));
  });
}

enum class CopyKind : std::uint8_t { kPaused, kStopped };

// Throws Failure if the cluster cannot be driven.
class DiskRestore {
 public:
  DiskRestore(DevCluster& cluster, CopyKind kind, std::int64_t round, std::uint64_t seed)
      : cluster_(cluster),
        is_paused_(kind == CopyKind::kPaused),
        label_(is_paused_ ? "paused" : "stopped"),
        name_(absl::StrCat("restore-", label_, "-", round)),
        driver_(cluster, Mix(~seed, static_cast<std::uint64_t>(2 * round + is_paused_)) >> 32,
                name_) {}

  // Returns the number of failed checks.
  int Run(Form form, nlohmann::ordered_json& reports) {
    StartWriters();
    AwaitAllWriters();
    CopyDisk();
    WriteWhatTheCopyLacks();
    RestoreDisk();
    Rejoin();
    for (SequenceWriter& writer : writers_) writer.Stop();
    const std::vector<std::string> broken = AwaitVerdict();
    Report(broken, form, reports);
    return static_cast<int>(broken.size());
  }

 private:
  void StartWriters() {
    for (const std::string& name : {strong_, eventual_, switched_}) {
      driver_.ClientOf(0).Ask({"NS.CREATE", name, name == strong_ ? "strong" : "eventual"});
      for (const Endpoint& node : driver_.endpoints()) writers_.emplace_back(node, name, "1");
    }
    for (const char* const copies : {"quorum", "all"})
      writers_.emplace_back(driver_.endpoints()[kRestoredNode], eventual_, copies);
  }

  // The restored node's.
  const SequenceWriter& WriterOf(const std::string& name) const {
    return *std::ranges::find(writers_, name, &SequenceWriter::name);
  }
  const SequenceWriter& quorum_writer() const { return writers_[writers_.size() - 2]; }

  void AwaitWriter(const SequenceWriter& writer) const {
    driver_.AwaitWrites([&writer] { return writer.acknowledged(); });
  }
  void AwaitAllWriters() const {
    const auto before = writers_ | std::views::transform(&SequenceWriter::acknowledged) |
                        std::ranges::to<std::vector>();
    for (std::size_t i = 0; i < writers_.size(); ++i)
      driver_.Await("every client", [&] { return writers_[i].acknowledged() > before[i] + 10; });
  }

  std::string data() const { return cluster_.DataOf(driver_.NodeAt(kRestoredNode)); }

  void CopyDisk() {
    const DevNode& node = driver_.NodeAt(kRestoredNode);
    if (is_paused_) {
      Need(cluster_.Signal(node, SIGSTOP));
      driver_.Await("the pause", [&] { return AreAllThreadsPaused(node.process); });
    } else {
      driver_.Stop(kRestoredNode, SIGTERM);
    }
    first_uncopied_ = WriterOf(eventual_).current();
    std::error_code error;
    std::filesystem::copy(data(), data() + ".copy", std::filesystem::copy_options::recursive,
                          error);
    if (is_paused_) Need(cluster_.Signal(node, SIGCONT));
    // Like a snapshot of the volume, the copy must leave no trace.
    if (!error) std::filesystem::remove(data() + ".copy/log/birth", error);
    if (error) throw Failure(kNoAnswer, absl::StrCat("copying ", data(), ": ", error.message()));
    driver_.Start(kRestoredNode);
  }

  void WriteWhatTheCopyLacks() {
    driver_.Await("the switch", [this] {
      return driver_.ClientOf(kInformedPeer).Ask({"NS.MODE", switched_, "strong"}).text == "OK";
    });
    // After writes with W all, every peer can notice the old disk. No guarantee holds otherwise.
    AwaitAllWriters();
    Need(cluster_.CutOff(driver_.NodeAt(kLaggingPeer).number));
    AwaitWriter(quorum_writer());
    AwaitWriter(WriterOf(strong_));
    // The peers keep the node out, because it forgets a partition when it restarts.
    const std::string restored = std::to_string(driver_.NodeAt(kRestoredNode).number);
    const std::string lagging = std::to_string(driver_.NodeAt(kLaggingPeer).number);
    for (std::size_t i = kInformedPeer; i < driver_.endpoints().size(); ++i) {
      if (i != kLaggingPeer) driver_.ClientOf(i).Ask({"CLUSTER.CUT", restored, lagging});
    }
    AwaitWriter(WriterOf(eventual_));
  }

  void RestoreDisk() {
    driver_.Stop(kRestoredNode, SIGKILL);
    // A write that the killed process has acknowledged ends before the next one is sent.
    for (const SequenceWriter* writer : {&WriterOf(eventual_), &WriterOf(switched_)}) {
      const std::size_t in_flight = writer->current();
      driver_.Await("a client", [&] { return writer->current() > in_flight; });
    }
    first_restored_ = WriterOf(eventual_).current();
    first_late_ = WriterOf(switched_).current();
    for (std::size_t i = kInformedPeer; i < driver_.endpoints().size(); ++i)
      replicated_.merge(driver_.RowsAt(i, eventual_));
    std::error_code error;
    std::filesystem::remove_all(data(), error);
    if (!error) std::filesystem::rename(data() + ".copy", data(), error);
    if (error) throw Failure(kNoAnswer, absl::StrCat("restoring ", data(), ": ", error.message()));
    driver_.Start(kRestoredNode);
  }

  bool HasLaggingPeerANewWrite() const {
    const SequenceWriter& writer = WriterOf(eventual_);
    const ShownRows rows = driver_.RowsAt(kLaggingPeer, eventual_);
    for (std::size_t i = first_restored_; i < writer.current(); ++i) {
      if (rows.contains(writer.KeyOf(i))) return true;
    }
    return false;
  }

  void Rejoin() const {
    AwaitWriter(WriterOf(eventual_));
    AwaitWriter(WriterOf(switched_));
    Need(cluster_.CutOff(driver_.NodeAt(kInformedPeer).number));
    // The restored node is recovering meanwhile, and refuses its clients.
    driver_.Await("the lagging peer", [this] { return HasLaggingPeerANewWrite(); });
    Need(cluster_.CutOff(0));
    driver_.AwaitAllNodes();
    AwaitAllWriters();
  }

  OutageKeys WritesTo(const std::string& name) const {
    OutageKeys keys;
    for (const SequenceWriter& writer : writers_) {
      if (writer.name() != name) continue;
      for (std::size_t i = 0; i < writer.writes().size(); ++i) {
        OutageKey& key = keys[writer.KeyOf(i)];
        const bool may_be_listed = &writer == &WriterOf(switched_) && i >= first_late_;
        auto& writes = name == eventual_ || may_be_listed ? key.local : key.strong;
        writes = {writer.writes()[i]};
        key.is_discarded = &writer == &WriterOf(eventual_) && i >= first_uncopied_ &&
                           i < first_restored_ && !replicated_.contains(writer.KeyOf(i));
      }
    }
    return keys;
  }

  std::vector<std::string> Judge() {
    counts_ = {};
    std::vector<std::string> broken;
    for (const std::string& name : {strong_, eventual_, switched_}) {
      const std::optional<ShownRows> rows = driver_.EqualRows(name);
      if (!rows) return {"DIVERGED: the replicas of " + name + " differ"};
      for (std::string& why : driver_.Judge(name, WritesTo(name), *rows, counts_))
        broken.push_back(std::move(why));
    }
    return broken;
  }

  // Writes may still be on their way to a replica or to the late list.
  std::vector<std::string> AwaitVerdict() {
    const auto until = std::chrono::steady_clock::now() + kRestoreConvergeTime;
    const auto may_pass = [](const std::string& why) {
      return why.starts_with("LOST") || why.starts_with("DIVERGED");
    };
    for (;; Sleep(100)) {
      std::vector<std::string> broken = Judge();
      if (broken.empty() || !std::ranges::all_of(broken, may_pass) ||
          std::chrono::steady_clock::now() >= until)
        return broken;
    }
  }

  void Report(const std::vector<std::string>& broken, Form form,
              nlohmann::ordered_json& reports) const {
    const int node = driver_.NodeAt(kRestoredNode).number;
    if (form == Form::kJson) {
      reports.push_back({{"copy", label_},
                         {"node", node},
                         {"visible", counts_.visible},
                         {"listed", counts_.listed},
                         {"discarded", counts_.discarded},
                         {"broken", broken}});
      return;
    }
    std::string line = absl::StrCat("old disk of node ", node, ", copied while ", label_);
    if (broken.empty()) {
      absl::StrAppend(&line, ": ", counts_.visible, " writes visible, ", counts_.listed,
                      " listed, ", counts_.discarded,
                      " lost that only the discarded disk held, no other lost");
    }
    for (const std::string& why : broken) absl::StrAppend(&line, "; ", why);
    std::puts(line.c_str());
    std::fflush(stdout);
  }

  DevCluster& cluster_;
  const bool is_paused_;
  const char* const label_;
  const std::string name_;
  const std::string strong_ = name_ + "-strong";
  const std::string eventual_ = name_ + "-eventual";
  const std::string switched_ = name_ + "-switched";
  const ClusterDriver driver_;
  std::deque<SequenceWriter> writers_;
  // Among the restored node's writes with W 1: to `eventual_`, and to `switched_`.
  std::size_t first_uncopied_ = 0;
  std::size_t first_restored_ = 0;
  std::size_t first_late_ = 0;
  ShownRows replicated_;  // of `eventual_`, on any peer when the disk was discarded
  FateCounts counts_;
};

}  // namespace

absl::StatusOr<int> VerifyRestores(DevCluster& cluster, const VerifySettings& settings, Form form,
                                   nlohmann::ordered_json& reports) {
  try {
    if (settings.restores > 0 && cluster.nodes().size() < 3) {
      std::fputs("restores are skipped: they need three nodes\n", stderr);
      return 0;
    }
    for (std::int64_t round = 1; round <= settings.restores; ++round) {
      for (const CopyKind kind : {CopyKind::kPaused, CopyKind::kStopped}) {
        const int broken = DiskRestore(cluster, kind, round, settings.seed).Run(form, reports);
        if (broken > 0) return broken;
      }
    }
  } catch (const Failure& failure) {
    if (WasInterrupted()) return absl::CancelledError("interrupted");
    return absl::UnavailableError(failure.what());
  }
  return 0;
}

}  // namespace quorate::cli
