#include "sim/shrink/fingerprint.h"

#include <algorithm>

namespace quorate::sim {
namespace {

bool IsAboutProgress(std::string_view id) {
  return id.starts_with("LIVE") || id == "I-19" || id == "RES-3" || id == "CONN-11" ||
         id == "CONN-12";
}

// The words of a finding, without numbers, node names, or the operation that it quotes. The system group stays distinct.
std::string WordsOf(std::string_view finding) {
  constexpr std::string_view kSystemGroup = "4294967295";
  std::string words = finding.find(kSystemGroup) == std::string_view::npos ? "" : "system:";
  while (!finding.empty()) {
    const std::string_view word = finding.substr(0, finding.find(' '));
    finding.remove_prefix(std::min(word.size() + 1, finding.size()));
    if (word.starts_with('[')) break;
    if (word.find_first_of("0123456789{") == std::string_view::npos) words.append(word).append(" ");
  }
  return words;
}

}  // namespace

Fingerprint FingerprintOf(const Violation& violation) {
  // What clients could see of it is another matter.
  const std::string_view finding =
      std::string_view(violation.what).substr(0, violation.what.find("; clients could see it"));
  // How the program failed, and the first word of its error, such as Python's "AssertionError".
  if (IsOfProgram(violation.id)) {
    const std::string_view line = finding.substr(0, finding.find('\n'));
    const std::size_t detail = line.find(": ");
    const std::size_t end =
        detail == std::string_view::npos ? detail : line.find_first_of(": ", detail + 2);
    return {violation.id, WordsOf(line.substr(0, end))};
  }
  if (violation.id == "ASSERT") return {violation.id, std::string(finding)};
  return {violation.id, IsAboutProgress(violation.id) ? WordsOf(finding) : ""};
}

}  // namespace quorate::sim
