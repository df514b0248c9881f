#include "tools/cli/verify.h"

#include <chrono>
#include <cstdio>
#include <fstream>
#include <memory>
#include <nlohmann/json.hpp>
#include <set>
#include <thread>

#include "absl/strings/str_cat.h"
#include "sim/history/formats.h"
#include "sim/report/history_page.h"
#include "tools/cli/interrupt.h"
#include "tools/cli/show.h"
#include "tools/cli/verify_clients.h"
#include "tools/cli/verify_faults.h"
#include "tools/cli/verify_workloads.h"

namespace quorate::cli {
namespace {

using Clock = std::chrono::steady_clock;
using std::chrono::milliseconds;

constexpr std::int64_t kLeadInMs = 1'500;
constexpr std::uint64_t kCarriedKeysASecond = 50;  // of a phase: each is used a few times in it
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
  int damaged_files = 0;
  std::int64_t own_writes = 0;
  std::int64_t converged_ms = 0;
  std::uint64_t shared_operations = 0;   // 0: there is no order to look for
  std::uint64_t carried_operations = 0;  // through all switches; of the last phase
  std::vector<std::string> broken = {};  // promises
  std::optional<WorkloadReport> workloads = std::nullopt;  // since they were last checked
};

void PrintPhase(const PhaseReport& report, Form form) {
  const WorkloadReport workloads = report.workloads.value_or(WorkloadReport());
  if (form == Form::kJson) {
    return PrintJsonLine({{"mode", report.mode},
                          {"switched_ms", report.switched_ms},
                          {"kills", report.kills},
                          {"pauses", report.pauses},
                          {"cuts", report.cuts},
                          {"damaged_files", report.damaged_files},
                          {"own_writes", report.own_writes},
                          {"converged_ms", report.converged_ms},
                          {"shared_operations", report.shared_operations},
                          {"carried_operations", report.carried_operations},
                          {"transactions", workloads.transactions},
                          {"multi_key_operations", workloads.multi_key_operations},
                          {"lock_grants", workloads.lock_grants},
                          {"broken", report.broken}});
  }
  std::printf("%-8s  %4.1f s to switch; %s, %s, %s; %s to per-client keys", report.mode,
              static_cast<double>(report.switched_ms) / 1'000,
              Counted(report.kills, "kill").c_str(), Counted(report.pauses, "pause").c_str(),
              Counted(report.cuts, "partition").c_str(),
              Counted(report.own_writes, "write").c_str());
  if (report.damaged_files > 0)
    std::printf(" while %s damaged",
                Counted(report.damaged_files, "file was", "files were").c_str());
  if (report.broken.empty()) {
    std::printf(", none lost, converged after %lld ms",
                static_cast<long long>(report.converged_ms));
    if (report.shared_operations > 0) {
      std::printf("; %s on shared keys, linearizable",
                  Counted(report.shared_operations, "operation").c_str());
    }
    if (report.workloads) {
      std::printf("\n          %s, strictly serializable; %s, atomic; %s, exclusive",
                  Counted(workloads.transactions, "transaction").c_str(),
                  Counted(workloads.multi_key_operations, "multi-key command").c_str(),
                  Counted(workloads.lock_grants, "lock grant").c_str());
    }
    if (report.carried_operations > 0) {
      std::printf("\nacross all switches: %s, linearizable",
                  Counted(report.carried_operations, "operation").c_str());
    }
  }
  for (const std::string& broken : report.broken) std::printf("; %s", broken.c_str());
  std::printf("\n");
  std::fflush(stdout);
}

class Verification {
 public:
  Verification(DevCluster& cluster, const VerifySettings& settings, Form form)
      : cluster_(cluster),
        settings_(settings),
        form_(form),
        carried_(kCarriedKeysASecond * static_cast<std::uint64_t>(settings.seconds) + 1) {
    const std::vector<Endpoint> nodes = cluster.Clients();
    for (std::int64_t i = 0; i < settings.clients; ++i) {
      registers_.push_back(std::make_unique<RegisterClient>(nodes, i, orders_, recorder_));
      workload_clients_.push_back(std::make_unique<WorkloadClient>(nodes, i, orders_, workloads_));
      if (i % 2 == 0)
        ledgers_.push_back(std::make_unique<LedgerClient>(nodes, i, orders_, carried_));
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
    orders_.writes = true;
    Faults faults(cluster_, settings_.seed * 1'000 + static_cast<std::uint64_t>(phase),
                  settings_.damages_files);
    Sleep(std::min(kLeadInMs,
                   settings_.seconds * 250));  // the switch is to meet writes, and often a fault
    const Clock::time_point start = Clock::now();
    if (absl::Status switched = SwitchTo(report.mode); !switched.ok()) return switched;
    report.switched_ms = Since(start);
    if (phase % 2 == 1) {
      carried_.EndEventualWrites();
      orders_.strong_phase = phase;
    }
    for (const Clock::time_point used = Clock::now();
         Since(used) < settings_.seconds * 1'000 && !WasInterrupted(); Sleep(20)) {
    }
    orders_.strong_phase = 0;
    if (WasInterrupted()) return Interrupted();
    if (absl::Status ended = faults.End(); !ended.ok()) return ended;
    report.kills = faults.kills();
    report.pauses = faults.pauses();
    report.cuts = faults.cuts();
    report.damaged_files = faults.damaged_files();
    if (absl::Status compared = CompareLedgers(report); !compared.ok()) return compared;
    if (phase % 2 == 1) {
      report.shared_operations =
          CheckHistory(absl::StrCat("history-", phase), recorder_.Take(), report);
    }
    if (phase == settings_.phases) {
      if (absl::Status read = ReadCarried(); !read.ok()) return read;
      report.carried_operations = CheckHistory("history-carried", carried_.Text(), report);
    }
    if (phase % 2 == 1 || phase == settings_.phases) {
      if (absl::Status checked = CheckWorkloads(phase, report); !checked.ok()) return checked;
    }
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
    std::string last = "no node replied";
    for (const Clock::time_point start = Clock::now(); Since(start) < kSwitchTime.count();
         Sleep(50)) {
      if (WasInterrupted()) return Interrupted();
      const absl::StatusOr<RespReply> asked = AskAnybody({"NS.MODE", kVerifiedSpace, mode});
      if (!asked.ok()) continue;
      if (asked->text == "OK") return absl::OkStatus();
      last = asked->text;
    }
    return absl::DeadlineExceededError(
        absl::StrCat("timed out switching the namespace to ", std::string(mode), ": ", last));
  }

  // What the last eventual era has left can be judged only when that is over.
  absl::Status ReadCarried() {
    if (absl::Status switched = SwitchTo("strong"); !switched.ok()) return switched;
    carried_.EndEventualWrites();
    return ReadFinalState(carried_);
  }

  // Requires: the namespace is strong.
  template <typename History>
  absl::Status ReadFinalState(History& history) {
    for (const Clock::time_point start = Clock::now(); Since(start) < kSwitchTime.count();
         Sleep(50)) {
      if (WasInterrupted()) return Interrupted();
      std::optional<Connection> connection =
          Reach(cluster_.Clients(), 0, {"NS.USE", kVerifiedSpace, "strong"});
      if (connection && history.ReadAll(*connection)) return absl::OkStatus();
    }
    return absl::DeadlineExceededError(
        "the cluster does not serve linearizable reads after all faults have ended");
  }

  // Requires: the namespace is strong, and the clients are at rest.
  absl::Status CheckWorkloads(std::int64_t phase, PhaseReport& report) {
    if (absl::Status read = ReadFinalState(workloads_); !read.ok()) return read;
    const WorkloadReport& checked = report.workloads.emplace(workloads_.Check());
    report.broken.insert(report.broken.end(), checked.violations.begin(), checked.violations.end());
    if (checked.evidence.empty()) return absl::OkStatus();
    const std::string path = absl::StrCat(cluster_.folder(), "/history-workloads-", phase, ".txt");
    std::ofstream(path) << checked.evidence;
    absl::StrAppend(&report.broken.back(), " (histories in ", path, ")");
    return absl::OkStatus();
  }

  // Nobody writes: each node has to show the same, and nothing that was acknowledged may be missing.
  absl::Status CompareLedgers(PhaseReport& report) {
    orders_.writes = false;
    for (const auto& ledger : ledgers_) {
      while (!ledger->is_at_rest()) Sleep(5);
    }
    for (const auto& client : workload_clients_) {
      while (!client->is_at_rest()) Sleep(5);
    }
    for (const auto& client : registers_) {
      while (!client->is_at_rest()) Sleep(5);
    }
    const Clock::time_point start = Clock::now();
    std::string differs;
    do {
      if (WasInterrupted()) return Interrupted();
      report.converged_ms = Since(start);
      // To read all rows takes longer than they take to come.
      const bool is_last = report.converged_ms >= kConvergeTime.count();
      differs =
          is_last || HaveEqualSizes() ? CompareRows() : "the nodes have different numbers of keys";
    } while (!differs.empty() && report.converged_ms < kConvergeTime.count());
    for (const auto& ledger : ledgers_) report.own_writes += ledger->acknowledged();
    if (!differs.empty()) report.broken.push_back("LOST: " + differs);
    return absl::OkStatus();
  }

  // To what that node has itself.
  absl::StatusOr<Connection> LookInto(const DevNode& node) const {
    absl::StatusOr<Connection> connection = cluster_.Talk(node);
    if (!connection.ok()) return connection;
    for (const std::vector<std::string_view>& words :
         std::vector<std::vector<std::string_view>>{{"NS.USE", kVerifiedSpace}, {"READONLY"}}) {
      const absl::StatusOr<RespReply> reply = connection->Ask(words);
      if (!reply.ok()) return reply.status();
    }
    return connection;
  }

  bool HaveEqualSizes() const {
    std::set<std::int64_t> sizes;
    for (const DevNode& node : cluster_.nodes()) {
      absl::StatusOr<Connection> connection = LookInto(node);
      if (connection.ok()) sizes.insert(connection->Ask({"DBSIZE"}).value_or(RespReply()).integer);
    }
    if (sizes.size() != 1) Sleep(10);
    return sizes.size() == 1;
  }

  absl::StatusOr<ShownRows> ShownBy(const DevNode& node) const {
    absl::StatusOr<Connection> connection = LookInto(node);
    if (!connection.ok()) return connection.status();
    ShownRows rows;
    for (std::string from;;) {
      const absl::StatusOr<RespReply> page = connection->Ask({"KV.RANGE", from, ""});
      if (!page.ok()) return page.status();
      if (page->is_error()) return absl::UnavailableError(page->text);
      const std::vector<RespReply>& found = page->parts.at(0).parts;
      for (std::size_t i = 0; i + 1 < found.size(); i += 2) rows[found[i].text] = found[i + 1].text;
      if (page->parts.at(1).kind == RespReply::Kind::kNull) return rows;
      from = page->parts[1].text;
    }
  }

  // What is wrong; empty: nothing.
  std::string CompareRows() const {
    std::optional<ShownRows> first;
    for (const DevNode& node : cluster_.nodes()) {
      const std::string at = absl::StrCat("at node ", node.number, ": ");
      absl::StatusOr<ShownRows> rows = ShownBy(node);
      if (!rows.ok()) return at + std::string(rows.status().message());
      if (first == *rows) continue;
      for (const auto& ledger : ledgers_) {
        if (const std::string wrong = ledger->Judge(*rows); !wrong.empty()) return at + wrong;
      }
      if (first) return at + "its data differs from the first node's";
      first = *std::move(rows);
    }
    return "";
  }

  // Returns how many operations it has, if an order explains them.
  std::uint64_t CheckHistory(const std::string& name, const std::string& history,
                             PhaseReport& seen) {
    if (history.empty()) return 0;
    const absl::StatusOr<sim::CheckReport> report = sim::CheckEdn(history);
    if (report.ok() && report->verdict == sim::SearchVerdict::kLinearizable)
      return report->operations;
    const std::string path = absl::StrCat(cluster_.folder(), "/", name, ".edn");
    std::ofstream(path) << history;
    const std::string why = !report.ok() ? std::string(report.status().message())
                            : report->verdict == sim::SearchVerdict::kUnknown
                                ? "inconclusive: the linearizability check reached its search limit"
                                : report->counterexample;
    std::string drawn;
    if (report.ok() && report->verdict == sim::SearchVerdict::kViolation) {
      const std::string page = absl::StrCat(cluster_.folder(), "/", name, ".html");
      if (std::ofstream(page) << sim::RenderHistoryPage(*report, path) << std::flush)
        drawn = " and " + page;
    }
    seen.broken.push_back(
        absl::StrCat("NOT LINEARIZABLE: see `quorate-sim check ", path, "`", drawn, "\n", why));
    return 0;
  }

  DevCluster& cluster_;
  const VerifySettings settings_;
  const Form form_;
  Orders orders_;
  Recorder recorder_;
  CarriedHistory carried_;
  WorkloadHistories workloads_;
  std::vector<std::unique_ptr<WorkloadClient>> workload_clients_;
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
