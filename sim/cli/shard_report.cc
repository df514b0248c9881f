#include "sim/cli/shard_report.h"

#include <algorithm>
#include <charconv>
#include <filesystem>
#include <fstream>
#include <map>
#include <nlohmann/json.hpp>
#include <set>
#include <sstream>
#include <string_view>
#include <system_error>
#include <utility>

#include "sim/cli/args.h"
#include "sim/cli/client_report.h"
#include "sim/cli/file_order.h"
#include "sim/cli/not_reached.h"
#include "sim/cli/report.h"
#include "sim/scenario/record_fields.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

using ReportJson = nlohmann::json;

constexpr std::uint64_t kFormat = 1;              // of reports
constexpr std::size_t kDigits = 16;               // of a number of 64 bits in hexadecimal
constexpr std::uint64_t kMostRuns = 100'000'000;  // of one shard: weeks of a machine's time

// ---- the keys ---------------------------------------------------------------------------------------------
// `field.Derived(key, make)` is written for people, and not read. `make` gets the summary.

// What a report holds in another form than `SuiteTotals`.
struct ReportExtras {
  std::uint64_t first_seed = 0;
  std::uint64_t runs = 0;
  // Only of a shard:
  std::vector<FeatureSet> features_with = {};
  std::map<CoverageTally::Step, std::string> states = {};  // concatenated, in hexadecimal
  // "FILE SEED" or "FILE SEED VARIATION" for each run, with the file's position in the list.
  std::optional<std::vector<std::string>> explored = {};
  // One row for each feature, in the order of names: '1' for each that it met.
  std::optional<std::map<std::string, std::string>> features_met = {};
};

using LatencyBucket = std::pair<std::int64_t, std::uint64_t>;

template <class T>
void ReportFields(T& self, auto& field) {
  if constexpr (MaybeConst<T, FileSummary>) {
    field("file", self.file);
    field("hash", self.hash);
    field("runs", self.runs);
    field("events", self.events);
    field("verdicts", self.by_severity);
    field("marks", self.marks);
    field.Derived("clients", [&](auto&) { return ClientsJson(self.clients); });
    field("program_warnings", self.hazards, OmitIf(self.hazards.empty()));
    field("beyond_model", self.beyond_model, OmitIf(self.beyond_model.empty()));
    field("schedule", self.schedule, OmitIf(self.schedule.empty()));
  } else if constexpr (MaybeConst<T, Finding>) {
    field("verdict", self.severity);
    field("checker", self.checker);
    field("what", self.what);
    field("event", self.event);
    field.Derived("file", [&](auto& suite) { return suite.files()[self.file].file; });
    field.Derived("scenario", [&](auto& suite) { return suite.files()[self.file].hash; });
    field("seed", self.seed);
    field("number", self.number);
    field.Derived("fingerprint", [&](auto&) { return FingerprintOf(self); });
    field("replay", self.replay);  // empty unless it was read, so the next line replaces it
    field.Derived("replay", [&](auto& suite) { return ReplayLine(suite, self); });
    if (!self.variation.empty())
      field.Derived("variation", [&](auto&) { return Render(self.variation); });
    field("known_limit", self.known_limit, OmitIf(self.known_limit.empty()));
    field("known_loss", self.known_loss, OmitIf(self.known_loss.empty()));
    field("shrunk", self.shrunk, OmitIf(!self.shrunk));
  } else if constexpr (MaybeConst<T, RunSize>) {
    field("nodes", self.nodes);
    field("operations", self.operations);
    field("faults", self.faults);
    field("events", self.events);
  } else if constexpr (MaybeConst<T, EntryOutcomes>) {
    field("entry", self.entry);
    field("outcomes", self.outcomes);
  } else if constexpr (MaybeConst<T, MarkCount>) {
    field("runs", self.runs);
    field("times", self.times);
  } else if constexpr (MaybeConst<T, HazardCount>) {
    field("runs", self.runs);
    field("number", self.number);
    field("seed", self.seed);
    field("example", self.example);
  } else if constexpr (MaybeConst<T, LongestGap>) {
    field("ns", self.ns);
    field("seed", self.seed);
  } else if constexpr (MaybeConst<T, TwinRun>) {
    field("number", self.number);
    field("sampled", self.sampled);
    field("failed", self.failed);
  } else if constexpr (MaybeConst<T, ClientFigures>) {
    field("requests", self.requests);
    field("latencies", self.latencies);
    field("longest_write_gap_ns", self.longest_write_gap_ns);
    field("write_gap_sum_ns", self.write_gap_sum_ns);
    field("runs_with_writes", self.runs_with_writes);
    field("failures", self.failures, kAlwaysWritten);
  } else {
    static_assert(MaybeConst<T, LatencyBucket>);
    field("ns", self.first);
    field("count", self.second);
  }
}

std::map<Severity, std::uint64_t> VerdictsOfSuite(const Summary& summary) {
  std::map<Severity, std::uint64_t> verdicts;
  for (const FileSummary& file : summary.files()) {
    for (const auto& [severity, count] : file.by_severity) verdicts[severity] += count;
  }
  return verdicts;
}

void SuiteFields(auto& totals, auto& extras, auto& field) {
  field("version", totals.origin.version);
  field("commit", totals.origin.commit);
  field.Derived("exit_code", [](auto& suite) { return static_cast<int>(suite.exit_code()); });
  field("first_seed", extras.first_seed);
  field("seeds", totals.seeds);
  field("runs", extras.runs);
  field("run_twice", totals.twins);
  field("out_of_time", totals.out_of_time);
  field("interrupted", totals.interrupted);
  field("events", totals.events);
  field("simulated_ns", totals.virtual_ns);
  field("digest", totals.digest);
  field.Derived("verdicts", VerdictsOfSuite);
  field("known_limits", totals.known_limits, kAlwaysWritten);
  field("known_losses", totals.known_losses, kAlwaysWritten);
  field("injected", totals.injected);
  field("aimed", totals.aimed, OmitIf(totals.aimed.empty()));
  field("checked", totals.checked);
  field("operations", totals.operations);
  field("left_out", totals.origin.options);
  field("ignored", totals.ignored);
  field("marks", totals.marks);
  field.Derived("missed_gates", [](auto& suite) { return suite.MissedGates(); });
  field.Derived("warnings", [](auto& suite) { return suite.Warnings(); });
  field.Derived("not_judged", [](auto& suite) { return suite.NotJudged(); });
  field.Derived("clients", [](auto& suite) { return ClientsJson(suite.Clients()); });
  field.Derived("coverage", CoverageJson);
  field.Derived("not_reached", NotReachedJson);
  field.Derived("feature_pairs", FeaturePairsJson);
  field("files", totals.files);
  field("findings", totals.findings);
}

// The member "shard". `field.Extend` is a list with further keys for each item of an earlier one.
void ShardFields(auto& totals, auto& extras, auto& field) {
  field("index", totals.shard->index);
  field("of", totals.shard->of);
  field("program", totals.origin.program);
  field.Extend("files", totals.files, [](auto& file, auto& more) {
    more("path", file.path);
    more("weight", file.weight, OmitIf(file.weight == kDefaultWeight));
    more("required_marks", file.required_marks);
    more("marks_after_runs", file.marks_after_runs);
    more("clients", file.clients, kAlwaysWritten);
    if (!more.object.contains("clients")) return;  // as in the reports of earlier releases
    more("client_bounds", file.client_bounds);
    more("faults", file.faults);
    more("warnings", file.warnings);
    more("mark_shares", file.mark_shares);
    more("schedule_after_runs", file.schedule_after_runs, OmitIf(file.schedule_after_runs == 1));
    more("longest_gaps", file.longest_gaps, OmitIf(file.longest_gaps.empty()));
  });
  field("run_twice", totals.twin_runs);
  field("features_with", extras.features_with);
  field("states", extras.states);
  field("explored", extras.explored, OmitIf(!extras.explored));
  field("programs", totals.origin.programs, OmitIf(totals.origin.programs.empty()));
  field("features_met", extras.features_met, OmitIf(!extras.features_met));
}

// ---- writing ----------------------------------------------------------------------------------------------

struct ReportWriter {
  using Value = nlohmann::ordered_json;
  const Summary& summary;
  Value object = Value::object();

  void operator()(const char* key, const auto& value, const KeyPresence& presence = kRequired) {
    if (presence.written != KeyPresence::Written::kNever) object[key] = Write(value);
  }
  void Derived(const char* key, const auto& make) { object[key] = Write(make(summary)); }
  void Extend(const char* key, const auto& list, const auto& fields) {
    for (const auto& item : list) {
      ReportWriter more{summary};
      fields(item, more);
      object[key].push_back(std::move(more.object));
    }
  }

  template <class T>
  Value Write(const T& value) const {
    if constexpr (std::integral<T> || std::same_as<T, std::string> || std::same_as<T, Value>) {
      return value;
    } else if constexpr (kIsA<T, Strong> || kIsA<T, std::optional>) {
      return Write(value.value());
    } else if constexpr (kIsA<T, std::vector>) {
      Value list = Value::array();
      for (const auto& item : value) list.push_back(Write(item));
      return list;
    } else if constexpr (kIsA<T, std::map>) {
      Value map = Value::object();
      for (const auto& [key, item] : value) map[KeyText(key)] = Write(item);
      return map;
    } else {
      ReportWriter field{summary};
      ReportFields(value, field);
      return std::move(field.object);
    }
  }
  Value Write(Digest digest) const { return Render(digest); }
  Value Write(Severity severity) const { return NameOf(severity); }
  Value Write(const std::map<std::int64_t, std::uint64_t>& latencies) const {
    return Write(std::vector<LatencyBucket>(latencies.begin(), latencies.end()));
  }
  static std::string KeyText(Severity severity) { return NameOf(severity); }
  static std::string KeyText(const auto& key) { return Cat(key); }
};

void AddShardExtras(const SuiteTotals& totals, ReportExtras& extras) {
  for (const auto& [state, step] : totals.coverage.states())
    extras.states[step] += Render(Digest{state});
  for (std::size_t feature = 0; feature < kFeatures; ++feature)
    extras.features_with.push_back(totals.coverage.pairs().With(feature));
  if (totals.origin.is_exploration) {
    extras.explored.emplace();
    for (const RunLine& run : totals.runs)
      extras.explored->push_back(
          Cat(run.file, " ", run.seed, run.variation.empty() ? "" : " ", Render(run.variation)));
  }
  if (!totals.meetings) return;
  auto& rows = extras.features_met.emplace();
  const std::vector<std::string> names = totals.meetings->Features();
  for (const std::string& a : names) {
    for (const std::string& b : names) rows[a] += totals.meetings->Met(a, b) ? '1' : '0';
  }
}

// ---- reading ----------------------------------------------------------------------------------------------

bool ParseReportNumber(std::string_view text, auto& number, int base) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number, base);
  return error == std::errc() && end == text.data() + text.size();
}

// Ignores unknown keys. `Read` returns false for a value of the wrong type.
struct ReportReader {
  const ReportJson& object;
  std::string& wrong;  // the first key that is missing or invalid

  // Returns whether all is valid so far.
  bool Check(bool is_valid, std::string_view key) {
    if (!is_valid && wrong.empty()) wrong = key;
    return wrong.empty();
  }
  void operator()(const char* key, auto& value, const KeyPresence& presence = kRequired) {
    Check(object.contains(key) ? Read(object[key], value) : presence.if_missing == nullptr, key);
  }
  void Derived(const char* /*key*/, const auto& /*make*/) {}
  void Extend(const char* key, auto& list, const auto& fields) {
    const bool is_list = object.contains(key) && object[key].is_array();
    if (!Check(is_list && !list.empty() && object[key].size() == list.size(), key)) return;
    for (std::size_t i = 0; i < list.size(); ++i) {
      ReportReader more{object[key][i], wrong};
      fields(list[i], more);
    }
  }

  template <class T>
  bool Read(const ReportJson& json, T& value) {
    if constexpr (std::integral<T> || std::same_as<T, std::string>) {
      const bool is_valid =
          std::is_signed_v<T> ? json.is_number_integer() : json.type() == ReportJson(T()).type();
      if (is_valid) json.get_to(value);
      return is_valid;
    } else if constexpr (kIsA<T, Strong>) {
      if (json.is_number_unsigned()) value = T(json.get<typename T::rep>());
      return json.is_number_unsigned();
    } else if constexpr (kIsA<T, std::optional>) {
      return Read(json, value.emplace());
    } else if constexpr (kIsA<T, std::vector>) {
      if (!json.is_array()) return false;
      for (const ReportJson& item : json) {
        if (!Read(item, value.emplace_back())) return false;
      }
    } else if constexpr (kIsA<T, std::map>) {
      if (!json.is_object()) return false;
      for (const auto& [name, item] : json.items()) {
        typename T::key_type key{};
        if (Read(ReportJson(name), key) && Read(item, value[key])) continue;
        // A bound or a share is reported by its own name.
        if (std::is_signed_v<typename T::mapped_type>) Check(false, name);
        return false;
      }
    } else {
      if (std::same_as<T, RunSize> && !json.is_object()) return false;
      ReportReader field{json, wrong};
      if constexpr (std::same_as<T, Finding>) field("number", value.number);
      ReportFields(value, field);
    }
    return true;
  }
  bool Read(const ReportJson& json, Digest& digest) {
    std::string text;
    return Read(json, text) && text.size() == kDigits && ParseReportNumber(text, digest.value, 16);
  }
  bool Read(const ReportJson& key, CoverageTally::Step& step) {
    return ParseReportNumber(key.get<std::string>(), step, 10) && step <= 64;
  }
  bool Read(const ReportJson& json, Severity& severity) {
    severity = Severity::kSafety;
    while (severity != Severity::kPass && json != NameOf(severity))
      severity = static_cast<Severity>(static_cast<int>(severity) + 1);
    return json.is_string() && Check(json == NameOf(severity), "verdicts");
  }
  bool Read(const ReportJson& json, std::map<std::int64_t, std::uint64_t>& latencies) {
    std::vector<LatencyBucket> buckets;
    const bool is_valid = Read(json, buckets);
    for (const auto& [ns, count] : buckets) latencies[ns] += count;
    return is_valid;
  }
  bool Read(const ReportJson& json, ClientFigures& figures) {
    Read<ClientFigures>(json, figures);
    for (const auto& [ns, count] : figures.latencies) figures.successes += count;
    return figures.requests > 0 && figures.successes <= figures.requests;
  }
};

bool IsOwnRun(const SuiteTotals& totals, std::uint64_t number) {
  return number % totals.shard->of == totals.shard->index &&
         number / totals.shard->of < totals.runs.size();
}

// The runs of a shard are its first ones, in order: only their number need be known. An exploration lists them.
void RestoreRuns(ReportReader& in, const ReportExtras& extras, SuiteTotals& totals) {
  const Shard& shard = *totals.shard;
  const std::uint64_t most =
      shard.index < totals.seeds ? (totals.seeds - shard.index - 1) / shard.of + 1 : 0;
  std::uint64_t by_file = 0;
  for (const FileSummary& file : totals.files) {
    by_file += file.runs;
    in.Check(file.weight > 0 && file.weight <= kMaxWeight, "weight");
  }
  in.Check(extras.runs <= std::min(most, kMostRuns) && by_file == extras.runs, "runs");
  if (!in.Check(!extras.explored || extras.explored->size() == extras.runs, "explored")) return;
  totals.origin.is_exploration = extras.explored.has_value();
  const FileOrder order(totals.files);
  for (std::uint64_t place = 0; place < extras.runs; ++place) {
    const std::uint64_t number = shard.index + place * shard.of;
    totals.runs.push_back({number, order.FileOf(number), extras.first_seed + number});
    if (!extras.explored) continue;
    RunLine& run = totals.runs.back();
    std::istringstream words((*extras.explored)[place]);
    in.Check(words >> run.file >> run.seed && run.file < totals.files.size(), "explored");
    std::string text;
    words >> text;
    const absl::StatusOr<Variation> variation = ParseVariation(text);
    if (in.Check(variation.ok(), "explored")) run.variation = *variation;
  }
  for (Finding& finding : totals.findings) {
    if (!in.Check(IsOwnRun(totals, finding.number), "findings")) return;
    const RunLine& run = totals.runs[finding.number / shard.of];
    finding.file = run.file;
    finding.variation = run.variation;
    in.Check(finding.seed == run.seed && finding.severity != Severity::kPass, "findings");
  }
}

void RestoreCoverage(ReportReader& in, const ReportExtras& extras, CoverageTally& tally) {
  for (const auto& [step, numbers] : extras.states) {
    for (std::size_t at = 0; at < numbers.size(); at += kDigits) {
      Digest state;
      in.Check(in.Read(numbers.substr(at, kDigits), state), "states");
      tally.AddState(state.value, step);
    }
  }
  if (!in.Check(extras.features_with.size() == kFeatures, "features_with")) return;
  FeaturePairs pairs;
  for (std::size_t i = 0; i < kFeatures; ++i) pairs.SetWith(i, extras.features_with[i]);
  tally.AddPairs(pairs);
}

std::optional<FeatureMeetings> MeetingsOf(ReportReader& in, const ReportExtras& extras) {
  if (!extras.features_met) return std::nullopt;
  const std::vector<std::pair<std::string, std::string>> rows(extras.features_met->begin(),
                                                              extras.features_met->end());
  FeatureMeetings meetings;
  for (std::size_t a = 0; a < rows.size(); ++a) {
    const auto& [name, row] = rows[a];
    const bool is_row = row.size() == rows.size() && row.find_first_not_of("01") == row.npos;
    if (!in.Check(is_row && row[a] == '1', "features_met")) break;
    for (std::size_t b = 0; b <= a; ++b) {
      in.Check(row[b] == rows[b].second[a], "features_met");
      if (row[b] == '1') meetings.AddRun({rows[b].first, name});
    }
  }
  return meetings;
}

// ---- what is told twice must agree ------------------------------------------------------------------------

bool MarksAgree(const SuiteTotals& totals) {
  std::map<std::string, MarkCount> sums;
  for (const FileSummary& file : totals.files) {
    for (const auto& [name, count] : file.marks) {
      if (count.runs == 0 || count.runs > file.runs || count.times < count.runs) return false;
      sums[name].runs += count.runs;
      sums[name].times += count.times;
    }
  }
  return sums == totals.marks;
}

bool EventsAgree(const SuiteTotals& totals) {
  std::uint64_t events = 0;
  for (const FileSummary& file : totals.files) events += file.events;
  return events == totals.events;
}

// Every run has one verdict, and every verdict but "pass" is a finding. A run that failed may differ the second time.
bool VerdictsAgree(const SuiteTotals& totals) {
  std::map<std::pair<std::uint64_t, Severity>, std::uint64_t> found;  // by file
  std::set<std::pair<std::uint64_t, bool>> runs;
  for (const Finding& finding : totals.findings) {
    const bool second = finding.severity == Severity::kNonDeterminism;
    if (!IsOwnRun(totals, finding.number)) return false;
    if (!runs.insert({finding.number, second}).second) return false;
    ++found[{finding.file, finding.severity}];
  }
  for (std::size_t i = 0; i < totals.files.size(); ++i) {
    std::uint64_t failed = 0;
    std::uint64_t passed = 0;
    for (const auto& [severity, count] : totals.files[i].by_severity) {
      if (severity == Severity::kPass) {
        passed = count;
        continue;
      }
      const auto told = found.find({i, severity});
      if (count != (told == found.end() ? 0 : told->second)) return false;
      if (told != found.end()) found.erase(told);
      if (severity != Severity::kNonDeterminism) failed += count;
    }
    if (failed > totals.files[i].runs || passed != totals.files[i].runs - failed) return false;
  }
  return found.empty();
}

// Each run at most once, in order, and no run fails here that did not fail there.
bool TwinsAgree(const SuiteTotals& totals) {
  std::set<std::uint64_t> failed;
  for (const Finding& finding : totals.findings) {
    if (IsFailure(finding.severity) && finding.severity != Severity::kNonDeterminism)
      failed.insert(finding.number);
  }
  for (std::size_t i = 0; i < totals.twin_runs.size(); ++i) {
    const TwinRun& twin = totals.twin_runs[i];
    if (!IsOwnRun(totals, twin.number) || twin.failed != failed.contains(twin.number)) return false;
    if (!twin.sampled && !twin.failed) return false;
    if (i > 0 && twin.number <= totals.twin_runs[i - 1].number) return false;
  }
  return totals.twins <= totals.twin_runs.size();
}

void ReadInto(ReportReader& in, ShardReport& out) {
  SuiteTotals& totals = out.totals;
  totals.shard.emplace();
  ReportExtras extras;
  SuiteFields(totals, extras, in);
  ReportReader shard{in.object["shard"], in.wrong};
  ShardFields(totals, extras, shard);
  if (!in.Check(totals.shard->index < totals.shard->of, "shard")) return;
  out.first_seed = extras.first_seed;
  RestoreRuns(in, extras, totals);
  RestoreCoverage(in, extras, totals.coverage);
  totals.meetings = MeetingsOf(in, extras);
  in.Check(VerdictsAgree(totals), "verdicts");
  in.Check(EventsAgree(totals), "events");
  in.Check(MarksAgree(totals), "marks");
  in.Check(TwinsAgree(totals), "run_twice");
}

absl::Status WrongReport(const std::string& path, std::string_view why) {
  return absl::InvalidArgumentError(Cat(path, ": ", why));
}

}  // namespace

std::string RenderJson(const Summary& summary, std::uint64_t first_seed) {
  ReportExtras extras{first_seed, summary.runs().size()};
  ReportWriter report{summary};
  report("quorate_sim", kFormat);
  SuiteFields(summary.totals(), extras, report);
  if (summary.shard()) {
    AddShardExtras(summary.totals(), extras);
    ReportWriter shard{summary};
    ShardFields(summary.totals(), extras, shard);
    report.object["shard"] = std::move(shard.object);
  }
  return report.object.dump(2, ' ', false, nlohmann::ordered_json::error_handler_t::replace) + "\n";
}

absl::StatusOr<ShardReport> ParseShardReport(const std::string& path, const std::string& text) {
  const ReportJson report = ReportJson::parse(text, nullptr, /*allow_exceptions=*/false);
  if (report.is_discarded()) return WrongReport(path, "is not a report: truncated, or not JSON");
  if (!report.is_object() || !report.contains("quorate_sim"))
    return WrongReport(path, "is not a quorate-sim report");
  if (report["quorate_sim"] != kFormat)
    return WrongReport(path, Cat("is not in report format ", kFormat));
  if (!report.contains("shard"))
    return WrongReport(path, "is the report of a whole suite, not of a shard (run --shard I/N)");
  std::string wrong;
  ReportReader in{report, wrong};
  ShardReport out;
  out.path = path;
  ReadInto(in, out);
  if (!wrong.empty()) return WrongReport(path, Cat("is a corrupt report: \"", wrong, "\""));
  return out;
}

absl::StatusOr<ShardReport> ReadShardReport(const std::string& path) {
  std::error_code error;
  if (!std::filesystem::exists(path, error)) return WrongReport(path, "no such file");
  if (std::filesystem::is_directory(path, error)) return WrongReport(path, "is a directory");
  std::ifstream in(path, std::ios::binary);
  std::ostringstream text;
  text << in.rdbuf();
  if (!in) return WrongReport(path, "cannot be read");
  return ParseShardReport(path, text.str());
}

}  // namespace quorate::sim
