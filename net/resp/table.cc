#include "net/resp/table.h"

#include <algorithm>
#include <cctype>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "net/api/text_commands.h"
#include "net/resp/collection_commands.h"
#include "net/resp/data_commands.h"
#include "net/resp/own_commands.h"
#include "net/resp/sentinel.h"
#include "net/resp/set_commands.h"
#include "net/resp/string_commands.h"

namespace quorate {
namespace {

template <auto Handler>
void RunShared(Session& call, Words words) {
  Handler(call, words.subspan(1));
}

using enum Access;

constexpr KeyPlaces kOneKey{1, 1, 1};
constexpr KeyPlaces kTwoKeys{1, 2, 1};
constexpr KeyPlaces kAllKeys{1, -1, 1};
constexpr KeyPlaces kEverySecond{1, -1, 2};
constexpr KeyPlaces kCountedKeys{.count_at = 1};
constexpr KeyPlaces kScriptKeys{.count_at = 2};
constexpr KeyPlaces kNoKeys;

// By name.
constexpr CommandInfo kCommands[] = {
    {"append", 3, kWrite, kOneKey, "key value",
     "Appends to the value of a key and returns the new length.", nullptr, TranslateAppend},
    {"auth", -2, kStranger, kNoKeys, "[user] password",
     "Authenticates the connection. A user name of the form user@namespace also selects that "
     "namespace and makes it database 0, and user@namespace~strong pins the connection to strong "
     "mode. A login as another "
     "user ends all that the previous one had opened.",
     RunAuth},
    {"backup.age", 2, kAdmin, kNoKeys, "page",
     "Takes a page of leases with their ages in place of their TTLs, and ages them by that much. "
     "Used by `quorate import`.",
     RunBackupAge},
    {"backup.history", 4, kAdmin, kNoKeys, "revision revisions bytes",
     "Turns the history on with this retention, and restarts it far above `revision`. Used by "
     "`quorate restore`.",
     RunBackupHistory},
    {"backup.import", 2, kAdmin, kNoKeys, "page",
     "As BACKUP.LOAD for a namespace with a history; watches see no events.", RunBackupImport},
    {"backup.load", 2, kAdmin, kNoKeys, "page",
     "Writes the keys of a page from BACKUP.READ to the namespace. Used by `quorate restore`.",
     nullptr, TranslateBackupLoad},
    {"backup.open", -1, kAdmin, kNoKeys, "[LOCAL]",
     "Opens a point-in-time view of the namespace for BACKUP.READ, and returns its size and "
     "settings. LOCAL needs no quorum, and only works in an eventual namespace. Used by `quorate "
     "backup`.",
     RunBackupOpen},
    {"backup.read", 1, kAdmin, kNoKeys, "",
     "Returns the next page of the connection's view, or null at its end.", RunBackupRead},
    {"bitcount", -2, kRead, kOneKey, "key [start end [BYTE | BIT]]",
     "Counts the set bits of a value.", nullptr, TranslateBitCount},
    {"client", -2, kOpen, kNoKeys,
     "ID | GETNAME | SETNAME name | SETINFO attribute value | REDIRECT ON|OFF | INFO | LIST [ID "
     "n…] | KILL filter value…",
     "Inspects and manages client connections. With REDIRECT ON, a follower replies to writes in a "
     "strong namespace with MOVED and the leader's address.",
     RunClient},
    {"cluster.add", 3, kAdmin, kNoKeys, "node host:port",
     "Adds a member that was initialized with `quorate-node join`, or changes the peer address of "
     "an existing member.",
     RunClusterAdd},
    {"cluster.cut", -1, kAdmin, kNoKeys, "[node…]",
     "Partitions this node from the given members; without arguments, ends the partition. Requires "
     "the allow_faults setting.",
     RunClusterCut},
    {"cluster.health", 1, kRead, kNoKeys, "",
     "Returns this node's readiness, alarms and peer connections, and for each namespace whether "
     "it has a quorum and this replica has caught up. `quorate health` sends it to every member.",
     RunShared<text::DescribeHealth>},
    {"cluster.losses", 2, kAdmin, kNoKeys, "node",
     "Lists the late writes that removing the member with LOST would give up, and how to save "
     "them.",
     RunClusterLosses},
    {"cluster.members", 1, kRead, kNoKeys, "",
     "Lists the members, including those joining or leaving, and the namespaces that have not "
     "completed a membership change.",
     RunShared<text::ListMembers>},
    {"cluster.remove", -2, kAdmin, kNoKeys, "node [LOST]",
     "Removes a member after the others have received the writes that only it holds. With LOST, "
     "its disk is permanently lost, and so are those writes.",
     RunClusterRemove},
    {"cluster.replace", -4, kAdmin, kNoKeys, "node new-node host:port [LOST]",
     "Replaces a member with a new node: CLUSTER.ADD and CLUSTER.REMOVE in one step.",
     RunClusterReplace},
    {"cluster.resetclock", -1, kAdmin, kNoKeys, "[FORCE]",
     "Recovers from a wrong cluster time: declares the members' wall clocks correct. Keys keep "
     "their remaining TTL. Returns the correction in milliseconds. "
     "FORCE also moves cluster time past this node's future timestamps, so keys and locks of all "
     "namespaces expire early.",
     RunClusterResetClock},
    {"cluster.scrub", 2, kAdmin, kNoKeys, "START | STATUS",
     "START begins to verify the checksums of all of this node's files, at full speed. Both forms "
     "return whether that is still running, and the bytes and errors of the log and the state "
     "store. `quorate scrub` waits for the result.",
     RunShared<text::Scrub>},
    {"cluster.status", 1, kRead, kNoKeys, "",
     "Returns the members and the leader, term, commit index, applied index, replica state and "
     "availability of each namespace, as seen by this node.",
     RunShared<text::DescribeCluster>},
    {"cluster.transfer", -2, kAdmin, kNoKeys, "namespace [node]",
     "Starts a leadership transfer to the given node. Without a node, a follower requests "
     "leadership for itself and a leader chooses its successor. Rebalancing does not undo it.",
     RunClusterTransfer},
    {"command", -1, kOpen, kNoKeys, "[COUNT | LIST | INFO name… | DOCS name… | GETKEYS command…]",
     "Describes the supported commands.", RunCommandCommand},
    {"config", -2, kAdmin, kNoKeys, "GET name… | SET name value…",
     "Reports a few fixed Redis settings for client compatibility. SET accepts only their current "
     "values.",
     RunConfig},
    {"copy", -3, kWrite, kTwoKeys, "source destination [REPLACE]",
     "Copies a key with its expiry time.", nullptr, nullptr, ComputeCopy},
    {"dbsize", 1, kRead, kNoKeys, "", "Returns the number of keys in the namespace.", RunDbsize,
     nullptr, ComputeDbsize},
    {"decr", 2, kWrite, kOneKey, "key",
     "Decrements the integer value of a key by one and returns the result.", nullptr,
     TranslateIncrement},
    {"decrby", 3, kWrite, kOneKey, "key number",
     "Decrements the integer value of a key by the given number and returns the result.", nullptr,
     TranslateIncrement},
    {"del", -2, kWrite, kAllKeys, "key…", "Deletes keys and returns how many of them existed.",
     nullptr, TranslateDelete},
    {"discard", 1, kOpen, kNoKeys, "", "Discards the transaction started with MULTI.", RunDiscard},
    {"echo", 2, kOpen, kNoKeys, "text", "Returns the text.", nullptr, TranslateEcho},
    {"eval", -3, kWrite, kScriptKeys, "script numkeys [key…] [argument…]",
     "Runs a Lua script atomically.", RunEval},
    {"eval_ro", -3, kRead, kScriptKeys, "script numkeys [key…] [argument…]",
     "As EVAL, but the script cannot write.", RunEval},
    {"evalsha", -3, kWrite, kScriptKeys, "sha1 numkeys [key…] [argument…]",
     "As EVAL, for a cached script.", RunEval},
    {"evalsha_ro", -3, kRead, kScriptKeys, "sha1 numkeys [key…] [argument…]",
     "As EVAL_RO, for a cached script.", RunEval},
    {"exec", 1, kOpen, kNoKeys, "", "Executes the queued commands of the transaction atomically.",
     RunExec},
    {"exists", -2, kRead, kAllKeys, "key…", "Returns how many of the given keys exist.", nullptr,
     TranslateExists},
    {"expire", -3, kWrite, kOneKey, "key seconds [NX | XX | GT | LT]",
     "Sets the time to live (TTL) of a key in seconds.", nullptr, TranslateExpire},
    {"expireat", -3, kWrite, kOneKey, "key unix-time-seconds [NX | XX | GT | LT]",
     "Sets the expiry time of a key as a Unix time in seconds.", nullptr, TranslateExpire},
    {"expiretime", 2, kRead, kOneKey, "key",
     "Returns the expiry time of a key as a Unix time in seconds; -1 if it has none, -2 if the key "
     "does not exist.",
     nullptr, TranslateTtl},
    {"flushall", -1, kWrite, kNoKeys, "[SYNC | ASYNC]",
     "Deletes the keys of every namespace. After a login as user@namespace, or on a namespace's "
     "port, it is the same as FLUSHDB.",
     RunFlushAll},
    {"flushdb", -1, kWrite, kNoKeys, "[SYNC | ASYNC]", "Deletes all keys of the namespace.",
     RunFlushDb, TranslateFlushDb},
    {"get", 2, kRead, kOneKey, "key",
     "Returns the value of a key, or null if the key does not exist.", nullptr, TranslateGet},
    {"getbit", 3, kRead, kOneKey, "key offset", "Returns one bit of a value.", nullptr,
     TranslateGetBit},
    {"getdel", 2, kWrite, kOneKey, "key", "Returns the value and deletes the key.", nullptr,
     TranslateGetDel},
    {"getex", -2, kWrite, kOneKey, "key [EX s | PX ms | EXAT s | PXAT ms | PERSIST]",
     "Returns the value of a key and optionally sets or removes its expiry time.", nullptr,
     TranslateGetEx},
    {"getrange", 4, kRead, kOneKey, "key start end", "Returns a part of a value.", nullptr,
     TranslateGetRange},
    {"getset", 3, kWrite, kOneKey, "key value",
     "Sets the value of a key and returns the previous value.", nullptr, TranslateGetSet},
    {"hdel", -3, kWrite, kOneKey, "key field…",
     "Removes fields from a hash and returns how many of them existed. The key is deleted with its "
     "last field.",
     nullptr, TranslateAddOrRemove},
    {"hello", -1, kStranger, kNoKeys, "[2 | 3 [AUTH user password] [SETNAME name]]",
     "Selects the protocol version (RESP2 or RESP3), and optionally authenticates and names the "
     "connection.",
     RunHello},
    {"hexists", 3, kRead, kOneKey, "key field", "Returns 1 if a hash has the field, otherwise 0.",
     nullptr, TranslateFieldExists},
    {"hget", 3, kRead, kOneKey, "key field", "Returns the value of a field of a hash, or null.",
     nullptr, TranslateFieldValue},
    {"hgetall", 2, kRead, kOneKey, "key", "Returns all fields of a hash with their values.",
     nullptr, TranslateAllFields},
    {"hincrby", 4, kWrite, kOneKey, "key field number",
     "Increments the integer value of a field by the given number and returns the result.", nullptr,
     nullptr, ComputeHashIncrement},
    {"hincrbyfloat", 4, kWrite, kOneKey, "key field number",
     "Adds a floating-point number to the value of a field and returns the result.", nullptr,
     nullptr, ComputeHashIncrementByFloat},
    {"hkeys", 2, kRead, kOneKey, "key", "Returns the names of all fields of a hash.", nullptr,
     TranslateAllFields},
    {"hlen", 2, kRead, kOneKey, "key", "Returns the number of fields of a hash.", nullptr,
     TranslateFieldCount},
    {"hmget", -3, kRead, kOneKey, "key field…", "Returns the values of several fields of a hash.",
     nullptr, TranslateNamedFields},
    {"hmset", -4, kWrite, kOneKey, "key field value…", "As HSET, but returns OK.", nullptr,
     TranslateHashSet},
    {"hrandfield", -2, kRead, kOneKey, "key [count [WITHVALUES]]",
     "Returns a random field of a hash, or up to `count` different ones. A negative count allows "
     "repetition.",
     nullptr, nullptr, ComputeRandomFields},
    {"hscan", -3, kRead, kOneKey, "key cursor [MATCH pattern] [COUNT n] [NOVALUES]",
     "Returns the cursor 0 and all matching fields of a hash, in one page.", nullptr,
     TranslateFieldScan},
    {"hset", -4, kWrite, kOneKey, "key field value…",
     "Sets fields of a hash and returns how many of them are new.", nullptr, TranslateHashSet},
    {"hsetnx", 4, kWrite, kOneKey, "key field value",
     "Sets a field only if it does not exist. Returns 1 if it was set, otherwise 0.", nullptr,
     nullptr, ComputeHashSetNx},
    {"hstrlen", 3, kRead, kOneKey, "key field", "Returns the length of a field's value in bytes.",
     nullptr, TranslateFieldValue},
    {"hvals", 2, kRead, kOneKey, "key", "Returns the values of all fields of a hash.", nullptr,
     TranslateAllFields},
    {"incr", 2, kWrite, kOneKey, "key",
     "Increments the integer value of a key by one and returns the result.", nullptr,
     TranslateIncrement},
    {"incrby", 3, kWrite, kOneKey, "key number",
     "Increments the integer value of a key by the given number and returns the result.", nullptr,
     TranslateIncrement},
    {"incrbyfloat", 3, kWrite, kOneKey, "key number",
     "Adds a floating-point number to the value of a key and returns the result.", nullptr, nullptr,
     ComputeIncrementByFloat},
    {"info", -1, kOpen, kNoKeys, "[section…]",
     "Returns this node's statistics in the format of Redis.", RunInfo},
    {"keys", 2, kRead, kNoKeys, "pattern", "Returns all keys that match the pattern.", RunKeys,
     nullptr, ComputeKeys},
    {"kv.del", -2, kWrite, kOneKey, "key [W n | quorum | all] [REQID client:number]",
     "Deletes a key, and returns 1 if it existed, otherwise 0. W and REQID are as in KV.PUT.",
     RunKvDel},
    {"kv.get", -2, kRead, kOneKey,
     "key [CONSISTENCY linearizable | stale | local | quorum] [MAXLAG ms] [ATLEAST token] [META]",
     "Returns the value of a key at the requested consistency. META adds its version, its expiry "
     "time and a token for ATLEAST.",
     RunKvGet},
    {"kv.put", -3, kWrite, kOneKey,
     "key value [IFREV version | 0] [W n | quorum | all] [REQID client:number] [EX | PX | EXAT | "
     "PXAT time]",
     "Sets the value of a key and returns its new version, or null if IFREV does not match. W is "
     "the number of replicas that must hold the write; REQID makes retries safe.",
     RunKvPut},
    {"kv.range", -3, kRead, kNoKeys, "from to [LIMIT n] [KEYSONLY | COUNTONLY]",
     "Returns the keys and values with from <= key < to, or their count, and the key to continue "
     "from. An empty `to` means no upper bound.",
     RunKvRange},
    {"kv.watch", -2, kRead, kNoKeys, "prefix [ROWS | RESUME token]",
     "Streams the changes of keys with the prefix, until an error or the next command. A message's "
     "`kind` is created, changes, progress, reset (forget all keys), rows, synced or ended. ROWS "
     "starts with a reset; RESUME continues after the message with that token, or resets.",
     RunKvWatch},
    {"mget", -2, kRead, kAllKeys, "key…",
     "Returns the values of several keys, read at one point in time.", nullptr, TranslateMget},
    {"mset", -3, kWrite, kEverySecond, "key value…", "Sets the values of several keys atomically.",
     nullptr, TranslateMset},
    {"msetnx", -3, kWrite, kEverySecond, "key value…",
     "Sets several keys only if none of them exists. Returns 1 if they were set, otherwise 0.",
     nullptr, TranslateSetNx},
    {"multi", 1, kOpen, kNoKeys, "",
     "Starts a transaction: subsequent commands are queued until EXEC.", RunMulti},
    {"ns.conflicts", -2, kRead, kNoKeys, "name [from]",
     "Lists the eventual writes that lost to a concurrent write, as recorded by all members, and "
     "the late list. The "
     "second argument is the cursor of the next page, or LATEST.",
     RunShared<text::ListConflicts>},
    {"ns.create", 3, kAdmin, kNoKeys, "name strong|eventual",
     "Creates a namespace and returns its ID.", RunShared<text::Create>},
    {"ns.drop", 2, kAdmin, kNoKeys, "name", "Deletes a namespace and all its keys.",
     RunShared<text::Drop>},
    {"ns.fallback", -3, kAdmin, kNoKeys, "name ALLOW [AFTER ms] | DENY | START [CHECK]",
     "ALLOW lets a node without a quorum accept plain puts and deletes in a strong namespace, "
     "after START on that node or after the delay. Only pinned connections are then linearizable. "
     "CHECK changes nothing.",
     RunShared<text::ChangeFallback>},
    {"ns.hashes", 3, kAdmin, kNoKeys, "name LWW | STRONG",
     "With LWW, eventual mode and fallback accept HSET, HMSET, HDEL, SADD, SREM and RENAME. Each "
     "then replaces the whole hash or "
     "set, and the last writer wins. With STRONG, the default, they refuse these commands.",
     RunShared<text::SetHashWrites>},
    {"ns.history", -2, kAdmin, kNoKeys, "name [ON [REVISIONS n] [BYTES n]]",
     "Returns the revision, size and retention of a namespace's history. ON turns it on for a "
     "strong namespace, which cannot be undone, or changes its retention; 0 means unlimited.",
     RunShared<text::ShowOrSetHistory>},
    {"ns.info", 2, kRead, kNoKeys, "name",
     "Returns the status of a namespace: mode, leader, progress of a mode switch and replication "
     "lag.",
     RunShared<text::Inspect>},
    {"ns.late", -2, kRead, kNoKeys, "name [from]",
     "As NS.CONFLICTS, but only the late list: the late writes that were not applied, and those "
     "that they displaced, with their values.",
     RunShared<text::ListLateWrites>},
    {"ns.late.clear", -3, kAdmin, kNoKeys, "name listed [CHECK]",
     "Empties the late list and returns the number of its records. Fails if the list has grown "
     "since NS.LATE returned this late_listed. CHECK changes nothing.",
     RunShared<text::ClearLateWrites>},
    {"ns.late.guards", -2, kRead, kNoKeys, "name [from]",
     "Returns a page of NS.LATE, and for each record the version of its key that is no newer than "
     "the write that it lost to, or null. Used by `quorate ns conflicts --apply`.",
     RunShared<text::ListLateGuards>},
    {"ns.list", -1, kRead, kNoKeys, "[LOADED]",
     "Lists the namespaces with their IDs and modes. While a restarted node replays its logs, the "
     "list may be incomplete or show earlier modes; with LOADED, the reply is then a LOADING "
     "error.",
     RunShared<text::ListNamespaces>},
    {"ns.losses", 2, kAdmin, kNoKeys, "name",
     "Lists the late writes that NS.DROP would give up, and how to save them.",
     RunShared<text::ListLossesOfDrop>},
    {"ns.mode", -3, kAdmin, kNoKeys,
     "name strong|eventual [CHECK] [EPOCH n] [WITHOUT node,…] [FORCE]",
     "Switches the mode of a namespace while it is in use. CHECK only reports what would block the "
     "switch, and which recently used commands the new mode would refuse. EPOCH switches only if "
     "the namespace is in that epoch. WITHOUT switches to strong "
     "without those members. FORCE switches to eventual although a member owes late writes.",
     RunShared<text::SwitchMode>},
    {"ns.quota", -2, kAdmin, kNoKeys, "name [rows bytes]",
     "Returns the size and quota of a namespace, or sets its quota in keys (rows) and bytes; 0 "
     "means unlimited.",
     RunShared<text::ShowOrSetQuota>},
    {"ns.restore", 4, kAdmin, kNoKeys, "name BEGIN|RESUME|END id",
     "Used by `quorate restore`. BEGIN reserves the namespace for the restore with that ID, and "
     "creates it if necessary; the connection can then use only such namespaces. RESUME does that "
     "for a new connection. END "
     "releases all its namespaces.",
     RunNamespaceRestore},
    {"ns.use", -2, kOpen, kNoKeys, "name [strong | eventual]",
     "Selects the namespace of the connection by name. With a mode, commands are rejected while "
     "the namespace is in the other mode, and are never served by fallback.",
     RunSpaceUse},
    {"persist", 2, kWrite, kOneKey, "key", "Removes the expiry time of a key.", nullptr,
     TranslatePersist},
    {"pexpire", -3, kWrite, kOneKey, "key ms [NX | XX | GT | LT]",
     "Sets the time to live (TTL) of a key in milliseconds.", nullptr, TranslateExpire},
    {"pexpireat", -3, kWrite, kOneKey, "key unix-time-ms [NX | XX | GT | LT]",
     "Sets the expiry time of a key as a Unix time in milliseconds.", nullptr, TranslateExpire},
    {"pexpiretime", 2, kRead, kOneKey, "key",
     "Returns the expiry time of a key as a Unix time in milliseconds; -1 if it has none, -2 if "
     "the key does not exist.",
     nullptr, TranslateTtl},
    {"ping", -1, kOpen, kNoKeys, "[text]", "Returns PONG, or the given text.", nullptr,
     TranslateEcho},
    {"psetex", 4, kWrite, kOneKey, "key ms value",
     "Sets the value of a key with a time to live (TTL) in milliseconds.", nullptr, TranslateSetEx},
    {"pttl", 2, kRead, kOneKey, "key",
     "Returns the time to live (TTL) of a key in milliseconds; -1 if it has none, -2 if the key "
     "does not exist.",
     nullptr, TranslateTtl},
    {"quit", -1, kStranger, kNoKeys, "", "Closes the connection.", RunQuit},
    {"randomkey", 1, kRead, kNoKeys, "", "Returns a random key, or null.", RunRandomKey, nullptr,
     ComputeRandomKey},
    {"readonly", 1, kOpen, kNoKeys, "",
     "Allows stale reads on this connection: the node serves them from its own replica, however "
     "far behind it is.",
     RunReadOnly},
    {"readwrite", 1, kOpen, kNoKeys, "",
     "Ends READONLY: reads of a strong namespace are linearizable again.", RunReadOnly},
    {"rename", 3, kWrite, kTwoKeys, "key new-key", "Renames a key.", nullptr, TranslateRename},
    {"renamenx", 3, kWrite, kTwoKeys, "key new-key", "Renames a key unless the new key exists.",
     nullptr, nullptr, ComputeRenameNx},
    {"reset", 1, kStranger, kNoKeys, "",
     "Resets the connection to its initial state, including authentication and namespace.",
     RunReset},
    {"sadd", -3, kWrite, kOneKey, "key member…",
     "Adds members to a set and returns how many of them are new.", nullptr, TranslateAddOrRemove},
    {"scan", -2, kRead, kNoKeys, "cursor [MATCH pattern] [COUNT n] [TYPE string | hash | set]",
     "Iterates over keys: returns a page of keys and the next cursor. Start with cursor 0; a "
     "returned 0 ends the iteration.",
     RunScan, nullptr, ComputeScan},
    {"scard", 2, kRead, kOneKey, "key", "Returns the number of members of a set.", nullptr,
     TranslateFieldCount},
    {"script", -2, kRead, kNoKeys, "LOAD script | EXISTS sha1… | FLUSH",
     "Manages the cached scripts. FLUSH needs `admin` on `*`.", RunScript},
    {"sdiff", -2, kRead, kAllKeys, "key…",
     "Returns the members of the first set that none of the others has.", nullptr, nullptr,
     ComputeSetAlgebra},
    {"sdiffstore", -3, kWrite, kAllKeys, "destination key…",
     "Stores the result of SDIFF and returns its size.", nullptr, nullptr, ComputeStoredSetAlgebra},
    {"select", 2, kOpen, kNoKeys, "number",
     "Selects the namespace of the connection by ID. 0 is the namespace of the login or of the "
     "port, otherwise `default`. Such a login or port refuses the IDs of other namespaces. After "
     "WATCH or MULTI, only the current namespace is accepted.",
     RunSelect, TranslateOk},
    {"set", -3, kWrite, kOneKey,
     "key value [NX | XX | IFEQ value] [GET] [EX s | PX ms | EXAT s | PXAT ms | KEEPTTL]",
     "Sets the value of a key, optionally with a condition and an expiry time.", nullptr,
     TranslateSet},
    {"setbit", 4, kWrite, kOneKey, "key offset bit",
     "Sets one bit of a value and returns the previous bit.", nullptr, nullptr, ComputeSetBit},
    {"setex", 4, kWrite, kOneKey, "key seconds value",
     "Sets the value of a key with a time to live (TTL) in seconds.", nullptr, TranslateSetEx},
    {"setnx", 3, kWrite, kOneKey, "key value",
     "Sets a key only if it does not exist. Returns 1 if it was set, otherwise 0.", nullptr,
     TranslateSetNx},
    {"setrange", 4, kWrite, kOneKey, "key offset value",
     "Overwrites a part of a value and returns the new length.", nullptr, nullptr, ComputeSetRange},
    {"sinter", -2, kRead, kAllKeys, "key…", "Returns the members that all of the sets have.",
     nullptr, nullptr, ComputeSetAlgebra},
    {"sintercard", -3, kRead, kCountedKeys, "numkeys key… [LIMIT n]",
     "Returns the size of the result of SINTER, or the limit if that is less.", nullptr, nullptr,
     ComputeIntersectionSize},
    {"sinterstore", -3, kWrite, kAllKeys, "destination key…",
     "Stores the result of SINTER and returns its size.", nullptr, nullptr,
     ComputeStoredSetAlgebra},
    {"sismember", 3, kRead, kOneKey, "key member",
     "Returns 1 if a set has the member, otherwise 0.", nullptr, TranslateFieldExists},
    {"smembers", 2, kRead, kOneKey, "key", "Returns all members of a set.", nullptr,
     TranslateAllFields},
    {"smismember", -3, kRead, kOneKey, "key member…", "As SISMEMBER, for several members.", nullptr,
     TranslateNamedFields},
    {"smove", 4, kWrite, kTwoKeys, "source destination member",
     "Moves a member to another set. Returns 1 if the source had it, otherwise 0.", nullptr,
     nullptr, ComputeMoveMember},
    {"spop", -2, kWrite, kOneKey, "key [count]",
     "Removes and returns a random member of a set, or up to `count` of them.", nullptr, nullptr,
     ComputePopMembers},
    {"srandmember", -2, kRead, kOneKey, "key [count]",
     "Returns a random member of a set, or up to `count` different ones. A negative count allows "
     "repetition.",
     nullptr, nullptr, ComputeRandomFields},
    {"srem", -3, kWrite, kOneKey, "key member…",
     "Removes members from a set and returns how many of them existed. The key is deleted with its "
     "last member.",
     nullptr, TranslateAddOrRemove},
    {"sscan", -3, kRead, kOneKey, "key cursor [MATCH pattern] [COUNT n]",
     "Returns the cursor 0 and all matching members of a set, in one page.", nullptr,
     TranslateFieldScan},
    {"strlen", 2, kRead, kOneKey, "key", "Returns the length of a key's value in bytes.", nullptr,
     TranslateStrlen},
    {"substr", 4, kRead, kOneKey, "key start end", "Same as GETRANGE.", nullptr, TranslateGetRange},
    {"sunion", -2, kRead, kAllKeys, "key…", "Returns the members that any of the sets has.",
     nullptr, nullptr, ComputeSetAlgebra},
    {"sunionstore", -3, kWrite, kAllKeys, "destination key…",
     "Stores the result of SUNION and returns its size.", nullptr, nullptr,
     ComputeStoredSetAlgebra},
    {"time", 1, kOpen, kNoKeys, "",
     "Returns this node's wall-clock time as Unix seconds and microseconds.", RunTime, nullptr,
     ComputeTime},
    {"touch", -2, kRead, kAllKeys, "key…", "Same as EXISTS.", nullptr, TranslateExists},
    {"ttl", 2, kRead, kOneKey, "key",
     "Returns the time to live (TTL) of a key in seconds; -1 if it has none, -2 if the key does "
     "not exist.",
     nullptr, TranslateTtl},
    {"type", 2, kRead, kOneKey, "key",
     "Returns the type of a key's value: `string`, `hash` or `set`; `none` if the key does not "
     "exist.",
     nullptr, TranslateType},
    {"unlink", -2, kWrite, kAllKeys, "key…", "Same as DEL.", nullptr, TranslateDelete},
    {"unwatch", 1, kOpen, kNoKeys, "", "Stops watching all keys.", RunDiscard, TranslateOk},
    {"wait", 3, kOpen, kNoKeys, "members ms",
     "Waits until the given number of other members hold this client's writes, or until the "
     "timeout (0: no timeout), and returns how many hold them. In a strong namespace only the "
     "leader can count beyond a majority; other nodes do not wait for more.",
     RunWait},
    {"watch", -2, kRead, kAllKeys, "key…",
     "Watches keys: EXEC aborts the transaction if any of them has changed.", RunWatch},
};
static_assert(std::is_sorted(std::begin(kCommands), std::end(kCommands),
                             [](const CommandInfo& a, const CommandInfo& b) {
                               return std::string_view(a.name) < b.name;
                             }));

constexpr std::size_t kMaxNameBytes = 32;

const char* PermissionCell(const CommandInfo& info) {
  // A script's writes are checked as it makes them.
  if (info.run == RunEval && info.access == kWrite) return "read; write if the script writes";
  if (info.run == RunConfig) return "any user for GET; admin for SET";
  if (info.access == kRead && info.grant_subject() == GrantSubject::kCluster) return "any user";
  const char* const needs[] = {"none", "any user", "read", "write", "admin"};
  return needs[static_cast<std::size_t>(info.access)];
}

// The first two cells of its row in the reference.
std::string ReferenceCells(const CommandInfo& info) {
  std::string syntax;  // a bar would end the cell
  for (const char* at = info.syntax; *at != 0; ++at)
    syntax += *at == '|' ? "\\|" : std::string(1, *at);
  return absl::StrCat("| `", absl::AsciiStrToUpper(info.name), syntax.empty() ? "" : " ", syntax,
                      "` | ", info.about, " |");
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

GrantSubject CommandInfo::grant_subject() const {
  const std::string_view command = name;
  if (command.starts_with("cluster.") || command == "config") return GrantSubject::kCluster;
  if (!command.starts_with("ns.")) return GrantSubject::kSelectedNamespace;
  // A name is never optional, so the first argument of a command that needs none is an option.
  return HasArity(*this, 1) ? GrantSubject::kCluster : GrantSubject::kFirstArgument;
}

std::span<const CommandInfo> Commands() { return kCommands; }

std::string CommandReference() {
  std::string page =
      "# Command reference\n"
      "\n"
      "The commands that a node accepts on its client port. `quorate-node commands` generates this "
      "page.\n"
      "See the [data model](../use/data-model.md) for their guarantees, and\n"
      "[differences from Redis](../use/redis.md) for details such as when `FLUSHDB` is atomic.\n"
      "\n"
      "**Permission** applies if `users_file` is set. `read`, `write` and `admin` refer to the\n"
      "connection's namespace, with these exceptions:\n"
      "\n"
      "| Commands | Permission |\n"
      "|---|---|\n"
      "| `NS.*` | Refers to the namespace that the command names; `NS.LIST` names none. |\n"
      "| `CLUSTER.*`, `CONFIG` | Refers to `*` (all namespaces). |\n"
      "| `CLIENT LIST`, `CLIENT KILL`, `SCRIPT FLUSH` | `admin` on `*`. |\n"
      "| `EVAL`, `EVALSHA` | `read` to run a script, and `write` for each write that it makes. |\n"
      "| `FLUSHALL` | `write` on every namespace that it empties. |\n"
      "\n"
      "**In MULTI** marks the commands that a transaction can queue.\n"
      "\n"
      "| Command | Description | Permission | In MULTI |\n"
      "|---|---|---|---|\n";
  for (const CommandInfo& info : kCommands) {
    absl::StrAppend(&page, ReferenceCells(info), " ", PermissionCell(info), " | ",
                    info.may_be_queued() || info.run == RunEval ? "yes" : "", " |\n");
  }
  page +=
      "\n"
      "## Sentinel port\n"
      "\n"
      "The [Sentinel port](../use/failover.md) accepts `AUTH`, `CLIENT`, `ECHO`, `INFO`, `QUIT`, "
      "`RESET` and these\n"
      "commands, from any authenticated user.\n"
      "\n"
      "| Command | Description |\n"
      "|---|---|\n";
  for (const CommandInfo& info : SentinelCommands()) page += ReferenceCells(info) + "\n";
  return page;
}

const CommandInfo* FindCommand(std::string_view name) {
  static const auto* const by_name = [] {
    auto* const map = new absl::flat_hash_map<std::string_view, const CommandInfo*>();
    for (const CommandInfo& info : kCommands) map->emplace(info.name, &info);
    return map;
  }();
  if (name.size() > kMaxNameBytes) return nullptr;
  char lower[kMaxNameBytes];
  std::transform(name.begin(), name.end(), lower, absl::ascii_tolower);
  const auto found = by_name->find(std::string_view(lower, name.size()));
  return found == by_name->end() ? nullptr : found->second;
}

bool HasArity(const CommandInfo& info, std::size_t words) {
  return info.arity >= 0 ? words == static_cast<std::size_t>(info.arity)
                         : words >= static_cast<std::size_t>(-info.arity);
}

std::vector<std::string_view> KeysOf(const CommandInfo& info, Words words) {
  std::vector<std::string_view> keys;
  if (const auto at = static_cast<std::size_t>(info.keys.count_at); at > 0) {
    const Words rest = words.subspan(at + 1);
    const std::int64_t count = ParseInteger(words[at]).value_or(0);
    if (count > 0 && count <= std::ssize(rest)) keys.assign(rest.begin(), rest.begin() + count);
  }
  if (info.keys.first == 0) return keys;
  const std::size_t last =
      info.keys.last < 0 ? words.size() - 1 : static_cast<std::size_t>(info.keys.last);
  for (std::size_t i = static_cast<std::size_t>(info.keys.first); i <= last;
       i += static_cast<std::size_t>(info.keys.step)) {
    keys.push_back(words[i]);
  }
  return keys;
}

}  // namespace quorate
