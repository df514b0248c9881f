// sim/check/own_writes.h — if nobody else has touched a key, it ends as its own node's clients last saw it.
//
// Model: it knows no ranks, and not what a command says of its submitter. It observes which node submitted each command and
//   when, and looks for a *rival* of each late write: a write of its key that the node had not seen and that is not its own.
//   A command is a node's own if it is plain, and had ended before the late write was made.
// Limits that the manual states: the write arrives in an eventual or closed era, a range delete or forgotten deletes follow
//   it, a disk was damaged or restored, or the cluster version is below 7.
// Reported id: LATE-5. Cost: none in a namespace without late writes.
#pragma once
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "sim/check/late_writes.h"

namespace quorate::sim {

class OwnWritesCheck {
 public:
  OwnWritesCheck(Verdicts& verdicts, LateWriteCheck& late) : verdicts_(verdicts), late_(late) {}

  // A write that the node's engine has received, while it had applied this index.
  void OnRequest(NodeId node, const ClientRequest& request, Index applied);
  void OnReply(NodeId node, RequestId id);
  void OnCrash(NodeId node);
  // After the model has applied it.
  void OnCommitted(GroupId group, Index index, const Entry& entry, const ReferenceModel& model);

 private:
  struct Submission {
    NodeId node;
    std::uint64_t began_at = 0;  // events
    std::uint64_t ended_at = 0;  // 0: not yet
  };
  struct Command {
    std::vector<const Submission*> submissions;  // of equal requests
    std::map<std::string, bool> is_plain;        // by key: all of its writes are
    std::set<std::string> plain_keys;            // one of them is
  };
  struct Decided {
    Version made;
    NodeId node;
    std::uint64_t appended_at = 0;  // 0: it is no fallback write, or has lost
  };
  struct Namespace {
    std::multimap<std::uint64_t, Submission> submissions;  // by the digest of the request
    std::map<Index, Command> commands;
    std::map<std::string, std::vector<Decided>> decided;
    std::size_t events = 0;  // that were checked
  };
  // A late write of one key.
  struct Case {
    const Namespace& space;
    const LateModel& model;
    const EventualWrite& write;
    Decided own;
    bool is_fallback = false;
  };

  void OnCommand(Namespace& space, Index index, const Entry& entry, const ReferenceModel& model);
  void OnDecided(GroupId group, const LateModel::Event& event, const LateModel& model);
  // nullptr: it is not certainly the node's own.
  static const Submission* OwnSubmission(const Case& c, const LateModel::Touch& touch);
  static bool HasRival(const Case& c);
  static bool UndoesOthers(const Case& c);

  Verdicts& verdicts_;
  LateWriteCheck& late_;
  std::map<GroupId, Namespace> namespaces_;
  std::map<std::pair<NodeId, RequestId>, Submission*> pending_;
};

}  // namespace quorate::sim
