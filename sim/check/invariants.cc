// The ids of checks, state machines, and the order in which a step is looked at.
#include "sim/check/invariants.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "engine/replica.h"

namespace quorate::sim {

Invariants::Invariants(Verdicts& verdicts, const Options& options)
    : verdicts_(verdicts),
      options_(options),
      elections_(verdicts, options),
      eras_(verdicts, options.era, options.kv),
      standings_(verdicts),
      dates_(verdicts, options.era.clock.bound),
      expiry_(verdicts, options.era.clock.bound),
      upgrade_(verdicts),
      switch_marks_(options) {}

// ---- common ----------------------------------------------------------------------------------------

std::string Invariants::Where(NodeId id, GroupId group) const {
  return absl::StrCat("n", id.value(), " ",
                      group == kSystemGroup ? "sys" : absl::StrCat("g", group.value()), ": ");
}

std::uint32_t Invariants::SlotOf(GroupId group) {
  for (std::size_t slot = 0; slot < groups_.size(); ++slot) {
    if (groups_[slot] == group) return static_cast<std::uint32_t>(slot);
  }
  groups_.push_back(group);
  ghosts_.emplace_back();
  return static_cast<std::uint32_t>(groups_.size() - 1);
}

std::optional<std::uint64_t> Invariants::PrefixOf(std::uint32_t slot, const GroupImage& image,
                                                  Index index) const {
  if (index >= image.start().entry.index) return image.PrefixAt(index);
  const GhostEntry* committed = ghosts_[slot].Committed(index);
  if (committed == nullptr) return std::nullopt;
  return committed->prefix;
}

// True also for what is committed and forgotten: it was compared when it was committed.
bool Invariants::HoldsCommitted(std::uint32_t slot, EntryId entry) const {
  const GroupGhost& ghost = ghosts_[slot];
  if (entry.index > ghost.committed()) return CommitIsUnseen(slot, entry.index);
  const GhostEntry* committed = ghost.Committed(entry.index);
  return committed == nullptr || committed->term == entry.term;
}

const Configuration* Invariants::EffectiveConfiguration(std::uint32_t slot,
                                                        const GroupImage& image) const {
  const std::optional<Index> at = image.LastConfiguration();
  if (!at) return &image.start().configuration;
  const auto& known = ghosts_[slot].configurations;
  const auto found = known.find(EntryId{*at, *image.TermAt(*at)});
  return found == known.end() ? nullptr : &found->second;
}

std::pair<Index, const Configuration*> Invariants::ConfigurationIn(std::uint32_t slot,
                                                                   const GroupImage& image,
                                                                   Index index) const {
  const std::vector<Index>& placed = image.configurations();
  for (auto at = placed.rbegin(); at != placed.rend(); ++at) {
    if (*at > index) continue;
    const auto found = ghosts_[slot].configurations.find(EntryId{*at, *image.TermAt(*at)});
    return {*at, found == ghosts_[slot].configurations.end() ? nullptr : &found->second};
  }
  return {image.start().configuration_index, &image.start().configuration};
}

std::pair<Index, const Configuration*> Invariants::CommittedConfiguration(std::uint32_t slot,
                                                                          Index index) const {
  const GroupGhost& ghost = ghosts_[slot];
  for (auto at = ghost.placed.rbegin(); at != ghost.placed.rend(); ++at) {
    const auto found = ghost.configurations.find(*at);
    if (at->index <= index && found != ghost.configurations.end())
      return {at->index, &found->second};
  }
  // Born, or found, with it.
  const auto first = ghost.configurations.begin();
  if (first == ghost.configurations.end() || first->first.index > index) return {Index(), nullptr};
  return {first->first.index, &first->second};
}

Index Invariants::committed(GroupId group) const {
  for (std::size_t slot = 0; slot < groups_.size(); ++slot) {
    if (groups_[slot] == group) return ghosts_[slot].committed();
  }
  return Index();
}

bool Invariants::MayHoldDurably(NodeId node, GroupId group, Index index) {
  const std::uint32_t slot = SlotOf(group);
  const GroupImage& image = At(node).disk.durable(slot);
  if (At(node).wiped || ghosts_[slot].dropped || index <= image.start().entry.index) return true;
  const GhostEntry* const committed = ghosts_[slot].Committed(index);
  return index <= image.last() &&
         (committed == nullptr || image.PrefixAt(index) == committed->prefix);
}

Index Invariants::map_durable(NodeId node, GroupId group) const {
  for (std::size_t slot = 0; slot < groups_.size(); ++slot) {
    if (groups_[slot] != group) continue;
    const Node* known = nodes_.Find(node.value());
    const Seat* seat = known == nullptr ? nullptr : known->seats.Find(slot);
    return seat == nullptr ? Index() : seat->map_durable;
  }
  return Index();
}

std::optional<Generation> Invariants::generation(NodeId node, GroupId group) {
  for (std::size_t slot = 0; slot < groups_.size(); ++slot) {
    if (groups_[slot] != group) continue;
    const GroupImage& image = At(node).disk.written(static_cast<std::uint32_t>(slot));
    return image.exists ? std::optional(image.start().generation) : std::nullopt;
  }
  return std::nullopt;
}

std::optional<Term> Invariants::term(NodeId node, GroupId group, Index index) {
  for (std::size_t slot = 0; slot < groups_.size(); ++slot) {
    if (groups_[slot] == group)
      return At(node).disk.written(static_cast<std::uint32_t>(slot)).TermAt(index);
  }
  return std::nullopt;
}

NodeId Invariants::latest_leader(GroupId group) const {
  for (std::size_t slot = 0; slot < groups_.size(); ++slot) {
    if (groups_[slot] == group && !ghosts_[slot].leaders.empty()) {
      return ghosts_[slot].leaders.rbegin()->second;
    }
  }
  return NodeId();
}

// ---- state machines --------------------------------------------------------------------------------

void Invariants::OnApplied(NodeId id, GroupId group, EntryId upto, Digest machine) {
  Node& node = At(id);
  const std::uint32_t slot = SlotOf(group);
  GroupGhost& ghost = ghosts_[slot];
  Expect(Check::kStateMachineSafety, HoldsCommitted(slot, upto), [&] {
    return absl::StrCat(Where(id, slot), "has applied ", upto.index.value(), "/", upto.term.value(),
                        ", which was never committed");
  });
  if (eras_.IsEventualAt(group, upto.index)) return;  // its rows are no matter of the log's
  const std::optional<Digest> known = ghost.MachineAt(upto.index);
  if (known) {
    Expect(Check::kSameState, *known == machine, [&] {
      return absl::StrCat(Where(id, slot), "its state at ", upto.index.value(),
                          " differs from the first state seen there");
    });
  } else {
    ghost.SetMachine(upto.index, machine);
  }
  SeatOf(node, slot).machine.emplace(upto, machine);
}

void Invariants::OnMachineSeen(NodeId id, GroupId group, EntryId applied, Digest machine) {
  Node& node = At(id);
  const std::uint32_t slot = SlotOf(group);
  Seat& seat = SeatOf(node, slot);
  if (!seat.machine || seat.machine->first != applied)
    return OnApplied(id, group, applied, machine);
  Expect(Check::kIsolation, seat.machine->second == machine, [&] {
    return absl::StrCat(Where(id, slot),
                        "its state changed although nothing was applied to it since ",
                        applied.index.value());
  });
}

// ---- steps -----------------------------------------------------------------------------------------

void Invariants::OnStart(NodeId id, const Replica& replica, const Effects& effects) {
  views_.resize(replica.groups().size());
  std::size_t count = 0;
  for (const auto& [group, raft] : replica.groups()) ViewOf(raft, views_[count++]);
  OnStepViews(id, std::span(views_.data(), count), ViewOf(replica), nullptr, effects);
}

void Invariants::OnStep(NodeId id, const Replica& replica, const Input* input,
                        const Effects& effects) {
  const std::vector<GroupId>& touched = replica.touched();
  if (views_.size() < touched.size()) views_.resize(touched.size());
  std::size_t count = 0;
  switch_marks_.OnNames(id, replica.catalogue());
  for (const GroupId group : touched) {
    const Raft* raft = replica.group(group);
    if (raft == nullptr) continue;
    if (group != kSystemGroup) switch_marks_.OnMode(id, group, raft->mode());
    // The mode of a lost state is that of an old copy, not of the applied index.
    if (raft->mode().mode == Mode::kEventual && raft->state_fault() != StateFault::kLost)
      eras_.OnMode(id, group, raft->mode(), raft->ConfigurationAt(raft->applied()).configuration);
    ViewOf(*raft, views_[count++]);
  }
  OnStepViews(id, std::span(views_.data(), count), ViewOf(replica), input, effects);
}

void Invariants::OnStepViews(NodeId id, std::span<const GroupView> touched, const NodeView& whole,
                             const Input* input, const Effects& effects) {
  Node& node = At(id);
  ++steps_;
  StepOf step{id, node, touched, input, whole.stopped};
  NoteInput(step);
  for (const GroupView& view : touched) CheckLeader(step, view, SlotOf(view.group));
  for (const Effect& effect : effects) {
    const Persist* persist = std::get_if<Persist>(&effect);
    if (persist == nullptr) continue;
    NoteLogged(step, *persist);
    CheckWrite(step, *persist);
  }
  if (node.disk.durable_upto() != PersistSeq()) FoldUpto(id, node, node.disk.durable_upto());
  for (const GroupView& view : touched) CheckGroup(step, view);
  for (const Effect& effect : effects) CheckEffect(step, effect);
  if (!whole.stopped && input != nullptr) {
    for (const GroupView& view : touched) CheckKept(step, view);
  }
  CheckDamage(step, whole);
  if (!whole.stopped) standings_.OnStillRunning(id);
  // A node that stops says nothing any more.
  if (!whole.stopped) elections_.OnStep(id, touched, input, effects);
  Expect(Check::kLimits, whole.requests_under_way <= OptionsOf(node).max_requests, [&] {
    return absl::StrCat("n", id.value(), " has ", whole.requests_under_way, " pending requests");
  });
  for (const auto& answered : node.unproved) {
    // Named one by one: Clang 14 captures no structured binding.
    const GroupId group = answered.first;
    const Index index = answered.second;
    Expect(Check::kCommittedOnQuorum, index <= committed(group), [&] {
      return absl::StrCat(Where(id, group), "answered a write at ", index.value(),
                          ", which is not committed");
    });
  }
  node.unproved.clear();
  for (const GroupView& view : touched) Remember(node, view);
}

void Invariants::Remember(Node& node, const GroupView& view) {
  Seat& seat = SeatOf(node, SlotOf(view.group));
  seat.eventual = view.eventual;
  seat.era = view.era;
  Before& before = seat.before;
  before.known = true;
  before.term = view.term;
  before.vote = view.vote;
  before.role = view.role;
  before.handing_over = view.handing_over;
  before.commit = view.commit;
  before.applied = view.applied;
  before.start = view.start;
  before.last = view.last;
  before.peers.clear();
  for (const PeerView& peer : view.peers)
    before.peers.push_back({.node = peer.node,
                            .match = peer.match,
                            .next = peer.next,
                            .contact = peer.contact,
                            .answered_round = peer.answered_round});
}

}  // namespace quorate::sim
