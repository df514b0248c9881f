// tools/cli/verify_checks.h — the checkers for the transactions and locks of `quorate verify`.
//
// Model: a history is what clients sent and received, and when. A checker returns the first
//   contradiction in it, or an empty string. It uses no code of the engine.
// A write of unknown outcome may take effect at any time after it was sent, or never.
// Units: microseconds of one monotonic clock.
#pragma once
#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace quorate::cli {

enum class WriteResult : std::uint8_t { kApplied, kNotApplied, kUnknown };

struct RequestTime {
  std::int64_t sent_us = 0;
  std::int64_t replied_us = 0;
};

// ---- A bank: accounts that start at 0, and a log to which each transfer appends its ID.

inline constexpr std::size_t kBankAccounts = 5;
using BankBalances = std::array<std::int64_t, kBankAccounts>;

struct BankTransfer {
  std::int64_t id = 0;
  std::size_t from = 0;
  std::size_t to = 0;
  std::int64_t amount = 0;
  WriteResult result = WriteResult::kUnknown;
  RequestTime time = {};
  std::size_t position = 0;  // in the log, from 1; known only if it was applied
  // The balances of `from` and `to` just before it, if the client saw them.
  std::optional<std::array<std::int64_t, 2>> before = std::nullopt;
};

// An atomic read of all accounts and the log.
struct BankAudit {
  RequestTime time = {};
  BankBalances balances = {};
  std::vector<std::int64_t> log = {};
};

struct BankHistory {
  std::vector<BankTransfer> transfers;
  std::vector<BankAudit> audits;
};

// Strict serializability: the total is always 0, replaying the log explains every balance that a
// client saw, and the order of the log respects real time. A lost transfer is found only if an
// audit follows it.
std::string CheckHistoryOf(const BankHistory& history);
std::string RenderHistory(const BankHistory& history);

// ---- A group of keys that are always written, deleted and read together.

inline constexpr std::size_t kGroupKeys = 8;

struct GroupWrite {
  std::optional<std::string> value = std::nullopt;  // unique, for MSET; nullopt for DEL
  bool is_strong = true;                            // false: it may have run in either mode
  WriteResult result = WriteResult::kUnknown;
  RequestTime time = {};
  std::int64_t deleted = 0;  // the reply of DEL
};

// An MGET in strong mode.
struct GroupRead {
  RequestTime time = {};
  std::array<std::optional<std::string>, kGroupKeys> values = {};
};

struct GroupHistory {
  std::vector<GroupWrite> writes;
  std::vector<GroupRead> reads;
};

// A read shows one whole write, which was neither refused nor overwritten before the read began.
// A strong DEL finds all keys or none.
std::string CheckHistoryOf(const GroupHistory& history);
std::string RenderHistory(const GroupHistory& history);

// ---- A lock with a TTL, and a fencing counter that only its holder increments.

inline constexpr std::int64_t kLockTtlMs = 3'000;
// docs/use/expiry.md: a TTL may end early by 500 ms plus 0.1 %, and by 500 ms more at a switch.
inline constexpr std::int64_t kLockGuaranteedUs = (kLockTtlMs - 1'000) * 1'000 - kLockTtlMs;

// An acknowledged SET NX PX, and what its client did next.
struct LockGrant {
  std::int64_t id = 0;
  RequestTime time = {};
  std::optional<std::int64_t> fence = std::nullopt;
  // When the last transaction was sent that committed under WATCH of the lock.
  std::optional<std::int64_t> confirmed_us = std::nullopt;
  // When a release was sent that was applied, or may have been.
  std::optional<std::int64_t> released_us = std::nullopt;
  // When a reply showed the lock free or taken by another client.
  std::optional<std::int64_t> lost_us = std::nullopt;
};

struct LockHistory {
  std::vector<LockGrant> grants;
};

// No two clients hold the lock at once, none loses it early, and fencing numbers rise with each
// holder.
std::string CheckHistoryOf(const LockHistory& history);
std::string RenderHistory(const LockHistory& history);

}  // namespace quorate::cli
