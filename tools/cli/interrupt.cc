#include "tools/cli/interrupt.h"

#include <signal.h>

#include <atomic>
#include <initializer_list>

namespace quorate::cli {
namespace {

std::atomic<bool> interrupted = false;

}  // namespace

void HearInterrupts() {
  struct sigaction action = {};
  action.sa_handler = [](int) { interrupted = true; };
  action.sa_flags = static_cast<int>(SA_RESETHAND);
  for (const int signal : {SIGINT, SIGTERM}) sigaction(signal, &action, nullptr);
}

bool WasInterrupted() { return interrupted; }

}  // namespace quorate::cli
