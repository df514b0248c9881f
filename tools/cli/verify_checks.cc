#include "tools/cli/verify_checks.h"

#include <algorithm>
#include <limits>
#include <map>
#include <numeric>
#include <set>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace quorate::cli {
namespace {

// When a write took effect at the latest.
std::int64_t LatestEffect(WriteResult result, RequestTime time) {
  return result == WriteResult::kApplied ? time.replied_us
                                         : std::numeric_limits<std::int64_t>::max();
}

std::string RenderTime(RequestTime time) {
  return absl::StrCat(time.sent_us, "..", time.replied_us, " us: ");
}

const char* RenderResult(WriteResult result) {
  if (result == WriteResult::kUnknown) return "in doubt";
  return result == WriteResult::kApplied ? "applied" : "not applied";
}

std::string RenderAudit(const BankAudit& audit) {
  return absl::StrCat("the read sent at ", audit.time.sent_us, " us");
}

// The order of a bank's transfers, as the longest log that an audit saw gives it.
class BankOrder {
 public:
  explicit BankOrder(const BankHistory& history) : history_(history) {
    for (const BankTransfer& transfer : history.transfers) by_id_[transfer.id] = &transfer;
    for (const BankAudit& audit : history.audits) {
      if (audit.log.size() > log_.size()) log_ = audit.log;
    }
  }

  std::string CheckLog() const {
    for (const BankAudit& audit : history_.audits) {
      if (!std::equal(audit.log.begin(), audit.log.end(), log_.begin()))
        return RenderAudit(audit) + " saw transfers in a different order than another read";
    }
    std::set<std::int64_t> seen;
    for (const std::int64_t id : log_) {
      const auto found = by_id_.find(id);
      if (found == by_id_.end() || found->second->result == WriteResult::kNotApplied)
        return absl::StrCat("transfer ", id, " was applied, but was refused or never sent");
      if (!seen.insert(id).second) return absl::StrCat("transfer ", id, " was applied twice");
    }
    for (const BankTransfer& transfer : history_.transfers) {
      if (transfer.result != WriteResult::kApplied || transfer.position > log_.size()) continue;
      if (transfer.position == 0 || log_[transfer.position - 1] != transfer.id) {
        return absl::StrCat("transfer ", transfer.id, " was acknowledged as number ",
                            transfer.position, " of the log, but is not there");
      }
    }
    return "";
  }

  // Requires: CheckLog found nothing.
  std::string CheckBalances() const {
    std::vector<BankBalances> after = {BankBalances{}};  // each number of transfers
    for (const std::int64_t id : log_) {
      const BankTransfer& transfer = *by_id_.at(id);
      BankBalances balances = after.back();
      const std::array<std::int64_t, 2> before = {balances.at(transfer.from),
                                                  balances.at(transfer.to)};
      if (transfer.before.value_or(before) != before)
        return absl::StrCat("transfer ", id, " was applied to other balances than it saw");
      balances.at(transfer.from) -= transfer.amount;
      balances.at(transfer.to) += transfer.amount;
      after.push_back(balances);
    }
    for (const BankAudit& audit : history_.audits) {
      if (audit.balances == after[audit.log.size()]) continue;
      return absl::StrCat(RenderAudit(audit), " saw the balances ",
                          absl::StrJoin(audit.balances, " "), ", but its log gives ",
                          absl::StrJoin(after[audit.log.size()], " "));
    }
    return "";
  }

  std::string CheckRealTime() const {
    std::vector<Step> steps = Steps();
    std::stable_sort(steps.begin(), steps.end(),
                     [](const Step& a, const Step& b) { return a.rank < b.rank; });
    // Steps of equal rank need no order, so each is compared with the lower ranks only.
    const Step* last_sent = nullptr;
    auto lower = steps.begin();
    for (const Step& step : steps) {
      for (; lower->rank < step.rank; ++lower) {
        if (last_sent == nullptr || lower->sent_us > last_sent->sent_us) last_sent = &*lower;
      }
      if (last_sent != nullptr && step.done_us < last_sent->sent_us) {
        return absl::StrCat(last_sent->name, " began after ", step.name,
                            " had finished, but is ordered before it");
      }
    }
    return "";
  }

 private:
  struct Step {
    std::size_t rank;  // 2n - 1: the nth transfer; 2n: an audit that saw n transfers
    std::int64_t sent_us;
    std::int64_t done_us;
    std::string name;
  };

  std::vector<Step> Steps() const {
    std::vector<Step> steps;
    for (const BankTransfer& transfer : history_.transfers) {
      std::size_t position = transfer.position;
      if (transfer.result != WriteResult::kApplied) {
        const auto found = std::find(log_.begin(), log_.end(), transfer.id);
        if (found == log_.end()) continue;
        position = static_cast<std::size_t>(found - log_.begin()) + 1;
      }
      steps.push_back({2 * position - 1, transfer.time.sent_us,
                       LatestEffect(transfer.result, transfer.time),
                       absl::StrCat("transfer ", transfer.id)});
    }
    for (const BankAudit& audit : history_.audits) {
      steps.push_back(
          {2 * audit.log.size(), audit.time.sent_us, audit.time.replied_us, RenderAudit(audit)});
    }
    return steps;
  }

  const BankHistory& history_;
  std::map<std::int64_t, const BankTransfer*> by_id_;
  std::vector<std::int64_t> log_;
};

std::string RenderValues(const GroupRead& read) {
  return absl::StrJoin(read.values, " ",
                       [](std::string* out, const std::optional<std::string>& value) {
                         out->append(value.value_or("nil"));
                       });
}

// Whether some write, or the initial absence of the keys, can be the last one before `read`.
bool IsExplained(const GroupRead& read, const std::vector<GroupWrite>& writes) {
  std::optional<std::int64_t> overwritten_us;  // what was done before this time is gone
  for (const GroupWrite& write : writes) {
    if (write.is_strong && LatestEffect(write.result, write.time) < read.time.sent_us)
      overwritten_us = std::max(overwritten_us, std::optional(write.time.sent_us));
  }
  if (!overwritten_us && !read.values[0]) return true;
  return std::any_of(writes.begin(), writes.end(), [&](const GroupWrite& write) {
    return write.value == read.values[0] && write.result != WriteResult::kNotApplied &&
           write.time.sent_us <= read.time.replied_us &&
           LatestEffect(write.result, write.time) >= overwritten_us;
  });
}

// The earliest time at which the lock can have been free again.
std::int64_t HeldUntil(const LockGrant& grant) {
  const std::int64_t expiry_us = grant.time.sent_us + kLockGuaranteedUs;
  return std::max(std::min(expiry_us, grant.released_us.value_or(expiry_us)),
                  grant.confirmed_us.value_or(grant.time.sent_us));
}

bool CanPrecede(const LockGrant& first, const LockGrant& second) {
  return HeldUntil(first) <= second.time.replied_us;
}

std::string CheckExclusion(std::vector<LockGrant> grants) {
  std::sort(grants.begin(), grants.end(), [](const LockGrant& a, const LockGrant& b) {
    return a.time.replied_us < b.time.replied_us;
  });
  for (auto one = grants.begin(); one != grants.end(); ++one) {
    if (one->lost_us.value_or(HeldUntil(*one)) < HeldUntil(*one))
      return absl::StrCat("holder ", one->id, " lost the lock before its TTL had passed");
    for (auto other = one + 1; other != grants.end() && !CanPrecede(*one, *other); ++other) {
      if (!CanPrecede(*other, *one))
        return absl::StrCat("holders ", one->id, " and ", other->id, " had the lock at once");
    }
  }
  return "";
}

std::string CheckFences(const std::vector<LockGrant>& grants) {
  std::map<std::int64_t, const LockGrant*> by_fence;
  for (const LockGrant& grant : grants) {
    if (grant.fence && !by_fence.emplace(*grant.fence, &grant).second)
      return absl::StrCat("fencing number ", *grant.fence, " was issued twice");
  }
  const LockGrant* last = nullptr;  // of those with lower numbers, the last to hold the lock
  for (const auto& [fence, grant] : by_fence) {
    if (last != nullptr && !CanPrecede(*last, *grant)) {
      return absl::StrCat("holder ", last->id, " came after holder ", grant->id,
                          ", but got a fencing number below ", fence);
    }
    if (last == nullptr || HeldUntil(*grant) > HeldUntil(*last)) last = grant;
  }
  return "";
}

}  // namespace

std::string CheckHistoryOf(const BankHistory& history) {
  for (const BankAudit& audit : history.audits) {
    const std::int64_t total =
        std::accumulate(audit.balances.begin(), audit.balances.end(), std::int64_t{0});
    if (total != 0) return absl::StrCat(RenderAudit(audit), " saw a total of ", total, ", not 0");
  }
  const BankOrder order(history);
  std::string wrong = order.CheckLog();
  if (wrong.empty()) wrong = order.CheckBalances();
  return wrong.empty() ? order.CheckRealTime() : wrong;
}

std::string CheckHistoryOf(const GroupHistory& history) {
  for (const GroupWrite& write : history.writes) {
    if (write.is_strong && write.deleted != 0 && write.deleted != std::int64_t{kGroupKeys}) {
      return absl::StrCat("the DEL sent at ", write.time.sent_us, " us found ", write.deleted,
                          " of ", kGroupKeys, " keys");
    }
  }
  for (const GroupRead& read : history.reads) {
    const bool is_whole =
        std::equal(read.values.begin() + 1, read.values.end(), read.values.begin());
    if (is_whole && IsExplained(read, history.writes)) continue;
    return absl::StrCat(
        "the MGET sent at ", read.time.sent_us, " us saw ",
        is_whole ? "an overwritten, refused or unsent write: " : "a partial write: ",
        RenderValues(read));
  }
  return "";
}

std::string CheckHistoryOf(const LockHistory& history) {
  const std::string wrong = CheckExclusion(history.grants);
  return wrong.empty() ? CheckFences(history.grants) : wrong;
}

std::string RenderHistory(const BankHistory& history) {
  std::string text;
  for (const BankTransfer& one : history.transfers) {
    absl::StrAppend(&text, RenderTime(one.time), "transfer ", one.id, " of ", one.amount, " from ",
                    one.from, " to ", one.to, ", ", RenderResult(one.result));
    if (one.position > 0) absl::StrAppend(&text, " as number ", one.position);
    if (one.before) absl::StrAppend(&text, ", saw ", absl::StrJoin(*one.before, " "));
    text += '\n';
  }
  for (const BankAudit& one : history.audits) {
    absl::StrAppend(&text, RenderTime(one.time), "read ", absl::StrJoin(one.balances, " "),
                    ", log ", absl::StrJoin(one.log, " "), "\n");
  }
  return text;
}

std::string RenderHistory(const GroupHistory& history) {
  std::string text;
  for (const GroupWrite& one : history.writes) {
    absl::StrAppend(&text, RenderTime(one.time),
                    one.value ? "MSET " + *one.value : absl::StrCat("DEL found ", one.deleted),
                    one.is_strong ? ", strong, " : ", either mode, ", RenderResult(one.result),
                    "\n");
  }
  for (const GroupRead& one : history.reads)
    absl::StrAppend(&text, RenderTime(one.time), "MGET ", RenderValues(one), "\n");
  return text;
}

std::string RenderHistory(const LockHistory& history) {
  std::string text;
  for (const LockGrant& one : history.grants) {
    absl::StrAppend(&text, RenderTime(one.time), "holder ", one.id);
    if (one.fence) absl::StrAppend(&text, ", fencing number ", *one.fence);
    if (one.confirmed_us) absl::StrAppend(&text, ", confirmed at ", *one.confirmed_us);
    if (one.released_us) absl::StrAppend(&text, ", released at ", *one.released_us);
    if (one.lost_us) absl::StrAppend(&text, ", lost at ", *one.lost_us);
    text += '\n';
  }
  return text;
}

}  // namespace quorate::cli
