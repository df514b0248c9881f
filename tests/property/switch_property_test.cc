// A namespace that is switched to and fro while clients are at work, nodes die and links lose, repeat, delay and reorder.
//
// Model: whole hosts (tests/cluster/cluster.h), and clients with one request at a time, each at any node. Some hand on what
//   they have seen: the token of the last answers, and the epoch that the namespace was in; a token speaks of one eventual
//   era, and says nothing of the strong one that followed it. Each write puts a row that others write, too, and one of its own.
// Expected of every answer: who hands on what he has seen is shown no less, at whatever node, and his writes come after all
//   that. Others may be shown less. In the end everything heals, and all nodes are in one era with the same rows, among
//   them every write that was acknowledged.
#include <algorithm>
#include <map>
#include <ostream>
#include <string>
#include <vector>

#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include "absl/strings/str_cat.h"
#include "engine/eventual/token.h"
#include "engine/mode/switch.h"
#include "tests/cluster/cluster.h"
#include "tests/property/throwing.h"

namespace quorate::switch_property_test {
namespace {

constexpr GroupId kSpace = kDefaultNamespace;

// What the schedules came to, over all of them: a test that never gets there proves nothing.
struct Reached {
  std::uint64_t written = 0;
  std::uint64_t written_strong = 0;
  std::uint64_t read = 0;
  std::uint64_t carried_over_a_switch = 0;  // what was seen in one era was handed on in another
  std::uint64_t shown_less = 0;             // of those who hand on nothing
  std::uint64_t died_in_a_switch = 0;
  std::uint64_t became_strong = 0;
  std::uint64_t given_up = 0;
};
Reached reached;

struct Client {
  bool hands_on = false;
  Token token;
  Standing standing;
  std::map<std::string, Version> seen;
  // Under way:
  RequestId request;  // 0 = nothing
  NodeId node;
  std::string key;
  std::string value;  // of a write; empty: it reads
};

class Play {
 public:
  Play(std::uint32_t nodes, const Options& options) : cluster_(nodes, options) {
    clients_.resize(4);
    for (std::size_t i = 0; i < clients_.size(); ++i) clients_[i].hands_on = i != 0;
  }

  Cluster& cluster() { return cluster_; }
  NodeId NodeOf(std::uint8_t pick) const {
    return NodeId(1 + pick % static_cast<std::uint32_t>(cluster_.size()));
  }

  void Write(std::uint8_t client_pick, NodeId node, std::uint8_t pick) {
    Client& client = clients_[client_pick % clients_.size()];
    if (client.request != RequestId() || !cluster_.IsUp(node)) return;
    client.value = "w" + std::to_string(++writes_);
    client.key = KeyOf(pick);
    const Batch both{.conditions = {},
                     .writes = {{client.key, client.value}, {client.value, client.value}}};
    Ask(client, node, RequestKind::kWrite, EncodeCommand(both));
  }
  void Read(std::uint8_t client_pick, NodeId node, std::uint8_t pick) {
    Client& client = clients_[client_pick % clients_.size()];
    if (client.request != RequestId() || !cluster_.IsUp(node)) return;
    client.value.clear();
    client.key = KeyOf(pick);
    Ask(client, node, RequestKind::kRead, EncodeQuery(Get{client.key}));
  }
  // To the other mode than the node knows, or back while it is under way.
  void Switch(NodeId node, bool back) {
    if (!cluster_.IsUp(node)) return;
    const ModeState& mode = cluster_.raft(node).mode();
    const bool strong = mode.mode == Mode::kEventual && !(back && mode.phase != Phase::kSteady);
    cluster_.Ask(node, RequestKind::kSwitchMode, kSpace,
                 Encode(SwitchMode{strong ? Mode::kStrong : Mode::kEventual, mode.epoch}));
  }
  void Crash(NodeId node, std::size_t kept) {
    if (!cluster_.IsUp(node)) return;
    reached.died_in_a_switch += cluster_.raft(node).mode().phase != Phase::kSteady;
    cluster_.Crash(node, kept);
    for (Client& client : clients_) {
      if (client.node == node) client.request = RequestId();  // nobody will ever tell
    }
  }
  void Boot(NodeId node) {
    if (!cluster_.IsUp(node)) cluster_.Boot(node);
  }

  // What was answered meanwhile.
  void Listen() {
    for (Client& client : clients_) {
      const Cluster::Answer* answer = cluster_.AnswerTo(client.request);
      if (client.request == RequestId() || answer == nullptr) continue;
      client.request = RequestId();
      Learn(client, answer->outcome);
    }
  }

  // Everybody is there and hears everybody. Fails unless all come to rest in the same state.
  void Heal() {
    cluster_.Heal();
    for (std::uint32_t i = 1; i <= cluster_.size(); ++i) Boot(NodeId(i));
    for (int i = 0; i < 400; ++i) {
      cluster_.Run(Milliseconds(50));
      Listen();
      if (AllAreEqual()) return;
    }
    std::string text = "expected a leader, no switch in progress, and the same state on all nodes:";
    for (std::uint32_t i = 1; i <= cluster_.size(); ++i) {
      const StateMachine* state = cluster_.host(NodeId(i))->machine(kSpace);
      absl::StrAppend(&text, "\nn", i, " has ", state == nullptr ? "no state" : Describe(*state));
    }
    RC_FAIL(text);
  }
  void CheckAcknowledged() {
    const StateMachine& machine = *cluster_.host(NodeId(1))->machine(kSpace);
    reached.became_strong += machine.mode().era > 1;
    reached.given_up += machine.mode().given_up != GivenUp::kNot;
    for (const auto& [key, version] : acknowledged_) {
      const KvReply reply = *DecodeReply(machine.Answer(EncodeQuery(Get{key}))->bytes());
      if (reply.rows.at(0).version == version && reply.rows.at(0).value == key) continue;
      KvReply expected = reply;
      expected.status = ReplyStatus::kOk;
      expected.rows = {{key, version, key}};
      RC_FAIL(absl::StrCat("n1 answers ", Render(reply),
                           "; expected the acknowledged write: ", Render(expected)));
    }
  }

 private:
  static std::string KeyOf(std::uint8_t pick) {
    return std::string(1, static_cast<char>('a' + pick % 2));
  }

  void Ask(Client& client, NodeId node, RequestKind kind, std::string payload) {
    ClientRequest request;
    request.group = kSpace;
    request.kind = kind;
    request.payload = Payload(std::move(payload));
    if (client.hands_on) {
      if (!client.token.seen.empty()) request.token = Payload(Encode(client.token));
      request.min_epoch = client.standing.epoch;
      reached.carried_over_a_switch += cluster_.raft(node).mode().era != client.standing.era;
    }
    client.node = node;
    client.request = cluster_.Ask(node, std::move(request));
  }

  void Learn(Client& client, const Outcome& outcome) {
    if (outcome.kind != OutcomeKind::kDone) return;
    RC_ASSERT(outcome.standing.has_value());
    RC_ASSERT(!client.hands_on || outcome.standing->epoch >= client.standing.epoch);
    if (outcome.standing->epoch > client.standing.epoch) client.standing = *outcome.standing;
    Token token;
    RC_ASSERT(Decode(outcome.token.bytes(), token));
    if (token.era > client.token.era) client.token = Token{token.era, {}};
    if (token.era == client.token.era) client.token.seen.Join(token.seen);

    const Version shown = DecodeReply(outcome.result.bytes())->rows.at(0).version;
    Version& seen = client.seen[client.key];
    if (!client.value.empty()) {
      ++reached.written;
      reached.written_strong += outcome.token.empty();
      acknowledged_[client.value] = shown;
      if (client.hands_on) RC_ASSERT(shown > seen);
    } else {
      ++reached.read;
      if (client.hands_on) RC_ASSERT(shown >= seen);
      reached.shown_less += shown < seen;
    }
    seen = std::max(seen, shown);
  }

  static std::string Describe(const StateMachine& machine) {
    return absl::StrCat(
        "digest ", machine.digest().value, " at index ", machine.applied().index.value(), " and ",
        Render(machine.merged()), " of era ", machine.mode().era, " with the rows ",
        Render(*DecodeReply(machine.Answer(EncodeQuery(Range{"", "", 0}))->bytes())));
  }

  bool AllAreEqual() {
    const ModeState& mode = cluster_.raft(NodeId(1)).mode();
    const StateMachine* first = cluster_.host(NodeId(1))->machine(kSpace);
    if (mode.phase != Phase::kSteady || first == nullptr || first->mode() != mode) return false;
    for (std::uint32_t i = 2; i <= cluster_.size(); ++i) {
      const StateMachine* other = cluster_.host(NodeId(i))->machine(kSpace);
      const bool equal = other != nullptr && other->applied() == first->applied() &&
                         other->mode() == first->mode() && other->merged() == first->merged();
      if (!equal) return false;
      if (other->digest() != first->digest())
        RC_FAIL(absl::StrCat("n", i, " has ", Describe(*other), "; expected, as on n1, ",
                             Describe(*first)));
    }
    return cluster_.LeaderOf(kSpace) != NodeId();
  }

  Cluster cluster_;
  std::vector<Client> clients_;
  std::map<std::string, Version> acknowledged_;  // each one's own key
  std::uint64_t writes_ = 0;
};

enum class Act {
  kDeliver,
  kDeliverLate,
  kDuplicate,
  kDrop,
  kSync,
  kWork,
  kRun,
  kPass,
  kWrite,
  kRead,
  kSwitch,
  kSwitchBack,
  kCrash,
  kBoot,
  kIsolate,
  kHeal,
};
struct Move {
  Act act;
  std::uint8_t node;
  std::uint8_t pick;
};
std::ostream& operator<<(std::ostream& out, const Move& move) {
  static constexpr const char* kNames[] = {
      "deliver", "deliver_late", "duplicate", "drop",        "sync",  "work", "run",     "pass",
      "write",   "read",         "switch",    "switch_back", "crash", "boot", "isolate", "heal"};
  return out << kNames[static_cast<int>(move.act)] << "(" << int{move.node} << "," << int{move.pick}
             << ")";
}

rc::Gen<Move> AnyMove() {
  return rc::gen::build<Move>(
      rc::gen::set(&Move::act, rc::gen::weightedElement<Act>({{24, Act::kDeliver},
                                                              {6, Act::kDeliverLate},
                                                              {2, Act::kDuplicate},
                                                              {3, Act::kDrop},
                                                              {8, Act::kSync},
                                                              {10, Act::kWork},
                                                              {8, Act::kRun},
                                                              {4, Act::kPass},
                                                              {12, Act::kWrite},
                                                              {12, Act::kRead},
                                                              {4, Act::kSwitch},
                                                              {1, Act::kSwitchBack},
                                                              {2, Act::kCrash},
                                                              {4, Act::kBoot},
                                                              {1, Act::kIsolate},
                                                              {3, Act::kHeal}})),
      rc::gen::set(&Move::node, rc::gen::inRange<std::uint8_t>(0, 12)),
      rc::gen::set(&Move::pick, rc::gen::inRange<std::uint8_t>(0, 64)));
}

void Do(Play& play, const Move& move) {
  Cluster& cluster = play.cluster();
  const NodeId node = play.NodeOf(move.node);
  const std::size_t any = move.pick % std::max<std::size_t>(1, cluster.packets().size());
  switch (move.act) {
    case Act::kDeliver:
      for (int i = 0; i < 1 + move.pick % 8; ++i) cluster.Deliver(0);
      return;
    case Act::kDeliverLate:
      cluster.Deliver(any);
      return;
    case Act::kDuplicate:
      return cluster.Duplicate(any);
    case Act::kDrop:
      return cluster.Drop(any);
    case Act::kSync:
      cluster.Sync(node, 1 + move.pick % 8);
      return;
    case Act::kWork:
      cluster.Work(node);
      return;
    case Act::kRun:
      return cluster.Run(Milliseconds(10) * move.pick);
    case Act::kPass:
      return cluster.Pass(Milliseconds(5) * move.pick);
    case Act::kWrite:
      return play.Write(move.pick, node, move.pick / 4);
    case Act::kRead:
      return play.Read(move.pick, node, move.pick / 4);
    case Act::kSwitch:
      return play.Switch(node, false);
    case Act::kSwitchBack:
      return play.Switch(node, true);
    case Act::kCrash:
      return play.Crash(node, move.pick % 5);
    case Act::kBoot:
      return play.Boot(node);
    case Act::kIsolate:
      return cluster.Isolate(node);
    case Act::kHeal:
      return cluster.Heal();
  }
}

Options OptionsOf(std::uint8_t draw) {
  Options options = Cluster::TestOptions();
  options.seed = draw;
  options.era.predrain_most = Seconds(1);
  options.era.fenced_most = Milliseconds(500);
  options.era.collect_every = Milliseconds(200);
  options.log_cache_entries = draw % 4;
  if (draw % 2 == 0) return options;
  options.snapshot_every = 1 + draw % 7;
  options.log_keep = draw % 3;
  return options;
}

RC_GTEST_PROP(Switches, LoseNothingAndShowNobodyLess, ()) {
  const Throwing throwing;
  const auto nodes = *rc::gen::inRange<std::uint32_t>(1, 4);
  const auto draw = *rc::gen::arbitrary<std::uint8_t>();
  const auto moves = *rc::gen::scale(12.0, rc::gen::container<std::vector<Move>>(AnyMove()));
  Play play(nodes, OptionsOf(draw));
  play.cluster().Run(Milliseconds(600));
  for (const Move& move : moves) {
    Do(play, move);
    play.Listen();
  }
  play.Heal();
  play.CheckAcknowledged();
}

TEST(Switches, TheSchedulesGetEverywhere) {
  ASSERT_GT(reached.read, 0u) << "the schedules did not run, or reached nothing";
  EXPECT_GT(reached.written, 0u);
  EXPECT_GT(reached.written_strong, 0u);
  EXPECT_GT(reached.carried_over_a_switch, 0u);
  EXPECT_GT(reached.shown_less, 0u);
  EXPECT_GT(reached.died_in_a_switch, 0u);
  EXPECT_GT(reached.became_strong, 0u);
  EXPECT_GT(reached.given_up, 0u);
}

}  // namespace
}  // namespace quorate::switch_property_test
