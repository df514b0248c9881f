// The same commands to a Redis server and to a node: the same replies, byte for byte. Whoever wrote a client for one of them
// has written it for the other.
// usage: redis_diff_test REDIS_SERVER
#include <fcntl.h>
#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "net/tcp.h"
#include "tests/contract/stores.h"
#include "tests/node/test_client.h"

namespace quorate {
namespace {

using Line = std::vector<std::string>;

std::string redis_program;

// One server for all cases.
class Redis {
 public:
  Redis() {
    at_ = {"127.0.0.1", PortOf(Listen({"127.0.0.1", 0}).value())};  // free a moment ago
    const std::string port = std::to_string(at_.port);
    process_ = fork();
    if (process_ != 0) return;
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    const int nowhere = open("/dev/null", O_RDWR);
    dup2(nowhere, STDOUT_FILENO);
    dup2(nowhere, STDERR_FILENO);
    execl(redis_program.c_str(), "redis-server", "--port", port.c_str(), "--bind", "127.0.0.1",
          "--save", "", "--appendonly", "no", "--dir", "/tmp", nullptr);
    _exit(127);
  }
  ~Redis() {
    kill(process_, SIGKILL);
    waitpid(process_, nullptr, 0);
  }

  void Connect() {
    for (int i = 0; i < 500; ++i) {
      absl::StatusOr<Fd> fd = StartConnect(at_);
      if (fd.ok() && WaitFor(*fd, Direction::kWrite, 1'000) && EndConnect(*fd).ok()) {
        stream_.emplace(*std::move(fd));
        return;
      }
      usleep(10'000);
    }
    FAIL() << "no Redis server on " << Render(at_);
  }
  std::string Say(const Line& words) {
    WriteRequest({words.begin(), words.end()}, stream_->out());
    REQUIRE(stream_->Flush());
    std::string reply;
    RespReply parsed;
    char room[65536];
    while (ParseReply(reply, parsed).value() == 0) {
      REQUIRE(WaitFor(stream_->fd(), Direction::kRead, 10'000));
      reply.append(stream_->Read(room).value());
    }
    return reply;
  }

 private:
  pid_t process_;
  Endpoint at_;
  std::optional<Stream> stream_;
};

rc::Gen<std::string> Key() { return rc::gen::element<std::string>("a", "b", "c", "Key 4"); }
rc::Gen<std::string> Value() {
  return rc::gen::element<std::string>("", "0", "7", "-12", "x", "9223372036854775807", "1.5", " 3",
                                       "two\r\nlines");
}
rc::Gen<std::string> Number() {
  return rc::gen::element<std::string>("0", "1", "-5", "x", "9223372036854775807",
                                       "-9223372036854775808", "+1", "");
}
// Dates that are long over or far away: the two have other clocks.
rc::Gen<std::string> Date() {
  return rc::gen::element<std::string>("9000000000", "9100000000", "1", "-1", "x");
}

template <class... Gens>
rc::Gen<Line> Words(std::string name, Gens... gens) {
  return rc::gen::map(rc::gen::tuple(std::move(gens)...), [name](const auto& words) {
    Line line = {name};
    std::apply([&line](const auto&... word) { (line.push_back(word), ...); }, words);
    std::erase(line, "(none)");
    return line;
  });
}
rc::Gen<std::string> Maybe(std::initializer_list<std::string> options) {
  std::vector<std::string> all(options);
  all.insert(all.end(), all.size(), "(none)");
  return rc::gen::elementOf(all);
}

rc::Gen<Line> AnyLine() {
  return rc::gen::oneOf(
      Words("SET", Key(), Value()),
      Words("SET", Key(), Value(), Maybe({"NX", "XX", "GET", "KEEPTTL", "nix"}),
            Maybe({"NX", "get", "KEEPTTL"})),
      Words("SET", Key(), Value(), Maybe({"NX", "XX", "GET"}),
            rc::gen::element<std::string>("EXAT", "exat"), Date()),
      Words("GET", Key()), Words("GETDEL", Key()), Words("GETSET", Key(), Value()),
      Words("SETNX", Key(), Value()),
      Words("SETEX", Key(), rc::gen::element<std::string>("0", "-1", "x"), Value()),
      Words("APPEND", Key(), Value()), Words("STRLEN", Key()), Words("INCR", Key()),
      Words("DECR", Key()), Words("INCRBY", Key(), Number()), Words("DECRBY", Key(), Number()),
      Words("MGET", Key(), Key(), Key()), Words("MSET", Key(), Value(), Key(), Value()),
      Words("MSET", Key(), Value(), Key()), Words("MSETNX", Key(), Value(), Key(), Value()),
      Words("DEL", Key()), Words("DEL", Key(), Key()), Words("UNLINK", Key(), Key(), Key()),
      Words("EXISTS", Key(), Key()), Words("TYPE", Key()),
      Words("EXPIREAT", Key(), Date(), Maybe({"NX", "XX", "GT", "LT"})),
      Words("PEXPIREAT", Key(), Date()), Words("EXPIRETIME", Key()), Words("PEXPIRETIME", Key()),
      Words("PERSIST", Key()), Words("GETEX", Key(), Maybe({"PERSIST", "nix"})),
      Words("GETEX", Key(), Maybe({"EXAT"}), Date()), Words("MULTI"), Words("EXEC"),
      Words("DISCARD"), Words("WATCH", Key()), Words("UNWATCH"), Words("PING"),
      Words("ECHO", Value()), Words("PING", Value()), Words("GET"), Words("NIX", Key()));
}

std::string Shown(const std::vector<Line>& lines) {
  std::string text;
  for (const Line& line : lines) {
    for (const std::string& word : line) text += "'" + word + "' ";
    text += "\n";
  }
  return text;
}

RC_GTEST_PROP(Replies, AreThoseOfRedis, ()) {
  static Redis redis;
  const auto lines = *rc::gen::container<std::vector<Line>>(AnyLine());
  redis.Connect();
  redis.Say({"FLUSHALL"});
  TestClient node(*rc::gen::inRange(0, 3) == 0 ? AtClusterVersion1() : Settings());
  bool watches_absent = false;  // a key
  for (const Line& line : lines) {
    const bool begun = node.session().state().multi.is_open;
    if (line[0] == "WATCH" && !begun && redis.Say({"EXISTS", line[1]}) == ":0\r\n")
      watches_absent = true;
    const std::string expected = redis.Say(line);
    const std::string got = node.Say(line);
    if (got == expected) continue;
    // A key that was absent, came and went has changed for Redis; here it is as it was.
    if (watches_absent && line[0] == "EXEC" && expected == "*-1\r\n") return;
    RC_FAIL("Redis: " + expected + "\nhere:  " + got + "\nat the end of\n" +
            Shown({lines.begin(), lines.begin() + (&line - lines.data()) + 1}));
  }
}

}  // namespace
}  // namespace quorate

int main(int argc, char** argv) {
  testing::InitGoogleTest(&argc, argv);
  if (argc != 2) return 64;
  quorate::redis_program = argv[1];
  return RUN_ALL_TESTS();
}
