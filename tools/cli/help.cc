#include "tools/cli/help.h"

#include <sstream>

#include "absl/strings/str_cat.h"
#include "tools/cli/failure.h"

namespace quorate::cli {
namespace {

constexpr Topic kTopics[] = {
    {"dev up", "[--nodes 3] [--port 7001]",
     "start a cluster on this machine, and wait until it answers",
     "  --nodes N       how many, from 1 to 9\n"
     "  --port P        clients reach them at P, P+1, …; operators (HTTP) 200 further on\n"
     "  --program FILE  the quorate-node to run\n"
     "Settings of the nodes come from the environment: QUORATE_NAME, see quorate-node options.\n"
     "A cluster that is there already goes on with its data; a new one wants a new or empty "
     "folder.",
     "dev up\ndev up --nodes 5 --port 8001 --dir five"},
    {"dev status", "", "its nodes, and who leads", "", "dev status\ndev status --json"},
    {"dev load", "[--seconds N] [--rate 20]", "write to it, and see what becomes of that",
     "A character a write: . done, - refused, ? unknown. At the end, or at Ctrl-C, all that was\n"
     "acknowledged is looked for.",
     "dev load                       in one terminal\n"
     "dev kill leader                in another one"},
    {"dev kill", "N|leader|all", "end a node at once, as kill -9 does", "",
     "dev kill leader\ndev kill 2"},
    {"dev restart", "N|leader|all", "start a node (again), and wait until it answers", "",
     "dev restart 2\ndev restart all"},
    {"dev pause", "N|leader|all", "stop a node in the midst of what it does", "",
     "dev pause 3\ndev resume 3"},
    {"dev resume", "N|all", "let it go on", "", "dev resume 3"},
    {"dev partition", "N|leader", "cut a node off from the others; clients reach it still",
     "It stays cut off until `dev heal`, over restarts, too.", "dev partition 3\ndev heal"},
    {"dev heal", "", "all reach each other again", "", "dev heal"},
    {"dev replace", "N [--gently]", "a new node takes the place of node N, whose disk is gone",
     "  --gently   not gone: it hands over first\n"
     "Whoever is interrupted says the same again: it goes on.",
     "dev replace 2\ndev replace 1 --gently"},
    {"dev down", "[--wipe]", "stop them all", "  --wipe   delete the folder with their data, too",
     "dev down\ndev down --wipe"},
    {"verify", "[--phases 4] [--seconds 8]", "does a real cluster keep its promises under faults?",
     "Nodes of a cluster of its own are killed, paused and cut off, while a namespace goes from "
     "strong to\n"
     "eventual and back. Is anything lost, or out of order? The folder is left if so.\n"
     "  --phases N   switches of the mode\n"
     "  --seconds N  after each\n"
     "  --clients N  that write meanwhile: 8\n"
     "  --seed N     of the faults\n"
     "  --dir, --nodes, --port, --program as in `dev up`; ports from 7501",
     "verify\nverify --phases 2 --seconds 4"},
    {"status", "", "members, and who leads what", "", "status\nstatus --at 10.0.0.5:7001"},
    {"get", "KEY", "a value; exit code 1 if there is none", "", "get hello\nget apples --ns carts"},
    {"put", "KEY VALUE", "write it",
     "What begins with -- and is no option is a value. Any word may stand behind --.",
     "put hello world\nput apples 3 --ns carts\nput -- --key --value"},
    {"del", "KEY", "delete it; prints how many there were", "", "del hello"},
    {"range", "[FROM [TO]] [--limit 100]",
     "rows in the order of their keys: FROM and on, before TO",
     "With --json: [[key, value, key, value, …], key to go on from or null].",
     "range\nrange user: 'user;' --limit 20"},
    {"ns list", "", "the namespaces", "", "ns list"},
    {"ns info", "NAME", "how one stands: mode, switch, lag of its replicas", "", "ns info carts"},
    {"ns create", "NAME strong|eventual", "make one", "", "ns create carts eventual"},
    {"ns drop", "NAME", "delete one with all that is in it", "", "ns drop carts"},
    {"ns mode", "NAME strong|eventual [--check | --watch]", "switch its mode while it is in use",
     "  --check   only say whether it would go now, what is in the way, and how long nobody could\n"
     "            write; exit code 1 if it would not go\n"
     "  --watch   the plan, each phase as it comes, and how long nobody could write: measured by "
     "writes\n"
     "            that change nothing (a key that nobody has is deleted); exit code 1 if it is "
     "given up",
     "ns mode carts strong --check\nns mode carts strong --watch"},
    {"members", "[add NODE HOST:PORT | remove NODE | replace NODE NEW-NODE HOST:PORT]",
     "who is a member; or change it, while the cluster is in use",
     "  --lost    the disk of who goes is gone\n"
     "  --watch   until it is done\n"
     "A new node has to be begun by `quorate-node join`: see docs/operate/members.md.",
     "members\nmembers replace 2 4 10.0.0.4:7101 --lost --watch"},
    {"bench", "[set|get|incr]", "how many a second, and how long each takes",
     "  --clients 64    connections\n"
     "  --depth 1       commands under way on each\n"
     "  --rate N        instead: N commands a second are due, whatever the nodes make of it\n"
     "  --stale         reads are answered from what a node has (READONLY)\n"
     "  --wait N        writes count once N other members hold them (WAIT)\n"
     "  --seconds 5     Ctrl-C ends it early\n"
     "  --size 256      bytes of a value\n"
     "  --keys 100000   different ones",
     "bench\nbench get --clients 256 --ns carts\nbench --rate 2000 --json"},
    {"version", "", "of this program", "", "version"},
};

constexpr const char* kOptions = R"(
--dir FOLDER      of a cluster on this machine; else quorate-dev. `dev` works on that one
--at HOST:PORT,…  nodes of any cluster, which all other verbs can ask; also from the environment, as
                  QUORATE_AT. Else the local one is asked, or whatever answers at 127.0.0.1:7001 to 7003
--ns NAMESPACE    of get, put, del, range, bench: instead of `default`
--json            for programs: one value; with --watch, and of verify, a value a line as it comes.
                  What went wrong is {"error": …, "exit": …}, there, too. Bytes that are no text are
                  {"base64": …}

nodes that want to know who asks (also from the environment, as QUORATE_USER, QUORATE_PASSWORD):
  --user NAME --password-file FILE           its first line; on a command line others could read it

nodes that speak TLS (each also from the environment, as QUORATE_CACERT, QUORATE_CERT, QUORATE_KEY):
  --tls                                      their certificates have to name the HOST of --at, and come from an
                                             authority that this machine trusts
  --cacert FILE                              or from this one: your own
  --cert FILE --key FILE                     show this certificate, where nodes ask for one

exit codes: 0 done; 1 refused, not there, or found to be wrong; 64 wrong usage; 69 nobody answers;
74 the output cannot be written; 130 interrupted.
)";

}  // namespace

const Topic* FindTopic(const std::vector<std::string>& words) {
  const std::string first = words.empty() ? "" : words[0];
  const std::string both = words.size() < 2 ? first : first + " " + words[1];
  for (const Topic& topic : kTopics) {
    if (topic.verb == first || topic.verb == both) return &topic;
  }
  return nullptr;
}

std::string HelpOf(const Topic& topic) {
  const auto part = [](const char* text) {
    return *text == '\0' ? "" : absl::StrCat("\n", text, "\n");
  };
  std::string examples;
  for (std::istringstream lines(topic.examples); !lines.eof();) {
    std::string line;
    std::getline(lines, line);
    absl::StrAppend(&examples, "  ", CommandLine(line), "\n");
  }
  return absl::StrCat("quorate ", topic.verb, *topic.syntax == '\0' ? "" : " ", topic.syntax,
                      "\n  ", topic.about, "\n", part(topic.details), "\nexamples:\n", examples,
                      "\n--dir, --at, --json, users, TLS and exit codes: ", CommandLine("help"),
                      "\n");
}

std::string HelpOfAll() {
  std::string text = "quorate: ask a cluster, or run one on this machine\n\n";
  for (const Topic& topic : kTopics) {
    const std::string call =
        absl::StrCat("  ", topic.verb, *topic.syntax == '\0' ? "" : " ", topic.syntax);
    absl::StrAppend(
        &text, call,
        call.size() < 44 ? std::string(44 - call.size(), ' ') : "\n" + std::string(44, ' '),
        topic.about, "\n");
  }
  return absl::StrCat(text, "\nexamples of a verb: ", CommandLine("help dev up"), "\n", kOptions);
}

}  // namespace quorate::cli
