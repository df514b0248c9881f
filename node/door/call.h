// node/door/call.h — a command under way, and what commands may ask of the node.
//
// Model: a command replies at once, or asks the engine and replies when the answer comes. `Call` is a handle: it can be
//   copied and kept until then; each is answered exactly once.
// Threads: one.
#pragma once
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "engine/host.h"
#include "node/door/client.h"
#include "node/door/cluster_date.h"
#include "node/door/scan_cursors.h"
#include "node/settings.h"
#include "node/users.h"

namespace quorate {

using Words = std::span<const std::string_view>;  // the command's name first

class Services;
struct SetRun;
struct Wait;

class Call {
 public:
  Call(Client& client, std::uint64_t number) : client_(&client), number_(number) {}

  Client& client() const { return *client_; }
  std::uint64_t number() const { return number_; }
  template <class Write>
  void Reply(const Write& write) const {
    RespWriter writer(client_->OpenReply(number_), client_->VersionOf(number_));
    write(writer);
    client_->CloseReply(number_);
  }
  // A reply that is written already.
  void Raw(std::string_view reply) const {
    client_->OpenReply(number_).append(reply);
    client_->CloseReply(number_);
  }
  void Ok() const { Simple("OK"); }
  void Simple(std::string_view text) const {
    Reply([text](RespWriter& out) { out.Simple(text); });
  }
  void Error(std::string_view text) const {
    Reply([text](RespWriter& out) { out.Error(text); });
  }
  void Integer(std::int64_t number) const {
    Reply([number](RespWriter& out) { out.Integer(number); });
  }
  void Bulk(std::string_view bytes) const {
    Reply([bytes](RespWriter& out) { out.Bulk(bytes); });
  }

 private:
  Client* client_;
  std::uint64_t number_;
};

// What the engine is to be asked for the call's client, in its namespace.
inline ClientRequest RequestOf(const Call& call, RequestKind kind, std::string payload) {
  ClientRequest request;
  request.group = call.client().manners.space;
  request.kind = kind;
  request.payload = Payload(std::move(payload));
  request.require_mode = call.client().manners.mode;
  request.token = call.client().manners.token;
  return request;
}

// The date, in milliseconds since 1970, as a majority has it: the own clock may be wrong.
ClusterDate DateOf(const Services& services);

using Then = std::function<void(const Call&, const Outcome&)>;

// The node, as commands see it. A port: tests stand behind it, too.
class Services {
 public:
  virtual ~Services() = default;
  // `request` without its id. `then` is called with the outcome, in a later turn, unless the client is gone.
  virtual void Ask(const Call& call, ClientRequest request, Then then) = 0;
  // Plain writes of one client, which may go together with those of others.
  virtual void AskSets(SetRun run) = 0;
  // Replies, at once or later, when what is waited for holds.
  virtual void Await(Wait wait) = 0;
  virtual const Host& host() const = 0;
  virtual const Settings& settings() const = 0;
  // Where the members reach each other.
  virtual const absl::btree_map<NodeId, Endpoint>& members() const = 0;
  // nullptr: there are none, and everybody may do everything.
  virtual const Users* users() const = 0;
  virtual Now now() const = 0;
  virtual std::vector<Client*> clients() = 0;
  virtual ScanCursors& cursors() = 0;
  // Ends another conversation at once, whatever it is owed. false: there is none of that number.
  virtual bool End(std::uint64_t client) = 0;
  // From now on this node has no connection with these members; none: with all of them again.
  virtual void Cut(std::vector<NodeId> members) = 0;
  // An input for the engine that nobody waits for.
  virtual void Tell(Input input) = 0;
};

inline ClusterDate DateOf(const Services& services) {
  const Replica& replica = services.host().replica();
  return {MillisOf(replica.clock().DateAt(services.now())),
          replica.catalogue().calendar().offset_ms};
}

}  // namespace quorate
