#include "sim/check/switch_marks.h"

#include <algorithm>

#include "engine/base/check.h"
#include "engine/eventual/entry.h"
#include "engine/kv/envelope.h"
#include "engine/kv/txn.h"
#include "engine/mode/switch.h"

namespace quorate::sim {

void SwitchMarks::OnHeard(NodeId node) {
  std::int64_t& heard_ns = heard_ns_.try_emplace(node, now_ns_).first->second;
  const Silence silence{heard_ns, now_ns_};
  heard_ns = now_ns_;
  if (silence.until_ns - silence.from_ns <= patience_ns_) return;
  silences_[node] = silence;
  for (const auto& [group, name_space] : namespaces_) {
    const auto place = name_space.places.find(node);
    if (place == name_space.places.end() || !name_space.given_up) continue;
    const bool fenced =
        place->second.phase == Phase::kFenced || place->second.phase == Phase::kDraining;
    SOMETIMES(fenced && place->second.change == name_space.given_up->change &&
                  silence.Covers(*name_space.given_up),
              "mode.cut_off_behind_the_fence");
  }
}

// Others may hear it again before it hears them.
SwitchMarks::Silence SwitchMarks::SilenceOf(NodeId node) const {
  const auto heard = heard_ns_.find(node);
  if (heard != heard_ns_.end() && now_ns_ - heard->second > patience_ns_)
    return {heard->second, now_ns_};
  const auto silence = silences_.find(node);
  return silence == silences_.end() ? Silence() : silence->second;
}

void SwitchMarks::OnNames(NodeId node, const Catalogue& catalogue) {
  Names& names = names_[node];
  const auto& known = catalogue.namespaces();
  const GroupId greatest = known.empty() ? GroupId() : known.rbegin()->first;
  if (names.greatest == greatest && names.now.size() == known.size()) return;
  names = {{}, greatest};
  for (const auto& [group, info] : known) {
    names.now[info.name] = group;
    name_of_[group] = info.name;
  }
}

// Under the name of this one, which is gone, the node knows another one.
bool SwitchMarks::IsMadeAgain(NodeId node, GroupId group) const {
  const auto name = name_of_.find(group);
  const auto names = names_.find(node);
  if (name == name_of_.end() || names == names_.end()) return false;
  const auto now = names->second.now.find(name->second);
  return now != names->second.now.end() && now->second > group;
}

void SwitchMarks::NoteAttempt(Namespace& name_space, const ModeState& mode) const {
  Attempt& attempt = name_space.attempt;
  if (mode.phase != Phase::kSteady && mode.change > attempt.change)
    attempt = {mode.era, mode.change, now_ns_, 0};
  if (mode.phase == Phase::kDraining) name_space.cut = mode.cut;
  if (mode.given_up == GivenUp::kNot || attempt.era != mode.era || attempt.given_up_ns != 0) return;
  attempt.given_up_ns = now_ns_;
  name_space.given_up = attempt;
}

void SwitchMarks::OnMode(NodeId node, GroupId group, const ModeState& mode) {
  Namespace& name_space = namespaces_[group];
  const auto [found, is_new] = name_space.places.try_emplace(node);
  Place& place = found->second;
  const std::pair now(mode.epoch, mode.phase);
  if (!is_new && now <= std::pair(place.epoch, place.phase)) return;
  const bool is_news = std::all_of(
      name_space.places.begin(), name_space.places.end(),
      [&](const auto& one) { return std::pair(one.second.epoch, one.second.phase) < now; });
  if (is_news) NoteAttempt(name_space, mode);
  SOMETIMES(!is_new && mode.mode == Mode::kEventual && mode.era > place.era,
            "mode.became_eventual");
  SOMETIMES(mode.phase == Phase::kFenced, "mode.fenced");
  place.mode = mode.mode;
  place.era = mode.era;
  place.epoch = mode.epoch;
  place.phase = mode.phase;
  place.change = mode.change;
}

void SwitchMarks::OnApply(NodeId node, GroupId group, Index at, const Entry& entry) {
  if (IsCommand(entry.kind)) {
    const auto name_space = namespaces_.find(group);
    if (name_space == namespaces_.end()) return;
    const auto place = name_space->second.places.find(node);
    if (place == name_space->second.places.end()) return;
    if (place->second.mode == Mode::kStrong && place->second.era > 0)
      NoteDeletes(place->second, entry);
    return;
  }
  if (entry.kind != EntryKind::kSwitchMode) return;
  const std::optional<SwitchMode> asked = DecodeSwitchMode(entry.payload.bytes());
  if (!asked || asked->to != Mode::kEventual) return;
  Namespace& name_space = namespaces_[group];
  name_space.endings[at] = asked->epoch;
  const std::optional<Lost>& lost = name_space.lost;
  if (!lost || at <= lost->at || asked->epoch != lost->epoch) return;
  ReachMark("mode.asked_again_behind_a_lost_leader");
  name_space.lost.reset();
}

void SwitchMarks::NoteDeletes(Place& place, const Entry& entry) const {
  Envelope envelope;
  TxnBatch batch;
  if (!DecodeEnvelope(entry, envelope) ||
      !DecodeTxnBatch(TxnBatchOf(envelope.command).value_or(""), batch))
    return;
  for (const Txn& txn : batch.txns) {
    for (const TxnOp& op : txn.then) {
      if (const auto* const put = std::get_if<PutOp>(&op))
        place.deleted.erase(std::string(put->key));
      if (const auto* const erase = std::get_if<DeleteOp>(&op))
        place.deleted[std::string(erase->key)] = place.era;
    }
  }
}

void SwitchMarks::OnWrite(NodeId node, const AppendOrigin& append) {
  Log& log = logs_[{append.group, append.era, append.origin}];
  const std::uint64_t before = append.first.value() - 1;
  const OriginSeq last(before + append.entries.size());
  if (log.maker == NodeId()) log.maker = node;
  log.held[node] = last;
  if (log.maker == node) {
    log.made_ns.resize(before);
    log.made_ns.resize(last.value(), now_ns_);
    return;
  }
  const Namespace& name_space = namespaces_[append.group];
  if (last > log.spread && name_space.given_up && last.value() <= log.made_ns.size()) {
    const Silence alone = SilenceOf(log.maker);
    const std::int64_t made_ns = log.made_ns[last.value() - 1];
    SOMETIMES(alone.until_ns - alone.from_ns > long_ns_ && alone.from_ns <= made_ns &&
                  made_ns <= alone.until_ns && name_space.given_up->era == append.era &&
                  alone.from_ns <= name_space.given_up->asked_ns &&
                  alone.Covers(*name_space.given_up),
              "mode.writes_of_who_was_cut_off");
  }
  log.spread = std::max(log.spread, last);
}

void SwitchMarks::OnGossip(NodeId node, GroupId group, const EraGossip& gossip) {
  const EraEntries* sent = std::get_if<EraEntries>(&gossip.message);
  if (sent == nullptr) return;
  SOMETIMES(IsMadeAgain(node, group), "mode.entry_of_a_dropped_namespace");
  const auto name_space = namespaces_.find(group);
  if (name_space == namespaces_.end()) return;
  const auto found = name_space->second.places.find(node);
  if (found == name_space->second.places.end()) return;
  const Place& place = found->second;
  if (gossip.era >= place.era || place.deleted.empty()) return;
  for (const OriginEntry& entry : sent->entries) {
    EventualWrites writes;
    if (!DecodeWrites(entry.payload.bytes(), writes)) continue;
    for (const EventualWrite& write : writes) {
      const auto deleted = place.deleted.find(std::string(write.key));
      SOMETIMES(write.value && deleted != place.deleted.end() && deleted->second > gossip.era,
                "mode.put_of_a_key_deleted_since");
    }
  }
}

void SwitchMarks::OnCrash(NodeId node, GroupId group, bool leads) {
  const auto found = namespaces_.find(group);
  if (found == namespaces_.end()) return;
  Namespace& name_space = found->second;
  const Place& own = name_space.places[node];
  const auto others = [&](const auto& holds) {
    return std::all_of(name_space.places.begin(), name_space.places.end(),
                       [&](const auto& one) { return one.first == node || holds(one); });
  };
  // Nobody else has come to the end of the strong era.
  const bool first = own.mode == Mode::kEventual && own.phase == Phase::kSteady &&
                     others([&](const auto& one) { return one.second.era < own.era; });
  if (leads && first && !name_space.endings.empty())
    name_space.lost = Lost{own.epoch - 1, name_space.endings.rbegin()->first};
  // Somebody else knows what he has to fetch, and nobody but this node has the end of it.
  const bool drains = !others([&](const auto& one) {
    return one.second.phase != Phase::kDraining || one.second.epoch < own.epoch;
  });
  if (!drains) return;
  for (const OriginAt& last : name_space.cut.origins()) {
    const auto log = logs_.find({group, own.era, last.origin});
    if (log == logs_.end()) continue;
    std::map<NodeId, OriginSeq>& held = log->second.held;
    const bool alone = others([&](const auto& one) { return held[one.first] < last.seq; });
    SOMETIMES(alone && held[node] >= last.seq, "mode.last_holder_lost");
  }
}

}  // namespace quorate::sim
