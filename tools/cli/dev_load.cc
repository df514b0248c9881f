#include "tools/cli/dev_load.h"

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <map>
#include <mutex>
#include <nlohmann/json.hpp>
#include <optional>
#include <thread>

#include "absl/strings/str_cat.h"
#include "tools/cli/failure.h"
#include "tools/cli/interrupt.h"
#include "tools/cli/show.h"

namespace quorate::cli {
namespace {

using Clock = std::chrono::steady_clock;
using Json = nlohmann::ordered_json;
using std::chrono::milliseconds;

constexpr std::size_t kReadTogether = 100;
constexpr milliseconds kLookFor{3'000};  // while a leader is elected nobody can say

struct Written {
  std::string key;
  Endpoint by;  // who has acknowledged it
};

// What became of the writes that were acknowledged.
struct Findings {
  std::size_t missing = 0;                          // lost: whoever should have them has answered
  std::map<std::string, std::size_t> waiting = {};  // at nodes that do not answer
  std::string unknown = {};                         // why nobody can say; "": somebody can
};

class Writer {
 public:
  Writer(const DevCluster& cluster, std::string space, std::string run)
      : cluster_(cluster), space_(std::move(space)), run_(std::move(run)) {}

  void Run(Clock::time_point until, milliseconds pause) {
    Clock::time_point next = Clock::now();
    done_at_ = next;
    while (!WasInterrupted() && Clock::now() < until) {
      std::this_thread::sleep_until(next);
      next = std::max(next + pause, Clock::now());
      Write();
    }
    NoteGap();  // it may last still
  }

  // What has been shown stays shown.
  std::string TakeMarks() {
    const std::lock_guard<std::mutex> lock(mutex_);
    return std::exchange(marks_, {});
  }

  // What was written a moment ago may be on its way, and who is to lead on being elected.
  Findings LookForAll() const {
    const Clock::time_point until = Clock::now() + kLookFor;
    Findings findings = LookOnce();
    while ((findings.missing > 0 || !findings.unknown.empty()) && Clock::now() < until) {
      std::this_thread::sleep_for(milliseconds(50));
      findings = LookOnce();
    }
    return findings;
  }

  std::size_t acknowledged() const { return written_.size(); }
  milliseconds longest_gap() const { return longest_gap_; }
  const std::string& space() const { return space_; }

 private:
  // Nodes may have been replaced.
  std::vector<Endpoint> Nodes() const {
    const absl::StatusOr<DevCluster> now = DevCluster::Load(cluster_.folder());
    return now.ok() ? now->Clients() : cluster_.Clients();
  }

  absl::StatusOr<Connection> Reach(const std::vector<Endpoint>& nodes) const {
    absl::StatusOr<Connection> connection = Connection::Open(nodes, 200);
    if (!connection.ok()) return connection;
    const absl::StatusOr<RespReply> used = connection->Ask({"NS.USE", space_}, 1'000);
    if (!used.ok()) return used.status();
    if (used->is_error()) return absl::UnavailableError(used->text);
    return connection;
  }

  // Who does not find it in a strong namespace speaks for all; in an eventual one for itself alone.
  Findings LookOnce() const {
    Findings findings{.unknown = "no node is reachable"};
    std::vector<Written> left = written_;
    std::vector<Endpoint> silent;
    bool is_strong = false;
    for (const Endpoint& node : Nodes()) {
      if (left.empty()) return {};
      const absl::StatusOr<bool> strong = LookAt(node, left);
      if (strong.ok()) {
        is_strong = is_strong || *strong;
      } else {
        silent.push_back(node);
        // Who answers knows more than who does not.
        if (silent.size() == 1 || absl::IsFailedPrecondition(strong.status()))
          findings.unknown = std::string(strong.status().message());
      }
    }
    if (silent.size() == Nodes().size()) return findings;
    findings.unknown.clear();
    for (const Written& one : left) {
      if (!is_strong && std::find(silent.begin(), silent.end(), one.by) != silent.end()) {
        ++findings.waiting[Render(one.by)];
      } else {
        ++findings.missing;
      }
    }
    return findings;
  }

  // Takes away what that node shows. Returns whether the namespace is strong there.
  absl::StatusOr<bool> LookAt(const Endpoint& node, std::vector<Written>& left) const {
    absl::StatusOr<Connection> connection = Reach({node});
    if (!connection.ok()) return connection.status();
    std::vector<Written> rest;
    for (std::size_t from = 0; from < left.size(); from += kReadTogether) {
      const std::size_t end = std::min(from + kReadTogether, left.size());
      std::vector<std::string_view> words = {"MGET"};
      for (std::size_t i = from; i < end; ++i) words.push_back(left[i].key);
      const absl::StatusOr<RespReply> reply = connection->Ask(words, 3'000);
      if (!reply.ok()) return reply.status();
      if (reply->is_error()) return absl::FailedPreconditionError(reply->text);
      for (std::size_t i = from; i < end; ++i) {
        if (reply->parts[i - from].kind == RespReply::Kind::kNull) rest.push_back(left[i]);
      }
    }
    left = std::move(rest);
    // It is refused if the mode is another one.
    const absl::StatusOr<RespReply> strong = connection->Ask({"NS.USE", space_, "strong"}, 1'000);
    if (!strong.ok() || strong->is_error()) return false;
    const absl::StatusOr<RespReply> read = connection->Ask({"GET", "quorate"}, 3'000);
    return read.ok() && !read->is_error();
  }

  void Write() {
    const std::string key = absl::StrCat("load:", run_, ":", ++last_);
    char mark = '-';
    if (!connection_) {
      absl::StatusOr<Connection> connection = Reach(nodes_);
      if (connection.ok()) {
        connection_.emplace(*std::move(connection));
      } else {
        nodes_ = Nodes();
        std::rotate(nodes_.begin(), nodes_.begin() + ++turn_ % std::ssize(nodes_), nodes_.end());
      }
    }
    if (connection_) {
      const Endpoint by = connection_->at();
      const absl::StatusOr<RespReply> reply = connection_->Ask({"SET", key, "x"}, 1'000);
      const bool is_unknown = !reply.ok() || reply->text.starts_with("INDOUBT");
      mark = is_unknown ? '?' : reply->is_error() ? '-' : '.';
      // Whoever does not answer, or cannot, may not be the only one.
      if (mark != '.') {
        connection_.reset();
        std::rotate(nodes_.begin(), nodes_.begin() + 1, nodes_.end());
      }
      if (mark == '.') {
        NoteGap();
        done_at_ = Clock::now();
        written_.push_back({key, by});
      }
    }
    const std::lock_guard<std::mutex> lock(mutex_);
    marks_.push_back(mark);
  }

  void NoteGap() {
    longest_gap_ =
        std::max(longest_gap_, std::chrono::duration_cast<milliseconds>(Clock::now() - done_at_));
  }

  const DevCluster& cluster_;
  const std::string space_;
  const std::string run_;
  std::vector<Endpoint> nodes_ = cluster_.Clients();  // the next one first
  std::ptrdiff_t turn_ = 0;
  std::optional<Connection> connection_;
  std::uint64_t last_ = 0;
  std::vector<Written> written_;
  Clock::time_point done_at_;
  milliseconds longest_gap_{0};
  std::mutex mutex_;  // over marks_
  std::string marks_;
};

std::string DescribeWriter(const Writer& writer, const Findings& findings) {
  if (writer.acknowledged() == 0) return "no node accepted a write";
  if (!findings.unknown.empty()) return "cannot check them now (" + findings.unknown + ")";
  std::string text = absl::StrCat(findings.missing, " missing");
  for (const auto& [node, count] : findings.waiting)
    absl::StrAppend(&text, ", ", count, " only at ", node, ", which is unreachable");
  return text;
}

}  // namespace

int RunLoad(const DevCluster& cluster, const LoadSettings& settings, Form form) {
  HearInterrupts();
  const Clock::time_point start = Clock::now();
  const Clock::time_point until = settings.seconds == 0
                                      ? Clock::time_point::max()
                                      : start + std::chrono::seconds(settings.seconds);
  const milliseconds pause(1'000 / settings.writes_per_second);
  const std::string run =
      std::to_string(std::chrono::system_clock::now().time_since_epoch().count());
  Writer strong(cluster, "default", run);
  Writer eventual(cluster, "carts", run);
  std::thread first([&] { strong.Run(until, pause); });
  std::thread second([&] { eventual.Run(until, pause); });
  const int width = static_cast<int>(settings.writes_per_second) + 2;
  if (form == Form::kPeople) {
    std::printf("one character per write: . applied, - rejected, ? unknown\n       %-*s  %s\n",
                width, "default (strong)", "carts (eventual)");
  }
  for (int second_shown = 1; !WasInterrupted() && Clock::now() < until; ++second_shown) {
    std::this_thread::sleep_until(start + std::chrono::seconds(second_shown));
    if (form == Form::kJson) continue;
    std::printf("%4d s %-*s  %s\n", second_shown, width, strong.TakeMarks().c_str(),
                eventual.TakeMarks().c_str());
    std::fflush(stdout);
  }
  first.join();
  second.join();
  bool is_lost = false;
  bool is_unknown = false;
  Json all = Json::array();
  for (const Writer* writer : {&strong, &eventual}) {
    const Findings findings = writer->LookForAll();
    is_lost = is_lost || findings.missing > 0;
    is_unknown = is_unknown || writer->acknowledged() == 0 || !findings.unknown.empty();
    const long long gap = writer->longest_gap().count();
    all.push_back({{"namespace", writer->space()},
                   {"acknowledged", writer->acknowledged()},
                   {"missing", findings.unknown.empty() ? Json(findings.missing) : Json()},
                   {"only_at_silent_nodes", findings.waiting},
                   {"longest_gap_ms", gap}});
    if (form == Form::kJson) continue;
    std::printf("%-8s %s acknowledged, %s; longest gap between acknowledgements: %lld ms\n",
                writer->space().c_str(), Counted(writer->acknowledged(), "write").c_str(),
                DescribeWriter(*writer, findings).c_str(), gap);
  }
  if (form == Form::kJson) PrintJson(all);
  return is_lost ? kRefused : is_unknown ? kNoAnswer : kDone;
}

}  // namespace quorate::cli
