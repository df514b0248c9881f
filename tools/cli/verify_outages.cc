#include "tools/cli/verify_outages.h"

#include <algorithm>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <functional>
#include <nlohmann/json.hpp>
#include <utility>

#include "absl/strings/str_cat.h"
#include "engine/base/prf.h"
#include "tools/cli/interrupt.h"
#include "tools/cli/retrying_client.h"
#include "tools/cli/verify_clients.h"
#include "tools/cli/verify_fates.h"

namespace quorate::cli {
namespace {

constexpr int kOutageStepMs = 60'000;
constexpr std::uint64_t kWritesPerOutageStep = 40;

using OutageKeys = std::map<std::string, OutageKey>;

// A connection to one node, which is opened again after a kill.
class OutageConnection {
 public:
  OutageConnection(Endpoint node, std::vector<std::string_view> use)
      : node_(std::move(node)), use_(std::move(use)) {}

  OutageWrite Write(const std::string& key, const ValueOrAbsent& value) {
    return {value, value ? Send({"SET", key, *value}) : Send({"DEL", key})};
  }
  OutageWrite Lock(const std::string& key, const std::string& holder) {
    return {holder, Send({"SET", key, holder, "NX"})};
  }

 private:
  OutageWrite::Reply Send(const std::vector<std::string_view>& command) {
    using enum OutageWrite::Reply;
    if (!connection_) connection_ = Reach({node_}, 0, use_);
    if (!connection_) return kNotApplied;
    const absl::StatusOr<RespReply> reply = connection_->Ask(command, 3'000);
    if (!reply.ok()) connection_.reset();
    if (IsUnknown(reply)) return kUnknown;
    return reply->is_error() || reply->kind == RespReply::Kind::kNull ? kNotApplied : kAcknowledged;
  }

  const Endpoint node_;
  const std::vector<std::string_view> use_;
  std::optional<Connection> connection_;
};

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
        nodes_(cluster.Clients()) {
    std::rotate(nodes_.begin(), nodes_.begin() + static_cast<int>(choice_ % nodes_.size()),
                nodes_.end());
  }

  // Returns the number of failed checks.
  int Run(Form form, nlohmann::ordered_json& reports) {
    ClientOf(0).Ask({"NS.CREATE", name_, is_fallback_ ? "strong" : "eventual"});
    if (is_fallback_) ClientOf(0).Ask({"NS.FALLBACK", name_, "ALLOW", "AFTER", "1000"});
    for (std::size_t i = 0; i < nodes_.size(); ++i) RowsAt(i);
    Need(cluster_.CutOff(NodeAt(0).number));
    OutageClients clients(nodes_, name_);
    WritePartitioned(clients);
    clients.StopContending();
    Need(cluster_.CutOff(0));
    Drain(clients);
    return Report(Judge(clients.Stop()), clients.lock_grants(), form, reports);
  }

 private:
  DevNode& NodeAt(std::size_t i) { return cluster_.nodes()[(choice_ + i) % nodes_.size()]; }
  RetryingClient ClientOf(std::size_t i) const { return RetryingClient({{nodes_[i]}, "", {}, ""}); }

  void Await(const char* what, const std::function<bool()>& holds) const {
    const auto until = std::chrono::steady_clock::now() + std::chrono::milliseconds(kOutageStepMs);
    for (; !holds(); Sleep(kPauseMs)) {
      if (WasInterrupted() || std::chrono::steady_clock::now() >= until)
        throw Failure(kNoAnswer, absl::StrCat("timed out waiting for ", what, " in ", name_));
    }
  }
  void AwaitWrites(const std::function<std::uint64_t()>& count) const {
    const std::uint64_t wanted = count() + kWritesPerOutageStep;
    Await("acknowledged writes", [&] { return count() >= wanted; });
  }

  void KillAndRestart(std::size_t i) {
    ++kills_;
    DevNode& node = NodeAt(i);
    Need(cluster_.Signal(node, SIGKILL));
    WaitForEnd(node.process, kOutageStepMs);
    Need(cluster_.Start(node));
    Await("a restart", [&] { return cluster_.Talk(node).ok(); });
    Need(cluster_.CutOff(cluster_.cut_off()));  // the node has forgotten it
  }

  void WritePartitioned(const OutageClients& clients) {
    AwaitWrites([&] { return clients.own_writes(); });
    if (!is_fallback_) {
      const std::string absentee = std::to_string(NodeAt(0).number);
      const RetryingClient::Command command = {"NS.MODE", name_, "strong", "WITHOUT", absentee};
      ClientOf(1).Ask(command);
      KillAndRestart(1);
      Await("the switch", [&] { return ClientOf(2).Ask(command).text == "OK"; });
    }
    AwaitWrites([&] { return clients.contended_writes(); });
    KillAndRestart(0);
    KillAndRestart(2);
    AwaitWrites([&] { return clients.contended_writes(); });
  }

  void Drain(const OutageClients& clients) {
    for (const std::size_t i : {0U, 1U}) {
      Sleep(static_cast<int>(Mix(choice_, i) % 400));
      KillAndRestart(i);
    }
    AwaitWrites([&] { return clients.own_writes(); });
    if (is_fallback_) ClientOf(1).Ask({"NS.FALLBACK", name_, "DENY"});
    Await("the late writes", [this] {
      const RespReply info = ClientOf(1).Ask({"NS.INFO", name_});
      const RespReply* const late = info.Find("late_writes");
      return info.Find("fallback") == nullptr && FieldOf(info, "mode").text == "strong" &&
             NumberOf(info, "leader") != 0 &&
             (late == nullptr || FieldOf(*late, "owed_by").parts.empty());
    });
    Need(cluster_.WaitUntilUp(cluster_.Numbers(), kOutageStepMs));
  }

  ShownRows RowsAt(std::size_t i) const {
    RetryingClient client = ClientOf(i);
    Await("the namespace", [&] { return client.Use(name_); });
    ShownRows rows;
    for (std::string from;;) {
      const RespReply page = client.Ask({"KV.RANGE", from, ""});
      const std::vector<RespReply>& found = page.parts.at(0).parts;
      for (std::size_t k = 0; k + 1 < found.size(); k += 2) rows[found[k].text] = found[k + 1].text;
      if (page.parts.at(1).kind == RespReply::Kind::kNull) return rows;
      from = page.parts[1].text;
    }
  }

  void ReadLateList(OutageKeys& keys) const {
    RetryingClient client = ClientOf(1);
    std::string cursor;
    do {
      const RespReply page = client.Ask({"NS.LATE", name_, cursor});
      for (const RespReply& record : FieldOf(page, "records").parts) {
        const RespReply& value = FieldOf(record, "value");
        keys[FieldOf(record, "key").text].listed.push_back(
            value.kind == RespReply::Kind::kNull ? ValueOrAbsent() : value.text);
      }
      cursor = FieldOf(page, "next").text;
    } while (!cursor.empty());
  }

  // Returns the first violation of each kind.
  std::vector<std::string> Judge(OutageKeys keys) {
    ShownRows rows;
    // A write in doubt may still commit between two of these reads.
    Await("equal replicas", [&] {
      rows = RowsAt(0);
      for (std::size_t i = 1; i < nodes_.size(); ++i) {
        if (RowsAt(i) != rows) return false;
      }
      return true;
    });
    for (const auto& [key, value] : rows) keys[key].final_value = value;
    ReadLateList(keys);
    std::vector<std::string> broken;
    for (const auto& [name, key] : keys) {
      const std::string why = JudgeFates(key, counts_);
      const auto is_same = [&why](const std::string& known) { return known.starts_with(why); };
      if (!why.empty() && std::ranges::none_of(broken, is_same))
        broken.push_back(absl::StrCat(why, " (", Printable(name), " in ", name_, ")"));
    }
    return broken;
  }

  int Report(const std::vector<std::string>& broken, std::uint64_t lock_grants, Form form,
             nlohmann::ordered_json& reports) {
    if (form == Form::kJson) {
      reports.push_back({{"outage", label_},
                         {"node", NodeAt(0).number},
                         {"kills", kills_},
                         {"visible", counts_.visible},
                         {"overwritten", counts_.overwritten},
                         {"listed", counts_.listed},
                         {"lock_grants", lock_grants},
                         {"broken", broken}});
      return static_cast<int>(broken.size());
    }
    std::string line = absl::StrCat(is_fallback_ ? "fallback on" : "switch without", " node ",
                                    NodeAt(0).number, ": ", Counted(kills_, "kill"));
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
  std::vector<Endpoint> nodes_;
  int kills_ = 0;
  FateCounts counts_;
};

bool SupportsOutages(const DevCluster& cluster) {
  if (cluster.nodes().size() < 3) return false;
  RetryingClient client({cluster.Clients(), "", {}, ""});
  const RespReply reply = client.Try({"NS.FALLBACK", "default", "ALLOW", "CHECK"});
  return !IsError(reply, "ERR unknown command") &&
         !IsError(reply, "ERR fallback requires cluster version");
}

}  // namespace

absl::StatusOr<int> VerifyOutages(DevCluster& cluster, const VerifySettings& settings, Form form,
                                  nlohmann::ordered_json& reports) {
  int broken = 0;
  try {
    if (settings.outages > 0 && !SupportsOutages(cluster)) {
      std::fputs("outages are skipped: they need three nodes and cluster version 6\n", stderr);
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
