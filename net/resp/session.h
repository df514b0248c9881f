// net/resp/session.h — one RESP connection without its socket: bytes in, service requests out, and results back to bytes.
//
// Model: commands are parsed and submitted in order. Results are taken from the service, and formatted, only while the
//   output has space. A reply that needs no request waits behind those that do. While a password is being verified,
//   peers are asked for a value, or the catalogue is brought up to date, no command runs: the one that needs it stays in
//   the input, and runs again with the result. A watch streams its messages while there is space, until the next command.
//   Commands that repeat the one before with other arguments join its request, as a run (engine/api/service.h).
// Limits: unsent replies, and the service's pipeline. Beyond them no command is parsed; input that arrives meanwhile is
//   queued, and the caller bounds it (server.h). An unauthenticated client has smaller limits.
// Errors: an oversized request is skipped and gets an error. Bytes that are no request get an error, and end the session.
// Threads: one.
#pragma once
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <map>
#include <set>
#include "net/api/audit.h"
#include "net/api/call.h"
#include "net/resp/byte_queue.h"
#include "net/resp/computation.h"
#include "net/resp/data_commands.h"
#include "net/resp/expiry_counter.h"
#include "net/resp/key_walks.h"
#include "net/resp/known_names.h"
#include "net/resp/port.h"
#include "net/resp/scan_cursors.h"
#include "net/resp/server_stats.h"
#include "net/resp/watch_sender.h"
#include "net/resp_codec/resp.h"

namespace quorate {

class Session;
namespace script {
class Interpreter;
}  // namespace script

// A lookup on the Sentinel port that found no master.
struct FailedLookup {
  GroupId group;
  MonoTime at;
};

// What the sessions of a node share.
struct Sessions {
  ScanCursors cursors;
  std::map<service::ConnectionId, Session*> open = {};
  std::vector<service::ConnectionId> killed = {};  // by CLIENT KILL; the server closes them
  std::vector<service::ConnectionId> woken = {};   // by a login or a watch; the server resumes them
  std::map<service::StreamId, service::ConnectionId> watching = {};
  std::map<service::ConnectionId, Session*> of_sentinel = {};  // not on the client port
  std::optional<FailedLookup> failed_lookup = {};              // the last one
  ServerStats stats = {};
  ExpiryCounter expiries = {};
  KeyWalks key_walks = {};
  SharedCaches caches = {};
  KnownNames names = {};
  std::shared_ptr<script::Interpreter> interpreter = {};  // from the first script on
};

// The commands between MULTI and EXEC.
struct Multi {
  struct Queued {
    OpsFormatter format;
    std::size_t operations = 0;
    std::shared_ptr<PlannedStep> computation = {};  // instead
  };
  bool is_open = false;
  bool has_failed = false;        // a command was refused, so EXEC will be
  bool has_lost_watches = false;  // their namespace was dropped, so the keys count as changed
  Access access = Access::kOpen;  // the most that a queued command needs in the namespace
  TxnDraft draft = {};
  std::vector<Queued> commands = {};
  std::size_t bytes = 0;           // of their arguments
  std::size_t computed_words = 0;  // the arguments of computations, which count as operations
};

// What a login as "user@namespace" or "user@namespace~mode" has named.
struct LoginNamespace {
  std::string user;
  std::string name;
  GroupId group;
  std::optional<Mode> mode;  // pins the connection in every namespace that it selects
  friend bool operator==(const LoginNamespace&, const LoginNamespace&) = default;
};

// The namespace that a login, SELECT or NS.USE has entered. If it is dropped, the connection continues in the next one of that
// name, as after a restore. Grants go by name too.
struct SelectedNamespace {
  std::string name;  // empty: there is none to follow
  GroupId group = kDefaultNamespace;
  GroupId number = kDefaultNamespace;  // by which the client knows it; it may be an earlier ID
};

// What a client has set on its connection, beyond what the service keeps.
struct ClientState {
  std::string name;
  std::string library;
  RespVersion version = RespVersion::k2;
  bool wants_redirects = false;
  std::shared_ptr<const User> user;  // nullptr: not authenticated
  std::optional<LoginNamespace> login_namespace;
  SelectedNamespace selected;
  // Its first login named a namespace and has not succeeded, so its commands are not meant for the default one.
  bool has_failed_login = false;

  // What a login has opened (login.cc).
  std::string opened_by;          // the user's name; it stays when a reload logs the user out
  std::string backup_namespace;   // of the last BACKUP.OPEN
  std::string restore_namespace;  // of the last NS.RESTORE
  Multi multi;
  std::set<std::string> channels;  // its subscriptions on the Sentinel port
  std::set<std::string> patterns;
};

class Session final : public Call {
 public:
  // `out` receives the replies. All three must outlive the session.
  Session(NodeContext& node, Sessions& sessions, std::string address, std::string& out,
          RespPort port = {});
  ~Session() override;
  Session(const Session&) = delete;
  Session& operator=(const Session&) = delete;

  // ---- for the server
  // Runs the commands in what has arrived, as far as the limits allow, and queues the rest.
  void Receive(std::string_view bytes);
  // Formats results, and runs more of the queued input. false: nothing could be done.
  bool Resume();
  // The caller has taken the replies from `out`. `unsent` bytes of them are still waiting; `limit` may wait in all.
  void NoteUnsent(std::size_t unsent, std::size_t limit);
  bool has_reply_space() const { return out_.size() < reply_space_; }
  bool wants_bytes() const;
  bool is_owed_a_reply() const {
    return !pending_.empty() || has_run_before() || (watch_ && !watch_->has_replied());
  }
  // The users file was reloaded. Ends whatever the user has open and may no longer use.
  void OnUsersChanged();
  // The time to authenticate is over. true: a login is pending, and the session ends unless it succeeds.
  bool AllowLastLogin();
  // Ends the session now. Requests in flight get an error: a read gets `not_applied`, and any other INDOUBT.
  void Abandon(std::string_view not_applied);
  // Lets a command that awaits an election run again. false: there is none.
  bool PollElection() { return std::exchange(awaits_election_, false); }
  bool has_requests_in_flight() const { return !pending_.empty(); }
  bool is_ending() const { return is_ending_; }
  // The connection is to be closed once `out` has been sent.
  bool has_ended() const { return is_ending_ && pending_.empty(); }
  // It ended with a protocol error: the client may still be sending, and should get to read why.
  bool is_cut_short() const { return is_cut_short_; }
  std::size_t waiting_bytes() const { return rest_.size() + backlog_.size(); }
  // Memory besides `out`.
  std::size_t held_bytes() const;
  std::size_t unsent_bytes() const { return out_.size() + unsent_; }

  // ---- for commands
  Caller caller() const override { return {"resp", state_.opened_by, address_}; }
  ValueWriter& reply() override;
  void Submit(service::Request&& request, Formatter format) override;
  bool AwaitCatalogue() override;
  // As `Submit`, but failures are replied as errors without calling `format`.
  void Ask(service::Request&& request, Formatter format);
  void Error(std::string_view text) { reply().Error(text); }
  // A transaction of one command.
  void Execute(OwnedTxn txn, OpsFormatter format);
  void Compute(std::shared_ptr<CommandProcedure> procedure);
  // For the dry run of a mode switch: what the running command needs of the selected namespace.
  void NoteNeed(api::ModeNeed need) {
    node().recent.Note(connection_.scope(), last_command_, need, node().now.mono);
  }
  // Likewise, and for the error if its request is refused.
  void NoteNeedOfLastRequest(api::ModeNeed need) { NoteNeed(pending_.back().need = need); }
  // Logs the request that was submitted last, with its outcome.
  void AuditLastRequest(api::AuditedAction action);
  // A request of a command that needs several: `next` either replies or submits the next one. Later commands wait.
  void SubmitStep(service::Request&& request, Formatter next);
  // The memory that this command holds until its next step.
  void NoteStepBytes(std::size_t bytes) { pending_.back().step_bytes = bytes; }
  // The value may be nullptr. nullopt: the peers are being asked; the command must return as with `AwaitLogin`.
  std::optional<SharedCache::Value> AwaitValue(SharedCache& cache, std::string_view key);
  // nullptr: the password is being verified. The command must then return without a reply or any other effect.
  const Login* AwaitLogin(std::string_view name, std::string_view password);
  // Whether a login as `user` ends what is open now.
  bool IsOtherUser(const User* user) const {
    return user != nullptr && user->name != state_.opened_by;
  }
  // These two require that no earlier command is pending.
  void SetUser(std::shared_ptr<const User> user);
  void CloseAllOfLogin();
  // true: the command must return as with `AwaitLogin`. false: it has waited for an election timeout.
  bool AwaitElection();
  // As `reply`, for a message of so many parts that the client may not have requested.
  ValueWriter& BeginPush(std::size_t parts);
  // In the selected namespace. Requires: no earlier command is pending.
  void BeginWatch(service::AddWatch watch);
  // No further command runs.
  void End();
  void NoteCommand(const char* name) { last_command_ = name; }
  // The command is refused without running.
  void NoteRejection() { is_rejected_ = true; }

  service::ConnectionId id() const { return id_; }
  RespPort port() const { return port_; }
  Databases databases() const {
    return {state_.login_namespace ? state_.login_namespace->group : port_.group,
            state_.selected.group, state_.selected.number};
  }
  // The selected namespace was dropped, and no other has its name yet.
  bool awaits_namespace() const;
  const service::ConnectionView& connection() const { return connection_; }
  ClientState& state() { return state_; }
  const ClientState& state() const { return state_; }
  Sessions& sessions() const { return sessions_; }
  const std::string& address() const { return address_; }
  std::uint64_t commands() const { return commands_; }
  MonoTime since() const { return since_; }
  MonoTime last_at() const { return last_at_; }  // of a command
  const char* last_command() const { return last_command_; }

 private:
  // A request at the service.
  struct Pending {
    RespVersion version;
    Formatter format;
    OpsFormatter format_ops;  // instead
    std::string after = {};   // the immediate replies that follow its own
    const CommandInfo* command = nullptr;
    MonoTime since = {};
    std::shared_ptr<CommandProcedure> procedure = {};  // instead of a formatter
    api::ModeNeed need = api::ModeNeed::kNone;
    bool is_step = false;
    bool awaits_catalogue = false;
    std::size_t step_bytes = 0;
    std::shared_ptr<api::AuditEntry> audit = {};
    std::size_t commands = 1;  // that have no reply yet
  };

  bool is_full() const;
  bool is_login_pending() const;
  bool is_lookup_pending() const { return lookup_ != nullptr && lookup_->awaited > 0; }
  // These two concern the command at the start of the input.
  bool has_run_before() const {
    return login_ != nullptr || lookup_ != nullptr || has_awaited_catalogue_ ||
           election_deadline_ != kNever;
  }
  bool must_wait() const;
  void ForgetWaits();
  bool IsStranger() const { return node().users != nullptr && state_.user == nullptr; }
  std::optional<quorate::Error> WhyLacks(Access access, std::string_view name_space) const;
  void CloseBackup();
  void FollowReplacedNamespaces();
  RespLimits Limits() const;
  bool FormatResults();
  // Of the result's transaction at this position.
  void Format(const Pending& pending, const service::Result& result, std::size_t position);
  bool FormatWatchMessages();
  void DropWatch();
  bool RunWaiting();
  bool RunRest();
  std::size_t RunCommands(std::string_view bytes);
  // Adds the command in `words_` to the last request. `draft` is scratch space.
  bool ExtendLastRequest(TxnDraft& draft);
  bool Run(RespReader::Found found);  // false: it has to wait
  void Dispatch(RespReader::Found found, const CommandInfo* info);
  void CutShort(std::string_view why);

  Sessions& sessions_;
  const service::ConnectionId id_;
  const service::ConnectionView& connection_;
  const std::string address_;
  const RespPort port_;
  ClientState state_;

  RespReader reader_;
  std::vector<std::string_view> words_;
  std::string rest_;                // arrived, and not run yet
  ByteQueue backlog_;               // arrived after `rest_`
  bool has_whole_request_ = false;  // `rest_` may begin with one, so more input is not needed yet

  std::string& out_;
  std::optional<RespWriter> writer_;
  std::deque<Pending> pending_;
  std::size_t early_bytes_ = 0;  // of `after`, in all but the last of `pending_`
  std::size_t unsent_ = 0;
  std::size_t reply_space_;  // for `out_`

  std::unique_ptr<WatchSender> watch_;

  std::shared_ptr<Login> login_;  // of the command at the start of the input
  bool is_last_login_ = false;
  std::shared_ptr<SharedCache::Lookup> lookup_;  // likewise
  bool has_awaited_catalogue_ = false;           // likewise
  bool awaits_election_ = false;                 // likewise
  MonoTime election_deadline_ = kNever;

  bool is_ending_ = false;
  bool is_cut_short_ = false;
  bool is_rejected_ = false;
  const MonoTime since_;
  MonoTime last_at_;
  std::uint64_t commands_ = 0;
  const char* last_command_ = "NULL";
  std::size_t stranger_asked_ = 0;  // bytes, before authentication
  std::size_t stranger_told_ = 0;
};

}  // namespace quorate
