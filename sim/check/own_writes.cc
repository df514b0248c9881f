#include "sim/check/own_writes.h"

#include <algorithm>
#include <span>

#include "absl/strings/str_cat.h"
#include "sim/check/eras_show.h"
#include "sim/history/reference_model.h"

namespace quorate::sim {
namespace {

using TouchKind = LateModel::Touch::Kind;

std::span<const LateModel::Touch> TouchesOf(const LateModel& model, std::string_view key) {
  const auto found = model.touches().find(std::string(key));
  return found == model.touches().end() ? std::span<const LateModel::Touch>() : found->second;
}

}  // namespace

void OwnWritesCheck::OnRequest(NodeId node, const ClientRequest& request, Index applied) {
  const ReferenceModel* const model = late_.ModelOf(request.group);
  if (model == nullptr || request.kind != RequestKind::kWrite) return;
  // Only such a command is ordered among the node's fallback writes. Any other may be, as its node learns more.
  const bool is_ordered =
      request.session == SessionId() && model->late().At(applied).policy.is_allowed;
  const auto added = namespaces_[request.group].submissions.emplace(
      DigestOf(request.payload.bytes()).value, Submission{node, verdicts_.event()});
  if (is_ordered) pending_[{node, request.id}] = &added->second;
}

void OwnWritesCheck::OnReply(NodeId node, RequestId id) {
  if (const auto ended = pending_.extract({node, id})) ended.mapped()->ended_at = verdicts_.event();
}

void OwnWritesCheck::OnCrash(NodeId node) {
  while (true) {
    const auto next = pending_.lower_bound({node, RequestId()});
    if (next == pending_.end() || next->first.first != node) return;
    OnReply(node, next->first.second);
  }
}

void OwnWritesCheck::OnCommitted(GroupId group, Index index, const Entry& entry,
                                 const ReferenceModel& model) {
  if (!model.late().now().is_open() || late_.HasDiskFault()) return;
  Namespace& space = namespaces_[group];
  OnCommand(space, index, entry, model);
  const std::vector<LateModel::Event>& events = model.late().events();
  for (; space.events < events.size(); ++space.events) {
    const LateModel::Event& event = events[space.events];
    if (event.kind == LateModel::Event::Kind::kDecided && event.index == index &&
        model.mode().mode == Mode::kStrong && model.late().now().IsOpen(event.era))
      OnDecided(group, event, model.late());
  }
}

void OwnWritesCheck::OnCommand(Namespace& space, Index index, const Entry& entry,
                               const ReferenceModel& model) {
  const EntryEffect* const effect = model.EffectAt(index);
  Envelope envelope;
  TxnBatch batch;
  if (effect == nullptr || effect->kind != EntryEffect::Kind::kApplied ||
      !DecodeEnvelope(entry, envelope) ||
      !DecodeTxnBatch(TxnBatchOf(envelope.command).value_or(""), batch))
    return;
  Command& command = space.commands[index];
  for (auto [one, end] = space.submissions.equal_range(effect->command.value); one != end; ++one)
    command.submissions.push_back(&one->second);
  for (const Txn& txn : batch.txns) {
    const TxnShape shape = ShapeOf(txn);
    for (const std::string& key : shape.keys) {
      if (shape.writes) command.is_plain.try_emplace(key, true).first->second &= IsPlainTxn(txn);
      if (shape.writes && IsPlainTxn(txn)) command.plain_keys.insert(key);
    }
  }
  if (command.submissions.size() != 1 || command.submissions[0]->ended_at == 0) return;
  const Submission& own = *command.submissions[0];
  for (const auto& written : command.is_plain) {
    for (const Decided& late : space.decided[written.first]) {
      verdicts_.Expect(
          Check::kOwnWritesStand, late.node != own.node || late.appended_at <= own.ended_at, [&] {
            return absl::StrCat("entry ", index.value(), " undoes a fallback write of ",
                                RenderBytes(written.first), ", which n", own.node.value(),
                                " has made after that request had ended");
          });
    }
  }
}

void OwnWritesCheck::OnDecided(GroupId group, const LateModel::Event& event,
                               const LateModel& model) {
  Namespace& space = namespaces_.at(group);
  const EraId era{group, event.era};
  const auto log =
      std::ranges::find_if(late_.fallback().logs(), [&](const FallbackCheck::Log& one) {
        return one.era == era && one.origin == event.dot.origin;
      });
  const bool is_fallback = log != late_.fallback().logs().end();
  EventualWrites writes;
  DecodeWrites(event.entry.payload.bytes(), writes);
  for (const EventualWrite& write : writes) {
    const std::string key(write.key);
    const Stamp stamp = is_fallback ? StampOfFallback(write, event.entry.stamp) : event.entry.stamp;
    Case c{space, model, write, {VersionOf(event.era, event.dot.origin, stamp), {}}, is_fallback};
    if (is_fallback) {
      c.own.node = log->node;
      c.own.appended_at = late_.fallback().AppendedAt(era, log->node, stamp);
    }
    const bool has_lost = event.losers.contains(key);
    const auto describe = [&](const char* what) {
      return absl::StrCat("g", group.value(), ": the late write of ", RenderBytes(key), " in ",
                          Show(event.dot), " of era ", event.era, what);
    };
    if (has_lost) {
      verdicts_.Expect(Check::kOwnWritesStand, event.dot.origin.boot == BootId() || HasRival(c),
                       [&] { return describe(" is listed, but nobody else has touched the key"); });
      c.own.appended_at = 0;
    } else if (std::ranges::count(event.changes, key, &KeyWrite::key) > 0) {
      verdicts_.Expect(Check::kOwnWritesStand, !UndoesOthers(c), [&] {
        return describe(" undoes a strong write that its node had neither seen nor made before it");
      });
    }
    space.decided[key].push_back(c.own);
  }
}

const OwnWritesCheck::Submission* OwnWritesCheck::OwnSubmission(const Case& c,
                                                                const LateModel::Touch& touch) {
  const auto command = c.space.commands.find(Index(touch.version.ord));
  if (!c.is_fallback || touch.version.era != c.own.made.era || command == c.space.commands.end() ||
      command->second.submissions.size() != 1)
    return nullptr;
  const auto is_plain = command->second.is_plain.find(std::string(c.write.key));
  const Submission* const own = command->second.submissions[0];
  const bool is_own = is_plain != command->second.is_plain.end() && is_plain->second &&
                      own->node == c.own.node && own->ended_at != 0 &&
                      own->ended_at < c.own.appended_at;
  return is_own ? own : nullptr;
}

bool OwnWritesCheck::HasRival(const Case& c) {
  const Version& made = c.own.made;
  Version seen = c.is_fallback ? c.write.replaced : made;
  if (c.model.floor() >= seen ||
      (!c.is_fallback && c.model.floor().era == made.era && c.model.floor().origin != kBaseOrigin))
    return true;
  if (!c.is_fallback && c.write.is_refresh) seen = c.write.value_version;
  const std::span<const LateModel::Touch> touches = TouchesOf(c.model, c.write.key);
  const auto is_rival = [&](const LateModel::Touch& touch) {
    if (touch.version <= seen) return false;
    // The cut can have a later boot of the node, which need not have seen this write.
    if (touch.kind == TouchKind::kEventual)
      return touch.version > made || touch.version.era != made.era ||
             touch.version.origin != made.origin;
    // A refresh of a key that the node has deleted, without seeing the result, finds nothing.
    return OwnSubmission(c, touch) == nullptr ||
           (c.write.is_refresh && touch.kind == TouchKind::kDelete);
  };
  const auto decided = c.space.decided.find(std::string(c.write.key));
  return std::ranges::any_of(touches, is_rival) ||
         (decided != c.space.decided.end() &&
          std::ranges::any_of(decided->second, [&](const Decided& other) {
            return other.made.origin != made.origin || other.made.era != made.era;
          }));
}

// A plain put or delete replaces a lock by itself, so the writes before it do not count. Those before a refresh do.
bool OwnWritesCheck::UndoesOthers(const Case& c) {
  const std::string key(c.write.key);
  const std::span<const LateModel::Touch> touches = TouchesOf(c.model, key);
  const Version& seen = c.is_fallback ? c.write.replaced : c.own.made;
  if (c.model.MayHaveForgotten(key)) return false;
  for (auto touch = touches.rbegin(); touch != touches.rend(); ++touch) {
    if (touch->kind == TouchKind::kEventual || touch->version <= seen) return false;
    if (!c.is_fallback) return true;
    const auto command = c.space.commands.find(Index(touch->version.ord));
    if (command == c.space.commands.end() || command->second.submissions.empty()) return false;
    const auto is_earlier = [&](const Submission* one) {
      return one->node == c.own.node && one->began_at <= c.own.appended_at;
    };
    if (!command->second.plain_keys.contains(key) ||
        std::ranges::none_of(command->second.submissions, is_earlier))
      return true;
    if (touch->kind != TouchKind::kRefresh) return false;
  }
  return false;
}

}  // namespace quorate::sim
