// Which namespace a connection is in, and with which pin, after every short sequence of the commands that can change them.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "tests/node/test_client.h"

namespace quorate::login_namespace_test {
namespace {

constexpr std::array<const char*, 3> kNames = {"default", "orders", "jobs"};  // by ID; all strong
constexpr int kAbsent = 9;
constexpr std::optional<Mode> kUnpinned;

struct Command {
  enum class Kind : std::uint8_t { kLogin, kSelect, kUse, kWatch, kUnwatch, kReset, kNeutral };
  Kind kind;
  std::string text;
  std::optional<int> number = {};  // the database, or the ID of the namespace that it names
  std::optional<Mode> pin = {};
  std::string user = {};
};

std::vector<Command> AllCommands() {
  using enum Command::Kind;
  return {{kLogin, "AUTH app@orders secret", 1, kUnpinned, "app"},
          {kLogin, "HELLO 2 AUTH app@orders~strong secret", 1, Mode::kStrong, "app"},
          {kLogin, "AUTH app@jobs~eventual secret", 2, Mode::kEventual, "app"},
          {kLogin, "HELLO 2 AUTH default@orders secret", 1, kUnpinned, "default"},
          {kLogin, "AUTH app@absent secret", kAbsent, kUnpinned, "app"},
          {kLogin, "AUTH default secret", std::nullopt, kUnpinned, "default"},
          {kSelect, "SELECT 0", 0},
          {kSelect, "SELECT 1", 1},
          {kSelect, "SELECT 2", 2},
          {kUse, "NS.USE default", 0},
          {kUse, "NS.USE orders strong", 1, Mode::kStrong},
          {kWatch, "WATCH k"},
          {kUnwatch, "UNWATCH"},
          {kReset, "RESET"},
          {kNeutral, "HELLO 2 SETNAME n\nCLIENT SETINFO LIB-NAME n\nREADONLY\nREADWRITE\nPING"}};
}

// The rule, as docs/use/data-model.md states it.
struct Model {
  bool has_users = false;
  std::string user = {};           // empty: not authenticated
  const Command* login = nullptr;  // the one that has named a namespace
  int current = 0;
  std::optional<Mode> pin = {};
  bool is_watching = false;
  bool has_failed_login = false;

  bool is_authenticated() const { return !has_users || !user.empty(); }
  int NamespaceOf(int database) const {
    return database == 0 && login != nullptr ? login->number.value_or(0) : database;
  }
  void Enter(int id, std::optional<Mode> own_pin) {
    current = id;
    pin = own_pin || login == nullptr ? own_pin : login->pin;
  }

  // These return whether the command succeeds.
  bool FailLogin(const Command& command) {
    has_failed_login |= command.number && user.empty() && login == nullptr && current == 0;
    return false;
  }
  bool LogIn(const Command& command) {
    if (command.number == kAbsent) return FailLogin(command);
    const bool is_other_user = has_users && user != command.user;
    if (command.number || (login != nullptr && login->user != command.user)) {
      const int target = command.number.value_or(0);
      if (is_watching && !is_other_user && target != current) return FailLogin(command);
      const bool is_repeated = login == &command && target == current && !command.pin;
      login = command.number ? &command : nullptr;
      if (!is_repeated) Enter(target, kUnpinned);
    }
    if (has_users) user = command.user;
    is_watching &= !is_other_user;
    has_failed_login = false;
    return true;
  }
  bool Select(int id) {
    if (id == current) return true;
    if (login != nullptr && id != login->number) return false;
    if (!is_watching) Enter(id, kUnpinned);
    return !is_watching;
  }
  bool Run(const Command& command) {
    using enum Command::Kind;
    if (command.kind != kLogin && command.kind != kReset && !is_authenticated()) return false;
    switch (command.kind) {
      case kLogin:
        return LogIn(command);
      case kSelect:
        return Select(NamespaceOf(command.number.value_or(0)));
      case kUse:
        if (is_watching) return false;
        Enter(command.number.value_or(0), command.pin);
        has_failed_login = false;
        return true;
      case kWatch:
      case kUnwatch:
        is_watching = command.kind == kWatch;
        return true;
      case kReset:
        *this = {has_users};
        return true;
      case kNeutral:
        return true;
    }
    return false;
  }
  bool serves_keys() const {
    return is_authenticated() && !has_failed_login && pin != Mode::kEventual;
  }
};

void CreateNamespaces(TestNode& node) {
  TestClient admin(node);
  admin.Send("NS.CREATE orders strong\nNS.CREATE jobs strong\n");
  for (const char* name : kNames)
    ASSERT_EQ(admin.Send(absl::StrCat("NS.USE ", name, "\nSET name ", name, "\n")),
              "+OK\r\n+OK\r\n");
}

void AddUsers(TestNode& node) {
  const std::string user = absl::StrCat(R"({"password": ")", DigestOfPassword("secret", "salt"),
                                        R"(", "may": {"*": "write"}})");
  node.SetUsers(
      Users::Parse(absl::StrCat(R"({"app": )", user, R"(, "default": )", user, "}"), "users")
          .value());
}

void CheckSequence(TestNode& node, const std::vector<const Command*>& sequence) {
  TestClient client(node);
  Model model{node.context().users != nullptr};
  std::string sent;
  for (const Command* command : sequence) {
    if (command->kind == Command::Kind::kWatch && !model.serves_keys()) return;
    absl::StrAppend(&sent, command->text, "; ");
    const std::string reply = client.Send(command->text + "\n");
    ASSERT_EQ(!reply.starts_with('-'), model.Run(*command)) << sent << reply;
  }
  const service::Scope& scope = client.session().connection().scope();
  ASSERT_EQ(static_cast<int>(scope.group.value()), model.current) << sent;
  ASSERT_EQ(scope.required_mode, model.pin) << sent;
  const std::string reply = client.Send("GET name\n");
  const char* const refusal =
      model.is_authenticated() && !model.has_failed_login ? "-WRONGEPOCH" : "-NOAUTH";
  ASSERT_NE(reply.find(model.serves_keys() ? kNames.at(scope.group.value()) : refusal),
            std::string::npos)
      << sent << reply;
  ASSERT_EQ(reply.starts_with('$'), model.serves_keys()) << sent << reply;
}

void CheckExtensions(TestNode& node, const std::vector<Command>& commands,
                     std::vector<const Command*>& sequence) {
  constexpr std::size_t kMaxLength = 4;
  CheckSequence(node, sequence);
  if (sequence.size() == kMaxLength) return;
  for (const Command& command : commands) {
    if (testing::Test::HasFatalFailure()) return;
    sequence.push_back(&command);
    CheckExtensions(node, commands, sequence);
    sequence.pop_back();
  }
}

TEST(LoginNamespace, EverySequenceFollowsTheRule) {
  TestNode node;
  CreateNamespaces(node);
  std::vector<const Command*> sequence;
  CheckExtensions(node, AllCommands(), sequence);
  AddUsers(node);
  CheckExtensions(node, AllCommands(), sequence);
}

TEST(LoginNamespace, TransactionsScriptsAndCopyAcceptOnlyTheNumbersOfTheCurrentNamespace) {
  const std::pair<const char*, std::vector<std::string>> cases[] = {
      {"PING\n", {"0"}},
      {"NS.USE orders strong\n", {"1"}},
      {"AUTH app@orders secret\n", {"0", "1"}},
      {"AUTH app@orders~strong secret\n", {"0", "1"}},
      {"AUTH app@orders secret\nNS.USE jobs strong\n", {"2"}},
      {"AUTH app@orders secret\nNS.USE default\n", {}}};
  TestNode node;
  CreateNamespaces(node);
  for (const auto& [greeting, accepted] : cases) {
    for (const std::string number : {"0", "1", "2", "9", "-1", "4294967297", "x"}) {
      SCOPED_TRACE(greeting + number);
      TestClient client(node);
      client.Send(greeting);
      const service::Scope scope = client.session().connection().scope();
      const bool is_own = std::ranges::count(accepted, number) > 0;
      const std::string select = "SELECT " + number + "\n";
      const char* const end = is_own ? "+QUEUED\r\n*2\r\n+OK\r\n+OK\r\n" : "previous errors.\r\n";
      EXPECT_TRUE(client.Send("MULTI\nSET k v\n" + select + "EXEC\n").ends_with(end));
      const char* const script = "MULTI\nEVAL \"return redis.call('SET','k','v')\" 0\n";
      EXPECT_TRUE(client.Send(script + select + "EXEC\n").ends_with(end));
      EXPECT_EQ(client.Send("WATCH k\n" + select + "UNWATCH\n") == "+OK\r\n+OK\r\n+OK\r\n", is_own);
      EXPECT_EQ(
          client.Say({"EVAL", "return redis.call('SELECT', ARGV[1])", "0", number}) == "+OK\r\n",
          is_own);
      EXPECT_EQ(client.Say({"COPY", "name", "copy", "DB", number, "REPLACE"}) == ":1\r\n", is_own);
      EXPECT_EQ(
          client.Say({"EVAL", "return redis.call('COPY', 'name', 'copy', 'DB', ARGV[1], 'REPLACE')",
                      "0", number}) == ":1\r\n",
          is_own);
      EXPECT_EQ(client.session().connection().scope(), scope);
    }
  }
}

TEST(LoginNamespace, ARefusedDatabaseNumberSaysWhatToConfigure) {
  TestClient client;
  CreateNamespaces(client.node());
  client.Send("AUTH app@orders secret\n");
  for (const char* number : {"2", "9"}) {
    EXPECT_EQ(client.Say({"SELECT", number}),
              "-NOPERM this login is confined to the namespace orders; configure database 0, and "
              "to keep data such as a cache apart, log in as app@NAME with another namespace\r\n");
  }
}

TEST(LoginNamespace, FlushAllEmptiesOnlyTheCurrentNamespace) {
  const std::pair<const char*, std::vector<std::string>> cases[] = {
      {"AUTH app@orders secret\n", {"orders"}},
      {"AUTH app@default secret\n", {"default"}},
      {"HELLO 2 AUTH app@jobs~strong secret\nAUTH app secret\n", {"jobs"}},
      {"AUTH app@orders secret\nSELECT 2\n", {"orders"}},
      {"AUTH app@orders secret\nNS.USE jobs\n", {"jobs"}},
      {"AUTH app@orders secret\nAUTH default secret\n", {"default", "orders", "jobs"}},
      {"AUTH app secret\nSELECT 1\n", {"default", "orders", "jobs"}}};
  for (const auto& [greeting, emptied] : cases) {
    TestNode node;
    CreateNamespaces(node);
    AddUsers(node);
    TestClient client(node);
    client.Send(greeting);
    EXPECT_EQ(client.Send("FLUSHALL ASYNC\n"), "+OK\r\n") << greeting;
    for (const char* name : kNames) {
      client.Say({"NS.USE", name});
      EXPECT_EQ(client.Send("DBSIZE\n"), std::ranges::contains(emptied, name) ? ":0\r\n" : ":1\r\n")
          << greeting << name;
    }
  }
}

TEST(LoginNamespace, AQueuedSelectNeedsNoStrongNamespace) {
  TestClient client;
  client.Send("NS.CREATE carts eventual\nAUTH app@carts secret\n");
  EXPECT_EQ(client.Send("MULTI\nSELECT 0\nSET k v\nSELECT 1\nEXEC\nMULTI\nSELECT 0\nEXEC\n"),
            "+OK\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n*3\r\n+OK\r\n+OK\r\n+OK\r\n"
            "+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n");
}

void ReplaceOrders(TestClient& admin) {
  admin.Send("NS.DROP orders\nNS.CREATE orders strong\nNS.USE orders\nSET name restored\n");
}

TEST(DroppedNamespace, AConnectionContinuesInTheNextOneOfItsName) {
  for (const char* greeting :
       {"AUTH app@orders secret\n", "AUTH app@orders~strong secret\nREADONLY\n", "NS.USE orders\n",
        "NS.USE orders strong\n", "SELECT 1\n", "AUTH app@jobs secret\nNS.USE orders\n"}) {
    SCOPED_TRACE(greeting);
    TestNode node;
    CreateNamespaces(node);
    TestClient admin(node);
    TestClient client(node);
    client.Send(greeting);
    service::Scope scope = client.session().connection().scope();
    admin.Send("NS.DROP orders\nNS.CREATE other strong\n");
    EXPECT_TRUE(client.Send("SET name lost\n").starts_with("-NONAMESPACE ns=orders:"));
    EXPECT_TRUE(client.Send("SELECT 1\n").starts_with("-NONAMESPACE"));
    for (int round = 0; round < 2; ++round) {
      ReplaceOrders(admin);
      EXPECT_EQ(client.Send("GET name\nSELECT 1\nMULTI\nSELECT 1\nEXEC\n"),
                "$8\r\nrestored\r\n+OK\r\n+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n");
      scope.group = admin.session().connection().scope().group;
      EXPECT_EQ(client.session().connection().scope(), scope);
    }
  }
}

TEST(DroppedNamespace, DatabaseZeroFollowsTheNameOfTheLogin) {
  for (const char* meanwhile : {"PING\n", "SELECT 0\n", "AUTH app@orders secret\n"}) {
    TestNode node;
    CreateNamespaces(node);
    TestClient admin(node);
    TestClient client(node);
    client.Send("AUTH app@orders secret\nNS.USE jobs\n");
    admin.Send("NS.DROP orders\n");
    client.Send(meanwhile);
    ReplaceOrders(admin);
    EXPECT_EQ(client.Send("SELECT 0\nGET name\n"), "+OK\r\n$8\r\nrestored\r\n") << meanwhile;
  }
}

TEST(DroppedNamespace, AGrantOnItsNameAloneIsEnough) {
  TestNode node;
  CreateNamespaces(node);
  const std::string user =
      absl::StrCat(R"({"password": ")", DigestOfPassword("secret", "salt"), R"(", "may": )");
  node.SetUsers(Users::Parse(absl::StrCat(R"({"app": )", user, R"({"orders": "write"}}, "root": )",
                                          user, R"({"*": "admin"}}})"),
                             "users")
                    .value());
  TestClient admin(node);
  TestClient client(node);
  client.Send("AUTH app@orders secret\n");
  admin.Send("AUTH root secret\nNS.DROP orders\n");
  EXPECT_TRUE(client.Send("GET name\n").starts_with("-NONAMESPACE ns=orders:"));
  ReplaceOrders(admin);
  EXPECT_EQ(client.Send("GET name\n"), "$8\r\nrestored\r\n");
}

TEST(DroppedNamespace, ItsWatchedKeysCountAsChanged) {
  for (const auto& [before, meanwhile] :
       {std::pair{"WATCH absent\n", "PING\n"}, std::pair{"PING\n", "WATCH absent\n"}}) {
    TestNode node;
    CreateNamespaces(node);
    TestClient admin(node);
    TestClient client(node);
    client.Send(absl::StrCat("NS.USE orders\n", before));
    admin.Send("NS.DROP orders\n");
    client.Send(meanwhile);
    ReplaceOrders(admin);
    EXPECT_EQ(client.Send("MULTI\nINCR n\nEXEC\n"), "+OK\r\n+QUEUED\r\n*-1\r\n") << before;
    EXPECT_EQ(client.Send("WATCH n\nMULTI\nINCR n\nEXEC\n"),
              "+OK\r\n+OK\r\n+QUEUED\r\n*1\r\n:1\r\n");
  }
}

TEST(DroppedNamespace, ANewConnectionFollowsItsId) {
  TestNode node;
  CreateNamespaces(node);
  TestClient admin(node);
  TestClient early(node);
  admin.Send("NS.DROP orders\n");
  EXPECT_TRUE(early.Send("SELECT 1\n").starts_with("-NONAMESPACE"));
  EXPECT_TRUE(early.Send("SET name lost\n").starts_with("-NONAMESPACE ns=orders:"));
  ReplaceOrders(admin);
  EXPECT_EQ(early.Send("GET name\n"), "$8\r\nrestored\r\n");
  for (const char* greeting : {"PING\n", "AUTH app@orders secret\n"}) {
    TestClient late(node);
    late.Send(greeting);
    EXPECT_EQ(late.Send("SELECT 1\nGET name\nCOPY name copy DB 1 REPLACE\n"),
              "+OK\r\n$8\r\nrestored\r\n:1\r\n");
  }
  EXPECT_TRUE(early.Send("AUTH app@jobs secret\nSELECT 1\n").starts_with("+OK\r\n-NOPERM"));
}

TEST(DroppedNamespace, AConnectionThatSelectsAForgottenIdHasNoNamespace) {
  TestNode node;
  CreateNamespaces(node);
  TestClient admin(node);
  ReplaceOrders(admin);
  node.sessions().names = {};  // as after a restart
  TestClient client(node);
  EXPECT_TRUE(client.Send("SELECT 1\n").starts_with("-NONAMESPACE the namespace with ID 1 was"));
  EXPECT_TRUE(client.Send("SET name lost\n").starts_with("-NONAMESPACE"));
  EXPECT_EQ(client.Send("SELECT 0\nGET name\n"), "+OK\r\n$7\r\ndefault\r\n");
}

TEST(LoginNamespace, ThePasswordAloneDoesNotReplaceAFailedLogin) {
  TestNode node;
  CreateNamespaces(node);
  AddUsers(node);
  for (const char* login : {"default@absent secret", "default@orders~x secret", "app@orders x"}) {
    TestClient client(node);
    EXPECT_TRUE(client.Send(absl::StrCat("HELLO 2 AUTH ", login, "\n")).starts_with('-'));
    EXPECT_EQ(client.Send("AUTH secret\nSELECT 0\n"), "+OK\r\n+OK\r\n");
    EXPECT_TRUE(client.Send("NS.LIST\n").starts_with("*3"));
    EXPECT_TRUE(client.Send("SET name other\n").starts_with("-NOAUTH not applied"));
    EXPECT_TRUE(client.session().has_ended());
  }
}

}  // namespace
}  // namespace quorate::login_namespace_test
