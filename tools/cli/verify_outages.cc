#include "tools/cli/verify_outages.h"

#include <algorithm>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <nlohmann/json.hpp>
#include <utility>

#include "absl/strings/str_cat.h"
#include "engine/base/prf.h"
#include "tools/cli/interrupt.h"
#include "tools/cli/verify_driver.h"

namespace quorate::cli {
namespace {

class OutageClients {
 public:
  // The first of `nodes` is partitioned.
  OutageClients(std::vector<Endpoint> nodes, std::string name)
      : nodes_(std::move(nodes)), name_(std::move(name)) {
    threads_.emplace_back([this] { WriteOwnKeys(); });
    for (std::size_t i = 0; i < 2 * nodes_.size(); ++i)
      threads_.emplace_back([this, i] { TakeLocks(i); });
    threads_.emplace_back([this] { WriteOnBothSides(); });
  }
  ~OutageClients() { Stop(); }

  // Before the partition ends, so that neither side has seen the other's write of a key.
  void StopContending() {
    contends_ = false;
    threads_.back().join();
    threads_.pop_back();
  }
  OutageKeys Stop() {
    contends_ = false;
    runs_ = false;
    for (std::thread& thread : std::exchange(threads_, {})) thread.join();
    return std::exchange(keys_, {});
  }

  // Of those that were acknowledged.
  std::uint64_t own_writes() const { return own_writes_; }
  std::uint64_t contended_writes() const { return contended_writes_; }
  std::uint64_t lock_grants() const { return lock_grants_; }

 private:
  // Returns whether it was acknowledged.
  bool Record(const std::string& key, std::vector<OutageWrite> OutageKey::*side,
              const OutageWrite& write) {
    const std::lock_guard<std::mutex> lock(mutex_);
    (keys_[key].*side).push_back(write);
    return write.reply == OutageWrite::Reply::kAcknowledged;
  }

  void WriteOwnKeys() {
    OutageConnection local(nodes_[0], {"NS.USE", name_});
    for (int i = 0; runs_; ++i, Sleep(2)) {
      const std::string key = absl::StrCat("own:", i);
      if (!Record(key, &OutageKey::local, local.Write(key, "first"))) continue;
      ++own_writes_;
      if (i % 3 == 1) Record(key, &OutageKey::local, local.Write(key, "second"));
      if (i % 3 == 2) Record(key, &OutageKey::local, local.Write(key, std::nullopt));
    }
  }

  void WriteOnBothSides() {
    OutageConnection local(nodes_[0], {"NS.USE", name_});
    OutageConnection majority(nodes_[1], {"NS.USE", name_, "strong"});
    for (int i = 0; contends_; ++i, Sleep(5)) {
      const std::string key = absl::StrCat("contended:", i);
      const ValueOrAbsent value = i % 3 == 0 ? ValueOrAbsent() : "strong";
      bool are_acknowledged = true;
      for (const int side : {i % 2, 1 - i % 2}) {
        are_acknowledged &= side == 0 ? Record(key, &OutageKey::local, local.Write(key, "late"))
                                      : Record(key, &OutageKey::strong, majority.Write(key, value));
      }
      if (are_acknowledged) ++contended_writes_;
    }
  }

  // Each node has a pinned and an unpinned client. The clock makes them all try the same lock.
  void TakeLocks(std::size_t client) {
    std::vector<std::string_view> use = {"NS.USE", name_};
    if (client % 2 == 0) use.emplace_back("strong");
    OutageConnection connection(nodes_[client / 2], use);
    for (int i = 0; runs_; ++i, Sleep(20)) {
      const auto now = std::chrono::steady_clock::now().time_since_epoch();
      const std::string key = absl::StrCat("lock:", now / std::chrono::milliseconds(50));
      if (Record(key, &OutageKey::strong, connection.Lock(key, absl::StrCat(client, ":", i))))
        ++lock_grants_;
    }
  }

  const std::vector<Endpoint> nodes_;
  const std::string name_;
  std::atomic<bool> runs_ = true;
  std::atomic<bool> contends_ = true;
  std::atomic<std::uint64_t> own_writes_ = 0;
  std::atomic<std::uint64_t> contended_writes_ = 0;
  std::atomic<std::uint64_t> lock_grants_ = 0;
  std::mutex mutex_;
  OutageKeys keys_;
  std::vector<std::thread> threads_;
};

enum class OutageKind : std::uint8_t { kWithout, kFallback };

// Throws Failure if the cluster cannot be driven. Nodes are counted from the partitioned one.
class Outage {
 public:
  Outage(DevCluster& cluster, OutageKind kind, std::int64_t round, std::uint64_t seed)
      : cluster_(cluster),
        is_fallback_(kind == OutageKind::kFallback),
        label_(is_fallback_ ? "fallback" : "without"),
        name_(absl::StrCat(label_, "-", round)),
        choice_(Mix(seed, static_cast<std::uint64_t>(2 * round + is_fallback_)) >> 32),
        driver_(cluster, choice_, name_) {}

  // Returns the number of failed checks.
  int Run(Form form, nlohmann::ordered_json& reports) {
    driver_.ClientOf(0).Ask({"NS.CREATE", name_, is_fallback_ ? "strong" : "eventual"});
    if (is_fallback_) driver_.ClientOf(0).Ask({"NS.FALLBACK", name_, "ALLOW", "AFTER", "1000"});
    for (std::size_t i = 0; i < driver_.endpoints().size(); ++i) driver_.RowsAt(i, name_);
    Need(cluster_.CutOff(driver_.NodeAt(0).number));
    OutageClients clients(driver_.endpoints(), name_);
    WritePartitioned(clients);
    clients.StopContending();
    Need(cluster_.CutOff(0));
    Drain(clients);
    return Report(Judge(clients.Stop()), clients.lock_grants(), form, reports);
  }

 private:
  void KillAndRestart(std::size_t i) {
    ++kills_;
    driver_.Stop(i, SIGKILL);
    driver_.Start(i);
    Need(cluster_.CutOff(cluster_.cut_off()));  // the node has forgotten it
  }

  void WritePartitioned(const OutageClients& clients) {
    driver_.AwaitWrites([&] { return clients.own_writes(); });
    if (!is_fallback_) {
      const std::string absentee = std::to_string(driver_.NodeAt(0).number);
      const RetryingClient::Command command = {"NS.MODE", name_, "strong", "WITHOUT", absentee};
      driver_.ClientOf(1).Ask(command);
      KillAndRestart(1);
      driver_.Await("the switch", [&] { return driver_.ClientOf(2).Ask(command).text == "OK"; });
    }
    driver_.AwaitWrites([&] { return clients.contended_writes(); });
    KillAndRestart(0);
    KillAndRestart(2);
    driver_.AwaitWrites([&] { return clients.contended_writes(); });
  }

  void Drain(const OutageClients& clients) {
    for (const std::size_t i : {0U, 1U}) {
      Sleep(static_cast<int>(Mix(choice_, i) % 400));
      KillAndRestart(i);
    }
    driver_.AwaitWrites([&] { return clients.own_writes(); });
    if (is_fallback_) driver_.ClientOf(1).Ask({"NS.FALLBACK", name_, "DENY"});
    driver_.Await("the late writes", [this] {
      const RespReply info = driver_.ClientOf(1).Ask({"NS.INFO", name_});
      const RespReply* const late = info.Find("late_writes");
      return info.Find("fallback") == nullptr && FieldOf(info, "mode").text == "strong" &&
             NumberOf(info, "leader") != 0 &&
             (late == nullptr || FieldOf(*late, "owed_by").parts.empty());
    });
    driver_.AwaitAllNodes();
  }

  std::vector<std::string> Judge(OutageKeys keys) {
    std::optional<ShownRows> rows;
    // A write in doubt may still commit between two of these reads.
    driver_.Await("equal replicas", [&] {
      rows = driver_.EqualRows(name_);
      return rows.has_value();
    });
    return driver_.Judge(name_, std::move(keys), rows.value_or(ShownRows()), counts_);
  }

  int Report(const std::vector<std::string>& broken, std::uint64_t lock_grants, Form form,
             nlohmann::ordered_json& reports) {
    if (form == Form::kJson) {
      reports.push_back({{"outage", label_},
                         {"node", driver_.NodeAt(0).number},
                         {"kills", kills_},
                         {"visible", counts_.visible},
                         {"overwritten", counts_.overwritten},
                         {"listed", counts_.listed},
                         {"lock_grants", lock_grants},
                         {"broken", broken}});
      return static_cast<int>(broken.size());
    }
    std::string line = absl::StrCat(is_fallback_ ? "fallback on" : "switch without", " node ",
                                    driver_.NodeAt(0).number, ": ", Counted(kills_, "kill"));
    if (broken.empty()) {
      absl::StrAppend(&line, "; ", counts_.visible, " writes visible, ", counts_.overwritten,
                      " overwritten, ", counts_.listed, " listed, none lost; ",
                      Counted(lock_grants, "lock"), ", each granted once");
    }
    for (const std::string& why : broken) absl::StrAppend(&line, "; ", why);
    std::puts(line.c_str());
    std::fflush(stdout);
    return static_cast<int>(broken.size());
  }

  DevCluster& cluster_;
  const bool is_fallback_;
  const char* const label_;
  const std::string name_;
  const std::uint64_t choice_;
  const ClusterDriver driver_;
  int kills_ = 0;
  FateCounts counts_;
};

}  // namespace

absl::StatusOr<int> VerifyOutages(DevCluster& cluster, const VerifySettings& settings, Form form,
                                  nlohmann::ordered_json& reports) {
  int broken = 0;
  try {
    if (settings.outages > 0 && cluster.nodes().size() < 3) {
      std::fputs("outages are skipped: they need three nodes\n", stderr);
      return 0;
    }
    for (std::int64_t round = 1; round <= settings.outages; ++round) {
      for (const OutageKind kind : {OutageKind::kWithout, OutageKind::kFallback})
        broken += Outage(cluster, kind, round, settings.seed).Run(form, reports);
    }
  } catch (const Failure& failure) {
    if (WasInterrupted()) return absl::CancelledError("interrupted");
    return absl::UnavailableError(failure.what());
  }
  return broken;
}

}  // namespace quorate::cli
