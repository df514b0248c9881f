// sim/programs/monitor/program_log.h — the commands that nodes got from users' programs, and the values that they wrote.
//
// Model: plain data, which program_monitor.h fills. A transaction is one command, its EXEC, with the queued ones as parts.
// Units: virtual nanoseconds.
#pragma once
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "engine/base/strong.h"

namespace quorate::sim {

using CommandWords = std::vector<std::string>;  // the first is in capitals
using KeyPlace = std::pair<GroupId, std::string>;

struct ArrivedCommand {
  std::uint32_t program = 0;
  std::uint32_t socket = 0;  // later connections have higher numbers
  NodeId node;
  GroupId group;
  std::int64_t at_ns = 0;
  std::string name = {};
  std::vector<CommandWords> parts = {};  // itself; of EXEC, those that were queued
  std::vector<std::string> keys = {};    // that they name
  bool may_write = false;
  bool is_etcd = false;                   // then its part is the method and the request as text
  std::optional<std::string> reply = {};  // its beginning, in RESP; nullopt: the node has made none
  bool is_delivered = false;              // the program has got the reply
  std::vector<std::size_t> values = {};   // that it wrote

  bool has_failed() const { return reply && reply->starts_with('-'); }
  // The program cannot know whether it took effect.
  bool is_in_doubt() const { return !is_delivered || (reply && reply->starts_with("-INDOUBT")); }
  bool has_script() const;
  bool Has(std::string_view command) const;
  bool Names(std::string_view key) const;
  bool HasArgument(std::string_view argument) const;
};

// The step of a history request, such as one of etcd, that changed a key.
struct HistoryCause {
  enum class Kind : std::uint8_t { kKeyStep, kRevoke, kExpiry };
  Kind kind = Kind::kKeyStep;
  std::int64_t lease = 0;
  std::string key = {};  // of kKeyStep: the key, or the start of the range that was deleted
};

struct LoggedValue {
  KeyPlace key;
  std::int64_t at_ns = 0;
  std::optional<std::string> value = {};   // nullopt: deleted. Of a long one, its ends and digest
  std::int64_t expires_ns = 0;             // 0: never
  std::optional<std::size_t> writer = {};  // a command
  bool is_writer_certain = false;
  std::optional<std::size_t> previous = {};  // of the same key
  NodeId node = {};                          // that took the write
  bool replaces = false;                     // the previous value had not expired or been deleted
  std::optional<HistoryCause> cause = {};    // nullopt: it is of no history request
  std::string collection = {};               // a hash or set, as it is shown

  void Set(std::string_view bytes);
  // One line, for people; empty: it was deleted.
  std::string Text() const;
};

struct ProgramLog {
  std::uint32_t clients = 0;  // the setup and the check follow them
  std::uint32_t services = 0;
  std::vector<ArrivedCommand> commands;  // by their arrival
  std::vector<LoggedValue> values;       // as they took effect
  // By socket: the first command that arrived after its end.
  std::map<std::uint32_t, std::size_t> closed_before;

  // nullptr: the key did not exist.
  const LoggedValue* ReplacedBy(const LoggedValue& value) const {
    return value.replaces && value.previous ? &values[*value.previous] : nullptr;
  }
  // nullptr: it is not certain.
  const ArrivedCommand* WriterOf(const LoggedValue& value) const {
    return value.writer && value.is_writer_certain ? &commands[*value.writer] : nullptr;
  }
};

// The keys of one command. Those of a script are the ones that it declares.
std::vector<std::string> KeysNamedBy(const CommandWords& words);
bool IsScript(std::string_view name);
// As a word of its own.
bool HasNumber(std::string_view text, std::string_view number);
// The form in which a value is logged.
std::string Abridged(std::string_view value);
// One line each, for people.
std::string QuoteValue(std::string_view bytes);
std::string DescribeCommand(const ArrivedCommand& command);

}  // namespace quorate::sim
