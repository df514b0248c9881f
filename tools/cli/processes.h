// tools/cli/processes.h — programs that go on by themselves, and how they are found again.
//
// Model: a process is known by words of its command line, as the system tells them: nothing has to be written down, and what
//   was started is found even if its starter died in the midst of it.
// Units: milliseconds. Errors: 0 or false.
#pragma once
#include <sys/types.h>

#include <string>
#include <vector>

namespace quorate::cli {

inline constexpr int kPauseMs = 20;  // between two looks at what is waited for

struct Process {
  pid_t id = 0;
  std::string words;  // each followed by a zero byte; "" if it is over
};
Process LookAt(pid_t id);
std::vector<Process> AllProcesses();
std::string Joined(const std::vector<std::string>& words);  // as in `words` of a process

// Starts it in a session of its own, its output behind that of before. It is that program already when this returns.
pid_t Launch(const std::vector<std::string>& command, const std::string& log);
// Waits for its end, and ends it with this program at the latest. Returns whether it did well.
bool RunToEnd(const std::vector<std::string>& command, const std::string& log);

bool IsPaused(pid_t id);
// It is gone with all its threads: it has its ports and files until then.
bool HasEnded(pid_t id);
bool WaitForEnd(pid_t id, int most_ms);

std::string Slurp(const std::string& path);
void Sleep(int ms);

}  // namespace quorate::cli
