// tests/main.cc — the main of a folder's tests, which are one program.
//
// Usage: PROGRAM [NAME] [--gtest_...]; with a name, only the cases that stand in NAME.cc, unless a filter says which.
// Errors: exit 64 if that file has no case, or two cases have one name: either would let cases go unrun in silence.
#include <gtest/gtest.h>

#include <cstdio>
#include <set>
#include <string>
#include <string_view>

int main(int argc, char** argv) {
  testing::InitGoogleTest(&argc, argv);
  if (argc < 2 || argv[1][0] == '-') return RUN_ALL_TESTS();
  const std::string file = std::string("/") + argv[1] + ".cc";
  std::string filter;
  std::set<std::string> names;
  const testing::UnitTest& all = *testing::UnitTest::GetInstance();
  for (int i = 0; i < all.total_test_suite_count(); ++i) {
    const testing::TestSuite& suite = *all.GetTestSuite(i);
    for (int j = 0; j < suite.total_test_count(); ++j) {
      const testing::TestInfo& test = *suite.GetTestInfo(j);
      const std::string name = std::string(suite.name()) + "." + test.name();
      if (!names.insert(name).second) {
        std::fprintf(stderr, "%s: another file has a case %s, too\n", test.file(), name.c_str());
        return 64;
      }
      if (std::string_view(test.file()).ends_with(file)) filter += name + ":";
    }
  }
  if (filter.empty()) {
    std::fprintf(stderr, "%s has no case of %s.cc\n", argv[0], argv[1]);
    return 64;
  }
  if (GTEST_FLAG_GET(filter) == "*") GTEST_FLAG_SET(filter, filter);
  return RUN_ALL_TESTS();
}
