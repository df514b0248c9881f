#include "sim/cli/args.h"

#include <charconv>
#include <limits>
#include <map>
#include <string_view>

#include "sim/scenario/nearest.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

constexpr std::uint64_t kAny = std::numeric_limits<std::uint64_t>::max();
constexpr std::uint64_t kYearInSeconds = 366 * 24 * 3'600;
constexpr std::uint64_t kMostJobs = 1'024;

absl::Status Wrong(std::string why) { return absl::InvalidArgumentError(why); }

absl::StatusOr<std::uint64_t> Number(std::string_view option, std::string_view text,
                                     int base = 10) {
  std::uint64_t value = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value, base);
  if (error == std::errc::result_out_of_range && end == text.data() + text.size()) {
    return Wrong(Cat(option, ": ", text, " is more than ", kAny));
  }
  if (error != std::errc() || end != text.data() + text.size() || text.empty()) {
    return Wrong(Cat(option, ": \"", text, "\" is not a number"));
  }
  return value;
}

// What stands behind a verb: paths in order, options by name, flags.
struct Words {
  std::vector<std::string> paths;
  std::map<std::string, std::string, std::less<>> options;

  bool Has(std::string_view name) const { return options.contains(name); }
  std::size_t CountScenarios() const { return paths.size() + options.count("--example"); }
  std::string Text(std::string_view name) const {
    const auto found = options.find(name);
    return found == options.end() ? "" : found->second;
  }
  // Leaves `out` alone if the option is not there.
  absl::Status Take(std::string_view name, std::uint64_t least, std::uint64_t most,
                    std::uint64_t& out) const {
    const auto found = options.find(name);
    if (found == options.end()) return absl::OkStatus();
    const absl::StatusOr<std::uint64_t> value = Number(name, found->second);
    if (!value.ok()) return value.status();
    if (*value < least) return Wrong(Cat(name, ": must be at least ", least));
    if (*value > most) return Wrong(Cat(name, ": must be at most ", most));
    out = *value;
    return absl::OkStatus();
  }
};

struct Known {
  std::vector<std::string_view> with_value;
  std::vector<std::string_view> flags;
};

bool Holds(const std::vector<std::string_view>& names, std::string_view name) {
  for (const std::string_view each : names) {
    if (each == name) return true;
  }
  return false;
}

absl::StatusOr<Words> Sort(const std::vector<std::string>& words, const Known& known) {
  Words sorted;
  bool only_paths = false;
  for (std::size_t i = 1; i < words.size(); ++i) {
    std::string name = words[i];
    if (only_paths || name.size() < 2 || name[0] != '-') {
      sorted.paths.push_back(std::move(name));
      continue;
    }
    if (name == "--") {
      only_paths = true;
      continue;
    }
    std::optional<std::string> value;
    const std::size_t equals = name.find('=');
    if (name[1] == '-' && equals != std::string::npos) {
      value = name.substr(equals + 1);
      name.resize(equals);
    } else if (name[1] != '-' && name.size() > 2) {  // -j4
      value = name.substr(2);
      name.resize(2);
    }
    if (Holds(known.flags, name)) {
      if (value) return Wrong(Cat(name, ": takes no value"));
      value = "";
    } else if (!Holds(known.with_value, name)) {
      std::vector<std::string> options(known.with_value.begin(), known.with_value.end());
      options.insert(options.end(), known.flags.begin(), known.flags.end());
      const std::string nearest = NearestOf(name, options, 4);
      return Wrong(Cat(words[0], ": unknown option ", name,
                       nearest.empty() ? "" : Cat("; did you mean ", nearest, "?")));
    } else if (!value) {
      if (i + 1 == words.size()) return Wrong(Cat(name, ": needs a value"));
      value = words[++i];
    }
    if ((name == "--html" || name == "--example") && value->empty())
      return Wrong(Cat(name, ": must not be empty"));
    if (!sorted.options.emplace(name, *std::move(value)).second)
      return Wrong(Cat(name, ": is given twice"));
  }
  if (sorted.Has("--verbose") && (sorted.Has("--quiet") || sorted.Has("-q")))
    return Wrong("--verbose, --quiet: give only one of them");
  return sorted;
}

absl::Status ReadShard(const Words& words, RunArgs& args) {
  if (!words.Has("--shard")) return absl::OkStatus();
  const std::string text = words.Text("--shard");
  const std::size_t slash = text.find('/');
  if (slash == std::string::npos)
    return Wrong(Cat("--shard: \"", text, "\" must be I/N, like 0/4"));
  const absl::StatusOr<std::uint64_t> shard =
      Number("--shard", std::string_view(text).substr(0, slash));
  const absl::StatusOr<std::uint64_t> shards =
      Number("--shard", std::string_view(text).substr(slash + 1));
  if (!shard.ok()) return shard.status();
  if (!shards.ok()) return shards.status();
  if (*shard >= *shards) return Wrong(Cat("--shard: ", text, ": must be I/N with I below N"));
  if (!words.Has("--first-seed"))
    return Wrong("--shard: needs --first-seed, the same for all shards of a suite");
  args.shard = *shard;
  args.shards = *shards;
  args.sharded = true;
  return absl::OkStatus();
}

absl::Status ReadAblation(const Words& words, Ablation& ablation) {
  if (words.Has("--ignore-check")) {
    const absl::StatusOr<CheckSet> ignored = ReadIgnored(words.Text("--ignore-check"));
    if (!ignored.ok())
      return Wrong(Cat("--ignore-check: ", std::string(ignored.status().message())));
    ablation.ignored = *ignored;
  }
  if (words.Has("--without")) {
    absl::StatusOr<std::vector<std::string>> without = ReadWithout(words.Text("--without"));
    if (!without.ok()) return Wrong(Cat("--without: ", std::string(without.status().message())));
    ablation.without = *std::move(without);
  }
  absl::StatusOr<Variation> variation = ParseVariation(words.Text("--variation"));
  if (!variation.ok())
    return Wrong(Cat("--variation: ", std::string(variation.status().message())));
  ablation.variation = *std::move(variation);
  return absl::OkStatus();
}

absl::Status ReadProgramOptions(const Words& words, RunArgs& args) {
  constexpr std::uint64_t kDefaultShrinkSeconds = 60;
  ProgramCommands& programs = args.programs;
  programs.setup = words.Text("--setup");
  programs.client = words.Text("--client");
  programs.check = words.Text("--check");
  if (!words.Has("--client")) return Wrong("test: needs --client COMMAND, the program to test");
  for (const char* option : {"--setup", "--client", "--check"}) {
    if (words.Has(option) && words.Text(option).empty())
      return Wrong(Cat(option, ": must not be empty"));
  }
  for (const std::string& path : words.paths) {
    if (path.ends_with(".py") || path.ends_with(".js") || path.ends_with(".sh"))
      return Wrong(Cat(path, ": is not a scenario; put a command and its arguments in quotes"));
  }
  if (words.CountScenarios() == 0) args.example = "application";
  args.shrink_s = kDefaultShrinkSeconds;
  std::uint64_t clients = 0;
  absl::Status status = words.Take("--clients", 1, kMaxProgramClients, clients);
  programs.clients = static_cast<std::uint32_t>(clients);
  status.Update(words.Take("--program-timeout", 1, kYearInSeconds, programs.timeout_s));
  return status;
}

// Also of `explore` and `test`.
absl::StatusOr<Args> ParseRun(const std::vector<std::string>& all) {
  constexpr std::uint64_t kDefaultExploredRuns = 1'000;
  constexpr std::uint64_t kMaxExploredRuns = 100'000'000;
  RunArgs args;
  args.explores = all[0] == "explore";
  Known known{
      {"--seeds", "--first-seed", "-j", "--json", "--junit", "--out", "--shard", "--time-limit",
       "--run-limit", "--ignore-check", "--without", "--shrink", "--example"},
      {"--fail-fast", "--strict", "--quiet", "-q", "--verbose"}};
  if (args.explores) known.with_value.insert(known.with_value.end(), {"--runs", "--corpus"});
  const bool has_programs = all[0] == "test";
  if (has_programs)
    known.with_value.insert(known.with_value.end(),
                            {"--client", "--clients", "--setup", "--check", "--program-timeout"});
  const absl::StatusOr<Words> words = Sort(all, known);
  if (!words.ok()) return words.status();
  if (words->Has("--runs") && words->Has("--seeds"))
    return Wrong("--runs, --seeds: give only one of them");
  if (args.explores)
    args.seeds = words->Has("--time-limit") ? kMaxExploredRuns : kDefaultExploredRuns;
  args.corpus = words->Text("--corpus");
  args.paths = words->paths;
  args.example = words->Text("--example");
  if (!args.paths.empty() && !args.example.empty())
    return Wrong(Cat(all[0], ": takes scenario paths or --example, not both"));
  args.verbose = words->Has("--verbose");
  std::uint64_t first_seed = 0;
  for (const absl::Status& status :
       {has_programs ? ReadProgramOptions(*words, args) : absl::OkStatus(),
        words->Take("--seeds", 1, kAny, args.seeds),
        words->Take("--runs", 1, kMaxExploredRuns, args.seeds),
        words->Take("--first-seed", 0, kAny, first_seed),
        words->Take("-j", 1, kMostJobs, args.jobs),
        words->Take("--time-limit", 1, kYearInSeconds, args.time_limit_s),
        words->Take("--run-limit", 1, kYearInSeconds, args.run_limit_s),
        words->Take("--shrink", 0, kYearInSeconds, args.shrink_s), ReadShard(*words, args),
        ReadAblation(*words, args.ablation)}) {
    if (!status.ok()) return status;
  }
  // The last seed must be one, too; a fresh first seed is below kFreshSeeds.
  const std::uint64_t first = words->Has("--first-seed") ? first_seed : kFreshSeeds;
  if (args.seeds - 1 > kAny - first) {
    return Wrong(
        Cat("--seeds: ", args.seeds, " seeds from ", first, " exceed the largest seed, ", kAny));
  }
  if (words->Has("--first-seed")) args.first_seed = first_seed;
  args.seeds_given = words->Has("--seeds") || words->Has("--runs");
  args.json = words->Text("--json");
  args.junit = words->Text("--junit");
  args.out = words->Text("--out");
  args.strict = words->Has("--strict");
  args.fail_fast = words->Has("--fail-fast");
  args.quiet = words->Has("--quiet") || words->Has("-q");
  if (!args.json.empty() && args.json == args.junit)
    return Wrong(Cat("--json, --junit: both would be written to ", args.json));
  for (const char* option : {"--json", "--junit", "--out", "--corpus"}) {
    if (words->Has(option) && words->Text(option).empty())
      return Wrong(Cat(option, ": must not be empty"));
  }
  return args;
}

absl::StatusOr<Args> ParseReplay(const std::vector<std::string>& all) {
  const absl::StatusOr<Words> words =
      Sort(all, {{"--seed", "--verify", "--history", "--test", "--ignore-check", "--without",
                  "--variation", "--example"},
                 {"--trace", "--digest", "--strict", "--verbose"}});
  if (!words.ok()) return words.status();
  ReplayArgs args;
  if (words->CountScenarios() != 1) return Wrong("replay: needs one scenario");
  if (!words->paths.empty()) args.path = words->paths[0];
  args.example = words->Text("--example");
  for (const absl::Status& status :
       {words->Take("--seed", 0, kAny, args.seed), ReadAblation(*words, args.ablation)}) {
    if (!status.ok()) return status;
  }
  if (words->Has("--verify")) {
    const std::string text = words->Text("--verify");
    const absl::StatusOr<std::uint64_t> digest = Number("--verify", text, 16);
    if (!digest.ok() || text.size() != 16)
      return Wrong("--verify: must be sixteen hexadecimal digits");
    args.verify = Digest{*digest};
  }
  args.history = words->Text("--history");
  args.test = words->Text("--test");
  args.trace = words->Has("--trace");
  args.strict = words->Has("--strict");
  args.digest_only = words->Has("--digest");
  args.verbose = words->Has("--verbose");
  return args;
}

absl::StatusOr<Args> ParseReport(const std::vector<std::string>& all) {
  const absl::StatusOr<Words> words = Sort(
      all, {{"--seed", "--html", "--ignore-check", "--without", "--variation", "--example"}, {}});
  if (!words.ok()) return words.status();
  ReportArgs args;
  if (words->CountScenarios() != 1) return Wrong("report: needs one scenario");
  if (!words->Has("--html")) return Wrong("report: needs --html FILE, the page to write");
  if (!words->paths.empty()) args.path = words->paths[0];
  args.example = words->Text("--example");
  args.html = words->Text("--html");
  for (const absl::Status& status :
       {words->Take("--seed", 0, kAny, args.seed), ReadAblation(*words, args.ablation)}) {
    if (!status.ok()) return status;
  }
  return args;
}

absl::StatusOr<Args> ParseWhy(const std::vector<std::string>& all) {
  constexpr std::uint64_t kMaxBranches = 100'000;
  const absl::StatusOr<Words> words =
      Sort(all, {{"--seed", "-j", "--branches", "--deadline", "--html", "--json", "--ignore-check",
                  "--without", "--variation", "--example"},
                 {}});
  if (!words.ok()) return words.status();
  WhyArgs args;
  if (words->CountScenarios() != 1) return Wrong("why: needs one scenario");
  if (!words->paths.empty()) args.path = words->paths[0];
  args.example = words->Text("--example");
  for (const absl::Status& status :
       {words->Take("--seed", 0, kAny, args.seed), words->Take("-j", 1, kMostJobs, args.jobs),
        words->Take("--branches", 1, kMaxBranches, args.branches),
        words->Take("--deadline", 1, kYearInSeconds, args.deadline_s),
        ReadAblation(*words, args.ablation)}) {
    if (!status.ok()) return status;
  }
  args.html = words->Text("--html");
  args.json = words->Text("--json");
  if (words->Has("--json") && args.json.empty()) return Wrong("--json: must not be empty");
  if (!args.html.empty() && args.html == args.json)
    return Wrong(Cat("--json, --html: both would be written to ", args.json));
  return args;
}

absl::StatusOr<Args> ParseInit(const std::vector<std::string>& all) {
  const absl::StatusOr<Words> words = Sort(all, {{"--example"}, {}});
  if (!words.ok()) return words.status();
  InitArgs args;
  if (words->paths.size() > 1) return Wrong("init: takes one file name at most");
  if (!words->paths.empty()) args.path = words->paths[0];
  if (words->Has("--example")) args.example = words->Text("--example");
  return args;
}

absl::StatusOr<Args> ParseShrink(const std::vector<std::string>& all) {
  const absl::StatusOr<Words> words = Sort(all, {{"--seed", "-j", "--deadline", "--to", "--html",
                                                  "--ignore-check", "--without", "--variation"},
                                                 {"--quiet", "-q"}});
  if (!words.ok()) return words.status();
  ShrinkArgs args;
  if (words->paths.size() != 1) return Wrong("shrink: needs one scenario");
  args.path = words->paths[0];
  for (const absl::Status& status :
       {words->Take("--seed", 0, kAny, args.seed), words->Take("-j", 1, kMostJobs, args.jobs),
        words->Take("--deadline", 1, kYearInSeconds, args.deadline_s),
        ReadAblation(*words, args.ablation)}) {
    if (!status.ok()) return status;
  }
  args.to = words->Text("--to");
  if (words->Has("--to") && args.to.empty()) return Wrong("--to: must not be empty");
  args.html = words->Text("--html");
  if (!args.html.empty() && args.html == args.to)
    return Wrong(Cat("--to, --html: both would be written to ", args.to));
  args.quiet = words->Has("--quiet") || words->Has("-q");
  return args;
}

absl::StatusOr<Args> ParseResolve(const std::vector<std::string>& all) {
  const absl::StatusOr<Words> words =
      Sort(all, {{"--seed", "--to", "--ignore-check", "--without", "--variation"}, {}});
  if (!words.ok()) return words.status();
  ResolveArgs args;
  if (words->paths.size() != 1) return Wrong("resolve: needs one scenario");
  args.path = words->paths[0];
  for (const absl::Status& status :
       {words->Take("--seed", 0, kAny, args.seed), ReadAblation(*words, args.ablation)}) {
    if (!status.ok()) return status;
  }
  args.to = words->Text("--to");
  if (words->Has("--to") && args.to.empty()) return Wrong("--to: must not be empty");
  return args;
}

absl::StatusOr<Args> ParseCheck(const std::vector<std::string>& all) {
  const absl::StatusOr<Words> words = Sort(all, {{"--budget", "--memory", "--html"}, {"--strict"}});
  if (!words.ok()) return words.status();
  CheckArgs args;
  args.strict = words->Has("--strict");
  args.paths = words->paths;
  if (args.paths.empty()) return Wrong("check: needs a history");
  for (const absl::Status& status : {words->Take("--budget", 1, kAny, args.budget),
                                     words->Take("--memory", 1, kAny >> 20, args.memory_mb)}) {
    if (!status.ok()) return status;
  }
  args.html = words->Text("--html");
  return args;
}

absl::StatusOr<Args> ParseMerge(const std::vector<std::string>& all) {
  const absl::StatusOr<Words> words =
      Sort(all, {{"--json", "--junit"}, {"--strict", "--quiet", "-q", "--verbose"}});
  if (!words.ok()) return words.status();
  MergeArgs args;
  args.strict = words->Has("--strict");
  args.paths = words->paths;
  if (args.paths.empty()) return Wrong("merge: needs the reports of all shards");
  args.verbose = words->Has("--verbose");
  args.json = words->Text("--json");
  args.junit = words->Text("--junit");
  args.quiet = words->Has("--quiet") || words->Has("-q");
  for (const char* option : {"--json", "--junit"}) {
    if (words->Has(option) && words->Text(option).empty())
      return Wrong(Cat(option, ": must not be empty"));
  }
  if (!args.json.empty() && args.json == args.junit)
    return Wrong(Cat("--json, --junit: both would be written to ", args.json));
  return args;
}

}  // namespace

absl::StatusOr<Args> ParseArgs(const std::vector<std::string>& words) {
  constexpr std::string_view kCommands =
      "run, test, explore, init, replay, report, why, shrink, resolve, check, merge or schema";
  if (words.empty()) return Wrong(Cat("needs a subcommand: ", kCommands));
  const std::string& verb = words[0];
  if (verb == "--version") {
    if (words.size() > 1) return Wrong("--version: takes no arguments");
    return VersionArgs{};
  }
  if (verb == "--help" || verb == "-h" || verb == "help") {
    if (words.size() > 2) return Wrong("help: takes one subcommand");
    return HelpArgs{words.size() > 1 ? words[1] : ""};
  }
  for (const std::string& word : words) {
    if (word == "--help" || word == "-h") return HelpArgs{verb};
  }
  if (verb == "run" || verb == "explore" || verb == "test") return ParseRun(words);
  if (verb == "replay") return ParseReplay(words);
  if (verb == "report") return ParseReport(words);
  if (verb == "why") return ParseWhy(words);
  if (verb == "init") return ParseInit(words);
  if (verb == "shrink") return ParseShrink(words);
  if (verb == "resolve") return ParseResolve(words);
  if (verb == "check") return ParseCheck(words);
  if (verb == "merge") return ParseMerge(words);
  if (verb == "schema") {
    SchemaArgs args;
    args.markdown = words.size() == 2 && words[1] == "--markdown";
    if (words.size() > 1 && !args.markdown) return Wrong("schema: takes --markdown or nothing");
    return args;
  }
  const std::string nearest =
      NearestOf(verb,
                {"run", "test", "explore", "init", "replay", "report", "why", "shrink", "resolve",
                 "check", "merge", "schema", "help"},
                3);
  return Wrong(nearest.empty()
                   ? Cat("unknown subcommand \"", verb, "\"; use ", kCommands)
                   : Cat("unknown subcommand \"", verb, "\"; did you mean \"", nearest, "\"?"));
}

std::string Render(Digest digest) {
  constexpr std::string_view kHex = "0123456789abcdef";
  std::string text;
  for (int shift = 60; shift >= 0; shift -= 4) text += kHex[(digest.value >> shift) & 15];
  return text;
}

}  // namespace quorate::sim
