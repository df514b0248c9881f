#include "node/member_book.h"

#include <algorithm>
#include <sstream>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/files.h"

namespace quorate {
namespace {

std::string FileOf(const Settings& settings) { return settings.data + "/members"; }

}  // namespace

MemberBook::MemberBook(const Settings& settings, bool is_restored, Journal& journal,
                       BackgroundWorker& worker)
    : settings_(settings),
      journal_(journal),
      worker_(worker),
      places_(settings.members),
      is_restored_(is_restored) {
  const absl::StatusOr<std::string> text = ReadOwnFile(FileOf(settings));
  if (!text.ok()) journal.Say("members.unreadable", {{"file", FileOf(settings)}});
  std::istringstream file(text.value_or(""));
  Known known;
  std::uint64_t ordered_at = 0;
  file >> ordered_at >> std::ws;
  for (std::string line; std::getline(file, line);) {
    std::istringstream words(line);
    std::uint32_t node = 0;
    std::string place;
    if (!(words >> node) || node == 0) {
      journal.Say("members.unreadable", {{"file", FileOf(settings)}});
      return;
    }
    words >> place;
    known[NodeId(node)] = std::move(place);
  }
  if (known.empty()) return;
  ordered_at_ = Index(ordered_at);
  Take(known);
}

void MemberBook::Take(const Known& known) {
  known_ = known;
  places_.clear();
  for (const auto& [node, place] : known) {
    const auto told = settings_.members.find(node);
    const bool is_overridden = is_restored_ && told != settings_.members.end();
    if (absl::StatusOr<Endpoint> at = ParseEndpoint(place);
        !place.empty() && at.ok() && !is_overridden) {
      if (told != settings_.members.end() && told->second != *at) {
        journal_.Say("members.address_differs", {{"member", node.value()},
                                                 {"recorded", Render(*at)},
                                                 {"setting", Render(told->second)}});
      }
      places_[node] = *std::move(at);
    } else if (told != settings_.members.end()) {
      places_[node] = told->second;
    } else {
      journal_.Say("members.no_place", {{"member", node.value()}, {"setting", "members"}});
    }
  }
}

bool MemberBook::Follow(const Replica& replica, bool is_restored) {
  is_restored_ = is_restored;
  const Raft* const system = replica.group(kSystemGroup);
  if (system == nullptr || !system->configuration().IsValid()) return false;  // not asked in yet
  const Configuration& now = system->configuration();
  const MemberMap& wanted = replica.catalogue().members();
  // After a restart the catalogue is read again, and may be older than what stands in the file.
  const Index ordered_at = replica.catalogue().members_at();
  if (ordered_at < ordered_at_) return false;
  const bool is_news = ordered_at > ordered_at_;
  if (now.epoch == epoch_ && !is_news) return false;
  epoch_ = now.epoch;
  ordered_at_ = ordered_at;
  Known known;
  const auto keep = [&](NodeId node) {
    const auto at = known_.find(node);
    known[node] = at == known_.end() ? "" : at->second;
  };
  for (const NodeId node : now.Members()) keep(node);
  const bool is_alone =
      now.ordered_at > ordered_at;  // since a disaster: whoever was wanted before is no more
  for (const auto& [node, info] : wanted) {
    if (is_alone) break;
    keep(node);
    if (is_news) known[node] = info.place;
  }
  if (known == known_) return false;
  const MemberPlaces before = std::exchange(places_, {});
  Take(known);
  if (!wanted.empty()) Write();
  return places_ != before;
}

void MemberBook::Write() const {
  const std::string path = FileOf(settings_);
  std::string text = absl::StrCat(ordered_at_.value(), "\n");
  for (const auto& [node, place] : known_) absl::StrAppend(&text, node.value(), " ", place, "\n");
  worker_.Post(path, [path, text, journal = &journal_]() -> BackgroundWorker::Completion {
    if (WriteOwnFile(path, text, Synced::kYes)) return nullptr;
    return [path, journal] { journal->Say("members.not_written", {{"file", path}}); };
  });
}

}  // namespace quorate
