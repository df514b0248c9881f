// tests/cluster/many_namespaces.h — a cluster with many namespaces, all of which are switched at once.
#pragma once
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "engine/catalogue.h"
#include "engine/mode/switch.h"
#include "tests/cluster/cluster.h"

namespace quorate {

class ManyNamespaces {
 public:
  explicit ManyNamespaces(int count) : cluster_(3, CalmOptions()) {
    cluster_.Run(Seconds(2));
    std::vector<RequestId> asked;
    for (int i = 0; i < count; ++i) {
      asked.push_back(cluster_.Ask(
          cluster_.LeaderOf(kSystemGroup), RequestKind::kCatalogue, kSystemGroup,
          EncodeCatalogueCommand(CreateNamespace{"ns" + std::to_string(i), Mode::kEventual})));
    }
    cluster_.Run(Seconds(3));
    for (const RequestId request : asked) {
      const Cluster::Answer* answer = cluster_.AnswerTo(request);
      REQUIRE(answer != nullptr);
      groups_.push_back(DecodeCatalogueReply(answer->outcome.result.bytes())->number);
    }
    for (std::size_t i = 0; i < groups_.size(); ++i) {
      cluster_.Ask(NodeOf(i), RequestKind::kWrite, groups_[i], PutTxn("k", std::to_string(i)));
    }
    cluster_.Run(Seconds(1));
  }

  // In simulated time, to 10 ms; nullopt: not all were there within 10 s.
  std::optional<Duration> SwitchAll(Mode mode) {
    const MonoTime begun = cluster_.now().mono;
    for (std::size_t i = 0; i < groups_.size(); ++i) {
      const std::uint32_t epoch = cluster_.raft(NodeId(1), groups_[i]).mode().epoch;
      cluster_.Ask(NodeOf(i), RequestKind::kSwitchMode, groups_[i],
                   Encode(SwitchMode{mode, epoch}));
    }
    while (!AllAre(mode)) {
      if (cluster_.now().mono - begun > Seconds(10)) return std::nullopt;
      cluster_.Run(Milliseconds(10));
    }
    return cluster_.now().mono - begun;
  }

  // Nobody asks for anything.
  void Idle(Duration span) { cluster_.Run(span); }

  // That hold what was written to them.
  std::size_t CountWhole() {
    std::vector<RequestId> reads;
    for (const GroupId group : groups_)
      reads.push_back(cluster_.Ask(NodeId(2), RequestKind::kRead, group, GetTxn("k")));
    cluster_.Run(Seconds(1));
    std::size_t whole = 0;
    for (std::size_t i = 0; i < reads.size(); ++i) {
      const Cluster::Answer* answer = cluster_.AnswerTo(reads[i]);
      if (answer == nullptr || answer->outcome.kind != OutcomeKind::kDone) continue;
      if (ValueIn(answer->outcome.result) == std::to_string(i)) ++whole;
    }
    return whole;
  }

 private:
  static Options CalmOptions() {
    Options options = Cluster::TestOptions();
    options.heartbeat = Milliseconds(250);  // each costs a step for every group
    options.election_timeout_min = Milliseconds(750);
    options.election_timeout_max = Milliseconds(1500);
    options.resend = Milliseconds(500);
    options.request_timeout = Seconds(30);
    return options;
  }
  static NodeId NodeOf(std::size_t i) { return NodeId(static_cast<std::uint32_t>(i % 3 + 1)); }
  bool AllAre(Mode mode) {
    return std::all_of(groups_.begin(), groups_.end(), [&](GroupId group) {
      return std::all_of(std::begin(kNodes), std::end(kNodes), [&](NodeId node) {
        const ModeState& state = cluster_.raft(node, group).mode();
        return state.mode == mode && state.phase == Phase::kSteady;
      });
    });
  }

  static constexpr NodeId kNodes[] = {NodeId(1), NodeId(2), NodeId(3)};
  Cluster cluster_;
  std::vector<GroupId> groups_;
};

}  // namespace quorate
