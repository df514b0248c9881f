#include "sim/report/program_story.h"

#include <algorithm>
#include <map>
#include <numeric>
#include <set>

#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

constexpr std::size_t kFarAway = 1'000'000;
constexpr std::size_t kMaxStoryWidth = 230;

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

std::vector<std::size_t> ChosenLines(const std::vector<ProgramLine>& lines) {
  constexpr std::size_t kMaxLines = 20;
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
  return Nearest(std::move(distances), kMaxLines);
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

std::string RenderProgramLines(const Timeline& timeline) {
  const std::vector<ProgramLine> lines = ToldLinesOf(timeline);
  if (lines.empty()) return "";
  const std::string group = BusiestGroup(lines);
  const std::vector<std::size_t> chosen = ChosenLines(lines);
  std::vector<std::vector<std::string>> rows;
  bool has_others = false;
  for (const std::size_t position : chosen) {
    const ProgramLine& line = lines[position];
    has_others |= !line.client.empty() && !line.group.empty() && line.group != group;
    rows.push_back({SecondsText(timeline.steps[line.step].ns),
                    line.node == 0 ? "" : Cat("n", line.node),
                    CutText(line.Text(timeline.names, group), kMaxStoryWidth)});
  }
  return Cat(RenderModes(lines, timeline.names), "\nWhat the programs did",
             group.empty() ? "" : Cat(", in ", timeline.names.Long(group)),
             has_others ? " unless [named]" : "", ":\n", RenderRows(chosen, rows));
}

std::string RenderKey(const KeyHistory& key, const GroupNames& names, std::size_t max_rows) {
  const std::string name = Cat(key.key, " in ", names.Long(key.group));
  if (key.values.empty()) return Cat("\nNo write of ", name, " took effect.\n");
  std::vector<std::size_t> distances;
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
  for (const std::size_t position : ChosenLines(lines)) slice.steps.push_back(lines[position].step);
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
