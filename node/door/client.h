// node/door/client.h — one client's conversation: requests in, replies out, in the same order.
//
// Model: a client sends commands without waiting for their replies. Each takes a slot; what is answered early waits there
//   until everything before it has left. Commands are begun in order; one whose keys others under way have to do with waits for
//   these (under_way.h), so that each sees what was sent before it, and nothing later.
// Limits: unsent replies, and commands in flight (fewer if replies are large). Beyond them no command is started; input that
//   arrives meanwhile is queued, and the caller bounds it (door.h). An unauthenticated client has smaller limits.
// Errors: bytes that are no request are answered with an error, and the conversation ends once that has left.
// Threads: one.
#pragma once
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/btree_map.h"
#include "engine/base/payload.h"
#include "engine/base/strong.h"
#include "engine/base/time.h"
#include "engine/kv/command.h"
#include "engine/mode/mode.h"
#include "net/resp.h"
#include "node/door/byte_queue.h"
#include "node/door/under_way.h"

namespace quorate {

struct SetRun;
struct User;
class Services;

// What a client has set for its connection.
struct Manners {
  std::string name;
  std::string library;
  GroupId space = kDefaultNamespace;
  std::optional<Mode> mode;  // refused in another one
  Payload token;  // what the client has seen of an eventual namespace: it is not shown less
  bool reads_stale = false;      // READONLY: what this node has applied will do
  bool wants_redirects = false;  // CLIENT REDIRECT ON: -MOVED rather than a write that is forwarded
  absl::btree_map<GroupId, Payload> other_tokens;  // of namespaces that he has been in

  // He goes on in that namespace, which is to be in that mode.
  void Enter(GroupId group, std::optional<Mode> in = {});
  // An answer has brought this token, or an empty one.
  void See(const Payload& more);
};

// MULTI … EXEC, and what was watched before.
struct OpenTransaction {
  bool begun = false;
  bool spoilt = false;  // a command of it was refused, or a WATCH before it
  std::size_t bytes = 0;
  std::size_t words = 0;
  std::vector<std::vector<std::string>> commands;
  GroupId watched_in;
  absl::btree_map<std::string, Version> watched;
};

class Client {
 public:
  // `out` gets the replies. `from`: its address.
  Client(Services& services, std::uint64_t id, std::string from, std::string& out);
  ~Client();
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  // Carries out the commands in what has arrived, as far as the limits allow; the rest waits.
  void Take(std::string_view bytes);
  // Runs more of the queued input. false: nothing could be done.
  bool Resume();
  // The caller has taken the replies from `out`. `unsent` bytes of them are still waiting; `limit` may wait in all.
  void NoteUnsent(std::size_t unsent, std::size_t limit);
  bool has_reply_space() const { return out_.size() < reply_space_; }
  // No command can be started for now.
  bool is_full() const;
  // Whether what this command reads could be kept now. For the oldest one it can as soon as `out` has been sent.
  bool HasRoomFor(std::uint64_t number) const;
  // More is to be read: not while what has arrived has to wait.
  bool wants_bytes() const;
  // What waited can go on.
  bool can_go_on() const { return waiting_bytes() > 0 && !is_full() && !ends_; }
  // The connection is to be closed once `out` has been sent.
  bool has_ended() const { return ends_ && slots_.empty(); }
  // The client was cut short: it may be sending still, and is to read why.
  bool is_cut_short() const { return is_cut_short_; }
  bool is_owed_a_reply() const { return !slots_.empty(); }
  // He is gone: what was kept for him goes now, though the engine may owe him answers for a while.
  void Abandon();
  void End() { ends_ = true; }
  bool is_ending() const { return ends_; }

  std::uint64_t id() const { return id_; }
  const std::string& from() const { return from_; }
  std::uint64_t commands() const { return first_ + slots_.size(); }
  MonoTime since() const { return since_; }
  MonoTime last_at() const { return last_at_; }  // of a command
  const char* last_command() const { return last_command_; }
  std::size_t waiting_bytes() const { return rest_.size() + backlog_.size(); }
  // What is kept for him beside `out`: requests, replies that wait for earlier ones, rows, his transaction.
  std::size_t held_bytes() const {
    return rest_.capacity() + backlog_.size() + early_bytes_ + gathered_bytes + transaction.bytes;
  }
  std::size_t unsent_bytes() const { return out_.size() + unsent_; }
  Manners manners;
  RespVersion version = RespVersion::k2;
  OpenTransaction transaction;
  std::shared_ptr<const User> user;  // nullptr: the client has not said who he is

  // ---- for Call and the door
  std::string& OpenReply(std::uint64_t number);
  void CloseReply(std::uint64_t number);
  void NoteCommand(const char* name) { last_command_ = name; }
  RespVersion VersionOf(std::uint64_t number) const { return SlotOf(number).version; }
  // The command only reads, and later ones have begun.
  bool IsFollowedRead(std::uint64_t number) const {
    return number + 1 < commands() && SlotOf(number).footprint.kind == Footprint::Kind::kReads;
  }
  bool HasReadsBehindBefore(std::uint64_t number) const {
    return !reads_behind.empty() && *reads_behind.begin() < number;
  }
  std::uint32_t questions = 0;     // that the engine has not answered yet
  std::size_t expected_bytes = 0;  // of their answers, as far as they are known
  std::size_t gathered_bytes = 0;  // of rows whose commands wait for further ones
  std::multiset<std::uint64_t>
      reads_behind;      // commands, once for each read that was put off and is not evaluated yet
  bool is_mute = false;  // he has ended his side of the connection, and may be listening still
  bool is_gone = false;  // nobody is there to be answered

 private:
  struct Slot {
    RespVersion version;
    Footprint footprint;
    bool answered = false;
    std::string text = {};
  };
  Slot& SlotOf(std::uint64_t number) { return slots_[static_cast<std::size_t>(number - first_)]; }
  const Slot& SlotOf(std::uint64_t number) const {
    return slots_[static_cast<std::size_t>(number - first_)];
  }
  std::size_t Window() const;  // commands that may be under way
  bool IsStranger() const;
  void CutShort(std::string_view why);
  RespLimits Limits() const;
  bool RunRest();
  std::size_t CarryOut(std::string_view bytes);
  bool Begin();  // what `words_` say; false: it has to wait
  void SendSets();

  Services& services_;
  const std::uint64_t id_;
  const std::string from_;
  std::string& out_;
  std::string rest_;                // arrived, and not carried out yet
  ByteQueue backlog_;               // arrived after `rest_`
  bool has_whole_request_ = false;  // `rest_` may begin with one, so more input is not needed yet
  std::size_t unsent_ = 0;
  std::size_t reply_space_;  // for `out_`
  std::vector<std::string_view> words_;
  std::deque<Slot> slots_;   // of commands whose replies have not left
  std::uint64_t first_ = 0;  // number of the first of them
  UnderWay under_way_;
  std::unique_ptr<SetRun> sets_;                     // not asked for yet
  std::size_t reply_from_ = 0;                       // where the one that is being written begins
  std::size_t reply_bytes_ = std::size_t{64} << 10;  // of a large one, as seen lately
  std::size_t early_bytes_ = 0;                      // of replies in slots
  bool ends_ = false;
  bool is_cut_short_ = false;
  const MonoTime since_;
  MonoTime last_at_;
  const char* last_command_ = "NULL";
  std::size_t stranger_asked_ = 0;  // bytes, before the client had said who he is
  std::size_t stranger_told_ = 0;
};

}  // namespace quorate
