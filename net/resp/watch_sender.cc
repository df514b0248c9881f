#include "net/resp/watch_sender.h"

#include <string>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "engine/base/hex.h"
#include "engine/rows/collection.h"
#include "net/api/errors.h"
#include "net/resp/own_commands.h"

namespace quorate {
namespace {

constexpr std::size_t kMaxWatchTokenDigits = 256;

// nullptr: the message ends the watch.
const char* WatchKindName(service::WatchMessage::Kind kind) {
  using enum service::WatchMessage::Kind;
  switch (kind) {
    case kCreated:
      return "created";
    case kChanges:
      return "changes";
    case kProgress:
      return "progress";
    case kReset:
      return "reset";
    case kRows:
      return "rows";
    case kSynced:
      return "synced";
    case kRefused:
    case kEnded:
      return nullptr;
  }
  UNREACHABLE("a kind is in the list");
}

std::string WatchEndText(const NodeContext& node, GroupId group, service::WatchEnd why) {
  if (why == service::WatchEnd::kNoNamespace)
    return RefusalError(node, group, Refusal::kNoSuchNamespace).message();
  if (why == service::WatchEnd::kRestoring) return RestoringError().message();
  const bool lacks_leader = why == service::WatchEnd::kNoLeader;
  return absl::StrCat(lacks_leader ? "CLUSTERDOWN NOQUORUM" : "LOADING",
                      " ns=", NameOfSpace(node, group), ": the watch has ended: ",
                      lacks_leader ? "no leader is available" : "this replica cannot be read",
                      "; resume it on another node");
}

// The encoding is no text, so a client that decodes replies could not even skip it.
void WriteWatchedFields(const Collection& collection, ValueWriter& out) {
  const bool is_hash = collection.type() == CollectionType::kHash;
  is_hash ? out.Map(collection.size()) : out.Set(collection.size());
  for (const CollectionField& field : collection) {
    out.Bulk(field.name);
    if (is_hash) out.Bulk(field.value);
  }
}

void WriteWatchEvent(const history::Change& change, ValueWriter& out) {
  const std::optional<Collection> collection =
      change.is_delete ? std::nullopt : Collection::Parse(change.row.value);
  out.Map(collection ? 5 : 4);
  out.Bulk("type");
  out.Bulk(change.is_delete ? "delete" : "put");
  out.Bulk("key");
  out.Bulk(change.row.key);
  out.Bulk("value");
  if (change.is_delete) {
    out.Null();
  } else if (collection) {
    WriteWatchedFields(*collection, out);
  } else {
    out.Bulk(change.row.value);
  }
  out.Bulk("revision");
  out.Integer(change.row.modified);
  if (!collection) return;
  out.Bulk("value_type");
  out.Bulk(NameOf(collection->type()));
}

std::string EndOfWatchedPrefix(std::string_view prefix) {
  std::string end(prefix.substr(0, prefix.find_last_not_of('\xff') + 1));
  if (end.empty()) return std::string(history::kNoUpperBound);
  end.back() = static_cast<char>(static_cast<unsigned char>(end.back()) + 1);
  return end;
}

}  // namespace

WatchSender::WatchSender(NodeContext& node, GroupId group, service::AddWatch watch)
    : node_(node),
      group_(group),
      stream_(node.service.watches().Open(group, /*needs_leader=*/true)) {
  node_.service.watches().Submit(stream_, std::move(watch));
}

WatchSender::Step WatchSender::WriteNext(ValueWriter& out) {
  const std::optional<service::WatchMessage> message = node_.service.watches().Take(stream_);
  if (!message) return Step::kIdle;
  has_replied_ = true;
  const char* const kind = WatchKindName(message->kind);
  if (kind == nullptr) {
    out.Error(WatchEndText(node_, group_, message->why));
    return Step::kEnded;
  }
  out.Map(6);
  out.Bulk("kind");
  out.Bulk(kind);
  out.Bulk("mode");
  out.Bulk(NameOf(message->standing.mode));
  out.Bulk("era");
  out.Integer(message->standing.era);
  out.Bulk("revision");
  out.Integer(message->revision);
  out.Bulk("token");
  out.Bulk(absl::BytesToHexString(message->resume_token));
  out.Bulk("events");
  out.Array(message->changes.size());
  for (const history::SharedChange& change : message->changes) WriteWatchEvent(*change, out);
  return Step::kWrote;
}

void WatchSender::WriteEnded(ValueWriter& out) {
  out.Map(1);
  out.Bulk("kind");
  out.Bulk("ended");
}

void RunKvWatch(Session& call, Words words) {
  const NodeContext& node = call.node();
  const bool with_rows = words.size() == 3 && Is(words[2], "ROWS");
  const bool resumes = words.size() == 4 && Is(words[2], "RESUME");
  if (words.size() > 2 && !with_rows && !resumes)
    return call.Error("ERR syntax error: KV.WATCH prefix [ROWS | RESUME token]");
  std::string token;
  if (resumes && words[3].size() <= kMaxWatchTokenDigits) token = DecodeHex(words[3]).value_or("");
  if (resumes && token.empty())
    return call.Error("ERR invalid token: expected the token of a KV.WATCH message");
  if (const std::size_t limit = node.settings.engine.kv.max_key_bytes; words[1].size() > limit)
    return call.Error(absl::StrCat("TOOBIG a prefix has at most ", limit, " bytes"));
  const GroupId group = call.connection().scope().group;
  const std::optional<GroupStatus> raft = node.view.StatusOf(group);
  if (node.view.IsDropped(group))
    return call.Fail(RefusalError(node, group, Refusal::kNoSuchNamespace));
  if (!raft) return call.Fail(RefusalError(node, group, Refusal::kNoReplica));
  if (raft->is_loading) return call.Fail(RefusalError(node, group, Refusal::kLoading));
  call.BeginWatch({.key = std::string(words[1]),
                   .end = EndOfWatchedPrefix(words[1]),
                   .reports_progress = true,
                   .resets = true,
                   .starts_with_rows = with_rows,
                   .resume_token = std::move(token)});
}

}  // namespace quorate
