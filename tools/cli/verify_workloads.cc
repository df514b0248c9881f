#include "tools/cli/verify_workloads.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "engine/base/prf.h"

namespace quorate::cli {
namespace {

constexpr int kReplyTimeoutMs = 3'000;
constexpr std::chrono::milliseconds kOperationPause{5};
constexpr std::chrono::milliseconds kFailurePause{30};
constexpr std::int64_t kOperationsPerPrefix = 200;
constexpr std::uint64_t kOperationsPerConnection = 300;  // on average
constexpr std::uint64_t kReleasedLocks = 2;              // as many more are left to expire
constexpr std::int64_t kLogEntryBytes = 12;

using WorkloadCommand = std::vector<std::string>;

std::int64_t MonotonicUs() {
  const auto now = std::chrono::steady_clock::now().time_since_epoch();
  return std::chrono::duration_cast<std::chrono::microseconds>(now).count();
}

std::string AccountKey(const std::string& bank, std::size_t account) {
  return absl::StrCat(bank, ":", account);
}

WorkloadCommand OnGroup(const char* name, const std::string& group,
                        const std::optional<std::string>& value = std::nullopt) {
  WorkloadCommand command = {name};
  for (std::size_t i = 0; i < kGroupKeys; ++i) {
    command.push_back(absl::StrCat(group, ":", i));
    if (value) command.push_back(*value);
  }
  return command;
}

// One operation of a workload on one connection.
class WorkloadOperation {
 public:
  WorkloadOperation(Connection& connection, WorkloadHistories& histories, std::int64_t id)
      : connection_(connection), histories_(histories), id_(id) {}

  // A request failed: the connection may have a reply pending, or a MULTI or WATCH open.
  bool has_failed() const { return has_failed_; }
  std::uint64_t Choose(std::uint64_t count) {
    return Mix(static_cast<std::uint64_t>(id_), ++choices_) % count;
  }

  // Reads two balances under WATCH, and writes the new ones.
  void TransferWithWatch(const std::string& bank) {
    BankTransfer transfer = ChooseTransfer();
    const std::string from = AccountKey(bank, transfer.from);
    const std::string to = AccountKey(bank, transfer.to);
    Send({"WATCH", from, to});
    const Response read = Send({"MGET", from, to});
    if (!HasParts(read, 2)) return;
    const std::array<std::int64_t, 2> before = {NumberIn(read.reply.parts[0]),
                                                NumberIn(read.reply.parts[1])};
    transfer.before = before;
    CommitTransfer(bank, transfer,
                   {{"SET", from, std::to_string(before[0] - transfer.amount)},
                    {"SET", to, std::to_string(before[1] + transfer.amount)}});
  }

  void TransferWithIncrements(const std::string& bank) {
    const BankTransfer transfer = ChooseTransfer();
    const std::string amount = std::to_string(transfer.amount);
    CommitTransfer(bank, transfer,
                   {{"DECRBY", AccountKey(bank, transfer.from), amount},
                    {"INCRBY", AccountKey(bank, transfer.to), amount}});
  }

  // With one MGET, or with a transaction of GETs.
  void AuditBank(const std::string& bank) {
    WorkloadCommand mget = {"MGET"};
    std::vector<WorkloadCommand> gets;
    for (std::size_t i = 0; i <= kBankAccounts; ++i) {
      mget.push_back(i < kBankAccounts ? AccountKey(bank, i) : bank + ":log");
      gets.push_back({"GET", mget.back()});
    }
    const Response read = Choose(2) == 0 ? Send(mget) : Execute(gets);
    if (!HasParts(read, gets.size())) return;
    BankAudit audit{.time = read.time};
    for (std::size_t i = 0; i < kBankAccounts; ++i)
      audit.balances[i] = NumberIn(read.reply.parts[i]);
    for (const absl::string_view id :
         absl::StrSplit(read.reply.parts.back().text, ' ', absl::SkipEmpty()))
      audit.log.push_back(ParseNumber(id));
    histories_.Add(bank, std::move(audit));
  }

  void WriteGroup(const std::string& group, GroupWrite write) {
    if (Choose(3) > 0) write.value = std::to_string(id_);
    const Response written = Send(OnGroup(write.value ? "MSET" : "DEL", group, write.value));
    write.result = written.result;
    write.time = written.time;
    write.deleted = written.reply.integer;
    histories_.Add(group, std::move(write));
  }

  void ReadGroup(const std::string& group) {
    const Response response = Send(OnGroup("MGET", group));
    if (!HasParts(response, kGroupKeys)) return;
    GroupRead read{.time = response.time};
    for (std::size_t i = 0; i < kGroupKeys; ++i) {
      const RespReply& value = response.reply.parts[i];
      if (value.kind != RespReply::Kind::kNull) read.values[i] = value.text;
    }
    histories_.Add(group, std::move(read));
  }

  // Tries to take a lock. The holder draws a fencing number, and releases some of the locks.
  void UseLock() {
    const std::uint64_t number = Choose(2 * kReleasedLocks);
    const std::string lock = histories_.LockName(number);
    const Response taken =
        Send({"SET", lock, std::to_string(id_), "NX", "PX", std::to_string(kLockTtlMs)});
    if (taken.result != WriteResult::kApplied) return;
    LockGrant grant{.id = id_, .time = taken.time};
    const Response fenced = ExecuteAsHolder(lock, {"INCR", lock + ":fence"}, grant);
    if (HasParts(fenced, 2)) grant.fence = NumberIn(fenced.reply.parts[1]);
    if (number < kReleasedLocks) {
      std::this_thread::sleep_for(kOperationPause);
      const Response released = ExecuteAsHolder(lock, {"DEL", lock}, grant);
      if (released.result != WriteResult::kNotApplied) grant.released_us = released.time.sent_us;
    }
    histories_.Add(lock, grant);
  }

 private:
  struct Response {
    // A null reply, as of an aborted EXEC or a failed SET NX, counts as not applied.
    WriteResult result = WriteResult::kNotApplied;
    RequestTime time = {};
    RespReply reply = {};
  };

  // Sends nothing after a failure.
  Response Send(const WorkloadCommand& command) {
    Response response{.time = {MonotonicUs(), MonotonicUs()}};
    if (has_failed_) return response;
    absl::StatusOr<RespReply> reply =
        connection_.Ask({command.begin(), command.end()}, kReplyTimeoutMs);
    response.time.replied_us = MonotonicUs();
    has_failed_ = !reply.ok() || reply->is_error();
    if (IsUnknown(reply)) response.result = WriteResult::kUnknown;
    if (has_failed_) return response;
    if (reply->kind != RespReply::Kind::kNull) response.result = WriteResult::kApplied;
    response.reply = *std::move(reply);
    return response;
  }

  // Returns the response to EXEC.
  Response Execute(const std::vector<WorkloadCommand>& commands) {
    Send({"MULTI"});
    for (const WorkloadCommand& command : commands) Send(command);
    return Send({"EXEC"});
  }

  // Runs `command` only if this operation still holds the lock.
  Response ExecuteAsHolder(const std::string& lock, const WorkloadCommand& command,
                           LockGrant& grant) {
    const std::string holder = std::to_string(id_);
    Send({"WATCH", lock});
    const Response seen = Send({"GET", lock});
    if (has_failed_) return {};
    if (seen.reply.text != holder) {
      if (!grant.lost_us) grant.lost_us = seen.time.replied_us;
      Send({"UNWATCH"});
      return {};
    }
    Response done = Execute({{"GET", lock}, command});
    if (!HasParts(done, 2)) return done;
    grant.confirmed_us = done.time.sent_us;
    if (done.reply.parts[0].text != holder)
      histories_.AddUnexpected(absl::StrCat("EXEC committed although the watched ", lock,
                                            " was no longer held by ", holder));
    return done;
  }

  BankTransfer ChooseTransfer() {
    const std::size_t from = Choose(kBankAccounts);
    const std::size_t to = (from + 1 + Choose(kBankAccounts - 1)) % kBankAccounts;
    return {.id = id_, .from = from, .to = to, .amount = static_cast<std::int64_t>(Choose(99)) + 1};
  }

  void CommitTransfer(const std::string& bank, BankTransfer transfer,
                      std::vector<WorkloadCommand> commands) {
    std::string entry = std::to_string(id_);
    entry.resize(kLogEntryBytes, ' ');
    commands.push_back({"APPEND", bank + ":log", entry});
    const Response done = Execute(commands);
    transfer.result = done.result;
    transfer.time = done.time;
    if (HasParts(done, 3)) {
      const std::vector<RespReply>& parts = done.reply.parts;
      transfer.position = static_cast<std::size_t>(NumberIn(parts[2]) / kLogEntryBytes);
      if (!transfer.before)
        transfer.before = {NumberIn(parts[0]) + transfer.amount,
                           NumberIn(parts[1]) - transfer.amount};
    }
    histories_.Add(bank, transfer);
  }

  // Whether the request succeeded, with an array of this size.
  bool HasParts(const Response& response, std::size_t count) {
    if (response.result != WriteResult::kApplied) return false;
    if (response.reply.parts.size() == count) return true;
    histories_.AddUnexpected(
        absl::StrCat("an array of ", response.reply.parts.size(), " instead of ", count));
    return false;
  }

  // An absent key counts as 0.
  std::int64_t NumberIn(const RespReply& reply) {
    const bool is_text = reply.kind == RespReply::Kind::kText || reply.is_error();
    return is_text ? ParseNumber(reply.text) : reply.integer;
  }

  std::int64_t ParseNumber(absl::string_view text) {
    std::int64_t number = 0;
    if (absl::SimpleAtoi(text, &number)) return number;
    histories_.AddUnexpected(absl::StrCat("\"", text, "\" instead of a number"));
    return 0;
  }

  Connection& connection_;
  WorkloadHistories& histories_;
  const std::int64_t id_;
  std::uint64_t choices_ = 0;
  bool has_failed_ = false;
};

template <typename History>
void CheckWorkload(const char* label, const std::map<std::string, History>& histories,
                   WorkloadReport& report) {
  for (const auto& [prefix, history] : histories) {
    const std::string wrong = CheckHistoryOf(history);
    if (wrong.empty()) continue;
    report.violations.push_back(absl::StrCat(label, ": ", prefix, ": ", wrong));
    absl::StrAppend(&report.evidence, report.violations.back(), "\n", RenderHistory(history));
    return;
  }
}

}  // namespace

std::string WorkloadHistories::CurrentBank() {
  const std::lock_guard<std::mutex> guard(mutex_);
  return absl::StrCat("bank:", round_, ":", report_.transactions / kOperationsPerPrefix);
}

std::string WorkloadHistories::CurrentGroup() {
  const std::lock_guard<std::mutex> guard(mutex_);
  return absl::StrCat("group:", round_, ":", report_.multi_key_operations / kOperationsPerPrefix);
}

std::string WorkloadHistories::LockName(std::uint64_t number) {
  const std::lock_guard<std::mutex> guard(mutex_);
  return absl::StrCat("lock:", round_, ":", number);
}

void WorkloadHistories::Add(const std::string& bank, const BankTransfer& transfer) {
  const std::lock_guard<std::mutex> guard(mutex_);
  if (transfer.result == WriteResult::kApplied) ++report_.transactions;
  banks_[bank].transfers.push_back(transfer);
}

void WorkloadHistories::Add(const std::string& bank, BankAudit audit) {
  const std::lock_guard<std::mutex> guard(mutex_);
  ++report_.transactions;
  banks_[bank].audits.push_back(std::move(audit));
}

void WorkloadHistories::Add(const std::string& group, GroupWrite write) {
  const std::lock_guard<std::mutex> guard(mutex_);
  if (write.result == WriteResult::kApplied) ++report_.multi_key_operations;
  groups_[group].writes.push_back(std::move(write));
}

void WorkloadHistories::Add(const std::string& group, GroupRead read) {
  const std::lock_guard<std::mutex> guard(mutex_);
  ++report_.multi_key_operations;
  groups_[group].reads.push_back(std::move(read));
}

void WorkloadHistories::Add(const std::string& lock, const LockGrant& grant) {
  const std::lock_guard<std::mutex> guard(mutex_);
  ++report_.lock_grants;
  locks_[lock].grants.push_back(grant);
}

void WorkloadHistories::AddUnexpected(const std::string& what) {
  const std::lock_guard<std::mutex> guard(mutex_);
  if (unexpected_.empty()) unexpected_ = what;
}

bool WorkloadHistories::ReadAll(Connection& connection) {
  WorkloadOperation operation(connection, *this, NextId());
  for (const auto& bank : banks_) operation.AuditBank(bank.first);
  for (const auto& group : groups_) operation.ReadGroup(group.first);
  return !operation.has_failed();
}

WorkloadReport WorkloadHistories::Check() {
  const std::lock_guard<std::mutex> guard(mutex_);
  WorkloadReport report = std::exchange(report_, {});
  CheckWorkload("NOT SERIALIZABLE", std::exchange(banks_, {}), report);
  CheckWorkload("NOT ATOMIC", std::exchange(groups_, {}), report);
  CheckWorkload("LOCK VIOLATED", std::exchange(locks_, {}), report);
  if (!unexpected_.empty())
    report.violations.push_back("UNEXPECTED REPLY: " + std::exchange(unexpected_, {}));
  ++round_;
  return report;
}

WorkloadClient::WorkloadClient(std::vector<Endpoint> nodes, std::int64_t number,
                               const Orders& orders, WorkloadHistories& histories)
    : nodes_(std::move(nodes)),
      orders_(orders),
      histories_(histories),
      connections_(number),
      thread_([this] { Run(); }) {}

void WorkloadClient::Run() {
  while (!orders_.ends) {
    std::this_thread::sleep_for(kOperationPause);
    at_rest_ = false;  // first, so that it never appears at rest while it starts an operation
    at_rest_ = !orders_.writes;
    if (!at_rest_) RunOperation();
  }
}

void WorkloadClient::RunOperation() {
  const std::int64_t id = histories_.NextId();
  const std::uint64_t kind = Mix(static_cast<std::uint64_t>(id)) % 10;
  const bool is_strong = kind > 0;
  std::optional<Connection>& connection = is_strong ? strong_ : either_mode_;
  if (!connection) {
    std::vector<std::string_view> use = {"NS.USE", kVerifiedSpace};
    if (is_strong) use.emplace_back("strong");
    connection = Reach(nodes_, connections_++, use);
  }
  if (!connection) return std::this_thread::sleep_for(kFailurePause);
  WorkloadOperation operation(*connection, histories_, id);
  if (kind <= 1) {
    operation.WriteGroup(histories_.CurrentGroup(), {.is_strong = is_strong});
  } else if (kind <= 3) {
    operation.ReadGroup(histories_.CurrentGroup());
  } else if (kind == 4) {
    operation.TransferWithWatch(histories_.CurrentBank());
  } else if (kind == 5) {
    operation.TransferWithIncrements(histories_.CurrentBank());
  } else if (kind == 6) {
    operation.AuditBank(histories_.CurrentBank());
  } else {
    operation.UseLock();
  }
  // Reconnecting now and then keeps the clients from gathering at one node.
  if (operation.has_failed() || operation.Choose(kOperationsPerConnection) == 0) connection.reset();
  if (operation.has_failed()) std::this_thread::sleep_for(kFailurePause);
}

}  // namespace quorate::cli
