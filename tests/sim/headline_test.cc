// The error in what test runners and runtimes print.
#include "sim/programs/client/headline.h"

#include <gtest/gtest.h>

namespace quorate::sim::headline_test {
namespace {

TEST(Headline, OfPytestIsTheFirstErrorInFullWithItsTest) {
  const std::string summary =
      "=========================== short test summary info ============================\n"
      "FAILED test_a.py::test_count - AssertionError: 30 visits were co...\n"
      "FAILED test_a.py::test_two - KeyError: 'a'\n"
      "============================== 2 failed in 0.04s ===============================\n";
  EXPECT_EQ(
      HeadlineOf(">       assert hits == 30\n"
                 "\x1b[1m\x1b[31mE       AssertionError: 30 visits were counted as 31\x1b[0m\n"
                 "E       assert 31 == 30\n\ntest_a.py:3: AssertionError\n" +
                 summary),
      "test_a.py::test_count: AssertionError: 30 visits were counted as 31");
  EXPECT_EQ(HeadlineOf("E       KeyError: 'a'\n" + summary), "test_a.py::test_two: KeyError: 'a'");
  EXPECT_EQ(HeadlineOf(summary),
            "FAILED test_a.py::test_count - AssertionError: 30 visits were co...");
}

TEST(Headline, OfJestHasTheTestAndBothValues) {
  EXPECT_EQ(HeadlineOf("FAIL ./a.test.js\n  ● Console\n\n    console.log\n  ● counts visits\n\n"
                       "    expect(received).toBe(expected) // Object.is equality\n\n"
                       "    Expected: 30\n    Received: 31\n\n    > 1 | test('counts visits'\n\n"
                       "Tests:       1 failed, 1 total\nRan all test suites.\n"),
            "counts visits: expect(received).toBe(expected); Expected: 30; Received: 31");
  EXPECT_EQ(HeadlineOf("  ● a › b\n\n    lost\n\n      1 | x\nRan all test suites.\n"),
            "a › b: lost");
}

TEST(Headline, OfARuntimeIsNotItsStackTrace) {
  EXPECT_EQ(HeadlineOf("PHP Fatal error:  Uncaught Exception: lost in /a.php:1\nStack trace:\n"
                       "#0 {main}\n  thrown in /a.php on line 1\n"),
            "PHP Fatal error:  Uncaught Exception: lost in /a.php:1");
  EXPECT_EQ(
      HeadlineOf("panic: lost\n\ngoroutine 1 [running]:\nmain.main()\n\t/a.go:4\nexit status 2\n"),
      "panic: lost");
  EXPECT_EQ(HeadlineOf("--- FAIL: TestA (0.00s)\n    a_test.go:6: lost\nFAIL\n"),
            "--- FAIL: TestA (0.00s): a_test.go:6: lost");
  EXPECT_EQ(
      HeadlineOf("thread 'main' panicked at a.rs:2:5:\nlost\nnote: run with `RUST_BACKTRACE=1`\n"),
      "thread 'main' panicked at a.rs:2:5: lost");
  EXPECT_EQ(HeadlineOf("a.js:1\nthrow e\n^\n\nError: lost\n    at f (a.js:1) {\n  code: "
                       "1\n}\n\nNode.js v20.1.0\n"),
            "Error: lost");
  EXPECT_EQ(HeadlineOf("Traceback:\n  File\nAssertionError: lost\n\n-----\nRan 1 test in "
                       "0.1s\n\nFAILED (failures=1)\n"),
            "AssertionError: lost");
}

TEST(Headline, IsOtherwiseTheLastLine) {
  EXPECT_EQ(HeadlineOf("ConnectionError: retrying\ncounted twice\n\n"), "counted twice");
  EXPECT_EQ(HeadlineOf("  indented"), "indented");
  EXPECT_EQ(HeadlineOf(" \n\x1b["), "");
}

}  // namespace
}  // namespace quorate::sim::headline_test
