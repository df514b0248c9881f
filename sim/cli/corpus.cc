#include "sim/cli/corpus.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>
#include <system_error>

#include "sim/cli/outputs.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

constexpr const char* kCorpusFormatKey = "quorate_sim_corpus";
constexpr std::size_t kMaxCorpusFileEntries = 4 * Corpus::kMaxRuns;

}  // namespace

std::string Corpus::PathOf(std::uint64_t shard) const {
  return Cat(directory_, "/corpus-", shard, ".json");
}

absl::StatusOr<std::vector<Corpus::Entry>> Corpus::ReadFile(const std::string& path) {
  absl::Status wrong = absl::InvalidArgumentError(
      Cat(path, ": is not a corpus in format 1; delete it to start a new one"));
  std::error_code error;
  std::ifstream in(path, std::ios::binary);
  if (!std::filesystem::is_regular_file(path, error) || !in)
    return absl::InvalidArgumentError(Cat(path, ": cannot be read"));
  nlohmann::json json = nlohmann::json::parse(in, nullptr, /*allow_exceptions=*/false);
  if (!json.is_object() || json[kCorpusFormatKey] != 1 || !json["runs"].is_array()) return wrong;
  std::vector<Entry> entries;
  for (nlohmann::json& run : json["runs"]) {
    if (!run.is_object() || !run["scenario"].is_string() || !run["seed"].is_number_unsigned() ||
        !run["variation"].is_string())
      return wrong;
    absl::StatusOr<Variation> variation = ParseVariation(run["variation"].get<std::string>());
    if (!variation.ok()) return wrong;
    entries.push_back({run["scenario"].get<std::string>(), run["seed"].get<std::uint64_t>(),
                       *std::move(variation)});
  }
  return entries;
}

absl::StatusOr<std::vector<RunPlan>> Corpus::Load(std::size_t max_runs) {
  std::vector<RunPlan> plans;
  std::error_code error;
  for (std::uint64_t shard = shard_.index;
       !directory_.empty() && std::filesystem::exists(PathOf(shard), error); shard += shard_.of) {
    absl::StatusOr<std::vector<Entry>> entries = ReadFile(PathOf(shard));
    if (!entries.ok()) return entries.status();
    for (Entry& entry : *entries) {
      const auto scenario = std::ranges::find(scenarios_, entry.scenario, &Scenario::name);
      if (scenario != scenarios_.end() && !scenario->script && plans.size() < max_runs) {
        plans.push_back({static_cast<std::uint64_t>(scenario - scenarios_.begin()), entry.seed,
                         std::move(entry.variation)});
      } else if (shard == shard_.index) {
        unused_.push_back(std::move(entry));
      }
    }
  }
  return plans;
}

absl::Status Corpus::Save(const std::vector<RunPlan>& runs) const {
  if (directory_.empty()) return absl::OkStatus();
  nlohmann::ordered_json entries = nlohmann::ordered_json::array();
  const auto add = [&](const std::string& name, std::uint64_t seed, const Variation& variation) {
    if (entries.size() < kMaxCorpusFileEntries)
      entries.push_back({{"scenario", name}, {"seed", seed}, {"variation", Render(variation)}});
  };
  for (const RunPlan& run : runs) add(scenarios_[run.file].name, run.seed, run.variation);
  for (const Entry& entry : unused_) add(entry.scenario, entry.seed, entry.variation);
  const nlohmann::ordered_json json = {{kCorpusFormatKey, 1}, {"runs", entries}};
  const std::string path = PathOf(shard_.index);
  const std::string draft = Cat(path, ".new");
  absl::Status status = WriteText(
      draft, json.dump(1, ' ', false, nlohmann::ordered_json::error_handler_t::replace) + "\n");
  if (!status.ok()) return status;
  std::error_code error;
  std::filesystem::rename(draft, path, error);
  return error ? absl::InvalidArgumentError(Cat(path, ": cannot be written: ", error.message()))
               : absl::OkStatus();
}

}  // namespace quorate::sim
