// tools/cli/verbs.h — what `quorate` can do. Each verb returns the exit code, or throws why it could not (failure.h).
//
// Model: with Form::kJson a verb prints one value, but for those that go on for a while: these say a value a line as it comes.
#pragma once
#include "tools/cli/args.h"
#include "tools/cli/show.h"

namespace quorate::cli {

int RunDev(Args args, Form form);      // a local cluster
int RunVerify(Args args, Form form);   // a local cluster under faults
int RunSpaces(Args args, Form form);   // ns
int RunMembers(Args args, Form form);  // members
int RunClock(Args args, Form form);
int RunCopy(Args args, Form form);
int RunBackup(Args args, Form form);
int RunImport(Args args, Form form);
int RunRestore(Args args, Form form);
int RunBenchmark(Args args, Form form);
int RunStatus(Args args, Form form);
int RunHealth(Args args, Form form);
int RunScrub(Args args, Form form);
int RunWatchVerb(Args args, Form form);
int RunData(const std::string& verb, Args args, Form form);  // get, put, del, range

}  // namespace quorate::cli
