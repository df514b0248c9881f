#include "sim/machine/key_history.h"

#include <algorithm>
#include <map>
#include <set>

#include "absl/strings/ascii.h"
#include "sim/report/text.h"
#include "sim/scenario/text.h"
#include "sim/shared/trace.h"

namespace quorate::sim {
namespace {

// The weights of the signs that a key is at fault. Each counts once.
enum class KeySign : std::uint8_t {
  kWritten = 1,
  kInDoubt = 2,
  kUsedByFailed = 3,
  kShared = 4,  // several programs write it
  kTakenOver = 5,
  kInMessage = 6,
  kUsedLastByFailed = 7,
  kInWarning = 8,
};

bool HasWord(std::string_view text, std::string_view word) {
  const auto is_part = [&](std::size_t i) {
    return i < text.size() && absl::ascii_isalnum(static_cast<unsigned char>(text[i]));
  };
  const std::size_t at = word.size() < 3 ? std::string_view::npos : text.find(word);
  return at != std::string_view::npos && (at == 0 || !is_part(at - 1)) &&
         !is_part(at + word.size());
}

// The program whose value had expired when another one wrote this.
std::optional<std::uint32_t> TakenOverFrom(const ProgramLog& log, const LoggedValue& value) {
  if (!value.previous || value.replaces) return std::nullopt;
  const LoggedValue& previous = log.values[*value.previous];
  if (!previous.value || !previous.writer || !value.writer) return std::nullopt;
  const std::uint32_t holder = log.commands[*previous.writer].program;
  return holder == log.commands[*value.writer].program ? std::nullopt : std::optional(holder);
}

using KeySigns = std::map<KeyPlace, std::set<KeySign>>;

// "the check (c4) exited with code 1: …"
void AddSignsOfFailure(const ProgramLog& log, std::string_view what, KeySigns& signs) {
  const std::string_view message = what.substr(0, what.find('\n'));
  const std::uint64_t failed =
      LeadingNumber(message.substr(std::min(message.find("(c") + 2, message.size())));
  const ArrivedCommand* last = nullptr;
  for (const ArrivedCommand& command : log.commands) {
    if (command.program != failed || command.keys.empty()) continue;
    last = &command;
    for (const std::string& key : command.keys)
      signs[{command.group, key}].insert(KeySign::kUsedByFailed);
  }
  for (std::size_t i = 0; last != nullptr && i < last->keys.size(); ++i)
    signs[{last->group, last->keys[i]}].insert(KeySign::kUsedLastByFailed);
  const std::string_view own = message.substr(std::min(message.find(": "), message.size()));
  for (auto& [key, of_key] : signs) {
    if (HasWord(own, key.second)) of_key.insert(KeySign::kInMessage);
  }
}

std::vector<KeyPlace> KeysAtFault(const ProgramLog& log, const std::vector<Hazard>& hazards,
                                  const std::optional<Violation>& violation) {
  constexpr std::size_t kMaxKeys = 3;
  constexpr int kMinFurtherWeight = 8;
  KeySigns signs;
  std::map<KeyPlace, std::uint32_t> writers;  // the first
  for (const LoggedValue& value : log.values) {
    std::set<KeySign>& of_key = signs[value.key];
    of_key.insert(KeySign::kWritten);
    if (value.writer && log.commands[*value.writer].is_in_doubt()) of_key.insert(KeySign::kInDoubt);
    if (value.writer &&
        !writers.try_emplace(value.key, log.commands[*value.writer].program).second &&
        writers[value.key] != log.commands[*value.writer].program)
      of_key.insert(KeySign::kShared);
    if (TakenOverFrom(log, value)) of_key.insert(KeySign::kTakenOver);
  }
  for (const Hazard& hazard : hazards) {
    for (const std::size_t value : hazard.values)
      signs[log.values[value].key].insert(KeySign::kInWarning);
  }
  if (violation && IsOfProgram(violation->id)) AddSignsOfFailure(log, violation->what, signs);
  std::vector<std::pair<int, KeyPlace>> ranked;
  for (const auto& [key, of_key] : signs) {
    int weight = 0;
    for (const KeySign sign : of_key) weight += static_cast<int>(sign);
    ranked.emplace_back(-weight, key);
  }
  std::ranges::sort(ranked);
  std::vector<KeyPlace> keys;
  for (const auto& [weight, key] : ranked) {
    const bool has_no_favourite = -ranked.front().first < kMinFurtherWeight;
    if (keys.size() < kMaxKeys && (has_no_favourite || -weight >= kMinFurtherWeight))
      keys.push_back(key);
  }
  return keys;
}

std::string RemarkOn(const ProgramLog& log, const LoggedValue& value,
                     std::map<std::uint32_t, const ArrivedCommand*>& last_writes) {
  if (!value.writer) return value.value ? "" : "not by a client, as when a lease expires";
  const ArrivedCommand& writer = log.commands[*value.writer];
  const ArrivedCommand* const last = std::exchange(last_writes[writer.program], &writer);
  std::vector<std::string> remarks;
  if (const auto holder = TakenOverFrom(log, value))
    remarks.push_back(Cat("the value of c", *holder, " had expired"));
  if (last != nullptr && last->socket != writer.socket && log.closed_before.contains(last->socket))
    remarks.push_back(Cat("after a reconnect to n", writer.node.value()));
  if (writer.is_in_doubt()) remarks.emplace_back("the client did not learn the outcome");
  return JoinTexts(remarks, "; ");
}

}  // namespace

std::vector<std::string> KeyHistoryLines(const ProgramLog& log, const std::vector<Hazard>& hazards,
                                         const std::optional<Violation>& violation) {
  std::set<std::size_t> in_warning;
  for (const Hazard& hazard : hazards)
    in_warning.insert(hazard.values.begin(), hazard.values.end());
  std::vector<std::string> lines;
  for (const KeyPlace& key : KeysAtFault(log, hazards, violation)) {
    lines.push_back(Cat("key g", key.first.value(), " ", QuoteValue(key.second)));
    std::map<std::uint32_t, const ArrivedCommand*> last_writes;  // by program
    for (std::size_t i = 0; i < log.values.size(); ++i) {
      const LoggedValue& value = log.values[i];
      if (value.key != key) continue;
      const std::string remark = RemarkOn(log, value, last_writes);
      const ArrivedCommand* const writer = value.writer ? &log.commands[*value.writer] : nullptr;
      lines.push_back(Cat(
          "value ", RenderSeconds(value.at_ns), " ", RenderSeconds(value.expires_ns), " ",
          in_warning.contains(i) || !remark.empty() ? 1 : 0, " ",
          writer == nullptr ? "" : Cat("c", writer->program, value.is_writer_certain ? "" : "?"),
          "\t", value.value ? QuoteValue(*value.value) : "", "\t",
          writer == nullptr ? "" : DescribeCommand(*writer), "\t", remark));
    }
  }
  return lines;
}

}  // namespace quorate::sim
