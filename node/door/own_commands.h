// node/door/own_commands.h — commands that act by themselves: connections, the server, namespaces, the cluster.
//
// Each returns true: it has taken the call. The words and their meaning stand in the table (table.cc).
#pragma once
#include "node/door/table.h"

namespace quorate {

// Ends a command with an error.
inline bool Done(const Call& call, std::string_view error) {
  call.Error(error);
  return true;
}

// ---- connection_commands.cc
bool RunPing(Services& services, const Call& call, Words words);
bool RunEcho(Services& services, const Call& call, Words words);
bool RunQuit(Services& services, const Call& call, Words words);
bool RunReset(Services& services, const Call& call, Words words);
bool RunHello(Services& services, const Call& call, Words words);
bool RunAuth(Services& services, const Call& call, Words words);
bool RunSelect(Services& services, const Call& call, Words words);
bool RunReadOnly(Services& services, const Call& call, Words words);
bool RunMulti(Services& services, const Call& call, Words words);
bool RunExec(Services& services, const Call& call, Words words);
bool RunDiscard(Services& services, const Call& call, Words words);
bool RunWatch(Services& services, const Call& call, Words words);

// ---- client_command.cc
bool RunClient(Services& services, const Call& call, Words words);
bool IsClientName(std::string_view word);

// ---- server_commands.cc
bool RunCommandCommand(Services& services, const Call& call, Words words);
bool RunInfo(Services& services, const Call& call, Words words);
bool RunConfig(Services& services, const Call& call, Words words);
bool RunDbsize(Services& services, const Call& call, Words words);
bool RunTime(Services& services, const Call& call, Words words);
bool RunClusterStatus(Services& services, const Call& call, Words words);
bool RunClusterResetClock(Services& services, const Call& call, Words words);
bool RunClusterCut(Services& services, const Call& call, Words words);
bool RunClusterTransfer(Services& services, const Call& call, Words words);

// ---- member_commands.cc
bool RunClusterMembers(Services& services, const Call& call, Words words);
bool RunClusterAdd(Services& services, const Call& call, Words words);
bool RunClusterRemove(Services& services, const Call& call, Words words);
bool RunClusterReplace(Services& services, const Call& call, Words words);

// ---- space_commands.cc
bool RunSpaceCreate(Services& services, const Call& call, Words words);
bool RunSpaceDrop(Services& services, const Call& call, Words words);
bool RunSpaceList(Services& services, const Call& call, Words words);
bool RunSpaceInfo(Services& services, const Call& call, Words words);
bool RunSpaceMode(Services& services, const Call& call, Words words);
bool RunSpaceQuota(Services& services, const Call& call, Words words);
bool RunSpaceConflicts(Services& services, const Call& call, Words words);
bool RunSpaceUse(Services& services, const Call& call, Words words);

// ---- kv_commands.cc
bool RunKvGet(Services& services, const Call& call, Words words);
bool RunKvPut(Services& services, const Call& call, Words words);

// ---- wait_command.cc
bool RunWait(Services& services, const Call& call, Words words);

// ---- range_commands.cc
bool RunKvRange(Services& services, const Call& call, Words words);
bool RunScan(Services& services, const Call& call, Words words);

}  // namespace quorate
