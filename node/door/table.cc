#include "node/door/table.h"

#include <algorithm>
#include <cctype>

#include "absl/strings/str_cat.h"
#include "node/door/answers.h"
#include "node/door/data_commands.h"
#include "node/door/own_commands.h"
#include "node/door/transaction.h"

namespace quorate {
namespace {

using enum Access;

constexpr KeyPlaces kOneKey{1, 1, 1};
constexpr KeyPlaces kAllKeys{1, -1, 1};
constexpr KeyPlaces kEverySecond{1, -1, 2};
constexpr KeyPlaces kNoKeys;

// By name.
constexpr CommandInfo kCommands[] = {
    {"append", 3, kWrite, kOneKey, "key value", "Writes behind the value; returns its length.",
     nullptr, EvaluateAppend},
    {"auth", -2, kStranger, kNoKeys, "[user] password", "Says who the client is.", RunAuth},
    {"client", -2, kOpen, kNoKeys,
     "ID | GETNAME | SETNAME name | SETINFO what text | REDIRECT ON|OFF | INFO | LIST [ID n…] | "
     "KILL what which…",
     "Connections, this one and others.", RunClient},
    {"cluster.add", 3, kAdmin, kNoKeys, "node host:port",
     "Asks a new node in, which has begun by `quorate-node join`; or says where a member is now.",
     RunClusterAdd},
    {"cluster.cut", -1, kAdmin, kNoKeys, "[node…]",
     "Cuts this node off from these members; without one, from nobody any more.", RunClusterCut},
    {"cluster.members", 1, kRead, kNoKeys, "",
     "Who is a member, comes or goes, and which namespaces are not that far yet.",
     RunClusterMembers},
    {"cluster.remove", -2, kAdmin, kNoKeys, "node [LOST]",
     "Puts a member out, once the others have what only it holds; LOST: its disk is gone.",
     RunClusterRemove},
    {"cluster.replace", -4, kAdmin, kNoKeys, "node new-node host:port [LOST]",
     "Both at once: a new node takes a member's place.", RunClusterReplace},
    {"cluster.status", 1, kRead, kNoKeys, "",
     "Members, and who leads which namespace, as this node sees it.", RunClusterStatus},
    {"cluster.transfer", -2, kAdmin, kNoKeys, "namespace [node]",
     "Hands the lead of a namespace to that node; without one, to whoever is best, or to this "
     "node.",
     RunClusterTransfer},
    {"command", -1, kOpen, kNoKeys, "[COUNT | LIST | INFO name… | DOCS name… | GETKEYS command…]",
     "What commands there are.", RunCommandCommand},
    {"config", -2, kAdmin, kNoKeys, "GET name… | SET name value…",
     "Settings that programs ask a server of this kind for; SET takes what is so anyway.",
     RunConfig},
    {"dbsize", 1, kRead, kNoKeys, "", "Number of keys in the namespace, as this node has it.",
     RunDbsize},
    {"decr", 2, kWrite, kOneKey, "key", "Subtracts one; returns what is left.", AskIncrement,
     EvaluateIncrement},
    {"decrby", 3, kWrite, kOneKey, "key number", "Subtracts; returns what is left.", AskIncrement,
     EvaluateIncrement},
    {"del", -2, kWrite, kAllKeys, "key…", "Deletes; returns how many were there.", AskDelete,
     EvaluateDelete},
    {"discard", 1, kOpen, kNoKeys, "", "Forgets the transaction that was begun.", RunDiscard},
    {"echo", 2, kOpen, kNoKeys, "text", "Returns the text.", RunEcho, EvaluateEcho},
    {"exec", 1, kOpen, kNoKeys, "", "Carries out the transaction: all of it, or nothing.", RunExec},
    {"exists", -2, kRead, kAllKeys, "key…", "How many of them are there.", nullptr, EvaluateExists},
    {"expire", -3, kWrite, kOneKey, "key seconds [NX | XX | GT | LT]",
     "The key goes after that time.", nullptr, EvaluateExpire},
    {"expireat", -3, kWrite, kOneKey, "key seconds-since-1970 [NX | XX | GT | LT]",
     "The key goes at that date.", nullptr, EvaluateExpire},
    {"expiretime", 2, kRead, kOneKey, "key",
     "When the key goes, in seconds since 1970; -1 never, -2 no such key.", nullptr, EvaluateTtl},
    {"get", 2, kRead, kOneKey, "key", "The key's value.", AskGet, EvaluateGet},
    {"getdel", 2, kWrite, kOneKey, "key", "The key's value, for the last time.", nullptr,
     EvaluateGetDel},
    {"getex", -2, kWrite, kOneKey, "key [EX s | PX ms | EXAT s | PXAT ms | PERSIST]",
     "The value, and a new time for the key to go.", nullptr, EvaluateGetEx},
    {"getset", 3, kWrite, kOneKey, "key value", "Writes; returns what was there.", nullptr,
     EvaluateGetSet},
    {"hello", -1, kStranger, kNoKeys, "[2 | 3 [SETNAME name]]",
     "Chooses the version of the protocol.", RunHello},
    {"incr", 2, kWrite, kOneKey, "key", "Adds one; returns the sum.", AskIncrement,
     EvaluateIncrement},
    {"incrby", 3, kWrite, kOneKey, "key number", "Adds; returns the sum.", AskIncrement,
     EvaluateIncrement},
    {"info", -1, kOpen, kNoKeys, "[section…]", "What programs ask a server of this kind for.",
     RunInfo},
    {"kv.get", -2, kRead, kOneKey,
     "key [CONSISTENCY linearizable | stale | local | quorum] [MAXLAG ms] [ATLEAST token] [META]",
     "The value, as fresh as is asked for; with META also version, expiry and token.", RunKvGet},
    {"kv.put", -3, kWrite, kOneKey,
     "key value [IFREV version | 0] [W n | quorum | all] [REQID client:number]",
     "Writes, on as many replicas, and once however often it is sent; returns the version.",
     RunKvPut},
    {"kv.range", -3, kRead, kNoKeys, "from to [LIMIT n] [KEYSONLY | COUNTONLY]",
     "Rows with from <= key < to (\"\" = to the end), or their number, and the key to go on from.",
     RunKvRange},
    {"mget", -2, kRead, kAllKeys, "key…", "The values of all keys at one moment.", nullptr,
     EvaluateMget},
    {"mset", -3, kWrite, kEverySecond, "key value…", "Writes all of them at once.", AskMset,
     EvaluateMset},
    {"msetnx", -3, kWrite, kEverySecond, "key value…",
     "Writes all of them if none is there; returns whether.", AskMset, EvaluateMsetNx},
    {"multi", 1, kOpen, kNoKeys, "", "Begins a transaction: commands wait for EXEC.", RunMulti},
    {"ns.conflicts", -2, kRead, kNoKeys, "name [from]",
     "Values that lost against others which did not know of them, as this node saw it.",
     RunSpaceConflicts},
    {"ns.create", 3, kAdmin, kNoKeys, "name strong|eventual",
     "Makes a namespace; returns its number.", RunSpaceCreate},
    {"ns.drop", 2, kAdmin, kNoKeys, "name", "Drops a namespace with all that is in it.",
     RunSpaceDrop},
    {"ns.info", 2, kRead, kNoKeys, "name", "How a namespace stands: mode, switch, lag.",
     RunSpaceInfo},
    {"ns.list", 1, kRead, kNoKeys, "", "The namespaces, with their numbers and modes.",
     RunSpaceList},
    {"ns.mode", -3, kAdmin, kNoKeys, "name strong|eventual [CHECK] [EPOCH n]",
     "Switches a namespace's mode while it is in use; CHECK only says what is in the way.",
     RunSpaceMode},
    {"ns.quota", -2, kAdmin, kNoKeys, "name [rows bytes]",
     "What the namespace holds and may hold; 0 = any number.", RunSpaceQuota},
    {"ns.use", -2, kOpen, kNoKeys, "name [strong | eventual]",
     "The connection goes on in that namespace; with a mode it is refused as soon as the namespace "
     "has another one.",
     RunSpaceUse},
    {"persist", 2, kWrite, kOneKey, "key", "The key stays.", nullptr, EvaluatePersist},
    {"pexpire", -3, kWrite, kOneKey, "key ms [NX | XX | GT | LT]", "The key goes after that time.",
     nullptr, EvaluateExpire},
    {"pexpireat", -3, kWrite, kOneKey, "key ms-since-1970 [NX | XX | GT | LT]",
     "The key goes at that date.", nullptr, EvaluateExpire},
    {"pexpiretime", 2, kRead, kOneKey, "key",
     "When the key goes, in milliseconds since 1970; -1 never, -2 no such key.", nullptr,
     EvaluateTtl},
    {"ping", -1, kOpen, kNoKeys, "[text]", "PONG, or the text.", RunPing, EvaluateEcho},
    {"psetex", 4, kWrite, kOneKey, "key ms value", "Writes a key that goes after that time.",
     AskSetEx, EvaluateSetEx},
    {"pttl", 2, kRead, kOneKey, "key", "Milliseconds until the key goes; -1 never, -2 no such key.",
     nullptr, EvaluateTtl},
    {"quit", -1, kStranger, kNoKeys, "", "Ends the connection.", RunQuit},
    {"readonly", 1, kOpen, kNoKeys, "",
     "Reads are answered from what this node has applied, however old.", RunReadOnly},
    {"readwrite", 1, kOpen, kNoKeys, "", "Reads are linearizable again.", RunReadOnly},
    {"reset", 1, kStranger, kNoKeys, "", "The connection is as it was at its beginning.", RunReset},
    {"scan", -2, kRead, kNoKeys, "cursor [MATCH pattern] [COUNT n] [TYPE string]",
     "Some keys, and the cursor to go on with; 0 begins and ends.", RunScan},
    {"select", 2, kOpen, kNoKeys, "number",
     "The connection goes on in the namespace of that number.", RunSelect},
    {"set", -3, kWrite, kOneKey,
     "key value [NX | XX | IFEQ value] [GET] [EX s | PX ms | EXAT s | PXAT ms | KEEPTTL]",
     "Writes.", AskSet, EvaluateSet},
    {"setex", 4, kWrite, kOneKey, "key seconds value", "Writes a key that goes after that time.",
     AskSetEx, EvaluateSetEx},
    {"setnx", 3, kWrite, kOneKey, "key value", "Writes if the key is not there; returns whether.",
     AskSetNx, EvaluateSetNx},
    {"strlen", 2, kRead, kOneKey, "key", "Length of the value.", nullptr, EvaluateStrlen},
    {"time", 1, kOpen, kNoKeys, "", "This node's clock: seconds and microseconds.", RunTime},
    {"ttl", 2, kRead, kOneKey, "key", "Seconds until the key goes; -1 never, -2 no such key.",
     nullptr, EvaluateTtl},
    {"type", 2, kRead, kOneKey, "key", "string, or none.", nullptr, EvaluateType},
    {"unlink", -2, kWrite, kAllKeys, "key…", "As DEL.", AskDelete, EvaluateDelete},
    {"unwatch", 1, kOpen, kNoKeys, "", "Forgets what was watched.", RunDiscard, EvaluateOk},
    {"wait", 3, kOpen, kNoKeys, "members ms",
     "Until so many other members hold what this client has written, or so long (0: for ever); "
     "returns how many do. Of a strong namespace only its leader knows of more than a majority: "
     "other nodes answer at once.",
     RunWait},
    {"watch", -2, kRead, kAllKeys, "key…", "EXEC does nothing if one of them has changed by then.",
     RunWatch},
};
static_assert(std::is_sorted(std::begin(kCommands), std::end(kCommands),
                             [](const CommandInfo& a, const CommandInfo& b) {
                               return std::string_view(a.name) < b.name;
                             }));

char Small(char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c; }

// Between the name in the table, in small letters, and a word.
int Compare(std::string_view name, std::string_view word) {
  const std::size_t common = std::min(name.size(), word.size());
  for (std::size_t i = 0; i < common; ++i) {
    const int differ =
        static_cast<unsigned char>(name[i]) - static_cast<unsigned char>(Small(word[i]));
    if (differ != 0) return differ;
  }
  return name.size() < word.size() ? -1 : name.size() > word.size() ? 1 : 0;
}

constexpr std::size_t kMostQueued = 1024;  // commands between MULTI and EXEC
constexpr std::size_t kMostQueuedWords = 8192;
constexpr std::size_t kShownBytes = 128;  // of what a client sent, in an error

std::string UnknownText(Words words) {
  std::string text =
      absl::StrCat("ERR unknown command '", std::string(words[0].substr(0, kShownBytes)),
                   "', with args beginning with: ");
  for (const std::string_view word : words.subspan(1)) {
    if (text.size() > kShownBytes) break;
    absl::StrAppend(&text, "'", std::string(word.substr(0, kShownBytes)), "' ");
  }
  return text;
}

// A command that is not what it should be spoils the transaction that it stands in.
void Refuse(const Call& call, std::string_view why) {
  if (call.client().transaction.begun) call.client().transaction.spoilt = true;
  call.Error(why);
}

// What acts on the transaction itself, and on the connection as a whole.
bool StandsOutside(const CommandInfo& info) {
  constexpr std::string_view kOutside[] = {"multi", "exec", "discard", "watch", "quit", "reset"};
  return std::find(std::begin(kOutside), std::end(kOutside), info.name) != std::end(kOutside);
}

}  // namespace

const char* NameOf(Access access) {
  switch (access) {
    case kStranger:
    case kOpen:
      return "fast";
    case kRead:
      return "readonly";
    case kWrite:
      return "write";
    case kAdmin:
      return "admin";
  }
  UNREACHABLE("an access is in the list");
}

bool Is(std::string_view word, std::string_view upper) {
  return word.size() == upper.size() &&
         std::equal(word.begin(), word.end(), upper.begin(),
                    [](char a, char b) { return Small(a) == Small(b); });
}

std::span<const CommandInfo> Commands() { return kCommands; }

std::string CommandReference() {
  std::string page =
      "# Commands\n\nWhat clients can say, as `quorate-node commands` prints it. "
      "`docs/use/data-model.md` tells what it means.\n\n"
      "| command | what it does | needs | in MULTI |\n|---|---|---|---|\n";
  for (const CommandInfo& info : kCommands) {
    std::string name = info.name;
    for (char& c : name) c = c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c;
    std::string syntax;  // a bar would end the cell
    for (const char* at = info.syntax; *at != 0; ++at)
      syntax += *at == '|' ? "\\|" : std::string(1, *at);
    const char* const needs[] = {"nothing", "a user", "read", "write", "admin"};
    absl::StrAppend(&page, "| `", name, syntax.empty() ? "" : " ", syntax, "` | ", info.about,
                    " | ", needs[static_cast<std::size_t>(info.access)], " | ",
                    info.evaluate != nullptr ? "yes" : "", " |\n");
  }
  return page;
}

const CommandInfo* FindCommand(std::string_view name) {
  const auto* const at = std::lower_bound(
      std::begin(kCommands), std::end(kCommands), name,
      [](const CommandInfo& info, std::string_view word) { return Compare(info.name, word) < 0; });
  return at != std::end(kCommands) && Compare(at->name, name) == 0 ? at : nullptr;
}

bool HasArity(const CommandInfo& info, std::size_t words) {
  return info.arity >= 0 ? words == static_cast<std::size_t>(info.arity)
                         : words >= static_cast<std::size_t>(-info.arity);
}

std::vector<std::string_view> KeysOf(const CommandInfo& info, Words words) {
  std::vector<std::string_view> keys;
  if (info.keys.first == 0) return keys;
  const std::size_t last =
      info.keys.last < 0 ? words.size() - 1 : static_cast<std::size_t>(info.keys.last);
  for (std::size_t i = static_cast<std::size_t>(info.keys.first); i <= last;
       i += static_cast<std::size_t>(info.keys.step)) {
    keys.push_back(words[i]);
  }
  return keys;
}

Footprint FootprintOf(Words words) {
  const CommandInfo* const info = FindCommand(words[0]);
  if (info == nullptr || !HasArity(*info, words.size())) return {};
  if (info->access <= kOpen) return FootprintOfQueued(words);
  // One at a time: each may take the loop milliseconds; each counts what those before it have watched.
  if (info->run == RunScan || info->run == RunWatch) return {Footprint::Kind::kWrites};
  Footprint footprint;
  footprint.kind = info->access == kRead ? Footprint::Kind::kReads : Footprint::Kind::kWrites;
  const bool has_one = info->keys.first == 1 && (info->keys.last == 1 || words.size() == 2);
  if (has_one) footprint.place = PlaceOfKey(words[1]);
  return footprint;
}

Footprint FootprintOfQueued(Words words) {
  constexpr std::string_view kBarriers[] = {"EXEC",      "DISCARD", "UNWATCH", "AUTH",
                                            "HELLO",     "SELECT",  "NS.USE",  "READONLY",
                                            "READWRITE", "RESET",   "WAIT"};
  const bool waits = std::any_of(std::begin(kBarriers), std::end(kBarriers),
                                 [&](std::string_view name) { return Is(words[0], name); });
  return {waits ? Footprint::Kind::kWrites : Footprint::Kind::kNone};
}

namespace {

// Which namespace a command is about: the one that it names, the connection's, or "*" for the cluster.
std::string SpaceOf(const Services& services, const Client& client, const CommandInfo& info,
                    Words words) {
  const std::string_view name = info.name;
  if (name.starts_with("ns.") && words.size() > 1) return std::string(words[1]);
  if (name.starts_with("ns.") || name.starts_with("cluster.") || name == "config") return "*";
  return NameOfSpace(services, client.manners.space);
}

}  // namespace

const char* WhyForbidden(const Services& services, const Client& client, const CommandInfo& info,
                         Words words) {
  if (services.users() == nullptr || info.access == kStranger) return nullptr;
  const User* const user = client.user.get();
  if (user == nullptr) return "NOAUTH Authentication required.";
  if (info.run == RunConfig && Is(words[1], "GET"))
    return nullptr;  // the same at every node there is
  const std::string space = SpaceOf(services, client, info, words);
  const Grant grant = user->In(space);
  const bool may = info.access == kOpen ||
                   (info.access == kRead && (space == "*" || grant >= Grant::kRead)) ||
                   (info.access == kWrite && grant >= Grant::kWrite) ||
                   (info.access == kAdmin && grant >= Grant::kAdmin);
  return may ? nullptr : "NOPERM this user may not do that in this namespace";
}

const Endpoint* RedirectOf(const Services& services, const Client& client) {
  if (!client.manners.wants_redirects || !client.transaction.watched.empty()) return nullptr;
  const Raft* const raft = services.host().replica().group(client.manners.space);
  if (raft == nullptr || raft->leads() || raft->mode().mode != Mode::kStrong) return nullptr;
  const auto& addresses = services.settings().client_addresses;
  const auto leader = addresses.find(raft->leader());
  return leader == addresses.end() ? nullptr : &leader->second;
}

void RunCommand(Services& services, const Call& call, Words words) {
  const CommandInfo* const info = FindCommand(words[0]);
  if (info == nullptr) {
    // A web page can send a form anywhere, and what stands in it would be commands.
    if (Is(words[0], "POST") || Is(words[0], "HOST:")) call.client().End();
    return Refuse(call, UnknownText(words));
  }
  call.client().NoteCommand(info->name);
  if (!HasArity(*info, words.size())) {
    return Refuse(call,
                  absl::StrCat("ERR wrong number of arguments for '", info->name, "' command"));
  }
  if (const char* const why = WhyForbidden(services, call.client(), *info, words))
    return Refuse(call, why);
  OpenTransaction& transaction = call.client().transaction;
  if (transaction.begun && !StandsOutside(*info)) {
    if (info->evaluate == nullptr)
      return Refuse(call, absl::StrCat("ERR '", info->name, "' cannot stand in a transaction"));
    for (const std::string_view word : words) transaction.bytes += word.size();
    transaction.words += words.size();
    if (transaction.commands.size() == kMostQueued || transaction.words > kMostQueuedWords ||
        transaction.bytes > services.settings().engine.kv.max_batch_bytes) {
      return Refuse(call,
                    absl::StrCat("TOOBIG a transaction has at most ", kMostQueued, " commands of ",
                                 kMostQueuedWords, " words together; ", LimitsText(services)));
    }
    transaction.commands.emplace_back(words.begin(), words.end());
    return call.Simple("QUEUED");
  }
  const Endpoint* const leader =
      info->access == kWrite ? RedirectOf(services, call.client()) : nullptr;
  if (leader != nullptr) return call.Error("MOVED 0 " + Render(*leader));  // there are no slots
  if (info->run != nullptr && info->run(services, call, words)) return;
  RunAlone(services, call, words);
}

}  // namespace quorate
