#include "tools/cli/verify.h"

#include <chrono>
#include <cstdio>
#include <fstream>
#include <memory>
#include <nlohmann/json.hpp>
#include <thread>

#include "absl/strings/str_cat.h"
#include "sim/history/formats.h"
#include "tools/cli/interrupt.h"
#include "tools/cli/verify_clients.h"
#include "tools/cli/verify_faults.h"

namespace quorate::cli {
namespace {

using Clock = std::chrono::steady_clock;
using std::chrono::milliseconds;

constexpr milliseconds kSwitchTime{60'000};
constexpr milliseconds kConvergeTime{10'000};

std::int64_t Since(Clock::time_point start) {
  return std::chrono::duration_cast<milliseconds>(Clock::now() - start).count();
}
void Sleep(std::int64_t ms) { std::this_thread::sleep_for(milliseconds(ms)); }

struct PhaseReport {
  const char* mode = "";
  std::int64_t switched_ms = 0;
  int kills = 0;
  int pauses = 0;
  int cuts = 0;
  std::int64_t own_writes = 0;
  std::int64_t converged_ms = 0;
  std::uint64_t shared_operations = 0;   // 0: there is no order to look for
  std::vector<std::string> broken = {};  // promises
};

void PrintPhase(const PhaseReport& report, Form form) {
  if (form == Form::kJson) {
    return PrintJsonLine({{"mode", report.mode},
                          {"switched_ms", report.switched_ms},
                          {"kills", report.kills},
                          {"pauses", report.pauses},
                          {"cuts", report.cuts},
                          {"own_writes", report.own_writes},
                          {"converged_ms", report.converged_ms},
                          {"shared_operations", report.shared_operations},
                          {"broken", report.broken}});
  }
  std::printf("%-8s  %4.1f s to switch; %d kills, %d pauses, %d cuts; %lld own writes", report.mode,
              static_cast<double>(report.switched_ms) / 1'000, report.kills, report.pauses,
              report.cuts, static_cast<long long>(report.own_writes));
  if (report.broken.empty()) {
    std::printf(", none lost, everywhere after %lld ms",
                static_cast<long long>(report.converged_ms));
    if (report.shared_operations > 0) {
      std::printf("; %llu shared operations, linearizable",
                  static_cast<unsigned long long>(report.shared_operations));
    }
  }
  for (const std::string& broken : report.broken) std::printf("; %s", broken.c_str());
  std::printf("\n");
  std::fflush(stdout);
}

class Verification {
 public:
  Verification(DevCluster& cluster, const VerifySettings& settings, Form form)
      : cluster_(cluster), settings_(settings), form_(form) {
    const std::vector<Endpoint> nodes = cluster.Clients();
    for (std::int64_t i = 0; i < settings.clients; ++i) {
      registers_.push_back(std::make_unique<RegisterClient>(nodes, i, orders_, recorder_));
      if (i % 2 == 0) ledgers_.push_back(std::make_unique<LedgerClient>(nodes, i, orders_));
    }
  }
  ~Verification() { orders_.ends = true; }

  absl::StatusOr<int> Run() {
    for (std::int64_t phase = 1; phase <= settings_.phases; ++phase) {
      if (absl::Status done = Phase(phase); !done.ok()) return done;
    }
    return broken_;
  }

 private:
  // The mode of the namespace changes under faults, and then it is used under faults.
  absl::Status Phase(std::int64_t phase) {
    PhaseReport report{.mode = phase % 2 == 1 ? "strong" : "eventual"};
    const Clock::time_point start = Clock::now();
    Faults faults(cluster_, settings_.seed * 1'000 + static_cast<std::uint64_t>(phase));
    if (absl::Status switched = SwitchTo(report.mode); !switched.ok()) return switched;
    report.switched_ms = Since(start);
    if (phase % 2 == 1) orders_.strong_phase = phase;
    for (const Clock::time_point used = Clock::now();
         Since(used) < settings_.seconds * 1'000 && !WasInterrupted(); Sleep(20)) {
    }
    orders_.strong_phase = 0;
    if (WasInterrupted()) return Interrupted();
    if (absl::Status ended = faults.End(); !ended.ok()) return ended;
    report.kills = faults.kills();
    report.pauses = faults.pauses();
    report.cuts = faults.cuts();
    if (absl::Status compared = CompareLedgers(report); !compared.ok()) return compared;
    if (phase % 2 == 1) CheckHistory(phase, report);
    PrintPhase(report, form_);
    broken_ += static_cast<int>(report.broken.size());
    return absl::OkStatus();
  }

  static absl::Status Interrupted() { return absl::CancelledError("interrupted"); }

  absl::StatusOr<RespReply> AskAnybody(const std::vector<std::string_view>& words) const {
    absl::StatusOr<Connection> connection = Connection::Open(cluster_.Clients(), 300);
    if (!connection.ok()) return connection.status();
    return connection->Ask(words, 6'000);
  }

  absl::Status SwitchTo(std::string_view mode) const {
    std::string last = "nobody answered";
    for (const Clock::time_point start = Clock::now(); Since(start) < kSwitchTime.count();
         Sleep(50)) {
      if (WasInterrupted()) return Interrupted();
      const absl::StatusOr<RespReply> asked = AskAnybody({"NS.MODE", kVerifiedSpace, mode});
      if (!asked.ok()) continue;
      if (asked->text == "OK") return absl::OkStatus();
      last = asked->text;
    }
    return absl::DeadlineExceededError(
        absl::StrCat("the namespace did not become ", std::string(mode), ": ", last));
  }

  // Nobody writes: each node has to show the same, and nothing that was acknowledged may be missing.
  absl::Status CompareLedgers(PhaseReport& report) {
    orders_.writes = false;
    for (const auto& ledger : ledgers_) {
      while (!ledger->is_at_rest()) Sleep(5);
    }
    const Clock::time_point start = Clock::now();
    std::string differs;
    do {
      if (WasInterrupted()) return Interrupted();
      differs.clear();
      for (const auto& ledger : ledgers_) {
        const std::set<std::int64_t> allowed = ledger->Allowed();
        for (const DevNode& node : cluster_.nodes()) {
          const absl::StatusOr<std::int64_t> shown = ShownBy(node, ledger->key());
          if (!shown.ok()) return shown.status();
          if (!allowed.contains(*shown))
            differs = absl::StrCat(ledger->key(), " is ", *shown, " at node ", node.number,
                                   ", not ", *allowed.rbegin());
        }
      }
    } while (!differs.empty() && Since(start) < kConvergeTime.count());
    report.converged_ms = Since(start);
    for (const auto& ledger : ledgers_) report.own_writes += ledger->acknowledged();
    if (!differs.empty()) report.broken.push_back("LOST: " + differs);
    orders_.writes = true;
    return absl::OkStatus();
  }

  absl::StatusOr<std::int64_t> ShownBy(const DevNode& node, const std::string& key) const {
    absl::StatusOr<Connection> connection = cluster_.Talk(node);
    if (!connection.ok()) return connection.status();
    for (const std::vector<std::string_view>& words :
         std::vector<std::vector<std::string_view>>{{"NS.USE", kVerifiedSpace}, {"READONLY"}}) {
      const absl::StatusOr<RespReply> reply = connection->Ask(words);
      if (!reply.ok()) return reply.status();
    }
    const absl::StatusOr<RespReply> value = connection->Ask({"GET", key});
    if (!value.ok()) return value.status();
    if (value->kind != RespReply::Kind::kText) return 0;
    return std::stoll(value->text);
  }

  void CheckHistory(std::int64_t phase, PhaseReport& seen) {
    for (const auto& client : registers_) {
      while (!client->is_at_rest()) Sleep(5);
    }
    const std::string history = recorder_.Take();
    const absl::StatusOr<sim::CheckReport> report = sim::CheckText(history);
    if (report.ok() && report->verdict == sim::SearchVerdict::kLinearizable) {
      seen.shared_operations = report->operations;
      return;
    }
    const std::string path = absl::StrCat(cluster_.folder(), "/history-", phase, ".edn");
    std::ofstream(path) << history;
    const std::string why = !report.ok() ? std::string(report.status().message())
                            : report->verdict == sim::SearchVerdict::kUnknown
                                ? "no order was found in time"
                                : report->counterexample;
    seen.broken.push_back(
        absl::StrCat("NOT LINEARIZABLE: see `quorate-sim check ", path, "`\n", why));
  }

  DevCluster& cluster_;
  const VerifySettings settings_;
  const Form form_;
  Orders orders_;
  Recorder recorder_;
  std::vector<std::unique_ptr<LedgerClient>> ledgers_;
  std::vector<std::unique_ptr<RegisterClient>> registers_;
  int broken_ = 0;
};

}  // namespace

absl::StatusOr<int> Verify(DevCluster& cluster, const VerifySettings& settings, Form form) {
  absl::StatusOr<Connection> connection = Connection::Open(cluster.Clients());
  if (!connection.ok()) return connection.status();
  const absl::StatusOr<RespReply> made = connection->Ask({"NS.CREATE", kVerifiedSpace, "strong"});
  if (!made.ok()) return made.status();
  if (made->is_error() && !made->text.starts_with("ERR it is there already"))
    return absl::UnavailableError(made->text);
  Verification verification(cluster, settings, form);
  return verification.Run();
}

}  // namespace quorate::cli
