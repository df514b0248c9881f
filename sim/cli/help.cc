#include "sim/cli/cli.h"

namespace quorate::sim {
namespace {

constexpr HelpTopic kSubcommands[] = {
    {"run", "[PATH...]", "run many simulations, by default of the standard suite",
     R"(Runs N simulations of the given scenarios (files, or directories of *.json), or of the standard suite. Run i, counted
from 0, uses seed S + i. The files take turns, by their `weight`. Prints the result, with a replay command for the first
failures. The result does not depend on -j.

  --example NAME    run a bundled example: starter, three_zones, lost_zone, or lying_disk or two_zones, which fail
                    by design
  --seeds N         total number of simulations (default 100)
  --first-seed S    seed of run 0 (default: random, and printed)
  -j N              worker processes (default: one per core)
  --shard I/N       do only the runs with i mod N = I, to spread a suite over machines; needs --first-seed; see merge
  --fail-fast       stop at the first failure
  --strict          exit with code 4 if there is a warning, such as a scheduled action that never took effect
  --time-limit S    stop after S seconds of real time, with exit code 124
  --run-limit S     stop a single simulation after S seconds of real time (default 600)
  --json FILE       write the summary as JSON
  --junit FILE      write every simulation as a JUnit test case; the file has a failure unless the exit code is 0
  --shrink S        shrink the first failure of each kind with up to S seconds of work (default 30; 0 disables it).
                    Work is counted in events, so a busy machine takes longer and gives the same result
  --out DIR         write a directory for each kind of failure, with a report (story.txt), its page
                    (report.html), the smallest failing scenario (shrunk.json), traces, histories and test cases
                    (default: quorate-sim-failures, unless --shrink is 0)
  --verbose         also print every fault, outcome of the schedule, check and mark, and the coverage
  --quiet, -q       print only failures and missed requirements (GATE)
  --ignore-check ID[,ID...]   count violations of these checks without failing; an ASSERT still ends its run
  --without PATH[,PATH...]    disable these faults in every run. PATH is a scenario key or group, such as
                    network.loss, process.crash, clocks or workload.ops.transfer; cluster.options restores the
                    engine's default limits. Schedules and all other choices are unchanged)",
     R"(run --seeds 1000 -j2
run scenarios/smoke --seeds 10000 --first-seed 1 --shard 0/4 --junit smoke.xml --out failures
run my.json --seeds 500 --fail-fast
run scenarios/smoke --seeds 500 --ignore-check I-41,I-42 --without process.crash)"},
    {"test", "[PATH...] --client COMMAND",
     "run your own Redis or etcd client programs against a simulated cluster",
     R"(Runs programs that use a Redis or etcd client against a simulated cluster with faults. Their clocks, sleeps and
timeouts follow simulated time, which stands still while a program computes, so a failure repeats with its seed. A
program that exits with a code other than 0 fails the run. The failure is shrunk, drawn, and written to files that
replay without the programs.

  --client COMMAND  the shell command of each client
  --clients N       how many run together (default 3)
  --service COMMAND a server or daemon, which runs until after the check; without --client, faults last until the horizon
  --services N      how many instances (default 2)
  --ready COMMAND   is repeated for each instance until it succeeds; by default, an instance is ready when it listens
  --setup COMMAND   runs first, before the faults
  --check COMMAND   runs last, when the clients have exited and the cluster has healed
  --kill            kill clients just before or after a command, and services at any time, and start them again
  --restart         send SIGTERM to one service after the other, also during faults, and start each again when it exits
  --refuse          refuse connections for some seconds, as a node does while it restarts
  --silence         let connections fall silent for good, so that only a timeout ends the wait
  --clock-skew D    the most by which the programs' clocks differ or step, like 500ms; 0 keeps them right (default: the
                    scenario's programs.clock_skew, which is 30s in the bundled ones)
  --concurrent      a seed need not repeat; automatic for a run with etcd, or with commands in flight at once
  --real-time       pace the run by real time, for Go and static programs; automatic if they use etcd
  --date DATE       when the programs start, like 2030-12-31T23:59:30Z, or now: the real date of each run (default: the
                    real date of the suite's start plus the clock skew, or that of a recorded run; now for Go and
                    static programs)
  --no-preload      leave the programs' clocks and random bytes alone
  --program-timeout S   a program hangs after S seconds of real time without a command, also while it starts (default 10)
  --example NAME    a bundled scenario instead of PATH: application (default; leader changes, partitions, crashes,
                    reset connections, lost replies, held commands, paused clients and wrong clocks),
                    application_eventual (the same in an eventual namespace), application_switch (with mode
                    switches) or application_harsh (with kills, restarts, refused and silent connections, and
                    commands that arrive after a reset)
  --seeds N, --first-seed S, -j N, --shard I/N, --fail-fast, --strict, --time-limit S, --run-limit S, --json FILE,
  --junit FILE, --shrink S (default 60), --out DIR, --verbose, --quiet, --ignore-check ID[,ID...],
  --without PATH[,PATH...]   as for run

environment of a program
  QUORATE_URL       redis://127.0.0.1:PORT
  QUORATE_ETCD      http://127.0.0.1:PORT, with etcd's API on the same keys
  QUORATE_RESTARTS  how often this client or service has been started again
  QUORATE_CLIENT    its number, from 0; QUORATE_CLIENTS is the number of clients
  QUORATE_PORTS     the services' ports on 127.0.0.1, with commas; QUORATE_SERVICES is their number
  PORT              of a service: its own; QUORATE_SERVICE is its number, from 0
  QUORATE_SEED      the seed of the run, for the program's own random choices
  QUORATE_DIR       an empty directory that the programs of this run share

commands that the simulator answers
  SIM.TIME          the true simulated time, in Unix milliseconds
  SIM.SLEEP ms      waits on the simulated clock
  SIM.EVENT text    records an event; SIM.EVENTS lists all, each as time, program number and text
  SIM.ASSERT condition [message]   fails the run if the condition is 0, false or empty

exit codes: 1 a program failed; 2 one is stuck; 3 one is not deterministic; 64 one cannot start; 124 one hangs or floods.)",
     R"(test --client 'python3 worker.py' --clients 3 --check 'python3 audit.py' --seeds 200
test quorate-sim-failures/safety-CHECK/shrunk.json --client 'python3 worker.py' --check 'python3 audit.py')"},
    {"explore", "[PATH...]", "search by branching from earlier runs; finds no more than run",
     R"(Searches the given scenarios, or the standard suite, for failures. It finds no more bugs than run. It prefers
scenarios that reach rare marks, redraws the settings of such runs, and branches from them with other random choices
and extra faults. The result depends on the first seed, the number of runs and the corpus, not on -j.
A failure is printed as a replay command, and written to --out as resolved.json, which needs no seed.

  --runs N          total number of simulations (default 1000; --seeds means the same)
  --time-limit S    stop after S seconds of real time, which is no error; without --runs, it is the only limit
  --first-seed S    seed of the search (default: random, and printed)
  --corpus DIR      start from the runs that earlier explorations kept there, and keep this one's
  --shard I/N       do one of N independent shares of the runs; needs --first-seed; see merge
  -j N, --example NAME, --fail-fast, --strict, --run-limit S, --json FILE, --junit FILE, --shrink S, --out DIR,
  --verbose, --quiet, --ignore-check ID[,ID...], --without PATH[,PATH...]   as for run

Required marks and client bounds are not judged, because the runs are no fair sample.)",
     R"(explore --time-limit 600 --corpus corpus
explore my.json --runs 20000 --first-seed 1 --shard 0/4 --json shard-0.json --out failures)"},
    {"init", "[FILE] [--example NAME]", "write a scenario to start from",
     R"(Writes a scenario to edit and run, by default starter.json. It does not overwrite a file.

  --example NAME    the bundled example to copy: starter (default), three_zones, two_zones, lost_zone, lying_disk,
                    or one for test: application, application_eventual, application_switch or application_harsh)",
     R"(init my.json
run my.json)"},
    {"replay", "FILE", "run one simulation, optionally with its trace",
     R"(Runs one simulation and prints its verdict, after the failure report if it fails.
The same file, seed and program give the same digest.

  --example NAME    run a bundled example instead of FILE
  --seed N          the seed (default 1)
  --trace           print a line for each event before the result
  --verify DIGEST   exit with code 3 if the digest differs
  --history FILE    write the clients' requests and replies, one JSON object per line
  --test FILE       write a GoogleTest case that replays the inputs on the engine alone; run it with tools/dev case
  --digest          print only the digest
  --strict          exit with code 4 if the run passes with a warning
  --verbose         print every counter
  --variation TEXT  the branches and redrawn settings of a run that explore found, as it prints them
  --ignore-check ID[,ID...], --without PATH[,PATH...]   as for run)",
     R"(replay scenarios/smoke/wide.json --seed 4711
replay scenarios/smoke/wide.json --seed 4711 --trace | less
replay scenarios/smoke/wide.json --seed 4711 --verify 0123456789abcdef)"},
    {"report", "FILE --html OUT", "draw one simulation as an HTML page",
     R"(Runs one simulation and draws it as one HTML page that needs no network: roles, modes, messages, faults, client
operations, and the steps that lead to a violation. The exit code is that of replay.

  --html OUT        the page to write
  --example NAME    run a bundled example instead of FILE
  --seed N          the seed (default 1); a resolved scenario needs none
  --ignore-check ID[,ID...], --without PATH[,PATH...], --variation TEXT   as for replay)",
     R"(report starter.json --seed 7 --html run.html)"},
    {"why", "FILE", "find the step at which a failure became likely",
     R"(Branches a failing simulation at many times, with other random choices after each, and counts how often the same
failure follows. Prints the failure report, that probability over time, and the step at which it rose most.
After a branch, each scheduled fault and each deviation of a resolved scenario happens with probability 1/2.

  --example NAME    run a bundled example instead of FILE
  --seed N          the failing seed (default 1); a resolved scenario needs none
  --html FILE       write the run's page, with a chart of the probability
  --json FILE       write the probabilities as JSON
  --branches N      runs at each time (default: 10 to 100, fewer for a long run)
  --deadline S      stop after S seconds of real time with the result so far (default 60)
  -j N              worker processes (default: one per core)
  --ignore-check ID[,ID...], --without PATH[,PATH...], --variation TEXT   as for replay

exit codes: that of the failure; 64 if the simulation does not fail; 124 if nothing was measured within the deadline.)",
     R"(why scenarios/smoke/wide.json --seed 4711 --html why.html
why failures/safety-I-6/shrunk.json)"},
    {"shrink", "FILE", "reduce a failing simulation to few nodes, operations and faults",
     R"(Searches for the smallest simulation that fails in the same way: fewer nodes, clients, operations and faults, weaker
faults, simpler settings and rounder times. Writes it as a resolved scenario, which needs no seed, and prints its
failure report.

  --example NAME    run a bundled example instead of FILE
  --seed N          the failing seed (default 1); a resolved scenario needs none
  --work S          stop after S seconds of work with the best result so far (default 60, or the deadline). Work is
                    counted in simulated events, so the result depends neither on the machine nor on -j
  --deadline S      also stop after S seconds of real time (default: about 30 times the work)
  -j N              worker processes (default: one per core)
  --to FILE         output file, which always holds the smallest run so far
                    (default: the scenario's name plus ".shrunk.json", in the current directory)
  --html FILE       its page (default: the output file with the extension .html)
  --quiet, -q       print no progress
  --ignore-check ID[,ID...], --without PATH[,PATH...], --variation TEXT   as for replay

exit codes: that of the failure; 64 if the simulation does not fail; 124 if it does not end within the deadline.)",
     R"(shrink scenarios/smoke/wide.json --seed 4711
shrink failures/safety-I-6/resolved.json --work 600 --to scenarios/regress/lost_entry.json)"},
    {"resolve", "FILE", "write one simulation as a scenario that needs no seed",
     R"(Runs one simulation and writes it as a scenario with every random choice fixed: each operation, each fault, and each
frame or disk operation that deviated from the usual. The result gives the same digest with any seed.

  --example NAME    run a bundled example instead of FILE
  --seed N          the seed (default 1)
  --to FILE         output file (default: standard output)
  --ignore-check ID[,ID...], --without PATH[,PATH...], --variation TEXT   as for replay)",
     R"(resolve scenarios/smoke/wide.json --seed 4711 --to wide-4711.json
replay wide-4711.json)"},
    {"check", "HISTORY...", "check recorded histories for linearizability",
     R"(Checks recorded histories for linearizability with the simulator's checkers. The format is detected from the content:
Quorate's JSON lines (replay --history), Jepsen's EDN or Porcupine's text formats.

  --budget N        search steps per key before the verdict is "unknown" (default 10000000)
  --memory MB       memory of the search before the verdict is "unknown" (default 128)
  --html FILE       draw the smallest non-linearizable part of the first history that has one
  --strict          exit with code 4 if there is a warning: a history is empty, or most of its outcomes are unknown)",
     R"(check history.jsonl --html history.html
check store/latest/history.edn --budget 50000000)"},
    {"merge", "REPORT...", "combine the reports of a suite's shards",
     R"(Combines the JSON reports of all shards of a suite (run --shard I/N --first-seed S --json FILE) or of an
exploration. The output and exit code are those of the whole suite on one machine. Required marks, bounds and
warnings are judged only here. Reports of different suites (seeds, commit, scenarios), missing or duplicate shards and
inconsistent reports are refused.

  --json FILE       write the summary as JSON; must not be one of the inputs
  --strict          exit with code 4 if there is a warning
  --junit FILE      write every simulation as a JUnit test case
  --verbose         also print every fault, check and mark, and the coverage
  --quiet, -q       print only failures and missed requirements (GATE))",
     R"(merge shard-0.json shard-1.json shard-2.json shard-3.json --junit smoke.xml)"},
    {"schema", "[--markdown]", "print the JSON Schema of scenario files",
     R"(Prints the JSON Schema (draft 2020-12) of scenario files, with each key's unit, default and meaning.

  --markdown        print a reference page instead, which also lists schedule actions and the common marks)",
     R"(schema > scenario.schema.json
schema --markdown > docs/reference/simulator-reference.md)"},
};

constexpr const char* kGeneral = R"(  COMMAND --help                   show options and examples
  --version

The directories of output files are created if they are missing.
To see a failure found, shrunk and drawn: quorate-sim run --example lying_disk

exit codes
  0 pass   1 safety   2 liveness   3 non-determinism   4 missed requirement or, with --strict, a warning   5 unknown
  64 bad command line or scenario, or an output that cannot be written   70 bug in the simulator
  124 out of time   130 interrupted
)";

}  // namespace

std::span<const HelpTopic> Subcommands() { return kSubcommands; }

std::string HelpText(const std::string& verb) {
  if (const HelpTopic* topic = FindHelpTopic(kSubcommands, verb))
    return RenderHelpTopic(*topic, "quorate-sim ", "quorate-sim ");
  if (!verb.empty()) return "";
  return "quorate-sim: randomized fault simulations of a Quorate cluster, each repeatable from its "
         "seed\n\ncommands:\n" +
         ListHelpTopics(kSubcommands, 35) + kGeneral;
}

std::string ReleaseNumber() { return QUORATE_VERSION; }
std::string VersionText(const std::string& commit) {
  return "quorate-sim " QUORATE_VERSION " (commit " + commit + "), scenario format 1\n";
}

}  // namespace quorate::sim
