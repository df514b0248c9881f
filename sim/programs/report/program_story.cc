#include "sim/programs/report/program_story.h"

#include <algorithm>
#include <map>
#include <numeric>
#include <set>

#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

constexpr std::size_t kFarAway = 1'000'000;
constexpr std::size_t kMaxStoryWidth = 230;
constexpr std::size_t kMaxStoryLines = 20;

// The positions of the items that are nearest to one that matters, ascending. An item matters by a small distance.
std::vector<std::size_t> Nearest(std::vector<std::size_t> distances, std::size_t count) {
  for (std::size_t i = 1; i < distances.size(); ++i)
    distances[i] = std::min(distances[i], distances[i - 1] + 1);
  for (std::size_t i = distances.size(); i-- > 1;)
    distances[i - 1] = std::min(distances[i - 1], distances[i] + 1);
  std::vector<std::size_t> positions(distances.size());
  std::iota(positions.rbegin(), positions.rend(), 0);
  std::ranges::stable_sort(positions, {}, [&](std::size_t i) { return distances[i]; });
  positions.resize(std::min(positions.size(), count));
  std::ranges::sort(positions);
  // One item takes no more space than the line that would count it.
  std::vector<std::size_t> chosen;
  for (const std::size_t position : positions) {
    if (position == (chosen.empty() ? 1 : chosen.back() + 2)) chosen.push_back(position - 1);
    chosen.push_back(position);
  }
  return chosen;
}

// Without the folded ones.
std::vector<ProgramLine> ToldLinesOf(const Timeline& timeline) {
  std::vector<ProgramLine> lines = ProgramLinesOf(timeline);
  std::erase_if(lines, [](const ProgramLine& line) {
    return line.kind == ProgramLine::Kind::kFolded || line.what == "exits with code 0";
  });
  return lines;
}

// As `Nearest`, among the items at `positions` alone.
std::vector<std::size_t> NearestAmong(const std::vector<std::size_t>& positions,
                                      const std::vector<std::size_t>& distances,
                                      std::size_t count) {
  std::vector<std::size_t> own;
  own.reserve(positions.size());
  for (const std::size_t position : positions) own.push_back(distances[position]);
  std::vector<std::size_t> chosen = Nearest(std::move(own), count);
  for (std::size_t& one : chosen) one = positions[one];
  return chosen;
}

// The client of the line, or the holder of the lease that expires in it; empty: it is about the cluster.
std::string_view ProgramOfLine(const ProgramLine& line) {
  std::string_view rest = line.what;
  if (!line.client.empty() || !TakePrefix(rest, "lease ")) return line.client;
  TakeWord(rest);
  return TakePrefix(rest, "of ") ? TakeWord(rest) : "";
}

bool HasNamedKey(const ProgramLine& line, const Timeline& timeline) {
  return std::ranges::any_of(timeline.keys, [&](const KeyHistory& key) {
    return key.is_named && (line.what.contains(key.key) || line.result.contains(key.key));
  });
}

// Whether the line creates a watch of the key, or of a prefix of it. `key` is in quotes.
bool CreatesWatchOf(const ProgramLine& line, const std::string& key) {
  if (!line.is_of_watch() || line.result.empty()) return false;
  const std::string& request = line.what;
  const std::size_t quote = request.find('"', request.find(':', request.find("key")));
  return quote != std::string::npos &&
         key.starts_with(request.substr(quote, request.find('"', quote + 1) - quote));
}

using Suspects = std::set<std::string, std::less<>>;

Suspects SuspectsOf(const Timeline& timeline, const std::vector<ProgramLine>& lines) {
  Suspects suspects;
  bool has_service = false;
  for (const TracedProgram& program : timeline.programs) {
    if (program.is_suspect) suspects.insert(program.label);
    has_service |= program.is_suspect && program.role.starts_with("service");
  }
  if (has_service) return suspects;
  for (const KeyHistory& key : timeline.keys) {
    if (!key.is_named && timeline.keys.front().is_named) break;
    for (const ProgramLine& line : lines) {
      if (CreatesWatchOf(line, key.key)) suspects.insert(line.client);
    }
  }
  return suspects;
}

// What the suspects did, and what the others did to the named keys. Empty: it would add nothing to the other lines.
std::vector<std::size_t> LinesOfSuspects(const Timeline& timeline,
                                         const std::vector<ProgramLine>& lines) {
  constexpr std::size_t kMaxLines = 14;
  constexpr std::size_t kLastOfEachKind = 3;
  const Suspects suspects = SuspectsOf(timeline, lines);
  std::vector<std::size_t> positions;
  std::vector<std::size_t> distances(lines.size(), kFarAway);
  std::map<std::pair<std::string_view, std::string_view>, std::size_t>
      later;  // by program and kind
  std::size_t own_lines = 0;
  for (std::size_t i = lines.size(); i-- > 0;) {
    const ProgramLine& line = lines[i];
    const bool is_own = suspects.contains(ProgramOfLine(line));
    const bool has_key = HasNamedKey(line, timeline);
    if (!is_own && (!has_key || line.is_of_watch())) continue;
    own_lines += is_own ? 1 : 0;
    positions.push_back(i);
    // The last few of each kind matter, so that many of one kind hide no other.
    const std::string_view kind = line.is_of_watch()
                                      ? (line.what.starts_with("gets ") ? "event" : "watch")
                                  : line.kind == ProgramLine::Kind::kTrouble ? "trouble"
                                  : has_key                                  ? "key"
                                                                             : "other";
    const std::size_t rank = later[{is_own ? ProgramOfLine(line) : "", kind}]++;
    const std::size_t base = kind == "watch" || kind == "trouble" ? 0 : kind == "other" ? 2 : 1;
    distances[i] = base + rank / kLastOfEachKind * 2;
  }
  if (lines.size() <= kMaxStoryLines || own_lines < 2 || positions.size() == lines.size())
    return {};
  std::ranges::reverse(positions);
  return NearestAmong(positions, distances, kMaxLines);
}

// All but those about the cluster, of which only the few nearest to a program's trouble remain.
std::vector<std::size_t> WithFewClusterLines(const std::vector<ProgramLine>& lines) {
  constexpr std::size_t kMaxClusterLines = 5;
  std::vector<std::size_t> positions;
  std::vector<std::pair<std::size_t, std::size_t>> of_cluster;  // the distance, and the position
  std::size_t next_trouble = lines.size();
  for (std::size_t i = lines.size(); i-- > 0;) {
    const bool is_trouble = lines[i].kind == ProgramLine::Kind::kTrouble;
    if (lines[i].client.empty() && !lines[i].what.starts_with("lease ")) {
      of_cluster.emplace_back(next_trouble - i + (is_trouble ? 0 : 2), i);
    } else {
      positions.push_back(i);
      if (is_trouble) next_trouble = i;
    }
  }
  std::ranges::stable_sort(of_cluster, {}, [](const auto& one) { return one.first; });
  if (lines.size() > kMaxStoryLines)
    of_cluster.resize(std::min(of_cluster.size(), kMaxClusterLines));
  for (const auto& [distance, position] : of_cluster) positions.push_back(position);
  std::ranges::sort(positions);
  return positions;
}

std::vector<std::size_t> ChosenLines(const Timeline& timeline,
                                     const std::vector<ProgramLine>& lines) {
  constexpr std::size_t kLastLinesOfKeys = 4;
  constexpr std::size_t kLastLines = 2;
  constexpr std::size_t kNextCommands = 3;
  std::vector<std::size_t> distances;
  for (const ProgramLine& line : lines) {
    const bool matters =
        line.kind == ProgramLine::Kind::kTrouble || distances.size() + kLastLines >= lines.size();
    distances.push_back(matters ? 0 : line.kind == ProgramLine::Kind::kNews ? 2 : kFarAway);
  }
  // What a client does next shows how it copes, however much the others do in between.
  std::map<std::string, std::size_t> since_trouble;
  for (std::size_t i = 0; i < lines.size(); ++i) {
    if (lines[i].client.empty()) continue;
    std::size_t& since = since_trouble.try_emplace(lines[i].client, kFarAway).first->second;
    since = lines[i].kind == ProgramLine::Kind::kTrouble ? 0 : since + 1;
    if (since <= kNextCommands) distances[i] = std::min<std::size_t>(distances[i], 1);
  }
  for (std::size_t i = lines.size(), found = 0; i-- > 0 && found < kLastLinesOfKeys;) {
    if (!HasNamedKey(lines[i], timeline)) continue;
    distances[i] = std::min<std::size_t>(distances[i], found++ == 0 ? 0 : 1);
  }
  return NearestAmong(WithFewClusterLines(lines), distances, kMaxStoryLines);
}

std::string BusiestGroup(const std::vector<ProgramLine>& lines) {
  std::map<std::string, std::size_t> commands;
  std::string busiest;
  for (const ProgramLine& line : lines) {
    if (line.client.empty()) continue;
    if (!line.group.empty() && ++commands[line.group] > commands[busiest]) busiest = line.group;
  }
  return busiest;
}

// The chosen rows in columns, with the number of the others in between.
std::string RenderRows(const std::vector<std::size_t>& chosen,
                       const std::vector<std::vector<std::string>>& rows) {
  std::vector<std::size_t> widths;
  for (const std::vector<std::string>& row : rows) {
    widths.resize(row.size());
    for (std::size_t i = 0; i < row.size(); ++i) widths[i] = std::max(widths[i], row[i].size());
  }
  std::string text;
  std::size_t next = 0;
  for (std::size_t r = 0; r < rows.size(); ++r) {
    if (chosen[r] > next) text += Cat("  … ", chosen[r] - next, " more\n");
    next = chosen[r] + 1;
    std::string line;
    for (std::size_t i = 0; i < widths.size(); ++i) {
      const std::string padding(widths[i] - rows[r][i].size(), ' ');
      if (widths[i] > 0)
        line += i == 0 ? Cat("  ", padding, rows[r][i]) : Cat("  ", rows[r][i], padding);
    }
    line.erase(line.find_last_not_of(' ') + 1);
    text += CutText(line, 2 * kMaxStoryWidth) + "\n";
  }
  return text;
}

// A line for each namespace that the programs used and that was not always strong.
std::string RenderModes(const std::vector<ProgramLine>& lines, const GroupNames& names) {
  std::map<std::string, std::string> periods;
  std::set<std::string> used;
  for (const ProgramLine& line : lines) {
    if (line.group.empty()) continue;
    std::string& text = periods[line.group];
    if (!line.client.empty()) {
      used.insert(line.group);
    } else {
      text += Cat(!line.what.ends_with(kBecomesEventual) ? " to "
                  : text.empty()                         ? " from "
                                                         : " and from ",
                  SecondsText(line.begin_ns));
    }
  }
  std::string text;
  for (const std::string& group : used) {
    if (periods[group].empty()) continue;
    text += Cat("Mode:              ", Printable(names.Long(group)), " was eventual",
                CutText(periods[group], kMaxStoryWidth),
                ": reads can be stale, and of concurrent writes only one survives\n");
  }
  return text;
}

// Only a run with services needs it: otherwise client N is cN.
std::string RenderRoles(const Timeline& timeline, const std::vector<ProgramLine>& lines) {
  if (timeline.programs.empty() || !timeline.programs.back().role.starts_with("service")) return "";
  std::vector<std::string> roles;
  for (const TracedProgram& program : timeline.programs) {
    if (std::ranges::count(lines, program.label, &ProgramLine::client) > 0)
      roles.push_back(Cat(program.label, " is ", program.role));
  }
  return roles.empty() ? "" : Cat("Programs:          ", JoinTexts(roles, ", "), "\n");
}

std::string RenderSection(const std::string& subject, const Timeline& timeline,
                          const std::vector<ProgramLine>& lines,
                          const std::vector<std::size_t>& chosen) {
  if (chosen.empty()) return "";
  const std::string group = BusiestGroup(lines);
  std::vector<std::vector<std::string>> rows;
  bool has_others = false;
  for (const std::size_t position : chosen) {
    const ProgramLine& line = lines[position];
    has_others |= !line.client.empty() && !line.group.empty() && line.group != group;
    rows.push_back({SecondsText(timeline.steps[line.step].ns),
                    line.node == 0 ? "" : Cat("n", line.node),
                    CutText(line.Text(timeline.names, group), kMaxStoryWidth)});
  }
  return Cat("\nWhat ", subject, " did",
             group.empty() ? "" : Cat(", in ", timeline.names.Long(group)),
             has_others ? " unless [named]" : "", ":\n", RenderRows(chosen, rows));
}

std::string RenderProgramLines(const Timeline& timeline) {
  const std::vector<ProgramLine> lines = ToldLinesOf(timeline);
  std::vector<std::string> suspects;
  for (const std::string& label : SuspectsOf(timeline, lines))
    suspects.push_back(timeline.NameOfClient(label));
  return Cat(RenderRoles(timeline, lines), RenderModes(lines, timeline.names),
             RenderSection(JoinTexts(suspects, " and "), timeline, lines,
                           LinesOfSuspects(timeline, lines)),
             RenderSection("the programs", timeline, lines, ChosenLines(timeline, lines)));
}

std::string RenderKey(const KeyHistory& key, const GroupNames& names, std::size_t max_rows) {
  const std::string name = Cat(key.key, " in ", names.Long(key.group));
  if (key.values.empty()) return Cat("\nNo write of ", name, " took effect.\n");
  std::vector<std::size_t> distances;
  distances.reserve(key.values.size());
  for (const KeyValue& value : key.values)
    distances.push_back(value.is_notable ? 0 : &value == &key.values.back() ? 1 : kFarAway);
  const std::vector<std::size_t> chosen = Nearest(std::move(distances), max_rows);
  std::vector<std::vector<std::string>> rows;
  for (const std::size_t position : chosen) {
    const KeyValue& value = key.values[position];
    rows.push_back({SecondsText(value.at_ns), value.writer,
                    value.value.empty() ? "deleted" : value.value, ExpiryText(value),
                    value.remark});
  }
  const std::size_t rest = key.values.size() - chosen.back() - 1;
  return Cat("\nValues of ", name, ", with their writers:\n", RenderRows(chosen, rows),
             rest == 0 ? "" : Cat("  … ", rest, " more\n"));
}

std::string_view LastLinesOf(std::string_view text, std::size_t count) {
  if (text.ends_with('\n')) text.remove_suffix(1);
  std::size_t begin = text.size();
  for (; count > 0 && begin != std::string_view::npos && begin > 0; --count)
    begin = text.rfind('\n', begin - 1);
  return count > 0 || begin == std::string_view::npos ? text : text.substr(begin + 1);
}

}  // namespace

std::string ExpiryText(const KeyValue& value) {
  return value.expires_ns == 0 ? "" : Cat("expires at ", SecondsText(value.expires_ns));
}

CausalSlice SliceOfPrograms(const Timeline& timeline) {
  const std::vector<ProgramLine> lines = ToldLinesOf(timeline);
  CausalSlice slice;
  slice.group = BusiestGroup(lines);
  for (const auto& chosen : {LinesOfSuspects(timeline, lines), ChosenLines(timeline, lines)}) {
    for (const std::size_t position : chosen) slice.steps.push_back(lines[position].step);
  }
  std::ranges::sort(slice.steps);
  slice.steps.erase(std::unique(slice.steps.begin(), slice.steps.end()), slice.steps.end());
  if (!slice.steps.empty()) slice.violating = slice.steps.back();
  return slice;
}

std::string RenderProgramStory(const Timeline& timeline,
                               const std::vector<ProgramOutput>& outputs) {
  constexpr std::size_t kRowsOfFirstKey = 10;
  constexpr std::size_t kRowsOfOtherKeys = 6;
  constexpr std::size_t kMaxOutputs = 6;
  constexpr std::size_t kLinesOfOtherOutputs = 10;
  std::string text = RenderProgramLines(timeline);
  for (const KeyHistory& key : timeline.keys)
    text += RenderKey(key, timeline.names,
                      &key == timeline.keys.data() ? kRowsOfFirstKey : kRowsOfOtherKeys);
  for (std::size_t i = 0; i < std::min(outputs.size(), kMaxOutputs); ++i) {
    text +=
        Cat("\nThe output of ", outputs[i].program, " ends with:\n",
            PrintableLines(LastLinesOf(outputs[i].text, i == 0 ? SIZE_MAX : kLinesOfOtherOutputs)),
            "\n");
  }
  if (outputs.size() > kMaxOutputs)
    text += Cat("\nThe page has the output of ", outputs.size() - kMaxOutputs, " more.\n");
  return text;
}

}  // namespace quorate::sim
