// node/door/answers.h — what clients are told when the engine did not do what they asked for.
//
// Model: the first word is for programs; each says whether the request was applied (docs/commands.md has the table).
#pragma once
#include "node/door/call.h"

namespace quorate {

// Of the namespace that was asked. `request`: what the client calls it, "SESSION:NUMBER", if it does. Requires: the
// outcome is not `kDone`.
std::string RefusalText(const Services& services, GroupId group, const Outcome& outcome,
                        std::string_view request = {});

// For commands that read this node's state machine directly: replies LOADING and returns true while it awaits a repair.
bool RefuseDuringRepair(const Services& services, const Call& call, GroupId group);

// Of a command of the state machine that was decided otherwise than wished; empty for what a command tells by itself.
std::string FailureText(const Services& services, ReplyStatus status);

// How much a client may ask for at once.
std::string LimitsText(const Services& services);

// The error for a namespace that there is not, as far as this node has read what it holds.
const char* NoSuchSpaceText(
    const Services& services,
    const char* otherwise = "NONAMESPACE namespace does not exist; NS.LIST lists the namespaces");
std::string NameOfSpace(const Services& services, GroupId group);

// Asks, and hands over the reply if there is one; else tells the client why not.
using OnReply = std::function<void(const Call&, const KvReply&)>;
void AskRows(Services& services, const Call& call, RequestKind kind, std::string payload,
             OnReply then);

// The same of the catalogue: `then` is called when it did what it was told.
using OnCatalogueReply = std::function<void(const Call&, const CatalogueReply&)>;
void AskCatalogue(Services& services, const Call& call, const CatalogueCommand& command,
                  OnCatalogueReply then);

}  // namespace quorate
