// net/resp/table.h — every command of the client port: one table for arity, access, help and documentation.
//
// Model: a command on keys is given by its translation into a transaction (`translate`), and can be queued between MULTI
//   and EXEC or called by a script. So can one that needs to see values first (`compute`, see computation.h). Any other has
//   a handler (`run`). For a command that has a handler too, `run` applies outside MULTI and scripts.
#pragma once
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "net/api/errors.h"
#include "net/resp/session.h"

namespace quorate {

const char* NameOf(Access access);

// Which arguments are keys, as COMMAND reports it: {1, -1, 2} is every second one from 1 to the last.
struct KeyPlaces {
  int first = 0;  // 0: none
  int last = 0;
  int step = 0;
  int count_at = 0;  // instead, this argument is the number of keys that follow it

  bool exist() const { return first != 0 || count_at != 0; }
};

// The namespace on which a command needs its access.
enum class GrantSubject : std::uint8_t { kSelectedNamespace, kFirstArgument, kCluster };

struct CommandInfo {
  const char* name;  // in lower case
  int arity;         // arguments including the name; negative: at least so many
  Access access;
  KeyPlaces keys;
  const char* syntax;  // after the name
  const char* about;
  void (*run)(Session&, Words) = nullptr;
  OpsFormatter (*translate)(Words, TxnDraft&) = nullptr;
  void (*compute)(Computation&, Words) = nullptr;

  bool may_be_queued() const { return translate != nullptr || compute != nullptr; }
  GrantSubject grant_subject() const;
};

std::span<const CommandInfo> Commands();
// All of them as a page of the documentation.
std::string CommandReference();
// Ignores case. nullptr: there is none.
const CommandInfo* FindCommand(std::string_view name);
// For a data command of Redis that Quorate lacks, the end of an error that says so; otherwise empty.
std::string UnsupportedText(std::string_view command);
// In MULTI or a script, the refusal of any command also stops the writes around it.
enum class CommandPlace : std::uint8_t { kAlone, kInTransaction };
// The first word of the error for a command that Quorate lacks: ERR or UNSUPPORTED.
const char* CodeOfUnknown(std::string_view command, CommandPlace place);
bool HasArity(const CommandInfo& info, std::size_t words);
// None if their count is invalid.
std::vector<std::string_view> KeysOf(const CommandInfo& info, Words words);

// Whether the command looks at the node itself, not through the service, and so must wait until the session's earlier
// commands have finished.
bool WaitsForEarlier(const Session& session, const CommandInfo& info);
// `info`: that of the first word, or nullptr.
void RunCommand(Session& session, const CommandInfo* info, Words words);
// `words`: as much of the request as was read.
void RefuseOversized(Session& session, Words words, SizeLimit limit);

}  // namespace quorate
