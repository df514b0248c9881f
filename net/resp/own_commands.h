// net/resp/own_commands.h — the handlers of commands that are not transactions. table.cc describes their arguments.
#pragma once
#include "net/resp/table.h"

namespace quorate {

// ---- connection_commands.cc
void RunQuit(Session& call, Words words);
void RunReset(Session& call, Words words);
void RunHello(Session& call, Words words);
void RunAuth(Session& call, Words words);
void RunSelect(Session& call, Words words);
void RunSpaceUse(Session& call, Words words);
void RunReadOnly(Session& call, Words words);
void RunWait(Session& call, Words words);

// ---- multi_commands.cc
void RunMulti(Session& call, Words words);
void RunExec(Session& call, Words words);
void RunDiscard(Session& call, Words words);
void RunWatch(Session& call, Words words);
void QueueCommand(Session& call, const CommandInfo& info, Words words);
// Below cluster version 8, a write with a newer operation runs as a procedure, whose commit has only puts and deletes.
bool NeedsProcedure(const TxnDraft& draft);
// Runs the step of the command `words` as a procedure, or queues it during MULTI.
void RunStep(Session& call, PlannedStep step, Words words);
// Drops the queued commands and the watches, then replies with `format`.
void DiscardTransaction(Session& call, const Formatter& format);

// ---- client_command.cc
void RunClient(Session& call, Words words);
bool IsClientName(std::string_view word);

// ---- info_command.cc
void RunInfo(Session& call, Words words);

// ---- server_commands.cc
void RunCommandCommand(Session& call, Words words);
void RunConfig(Session& call, Words words);
void RunTime(Session& call, Words words);

// ---- management_commands.cc
void RunClusterResetClock(Session& call, Words words);
void RunClusterCut(Session& call, Words words);
void RunClusterLosses(Session& call, Words words);
void RunClusterTransfer(Session& call, Words words);
void RunClusterAdd(Session& call, Words words);
void RunClusterRemove(Session& call, Words words);
void RunClusterReplace(Session& call, Words words);

// ---- backup_commands.cc
void RunBackupOpen(Session& call, Words words);
void RunBackupRead(Session& call, Words words);
void RunNamespaceRestore(Session& call, Words words);
void RunBackupHistory(Session& call, Words words);
void RunBackupAge(Session& call, Words words);
void RunBackupImport(Session& call, Words words);
OpsFormatter TranslateBackupLoad(Words words, TxnDraft& draft);

// ---- kv_commands.cc
void RunKvGet(Session& call, Words words);
void RunKvPut(Session& call, Words words);
void RunKvDel(Session& call, Words words);

// ---- watch_sender.cc
void RunKvWatch(Session& call, Words words);

// ---- range_commands.cc
void RunDbsize(Session& call, Words words);
void RunKvRange(Session& call, Words words);
void RunScan(Session& call, Words words);
void RunKeys(Session& call, Words words);
void RunRandomKey(Session& call, Words words);
void ComputeDbsize(Computation& call, Words words);
void ComputeScan(Computation& call, Words words);
void ComputeKeys(Computation& call, Words words);
void ComputeRandomKey(Computation& call, Words words);

// ---- flush_commands.cc
void RunFlushDb(Session& call, Words words);
void RunFlushAll(Session& call, Words words);
OpsFormatter TranslateFlushDb(Words words, TxnDraft& draft);

// ---- script_commands.cc
void RunEval(Session& call, Words words);
void RunScript(Session& call, Words words);

}  // namespace quorate
