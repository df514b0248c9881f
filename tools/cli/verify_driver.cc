#include "tools/cli/verify_driver.h"

#include <algorithm>
#include <chrono>

#include "absl/strings/str_cat.h"
#include "tools/cli/interrupt.h"
#include "tools/cli/show.h"

namespace quorate::cli {
namespace {

constexpr int kDriverStepMs = 60'000;
constexpr std::uint64_t kWritesPerDriverStep = 40;

}  // namespace

OutageWrite::Reply OutageConnection::Send(const std::vector<std::string_view>& command) {
  using enum OutageWrite::Reply;
  if (!connection_) connection_ = Reach({node_}, 0, use_);
  if (!connection_) return kNotApplied;
  const absl::StatusOr<RespReply> reply = connection_->Ask(command, 3'000);
  if (!reply.ok()) connection_.reset();
  if (IsUnknown(reply)) return kUnknown;
  return reply->is_error() || reply->kind == RespReply::Kind::kNull ? kNotApplied : kAcknowledged;
}

ClusterDriver::ClusterDriver(DevCluster& cluster, std::uint64_t choice, std::string subject)
    : cluster_(cluster),
      first_(choice % cluster.nodes().size()),
      subject_(std::move(subject)),
      endpoints_(cluster.Clients()) {
  std::rotate(endpoints_.begin(), endpoints_.begin() + static_cast<int>(first_), endpoints_.end());
}

DevNode& ClusterDriver::NodeAt(std::size_t i) const {
  return cluster_.nodes()[(first_ + i) % endpoints_.size()];
}

RetryingClient ClusterDriver::ClientOf(std::size_t i) const {
  return RetryingClient({{endpoints_[i]}, "", {}, ""});
}

void ClusterDriver::Await(const char* what, const std::function<bool()>& holds) const {
  const auto until = std::chrono::steady_clock::now() + std::chrono::milliseconds(kDriverStepMs);
  for (; !holds(); Sleep(kPauseMs)) {
    if (WasInterrupted() || std::chrono::steady_clock::now() >= until)
      throw Failure(kNoAnswer, absl::StrCat("timed out waiting for ", what, " in ", subject_));
  }
}

void ClusterDriver::AwaitWrites(const std::function<std::uint64_t()>& count) const {
  const std::uint64_t wanted = count() + kWritesPerDriverStep;
  Await("acknowledged writes", [&] { return count() >= wanted; });
}

void ClusterDriver::AwaitAllNodes() const {
  Need(cluster_.WaitUntilUp(cluster_.Numbers(), kDriverStepMs));
}

void ClusterDriver::Stop(std::size_t i, int signal) const {
  Need(cluster_.Signal(NodeAt(i), signal));
  Await("the end of a node", [&] { return HasEnded(NodeAt(i).process); });
}

void ClusterDriver::Start(std::size_t i) const {
  Need(cluster_.Start(NodeAt(i)));
  Await("a restart", [&] { return cluster_.Talk(NodeAt(i)).ok(); });
}

ShownRows ClusterDriver::RowsAt(std::size_t i, const std::string& name) const {
  RetryingClient client = ClientOf(i);
  Await("the namespace", [&] { return client.Use(name); });
  ShownRows rows;
  for (std::string from;;) {
    const RespReply page = client.Ask({"KV.RANGE", from, ""});
    const std::vector<RespReply>& found = page.parts.at(0).parts;
    for (std::size_t k = 0; k + 1 < found.size(); k += 2) rows[found[k].text] = found[k + 1].text;
    if (page.parts.at(1).kind == RespReply::Kind::kNull) return rows;
    from = page.parts[1].text;
  }
}

std::optional<ShownRows> ClusterDriver::EqualRows(const std::string& name) const {
  ShownRows rows = RowsAt(0, name);
  for (std::size_t i = 1; i < endpoints_.size(); ++i) {
    if (RowsAt(i, name) != rows) return std::nullopt;
  }
  return rows;
}

void ClusterDriver::ReadLateList(const std::string& name, OutageKeys& keys) const {
  RetryingClient client = ClientOf(1);
  std::string cursor;
  do {
    const RespReply page = client.Ask({"NS.LATE", name, cursor});
    for (const RespReply& record : FieldOf(page, "records").parts) {
      const RespReply& value = FieldOf(record, "value");
      keys[FieldOf(record, "key").text].listed.push_back(
          value.kind == RespReply::Kind::kNull ? ValueOrAbsent() : value.text);
    }
    cursor = FieldOf(page, "next").text;
  } while (!cursor.empty());
}

std::vector<std::string> ClusterDriver::Judge(const std::string& name, OutageKeys keys,
                                              const ShownRows& rows, FateCounts& counts) const {
  for (const auto& [key, value] : rows) keys[key].final_value = value;
  ReadLateList(name, keys);
  std::vector<std::string> broken;
  for (const auto& [key, writes] : keys) {
    const std::string why = JudgeFates(writes, counts);
    const auto is_same = [&why](const std::string& known) { return known.starts_with(why); };
    if (!why.empty() && std::ranges::none_of(broken, is_same))
      broken.push_back(absl::StrCat(why, " (", Printable(key), " in ", name, ")"));
  }
  return broken;
}

}  // namespace quorate::cli
