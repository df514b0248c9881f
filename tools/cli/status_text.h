// tools/cli/status_text.h — the replies of the status commands as text for people.
//
// Model: labels are plain words, and a field with nothing to report is left out.
// Errors: none.
#pragma once
#include <cstdint>
#include <string>

#include "net/resp_codec/resp_reply.h"

namespace quorate::cli {

std::string ClusterStatusText(const RespReply& status);   // CLUSTER.STATUS
std::string MembersText(const RespReply& membership);     // CLUSTER.MEMBERS
std::string NamespaceListText(const RespReply& list);     // NS.LIST
std::string NamespaceInfoText(const RespReply& info);     // NS.INFO
std::string HistoryStatusText(const RespReply& history);  // NS.HISTORY

// What a pending membership change waits for, from CLUSTER.MEMBERS. Empty: nothing blocks it.
std::string MemberChangeBlockerText(const RespReply& membership);
// What a mode switch waits for. `why` is the code in NS.INFO; `member` is 0 if the reason concerns no single member.
std::string SwitchBlockerText(const std::string& why, std::int64_t member,
                              const std::string& phase = "");
// Why a mode switch was aborted, from the same codes.
std::string SwitchAbortText(const std::string& why);
// What happens in a phase of a switch to strong.
std::string SwitchPhaseText(const std::string& phase);

}  // namespace quorate::cli
