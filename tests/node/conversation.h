// tests/node/conversation.h — a client of a node that is alone, without sockets.
//
// Model: the real commands over the real host and stores in memory; a request is answered before the next one is asked.
#pragma once
#include <deque>
#include <string>
#include <utility>
#include <vector>

#include "net/resp_reply.h"
#include "node/door/call.h"
#include "node/door/joined_sets.h"
#include "node/door/waits.h"
#include "storage/mem_kv.h"
#include "tests/cluster/lone_node.h"

namespace quorate {

class Conversation final : public Services {
 public:
  explicit Conversation(Settings settings = {})
      : settings_(WithMember(std::move(settings))),
        node_(Begun(log_), map_, kIdentity, settings_.engine),
        cursors_(kIdentity.node, node_.now().wall),
        client_(*this, 1, "127.0.0.1:1", out_) {
    node_.Run(Seconds(2));  // until it leads
  }

  // What comes back, as bytes.
  std::string Send(std::string_view bytes) {
    client_.Take(bytes);
    while (!questions_.empty()) {
      const Question question = std::move(questions_.front());
      questions_.pop_front();
      const Outcome outcome = node_.Ask(question.request);
      if (question.sets) {
        for (const Call& call : question.sets->calls) --call.client().questions;
        AnswerSets(*this, *question.sets, outcome);
        if (questions_.empty() && client_.can_go_on()) client_.Take({});
        continue;
      }
      --question.call.client().questions;
      if (!outcome.token.empty()) client_.manners.token = outcome.token;
      question.then(question.call, outcome);
      if (questions_.empty() && client_.can_go_on()) client_.Take({});
    }
    return std::exchange(out_, {});
  }
  std::string Say(const std::vector<std::string>& words) {
    std::string bytes;
    WriteRequest({words.begin(), words.end()}, bytes);
    return Send(bytes);
  }

  void Ask(const Call& call, ClientRequest request, Then then) override {
    ++call.client().questions;
    questions_.push_back({call, std::move(request), std::move(then), {}});
  }
  void AskSets(SetRun run) override {
    ClientRequest request = RequestOf(run);
    for (const Call& call : run.calls) ++call.client().questions;
    questions_.push_back({run.calls[0], std::move(request), nullptr, std::move(run)});
  }
  void Await(Wait wait) override { wait.reply(wait.call); }
  const Host& host() const override { return node_.host(); }
  const Settings& settings() const override { return settings_; }
  const absl::btree_map<NodeId, Endpoint>& members() const override { return settings_.members; }
  const Users* users() const override { return users_ ? &*users_ : nullptr; }
  Now now() const override { return node_.now(); }
  std::vector<Client*> clients() override { return {&client_}; }
  ScanCursors& cursors() override { return cursors_; }
  bool End(std::uint64_t client) override {
    if (client == client_.id()) client_.End();
    return client == client_.id();
  }
  void Cut(std::vector<NodeId>) override {}
  void Tell(Input) override {}

  Client& client() { return client_; }
  void SetUsers(Users users) { users_ = std::move(users); }

 private:
  static constexpr Identity kIdentity{1, NodeId(1), kFirstIncarnation};
  struct Question {
    Call call;
    ClientRequest request;
    Then then;
    std::optional<SetRun> sets;  // instead
  };
  static Settings WithMember(Settings settings) {
    settings.members[NodeId(1)] = Endpoint{"127.0.0.1", 7101};
    return settings;
  }
  static Kv& Begun(Kv& log) {
    REQUIRE(Bootstrap(log, kIdentity, ConfigurationOf({NodeId(1)})).ok());
    return log;
  }

  Settings settings_;
  MemKv log_;
  MemKv map_;
  LoneNode node_;
  ScanCursors cursors_;
  std::optional<Users> users_;
  std::string out_;
  Client client_;
  std::deque<Question> questions_;
};

}  // namespace quorate
