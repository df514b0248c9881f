#include "sim/check/invariants/reporter.h"

#include "engine/base/match.h"
#include "sim/check/messages.h"

namespace quorate::sim {

void Reporter::Report(Check check, std::initializer_list<Part> message) const {
  if (verdicts_.PassesOver(check)) return;
  std::string text = prefix_;
  for (const Part& part : message) {
    std::visit(Match{[&](const char* words) { text += words; },
                     [&](std::uint64_t number) { text += std::to_string(number); },
                     [&](EntryId entry) { text += Show(entry); },
                     [&](WriterId writer) { text += Render(writer); },
                     [&](const Configuration* configuration) { text += Render(*configuration); }},
               part);
  }
  verdicts_.Report(check, std::move(text));
}

}  // namespace quorate::sim
