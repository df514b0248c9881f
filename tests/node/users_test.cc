// Who may do what: every command of the table, by users who may not.
#include "node/users.h"

#include <gtest/gtest.h>

#include "net/resp/table.h"
#include "tests/node/test_client.h"

namespace quorate::users_test {
namespace {

std::string FileOf(std::initializer_list<std::pair<const char*, const char*>> users) {
  std::string json = "{";
  for (const auto& [name, may] : users) {
    json += json.size() > 1 ? "," : "";
    json += std::string("\"") + name + "\": {\"password\": \"" +
            DigestOfPassword("secret", "salt") + "\", \"may\": " + may + "}";
  }
  return json + "}";
}

Users SomeUsers() {
  return Users::Parse(FileOf({{"reader", R"({"default": "read"})"},
                              {"writer", R"({"default": "write"})"},
                              {"elsewhere", R"({"carts": "admin"})"},
                              {"admin", R"({"*": "admin"})"}}),
                      "users")
      .value();
}

// Words that the command takes: what is looked at first is who asks.
std::vector<std::string> WordsOf(const CommandInfo& info) {
  std::vector<std::string> words = {info.name};
  while (!HasArity(info, words.size())) words.push_back(words.size() == 1 ? "default" : "1");
  return words;
}

std::string FirstWordAs(const std::string& user, const CommandInfo& info) {
  TestClient talk;
  talk.node().SetUsers(SomeUsers());
  if (!user.empty()) {
    EXPECT_EQ(talk.Say({"AUTH", user, "secret"}), "+OK\r\n");
  }
  const std::string reply = talk.Say(WordsOf(info));
  return reply.substr(0, reply.find(' '));
}

TEST(Users, MayDoNothingBeforeTheySayWhoTheyAre) {
  for (const CommandInfo& info : Commands()) {
    if (info.access == Access::kStranger) continue;
    EXPECT_EQ(FirstWordAs("", info), "-NOAUTH") << info.name;
  }
}

TEST(Users, HaveTheirGrantsInScripts) {
  TestClient talk;
  talk.node().SetUsers(SomeUsers());
  const std::vector<std::string> write = {"EVAL", "return redis.call('INCR', 'k')", "0"};
  ASSERT_EQ(talk.Say({"AUTH", "writer", "secret"}), "+OK\r\n");
  EXPECT_EQ(talk.Say(write), ":1\r\n");
  EXPECT_TRUE(talk.Say({"SCRIPT", "FLUSH"}).starts_with("-NOPERM"));
  ASSERT_EQ(talk.Say({"AUTH", "reader", "secret"}), "+OK\r\n");
  EXPECT_TRUE(talk.Say(write).starts_with("-NOPERM"));
  EXPECT_EQ(talk.Say({"EVAL", "return redis.call('GET', 'k')", "0"}), "$1\r\n1\r\n");
}

TEST(Users, MayDoNothingBeyondTheirGrants) {
  for (const CommandInfo& info : Commands()) {
    const bool is_of_cluster = std::string_view(info.name).starts_with("cluster.") ||
                               std::string_view(info.name) == "ns.list";
    const bool is_script = std::string_view(info.name).starts_with("eval");
    if ((info.access == Access::kWrite && !is_script) || info.access == Access::kAdmin) {
      EXPECT_EQ(FirstWordAs("reader", info), "-NOPERM") << info.name;
    }
    if (info.access == Access::kAdmin) {
      EXPECT_EQ(FirstWordAs("writer", info), "-NOPERM") << info.name;
    }
    if (info.access >= Access::kRead && !is_of_cluster) {
      EXPECT_EQ(FirstWordAs("elsewhere", info), "-NOPERM") << info.name;
    }
    EXPECT_NE(FirstWordAs("admin", info), "-NOPERM") << info.name;
  }
}

TEST(Users, MayDoWhatTheyAreGranted) {
  for (const CommandInfo& info : Commands()) {
    if (info.access <= Access::kRead) {
      EXPECT_NE(FirstWordAs("reader", info), "-NOPERM") << info.name;
    }
    if (info.access <= Access::kWrite) {
      EXPECT_NE(FirstWordAs("writer", info), "-NOPERM") << info.name;
    }
  }
}

TEST(Users, NeedAGrantOnlyOnAnArgumentThatNamesANamespace) {
  TestClient client;
  client.Send("NS.CREATE carts eventual\nNS.USE carts\n");
  client.node().SetUsers(SomeUsers());
  ASSERT_EQ(client.Say({"AUTH", "elsewhere", "secret"}), "+OK\r\n");
  EXPECT_EQ(client.Say({"NS.LIST", "LOADED"}), client.Say({"NS.LIST"}));
  for (const CommandInfo& info : Commands()) {
    if (info.access < Access::kRead || info.arity == 1) continue;
    const auto is_refused = [&](const char* argument) {
      std::vector<std::string> words = {info.name, argument};
      while (!HasArity(info, words.size())) words.emplace_back("1");
      TestClient other(client.node());
      other.Say({"AUTH", "elsewhere@carts", "secret"});
      return other.Say(words).starts_with("-NOPERM");
    };
    // It would drop the namespace that the other commands need.
    const bool is_refused_in_own = !Is(info.name, "ns.drop") && is_refused("carts");
    const bool names_namespace = std::string_view(info.syntax).starts_with("name ") ||
                                 std::string_view(info.syntax) == "name";
    EXPECT_EQ(is_refused("LOADED") != is_refused_in_own, names_namespace) << info.name;
  }
}

TEST(Users, SayWhoTheyAreInEveryWayThatClientsKnow) {
  TestClient talk;
  talk.node().SetUsers(SomeUsers());
  EXPECT_EQ(talk.Say({"AUTH", "reader", "wrong"}).substr(0, 10), "-WRONGPASS");
  EXPECT_EQ(talk.Say({"AUTH", "nobody", "secret"}).substr(0, 10), "-WRONGPASS");
  EXPECT_EQ(talk.Say({"HELLO", "3"}).substr(0, 7), "-NOAUTH");
  EXPECT_EQ(talk.Say({"HELLO", "3", "AUTH", "admin", "secret"}).substr(0, 2), "%7");
  EXPECT_EQ(talk.Say({"NS.CREATE", "carts", "eventual"}), ":1\r\n");
  EXPECT_EQ(talk.Say({"AUTH", "admin@carts", "secret"}), "+OK\r\n");
  EXPECT_EQ(talk.session().connection().scope().group, GroupId(1));
  EXPECT_EQ(talk.Say({"CLIENT", "LIST"}).substr(0, 1), "$");
  EXPECT_EQ(talk.Say({"AUTH", "reader", "secret"}), "+OK\r\n");
  EXPECT_EQ(talk.Say({"CLIENT", "LIST"}).substr(0, 7), "-NOPERM");
}

TEST(Users, OfAnotherEditionOfTheFileAreKnownByNameAndPassword) {
  const Users before = SomeUsers();
  const Users after =
      Users::Parse(FileOf({{"reader", R"({"default": "write"})"}}), "users").value();
  const auto reader = after.Again(*before.Check("reader", "secret"));
  ASSERT_NE(reader, nullptr);
  EXPECT_EQ(reader->In("default"), Grant::kWrite);
  EXPECT_EQ(after.Again(*before.Check("admin", "secret")), nullptr);
  User other = *reader;
  other.password = DigestOfPassword("another", "salt");
  EXPECT_EQ(after.Again(other), nullptr);
}

TEST(Users, InAFileThatIsWrongAreNamed) {
  const auto error = [](std::string_view json) {
    return std::string(Users::Parse(json, "f").status().message());
  };
  EXPECT_EQ(error("[").find("f: "), 0u);
  EXPECT_EQ(error("[]").find("f: expected a JSON object"), 0u);
  EXPECT_EQ(error(R"({"ann": {}, "ann": {}})"), "f: /ann: duplicate key");
  EXPECT_EQ(error(R"({"ann": {"password": "sha256:a:b", "mya": {"*": "read"}}})"),
            "f: /ann/mya: unknown field; expected \"password\" or \"may\"");
  EXPECT_EQ(
      error(R"({"ann": {"password": "plain"}})"),
      "f: /ann: the password is not a password hash; create one with `quorate-node password`");
  EXPECT_EQ(error(FileOf({{"ann", R"({"x": "all"})"}})),
            "f: /ann/may/x: expected read, write or admin");
  EXPECT_NE(error(R"({"ann": 1})"), "");
}

}  // namespace
}  // namespace quorate::users_test
