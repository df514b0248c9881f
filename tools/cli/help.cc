#include "tools/cli/help.h"

#include "tools/cli/failure.h"

namespace quorate::cli {
namespace {

constexpr HelpTopic kTopics[] = {
    {"dev up", "[--nodes 3] [--port 7001]", "start a local cluster and wait until it is ready",
     "  --nodes N       number of nodes, from 1 to 9\n"
     "  --port P        client ports are P, P+1, …; admin API ports are 200 higher, gRPC ports "
     "300\n"
     "  --program FILE  the quorate-node executable to run\n"
     "Nodes read settings from QUORATE_NAME environment variables; see `quorate-node options`.\n"
     "The gRPC ports also serve etcd clients, from the namespace `etcd`.\n"
     "Each node is also a Redis Sentinel; that of client port 7001 is at 127.0.70.1:26379.\n"
     "An existing cluster restarts with its data. A new one needs a new or empty directory.",
     "dev up\ndev up --nodes 5 --port 8001 --dir five"},
    {"dev status", "", "show the local nodes and the leader", "", "dev status\ndev status --json"},
    {"dev load", "[--seconds N] [--rate 20]", "write continuously and show each write's outcome",
     "Prints one character per write: . applied, - rejected, ? unknown. At the end, or on Ctrl-C,\n"
     "it checks that every acknowledged write can be read.",
     "dev load                       in one terminal\n"
     "dev kill leader                in a second terminal"},
    {"dev kill", "N|leader|all", "kill a node with SIGKILL", "", "dev kill leader\ndev kill 2"},
    {"dev restart", "N|leader|all", "kill a node if it runs, start it and wait until it is ready",
     "", "dev restart 2\ndev restart all"},
    {"dev pause", "N|leader|all", "pause a node with SIGSTOP", "", "dev pause 3\ndev resume 3"},
    {"dev resume", "N|all", "resume a paused node", "", "dev resume 3"},
    {"dev partition", "N|leader", "partition a node from its peers; clients still reach it",
     "The partition lasts until `dev heal`, even if nodes are restarted.",
     "dev partition 3\ndev heal"},
    {"dev heal", "", "end the partition", "", "dev heal"},
    {"dev replace", "N [--gently]", "replace node N with a new node, as if its disk were lost",
     "  --gently   keep node N running until the others have the writes that only it holds\n"
     "If interrupted, run the same command again to resume.",
     "dev replace 2\ndev replace 1 --gently"},
    {"dev down", "[--wipe]", "stop all local nodes", "  --wipe   also delete their data",
     "dev down\ndev down --wipe"},
    {"verify", "[--phases 4] [--seconds 8]", "test the guarantees of a real cluster under faults",
     "Starts a temporary cluster, then kills, pauses and partitions its nodes while a namespace\n"
     "switches between strong and eventual mode. Checks that no acknowledged write is lost,\n"
     "strong operations are linearizable, transactions are strictly serializable, and a lock has\n"
     "one holder at a time. If a check fails, the cluster's directory is kept.\n"
     "  --phases N   number of phases; they alternate between strong and eventual mode\n"
     "  --seconds N  duration of each phase after its mode switch\n"
     "  --clients N  number of concurrent clients (default 8)\n"
     "  --outages N  final rounds (default 1) of a switch without a member and of fallback, with\n"
     "               kills; each write must be visible, overwritten or listed\n"
     "  --restores N final rounds (default: as --outages) in which a node returns from an old "
     "copy\n"
     "               of its disk; only writes that no other disk held may be lost, and are "
     "counted\n"
     "  --seed N     random seed of the faults\n"
     "  --damage     damage one random file at a time instead, and wait for its repair\n"
     "  --dir, --nodes, --port, --program   as for `dev up`; ports start at 7501",
     "verify\nverify --phases 2 --seconds 4"},
    {"status", "", "show the members and the leader of each namespace", "",
     "status\nstatus --at 10.0.0.5:7001"},
    {"health", "[--safe-to-stop NODE] [--wait 3]",
     "ask all members; exit code 1 if a namespace is down or one is stalled",
     "  --safe-to-stop NODE  exit code 0 only if every namespace keeps a quorum of caught-up\n"
     "                       replicas without that node, and the node could return\n"
     "  --wait SECONDS       retry for this long before reporting a failure\n"
     "Members that --at does not name are looked for at their client_addresses setting, or else\n"
     "at the host of their peer address and the client port of the first node that replied.",
     "health\nhealth --at db1:7001,db2:7001,db3:7001 --safe-to-stop 2 --wait 600"},
    {"scrub", "", "verify the checksums of each node's files now",
     "Each node of --at reads its log and its state store at full speed, and begins to repair "
     "what\n"
     "is damaged. Exit code 1 if a node found damage, otherwise 69 if one did not reply. Needs\n"
     "the admin grant.",
     "scrub\nscrub --at db1:7001,db2:7001,db3:7001"},
    {"get", "KEY", "print a value; exit code 1 if the key does not exist",
     "A string is printed unchanged, and a hash or set as a table.",
     "get hello\nget apples --ns carts"},
    {"put", "KEY VALUE", "set the value of a key",
     "A value may start with -- unless it is the name of an option. Arguments after a bare -- are\n"
     "never read as options.",
     "put hello world\nput apples 3 --ns carts\nput -- --key --value"},
    {"del", "KEY", "delete a key; print 1 if it existed, otherwise 0", "", "del hello"},
    {"range", "[FROM [TO]] [--limit 100]", "list keys and values in order, with FROM <= key < TO",
     "With --json, prints [[key, value, key, value, …], next], where next is the key to continue\n"
     "from, or null at the end.",
     "range\nrange user: 'user;' --limit 20"},
    {"copy", "KEY… --from NAMESPACE --to NAMESPACE", "copy keys to another namespace",
     "Copies the exact bytes and the expiry time of each key, also of hashes and sets. A key that\n"
     "exists in the target is left as it is. In an eventual target that check is not atomic, so a\n"
     "concurrent write can be overwritten. The command can be repeated.\n"
     "  --prefix TEXT  instead of KEY…, copy the keys that start with TEXT\n"
     "  --all          instead of KEY…, copy all keys\n"
     "  --replace      overwrite the keys that exist in the target\n"
     "  --check        change nothing; print what would be copied\n"
     "Exit code 1 if a KEY is missing or keeps another value, or if no key has the prefix.\n"
     "In KEY and TEXT, \\xNN is a byte and \\\\ a backslash, as `range` prints them.",
     "copy apples pears --from carts-monday --to carts\n"
     "copy --prefix cart: --from carts-monday --to carts --replace"},
    {"watch", "PREFIX [--rows | --resume TOKEN]", "print changes of keys as they happen",
     "Prints one line per change: put or delete, the key and the value, separated by tabs. If its\n"
     "node fails, it resumes on another one. If changes cannot be delivered, as after a mode "
     "switch\n"
     "or on another node without a history, it prints reset, a row for each key, and synced.\n"
     "Ctrl-C ends it with exit code 0; 30 seconds without a node end it with 69.\n"
     "  --rows          start with a reset, which lists the current keys\n"
     "  --resume TOKEN  continue after the line of --json that had this token",
     "watch user:\nwatch '' --ns carts --rows --json"},
    {"ns list", "", "list the namespaces", "", "ns list"},
    {"ns info", "NAME", "show a namespace's mode, switch status and replica lag", "",
     "ns info carts"},
    {"ns create", "NAME strong|eventual", "create a namespace and print its ID", "",
     "ns create carts eventual"},
    {"ns drop", "NAME [--check]", "delete a namespace and all its keys",
     "It warns of the late writes that it gives up, and first saves the late list in a new file.\n"
     "  --check  do not drop; list those writes; exit code 1 if there are any",
     "ns drop carts --check\nns drop carts"},
    {"ns quota", "NAME [--keys N] [--bytes N]",
     "show a namespace's size and quota, or set the quota",
     "0 means unlimited. A limit that is not given stays as it is.",
     "ns quota carts\nns quota carts --keys 1000000"},
    {"ns transfer", "NAME NODE", "make a node the leader of a namespace",
     "Waits up to 10 seconds for the transfer. Rebalancing does not undo it. Needs admin on *.",
     "ns transfer default 2"},
    {"ns mode", "NAME strong|eventual [--check | --watch]",
     "switch the mode of a namespace while it is in use",
     "  --check   do not switch; report what would block the switch, how long writes would pause,\n"
     "            and which recent commands would fail; exit code 1 if it is blocked\n"
     "  --watch   print the plan, each phase and the write pause, which is measured by deleting\n"
     "            a key that does not exist; exit code 1 if the switch is aborted\n"
     "  --without NODE,…  switch to strong without these members; the others must be a majority.\n"
     "            Their unsent writes are applied or listed when they return\n"
     "  --force   switch to eventual although a member owes such writes; they are only listed",
     "ns mode carts strong --check\nns mode carts strong --watch\nns mode carts strong --without "
     "3"},
    {"ns fallback", "NAME allow|deny|start",
     "let a strong namespace accept writes without a quorum",
     "Once fallback is allowed, only pinned connections are linearizable. A client pins itself\n"
     "with the user name USER@NAME~strong, or with NS.USE NAME strong.\n"
     "`allow` and `deny` need a quorum. `start` acts on the first node of --at that replies: it\n"
     "serves key reads, plain puts and deletes alone, until it has a leader again. Its writes are\n"
     "then applied, or listed by `ns conflicts`.\n"
     "  --after TIME  with `allow`: nodes start by themselves after this long without a quorum\n"
     "  --check       change nothing; exit code 1 if the command would be refused",
     "ns fallback orders allow --after 10s\nns fallback orders start --at 10.0.0.5:7001"},
    {"ns hashes", "NAME lww|strong", "let eventual mode and fallback write hashes and sets",
     "With `lww`, they accept HSET, HMSET, HDEL, SADD, SREM and RENAME. Each such write replaces\n"
     "the whole hash or set, so of concurrent writes through different nodes only the last keeps\n"
     "its fields. `ns conflicts` lists the others. With `strong`, the default, these commands "
     "need\n"
     "strong mode and a quorum. Changing the setting needs a quorum.",
     "ns hashes sessions lww"},
    {"ns conflicts", "NAME [KEY…] [--late | --apply | --clear]",
     "list the writes that lost to a concurrent write, or put them back",
     "It asks all members, and names those that do not reply. Each keeps its latest 10000 "
     "records.\n"
     "Lost hashes and sets are listed, but lost strings only with the setting lost_kept_ms.\n"
     "It includes the late list: writes of an outage, which keep their values until cleared.\n"
     "  --late       print only the late list: each key's outcome, which is its last listed write\n"
     "  --all        with --late, print every record, as --json does\n"
     "  --apply      give each key that outcome, unless it has changed since it was listed; exit\n"
     "               code 1 if a key is skipped. It can be repeated, and leaves the list as it is\n"
     "  --force      with --apply, overwrite such keys too; an eventual namespace needs it\n"
     "  --save FILE  print the late list, and copy it to a new file\n"
     "  --clear      print and copy it, then empty it; needs the admin grant. Without --save,\n"
     "               the copy is late-NAME-*.json in the current directory, or else in TMPDIR\n"
     "  --check      with --apply or --clear, change nothing\n"
     "KEY…, --prefix TEXT and --reason REASON,… select what is printed or applied. The reasons "
     "are\n"
     "outranked, displaced, maybe-deleted, expired, eventual and unordered. In keys and values,\n"
     "\\xNN is a byte and \\\\ a backslash.",
     "ns conflicts carts --late\nns conflicts carts --apply --prefix cart: --check\n"
     "ns conflicts carts apples --apply\nns conflicts carts --clear --save late.json"},
    {"ns history", "NAME [on]", "show a strong namespace's history, or turn it on",
     "A history keeps past revisions and enables leases and the etcd API. It cannot be turned "
     "off.\n"
     "With `on`, these options set the retention; 0 means unlimited:\n"
     "  --revisions N  keep this many revisions (at first 1000000)\n"
     "  --bytes N      keep this many bytes of changes (at first 256 MiB)",
     "ns history default on --revisions 10000\nns history default"},
    {"members", "[add NODE HOST:PORT | remove NODE | replace NODE NEW-NODE HOST:PORT]",
     "list or change the members of a running cluster",
     "  --lost    the member's disk is permanently lost; eventual writes that only it held are\n"
     "            lost too, and so are its late writes, of which the command warns\n"
     "  --check   with --lost, change nothing; list those late writes; exit code 1 if there are "
     "any\n"
     "  --watch   show progress until the change is complete\n"
     "NODE is a node ID and HOST:PORT a peer address. Initialize a new node with\n"
     "`quorate-node join` and start it before adding it; see docs/operate/members.md.",
     "members\nmembers replace 2 4 10.0.0.4:7101 --lost --watch"},
    {"clock", "reset [--force]", "recover from a wrong cluster time",
     "Declares the members' wall clocks correct. Keys keep their remaining TTL. Needs admin on *.\n"
     "  --force  also move cluster time past the future timestamps of the first node of --at;\n"
     "           keys and locks of all namespaces then expire that much early",
     "clock reset"},
    {"backup", "[--verify] FILE", "back up a running cluster to a file, or verify the file",
     "Each namespace is copied as of one moment, with its settings, expiry times and leases.\n"
     "FILE is created or replaced only when the backup is complete. Needs the admin grant.\n"
     "If its node fails, the backup starts over on the next node of --at.\n"
     "Without a quorum, --ns and --eventual copy what one node has of eventual namespaces.\n"
     "  --verify    check all checksums of FILE and list its contents; contacts no cluster\n"
     "  --ns NAME   back up only this namespace\n"
     "  --eventual  back up only the eventual namespaces",
     "backup monday.backup\nbackup --verify monday.backup"},
    {"restore", "FILE [--ns NAME] [--as NAME]", "restore a backup to a running cluster of any size",
     "Verifies FILE first. Its namespaces must be absent or empty in the cluster. After an error\n"
     "or Ctrl-C, what was restored is removed again. Needs the admin grant.\n"
     "  --ns NAME  restore only this namespace\n"
     "  --as NAME  restore it under this name, for example beside the original\n"
     "  --abandon  without FILE: empty and release the namespace of --ns after an interrupted "
     "restore",
     "restore monday.backup --at 10.0.0.5:7001\nrestore monday.backup --ns carts --as "
     "carts-monday"},
    {"import", "etcd --from HOST:PORT", "copy a running etcd into a namespace",
     "Copies keys with their revisions, and leases with their remaining times, and verifies the\n"
     "copy. The namespace must be absent or empty, and serves only once the import is complete.\n"
     "After an error or Ctrl-C, what was copied is removed again. Needs the admin grant.\n"
     "  --from HOST:PORT  etcd's client address; several with commas; https:// turns on TLS\n"
     "  --ns NAME         the namespace to fill\n"
     "  --follow          apply changes until the cut-over: Enter or SIGUSR1, then a second in\n"
     "                    which no client writes; shows the lag, and when to stop the clients\n"
     "  --from-cacert FILE, --from-cert FILE, --from-key FILE  TLS files for etcd\n"
     "  --from-user NAME, --from-password-file FILE  etcd's login; or set ETCDCTL_PASSWORD",
     "import etcd --from 10.0.0.9:2379 --ns etcd --at 10.0.0.5:7001 --follow"},
    {"bench", "[set|get|incr|…]", "measure throughput and latency",
     "Further workloads: ycsb-a (50% GET, 50% SET), ycsb-b (95% GET), append, getex, set-xx,\n"
     "expire, keys, scan, randomkey, multi (INCR and EXPIRE in one transaction), and script (a\n"
     "rate limiter in Lua). preload writes each key of set and get once, however long that takes;\n"
     "all workloads except incr, append, multi and script use those keys.\n"
     "Connections are spread evenly over the nodes of --at.\n"
     "  --clients 64    number of connections\n"
     "  --depth 1       pipeline depth: commands in flight per connection\n"
     "  --rate N        instead of --depth, send N commands per second without waiting for "
     "replies\n"
     "  --stale         allow stale reads from each node's own replica (READONLY)\n"
     "  --wait N        count a write only when N other members hold it (WAIT)\n"
     "  --seconds 5     duration; Ctrl-C ends the run early\n"
     "  --size 256      value size in bytes\n"
     "  --keys 100000   number of distinct keys\n"
     "  --distribution uniform\n"
     "                  or zipfian: a few keys receive most requests (as in YCSB, constant 0.99)\n"
     "  --random-percent 0\n"
     "                  share of each value that is random bytes, and so does not compress\n"
     "  --seed N        repeat the requests of an earlier run (default: a new seed; see --json)",
     "bench\nbench get --clients 256 --ns carts\nbench --rate 2000 --json\n"
     "bench preload --depth 16 --random-percent 50\nbench ycsb-b --distribution zipfian"},
    {"version", "", "print the version", "", "version"},
};

constexpr const char* kOptions = R"(
options:
  --dir DIR         directory of a local cluster (default: quorate-dev)
  --at HOST:PORT,…  client addresses of the nodes to contact (or QUORATE_AT); not for `dev` and `verify`.
                    Default: the local cluster if there is one, otherwise 127.0.0.1:7001 to 7003
  --ns NAMESPACE    namespace for get, put, del, range, watch and bench (default: default)
  --json            print one JSON value; watch, --watch and verify print one value per line. An error
                    is printed as {"error": …, "exit": …}, and data that is not UTF-8 as {"base64": …}

authentication:
  --user NAME           user name (or QUORATE_USER)
  --password-file FILE  file whose first line is the password (or set QUORATE_PASSWORD to the password)

TLS (a node's certificate must name the HOST given in --at):
  --tls                   use TLS and trust the system's certificate authorities (CAs)
  --cacert FILE           use TLS and trust this CA (or QUORATE_CACERT)
  --cert FILE --key FILE  present this client certificate (or QUORATE_CERT and QUORATE_KEY)

exit codes: 0 success; 1 request rejected, key not found or check failed; 64 usage error;
69 cluster unavailable; 74 cannot write the output; 130 interrupted.
)";

}  // namespace

const HelpTopic* FindTopic(const std::vector<std::string>& words) {
  const HelpTopic* const topic = words.empty() ? nullptr : FindHelpTopic(kTopics, words[0]);
  return topic != nullptr || words.size() < 2 ? topic
                                              : FindHelpTopic(kTopics, words[0] + " " + words[1]);
}

std::string HelpOf(const HelpTopic& topic) {
  return RenderHelpTopic(topic, "quorate ", CommandLine("")) +
         "\nfor common options (--dir, --at, --json, authentication, TLS) and exit codes: " +
         CommandLine("help") + "\n";
}

std::string HelpOfAll() {
  return "quorate: a client for Quorate clusters that can also run one locally\n\ncommands:\n" +
         ListHelpTopics(kTopics, 44) +
         "\nfor details and examples of a command: " + CommandLine("help dev up") + "\n" + kOptions;
}

}  // namespace quorate::cli
