#include "net/resp/session.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "net/api/errors.h"
#include "net/resp/sentinel.h"
#include "net/resp/table.h"

namespace quorate {
namespace {

constexpr std::size_t kMaxUnsent = std::size_t{1} << 20;
constexpr RespLimits kStrangerLimits{10, 16 << 10};
constexpr std::size_t kMaxToldToStranger = 4 << 10;
constexpr std::size_t kBytesBesideTxn = 64 << 10;  // the command's name and options
constexpr std::size_t kKeptWords = 1024;
constexpr std::size_t kMaxRunCommandBytes = 8 << 10;  // a larger one would gain little

// The only limit that `command` can still exceed if its arguments are within all of them.
std::optional<SizeLimit> LimitOnStoredValues(const CommandInfo* command) {
  const auto is = [command](const char* name) { return command == FindCommand(name); };
  if (is("append") || is("hset") || is("hmset") || is("sadd")) return SizeLimit::kValue;
  if (is("mget") || is("hmget")) return SizeLimit::kBytesReturned;
  return std::nullopt;
}

bool HasName(const CommandInfo& info, std::string_view word) {
  const char* name = info.name;
  for (const char c : word) {
    if (*name == '\0' || *name++ != absl::ascii_tolower(static_cast<unsigned char>(c)))
      return false;
  }
  return *name == '\0';
}

// One without state, which therefore suits other arguments too; nullptr for any other.
using PlainFormatter = void (*)(OpResults, const service::Result&, ValueWriter&);
PlainFormatter AsPlain(const OpsFormatter& format) {
  const auto* const plain = format.target<PlainFormatter>();
  return plain == nullptr ? nullptr : *plain;
}

}  // namespace

Session::Session(NodeContext& node, Sessions& sessions, std::string address, std::string& out,
                 RespPort port)
    : Call(node),
      sessions_(sessions),
      id_(node.service.Open()),
      connection_(node.service.connection(id_)),
      address_(std::move(address)),
      port_(port),
      out_(out),
      reply_space_(kMaxUnsent),
      since_(node.now.mono),
      last_at_(since_) {
  sessions_.open.emplace(id_, this);
  if (port.kind != RespPort::Kind::kClient) sessions_.of_sentinel.emplace(id_, this);
  node.service.SetScope(id_, {port.group});
}

Session::~Session() {
  sessions_.open.erase(id_);
  sessions_.of_sentinel.erase(id_);
  if (watch_) DropWatch();
  node().service.Close(id_);
  CloseBackup();
}

bool Session::is_login_pending() const {
  return login_ != nullptr && login_->state == Login::State::kPending;
}

bool Session::must_wait() const {
  return is_login_pending() || is_lookup_pending() || awaits_election_ ||
         (!pending_.empty() && pending_.back().awaits_catalogue);
}

void Session::ForgetWaits() {
  login_ = nullptr;
  lookup_ = nullptr;
  has_awaited_catalogue_ = false;
  awaits_election_ = false;
  election_deadline_ = kNever;
}

bool Session::is_full() const {
  return connection_.is_full() || must_wait() || !has_reply_space() ||
         (!pending_.empty() && pending_.back().is_step) ||
         (!pending_.empty() && early_bytes_ + pending_.back().after.size() >= kMaxUnsent);
}

// After the last command input is discarded: a client that is still sending must get to read its replies.
bool Session::wants_bytes() const {
  return is_ending_ || ((!is_full() || watch_) && !has_whole_request_ && backlog_.empty());
}

std::size_t Session::held_bytes() const {
  return rest_.capacity() + backlog_.size() + reader_.held_bytes() + early_bytes_ +
         (pending_.empty() ? 0 : pending_.back().after.size() + pending_.back().step_bytes) +
         state_.multi.bytes + state_.multi.commands.size() * sizeof(Multi::Queued) +
         state_.multi.draft.operations() * sizeof(TxnOp) + connection_.held_bytes() +
         (watch_ ? watch_->held_bytes() : 0);
}

void Session::NoteUnsent(std::size_t unsent, std::size_t limit) {
  unsent_ = unsent;
  limit = std::max(limit, kMaxUnsent);
  reply_space_ = std::min(limit - std::min(unsent, limit), kMaxUnsent);
}

void Session::End() {
  is_ending_ = true;
  ForgetWaits();
  node().service.LimitWaits(id_, Duration(), node().now.mono);
  if (!watch_) return;
  Fail(RefusalError(node(), watch_->group(), Refusal::kStopped));
  DropWatch();
}

// Closing without these replies would make some libraries send the writes again.
void Session::Abandon(std::string_view not_applied) {
  FormatResults();
  End();
  const std::string in_doubt =
      absl::StrCat("INDOUBT ns=", NameOfSpace(node(), port_.group),
                   ": outcome unknown: the write may have been applied, or may still be applied");
  for (const Pending& pending : std::exchange(pending_, {})) {
    const bool is_read = pending.command != nullptr && pending.command->access == Access::kRead;
    for (std::size_t i = 0; i < pending.commands && !pending.awaits_catalogue; ++i)
      RespWriter(out_, pending.version).Error(is_read ? not_applied : in_doubt);
    out_.append(pending.after);
  }
  early_bytes_ = 0;
}

bool Session::AwaitElection() {
  const MonoTime now = node().now.mono;
  election_deadline_ =
      std::min(election_deadline_, now + node().settings.engine.election_timeout_max);
  awaits_election_ = now < election_deadline_;
  return awaits_election_;
}

const Login* Session::AwaitLogin(std::string_view name, std::string_view password) {
  if (login_ == nullptr) login_ = BeginLogin(node(), name, password, address_);
  if (!is_login_pending()) return login_.get();
  login_->on_done.emplace_back([&woken = sessions_.woken, id = id_] { woken.push_back(id); });
  return nullptr;
}

std::optional<SharedCache::Value> Session::AwaitValue(SharedCache& cache, std::string_view key) {
  SharedCache::Value value = cache.Find(key);
  if (value != nullptr || lookup_ != nullptr) return value;
  lookup_ = cache.AskPeers(key, node().now.mono + node().settings.engine.election_timeout_min);
  if (!is_lookup_pending()) return value;
  lookup_->on_done.emplace_back([&woken = sessions_.woken, id = id_] { woken.push_back(id); });
  return std::nullopt;
}

bool Session::AwaitCatalogue() {
  if (std::exchange(has_awaited_catalogue_, true)) return false;
  Submit(service::AwaitCatalogue{}, [](const service::Result&, ValueWriter&) {});
  pending_.back().awaits_catalogue = true;
  return true;
}

bool Session::AllowLastLogin() {
  is_last_login_ = login_ != nullptr;
  return is_last_login_;
}

// ---- input ---------------------------------------------------------------------------------------------

void Session::Receive(std::string_view bytes) {
  if (is_ending_) return;
  if (waiting_bytes() == 0) {
    const std::size_t used = RunCommands(bytes);
    rest_.assign(bytes.substr(used));
    return;
  }
  backlog_.Push(bytes);
  Resume();
}

// Input goes before a watch, whose messages could otherwise keep the output full forever.
bool Session::Resume() {
  bool has_progressed = FormatResults();
  has_progressed |= RunWaiting();
  if (watch_ && backlog_.empty()) has_progressed |= FormatWatchMessages();
  return has_progressed;
}

// One chunk at a time, so that a long backlog does not hold up the event loop.
bool Session::RunWaiting() {
  if (is_ending_ || is_full()) return false;
  const bool has_progressed = has_whole_request_ && RunRest();
  if (has_whole_request_ || backlog_.empty()) return has_progressed;
  rest_.append(backlog_.Pop());
  RunRest();
  return true;
}

bool Session::RunRest() {
  const std::size_t used = RunCommands(rest_);
  rest_.erase(0, used);
  if (rest_.size() < rest_.capacity() / 4) rest_.shrink_to_fit();
  return used > 0;
}

RespLimits Session::Limits() const {
  if (IsStranger()) return kStrangerLimits;
  const KvLimits& limits = node().settings.engine.kv;
  return {.words = 2 * limits.max_txn_operations + 1,
          .bytes = limits.max_txn_bytes + kBytesBesideTxn,
          .skips_oversized = true};
}

// Returns how many bytes are done with.
std::size_t Session::RunCommands(std::string_view bytes) {
  std::size_t at = 0;
  bool is_incomplete = false;
  std::size_t last_words = 0;  // of the previous command, if it has submitted a request
  TxnDraft draft{};
  std::size_t joined = 0;  // commands that have joined the last request, and are not counted yet
  const auto count_joined = [&] {
    if (joined == 0) return;
    commands_ += joined;
    sessions_.stats.CountCalls(*pending_.back().command, std::exchange(joined, 0), last_at_);
  };
  while (at < bytes.size() && !is_ending_ && !is_full()) {
    const absl::StatusOr<RespReader::Step> step = reader_.Read(bytes.substr(at), Limits(), words_);
    if (!step.ok()) {
      CutShort("ERR " + std::string(step.status().message()));
      break;
    }
    if (step->found == RespReader::Found::kRequest && words_.size() == last_words &&
        step->used <= kMaxRunCommandBytes && ExtendLastRequest(draft)) {
      at += step->used;
      ++joined;
      continue;
    }
    count_joined();
    if (IsStranger() &&
        (stranger_asked_ > kStrangerLimits.bytes || stranger_told_ > kMaxToldToStranger)) {
      CutShort("NOAUTH too much data before authentication; send AUTH first");
      break;
    }
    is_incomplete = step->used == 0;
    const std::size_t told_before = out_.size();
    const std::size_t requests = pending_.size();
    if (is_incomplete || !Run(step->found)) break;
    last_words = pending_.size() > requests ? words_.size() : 0;
    stranger_asked_ = IsStranger() ? stranger_asked_ + step->used : 0;
    stranger_told_ = IsStranger() ? stranger_told_ + out_.size() - told_before : 0;
    at += step->used;
  }
  count_joined();
  if (words_.capacity() > kKeptWords) words_ = std::vector<std::string_view>();
  has_whole_request_ = at < bytes.size() && !is_incomplete;
  if (is_ending_) backlog_ = {};
  return is_ending_ ? bytes.size() : at;
}

// The previous command has passed every check, which depends only on its name and its number of words, and has changed nothing.
bool Session::ExtendLastRequest(TxnDraft& draft) {
  Pending& last = pending_.back();
  const CommandInfo& info = *last.command;
  const PlainFormatter format = AsPlain(last.format_ops);
  if (format == nullptr || info.translate == nullptr || info.run != nullptr ||
      !HasName(info, words_[0]))
    return false;
  if (draft.txn.held_bytes() == 0) {
    draft.clock = node().view.clock();
    std::size_t bytes = 0;
    for (const std::string_view word : words_) bytes += word.size();
    draft.txn.Reserve(2 * bytes);
  }
  draft.txn.Clear();
  if (AsPlain(info.translate(words_, draft)) != format || draft.operations() != 1 ||
      !node().service.Extend(id_, draft.txn->then.front()))
    return false;
  ++last.commands;
  return true;
}

bool Session::Run(RespReader::Found found) {
  if (found == RespReader::Found::kNothing) return true;
  if (watch_) {
    WatchSender::WriteEnded(reply());
    DropWatch();
  }
  const CommandInfo* const info =
      found == RespReader::Found::kRequest ? FindCommandOfPort(port_, words_[0]) : nullptr;
  if (info != nullptr && !pending_.empty() && WaitsForEarlier(*this, *info)) return false;
  if (!has_run_before()) ++commands_;
  last_at_ = node().now.mono;
  FollowReplacedNamespaces();
  Dispatch(found, info);
  if (must_wait()) return false;
  ForgetWaits();
  if (std::exchange(is_last_login_, false) && IsStranger()) End();
  return true;
}

// Runs the command in `words_`, and counts it.
void Session::Dispatch(RespReader::Found found, const CommandInfo* info) {
  const std::size_t earlier = pending_.size();
  const std::string& replies = pending_.empty() ? out_ : pending_.back().after;
  const std::size_t start = replies.size();
  if (found == RespReader::Found::kRequest) {
    RunCommand(*this, info, words_);
  } else {
    const bool has_too_many = words_.size() + reader_.words_to_skip() > Limits().words;
    RefuseOversized(*this, words_, has_too_many ? SizeLimit::kOperations : SizeLimit::kBytesSent);
  }
  if (std::exchange(is_rejected_, false)) return sessions_.stats.CountRejection(info);
  if (must_wait()) return;  // it runs again
  sessions_.stats.CountCall(info, std::string_view(replies).substr(start), last_at_);
  if (pending_.size() == earlier) return;
  pending_.back().command = info;
  pending_.back().since = last_at_;
}

void Session::CutShort(std::string_view why) {
  if (watch_) DropWatch();
  Error(why);
  End();
  is_cut_short_ = true;
}

// ---- the watch -----------------------------------------------------------------------------------------

void Session::BeginWatch(service::AddWatch watch) {
  REQUIRE(pending_.empty());
  watch_ = std::make_unique<WatchSender>(node(), connection_.scope().group, std::move(watch));
  sessions_.watching.emplace(watch_->stream(), id_);
}

bool Session::FormatWatchMessages() {
  bool has_formatted = false;
  while (watch_ && has_reply_space()) {
    const WatchSender::Step step = watch_->WriteNext(reply());
    if (step == WatchSender::Step::kIdle) break;
    if (step == WatchSender::Step::kEnded) DropWatch();
    has_formatted = true;
  }
  return has_formatted;
}

void Session::DropWatch() {
  sessions_.watching.erase(watch_->stream());
  watch_.reset();
}

// ---- output --------------------------------------------------------------------------------------------

ValueWriter& Session::reply() {
  return writer_.emplace(pending_.empty() ? out_ : pending_.back().after, state_.version);
}

ValueWriter& Session::BeginPush(std::size_t parts) {
  std::string& out = pending_.empty() ? out_ : pending_.back().after;
  absl::StrAppend(&out, state_.version == RespVersion::k2 ? "*" : ">", parts, "\r\n");
  return reply();
}

void Session::Submit(service::Request&& request, Formatter format) {
  if (!pending_.empty()) early_bytes_ += pending_.back().after.size();
  pending_.push_back({state_.version, std::move(format), nullptr});
  node().service.Submit(id_, std::move(request));
}

void Session::Ask(service::Request&& request, Formatter format) {
  const std::optional<SizeLimit> limit = ExceededLimit(node(), request);
  Submit(std::move(request), [this, limit, format = std::move(format)](
                                 const service::Result& result, ValueWriter& out) {
    if (const auto error = ResultError(node(), result))
      return WriteError(NamingLimit(node(), *error, limit), out);
    format(result, out);
  });
}

void Session::Execute(OwnedTxn txn, OpsFormatter format) {
  const api::ModeNeed need = api::NeedOf(*txn);
  Submit(service::Execute{std::move(txn)}, nullptr);
  NoteNeedOfLastRequest(need);
  pending_.back().format_ops = std::move(format);
}

void Session::Compute(std::shared_ptr<CommandProcedure> procedure) {
  Submit(service::RunProcedure{procedure, procedure->is_exec()}, nullptr);
  NoteNeed(api::ModeNeed::kNone);  // only its run tells whether it writes
  pending_.back().procedure = std::move(procedure);
}

void Session::AuditLastRequest(api::AuditedAction action) {
  pending_.back().audit = std::make_shared<api::AuditEntry>(node(), caller(), std::move(action));
}

void Session::SubmitStep(service::Request&& request, Formatter next) {
  Submit(std::move(request), std::move(next));
  pending_.back().is_step = true;
}

void Session::Format(const Pending& pending, const service::Result& result, std::size_t position) {
  if (pending.audit) {
    pending.audit->Finish(result);
  } else if (pending.procedure && pending.procedure->has_flushed()) {
    api::AuditEntry(node(), caller(), api::FlushAction(NameOfSpace(node(), result.group)))
        .Finish(result);
  }
  RespWriter out(out_, pending.version);
  if (const auto error = pending.need == api::ModeNeed::kStrongOrLwwHashes
                             ? HashWriteError(node(), result)
                             : std::nullopt)
    return out.Error(error->message());
  if (pending.format) return pending.format(result, out);
  if (pending.procedure && pending.procedure->needs_strong_mode())
    node().recent.Note({result.group}, pending.command->name, api::ModeNeed::kStrong,
                       node().now.mono);
  if (const auto error =
          pending.procedure ? pending.procedure->ModeError(node(), result) : std::nullopt)
    return out.Error(error->message());
  const bool is_good_run = result.txns > 1 && std::holds_alternative<TxnResult>(result.body);
  if (const auto error = is_good_run ? std::nullopt : ResultError(node(), result))
    return out.Error(NamingLimit(node(), *error, LimitOnStoredValues(pending.command)).message());
  const auto& txn = std::get<TxnResult>(result.body);
  if (pending.procedure == nullptr) {
    const OpResults ops = is_good_run ? OpResults(txn.results).subspan(position, 1) : txn.results;
    pending.format_ops(ops, result, out);
    sessions_.stats.CountLookups(pending.command, ops);
  } else if (txn.status == ReplyStatus::kOk) {
    out_.append(pending.procedure->reply());
  } else {
    out.NullArray();  // a watched key has changed
  }
}

bool Session::FormatResults() {
  bool has_formatted = false;
  while (has_reply_space() && !pending_.empty() && connection_.has_result()) {
    const std::optional<service::Result> taken = node().service.TakeResult(id_);
    const service::Result& result = taken.value();
    Pending& pending = pending_.front();
    has_formatted = true;
    std::size_t errors = 0;
    for (std::size_t i = 0; i < result.txns; ++i) {
      const std::size_t start = out_.size();
      Format(pending, result, i);
      errors += start < out_.size() && out_[start] == '-' ? 1 : 0;
    }
    if (pending.is_step && pending_.size() > 1) {
      pending_.back().command = pending.command;
      pending_.back().since = pending.since;
    } else {
      sessions_.stats.CountReplies(pending.command, result.txns, errors,
                                   node().now.mono - pending.since);
    }
    pending.commands -= result.txns;
    if (pending.commands > 0) continue;
    out_.append(pending.after);
    if (pending_.size() > 1) early_bytes_ -= pending.after.size();
    pending_.pop_front();
  }
  return has_formatted;
}

}  // namespace quorate
