#include "sim/programs/monitor/program_hazards.h"

#include <algorithm>
#include <map>
#include <set>
#include <span>

#include "absl/strings/ascii.h"
#include "sim/report/text.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

// How far the rules look from a command, in commands of its client.
constexpr std::size_t kHazardReach = 64;

// The commands of one client that concern keys or transactions, by their arrival.
using CommandSequence = std::vector<const ArrivedCommand*>;
using CommandSpan = std::span<const ArrivedCommand* const>;

std::vector<CommandSequence> SequencesOf(const ProgramLog& log) {
  std::vector<CommandSequence> sequences(log.clients);
  for (const ArrivedCommand& command : log.commands) {
    const bool counts = !command.keys.empty() || command.may_write || command.name == "EXEC" ||
                        command.name == "UNWATCH" || command.name == "DISCARD";
    if (counts && command.program < log.clients) sequences[command.program].push_back(&command);
  }
  return sequences;
}

CommandSpan After(const CommandSequence& sequence, const ArrivedCommand& command) {
  const CommandSpan rest(std::ranges::upper_bound(sequence, &command), sequence.end());
  return rest.first(std::min(rest.size(), kHazardReach));
}

CommandSpan Before(const CommandSequence& sequence, const ArrivedCommand& command) {
  const CommandSpan rest(sequence.begin(), std::ranges::lower_bound(sequence, &command));
  return rest.last(std::min(rest.size(), kHazardReach));
}

std::string WhoAndWhen(const ArrivedCommand& command) {
  return Cat("c", command.program, " at ", SecondsText(command.at_ns));
}

bool HasOption(const ArrivedCommand& command, std::string_view name, std::string_view option) {
  return std::ranges::any_of(command.parts, [&](const CommandWords& part) {
    for (std::size_t i = name == "SET" ? 3 : 2; part[0] == name && i < part.size(); ++i) {
      if (absl::AsciiStrToUpper(part[i]) == option) return true;
    }
    return false;
  });
}

// ---- applied_twice -------------------------------------------------------------------------------------

// Whether the writer soon puts the number that it has written into another command.
bool IsUsedLater(const CommandSequence& sequence, const ArrivedCommand& writer,
                 const LoggedValue& value) {
  constexpr std::size_t kSoon = 8;
  const std::string number = value.value.value_or("");
  if (number.empty() || number.find_first_not_of("0123456789") != std::string::npos) return false;
  const CommandSpan later = After(sequence, writer);
  for (const ArrivedCommand* const command : later.first(std::min(later.size(), kSoon))) {
    if (command->parts == writer.parts) return false;
    for (const CommandWords& part : command->parts) {
      if (part[0].contains("EXPIRE") || part[0].starts_with("INCR")) continue;
      for (std::size_t i = IsScript(part[0]) ? 3 : 1; i < part.size(); ++i) {
        if (HasNumber(part[i], number)) return true;
      }
    }
  }
  return false;
}

// The keys that hand out IDs: clients have used at least half of the numbers that they got.
std::set<KeyPlace> IdGenerators(const ProgramLog& log,
                                const std::vector<CommandSequence>& sequences) {
  std::map<KeyPlace, std::int64_t> balance;
  for (const LoggedValue& value : log.values) {
    const ArrivedCommand* const writer = log.WriterOf(value);
    if (writer == nullptr || writer->program >= log.clients || writer->is_in_doubt()) continue;
    balance[value.key] += IsUsedLater(sequences[writer->program], *writer, value) ? 1 : -1;
  }
  std::set<KeyPlace> keys;
  for (const auto& [key, used] : balance) {
    if (used >= 0) keys.insert(key);
  }
  return keys;
}

// The copies that the client sent because it had no reply to `first`.
CommandSequence RetriesOf(const CommandSequence& sequence, const ArrivedCommand& first) {
  const CommandSpan before = Before(sequence, first);
  // A command that was held on its way arrives after those of later connections.
  auto overtaking = before.end();
  while (overtaking != before.begin() && (*(overtaking - 1))->socket > first.socket) --overtaking;
  const CommandSpan sent_earlier(before.begin(), overtaking);
  CommandSequence later(overtaking, before.end());
  std::erase_if(later, [&](const ArrivedCommand* one) {
    return std::ranges::count(sent_earlier, one->socket, &ArrivedCommand::socket) > 0;
  });
  const CommandSpan after = After(sequence, first);
  later.insert(later.end(), after.begin(), after.end());
  CommandSequence retries;
  for (const ArrivedCommand* const next : later) {
    if (next->parts == first.parts) {
      retries.push_back(next);
      if (!next->is_in_doubt() && !next->has_failed()) break;
      continue;
    }
    // A pipeline is repeated from its beginning.
    const bool is_repeated = next->may_write && std::ranges::any_of(sent_earlier, [&](auto* one) {
                               return one->parts == next->parts;
                             });
    if (!is_repeated && next->name != "WATCH" && !next->has_failed()) break;
  }
  return retries;
}

// A pair of values of one key that the two commands have each changed.
std::optional<std::pair<std::size_t, std::size_t>> ChangedByBoth(const ProgramLog& log,
                                                                 const ArrivedCommand& first,
                                                                 const ArrivedCommand& retry,
                                                                 const std::set<KeyPlace>& exempt) {
  for (const std::size_t one : first.values) {
    for (const std::size_t other : retry.values) {
      const LoggedValue& a = log.values[std::min(one, other)];
      const LoggedValue& b = log.values[std::max(one, other)];
      const LoggedValue* const replaced = log.ReplacedBy(b);
      if (a.key == b.key && a.is_writer_certain && b.is_writer_certain && a.value && b.value &&
          a.value != b.value && replaced != nullptr && replaced->value != b.value &&
          !exempt.contains(a.key))
        return std::pair(std::min(one, other), std::max(one, other));
    }
  }
  return std::nullopt;
}

struct Attempts {
  std::uint64_t sent = 0;
  std::uint64_t succeeded = 0;
};
// By the command's name, then by client; since that client last started.
using AttemptCounts = std::map<std::string, std::map<std::uint32_t, Attempts>>;

AttemptCounts CountAttempts(const std::vector<ProgramStep>& steps, std::uint32_t clients) {
  AttemptCounts counts;
  for (const ProgramStep& step : steps) {
    if (step.kind == ProgramStep::Kind::kKill) {
      for (auto& [name, by_client] : counts) by_client.erase(step.program);
    }
    if (step.kind != ProgramStep::Kind::kCommand || step.program >= clients) continue;
    Attempts& attempts = counts[absl::AsciiStrToUpper(step.arguments[0])][step.program];
    ++attempts.sent;
    attempts.succeeded += step.reply.starts_with("ok") ? 1 : 0;
  }
  return counts;
}

// A retry looks like the next of several equal commands. But clients that retry agree in their successes, and clients that
// skip a failed command in their attempts.
bool SkipsFailures(const std::map<std::uint32_t, Attempts>& by_client, std::uint32_t client) {
  const auto own = by_client.find(client);
  bool has_equal = false;
  for (const auto& [other, attempts] : by_client) {
    if (own == by_client.end() || other == client) continue;
    if (attempts.sent != own->second.sent && attempts.succeeded == own->second.succeeded)
      return false;
    has_equal |= attempts.sent == own->second.sent;
  }
  return has_equal;
}

std::optional<Hazard> FindAppliedTwice(const ProgramLog& log,
                                       const std::vector<CommandSequence>& sequences,
                                       const std::vector<ProgramStep>& steps) {
  AttemptCounts attempts = CountAttempts(steps, log.clients);
  constexpr std::size_t kMaxComparedValues = 64;
  const std::set<KeyPlace> exempt = IdGenerators(log, sequences);
  for (const ArrivedCommand& first : log.commands) {
    if (first.program >= log.clients || first.values.empty() ||
        first.values.size() > kMaxComparedValues || !first.is_in_doubt() ||
        SkipsFailures(attempts[first.name], first.program))
      continue;
    for (const ArrivedCommand* const retry : RetriesOf(sequences[first.program], first)) {
      const auto both = ChangedByBoth(log, first, *retry, exempt);
      if (!both) continue;
      const LoggedValue& a = log.values[both->first];
      const LoggedValue& b = log.values[both->second];
      return Hazard{kAppliedTwice,
                    Cat(WhoAndWhen(first), " did not learn the outcome of ", DescribeCommand(first),
                        " and sent it again; ", QuoteValue(a.key.second), " became ", a.Text(),
                        ", and then ", b.Text()),
                    {both->first, both->second}};
    }
  }
  return std::nullopt;
}

// ---- foreign_delete ------------------------------------------------------------------------------------

bool IsDelete(const ArrivedCommand& command) {
  return command.Has("DEL") || command.Has("UNLINK") || command.Has("GETDEL");
}

// Whether the command tries to create the key. A cache that is filled with NX differs from a lock by the GET before.
bool TriesToLock(const ProgramLog& log, const CommandSequence& sequence,
                 const ArrivedCommand& command, const KeyPlace& key) {
  const bool creates =
      command.has_script() && std::ranges::any_of(command.values, [&](std::size_t one) {
        const LoggedValue& value = log.values[one];
        return value.key == key && value.value && !value.replaces && value.expires_ns != 0;
      });
  if (!creates && !command.Has("SETNX") && !HasOption(command, "SET", "NX")) return false;
  const CommandSpan before = Before(sequence, command);
  const auto last = std::find_if(before.rbegin(), before.rend(),
                                 [&](auto* one) { return one->Names(key.second); });
  return last == before.rend() || (*last)->name != "GET" || !(*last)->is_delivered ||
         (*last)->reply.value_or("").size() > std::string_view("$-1\r\n").size();
}

bool Reveals(const ArrivedCommand& command, const std::string& token) {
  return command.HasArgument(token) ||
         (command.is_delivered &&
          command.reply.value_or("").find(Cat("\n", token, "\r")) != std::string::npos);
}

// The command with which the deleter has tried to take the lock; nullptr: it has not, or it knows whose token it deletes.
const ArrivedCommand* ClaimBehind(const ProgramLog& log, const CommandSequence& sequence,
                                  const ArrivedCommand& deleter, const LoggedValue& token) {
  const std::string text = token.value.value_or("");
  bool has_seen = Reveals(deleter, text);
  const CommandSpan before = Before(sequence, deleter);
  for (auto at = before.rbegin(); at != before.rend(); ++at) {
    const ArrivedCommand& command = **at;
    if (!command.Names(token.key.second) || command.group != token.key.first) continue;
    // If all clients write the same token, to have seen it means nothing.
    if (TriesToLock(log, sequence, command, token.key))
      return !has_seen || command.HasArgument(text) ? &command : nullptr;
    if (IsDelete(command) && !command.is_in_doubt() && !command.has_failed()) return nullptr;
    has_seen |= Reveals(command, text);
  }
  return nullptr;
}

std::optional<Hazard> FindForeignDelete(const ProgramLog& log,
                                        const std::vector<CommandSequence>& sequences) {
  std::map<KeyPlace, std::size_t> tokens;  // the value that a client has created as a lock
  for (std::size_t i = 0; i < log.values.size(); ++i) {
    const LoggedValue& value = log.values[i];
    const LoggedValue* const replaced = log.ReplacedBy(value);
    if (replaced != nullptr && replaced->value == value.value) continue;  // a new TTL
    const auto held = tokens.extract(value.key);
    const ArrivedCommand* const writer = log.WriterOf(value);
    if (writer == nullptr || writer->program >= log.clients) continue;
    const CommandSequence& sequence = sequences[writer->program];
    if (value.value && replaced == nullptr && TriesToLock(log, sequence, *writer, value.key))
      tokens[value.key] = i;
    if (value.value || !held) continue;
    const LoggedValue& token = log.values[held.mapped()];
    const ArrivedCommand& owner = *log.WriterOf(token);
    if (owner.program == writer->program || ClaimBehind(log, sequence, *writer, token) == nullptr)
      continue;
    return Hazard{
        kForeignDelete,
        Cat(WhoAndWhen(*writer), " ran ", DescribeCommand(*writer), " while ",
            QuoteValue(value.key.second), " held ", token.Text(), ", set by ", WhoAndWhen(owner)),
        {held.mapped(), i}};
  }
  return std::nullopt;
}

// ---- lost_ttl ------------------------------------------------------------------------------------------

bool DropsTtl(const ProgramLog& log, const LoggedValue& value) {
  const LoggedValue* const replaced = log.ReplacedBy(value);
  const ArrivedCommand* const writer = log.WriterOf(value);
  if (writer == nullptr || writer->program >= log.clients) return false;
  if (replaced == nullptr) return true;
  const bool is_meant = writer->Has("PERSIST") || HasOption(*writer, "GETEX", "PERSIST") ||
                        (writer->has_script() && replaced->value == value.value);
  return replaced->expires_ns != 0 && !is_meant;
}

std::optional<Hazard> FindLostTtl(const ProgramLog& log,
                                  const std::vector<CommandSequence>& sequences, ClientsEnd end) {
  std::map<KeyPlace, std::size_t> with_ttl;  // the last such value
  std::map<KeyPlace, std::pair<std::size_t, std::size_t>>
      open;  // the loss, and the value with a TTL before it
  std::set<std::pair<std::size_t, std::size_t>> losses;
  for (std::size_t i = 0; i < log.values.size(); ++i) {
    const LoggedValue& value = log.values[i];
    const LoggedValue* const replaced = log.ReplacedBy(value);
    const bool lasts = value.value && value.expires_ns == 0;
    if (const auto loss = lasts ? decltype(open)::node_type() : open.extract(value.key)) {
      const ArrivedCommand* const writer = log.WriterOf(value);
      const LoggedValue& lost = log.values[loss.mapped().first];
      const bool is_made_up =
          value.value ? replaced != nullptr && replaced->value == value.value
                      : writer == nullptr || writer->program == log.WriterOf(lost)->program;
      // A key may be created with a TTL at one time and without at another.
      if (!is_made_up && lost.replaces) losses.insert(loss.mapped());
    }
    const auto earlier = with_ttl.find(value.key);
    if (lasts && earlier != with_ttl.end() && DropsTtl(log, value))
      open.try_emplace(value.key, i, earlier->second);
    if (value.expires_ns != 0) with_ttl[value.key] = i;
  }
  for (const auto& [key, loss] : open) {
    const ArrivedCommand& writer = *log.WriterOf(log.values[loss.first]);
    const auto moves_on = [](const ArrivedCommand* next) { return !next->name.contains("EXPIRE"); };
    if (end == ClientsEnd::kExited ||
        std::ranges::any_of(After(sequences[writer.program], writer), moves_on))
      losses.insert(loss);
  }
  if (losses.empty()) return std::nullopt;
  const auto [lost, earlier] = *losses.begin();
  const LoggedValue& value = log.values[lost];
  const ArrivedCommand& writer = *log.WriterOf(value);
  return Hazard{
      kLostTtl,
      Cat(WhoAndWhen(writer), " ran ", DescribeCommand(writer),
          value.replaces ? ", which removed the TTL of " : ", which created ",
          QuoteValue(value.key.second), value.replaces ? "" : " again, and it never got a TTL"),
      {earlier, lost}};
}

// ---- lost_watch ----------------------------------------------------------------------------------------

struct UnguardedExec {
  const ArrivedCommand* watch;
  const ArrivedCommand* exec;
};

// Adds the client's transactions that follow a lost WATCH, and the keys of those that had one.
void FollowWatches(const ProgramLog& log, const CommandSequence& sequence,
                   std::vector<UnguardedExec>& unguarded, std::set<std::string>& guarded_keys) {
  std::map<std::uint32_t, const ArrivedCommand*> watches;  // by socket
  for (const ArrivedCommand* const command : sequence) {
    const auto is_lost = [&](const auto& watch) {
      const auto closed = log.closed_before.find(watch.first);
      return closed != log.closed_before.end() && &log.commands[closed->second] <= command;
    };
    const bool is_exec = command->name == "EXEC";
    const bool is_known = !command->is_in_doubt();
    if (is_exec && watches.contains(command->socket)) {
      guarded_keys.insert(command->keys.begin(), command->keys.end());
    } else if (const auto lost = std::ranges::find_if(watches, is_lost);
               is_exec && !command->values.empty() && lost != watches.end()) {
      unguarded.push_back({lost->second, command});
    }
    const bool ends_watch = is_exec || command->name == "UNWATCH" || command->name == "DISCARD";
    if (ends_watch && is_known) watches.erase(command->socket);
    // The client has started again, or has turned to something else.
    if (command->name == "WATCH" ||
        ((ends_watch || command->may_write) && is_known && !command->has_failed()))
      std::erase_if(watches, is_lost);
    if (command->name == "WATCH" && command->is_delivered && !command->has_failed())
      watches[command->socket] = command;
  }
}

std::optional<Hazard> FindLostWatch(const ProgramLog& log,
                                    const std::vector<CommandSequence>& sequences) {
  std::vector<UnguardedExec> unguarded;
  std::set<std::string> guarded_keys;
  for (const CommandSequence& sequence : sequences)
    FollowWatches(log, sequence, unguarded, guarded_keys);
  std::ranges::sort(unguarded, {}, &UnguardedExec::exec);
  for (const UnguardedExec& one : unguarded) {
    const auto needs_watch = [&](const std::string& key) {
      return one.watch->Names(key) || guarded_keys.contains(key);
    };
    if (std::ranges::none_of(one.exec->keys, needs_watch)) continue;
    return Hazard{kLostWatch,
                  Cat(WhoAndWhen(*one.watch), " sent ", DescribeCommand(*one.watch),
                      ", lost that connection, and at ", SecondsText(one.exec->at_ns), " ran ",
                      DescribeCommand(*one.exec), " on a new one"),
                  one.exec->values};
  }
  return std::nullopt;
}

}  // namespace

std::vector<Hazard> FindHazards(const ProgramLog& log, const std::vector<ProgramStep>& steps,
                                ClientsEnd end) {
  const std::vector<CommandSequence> sequences = SequencesOf(log);
  std::vector<Hazard> hazards;
  for (const std::optional<Hazard>& found :
       {FindAppliedTwice(log, sequences, steps), FindForeignDelete(log, sequences),
        FindLostTtl(log, sequences, end), FindLostWatch(log, sequences)}) {
    if (found) hazards.push_back(*found);
  }
  return hazards;
}

}  // namespace quorate::sim
