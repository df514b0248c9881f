// From a parsed request to its handler: arity, permission, MULTI and redirects.
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "net/api/errors.h"
#include "net/resp/own_commands.h"
#include "net/resp/sentinel.h"

namespace quorate {
namespace {

constexpr std::size_t kShownBytes = 128;  // of what a client sent, in an error
constexpr std::size_t kMaxKeylessWords = 4096;

std::string UnknownText(const Session& session, Words words) {
  const CommandInfo* const of_client_port = FindCommand(words[0]);
  const CommandPlace place =
      session.state().multi.is_open ? CommandPlace::kInTransaction : CommandPlace::kAlone;
  std::string text =
      absl::StrCat(of_client_port != nullptr && of_client_port->access == Access::kWrite
                       ? "UNSUPPORTED"
                       : CodeOfUnknown(words[0], place),
                   " unknown command '", std::string(words[0].substr(0, kShownBytes)), "'");
  if (session.port().is_sentinel())
    return text + " on the Sentinel port; SENTINEL MASTERS lists the namespaces' ports";
  if (const std::string why = UnsupportedText(words[0]); !why.empty()) return text + why;
  text += ", with args beginning with: ";
  for (const std::string_view word : words.subspan(1)) {
    if (text.size() > kShownBytes) break;
    absl::StrAppend(&text, "'", std::string(word.substr(0, kShownBytes)), "' ");
  }
  return text;
}

// A refused command makes the transaction that it was meant for fail.
void RefuseCommand(Session& session, std::string_view why) {
  session.state().multi.has_failed |= session.state().multi.is_open;
  session.NoteRejection();
  session.Error(why);
}

bool RunsDuringMulti(const CommandInfo& info) {
  return info.run == RunMulti || info.run == RunExec || info.run == RunWatch ||
         info.run == RunQuit || info.run == RunReset || info.run == RunEval ||
         (info.run == RunDiscard && info.translate == nullptr);
}

// A transaction has one namespace. Some libraries select it again after each script that they queue.
bool MayQueue(const Session& session, const CommandInfo& info, Words words) {
  if (info.run != RunSelect) return info.may_be_queued();
  const std::optional<std::int64_t> number = ParseInteger(words[1]);
  return number && session.databases().NamespaceOf(*number) == session.connection().scope().group;
}

std::optional<Error> WhyNotPermitted(const Session& session, const CommandInfo& info, Words words) {
  const NodeContext& node = session.node();
  if (node.users == nullptr) return std::nullopt;
  const User* const user = session.state().user.get();
  // Its replies reveal no more than INFO.
  if (info.run == RunConfig && Is(words[1], "GET"))
    return WhyForbidden(node, user, Access::kOpen, kWholeCluster);
  const GrantSubject subject = info.grant_subject();
  if (subject != GrantSubject::kSelectedNamespace)
    return WhyForbidden(node, user, info.access,
                        subject == GrantSubject::kCluster ? kWholeCluster : words[1]);
  // A script's writes are checked as it makes them.
  return WhyForbidden(node, user, info.run == RunEval ? Access::kRead : info.access,
                      NameOfSpace(node, session.connection().scope().group));
}

bool UsesSelectedNamespace(const CommandInfo& info) {
  return info.access >= Access::kRead && info.grant_subject() == GrantSubject::kSelectedNamespace;
}

// Some libraries look for the master again after this error, and the others after a lost connection.
void SendToSentinel(Session& session) {
  RefuseCommand(session, NotServedText(session.node(), session.port().group));
  session.End();
}

// true: it has replied with an error. This precedes the check of grants, which needs the namespace's name.
bool RefusesForDrop(Session& session, const CommandInfo& info) {
  if (session.port().is_of_namespace() && session.node().view.IsDropped(session.port().group)) {
    SendToSentinel(session);
    return true;
  }
  ClientState& state = session.state();
  if (!session.awaits_namespace() || !UsesSelectedNamespace(info)) return false;
  if (info.run == RunBackupRead) return false;  // its view outlasts the namespace
  state.multi.has_lost_watches |= info.run == RunWatch;
  RefuseCommand(session, NoNamespaceError(state.selected.name).message());
  return true;
}

// Whether the command needs the namespace of its port, which this node does not serve.
bool IsUnserved(const Session& session, const CommandInfo& info) {
  return session.port().is_of_namespace() &&
         (info.access >= Access::kRead || info.run == RunExec) &&
         !session.node().view.RouteOf(session.port().group).serves;
}

// Where the client should send its writes instead; nullptr: this node takes them. Watches belong to the connection.
const Endpoint* RedirectOf(const Session& session) {
  if (!session.state().wants_redirects || session.connection().is_watching()) return nullptr;
  const std::optional<GroupStatus> raft =
      session.node().view.StatusOf(session.connection().scope().group);
  if (!raft || raft->leads || raft->mode != Mode::kStrong) return nullptr;
  const auto& addresses = session.node().settings.client_addresses;
  const auto leader = addresses.find(raft->leader);
  return leader == addresses.end() ? nullptr : &leader->second;
}

void RunAsTransaction(Session& session, const CommandInfo& info, Words words) {
  TxnDraft draft = TxnDraft::For(session.node().view);
  std::size_t bytes = 0;
  for (const std::string_view word : words.subspan(1)) bytes += word.size();
  draft.txn.Reserve(bytes);
  OpsFormatter format = info.translate(words, draft);
  if (draft.operations() == 0) return format({}, {}, session.reply());
  if (NeedsProcedure(draft)) return RunStep(session, PlanComputation(info, words), words);
  // The service refuses an oversized one, and `Ask` names the limit. Small requests skip the check.
  const SizeLimits sizes = session.node().settings.engine.kv.txn_sizes();
  const bool is_small =
      draft.operations() <= sizes.max_batch_operations &&
      bytes <= std::min({sizes.max_key_bytes, sizes.max_value_bytes, sizes.max_batch_bytes});
  if (!is_small && Summarize(*draft.txn).Exceeds(sizes)) {
    return session.Ask(
        service::Execute{std::move(draft.txn)},
        [format = std::move(format)](const service::Result& result, ValueWriter& out) {
          format(std::get<TxnResult>(result.body).results, result, out);
        });
  }
  session.Execute(std::move(draft.txn), std::move(format));
}

}  // namespace

bool WaitsForEarlier(const Session& session, const CommandInfo& info) {
  if (info.run == RunReset) return true;  // it also ends what those commands open
  if (info.run == nullptr || session.state().multi.is_open) return false;
  if (info.access >= Access::kRead)
    return !info.keys.exist() && info.run != RunKvRange && info.run != RunDbsize;
  // These look up a namespace, which an earlier command may be creating or filling.
  return info.run == RunAuth || info.run == RunHello || info.run == RunSelect ||
         info.run == RunSpaceUse || info.run == RunInfo;
}

void RunCommand(Session& session, const CommandInfo* info, Words words) {
  if (info == nullptr) {
    // A web page can post a form to any port, and its content would be taken for commands.
    if (Is(words[0], "POST") || Is(words[0], "HOST:")) session.End();
    return RefuseCommand(session, UnknownText(session, words));
  }
  session.NoteCommand(info->name);
  if (!HasArity(*info, words.size()))
    return RefuseCommand(
        session, absl::StrCat("ERR wrong number of arguments for '", info->name, "' command"));
  if (RefusesForDrop(session, *info)) return;
  if (const auto why = WhyNotPermitted(session, *info, words))
    return RefuseCommand(session, why->message());
  if (session.state().has_failed_login && UsesSelectedNamespace(*info)) {
    // A client that has ignored the failure logs in again only on a new connection.
    RefuseCommand(session,
                  "NOAUTH not applied: the login as user@namespace has failed, so this connection "
                  "has no namespace; connect and log in again");
    return session.End();
  }
  if (IsUnserved(session, *info)) return SendToSentinel(session);
  if (!info->keys.exist() && words.size() > kMaxKeylessWords)
    return RefuseCommand(session, absl::StrCat("TOOBIG '", info->name, "' takes at most ",
                                               kMaxKeylessWords, " arguments"));
  if (session.state().multi.is_open && !RunsDuringMulti(*info)) {
    if (MayQueue(session, *info, words)) return QueueCommand(session, *info, words);
    return RefuseCommand(
        session, absl::StrCat("UNSUPPORTED '", info->name, "' is not allowed in a transaction"));
  }
  const Endpoint* const leader = info->access == Access::kWrite && !session.state().multi.is_open
                                     ? RedirectOf(session)
                                     : nullptr;
  if (leader != nullptr) return session.Error("MOVED 0 " + Render(*leader));  // there are no slots
  if (info->run != nullptr) return info->run(session, words);
  if (info->compute != nullptr) return RunStep(session, PlanComputation(*info, words), words);
  RunAsTransaction(session, *info, words);
}

void RefuseOversized(Session& session, Words words, SizeLimit limit) {
  // The transaction that follows would run without the protection that its client expects.
  if (!words.empty() && Is(words[0], "WATCH")) session.state().multi.has_failed = true;
  RefuseCommand(session, "TOOBIG not applied: " +
                             ExceededText(limit, session.node().settings.engine.kv.txn_sizes()));
}

}  // namespace quorate
