#include "node/journal.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <limits.h>
#include <unistd.h>

#include <nlohmann/json.hpp>
#include <sstream>

#include "engine/base/check.h"
#include "net/transport/tcp.h"

namespace quorate::journal_test {
namespace {

class JournalToAPipe : public testing::Test {
 protected:
  JournalToAPipe() {
    int ends[2];
    REQUIRE(pipe2(ends, O_CLOEXEC) == 0);
    from_ = Fd(ends[0]);
    to_ = Fd(ends[1]);
  }
  std::vector<nlohmann::json> Read() {
    std::string room(1 << 20, '\0');
    const ssize_t size = read(from_.get(), room.data(), room.size());
    std::istringstream lines(room.substr(0, static_cast<std::size_t>(size)));
    std::vector<nlohmann::json> events;
    for (std::string line; std::getline(lines, line);)
      events.push_back(nlohmann::json::parse(line));
    return events;
  }
  Fd from_;
  Fd to_;
};

TEST_F(JournalToAPipe, WaitsForNobodyAndSaysWhatWasLost) {
  constexpr int kLines = 10'000;
  Journal journal(to_.get());
  for (int i = 0; i < kLines; ++i) journal.Say("test", {{"number", i}});
  const std::size_t read = Read().size();
  ASSERT_GT(read, 0u);
  ASSERT_LT(read, std::size_t{kLines});
  journal.Say("test", {{"number", kLines}});
  const std::vector<nlohmann::json> later = Read();
  ASSERT_EQ(later.size(), 2u);
  EXPECT_EQ(later[0]["event"], "log.lost");
  EXPECT_EQ(later[0]["lines"], kLines - read);
  EXPECT_EQ(later[1]["number"], kLines);
}

TEST_F(JournalToAPipe, SaysNothingThatIsNoJsonOrTooLong) {
  Journal journal(to_.get());
  journal.Say("test",
              {{"why", std::string("\"\xff\n") + std::string(PIPE_BUF, '\1')}, {"code", 1}});
  const std::vector<nlohmann::json> events = Read();
  ASSERT_EQ(events.size(), 1u);
  EXPECT_EQ(events[0]["why"].get<std::string>().substr(0, 5), "\"\xef\xbf\xbd\n");
  EXPECT_EQ(events[0]["code"], 1);
}

}  // namespace
}  // namespace quorate::journal_test
