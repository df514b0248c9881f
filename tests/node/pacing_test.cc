// One event-loop iteration serves a bounded number of watch streams and of peers' messages.
#include <gtest/gtest.h>

#include <algorithm>
#include <set>

#include "node/peer_inbox.h"
#include "tests/node/test_client.h"

namespace quorate::pacing_test {
namespace {

class ManyWatches : public testing::Test {
 protected:
  static constexpr std::size_t kAtOnce = Options().watch_streams_at_once;
  static constexpr std::size_t kStreams = 3 * kAtOnce + 10;

  ManyWatches() {
    for (std::size_t i = 0; i < kStreams; ++i) {
      streams_.push_back(hub_.Open(kDefaultNamespace, /*needs_leader=*/false));
      hub_.Submit(streams_.back(),
                  service::AddWatch{.key = "key", .reports_progress = true, .resets = true});
    }
  }

  // Runs until every stream was handed out with such a message. Returns the most that have had one at a time.
  std::size_t DeliverToAll(service::WatchMessage::Kind kind) {
    std::set<service::StreamId> served;
    std::size_t most = 0;
    for (int turn = 0; turn < 200 && served.size() < kStreams; ++turn) {
      if (!hub_.HasWork()) node_.Run(Milliseconds(250));
      node_.Turn();
      const auto has_one = [&](service::StreamId id) {
        return hub_.Peek(id) != nullptr && hub_.Peek(id)->kind == kind;
      };
      most = std::max(most, static_cast<std::size_t>(std::ranges::count_if(streams_, has_one)));
      const std::vector<service::StreamId> ready = hub_.TakeReady();
      EXPECT_LE(ready.size(), kAtOnce);
      for (const service::StreamId id : ready) {
        while (const std::optional<service::WatchMessage> message = hub_.Take(id)) {
          if (message->kind == kind) served.insert(id);
        }
      }
    }
    EXPECT_EQ(served.size(), kStreams);
    return most;
  }

  TestNode node_;
  service::WatchHub& hub_ = node_.service().watches();
  std::vector<service::StreamId> streams_;
};

TEST_F(ManyWatches, ProgressIsReportedToAFewPerIteration) {
  DeliverToAll(service::WatchMessage::Kind::kCreated);
  EXPECT_EQ(DeliverToAll(service::WatchMessage::Kind::kProgress), kAtOnce);
}

TEST_F(ManyWatches, AChangeIsSentToAFewPerIteration) {
  DeliverToAll(service::WatchMessage::Kind::kCreated);
  EXPECT_EQ(TestClient(node_).Say({"SET", "key", "value"}), "+OK\r\n");
  DeliverToAll(service::WatchMessage::Kind::kChanges);
}

TEST(PeerInbox, SplitsALongFrameAndKeepsTheOrder) {
  FrameReceived frame{NodeId(2), LinkSession(5), {}};
  for (std::uint32_t group = 0; group <= 2 * PeerInbox::kMaxMessages; ++group)
    frame.messages.push_back({GroupId(group), TimeoutNow{Term(1)}});
  PeerInbox inbox;
  inbox.Push(frame);
  inbox.Push(LinkDown{NodeId(2), LinkSession(5)});
  EXPECT_FALSE(inbox.is_behind());
  std::vector<PeerMessage> messages;
  for (int i = 0; i < 3; ++i) {
    const auto part = std::get<FrameReceived>(inbox.Pop());
    EXPECT_EQ(std::pair(part.from, part.session), std::pair(frame.from, frame.session));
    EXPECT_LE(part.messages.size(), PeerInbox::kMaxMessages);
    messages.insert(messages.end(), part.messages.begin(), part.messages.end());
    EXPECT_TRUE(inbox.is_behind());
  }
  EXPECT_TRUE(messages == frame.messages);
  EXPECT_TRUE(std::holds_alternative<LinkDown>(inbox.Pop()));
  EXPECT_FALSE(inbox.is_behind());
}

TEST(PeerInbox, AfterAStallTimersWaitForOneMoreRead) {
  PeerInbox inbox;
  MonoTime now;
  const auto admits_after_backlog = [&](Duration stall) {
    inbox.OnPoll(now);
    for (int i = 0; i < 2; ++i) inbox.Push(LinkDown{NodeId(2), LinkSession(5)});
    inbox.Pop();
    EXPECT_FALSE(inbox.AdmitsTimers(now, Milliseconds(50)));
    inbox.OnPoll(now = now + stall);
    inbox.Pop();
    return inbox.AdmitsTimers(now, Milliseconds(50));
  };
  EXPECT_TRUE(admits_after_backlog(Milliseconds(5)));
  EXPECT_FALSE(admits_after_backlog(Seconds(1)));
  EXPECT_TRUE(admits_after_backlog(Seconds(1)));
}

}  // namespace
}  // namespace quorate::pacing_test
