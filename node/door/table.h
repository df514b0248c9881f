// node/door/table.h — every command that clients have: one table for arity, access, help and documentation.
//
// Model: a command is given as a function over rows (`evaluate`), which can stand between MULTI and EXEC, or as one that acts
//   by itself (`run`). One that has both is tried by `run` first: the short way of the engine's own commands, with the same
//   replies.
#pragma once
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "node/door/call.h"

namespace quorate {

class Rows;

enum class Access : std::uint8_t {
  kStranger,  // whoever is connected
  kOpen,      // whoever has said who he is
  kRead,      // of the namespace
  kWrite,     // likewise
  kAdmin,     // likewise
};
const char* NameOf(Access access);

// Which words are keys, as the reply to COMMAND says it: {1, -1, 2} = every second one from 1 to the last.
struct KeyPlaces {
  int first = 0;  // 0: none
  int last = 0;
  int step = 0;
};

struct CommandInfo {
  const char* name;  // in small letters
  int arity;         // words with the name; negative: at least so many
  Access access;
  KeyPlaces keys;
  const char* syntax;  // behind the name
  const char* about;
  // Returns whether it has taken the call.
  bool (*run)(Services&, const Call&, Words) = nullptr;
  void (*evaluate)(Words, Rows&, RespWriter&) = nullptr;
};

std::span<const CommandInfo> Commands();
// All of them as a page of the documentation.
std::string CommandReference();
// In letters of any size; nullptr: there is none.
const CommandInfo* FindCommand(std::string_view name);
bool HasArity(const CommandInfo& info, std::size_t words);
std::vector<std::string_view> KeysOf(const CommandInfo& info, Words words);

// The error for a client that may not do this; nullptr: it may.
const char* WhyForbidden(const Services& services, const Client& client, const CommandInfo& info,
                         Words words);

// Where the client is to take its writes instead; nullptr: this node takes them. Reads are answered by any node, and what is
// watched or queued belongs to the connection.
const Endpoint* RedirectOf(const Services& services, const Client& client);

// What a command has to do with, so that others of its client wait. Of no command: nothing.
Footprint FootprintOf(Words words);
// Of what has nothing to do with rows, and between MULTI and EXEC: what changes the connection for all that follows waits for
// everything before it.
Footprint FootprintOfQueued(Words words);

void RunCommand(Services& services, const Call& call, Words words);

// Equal but for the size of letters. `upper` is written in capitals.
bool Is(std::string_view word, std::string_view upper);

}  // namespace quorate
