// `quorate-sim shrink`: a failing run made small.
#include "sim/cli/shrink.h"

#include <algorithm>
#include <filesystem>
#include <nlohmann/json.hpp>
#include <utility>

#include "sim/cli/outputs.h"
#include "sim/cli/story.h"
#include "sim/scenario/ablation.h"
#include "sim/scenario/script_text.h"
#include "sim/scenario/text.h"
#include "sim/shrink/elsewhere.h"
#include "sim/shrink/settings.h"

namespace quorate::sim {
namespace {

constexpr std::size_t kMostLookedAt = 100;  // of each kind, to tell whether it is needed

// Of everything that went wrong in a run, in the order of `Shrunk::needed`: the run without it.
class Withouts {
 public:
  // With programs, each run is too slow to spend one on every link's latency.
  explicit Withouts(const RunConfig& config)
      : config_(config),
        settings_(config.has_programs() ? std::vector<ChangedSetting>() : ChangedSettings(config)) {
    const Script& script = *config.script;
    AddList(config.schedule.size(), WithoutFaults);
    AddList(script.frames.size(), WithoutFrames);
    AddList(script.node_deviations.size(), WithoutNodeDeviations);
    AddList(script.programs.faults.size(), WithoutProgramFaults);
    for (std::size_t i = 0; i < settings_.size(); ++i) items_.push_back({nullptr, i, places_++});
  }

  std::size_t count() const { return items_.size(); }
  RunConfig At(std::size_t i) const {
    const Item& item = items_[i];
    if (item.without != nullptr) return item.without(config_, item.index, 1);
    RunConfig usual = config_;
    settings_[item.index].reset(usual);
    return usual;
  }
  // The place in `needed` of what is looked at as number i: lists that are looked at in part keep their length.
  std::size_t PlaceOf(std::size_t i) const { return items_[i].place; }
  std::size_t places() const { return places_; }

 private:
  using Without = RunConfig (*)(RunConfig, std::size_t, std::size_t);
  struct Item {
    Without without;  // nullptr: a setting
    std::size_t index;
    std::size_t place;
  };

  void AddList(std::size_t size, Without without) {
    for (std::size_t i = 0; i < std::min(size, kMostLookedAt); ++i)
      items_.push_back({without, i, places_ + i});
    places_ += size;
  }

  const RunConfig& config_;
  const std::vector<ChangedSetting> settings_;
  std::vector<Item> items_;
  std::size_t places_ = 0;
};

// Of the nodes that the heal phase leaves outside its core, those that can be healed without losing the failure.
std::set<std::uint32_t> NeedlessOutsiders(const RunConfig& config, Candidates& candidates) {
  std::vector<NodeId> outside;
  for (std::uint32_t id = 1; id <= config.cluster.nodes; ++id) {
    const auto lacks = [id](const auto& core) { return std::ranges::count(core, NodeId(id)) == 0; };
    if (std::ranges::any_of(config.script->cores, lacks)) outside.emplace_back(id);
  }
  const std::vector<std::optional<bool>> fails =
      candidates.EvaluateAll(outside.size(), [&](std::uint64_t i) {
        RunConfig healed = config;
        for (std::vector<NodeId>& core : healed.script->cores) {
          if (std::ranges::count(core, outside[i]) == 0) core.push_back(outside[i]);
        }
        return healed;
      });
  std::set<std::uint32_t> needless;
  for (std::size_t i = 0; i < fails.size(); ++i) {
    if (fails[i].value_or(false)) needless.insert(outside[i].value());
  }
  return needless;
}

// A program's output can be any bytes, and a JSON string cannot.
std::string AsValidUtf8(const std::string& text) {
  using nlohmann::json;
  return json::parse(json(text).dump(-1, ' ', false, json::error_handler_t::replace));
}

}  // namespace

std::string NameOfResult(const std::string& name, const std::string& ending) {
  std::string short_name = CutText(name, 60);
  if (short_name.ends_with(ending)) return short_name;
  return short_name + ending;
}

std::string AboutShrunk(const Scenario& scenario, std::uint64_t seed, const Violation& violation) {
  const std::string ablated =
      scenario.ignored.any() ? Cat("(with", OptionsOfShrunk(scenario), ") ") : "";
  return Cat(ablated, "Shrunk from ", scenario.name,
             scenario.script ? std::string() : Cat(", seed ", seed), ": ", violation.id, ": ",
             CutText(AsValidUtf8(violation.what), 600));
}

std::string OptionsOfShrunk(const Scenario& scenario) {
  std::string text;
  for (const std::string& word : OptionsOf(Ablation{scenario.ignored, {}})) text += Cat(" ", word);
  return text;
}

void KeepSoFar(const std::string& path, const ShrinkTask& task, const RunConfig& config,
               const Violation& violation) {
  namespace fs = std::filesystem;
  std::error_code error;
  if (fs::exists(path, error) && !fs::is_regular_file(path, error)) return;
  const std::string about = AboutShrunk(task.scenario, task.seed, violation);
  const std::string beside = Cat(path, ".new");
  // What cannot be written now is told at the end.
  if (!WriteText(beside, WriteResolved(NameOfResult(task.scenario.name, "-shrunk"), about, config))
           .ok())
    return;
  fs::rename(beside, path, error);
  if (error) fs::remove(beside, error);
}

absl::StatusOr<Shrunk> ShrinkRun(const ShrinkTask& task, const CliWorld& world) {
  Candidates candidates(task, world);
  absl::StatusOr<Candidates::Resolved> first = candidates.First();
  if (!first.ok()) {
    candidates.EndProgress();
    return first.status();
  }
  Shrunk shrunk;
  shrunk.original = first->config;
  shrunk.before = SizeOf(first->config, first->failure.events);
  Candidates::Resolved start = *std::move(first);
  if (!task.scenario.script && !start.config.has_programs()) {
    const auto begin_with = [&](Candidates::Resolved& run, std::uint64_t seed) {
      start = std::move(run);
      shrunk.elsewhere = {seed, SizeOf(start.config, start.failure.events)};
    };
    const std::optional<std::uint64_t> nth = candidates.LookElsewhere(shrunk.before);
    if (auto other = nth ? candidates.Elsewhere(*nth) : std::nullopt)
      begin_with(*other, SeedOfDraw(task.seed, *nth));
    std::uint64_t seed = 0;
    if (auto simpler = candidates.OfSimplerScenario(start, nth, seed)) begin_with(*simpler, seed);
  }
  const auto evaluate = [&](const std::vector<RunConfig>& some) {
    return candidates.Evaluate(some);
  };
  const auto must_stop = [&] { return candidates.MustStop(); };
  const auto tell = [&](const ShrinkProgress& progress) { candidates.Tell(progress); };
  Shrinker shrinker(std::move(start.config), start.failure, evaluate, must_stop, tell);
  shrinker.set_moments(std::move(start.moments));
  shrinker.Run();
  shrunk.config = shrinker.best();
  shrunk.size = shrinker.size();
  shrunk.violation = shrinker.failure().violation;
  shrunk.finished = shrinker.finished();
  shrunk.is_cut_short = candidates.IsCutShort();
  const Withouts withouts(shrunk.config);
  shrunk.needed.resize(withouts.places());
  const std::vector<std::optional<bool>> fails =
      candidates.EvaluateAll(withouts.count(), [&](std::uint64_t i) { return withouts.At(i); });
  for (std::size_t i = 0; i < fails.size(); ++i) {
    if (fails[i]) shrunk.needed[withouts.PlaceOf(i)] = !*fails[i];
  }
  shrunk.needless_outsiders = NeedlessOutsiders(shrunk.config, candidates);
  absl::StatusOr<std::optional<Candidates::Rerun>> rerun =
      candidates.LookAt(shrunk.config, ConditionsOf(shrunk));
  candidates.EndProgress();
  if (!rerun.ok()) return rerun.status();
  if (*rerun) {
    shrunk.violation = (*rerun)->failure.violation;
    shrunk.size.events = (*rerun)->failure.events;
    shrunk.report = std::move((*rerun)->report);
  }
  shrunk.tried = candidates.runs();
  return shrunk;
}

}  // namespace quorate::sim
