#include <gtest/gtest.h>

#include "node/reply_json.h"
#include "tests/node/operators.h"

namespace quorate::admin_test {
namespace {

int StatusOf(const std::string& reply) {
  return reply.starts_with("HTTP/1.1 ") ? std::stoi(reply.substr(9)) : 0;
}
bool Says(std::string_view reply, std::string_view text) {
  return reply.find(text) != std::string_view::npos;
}

TEST(AdminDoor, LetsAHealthCheckInHoweverManyConnectionsAreIdle) {
  DoorForOperators door;
  std::vector<Stream> idle;
  for (int i = 0; i < 300; ++i) {
    idle.push_back(door.Connect());
    door.Turn();
  }
  EXPECT_EQ(StatusOf(door.Ask("GET /livez")), 200);
  idle.clear();
  EXPECT_EQ(StatusOf(door.Ask("GET /livez")), 200);
}

TEST(AdminDoor, KeepsWhoHasAskedLastWhenRoomIsShort) {
  DoorForOperators door;
  Stream first = door.Connect();
  std::vector<Stream> idle;
  char room[4096];
  for (int i = 0; i < 300; ++i) {
    idle.push_back(door.Connect());
    door.Turn();
    if (i % 100 != 0) continue;
    first.out() = "GET /livez HTTP/1.1\r\nHost: x\r\n\r\n";
    first.Flush();
    std::optional<std::string_view> got = "";
    while (got && got->empty()) {
      door.Turn();
      got = first.Read(room);
    }
    ASSERT_TRUE(got);
    EXPECT_TRUE(Says(*got, " 200 OK"));
  }
}

TEST(AdminDoor, LetsAHealthCheckInHoweverMuchTheEngineIsAsked) {
  DoorForOperators door;
  std::vector<Stream> asking;
  for (int i = 0; i < 300; ++i) {
    asking.push_back(door.Connect());
    asking.back().out() = "PUT /api/namespaces/a?mode=strong HTTP/1.1\r\nHost: x\r\n\r\n";
    asking.back().Flush();
    for (int turn = 0; turn < 3; ++turn) door.TurnBeforeTheEngine();
  }
  EXPECT_EQ(StatusOf(door.Ask("GET /livez")), 200);
}

TEST(AdminDoor, DropsNoNamespaceOfWhichANameSaysMore) {
  DoorForOperators door;
  EXPECT_EQ(StatusOf(door.Ask("PUT /api/namespaces/carts?mode=strong%00x")), 400);
  EXPECT_EQ(StatusOf(door.Ask("PUT /api/namespaces/carts?mode=strong")), 200);
  EXPECT_EQ(StatusOf(door.Ask("DELETE /api/namespaces/carts%00anything")), 404);
  EXPECT_EQ(StatusOf(door.Ask("GET /api/namespaces/carts")), 200);
  EXPECT_EQ(StatusOf(door.Ask("DELETE /api/namespaces/c%61rts")), 200);
}

TEST(AdminDoor, SaysWhatCanBeDoneAtAPath) {
  DoorForOperators door;
  for (const auto& [asked, allowed] : std::initializer_list<std::pair<const char*, const char*>>{
           {"POST /livez", "GET"},
           {"POST /health", "GET"},
           {"DELETE /metrics", "GET"},
           {"BREW /api/status", "GET"},
           {"GET /api/members/3", "PUT, DELETE"},
           {"POST /api/namespaces/carts", "GET, PUT, DELETE"},
           {"PUT /api/namespaces/carts/mode", "GET, POST"}}) {
    const std::string reply = door.Ask(asked);
    EXPECT_EQ(StatusOf(reply), 405) << asked;
    EXPECT_TRUE(Says(reply, std::string("Allow: ") + allowed + "\r\n")) << asked;
  }
  EXPECT_EQ(StatusOf(door.Ask("GET /api/nix")), 404);
}

TEST(AdminDoor, AnswersAHeadAsItWouldAGetButForTheText) {
  DoorForOperators door;
  for (const char* const path : {"/livez", "/api/status", "/api/namespaces"}) {
    const std::string reply = door.Ask(std::string("HEAD ") + path);
    EXPECT_EQ(StatusOf(reply), 200) << path;
    EXPECT_TRUE(reply.ends_with("\r\n\r\n")) << path;
  }
}

TEST(AdminDoor, SaysBytesSoThatNothingIsLost) {
  const auto json = [](const std::string& bytes) {
    RespReply reply;
    reply.kind = RespReply::Kind::kText;
    reply.text = bytes;
    return JsonOf(reply);
  };
  EXPECT_EQ(json("a\xc3\xa4"), "\"a\xc3\xa4\"\n");
  EXPECT_EQ(json("\xff\xfe"), "{\n  \"base64\": \"//4=\"\n}\n");
}

TEST(AdminDoor, SaysWhatIsMissing) {
  DoorForOperators door;
  EXPECT_TRUE(Says(door.Ask("PUT /api/members/4"), "invalid peer address"));
}

}  // namespace
}  // namespace quorate::admin_test
