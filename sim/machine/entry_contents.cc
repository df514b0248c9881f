#include "sim/machine/entry_contents.h"

#include "engine/base/match.h"
#include "engine/kv/envelope.h"
#include "engine/kv/expire.h"
#include "engine/kv/txn.h"
#include "engine/late/entry.h"
#include "engine/mode/switch.h"
#include "engine/raft/show.h"
#include "engine/rows/quota.h"
#include "sim/check/catalogue_check.h"
#include "sim/report/collection_text.h"
#include "sim/report/text.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

std::string RequestText(std::string_view bytes) {
  TxnBatch batch;
  if (!DecodeTxnBatch(TxnBatchOf(bytes).value_or(""), batch)) return "";
  std::vector<std::string> texts;
  for (const Txn& txn : batch.txns) texts.push_back(Render(txn));
  return JoinTexts(texts, ", ");
}

std::string CommandText(GroupId group, const Entry& entry) {
  if (group != kSystemGroup) {
    Envelope envelope;
    return DecodeEnvelope(entry, envelope) ? RequestText(envelope.command) : "";
  }
  Nonce nonce;
  std::string_view command;
  return DecodeNonce(entry.payload.bytes(), nonce, command) ? RenderCatalogueCommand(command) : "";
}

std::string StepText(const SwitchStep& step) {
  switch (step.kind) {
    case StepKind::kFence:
      return "fence";
    case StepKind::kCut:
      return Cat("cut at ", Render(step.upto));
    case StepKind::kComplete:
      return Cat("complete the switch at ", Render(step.upto));
    case StepKind::kAbort:
      return Cat("abort the switch: ", NameOf(step.why));
  }
  return "";
}

std::string NodesText(const NodeSet& nodes) {
  std::string text;
  for (const NodeId node : nodes) text += Cat(" n", node.value());
  return text;
}

std::string SwitchText(const SwitchMode& request) {
  return Cat("switch to ", NameOf(request.to), request.force ? " by force" : "",
             request.absent.empty() ? "" : " without", NodesText(request.absent));
}

std::string EntryText(GroupId group, const OriginEntry& entry);

std::string LateText(GroupId group, const LateEntry& entry) {
  const Match text{
      [group](const LateWrites& late) {
        std::vector<std::string> texts;
        for (const OriginEntry& one : late.entries) {
          if (!one.payload.empty()) texts.push_back(EntryText(group, one));
        }
        return Cat("late writes of era ", late.era, " up to ", Render(late.origin), ":",
                   late.end.seq.value(), texts.empty() ? "" : ", ", JoinTexts(texts, ", "));
      },
      [](const SettleDebt& settle) {
        return Cat("n", settle.node.value(), " settles era ", settle.era);
      },
      [](const CancelDebts& cancel) { return Cat("cancel the debts of n", cancel.node.value()); },
      [](const SetFallback& set) {
        return Cat(set.policy.is_allowed ? "allow" : "deny", " fallback");
      },
      [](const SetLeaving& leaving) {
        return Cat("deny fallback to leaving nodes", NodesText(leaving.nodes));
      },
      [](const ClearLateList& clear) { return Cat("clear the late list up to ", clear.listed); }};
  return std::visit(text, entry);
}

std::string EntryText(GroupId group, const Entry& entry) {
  const std::string_view bytes = entry.payload.bytes();
  if (IsCommand(entry.kind)) return CommandText(group, entry);
  if (entry.kind == EntryKind::kConfiguration) {
    if (const auto members = DecodeConfiguration(bytes); members.ok())
      return Cat("members ", Render(*members));
  } else if (entry.kind == EntryKind::kSwitchMode) {
    if (const auto mode = DecodeSwitchMode(bytes)) return SwitchText(*mode);
  } else if (entry.kind == EntryKind::kLate) {
    if (const auto late = DecodeLateEntry(bytes)) return LateText(group, *late);
  } else if (entry.kind == EntryKind::kSwitchStep) {
    if (const auto step = DecodeSwitchStep(bytes)) return StepText(*step);
  } else if (entry.kind == EntryKind::kExpire) {
    if (const auto expire = DecodeExpire(bytes)) return Cat("expire up to ", expire->upto_ms);
  } else if (entry.kind == EntryKind::kStrip) {
    if (const auto strip = DecodeStrip(bytes))
      return Cat("strip up to ", Decoder(strip->end).BigU64());
  } else if (entry.kind == EntryKind::kSetQuota) {
    if (const auto set = DecodeSetQuota(bytes))
      return Cat("quota rows=", set->quota.rows, " bytes=", set->quota.bytes);
  }
  return "";
}

std::string StoredValueText(std::string_view value) {
  constexpr std::size_t kMaxFieldBytes = 64;
  const std::optional<Collection> collection = Collection::Parse(value);
  return collection ? CollectionLine(*collection, kMaxFieldBytes, RenderBytes) : RenderBytes(value);
}

std::string EntryText(GroupId /*group*/, const OriginEntry& entry) {
  EventualWrites writes;
  if (!DecodeWrites(entry.payload.bytes(), writes)) return "";
  std::vector<std::string> texts;
  for (const EventualWrite& write : writes) {
    const char* const operation = write.is_refresh ? "refresh " : write.value ? "put " : "delete ";
    texts.push_back(Cat(operation, RenderBytes(write.key),
                        write.value ? Cat(" ", StoredValueText(*write.value)) : "",
                        write.expiry_ms == 0 ? "" : Cat(" until ", write.expiry_ms)));
  }
  return JoinTexts(texts, ", ");
}

}  // namespace

std::vector<std::string> ContentsOf(const Effect& effect) {
  std::vector<std::string> contents;
  const auto add = [&](GroupId group, std::string_view label, const std::string& text) {
    if (!text.empty()) contents.push_back(Cat(Show(group), " ", label, ": ", text));
  };
  const auto add_entries = [&](const auto& one) {
    if constexpr (requires { one.first, one.entries; }) {
      std::string label = "entry ";
      if constexpr (requires { one.origin; }) label += Cat(Render(one.origin), ":");
      std::uint64_t index = one.first.value();
      for (const auto& entry : one.entries)
        add(one.group, Cat(label, index++), EntryText(one.group, entry));
    }
  };
  std::visit(add_entries, effect);
  if (const auto* persist = std::get_if<Persist>(&effect)) {
    for (const LogRecord& record : persist->records) std::visit(add_entries, record);
  } else if (const auto* query = std::get_if<RunQuery>(&effect)) {
    for (const QueryItem& item : query->items)
      add(query->group, "query", RequestText(item.query.bytes()));
  } else if (const auto* prepare = std::get_if<Prepare>(&effect)) {
    add(prepare->group, "request", RequestText(prepare->command.bytes()));
  } else if (const auto* send = std::get_if<Send>(&effect)) {
    const GroupId group = send->message.group;
    if (const auto* forward = std::get_if<Forward>(&send->message.message)) {
      for (const ForwardedRequest& request : forward->requests)
        add(group, "request", EntryText(group, Entry{Term(), request.kind, request.payload}));
    }
  }
  return contents;
}

}  // namespace quorate::sim
