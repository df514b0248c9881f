#include "sim/cli/args.h"

#include <algorithm>
#include <charconv>
#include <limits>
#include <string_view>

#include "sim/programs/host/program_date.h"
#include "sim/scenario/nearest.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

constexpr std::uint64_t kAny = std::numeric_limits<std::uint64_t>::max();
constexpr std::uint64_t kYearInSeconds = 366 * 24 * 3'600;
constexpr std::uint64_t kMostJobs = 1'024;
constexpr std::uint64_t kDefaultExploredRuns = 1'000;
constexpr std::uint64_t kMaxExploredRuns = 100'000'000;
constexpr std::uint64_t kNotEmpty = 1;

// Options whose spelling suggests no other, or the wrong one. A row applies if the subcommand has `meant`.
struct MistakenOption {
  std::string_view typed;
  std::string_view meant;
  std::string_view hint = {};
};
constexpr MistakenOption kMistakenOptions[] = {
    {"--seed", "--first-seed", " To repeat one run, use replay FILE --seed N"},
    {"--seeds", "--seed", " For several runs, use run FILE --seeds N"},
    {"--first-seed", "--seed"},
    {"--runs", "--seeds"},
    {"--jobs", "-j"},
    {"--out", "--to"},
    {"--deadline", "--time-limit"},
    {"--time-limit", "--deadline"}};

absl::Status Wrong(std::string why) { return absl::InvalidArgumentError(why); }

// The rules that all subcommands share. An option may be given once, and one that is not in the table is an error.
class SubcommandReader {
 public:
  explicit SubcommandReader(const std::vector<std::string>& words)
      : name_(words[0]), parser_({words.begin() + 1, words.end()}) {}

  void Add(std::initializer_list<OptionSpec> options) { table_.insert(table_.end(), options); }
  void AddAblation() { Add({{"--ignore-check", &ignored_}, {"--without", &without_}}); }

  // Stores the options, and returns the paths.
  const std::vector<std::string>& Read() {
    while (const OptionSpec* option = parser_.TakeOption(table_)) {
      Require(!Has(option->name), option->name, "is given twice");
      given_.push_back(option->name);
    }
    parser_.EndOptions();
    for (const std::string& word : std::span(parser_.rest()).first(parser_.option_end())) {
      if (word.size() > 1 && word[0] == '-') RefuseOption(word.substr(0, word.find('=')));
    }
    Require(!Has("--verbose") || !(Has("--quiet") || Has("-q")), "--verbose, --quiet",
            "give only one of them");
    return parser_.rest();
  }

  // The same with the options that select one simulation.
  void ReadOneRun(OneRunArgs& args) {
    AddAblation();
    Add({{"--seed", &args.seed},
         {"--example", &args.example, kNotEmpty},
         {"--variation", &variation_}});
    const std::vector<std::string>& paths = Read();
    Require(paths.size() == (Has("--example") ? 0 : 1), name_, "needs one scenario");
    StoreAblation(args.ablation);
    args.announces_seed = !Has("--seed") && !Has("--quiet") && !Has("-q");
    if (!paths.empty()) args.path = paths[0];
  }

  void StoreAblation(Ablation& ablation) {
    Store("--ignore-check", ReadIgnored(ignored_), ablation.ignored);
    Store("--without", ReadWithout(without_), ablation.without);
    Store("--variation", ParseVariation(variation_), ablation.variation);
  }

  bool Has(std::string_view option) const { return std::ranges::count(given_, option) > 0; }
  void Require(bool holds, std::string_view subject, std::string_view why) {
    if (!holds) parser_.Fail(subject, why);
  }
  void RequireTwoFiles(std::string_view options, const std::string& one, const std::string& other) {
    Require(one.empty() || one != other, options, "both would be written to " + one);
  }
  const std::string& name() const { return name_; }
  ArgumentParser& parser() { return parser_; }

 private:
  void RefuseOption(const std::string& option) {
    std::vector<std::string> known(table_.size());
    std::ranges::transform(table_, known.begin(), &OptionSpec::name);
    const std::string nearest = NearestOf(option, known, 3);
    std::string advice = nearest.empty() ? "" : Cat("; did you mean ", nearest, "?");
    for (const auto& [typed, meant, hint] : kMistakenOptions) {
      if (typed == option && std::ranges::count(known, meant) > 0)
        advice = Cat("; did you mean ", meant, "?", hint);
    }
    parser_.Fail(name_, Cat("unknown option ", option, advice));
  }

  template <class T>
  void Store(std::string_view option, absl::StatusOr<T> value, T& target) {
    if (!Has(option)) return;
    Require(value.ok(), option, std::string(value.status().message()));
    if (value.ok()) target = *std::move(value);
  }

  std::string name_;
  ArgumentParser parser_;
  std::vector<OptionSpec> table_;
  std::vector<std::string> given_;
  std::string ignored_, without_, variation_;
};

void ReadShard(SubcommandReader& in, const std::string& text, RunArgs& args) {
  const std::size_t slash = text.find('/');
  in.Require(slash != std::string::npos, "--shard", Cat("\"", text, "\" must be I/N, like 0/4"));
  args.shard = in.parser().ParseNumber("--shard", text.substr(0, slash));
  args.shards = in.parser().ParseNumber("--shard", text.substr(slash + 1));
  args.sharded = true;
  in.Require(args.shard < args.shards, "--shard", text + ": must be I/N with I below N");
  in.Require(in.Has("--first-seed"), "--shard",
             "needs --first-seed, the same for all shards of a suite");
}

// What `run`, `explore` and `test` share.
void ReadSuite(SubcommandReader& in, RunArgs& args) {
  std::uint64_t first = kFreshSeeds;  // a fresh first seed is below this
  std::string shard;
  in.AddAblation();
  in.Add({{"--seeds", &args.seeds, 1},
          {"--first-seed", &first},
          {"-j", &args.jobs, 1, kMostJobs},
          {"--json", &args.json, kNotEmpty},
          {"--junit", &args.junit, kNotEmpty},
          {"--out", &args.out, kNotEmpty},
          {"--shard", &shard},
          {"--time-limit", &args.time_limit_s, 1, kYearInSeconds},
          {"--run-limit", &args.run_limit_s, 1, kYearInSeconds},
          {"--shrink", &args.shrink_s, 0, kYearInSeconds},
          {"--example", &args.example, kNotEmpty},
          {"--fail-fast", &args.fail_fast},
          {"--strict", &args.strict},
          {"--quiet", &args.quiet},
          {"-q", &args.quiet},
          {"--verbose", &args.verbose}});
  args.paths = in.Read();
  in.StoreAblation(args.ablation);
  in.Require(args.paths.empty() || args.example.empty(), in.name(),
             "takes scenario paths or --example, not both");
  if (in.Has("--shard")) ReadShard(in, shard, args);
  if (in.Has("--first-seed")) args.first_seed = first;
  args.seeds_given = in.Has("--seeds") || in.Has("--runs");
  if (args.explores && !args.seeds_given)
    args.seeds = in.Has("--time-limit") ? kMaxExploredRuns : kDefaultExploredRuns;
  in.Require(args.seeds - 1 <= kAny - first, "--seeds",
             Cat(args.seeds, " seeds from ", first, " exceed the largest seed, ", kAny));
  in.RequireTwoFiles("--json, --junit", args.json, args.junit);
}

RunArgs ParseRun(SubcommandReader& in) {
  RunArgs args;
  args.explores = in.name() == "explore";
  if (args.explores)
    in.Add({{"--runs", &args.seeds, 1, kMaxExploredRuns}, {"--corpus", &args.corpus, kNotEmpty}});
  ReadSuite(in, args);
  in.Require(!in.Has("--runs") || !in.Has("--seeds"), "--runs, --seeds", "give only one of them");
  return args;
}

RunArgs ParseTest(SubcommandReader& in) {
  constexpr std::uint64_t kDefaultShrinkSeconds = 60;
  RunArgs args;
  args.shrink_s = kDefaultShrinkSeconds;
  std::uint64_t clients = 0;
  std::string date;
  std::string clock_skew;
  in.Add({{"--date", &date}, {"--clock-skew", &clock_skew}});
  std::uint64_t services = 0;
  in.Add({{"--client", &args.programs.client, kNotEmpty},
          {"--clients", &clients, 1, kMaxProgramClients},
          {"--service", &args.programs.service, kNotEmpty},
          {"--services", &services, 1, kMaxProgramServices},
          {"--ready", &args.programs.ready, kNotEmpty},
          {"--setup", &args.programs.setup, kNotEmpty},
          {"--check", &args.programs.check, kNotEmpty},
          {"--kill", &args.programs.kills},
          {"--restart", &args.programs.restarts},
          {"--refuse", &args.programs.refuses},
          {"--silence", &args.programs.silences},
          {"--concurrent", &args.programs.is_concurrent},
          {"--real-time", &args.programs.is_paced},
          {"--no-preload", &args.programs.has_real_clock},
          {"--program-timeout", &args.programs.timeout_s, 1, kYearInSeconds}});
  ReadSuite(in, args);
  args.programs.clients = static_cast<std::uint32_t>(clients);
  args.programs.services = static_cast<std::uint32_t>(services);
  in.Require(args.programs.has_programs(), "test",
             "needs --client COMMAND or --service COMMAND, the program to test");
  in.Require(in.Has("--client") || clients == 0, "--clients", "needs --client");
  for (const char* const option : {"--services", "--ready", "--restart"})
    in.Require(in.Has("--service") || !in.Has(option), option, "needs --service");
  for (const std::string& path : args.paths) {
    in.Require(!path.ends_with(".py") && !path.ends_with(".js") && !path.ends_with(".sh"), path,
               "is not a scenario; put a command and its arguments in quotes");
  }
  args.programs.date_ms = ParseProgramDate(date);
  in.Require(
      args.programs.date_ms || !in.Has("--date"), "--date",
      "must be now, or a UTC date from 2000 to 2099 like 2030-12-31 or 2030-12-31T23:59:30Z");
  args.programs.clock_skew_ns = ParseClockSkew(clock_skew);
  in.Require(args.programs.clock_skew_ns || !in.Has("--clock-skew"), "--clock-skew",
             "must be 0, or a duration of up to 24h like 500ms or 2s");
  if (args.paths.empty() && args.example.empty()) args.example = "application";
  return args;
}

ReplayArgs ParseReplay(SubcommandReader& in) {
  ReplayArgs args;
  std::string digest;
  in.Add({{"--verify", &digest},
          {"--history", &args.history},
          {"--test", &args.test},
          {"--trace", &args.trace},
          {"--digest", &args.digest_only},
          {"--strict", &args.strict},
          {"--verbose", &args.verbose}});
  in.ReadOneRun(args);
  if (!in.Has("--verify")) return args;
  const char* const end = digest.data() + digest.size();
  const auto parsed = std::from_chars(digest.data(), end, args.verify.emplace().value, 16);
  in.Require(digest.size() == 16 && parsed.ptr == end, "--verify",
             "must be sixteen hexadecimal digits");
  return args;
}

ReportArgs ParseReport(SubcommandReader& in) {
  ReportArgs args;
  in.Add({{"--html", &args.html, kNotEmpty}});
  in.ReadOneRun(args);
  in.Require(in.Has("--html"), "report", "needs --html FILE, the page to write");
  return args;
}

WhyArgs ParseWhy(SubcommandReader& in) {
  constexpr std::uint64_t kMaxBranches = 100'000;
  WhyArgs args;
  in.Add({{"-j", &args.jobs, 1, kMostJobs},
          {"--branches", &args.branches, 1, kMaxBranches},
          {"--deadline", &args.deadline_s, 1, kYearInSeconds},
          {"--html", &args.html, kNotEmpty},
          {"--json", &args.json, kNotEmpty}});
  in.ReadOneRun(args);
  in.RequireTwoFiles("--json, --html", args.json, args.html);
  return args;
}

InitArgs ParseInit(SubcommandReader& in) {
  InitArgs args;
  in.Add({{"--example", &args.example, kNotEmpty}});
  const std::vector<std::string>& paths = in.Read();
  in.Require(paths.size() <= 1, "init", "takes one file name at most");
  if (!paths.empty()) args.path = paths[0];
  return args;
}

ShrinkArgs ParseShrink(SubcommandReader& in) {
  ShrinkArgs args;
  in.Add({{"-j", &args.jobs, 1, kMostJobs},
          {"--work", &args.work_s, 1, kYearInSeconds},
          {"--deadline", &args.deadline_s, 1, kYearInSeconds},
          {"--to", &args.to, kNotEmpty},
          {"--html", &args.html, kNotEmpty},
          {"--quiet", &args.quiet},
          {"-q", &args.quiet}});
  in.ReadOneRun(args);
  if (in.Has("--deadline") && !in.Has("--work")) args.work_s = args.deadline_s;
  in.RequireTwoFiles("--to, --html", args.to, args.html);
  return args;
}

ResolveArgs ParseResolve(SubcommandReader& in) {
  ResolveArgs args;
  in.Add({{"--to", &args.to, kNotEmpty}});
  in.ReadOneRun(args);
  return args;
}

CheckArgs ParseCheck(SubcommandReader& in) {
  CheckArgs args;
  in.Add({{"--budget", &args.budget, 1},
          {"--memory", &args.memory_mb, 1, kAny >> 20},
          {"--html", &args.html, kNotEmpty},
          {"--strict", &args.strict}});
  args.paths = in.Read();
  in.Require(!args.paths.empty(), "check", "needs a history");
  return args;
}

MergeArgs ParseMerge(SubcommandReader& in) {
  MergeArgs args;
  in.Add({{"--json", &args.json, kNotEmpty},
          {"--junit", &args.junit, kNotEmpty},
          {"--strict", &args.strict},
          {"--quiet", &args.quiet},
          {"-q", &args.quiet},
          {"--verbose", &args.verbose}});
  args.paths = in.Read();
  in.Require(!args.paths.empty(), "merge", "needs the reports of all shards");
  in.RequireTwoFiles("--json, --junit", args.json, args.junit);
  return args;
}

}  // namespace

absl::StatusOr<Args> ParseArgs(const std::vector<std::string>& words) {
  std::vector<std::string> names;
  std::string listed;
  for (const HelpTopic& topic : Subcommands()) listed += names.emplace_back(topic.name) + ", ";
  listed += "or " + names.emplace_back("help");
  if (words.empty()) return Wrong(Cat("needs a subcommand: ", listed));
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
  SubcommandReader in(words);
  const auto checked = [&in](Args args) -> absl::StatusOr<Args> {
    if (!in.parser().error().empty()) return Wrong(in.parser().error());
    return args;
  };
  if (verb == "run" || verb == "explore") return checked(ParseRun(in));
  if (verb == "test") return checked(ParseTest(in));
  if (verb == "replay") return checked(ParseReplay(in));
  if (verb == "report") return checked(ParseReport(in));
  if (verb == "why") return checked(ParseWhy(in));
  if (verb == "init") return checked(ParseInit(in));
  if (verb == "shrink") return checked(ParseShrink(in));
  if (verb == "resolve") return checked(ParseResolve(in));
  if (verb == "check") return checked(ParseCheck(in));
  if (verb == "merge") return checked(ParseMerge(in));
  if (verb == "schema") {
    SchemaArgs args;
    args.markdown = words.size() == 2 && words[1] == "--markdown";
    if (words.size() > 1 && !args.markdown) return Wrong("schema: takes --markdown or nothing");
    return args;
  }
  const std::string nearest = NearestOf(verb, names, 3);
  return Wrong(nearest.empty()
                   ? Cat("unknown subcommand \"", verb, "\"; use ", listed)
                   : Cat("unknown subcommand \"", verb, "\"; did you mean \"", nearest, "\"?"));
}

std::string Render(Digest digest) {
  constexpr std::string_view kHex = "0123456789abcdef";
  std::string text;
  for (int shift = 60; shift >= 0; shift -= 4) text += kHex[(digest.value >> shift) & 15];
  return text;
}

}  // namespace quorate::sim
