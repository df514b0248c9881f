// The reader: what a file may say, what it means if it says nothing, and the one line for each
// mistake.
#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <string>

#include "sim/scenario/fields.h"
#include "sim/scenario/scenario.h"

namespace quorate::sim::scenario_reader_test {
namespace {

constexpr std::int64_t kMs = 1'000'000;

// A file that is right but for `more`, which may name any key but format and about.
std::string With(const std::string& more) {
  return R"({"format":1,"about":"A story.")" + (more.empty() ? "" : "," + more) + "}";
}

std::string ErrorOf(const std::string& text) {
  const absl::StatusOr<Scenario> scenario = ParseScenario(text, "x.json");
  return scenario.ok() ? "accepted" : std::string(scenario.status().message());
}

RunConfig Drawn(const std::string& more, std::uint64_t seed = 1) {
  const absl::StatusOr<Scenario> scenario = ParseScenario(With(more), "x.json");
  EXPECT_TRUE(scenario.ok()) << scenario.status();
  return scenario.ok() ? Draw(*scenario, seed) : RunConfig{};
}

std::string ManyKeys(int count) {
  std::string keys;
  for (int i = 0; i < count; ++i) keys += ",\"k" + std::to_string(i) + "\":1";
  return keys;
}

std::string ManyHeals(int count) {
  std::string heals;
  for (int i = 0; i < count; ++i) {
    heals += std::string(i == 0 ? "" : ",") + R"({"at":"1s","do":"heal"})";
  }
  return heals;
}

struct Mistake {
  const char* what;
  std::string text;
  std::string line;
};

class ScenarioMistake : public ::testing::TestWithParam<Mistake> {};

TEST_P(ScenarioMistake, IsOneLineWithPathAndReason) {
  const std::string error = ErrorOf(GetParam().text);
  EXPECT_EQ(error, "x.json: " + GetParam().line);
  EXPECT_EQ(error.find('\n'), std::string::npos);
}

const Mistake kMistakes[] = {
    // ---- no JSON at all
    {"Empty", "", "$: the file is empty"},
    {"Blank", " \n\t ", "$: the file is empty"},
    {"CutOffInAKey", R"({"format":1,"abo)",
     "format: the file ends unexpectedly at line 1, column 17"},
    {"CutOffInAnObject", R"({"format":1,"network":{"loss":0.1)",
     "network.loss: the file ends unexpectedly at line 1, column 34"},
    {"CutOffInAList", "{\"format\":1,\n\"schedule\":[{\"at\":\"1s\"},",
     "schedule[0]: the file ends unexpectedly at line 2, column 25"},
    {"CutOffBehindAColon", R"({"format":)",
     "format: the file ends unexpectedly at line 1, column 11"},
    {"NumberWithoutBounds", With(R"("network":{"loss":1e400})"),
     "network.loss: a number out of range at line 1, column 54"},
    {"KeysWithoutEnd", R"({"format":1)" + ManyKeys(2'000) + "}", "$: more than 1000 keys"},
    {"KeyWithoutEnd", With("\"" + std::string(100'000, 'k') + "\":1"), std::string(700, 'k') + "…"},
    {"NoColon", "{\"format\" 1}", "format: invalid JSON at line 1, column 11"},
    {"SecondLine", "{\"format\":1,\n  \"about\": nope}",
     "about: invalid JSON at line 2, column 13"},
    {"TwoDocuments", R"({"format":1} {})", "$: invalid JSON at line 1, column 14"},
    {"AfterAComment", "// hello\n# {}", "$: invalid JSON at line 2, column 1"},
    {"BadUtf8", "{\"\xff\":1}", "$: invalid JSON at line 1, column 3"},
    {"Deep", std::string(100, '['),
     "$[0][0][0][0][0][0][0][0][0][0][0][0][0][0][0][0][0][0][0][0][0][0][0][0][0][0][0][0][0][0]["
     "0]: more than 32 levels deep"},
    {"NotAnObject", "[1]", "$: must be an object"},
    {"HugeNumber", R"({"format":1e999})", "format: a number out of range at line 1, column 15"},
    // ---- the whole
    {"NoFormat", R"({"about":"x"})", "format: is missing; it must be 1"},
    {"OtherFormat", R"({"format":2,"about":"x"})", "format: must be 1"},
    {"NoAbout", R"({"format":1})", "about: is missing: describe the scenario in one sentence"},
    {"EmptyAbout", R"({"format":1,"about":""})", "about: must not be empty"},
    // ---- resolved scenarios
    {"ResolvedOfAnotherVersion", With(R"("resolved":2)"),
     "resolved: must be 1, the version of resolved scenarios that this program reads (or 0)"},
    {"ResolvedWithoutScript", With(R"("resolved":1)"), "script: is missing"},
    {"ScriptWithoutBounds", With(R"("resolved":1,"script":{})"),
     "script.bounds: is missing: the liveness bounds are required"},
    {"ScriptOfARandomScenario", With(R"("script":{})"),
     "script: is allowed only in resolved scenarios"},
    {"ResolvedWithChances", With(R"("resolved":1,"script":{},"network":{"loss":0.1})"),
     "network.loss: has no effect in a resolved scenario: `script` decides it"},
    {"ResolvedWithADraw", With(R"("resolved":1,"script":{},"cluster":{"nodes":{"swarm":[3,5]}})"),
     "cluster.nodes: must be a plain number: a resolved scenario has no random values"},
    {"ScriptKey", With(R"("resolved":1,"script":{"operation":[]})"),
     "script.operation: unknown key"},
    {"ScriptSeed", With(R"("resolved":1,"script":{"seed":"12"})"),
     "script.seed: must be sixteen hexadecimal digits"},
    {"ScriptNode", With(R"("resolved":1,"script":{"nodes":[{"node":4,"sync":"1ms"}]})"),
     "script.nodes[0].node: node 4 of 3"},
    {"ScriptLink", With(R"("resolved":1,"script":{"links":[{"link":"n1>n1","latency":"1ms"}]})"),
     "script.links[0].link: no such link: the ends must differ, and one must be a node"},
    {"ScriptDeviationOfNobody", With(R"("resolved":1,"script":{"deviations":[{"nth":1}]})"),
     "script.deviations[0]: needs either \"link\" or \"node\""},
    {"ScriptDeviationOfNothing",
     With(R"("resolved":1,"script":{"deviations":[{"node":1,"nth":1}]})"),
     "script.deviations[0]: names no deviation"},
    {"ScriptDeviationTwice",
     With(R"("resolved":1,"script":{"deviations":[{"node":1,"nth":1,"sync":"1ms","read":"1ms"}]})"),
     "script.deviations[0].read: is a second deviation in one entry"},
    {"ScriptCoreOfOneNodeTwice", With(R"("resolved":1,"script":{"heal":{"cores":[[1,1]]}})"),
     "script.heal.cores[0][1]: is given twice"},
    {"ScriptOperation",
     With(R"("resolved":1,"script":{"operations":[{"at":"1s","client":0,"node":1,"do":"stop"}]})"),
     "script.operations[0].do: must be one of put, put_if_absent, delete, cas, cas_version, "
     "increment, set_expiry, batch, get, range, open_session, create_namespace, drop_namespace, "
     "switch_mode, set_quota, replace_member, transfer, transactions, read_transactions, "
     "execute, execute_watched, watch, unwatch, wait, read, write, close, read_slowly, "
     "allow_fallback, deny_fallback, start_fallback, clear_late_writes, lww_hashes, "
     "strong_hashes"},
    {"ScriptOperationOfNobody",
     With(R"("resolved":1,"script":{"operations":[{"at":"1s","do":"get","key":"k"}]})"),
     "script.operations[0].node: is missing"},
    {"ScriptOperationElsewhere",
     With(
         R"("resolved":1,"script":{"operations":[{"node":1,"do":"get","key":"k","namespace":"x"}]})"),
     "script.operations[0].namespace: no namespace \"x\" in this scenario"},
    // ---- links of a schedule
    {"CutOfNothing", With(R"("schedule":[{"at":"1s","do":"cut","links":[]}])"),
     "schedule[0].links: must be a list of links, like \"n1>n2\""},
    {"CutOfNoLink", With(R"("schedule":[{"at":"1s","do":"cut","links":["n1-n2"]}])"),
     "schedule[0].links[0]: must be a link, like \"n1>n2\" or \"c0>n1\""},
    {"CutTwice", With(R"("schedule":[{"at":"1s","do":"cut","links":["n1>n2","n1>n2"]}])"),
     "schedule[0].links[1]: is given twice"},
    {"CutOfAStranger", With(R"("schedule":[{"at":"1s","do":"cut","links":["n1>n9"]}])"),
     "schedule[0].links[0]: node 9 of 3"},
    {"CutOfAnUnknownClient", With(R"("schedule":[{"at":"1s","do":"cut","links":["c9>n1"]}])"),
     "schedule[0].links[0]: client 9 of 4, counted from 0"},
    {"DisconnectedFromItself",
     With(R"("schedule":[{"at":"1s","do":"disconnect","node":2,"peer":2}])"),
     "schedule[0].peer: must be another node"},
    {"SwizzleThatEndsBefore",
     With(
         R"("schedule":[{"at":"1s","do":"swizzle","steps":[{"node":1,"after":"2s","until":"1s"}]}])"),
     "schedule[0].steps[0].until: must be later than `after`"},
    {"CrashThatLosesLess", With(R"("schedule":[{"at":"1s","do":"crash","node":1,"lose":"half"}])"),
     "schedule[0].lose: must be \"log\", \"map\", \"all\", \"to_image\", \"row\", \"old_map\", "
     "\"strong_row\", \"origins\", \"to_memory_image\" or \"to_copy\""},
    {"Expect", With(R"("expect":"fail")"),
     "expect: must be \"pass\"; others are not supported yet"},
    // ---- keys
    {"UnknownTopLevelKey", With(R"("netwrok":{})"),
     "netwrok: unknown key; did you mean \"network\"?"},
    {"UnknownKey", With(R"("network":{"los":0.1})"),
     "network.los: unknown key; did you mean \"loss\"?"},
    {"UnknownKeyFarFromAll", With(R"("network":{"zzzzzzzz":0.1})"),
     "network.zzzzzzzz: unknown key"},
    {"DuplicateKey", With(R"("network":{"loss":0.1,"loss":0.2})"), "network.loss: is given twice"},
    {"DuplicateTopLevelKey", With(R"("time":{},"time":{})"), "time: is given twice"},
    {"KeyWithNewline", With(R"("a\nb":1)"), "a\\x0ab: unknown key"},
    {"GroupIsANumber", With(R"("network":3)"), "network: must be an object"},
    {"FaultIsANumber", With(R"("disk":{"full":3})"),
     "disk.full: must be an object, or 0 for never"},
    {"FaultWithoutMtbf", With(R"("disk":{"full":{"for":"1s"}})"),
     "disk.full.mtbf: is missing: without it this fault never happens"},
    // ---- units
    {"NoUnit", With(R"("time":{"horizon":60})"),
     "time.horizon: needs a unit, like \"250ms\" (units: ns, us, ms, s, min, h)"},
    {"NoUnitInText", With(R"("time":{"horizon":"60"})"),
     "time.horizon: needs a unit, like \"250ms\" (units: ns, us, ms, s, min, h)"},
    {"WrongUnit", With(R"("time":{"horizon":"60d"})"),
     "time.horizon: wrong unit \"d\"; it must be like \"250ms\" (units: ns, us, ms, s, min, h)"},
    {"UnitOfAnotherKind", With(R"("time":{"horizon":"64KiB"})"),
     "time.horizon: wrong unit \"KiB\"; it must be like \"250ms\" (units: ns, us, ms, s, min, h)"},
    {"SpaceBeforeUnit", With(R"("time":{"horizon":"60 s"})"),
     "time.horizon: wrong unit \" s\"; it must be like \"250ms\" (units: ns, us, ms, s, min, h)"},
    {"NoNumber", With(R"("time":{"horizon":"soon"})"),
     "time.horizon: \"soon\" is not a number; it must be like \"250ms\" (units: ns, us, ms, s, "
     "min, h)"},
    {"Plus", With(R"("time":{"horizon":"+1s"})"),
     "time.horizon: \"+1s\" is not a number; it must be like \"250ms\" (units: ns, us, ms, s, min, "
     "h)"},
    {"DotWithoutDigits", With(R"("time":{"horizon":"1.s"})"),
     "time.horizon: \"1.s\" is not a number; it must be like \"250ms\" (units: ns, us, ms, s, min, "
     "h)"},
    {"ProbabilityWithUnit", With(R"("network":{"loss":"3%"})"),
     "network.loss: must be a number without a unit, like 0.03"},
    {"CountWithUnit", With(R"("cluster":{"nodes":"3"})"),
     "cluster.nodes: must be a number without a unit, like 8"},
    {"BrokenCount", With(R"("cluster":{"nodes":2.5})"), "cluster.nodes: must be a whole number"},
    {"DriftWithoutUnit", With(R"("clocks":{"drift":200})"),
     "clocks.drift: needs a unit, like \"200ppm\" (unit: ppm)"},
    {"RateWithoutUnit", With(R"("workload":{"rate":20})"),
     "workload.rate: needs a unit, like \"20/s\" (units: /s, /min, /h)"},
    {"SizeInKb", With(R"("network":{"capacity":"64kB"})"),
     "network.capacity: wrong unit \"kB\"; it must be like \"64KiB\" (units: B, KiB, MiB, GiB), or "
     "\"unlimited\""},
    {"DurationIsAList", With(R"("time":{"horizon":[1]})"),
     "time.horizon: must be like \"250ms\" (units: ns, us, ms, s, min, h)"},
    {"FlagIsANumber", With(R"("budget":{"over_budget":0})"),
     "budget.over_budget: must be true or false"},
    {"WordOutOfTheList", With(R"("disk":{"crash_unsynced":"lose"})"),
     "disk.crash_unsynced: must be one of the allowed values: \"keep\", \"lose-suffix\", "
     "\"lose-all\""},
    // ---- ranges and digits
    {"NegativeDuration", With(R"("time":{"warm_up":"-1s"})"),
     "time.warm_up: must be between \"0ns\" and \"1h\""},
    {"ZeroMtbf", With(R"("process":{"crash":{"mtbf":"0s"}})"),
     "process.crash.mtbf: must be between \"1ms\" and \"1h\""},
    {"ProbabilityAboveOne", With(R"("network":{"loss":1.5})"),
     "network.loss: must be between 0 and 1"},
    {"NegativeProbability", With(R"("network":{"loss":-0.1})"),
     "network.loss: must be between 0 and 1"},
    {"TooManyNodes", With(R"("cluster":{"nodes":10})"), "cluster.nodes: must be between 1 and 9"},
    {"NoNodes", With(R"("cluster":{"nodes":0})"), "cluster.nodes: must be between 1 and 9"},
    {"TooFineProbability", With(R"("network":{"loss":0.0000000001})"),
     "network.loss: too many digits"},
    {"TooManyDigits", With(R"("network":{"loss":0.1234567890123456789})"),
     "network.loss: too many digits"},
    {"BelowNanoseconds", With(R"("time":{"warm_up":"0.1ns"})"), "time.warm_up: too many digits"},
    {"TooFineRate", With(R"("workload":{"rate":"0.0000001/s"})"), "workload.rate: too many digits"},
    {"NineteenDigits", With(R"("time":{"warm_up":"1234567890123456789ns"})"),
     "time.warm_up: \"1234567890123456789ns\" is too many digits; it must be like \"250ms\" "
     "(units: ns, us, ms, s, min, h)"},
    {"Overflow", With(R"("time":{"warm_up":"999999999999h"})"), "time.warm_up: out of range"},
    {"BigInteger", With(R"("cluster":{"nodes":123456789012345678901234567890})"),
     "cluster.nodes: too many digits"},
    // ---- draws and distributions
    {"SwarmUpsideDown", With(R"("network":{"loss":{"swarm":[0.2,0.1]}})"),
     "network.loss.swarm: the lowest is above the highest"},
    {"SwarmOfThree", With(R"("network":{"loss":{"swarm":[0,0.1,0.2]}})"),
     "network.loss.swarm: must be [lowest, highest]"},
    {"SwarmWithBadUnit", With(R"("time":{"horizon":{"swarm":["1s","2x"]}})"),
     "time.horizon.swarm[1]: wrong unit \"x\"; it must be like \"250ms\" (units: ns, us, ms, s, "
     "min, h)"},
    {"UnknownScale", With(R"("network":{"loss":{"swarm":[0,0.1],"scale":"cubic"}})"),
     "network.loss.scale: must be \"linear\", \"log\" or \"skewed\""},
    {"LogFromZero", With(R"("network":{"loss":{"swarm":[0,0.1],"scale":"log"}})"),
     "network.loss.swarm: a \"log\" scale must begin above zero"},
    {"UnknownKeyOfADraw", With(R"("network":{"loss":{"swarm":[0,0.1],"of":0.4}})"),
     "network.loss.of: unknown key"},
    {"OffAboveOne", With(R"("network":{"loss":{"swarm":[0,0.1],"off":2}})"),
     "network.loss.off: must be between 0 and 1"},
    {"NoDraw", With(R"("network":{"loss":{"off":0.5}})"),
     "network.loss: a draw needs \"swarm\" or \"one_of\""},
    {"EmptyOneOf", With(R"("cluster":{"nodes":{"one_of":[]}})"),
     "cluster.nodes.one_of: must be a list of at least one value"},
    {"DistForADraw", With(R"("network":{"loss":{"dist":"exp","mean":0.1}})"),
     "network.loss: a draw needs \"swarm\" or \"one_of\""},
    {"UnknownDist", With(R"("network":{"latency":{"dist":"gauss","mean":"1ms"}})"),
     "network.latency.dist: must be \"fixed\", \"uniform\", \"exp\", \"pareto\" or \"log\""},
    {"DistWithoutMean", With(R"("network":{"latency":{"dist":"exp","max":"1s"}})"),
     "network.latency: needs \"mean\""},
    {"UniformWithoutMax", With(R"("network":{"latency":{"dist":"uniform","min":"1s"}})"),
     "network.latency: needs \"min\" and \"max\""},
    {"MinAboveMax", With(R"("network":{"latency":{"dist":"uniform","min":"2s","max":"1s"}})"),
     "network.latency: min is above max"},
    {"MinAboveMean", With(R"("network":{"latency":{"dist":"exp","min":"2ms","mean":"1ms"}})"),
     "network.latency: min is above mean"},
    {"MeanAboveMax", With(R"("network":{"latency":{"dist":"exp","mean":"2s","max":"1s"}})"),
     "network.latency: mean is above max"},
    {"DrawnMeanAboveMax",
     With(R"("network":{"latency":{"dist":"exp","mean":{"swarm":["1ms","2s"]},"max":"1s"}})"),
     "network.latency: mean is above max"},
    {"PairUpsideDown", With(R"("process":{"restart":{"after":["2s","1s"]}})"),
     "process.restart.after: the lowest is above the highest"},
    {"PairOfOne", With(R"("process":{"restart":{"after":["2s"]}})"),
     "process.restart.after: must be [lowest, highest]"},
    {"NegativePair", With(R"("process":{"restart":{"after":["-2s","1s"]}})"),
     "process.restart.after[0]: must be between \"0ns\" and \"1h\""},
    {"EventualDefault", With(R"("cluster":{"namespaces":[{"name":"default","mode":"eventual"}]})"),
     "cluster.namespaces[0].mode: must be \"strong\": the default namespace always starts strong"},
    {"UnknownMode", With(R"("cluster":{"namespaces":[{"name":"carts","mode":"lazy"}]})"),
     "cluster.namespaces[0].mode: must be \"strong\" or \"eventual\""},
    // ---- not supported yet
    {"Learners", With(R"("cluster":{"learners":1})"), "cluster.learners: not supported yet"},
    {"NoPreVote", With(R"("cluster":{"options":{"pre_vote":false}})"),
     "cluster.options.pre_vote: must be true: pre-vote is always on"},
    // ---- what nobody can bear is asked for twice
    {"LyingSync", With(R"("disk":{"lying_sync":0.1})"),
     "disk.lying_sync: requires \"over_budget\": true in budget"},
    {"AllWiped", With(R"("process":{"wipe":0.1},"budget":{"wiped":"all"})"),
     "budget.wiped: requires \"over_budget\": true in budget"},
    {"LyingSyncAt", With(R"("schedule":[{"at":"1s","do":"lying_sync","node":1}])"),
     "schedule[0].do: requires \"over_budget\": true in budget"},
    {"CorruptWhat", With(R"("schedule":[{"at":"1s","do":"corrupt","node":1,"store":"all"}])"),
     "schedule[0].store: must be \"log\" or \"map\""},
    // ---- what only the whole can tell
    {"WarmUpTooLong", With(R"("time":{"warm_up":"10s","horizon":"10s"})"),
     "time.warm_up: must end before time.horizon"},
    {"QuietTooLong", With(R"("time":{"quiet":{"every":"1s","for":"1s"}})"),
     "time.quiet.for: must be shorter than time.quiet.every"},
    {"ElectionTooShort",
     With(R"("cluster":{"options":{"heartbeat":"100ms","election_timeout":["150ms","300ms"]}})"),
     "cluster.options.election_timeout: must be at least two heartbeats"},
    {"ElectionTimeoutsTooClose",
     With(R"("cluster":{"options":{"election_timeout":["400ms","499ms"]}})"),
     "cluster.options.election_timeout: the maximum must be at least a quarter longer than the "
     "minimum, or elections keep splitting the vote"},
    {"OneElectionTimeout", With(R"("cluster":{"options":{"election_timeout":"400ms"}})"),
     "cluster.options.election_timeout: the maximum must be at least a quarter longer than the "
     "minimum, or elections keep splitting the vote"},
    {"RequestsTooShort", With(R"("cluster":{"options":{"request_timeout":"1599ms"}})"),
     "cluster.options.request_timeout: must be at least twice the maximum election timeout, or "
     "requests time out during every election"},
    {"ElectionsTooLong",
     With(R"("cluster":{"options":{"election_timeout":["1s","3s"],"request_timeout":"5s"}})"),
     "cluster.options.request_timeout: must be at least twice the maximum election timeout, or "
     "requests time out during every election"},
    {"AllSharesZero", With(R"("workload":{"ops":{"put":0}})"),
     "workload.ops: all weights could be 0"},
    {"DownMoreThanThereAre", With(R"("cluster":{"nodes":3},"budget":{"down":4})"),
     "budget.down: exceeds the number of nodes"},
    {"WipeWithoutBudget", With(R"("process":{"crash":{"mtbf":"1s"},"wipe":0.1})"),
     "budget.wiped: is \"none\": process.wipe would never happen"},
    {"BudgetWithoutWipe", With(R"("budget":{"wiped":1})"),
     "budget.wiped: has no effect without process.wipe"},
    {"WipedMoreThanThereAre",
     With(R"("cluster":{"nodes":3},"process":{"wipe":0.1},"budget":{"wiped":4})"),
     "budget.wiped: exceeds the number of nodes"},
    {"NamespaceTwice", With(R"("cluster":{"namespaces":[{"name":"a"},{"name":"a"}]})"),
     "cluster.namespaces[1].name: is given twice"},
    {"NamespaceName", With(R"("cluster":{"namespaces":[{"name":"A b"}]})"),
     "cluster.namespaces[0].name: must begin with a letter and contain only a-z 0-9 . _ -"},
    {"NamespaceNameOfAnExtraOne", With(R"("cluster":{"namespaces":[{"name":"extra1"}]})"),
     "cluster.namespaces[0].name: must not begin with \"extra\""},
    {"WipeWithoutCrashes", With(R"("process":{"wipe":0.1},"budget":{"wiped":1})"),
     "process.wipe: has no effect without process.crash or process.aimed_crash"},
    {"OldImageWithoutCrashes", With(R"("process":{"old_image":0.1})"),
     "process.old_image: has no effect without process.crash or process.aimed_crash"},
    {"SwizzleStepBeyondTheSwizzle",
     With(R"("schedule":[{"at":"1s","do":"swizzle","for":"1s","steps":[
       {"node":1,"after":"0s","until":"1s"},{"node":2,"after":"0s","until":"1001ms"}]}])"),
     "schedule[0].steps[1].until: must not be later than `for`"},
    {"StrongNamespaceConverges", With(R"("checks":{"converges":["default"]})"),
     "checks.converges: must be \"all\": the replicas of every namespace are compared"},
    {"CheckOfNoNamespace", With(R"("checks":{"linearizable":["orders"]})"),
     "checks.linearizable[0]: no namespace \"orders\" in this scenario"},
    {"MarkTwice", With(R"("marks":{"require":["leader.changed","leader.changed"]})"),
     "marks.require[1]: is given twice"},
    {"MarkMisspelt", With(R"("marks":{"require":["transfer.done","leader.chnaged"]})"),
     "marks.require[1]: \"leader.chnaged\" is not a mark; did you mean \"leader.changed\"?"},
    {"MarkCutOff", With(R"("marks":{"require":["snapshot.installed_after"]})"),
     "marks.require[0]: \"snapshot.installed_after\" is not a mark; did you mean "
     "\"snapshot.installed\"?"},
    {"MarkOfNothing", With(R"("marks":{"require":["x"]})"),
     "marks.require[0]: \"x\" is not a mark; quorate-sim schema lists them all"},
    // ---- the schedule
    {"NodeNineOfFive",
     With(R"("cluster":{"nodes":5},"schedule":[{"at":"1s","do":"crash","node":9}])"),
     "schedule[0].node: node 9 of 5"},
    {"NodeBeforeItsCluster",
     With(R"("schedule":[{"at":"1s","do":"crash","node":9}],"cluster":{"nodes":5})"),
     "schedule[0].node: node 9 of 5"},
    {"NodeThatMayNotExist",
     With(R"("cluster":{"nodes":{"swarm":[3,5]}},"schedule":[{"at":"1s","do":"crash","node":4}])"),
     "schedule[0].node: node 4 of 3 to 5"},
    {"NodeZero", With(R"("schedule":[{"at":"1s","do":"crash","node":0}])"),
     "schedule[0].node: node 0 of 3"},
    {"OverlappingGroups",
     With(R"("schedule":[{"at":"1s","do":"partition","groups":[[1,2],[3,2]]}])"),
     "schedule[0].groups[1][1]: node 2 is already in a group"},
    {"EmptyGroup", With(R"("schedule":[{"at":"1s","do":"partition","groups":[[1],[]]}])"),
     "schedule[0].groups[1]: must be a list of nodes"},
    {"OneGroupOfAll", With(R"("schedule":[{"at":"1s","do":"partition","groups":[[3,1,2]]}])"),
     "schedule[0].groups: all nodes are in one group, so nothing is partitioned"},
    {"ScheduleWithoutEnd", With("\"schedule\":[" + ManyHeals(1'001) + "]"),
     "schedule: more than 1000 entries"},
    {"NodeOfAGroup", With(R"("schedule":[{"at":"1s","do":"partition","groups":[[1],[7]]}])"),
     "schedule[0].groups[1][0]: node 7 of 3"},
    {"NoGroups", With(R"("schedule":[{"at":"1s","do":"partition"}])"),
     "schedule[0].groups: is missing"},
    {"UnknownAction", With(R"("schedule":[{"at":"1s","do":"explode"}])"),
     "schedule[0].do: must be one of partition, isolate, cut, clog, swizzle, disconnect, heal, "
     "crash, wipe, restart, pause, clock_step, clock_freeze, disk_slow, "
     "disk_stall, disk_full, read_errors, write_errors, drop_large, drop_messages, "
     "sync_error, write_error, "
     "map_error, corrupt, damage, image, "
     "old_image, "
     "lying_sync, transfer, change_members, foreign_hello, "
     "put, get, delete, drop_namespace, switch_mode, replace_member, allow_fallback, "
     "deny_fallback, start_fallback, clear_late_writes, add_member, remove_member, hand_over, "
     "reset_clock, create_namespace, flush_namespace, inspect_namespace, set_quota, set_history, "
     "compact_history, list_conflicts"},
    {"DropsWithoutANamespaceToDrop", With(R"("workload":{"ops":{"put":1,"drop_namespace":1}})"),
     "workload.ops.drop_namespace: has no effect without a namespace besides \"default\""},
    {"AbsenteesOfASwitchToEventual",
     With(R"("schedule":[{"at":"9s","do":"switch_mode","to":"eventual","without":[3]}])"),
     "schedule[0].without: is only for a switch to strong"},
    {"SwitchToNoMode", With(R"("schedule":[{"at":"9s","do":"switch_mode","to":"lazy"}])"),
     "schedule[0].to: must be \"strong\" or \"eventual\""},
    {"DropOfTheDefaultNamespace",
     With(R"("schedule":[{"at":"1s","do":"drop_namespace","node":1,"namespace":"default"}])"),
     "schedule[0].namespace: \"default\" cannot be dropped"},
    {"NoAction", With(R"("schedule":[{"at":"1s"}])"), "schedule[0].do: must name an action"},
    {"NoTime", With(R"("schedule":[{"do":"heal"}])"), "schedule[0]: needs either \"at\" or \"on\""},
    {"TwoTimes", With(R"("schedule":[{"at":"1s","on":{"mark":"leader.changed"},"do":"heal"}])"),
     "schedule[0]: needs either \"at\" or \"on\""},
    {"TimeBehindTheEnd", With(R"("time":{"horizon":"5s"},"schedule":[{"at":"6s","do":"heal"}])"),
     "schedule[0].at: is after the end of chaos (time.horizon)"},
    {"NegativeTime", With(R"("schedule":[{"at":"-1s","do":"heal"}])"),
     "schedule[0].at: must not be negative"},
    {"NegativeFor", With(R"("schedule":[{"at":"1s","do":"crash","node":1,"for":"-1s"}])"),
     "schedule[0].for: must not be negative"},
    {"ForWhereNothingLasts", With(R"("schedule":[{"at":"1s","do":"heal","for":"1s"}])"),
     "schedule[0].for: unknown key of \"heal\""},
    {"UnknownKeyOfAnAction", With(R"("schedule":[{"at":"1s","do":"crash","node":1,"by":"1s"}])"),
     "schedule[0].by: unknown key of \"crash\""},
    {"MarkWithoutName", With(R"("schedule":[{"on":{"nth":2},"do":"heal"}])"),
     "schedule[0].on.mark: is missing"},
    {"TriggerMisspelt", With(R"("schedule":[{"on":{"mark":"leader.change"},"do":"heal"}])"),
     "schedule[0].on.mark: \"leader.change\" is not a mark; did you mean \"leader.changed\"?"},
    {"MisspeltAction", With(R"("schedule":[{"at":"1s","do":"crsh","node":1}])"),
     "schedule[0].do: unknown action; did you mean \"crash\"?"},
    {"MarkZeroth", With(R"("schedule":[{"on":{"mark":"leader.changed","nth":0},"do":"heal"}])"),
     "schedule[0].on.nth: must be at least 1"},
    {"LeaderOfNothing", With(R"("schedule":[{"at":"1s","do":"crash","node":"$leader:carts"}])"),
     "schedule[0].node: no namespace \"carts\" in this scenario"},
    {"NodeByAnotherName", With(R"("schedule":[{"at":"1s","do":"crash","node":"leader"}])"),
     R"(schedule[0].node: must be a node, like 3 or "n3", "$leader" or "$leader:<namespace>")"},
    {"NodeNameWithMore", With(R"("schedule":[{"at":"1s","do":"crash","node":"n1x"}])"),
     R"(schedule[0].node: must be a node, like 3 or "n3")"},
    {"NodeNameOutOfRange", With(R"("schedule":[{"at":"1s","do":"crash","node":"n4"}])"),
     "schedule[0].node: node 4 of 3"},
    {"PutWithoutKey", With(R"("schedule":[{"at":"1s","do":"put","node":1,"value":"x"}])"),
     "schedule[0].key: is missing"},
};

INSTANTIATE_TEST_SUITE_P(Each, ScenarioMistake, ::testing::ValuesIn(kMistakes),
                         [](const ::testing::TestParamInfo<Mistake>& tested) {
                           return tested.param.what;
                         });

TEST(LoadScenario, RefusesAMissingFileAndAFolder) {
  const std::string folder = ::testing::TempDir();
  EXPECT_EQ(LoadScenario(folder + "/nothing.json").status().message(),
            folder + "/nothing.json: no such file");
  EXPECT_EQ(LoadScenario(folder).status().message(), folder + ": is a directory, not a scenario");
}

TEST(LoadScenario, NamesAScenarioAfterItsFile) {
  const std::string path = ::testing::TempDir() + "/some-name.json";
  std::ofstream(path) << With("");
  const absl::StatusOr<Scenario> scenario = LoadScenario(path);
  ASSERT_TRUE(scenario.ok()) << scenario.status();
  EXPECT_EQ(scenario->name, "some-name");
  EXPECT_EQ(scenario->file, path);
  EXPECT_EQ(scenario->about, "A story.");
}

TEST(LoadScenario, RefusesEveryPrefixOfEveryScenarioThatShips) {
  const char* const root = std::getenv("QUORATE_ROOT");
  const std::filesystem::path folder =
      std::filesystem::path(root != nullptr ? root : ".") / "scenarios";
  int files = 0;
  for (const auto& entry : std::filesystem::recursive_directory_iterator(folder)) {
    if (entry.path().extension() != ".json") continue;
    ++files;
    std::ifstream in(entry.path(), std::ios::binary);
    std::string text{std::istreambuf_iterator<char>(in), {}};
    text.erase(text.find_last_of('}') + 1);
    ASSERT_TRUE(ParseScenario(text, "x.json").ok()) << entry.path();
    for (std::size_t size = 0; size < text.size(); ++size) {
      const std::string error = ErrorOf(text.substr(0, size));
      const bool empty = error == "x.json: $: the file is empty";
      ASSERT_TRUE(empty || (error.starts_with("x.json: ") &&
                            error.find("the file ends unexpectedly at line ") != error.npos))
          << entry.path() << " cut at " << size << ": " << error;
      ASSERT_EQ(error.find('\n'), std::string::npos);
    }
  }
  EXPECT_GE(files, 9);
}

TEST(Defaults, InjectNothing) {
  const RunConfig config = Drawn("");
  EXPECT_EQ(config.cluster.nodes, 3);
  EXPECT_EQ(config.time.horizon_ns, 10'000 * kMs);
  EXPECT_TRUE(config.network.loss_parts.AlwaysZero());
  EXPECT_TRUE(config.process.crash_mtbf_ns.AlwaysZero());
  EXPECT_EQ(config.network.partition.mtbf_ns, 0);
  EXPECT_TRUE(config.disk.stall.mtbf_ns.AlwaysZero());
  EXPECT_TRUE(config.clocks.step_rate.AlwaysZero());
  EXPECT_EQ(config.budget.down, 1);
  ASSERT_EQ(config.namespaces.size(), 1u);
  EXPECT_EQ(config.namespaces[0].name, "default");
  EXPECT_EQ(config.checks.linearizable, std::vector<std::string>{"*"});
}

TEST(Defaults, OfTheEngineAreTheEnginesOwn) {
  const RunConfig config = Drawn("");
  const Options engine;
  EXPECT_EQ(config.cluster.options.heartbeat, engine.heartbeat);
  EXPECT_EQ(config.cluster.options.election_timeout_max, engine.election_timeout_max);
  EXPECT_EQ(config.cluster.options.snapshot_every, engine.snapshot_every);
  EXPECT_EQ(config.cluster.options.kv.max_sessions, engine.kv.max_sessions);
  EXPECT_EQ(config.cluster.options.max_inflight_bytes, engine.max_inflight_bytes);
}

TEST(Reader, TurnsEveryUnitIntoIntegers) {
  const RunConfig config = Drawn(R"(
      "time":{"horizon":"1.5min","warm_up":"0.25ms"},
      "cluster":{"nodes":5,"options":{"heartbeat":"50ms","election_timeout":["150ms","300ms"],"max_append_bytes":"1.5KiB"}},
      "clocks":{"drift":"-200ppm","step":{"rate":"0.02/s","size":"-1.5s"}},
      "network":{"loss":0.25,"duplicate":1,"corrupt":1e-3},
      "workload":{"rate":"90/min","skew":1.5})");
  EXPECT_EQ(config.time.horizon_ns, 90'000 * kMs);
  EXPECT_EQ(config.time.warm_up_ns, 250'000);
  EXPECT_EQ(config.cluster.options.election_timeout_min, Milliseconds(150));
  EXPECT_EQ(config.cluster.options.election_timeout_max, Milliseconds(300));
  EXPECT_EQ(config.cluster.options.max_append_bytes, 1536u);
  EXPECT_EQ(config.clocks.drift_ppm.At(NodeKey(NodeId(1))), -200);
  EXPECT_EQ(config.clocks.step_rate.At(NodeKey(NodeId(1))), 20'000);
  EXPECT_EQ(config.clocks.step_by_ns, FixedDist(-1'500 * kMs));
  EXPECT_EQ(config.network.loss_parts.At(1), kWhole / 4);
  EXPECT_EQ(config.network.duplicate_parts.At(1), kWhole);
  EXPECT_EQ(config.network.corrupt_parts.At(1), 4'294'967);
  EXPECT_EQ(config.workload.rate, 1'500'000);
  EXPECT_EQ(config.workload.skew_parts, kWhole + kWhole / 2);
  EXPECT_EQ(config.budget.down, 2);
}

TEST(Reader, SharesThatAreNotNamedAreZeroOnceOneIs) {
  EXPECT_GT(Drawn("").workload.get, 0);
  const RunConfig config = Drawn(R"("workload":{"ops":{"put":7}})");
  EXPECT_EQ(config.workload.put, 7);
  EXPECT_EQ(config.workload.get, 0);
  EXPECT_EQ(config.workload.transfer, 0);
  EXPECT_GT(config.network.partition.halves, 0) << "another group keeps its defaults";
}

TEST(Reader, AnEpisodeMayBeZeroForNever) {
  EXPECT_TRUE(Drawn(R"("disk":{"full":0,"stall":0})").disk.full.mtbf_ns.AlwaysZero());
}

TEST(Reader, UnderstandsTheSchedule) {
  const RunConfig config =
      Drawn(R"("cluster":{"nodes":5,"namespaces":[{"name":"orders"}]},"schedule":[
      {"at":"2s","do":"partition","groups":[[1],[2,3]],"for":"5s","one_way":true},
      {"at":"7s","do":"clock_step","node":2,"by":"-1.5s"},
      {"on":{"mark":"leader.changed","nth":3},"do":"crash","node":"$leader:orders","for":"1s"},
      {"at":"8s","do":"transfer","namespace":"orders","to":4},
      {"at":"9s","do":"isolate","node":"$leader","direction":"out_of"},
      {"at":"9s","do":"put","node":1,"namespace":"orders","key":"k","value":"v"}])");
  ASSERT_EQ(config.schedule.size(), 6u);
  EXPECT_EQ(
      config.schedule[0],
      (ScheduleEntry{AtTime{2'000 * kMs},
                     PartitionAction{{{NodeId(1)}, {NodeId(2), NodeId(3)}}, true}, 5'000 * kMs}));
  EXPECT_EQ(config.schedule[1],
            (ScheduleEntry{AtTime{7'000 * kMs}, ClockStepAction{NodeId(2), -1'500 * kMs}, 0}));
  EXPECT_EQ(config.schedule[2], (ScheduleEntry{OnMark{"leader.changed", 3},
                                               CrashAction{LeaderOf{"orders"}}, 1'000 * kMs}));
  EXPECT_EQ(config.schedule[3],
            (ScheduleEntry{AtTime{8'000 * kMs}, TransferAction{"orders", NodeId(4)}, 0}));
  EXPECT_EQ(config.schedule[4],
            (ScheduleEntry{AtTime{9'000 * kMs},
                           IsolateAction{LeaderOf{"default"}, Direction::kOutOf}, 0}));
  EXPECT_EQ(config.schedule[5],
            (ScheduleEntry{AtTime{9'000 * kMs},
                           OperationAction{NodeId(1), "orders", ScheduledOp::kPut, "k", "v"}, 0}));
}

TEST(Draws, AreTheSameForTheSameSeedAndOthersForAnother) {
  const std::string more = R"("time":{"horizon":{"swarm":["5s","20s"]}})";
  EXPECT_EQ(Drawn(more, 7).time.horizon_ns, Drawn(more, 7).time.horizon_ns);
  EXPECT_NE(Drawn(more, 7).time.horizon_ns, Drawn(more, 8).time.horizon_ns);
}

TEST(Draws, DoNotDependOnWhatElseTheFileSays) {
  const RunConfig alone = Drawn(R"("network":{"loss":{"swarm":[0,0.2]}})", 7);
  const RunConfig among = Drawn(
      R"("cluster":{"nodes":{"swarm":[1,9]}},"network":{"duplicate":0.1,"loss":{"swarm":[0,0.2]}})",
      7);
  EXPECT_EQ(alone.network.loss_parts.At(NodeKey(NodeId(1))),
            among.network.loss_parts.At(NodeKey(NodeId(1))));
}

TEST(Draws, SwitchAFaultOffInItsShareOfRuns) {
  const absl::StatusOr<Scenario> scenario = ParseScenario(
      With(
          R"("network":{"partition":{"mtbf":"5s","off":0.4}},"process":{"crash":{"mtbf":{"swarm":["1s","9s"]},"off":0.4}})"),
      "x.json");
  ASSERT_TRUE(scenario.ok()) << scenario.status();
  int partitions_off = 0;
  int crashes_off = 0;
  int both_off = 0;
  for (std::uint64_t seed = 0; seed < 5'000; ++seed) {
    const RunConfig config = Draw(*scenario, seed);
    const bool partition = config.network.partition.mtbf_ns == 0;
    const bool crash = config.process.crash_mtbf_ns.AlwaysZero();
    partitions_off += partition ? 1 : 0;
    crashes_off += crash ? 1 : 0;
    both_off += partition && crash ? 1 : 0;
  }
  EXPECT_NEAR(partitions_off, 2'000, 150);
  EXPECT_NEAR(crashes_off, 2'000, 150);
  EXPECT_NEAR(both_off, 800, 120) << "one fault's switch says nothing about another's";
}

// Stored: the outcome of every seed rests on these. A change here makes every seed mean something
// else.
TEST(Draws, HoldTheirGoldenNumbers) {
  const RunConfig config = Drawn(
      R"("time":{"horizon":{"swarm":["5s","20s"]}},
         "cluster":{"nodes":{"one_of":[1,3,5,7]},"options":{"snapshot_every":{"swarm":[10,1000],"scale":"log"}}},
         "network":{"loss":{"swarm":[0,0.2],"scale":"skewed"},"latency":{"dist":"exp","mean":{"swarm":["1ms","9ms"]},"max":"1s"}})",
      4711);
  EXPECT_EQ(config.time.horizon_ns, 17'284'094'434);
  EXPECT_EQ(config.cluster.nodes, 7);
  EXPECT_EQ(config.cluster.options.snapshot_every, 26u);
  EXPECT_EQ(config.cluster.options.seed, 15'109'616'712'104'955'297u);
  EXPECT_EQ(config.network.loss_parts.At(LinkKey(NodeId(1), NodeId(2))), 547'152'804);
  const Dist latency = config.network.latency_ns.At(LinkKey(NodeId(1), NodeId(2)));
  EXPECT_EQ(latency, (Dist{DistKind::kExp, 0, 7'954'873, 1'000 * kMs}));
  EXPECT_EQ(Sample(latency, 0x0123456789abcdefu), 43'084'400);
}

}  // namespace
}  // namespace quorate::sim::scenario_reader_test
