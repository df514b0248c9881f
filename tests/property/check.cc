#include "tests/property/check.h"

#include <iostream>
#include <map>
#include <set>
#include <stdexcept>

#include <rapidcheck/gtest.h>

#include "absl/strings/str_cat.h"

namespace quorate::property {
namespace {

constexpr int kMinCasesForMarks = 300;  // as in meson.build

std::set<std::string_view> marks_of_case;

[[noreturn]] void Throw(const CheckFailure& failure) {
  throw std::runtime_error(
      absl::StrCat(failure.file, ":", failure.line, " ", failure.kind, ": ", failure.condition));
}

}  // namespace

void Check(const std::vector<std::string_view>& marks, const std::function<void()>& property) {
  std::map<std::string_view, int> cases;
  const CheckHandler check_handler = SetCheckHandler(Throw);
  const MarkHandler mark_handler =
      SetMarkHandler([](const char* name) { marks_of_case.insert(name); });
  rc::detail::checkGTest([&] {
    marks_of_case.clear();
    property();
    for (const std::string_view mark : marks_of_case) ++cases[mark];
  });
  SetMarkHandler(mark_handler);
  SetCheckHandler(check_handler);
  if (testing::Test::HasFailure()) return;

  const rc::detail::Configuration& run = rc::detail::configuration();
  const bool are_required = run.reproduce.empty() && run.testParams.maxSuccess >= kMinCasesForMarks;
  for (const std::string_view mark : marks) {
    std::cout << cases[mark] << " cases reached " << mark << "\n";
    if (are_required && cases[mark] == 0) ADD_FAILURE() << "no case reached " << mark;
  }
}

}  // namespace quorate::property
