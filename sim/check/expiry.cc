#include "sim/check/expiry.h"

#include <algorithm>
#include <cstdlib>
#include <iterator>

#include "absl/strings/str_cat.h"
#include "engine/kv/txn.h"
#include "sim/history/reference_txn.h"

namespace quorate::sim {
namespace {

constexpr std::int64_t kAllowedSlewPpm = 1000;
constexpr std::int64_t kNsPerMs = 1'000'000;

// The latest cluster time that this input tells the node.
std::optional<WallTime> TimeToldBy(const Input& input) {
  const auto* frame = std::get_if<FrameReceived>(&input);
  if (frame == nullptr) return std::nullopt;
  std::optional<WallTime> told;
  for (const PeerMessage& message : frame->messages) {
    if (const auto* notice = std::get_if<ClockNotice>(&message.message))
      told = std::max(told, notice->agreed);
  }
  return told;
}

bool StartsTtl(const ClientRequest& request) {
  TxnBatch batch;
  if (!DecodeTxnBatch(TxnBatchOf(request.payload.bytes()).value_or(""), batch)) return false;
  return std::ranges::any_of(batch.txns, [](const Txn& txn) { return ShapeOf(txn).sets_expiry; });
}

// Every row that is present has a value here, if only an empty one.
std::vector<ReplyRow> RowsReadBy(const ClientRequest& read, const KvReply& reply) {
  const std::optional<std::string_view> bytes = TxnBatchOf(read.payload.bytes());
  TxnBatch batch;
  std::vector<TxnResult> results;
  if (!bytes || !DecodeTxnBatch(*bytes, batch) || !DecodeTxnResults(reply.results, results))
    return reply.rows;
  std::vector<ReplyRow> rows;
  for (std::size_t i = 0; i < std::min(batch.txns.size(), results.size()); ++i) {
    for (ReplyRow& row : RowsSeenBy(batch.txns[i], results[i])) {
      if (row.version != Version{}) row.value = "";
      rows.push_back(std::move(row));
    }
  }
  return rows;
}

}  // namespace

std::int64_t ExpiryCheck::DriftSince(std::int64_t since_ns, std::int64_t now_ns) const {
  const std::int64_t ppm = drift_ppm_ + kAllowedSlewPpm + drift_ppm_ / kAllowedSlewPpm + 1;
  const std::int64_t elapsed = now_ns - since_ns;
  return elapsed / kNsPerMs * ppm + elapsed % kNsPerMs * ppm / kNsPerMs;
}

void ExpiryCheck::OnBoot(NodeId node, std::int64_t mono_drift_ppm) {
  processes_[node] = {};
  drift_ppm_ = std::max(drift_ppm_, std::abs(mono_drift_ppm));
}

void ExpiryCheck::OnRestored(NodeId node) {
  const auto is_of_node = [node](const auto& one) { return std::get<0>(one.first) == node; };
  std::erase_if(shown_, is_of_node);
  std::erase_if(logged_, is_of_node);
}

void ExpiryCheck::OnClock(NodeId node, const Reading& reading, const Input& input) {
  const std::int64_t now = reading.now_ns;
  wall_offset_ = std::max(wall_offset_, std::optional(reading.wall.ns - now));
  if (const auto* disk = std::get_if<DiskSpace>(&input))
    disk_was_full_ |= disk->space == Space::kLow;
  const std::optional<WallTime> told = TimeToldBy(input);
  if (!reading.verified && !told) return;
  Process& process = processes_[node];
  const std::int64_t offset = reading.date.ns - now;
  std::int64_t greatest = greatest_ ? greatest_->ns + DriftSince(greatest_->at_ns, now)
                                    : std::min(offset, *wall_offset_);
  if (!process.first && !told) {
    greatest = std::max(greatest, std::min(offset, *wall_offset_));
    greatest_ = {greatest, now};
  }
  if (!process.first) process.first = {offset, now};
  process.latest_ns = offset;
  verdicts_.Expect(Check::kTimeKeepsPace, offset <= greatest + bound_ns_, [&] {
    return absl::StrCat("cluster time on n", node.value(), " has gained ",
                        (offset - greatest) / kNsPerMs, " ms on true time, so TTLs end early");
  });
  const std::int64_t known = std::max(offset, told.value_or(reading.date).ns - now);
  if (!process.least || known >= process.least->ns - DriftSince(process.least->at_ns, now))
    process.least = {known, now};
  const std::int64_t least = process.least->ns - DriftSince(process.least->at_ns, now);
  verdicts_.Expect(Check::kTimeKeepsPace, offset >= least - bound_ns_, [&] {
    return absl::StrCat("cluster time on n", node.value(), " has lost ",
                        (least - offset) / kNsPerMs, " ms on true time");
  });
}

void ExpiryCheck::OnRequest(NodeId node, const Reading& reading, const ClientRequest& request) {
  const bool reads = request.kind == RequestKind::kRead || request.kind == RequestKind::kStaleRead;
  if (reads || (request.kind == RequestKind::kWrite && !reading.verified && StartsTtl(request)))
    processes_[node].requests[request.id] = {request, reading, ++count_};
}

void ExpiryCheck::OnEffects(NodeId node, const Replica& replica, const Effects& effects) {
  for (const Effect& effect : effects) {
    if (const auto* apply = std::get_if<Apply>(&effect)) {
      for (std::size_t i = 0; i < apply->entries.size(); ++i) {
        if (apply->entries[i].kind == EntryKind::kExpire)
          expire_entries_[apply->group].insert(apply->first + Count(i));
      }
    }
    const auto* query = std::get_if<RunQuery>(&effect);
    const Raft* raft = query == nullptr ? nullptr : replica.group(query->group);
    if (raft == nullptr) continue;
    std::map<RequestId, Request>& requests = processes_[node].requests;
    for (const QueryItem& item : query->items) {
      const auto found = requests.find(item.request);
      if (found == requests.end()) continue;
      found->second.mode = raft->mode();
      found->second.applied = raft->applied();
      found->second.date_ms = query->date_ms;
    }
  }
}

void ExpiryCheck::OnReply(NodeId node, RequestId id, const Outcome& outcome, std::int64_t now_ns) {
  const auto taken = processes_[node].requests.extract(id);
  if (taken.empty() || outcome.kind != OutcomeKind::kDone) return;
  const Request& request = taken.mapped();
  const bool is_strong = outcome.token.empty();
  if (request.request.kind == RequestKind::kWrite) {
    if (is_strong) CheckEstimate(node, request, now_ns);
    return;
  }
  const absl::StatusOr<KvReply> reply = DecodeReply(outcome.result.bytes());
  if (!reply.ok() || !request.mode || is_strong != (request.mode->mode == Mode::kStrong)) return;
  if (is_strong && request.request.kind == RequestKind::kStaleRead)
    return CheckStaysLogged(node, request, outcome.serial);
  for (const ReplyRow& row : RowsReadBy(request.request, *reply)) {
    if (row.expiry_ms != 0) CheckNotLate(node, request, row, now_ns);
    if (!is_strong) CheckStaysHidden(node, request, row);
  }
}

void ExpiryCheck::CheckEstimate(NodeId node, const Request& write, std::int64_t now_ns) {
  const std::optional<Offset>& first = processes_[node].first;
  const std::int64_t estimate = write.reading.date.ns - write.reading.now_ns;
  const std::int64_t allowed = bound_ns_ + DriftSince(write.reading.now_ns, now_ns);
  const bool is_confirmed =
      first && std::min(std::abs(first->ns - estimate),
                        std::abs(processes_[node].latest_ns - estimate)) <= allowed;
  verdicts_.Expect(Check::kTimeKeepsPace, is_confirmed, [&] {
    return absl::StrCat("n", node.value(), " starts a TTL from its own wall clock, which ",
                        first ? absl::StrCat("is off by ", (estimate - first->ns) / kNsPerMs, " ms")
                              : "it has compared with no other");
  });
}

// Not judged: a strong read once a disk was too full to log an expiry, or of a write that was concurrent with it; an
// eventual read on a node that is fenced or was not verified.
void ExpiryCheck::CheckNotLate(NodeId node, const Request& read, const ReplyRow& row,
                               std::int64_t now_ns) {
  const ModeState mode = read.mode.value_or(ModeState{});
  const Reading& then = read.reading;
  if (mode.mode == Mode::kStrong) {
    if (disk_was_full_ || row.version > Version{mode.era, read.applied.value(), 0}) return;
  } else if (!then.verified || mode.phase == Phase::kFenced || mode.phase == Phase::kDraining) {
    return;
  }
  const std::optional<Offset>& first = processes_[node].first;
  const std::int64_t date_ns = then.verified || !first ? then.date.ns : then.now_ns + first->ns;
  const std::int64_t due_ms =
      (date_ns - bound_ns_ - 2 * DriftSince(then.now_ns, now_ns)) / kNsPerMs;
  verdicts_.Expect(Check::kExpiresInTime, std::cmp_greater(row.expiry_ms, due_ms), [&] {
    return absl::StrCat("n", node.value(), " returns key '", row.key, "' of g",
                        read.request.group.value(), ", which expired ",
                        date_ns / kNsPerMs - static_cast<std::int64_t>(row.expiry_ms),
                        " ms before the read arrived");
  });
}

void ExpiryCheck::CheckStaysHidden(NodeId node, const Request& read, const ReplyRow& row) {
  const std::tuple place{node, read.request.group, row.key};
  const auto found = shown_.find(place);
  if (found == shown_.end() || (row.value && row.version > found->second.version)) {
    if (row.expiry_ms != 0) shown_[place] = {row.version, row.expiry_ms, std::nullopt};
    return;
  }
  // A refresh has given it another expiry time.
  if (row.value && row.version == found->second.version &&
      row.expiry_ms != found->second.expiry_ms) {
    shown_.erase(found);
    return CheckStaysHidden(node, read, row);
  }
  Shown& shown = found->second;
  if (!row.value) {
    if (shown.expiry_ms <= read.date_ms && !shown.hidden_since) shown.hidden_since = ++count_;
    return;
  }
  const bool was_hidden =
      row.version == shown.version && shown.hidden_since && *shown.hidden_since < read.number;
  verdicts_.Expect(Check::kStaysExpiredHere, !was_hidden, [&] {
    return absl::StrCat("n", node.value(), " returns key '", row.key, "' of g",
                        read.request.group.value(), " after it had shown it as expired");
  });
}

void ExpiryCheck::CheckStaysLogged(NodeId node, const Request& read, Index serial) {
  const std::set<Index>& entries = expire_entries_[read.request.group];
  if (entries.empty()) return;
  std::pair<Index, std::uint64_t>& logged = logged_[{node, read.request.group}];
  verdicts_.Expect(
      Check::kStaysExpiredHere, serial >= logged.first || read.number < logged.second, [&] {
        return absl::StrCat("n", node.value(), " reads g", read.request.group.value(), " at index ",
                            serial.value(), " after it had shown the expiry at index ",
                            logged.first.value());
      });
  const auto later = entries.upper_bound(serial);
  if (later != entries.begin() && *std::prev(later) > logged.first)
    logged = {*std::prev(later), ++count_};
}

}  // namespace quorate::sim
