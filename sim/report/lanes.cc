#include "sim/report/lanes.h"

#include <map>
#include <set>
#include <utility>

#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

class LaneBuilder {
 public:
  explicit LaneBuilder(const Timeline& timeline) : timeline_(timeline) {}

  void AddStep(std::size_t position, const TraceStep& step) {
    position_ = position;
    ns_ = step.ns;
    for (const std::string& content : step.contents) AddLeaseEntry(content);
    for (const std::string& note : step.notes) AddNote(note);
  }

  std::vector<Lane> Finish() && { return std::move(lanes_); }

 private:
  using Key = std::pair<std::string, std::string>;  // the client or the lease's ID, and the group

  // "c5 at n2 g0 takes changes …", "c5 is disconnected", "lease 7 of g0 is renewed", "c5 watch 3 ends: killed"
  void AddNote(std::string_view note) {
    const std::string first(TakeWord(note));
    if (first == "lease") {
      const std::string id(TakeWord(note));
      TakePrefix(note, "of ");
      const Key key(id, TakeWord(note));
      AddEvent(Lane::Kind::kLease, key, Cat("lease ", id), note);
      if (note == "ends") End(key);
    } else if (IsNumbered(first, 'c') && TakePrefix(note, "at ")) {
      const std::string title = Cat(first, " at ", TakeWord(note));
      const Key key(first, TakeWord(note));
      AddEvent(Lane::Kind::kWatch, key, title, note);
      if (note.starts_with("takes ended watch=-1 ")) End(key);
    } else if (IsNumbered(first, 'c') && TakePrefix(note, "watch ")) {
      const Key key(Cat(first, " ", TakeWord(note)), "g0");
      AddEvent(Lane::Kind::kWatch, key, timeline_.NameOfClient(first), note);
      if (note.starts_with("ends: ")) End(key);
    } else if (note == "is disconnected") {
      auto at = open_.lower_bound({first, ""});
      while (at != open_.end() && at->first.first == first) {
        lanes_[at->second].events.push_back({position_, std::string(note)});
        End((at++)->first);
      }
    }
  }

  // An entry that names a lease is an event of its lane, when the first node writes it.
  void AddLeaseEntry(std::string_view content) {
    constexpr std::string_view kField = " lease=";
    std::string_view entry = content;
    const std::string group(TakeWord(entry));
    if (!entry.starts_with("entry ")) return;
    for (std::string_view rest = entry; rest.contains(kField);) {
      rest.remove_prefix(rest.find(kField) + kField.size());
      const auto lane = open_.find(Key(rest.substr(0, rest.find_first_of(" ])")), group));
      if (lane != open_.end() && seen_.emplace(lane->second, entry).second)
        lanes_[lane->second].events.push_back({position_, std::string(entry)});
    }
  }

  void AddEvent(Lane::Kind kind, const Key& key, const std::string& title, std::string_view text) {
    const auto [lane, is_new] = open_.try_emplace(key, lanes_.size());
    if (is_new) lanes_.push_back({kind, key.second, title});
    lanes_[lane->second].events.push_back({position_, WithoutPadding(text)});
  }

  void End(const Key& key) { lanes_[open_.extract(key).mapped()].end_ns = ns_; }

  const Timeline& timeline_;
  std::size_t position_ = 0;
  std::int64_t ns_ = 0;
  std::vector<Lane> lanes_;
  std::map<Key, std::size_t> open_;
  std::set<std::pair<std::size_t, std::string_view>> seen_;  // entries, by lane
};

}  // namespace

std::vector<Lane> LanesOf(const Timeline& timeline) {
  LaneBuilder builder(timeline);
  for (std::size_t i = 0; i < timeline.steps.size(); ++i) builder.AddStep(i, timeline.steps[i]);
  return std::move(builder).Finish();
}

}  // namespace quorate::sim
