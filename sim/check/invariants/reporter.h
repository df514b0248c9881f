// sim/check/invariants/reporter.h — reports violations with a prefix that names the node or replica.
//
// Model: a message is a list of values, which are formatted only if the check fails.
#pragma once
#include <cstdint>
#include <initializer_list>
#include <string>
#include <utility>
#include <variant>

#include "engine/base/writer_id.h"
#include "engine/raft/types.h"
#include "sim/check/violation.h"

namespace quorate::sim {

class Reporter {
 public:
  Reporter(Verdicts& verdicts, std::string prefix)
      : verdicts_(verdicts), prefix_(std::move(prefix)) {}

  // Counts the evaluation, reports a violation unless `holds`, and returns `holds`.
  template <class... Parts>
  [[gnu::always_inline]] bool Expect(Check check, bool holds, const Parts&... message) const {
    verdicts_.Count(check);
    if (!holds) Report(check, {PartOf(message)...});
    return holds;
  }

 private:
  using Part = std::variant<const char*, std::uint64_t, EntryId, WriterId, const Configuration*>;
  static Part PartOf(const char* text) { return text; }
  static Part PartOf(std::uint64_t number) { return number; }
  static Part PartOf(Role role) { return NameOf(role); }
  static Part PartOf(EntryId entry) { return entry; }
  static Part PartOf(WriterId writer) { return writer; }
  static Part PartOf(const Configuration& configuration) { return &configuration; }
  template <class Tag, class Number>
  static Part PartOf(Strong<Tag, Number> number) {
    return std::uint64_t{number.value()};
  }
  [[gnu::cold]] void Report(Check check, std::initializer_list<Part> message) const;

  Verdicts& verdicts_;
  std::string prefix_;
};

}  // namespace quorate::sim
