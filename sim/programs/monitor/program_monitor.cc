#include "sim/programs/monitor/program_monitor.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "absl/strings/ascii.h"
#include "net/resp/table.h"
#include "net/resp_codec/resp.h"
#include "sim/programs/monitor/etcd_writers.h"
#include "sim/programs/monitor/key_history.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

constexpr std::size_t kMaxLoggedValues = 200'000;
constexpr std::size_t kMaxLoggedReplyBytes = 256;
constexpr std::size_t kMaxUnmatchedCommands = 256;

std::int64_t VirtualTimeOf(std::uint64_t unix_ms, const RunConfig& config) {
  constexpr std::int64_t kNsPerMs = Milliseconds(1).ns;
  constexpr std::uint64_t kLatestMs = INT64_MAX / kNsPerMs;
  return static_cast<std::int64_t>(std::min(unix_ms, kLatestMs)) * kNsPerMs -
         config.programs.epoch_ms * kNsPerMs;
}

CommandWords WordsOfRequest(std::string_view request) {
  std::vector<std::string_view> views;
  RespReader reader;
  if (!reader.Read(request, {request.size(), request.size()}, views).ok()) return {};
  CommandWords words(views.begin(), views.end());
  if (!words.empty()) absl::AsciiStrToUpper(words.data());
  return words;
}

bool MayWrite(const CommandWords& words) {
  const CommandInfo* const info = FindCommand(words[0]);
  return info != nullptr && info->access == Access::kWrite;
}

bool CouldHaveWritten(const ArrivedCommand& command, const LoggedValue& value) {
  return !value.cause && std::ranges::any_of(command.parts, [&](const CommandWords& part) {
    const std::string& name = part[0];
    if (IsScript(name)) return true;
    if (name.starts_with("FLUSH")) return !value.value;
    if (!MayWrite(part) || !command.Names(value.key.second)) return false;
    const bool deletes = name == "DEL" || name == "UNLINK" || name == "GETDEL";
    const bool does_either = name.starts_with("RENAME") || name == "GETEX" || name == "HDEL" ||
                             name == "SREM" || name.contains("EXPIRE");
    return does_either || deletes == !value.value;
  });
}

}  // namespace

ProgramMonitor::ProgramMonitor(Shared& shared) : shared_(shared), reader_(shared.serial) {
  log_.clients = shared.config.programs.clients;
  log_.services = shared.config.programs.services;
}

ProgramMonitor::Connection& ProgramMonitor::ConnectionOf(const std::shared_ptr<Socket>& socket) {
  const std::uint32_t program = socket->reader->client;
  std::map<std::uint32_t, Connection>& open = connections_[program];
  std::erase_if(open, [&](const auto& one) {
    const Socket& other = *one.second.socket;
    if (&other == socket.get() || !(other.is_reset || other.is_abandoned)) return false;
    log_.closed_before.emplace(other.id, log_.commands.size());
    disconnected_.insert(program);
    return true;
  });
  const auto [found, is_new] = open.try_emplace(socket->id, Connection{socket});
  if (is_new && disconnected_.erase(program) > 0 && shared_.trace.textual())
    shared_.trace.Say(Cat(ClientName(program), " reconnects to ", NodeName(socket->node)));
  return found->second;
}

void ProgramMonitor::OnCommand(const std::shared_ptr<Socket>& socket, GroupId group,
                               std::string_view request) {
  Connection& connection = ConnectionOf(socket);
  connection.pending.reset();
  CommandWords words = WordsOfRequest(request);
  if (words.empty()) return;
  ArrivedCommand command{socket->reader->client, socket->id, socket->node, group,
                         shared_.now(),          words[0]};
  if (command.name == "MULTI") {
    connection.queued.emplace();
    return;
  }
  if (command.name == "DISCARD" || command.name == "RESET") connection.queued.reset();
  if (connection.queued && command.name != "EXEC")
    return connection.queued->push_back(std::move(words));
  command.parts =
      std::exchange(connection.queued, std::nullopt).value_or(std::vector<CommandWords>{words});
  for (const CommandWords& part : command.parts) {
    for (std::string& key : KeysNamedBy(part)) command.keys.push_back(std::move(key));
    command.may_write |= MayWrite(part);
  }
  std::ranges::sort(command.keys);
  connection.pending = log_.commands.size();
  if (command.may_write) unmatched_.insert(log_.commands.size());
  if (unmatched_.size() > kMaxUnmatchedCommands) unmatched_.erase(unmatched_.begin());
  log_.commands.push_back(std::move(command));
}

ArrivedCommand* ProgramMonitor::PendingOn(const Socket& socket) {
  const auto& open = connections_[socket.reader->client];
  const auto found = open.find(socket.id);
  if (found == open.end()) return nullptr;
  const std::optional<std::size_t> pending = found->second.pending;
  return pending ? &log_.commands[*pending] : nullptr;
}

void ProgramMonitor::OnReply(const Socket& socket, std::string_view reply) {
  ArrivedCommand* const command = PendingOn(socket);
  if (command == nullptr) return;
  command->reply = reply.substr(0, kMaxLoggedReplyBytes);
  if (!reply.starts_with("-INDOUBT"))
    unmatched_.erase(static_cast<std::size_t>(command - log_.commands.data()));
}

void ProgramMonitor::OnDelivered(const Socket& socket) {
  if (ArrivedCommand* const command = PendingOn(socket)) command->is_delivered = true;
}

void ProgramMonitor::OnEffect(const Replica& replica, const Effect& effect) {
  const auto now_ms = static_cast<std::uint64_t>(shared_.config.programs.epoch_ms +
                                                 shared_.now() / Milliseconds(1).ns);
  for (const AppliedWrite& write : reader_.Read(replica, effect, now_ms)) Log(write);
}

std::optional<ProgramMonitor::Writer> ProgramMonitor::BestWriter(
    const AppliedWrite& write, const std::vector<std::size_t>& values) const {
  using Fit = std::tuple<std::size_t, std::size_t, bool>;  // keys, values, and it is still open
  std::optional<Writer> best;
  Fit best_fit;
  for (const std::size_t number : unmatched_) {
    const ArrivedCommand& command = log_.commands[number];
    if (command.group != write.group || (write.node != NodeId() && command.node != write.node))
      continue;
    Fit fit{0, 0, !command.reply && !log_.closed_before.contains(command.socket)};
    bool is_possible = false;
    for (const std::size_t one : values) {
      const LoggedValue& value = log_.values[one];
      if (!CouldHaveWritten(command, value)) continue;
      is_possible = true;
      std::get<0>(fit) += command.Names(value.key.second) ? 1 : 0;
      const LoggedValue* const shown = value.value ? &value : log_.ReplacedBy(value);
      if (shown != nullptr && command.HasArgument(shown->value.value_or(""))) ++std::get<1>(fit);
    }
    if (!is_possible) continue;
    if (!best || fit > best_fit) {
      best = Writer{number};
      best_fit = fit;
    } else if (fit == best_fit) {
      // Equal plain commands run in the order of their arrival.
      best->is_certain &=
          !command.has_script() && command.parts == log_.commands[best->command].parts;
    }
  }
  return best;
}

void ProgramMonitor::Log(const AppliedWrite& write) {
  std::vector<std::size_t> unowned;
  for (const KeyChange& change : write.changes) {
    if (log_.values.size() == kMaxLoggedValues) break;
    LoggedValue value{{write.group, change.key}, shared_.now()};
    value.node = write.node;
    value.cause = change.cause;
    if (change.value) value.Set(*change.value);
    if (change.expiry_ms != 0)
      value.expires_ns = std::max<std::int64_t>(VirtualTimeOf(change.expiry_ms, shared_.config), 1);
    if (const auto found = latest_.find(value.key); found != latest_.end()) {
      const LoggedValue& previous = log_.values[found->second];
      value.previous = found->second;
      value.replaces =
          previous.value && (previous.expires_ns == 0 ||
                             previous.expires_ns > VirtualTimeOf(write.now_ms, shared_.config));
      if (change.keeps_value) {
        value.value = previous.value;
        value.collection = previous.collection;
      }
    }
    if (!value.value && !value.replaces) continue;
    unowned.push_back(latest_[value.key] = log_.values.size());
    log_.values.push_back(std::move(value));
  }
  // Scripts that run together become one transaction.
  while (const std::optional<Writer> match = BestWriter(write, unowned)) {
    ArrivedCommand& command = log_.commands[match->command];
    std::erase_if(unowned, [&](std::size_t one) {
      LoggedValue& value = log_.values[one];
      const auto names_it = [&](std::size_t other) {
        return log_.commands[other].Names(value.key.second);
      };
      if (!CouldHaveWritten(command, value) ||
          (!command.Names(value.key.second) &&
           std::ranges::any_of(unmatched_, [&](std::size_t other) {
             return log_.commands[other].node == command.node && names_it(other);
           })))
        return false;
      value.writer = match->command;
      value.is_writer_certain = match->is_certain;
      command.values.push_back(one);
      return true;
    });
    // An eventual namespace yields the keys of one command one by one.
    if (command.values.size() >= command.keys.size() || !write.is_eventual)
      unmatched_.erase(match->command);
    if (write.is_eventual) break;
  }
}

std::map<std::string, std::string> ProgramMonitor::Conclude(ClientsEnd end) {
  const ProgramScript none;
  const std::optional<Script>& script = shared_.config.script;
  const ProgramScript& programs = shared_.recording != nullptr ? shared_.recording->programs
                                  : script                     ? script->programs
                                                               : none;
  const std::vector<Hazard> hazards = FindHazards(log_, programs.steps, end);
  std::map<std::string, std::string> examples;
  for (const Hazard& hazard : hazards) examples.emplace(hazard.kind, hazard.example);
  if (!shared_.trace.textual()) return examples;
  for (const auto& [kind, example] : examples)
    shared_.trace.Say(Cat("warning ", MeaningOfHazard(kind), ": ", example));
  AddEtcdWriters(programs.steps, log_);
  for (const std::string& line : KeyHistoryLines(log_, hazards, shared_.verdicts.first()))
    shared_.trace.Say(line);
  return examples;
}

}  // namespace quorate::sim
