#include "sim/programs/monitor/key_history.h"

#include <algorithm>
#include <map>
#include <set>

#include "absl/strings/ascii.h"
#include "sim/programs/scenario/program_script.h"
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
  kUsedLastByFailed = 7,
  kInWarning = 8,
  kInMessage = 32,  // more than all others together
};

bool HasWord(std::string_view text, std::string_view word) {
  const auto is_part = [&](std::size_t i) {
    return i < text.size() && absl::ascii_isalnum(static_cast<unsigned char>(text[i]));
  };
  if (word.size() < 3) return false;
  for (std::size_t at = text.find(word); at != std::string_view::npos;
       at = text.find(word, at + 1)) {
    if ((at == 0 || !is_part(at - 1)) && !is_part(at + word.size())) return true;
  }
  return false;
}

struct ProgramFailure {
  std::uint64_t program = UINT64_MAX;
  std::string_view message = {};  // its own
};

// "the check (c4) exited with code 1: …"
ProgramFailure ProgramFailureOf(const std::optional<Violation>& violation) {
  if (!violation || !IsOfProgram(violation->id)) return {};
  const std::string_view line =
      std::string_view(violation->what).substr(0, violation->what.find('\n'));
  return {LeadingNumber(line.substr(std::min(line.find("(c") + 2, line.size()))),
          line.substr(std::min(line.find(": "), line.size()))};
}

// As in "service 1", "Service-1" or "instance 1".
bool NamesProgram(std::string_view message, std::uint32_t program, std::uint32_t clients) {
  std::string text = absl::AsciiStrToLower(std::string(message));
  std::ranges::replace_if(
      text, [](char c) { return c == '-' || c == '_' || c == '='; }, ' ');
  return HasWord(text, NameOfProgram(program, clients)) ||
         (program >= FirstService(clients) &&
          HasWord(text, Cat("instance ", program - FirstService(clients))));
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

void AddSignsOfFailure(const ProgramLog& log, const ProgramFailure& failure, KeySigns& signs) {
  const ArrivedCommand* last = nullptr;
  for (const ArrivedCommand& command : log.commands) {
    if (command.program != failure.program || command.keys.empty()) continue;
    last = &command;
    for (const std::string& key : command.keys)
      signs[{command.group, key}].insert(KeySign::kUsedByFailed);
  }
  for (std::size_t i = 0; last != nullptr && i < last->keys.size(); ++i)
    signs[{last->group, last->keys[i]}].insert(KeySign::kUsedLastByFailed);
  for (auto& [key, of_key] : signs) {
    if (HasWord(failure.message, key.second)) of_key.insert(KeySign::kInMessage);
  }
}

std::vector<KeyPlace> KeysAtFault(const ProgramLog& log, const std::vector<Hazard>& hazards,
                                  const ProgramFailure& failure) {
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
  AddSignsOfFailure(log, failure, signs);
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
  using enum HistoryCause::Kind;
  std::vector<std::string> remarks;
  if (const auto& cause = value.cause; cause && cause->kind != kKeyStep)
    remarks.push_back(
        Cat("lease ", cause->lease, cause->kind == kExpiry ? " expired" : " was revoked"));
  if (!value.writer) return JoinTexts(remarks, "; ");
  const ArrivedCommand& writer = log.commands[*value.writer];
  const ArrivedCommand* const last = std::exchange(last_writes[writer.program], &writer);
  if (const auto holder = TakenOverFrom(log, value))
    remarks.push_back(Cat("the value of c", *holder, " had expired"));
  if (last != nullptr && last->socket != writer.socket && log.closed_before.contains(last->socket))
    remarks.push_back(Cat("after a reconnect to n", writer.node.value()));
  if (writer.is_in_doubt()) remarks.emplace_back("the client did not learn the outcome");
  return JoinTexts(remarks, "; ");
}

std::vector<std::string> RoleLines(const ProgramLog& log, const ProgramFailure& failure,
                                   const std::vector<KeyPlace>& keys) {
  std::set<std::uint64_t> suspects = {failure.program};
  const std::uint32_t count = CountPrograms(log.clients, log.services);
  for (std::uint32_t program = 0; program < count; ++program) {
    if (NamesProgram(failure.message, program, log.clients)) suspects.insert(program);
  }
  const bool has_service = std::ranges::any_of(suspects, [&](std::uint64_t program) {
    return program >= FirstService(log.clients) && program < count;
  });
  for (const KeyPlace& key : keys) {
    const auto last =
        std::find_if(log.values.rbegin(), log.values.rend(),
                     [&](const LoggedValue& value) { return value.key == key && value.writer; });
    if (has_service || last == log.values.rend() || !HasWord(failure.message, key.second)) continue;
    const std::uint32_t writer = log.commands[last->writer.value()].program;
    if (writer >= FirstService(log.clients)) suspects.insert(writer);
  }
  std::vector<std::string> lines;
  for (std::uint32_t program = 0; program < count; ++program) {
    const bool is_suspect = suspects.contains(program) && MeetsFaults(program, log.clients);
    lines.push_back(
        Cat("program c", program, is_suspect ? " 1 " : " 0 ", NameOfProgram(program, log.clients)));
  }
  return lines;
}

}  // namespace

std::vector<std::string> KeyHistoryLines(const ProgramLog& log, const std::vector<Hazard>& hazards,
                                         const std::optional<Violation>& violation) {
  std::set<std::size_t> in_warning;
  for (const Hazard& hazard : hazards)
    in_warning.insert(hazard.values.begin(), hazard.values.end());
  const ProgramFailure failure = ProgramFailureOf(violation);
  const std::vector<KeyPlace> keys = KeysAtFault(log, hazards, failure);
  std::vector<std::string> lines = RoleLines(log, failure, keys);
  for (const KeyPlace& key : keys) {
    lines.push_back(Cat("key g", key.first.value(), " ", QuoteValue(key.second)));
    if (HasWord(failure.message, key.second)) lines.emplace_back("named");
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
          "\t", value.Text(), "\t", writer == nullptr ? "" : DescribeCommand(*writer), "\t",
          remark));
    }
  }
  return lines;
}

}  // namespace quorate::sim
