// The order in which messages leave over a busy link, and frames that travel in fragments.
#include "net/peer/send_queue.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "net/peer/frame.h"

namespace quorate::send_queue_test {
namespace {

constexpr LinkSession kSession{1};
constexpr SendLimits kLimits{.piece_bytes = 1000, .max_bytes = 80'000};

PeerMessage AppendOf(std::uint32_t group, std::size_t bytes) {
  AppendRequest request{.term = Term(1), .prev = {}, .commit = {}, .entries = {}};
  request.entries.push_back({Term(1), EntryKind::kCommand, Payload(std::string(bytes, 'x'))});
  return {GroupId(group), request};
}
PeerMessage Beat() { return {kEveryGroup, Heartbeat{}}; }

// In the order in which their last piece leaves.
std::vector<PeerMessage> Drain(SendQueue& queue, std::vector<PeerMessage> split = {}) {
  std::vector<PeerMessage> sent;
  while (!queue.empty()) {
    const SendQueue::Piece piece = queue.Pop();
    EXPECT_LE(piece.bytes, kLimits.piece_bytes);
    if (piece.count > 1 && piece.index == 0) split = piece.messages;
    if (piece.index + 1 < piece.count) continue;
    const std::vector<PeerMessage>& done = piece.count > 1 ? split : piece.messages;
    sent.insert(sent.end(), done.begin(), done.end());
  }
  return sent;
}

TEST(SendQueue, HeartbeatsAndOtherGroupsOvertakeALargeMessage) {
  SendQueue queue(kLimits);
  queue.Push(kSession, {AppendOf(1, 9000), AppendOf(1, 10)});
  const SendQueue::Piece first = queue.Pop();
  ASSERT_EQ(first.count, 10u);
  queue.Push(kSession, {AppendOf(2, 20), Beat()});
  EXPECT_EQ(Drain(queue, first.messages),
            (std::vector{Beat(), AppendOf(2, 20), AppendOf(1, 9000), AppendOf(1, 10)}));
}

TEST(SendQueue, GroupsWithLargeMessagesTakeTurns) {
  SendQueue queue(kLimits);
  queue.Push(kSession,
             {AppendOf(1, 3000), AppendOf(1, 3001), AppendOf(2, 3000), AppendOf(2, 3001)});
  EXPECT_EQ(Drain(queue), (std::vector{AppendOf(1, 3000), AppendOf(2, 3000), AppendOf(1, 3001),
                                       AppendOf(2, 3001)}));
}

TEST(SendQueue, AFullQueueDropsDataButTakesHeartbeats) {
  SendQueue queue(kLimits);
  EXPECT_EQ(queue.Push(kSession, {AppendOf(1, 80'000), AppendOf(2, 1), Beat()}), 1u);
  EXPECT_EQ(Drain(queue), (std::vector{Beat(), AppendOf(1, 80'000)}));
  EXPECT_EQ(queue.Push(kSession, {AppendOf(2, 1)}), 0u);
}

TEST(SendQueue, ANewSessionDiscardsTheOldOne) {
  SendQueue queue(kLimits);
  queue.Push(kSession, {AppendOf(1, 9000), Beat()});
  queue.Push(Next(kSession), {AppendOf(2, 1)});
  EXPECT_EQ(queue.Push(kSession, {Beat()}), 1u);
  EXPECT_EQ(Drain(queue), std::vector{AppendOf(2, 1)});
}

Frame BatchOf(const PeerMessage& message) {
  const ConnNumber conn{Incarnation(1), BootNumber(1), 1};
  return BatchFrame{NodeId(1), NodeId(2), conn, conn, {message}};
}

TEST(Fragments, AreReassembledAroundWholeFrames) {
  const SplitFrame large(std::get<BatchFrame>(BatchOf(AppendOf(1, 5000))));
  std::string stream;
  large.AppendFragment(0, 2, stream);  // given up
  for (std::size_t index = 0; index < 3; ++index) {
    stream += EncodeFrame(BatchOf(Beat()));
    large.AppendFragment(index, 3, stream);
  }
  FrameParser parser;
  std::vector<Frame> frames;
  for (const char byte : stream) {
    parser.Feed(std::string_view(&byte, 1));
    if (const std::optional<Frame> frame = parser.Next().value()) frames.push_back(*frame);
  }
  const Frame beat = BatchOf(Beat());
  EXPECT_EQ(frames, (std::vector{beat, beat, beat, BatchOf(AppendOf(1, 5000))}));
  EXPECT_EQ(parser.buffered(), 0u);
}

TEST(Fragments, AddUpToTheFrameWhereverTheyCutItsPayloads) {
  BatchFrame batch = std::get<BatchFrame>(BatchOf(AppendOf(1, 5000)));
  batch.messages.insert(batch.messages.end(), {AppendOf(2, 10), AppendOf(3, 4097), Beat()});
  const SplitFrame split(batch);
  for (const std::size_t count : {std::size_t{1}, std::size_t{2}, std::size_t{7}, split.size()}) {
    std::string joined;
    for (std::size_t index = 0; index < count; ++index) {
      std::string fragment;
      split.AppendFragment(index, count, fragment);
      joined += fragment.substr(kFrameHeaderBytes + 1);
    }
    EXPECT_EQ(joined, EncodeFrame(batch)) << count;
  }
}

TEST(Fragments, ThatAreDamagedOrTooManyBreakTheStream) {
  const SplitFrame large(std::get<BatchFrame>(BatchOf(AppendOf(1, 5000))));
  const auto code_of = [&](const std::vector<std::size_t>& parts, std::size_t limit, bool flip) {
    std::string stream;
    for (const std::size_t index : parts) large.AppendFragment(index, 3, stream);
    if (flip) stream[20] = static_cast<char>(stream[20] ^ 1);
    FrameParser parser(FrameLimits{.max_bytes = limit});
    parser.Feed(stream);
    return parser.Next().status().code();
  };
  EXPECT_EQ(code_of({0, 1, 2}, 6000, false), absl::StatusCode::kOk);
  EXPECT_EQ(code_of({0, 1, 2}, 6000, true), absl::StatusCode::kDataLoss);
  EXPECT_EQ(code_of({1, 2}, 6000, false), absl::StatusCode::kInvalidArgument);
  EXPECT_EQ(code_of({0, 2}, 6000, false), absl::StatusCode::kInvalidArgument);
  EXPECT_EQ(code_of({0, 1, 1, 1}, 6000, false), absl::StatusCode::kOutOfRange);
}

}  // namespace
}  // namespace quorate::send_queue_test
