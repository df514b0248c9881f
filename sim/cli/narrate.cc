#include "sim/cli/narrate.h"

#include <algorithm>
#include <cstdint>
#include <deque>
#include <map>
#include <nlohmann/json.hpp>
#include <set>
#include <utility>
#include <vector>

#include "sim/check/ids.h"
#include "sim/cli/report.h"
#include "sim/report/timeline.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

// Of an entry of the schedule as the trace has it: whom it met, and what stands in the file.
std::string TellEntry(std::string_view rest) {
  std::string_view text = rest;
  const std::string who(TakeWord(text));
  const auto entry = nlohmann::ordered_json::parse(text, nullptr, /*allow_exceptions=*/false);
  if (!entry.is_object() || !entry.contains("do")) return std::string(rest);
  std::string told = entry.value("do", "");
  if (IsNumbered(who, 'n')) told += " " + who;
  if (entry.contains("node") && entry["node"].is_string() && who != "nobody")
    told += ", the leader";
  for (const auto& [key, value] : entry.items()) {
    static const std::set<std::string> kTold = {"at", "on", "do", "node", "for"};
    // What is cut follows in a line of its own.
    if (kTold.contains(key) || key == "groups" || (key == "links" && told == "cut")) continue;
    told += Cat(", ", key, " ", value.is_string() ? value.get<std::string>() : value.dump());
  }
  if (entry.contains("for")) told += Cat(", for ", entry["for"].get<std::string>());
  return told;
}

// "network.clog n1>n2 until 2.021618382" → "network.clog n1>n2 begins, until 2.021 s"
std::string TellFault(std::string_view rest) {
  constexpr std::string_view kUntil = " until ";
  const std::size_t at = rest.find(kUntil);
  if (at == std::string_view::npos) return std::string(rest);
  return Cat(rest.substr(0, at), " begins, until ",
             SecondsText(ParseSeconds(rest.substr(at + kUntil.size()))));
}

class Narrator {
 public:
  explicit Narrator(std::size_t max_lines)
      : max_first_(max_lines / 2), max_last_(max_lines - max_first_) {}

  void Take(std::string_view line) {
    TakeWord(line);  // number of the event
    const std::string_view seconds = TakeWord(line);
    if (seconds.find('.') == std::string_view::npos) return;
    now_ns_ = ParseSeconds(seconds);
    std::string_view rest = line;
    const std::string_view who = TakeWord(rest);
    if (IsNumbered(who, 'n')) return OfNode(who, rest);
    if (IsNumbered(who, 'c')) return OfClient(who, rest);
    if (who == "name") {
      const std::string_view label = TakeWord(rest);
      return names_.Add(label, rest.substr(1, rest.size() - 2));
    }
    if (who == "fault") return Say(TellFault(rest));
    if (who == "over") return Say(Cat(rest, " ends"));
    if (who == "scheduled" && rest.ends_with('}'))
      return Say(Cat("as scheduled: ", TellEntry(rest)));
    if (who == "scheduled" || who == "outcome") return Say(Cat("scheduled ", rest));
    if (who == "cut") return Say(Cat("  links are cut ", DescribeLinks(rest)));
    if (who == "members" || line.starts_with("the administrator"))
      return Say(names_.Substitute(line));
    if (line.starts_with("the core is healed") || line.starts_with("from here on"))
      Say(std::string(line));
  }

  void Violated(const Violation& violation) {
    const std::optional<Check> check = CheckOf(violation.id);
    Say(Cat(violation.id, " failed", check ? Cat(": ", FailureTextOf(*check)) : ""));
    Say(Cat("  at event ", violation.event, ": ", CutText(names_.Substitute(violation.what), 400)));
  }

  std::string Text(Counters outcomes) const {
    std::string text;
    for (const std::string& line : first_) text += line;
    if (left_out_ > 0) text += Cat("              … ", Counted(left_out_, "line"), " omitted\n");
    for (const std::string& line : last_) text += line;
    const std::uint64_t ok = outcomes["ok"], fail = outcomes["fail"], info = outcomes["info"];
    text += Cat("\nclients      ", Counted(ok + fail + info + open_, "operation"), ": ",
                Grouped(ok), " ok, ", Grouped(fail), " certainly not applied, ", Grouped(info),
                " unknown, ", Grouped(open_), " open at the end");
    if (longest_ns_ > 0)
      text += Cat("; the longest took ", SecondsText(longest_ns_), ": ", longest_);
    return text + "\n";
  }

 private:
  void Say(const std::string& what) {
    std::string time = SecondsText(now_ns_);
    time.insert(0, time.size() < 12 ? 12 - time.size() : 0, ' ');
    if (first_.size() < max_first_) {
      first_.push_back(Cat(time, "  ", Printable(what), "\n"));
      return;
    }
    last_.push_back(Cat(time, "  ", Printable(what), "\n"));
    if (last_.size() <= max_last_) return;
    last_.pop_front();
    ++left_out_;
  }

  void OfNode(std::string_view node, std::string_view rest) {
    std::string_view words = rest;
    const std::string_view first = TakeWord(words);
    if (first == "sys" || IsNumbered(first, 'g')) {
      const std::string_view role = TakeWord(words);
      TakeWord(words);  // "term"
      const std::string term(TakeWord(words));
      const std::pair<std::string, std::string> place(node, first);
      if (role != "leader") {
        if (leading_.erase(place) > 0) Say(Cat(node, " stops leading ", names_.Long(first)));
        return;
      }
      leading_.insert(place);
      if (!led_.insert(Cat(first, " ", term)).second) return;
      Say(Cat(node, " leads ", names_.Long(first), " in term ", term));
      return;
    }
    if (first == "dies," || first == "stops:")
      std::erase_if(leading_, [&](const auto& place) { return place.first == node; });
    for (const std::string_view word : {"boots,", "dies,", "stops:", "refuses", "loses", "stays"}) {
      if (first == word) return Say(Cat(node, " ", rest));
    }
  }

  void OfClient(std::string_view client, std::string_view rest) {
    std::string_view words = rest;
    const std::string_view verb = TakeWord(words);
    if (verb == "begins") {
      ++open_;
      begun_ns_[std::string(client)] = now_ns_;
      return;
    }
    if (verb != "ends") return;
    --open_;
    const std::int64_t took = now_ns_ - begun_ns_[std::string(client)];
    if (took <= longest_ns_) return;
    longest_ns_ = took;
    longest_ = Cat(client, " ", rest.substr(5, 110));
  }

  std::size_t max_first_;
  std::size_t max_last_;
  GroupNames names_;
  std::int64_t now_ns_ = 0;
  std::vector<std::string> first_;
  std::deque<std::string> last_;
  std::size_t left_out_ = 0;
  std::set<std::string> led_;                              // group and term
  std::set<std::pair<std::string, std::string>> leading_;  // node and group
  std::uint64_t open_ = 0;
  std::map<std::string, std::int64_t> begun_ns_;
  std::int64_t longest_ns_ = 0;
  std::string longest_;
};

}  // namespace

std::string Narrate(absl::FunctionRef<RunResult(std::ostream&)> run, std::size_t max_lines) {
  Narrator narrator(max_lines);
  LineStream trace([&narrator](std::string_view line) { narrator.Take(line); });
  const RunResult result = run(trace);
  if (result.violation) narrator.Violated(*result.violation);
  return narrator.Text(result.operations);
}

}  // namespace quorate::sim
