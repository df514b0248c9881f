#include "tests/property/moves.h"

#include <ostream>
#include <utility>

#include "absl/strings/substitute.h"

namespace quorate::property {
namespace {

struct KindInfo {
  Kind kind;
  const char* text;  // $0: node, $1: other node, $2: key, $3: client, $4: amount
  int min_amount = 0;
  int max_amount = 0;
};

constexpr KindInfo kKinds[] = {
    {Kind::kPut, "client $3 puts $2 at n$0"},
    {Kind::kPutWithTtl, "client $3 puts $2 at n$0 with a TTL of $4 ms", 1, 600},
    {Kind::kRefresh, "client $3 sets the TTL of $2 to $4 ms at n$0", 1, 2000},
    {Kind::kDelete, "client $3 deletes $2 at n$0"},
    {Kind::kCompareAndPut, "client $3 puts $2 at n$0 if it has the last version that was read"},
    {Kind::kIncrement, "client $3 increments the counter at n$0"},
    {Kind::kGet, "client $3 gets $2 at n$0"},
    {Kind::kDeliver, "the next $4 messages arrive", 1, 8},
    {Kind::kReorder, "message $4 arrives first", 0, 15},
    {Kind::kDuplicate, "message $4 is duplicated", 0, 15},
    {Kind::kDrop, "message $4 is lost", 0, 15},
    {Kind::kSync, "n$0 syncs $4 writes", 1, 6},
    {Kind::kWork, "n$0 does $4 pieces of work on its state", 1, 4},
    {Kind::kPass, "$4 ms pass, and no message or sync completes", 1, 300},
    {Kind::kRun, "the cluster runs for $4 ms", 0, 250},
    {Kind::kCut, "n$0 can no longer send to n$1"},
    {Kind::kIsolate, "n$0 is isolated"},
    {Kind::kReconnect, "n$0 and n$1 reconnect"},
    {Kind::kStallDisk, "the disk of n$0 stalls"},
    {Kind::kHeal, "partitions and stalls end"},
    {Kind::kCrash, "n$0 crashes and keeps $4 unsynced writes", 0, 2},
    {Kind::kRestart, "n$0 restarts and keeps $4 unsynced writes", 0, 2},
    {Kind::kSkewClock, "the wall clock of n$0 is off by $4 ms", -1500, 1500},
    {Kind::kTransfer, "n$0 transfers leadership to n$1"},
    {Kind::kSwitch, "n$0 is asked to switch the mode"},
    {Kind::kSwitchWithout, "n$0 is isolated, and the others are asked to become strong without it"},
    {Kind::kAbortSwitch, "n$0 is asked to stay eventual"},
    {Kind::kAllowFallback, "n$0 is asked to allow fallback after $4 ms", 0, 500},
    {Kind::kDenyFallback, "n$0 is asked to deny fallback"},
    {Kind::kStartFallback, "n$0 is asked to start fallback"},
    {Kind::kAddMember, "n$0 is asked to add the spare node"},
    {Kind::kRemoveMember, "n$0 is asked to remove n$1"},
    {Kind::kReplaceMember, "n$0 is asked to replace n$1 with the spare node"},
};

const KindInfo& InfoOf(Kind kind) { return *std::ranges::find(kKinds, kind, &KindInfo::kind); }

Move DrawMove(rc::Random& random, const std::vector<Kind>& kinds, std::uint32_t nodes) {
  const auto below = [&](std::size_t end) { return static_cast<int>(random.next() % end); };
  const auto any_node = [&] { return NodeId(static_cast<std::uint32_t>(1 + below(nodes))); };
  const Kind kind = kinds[random.next() % kinds.size()];
  const KindInfo& info = InfoOf(kind);
  const int amounts = info.max_amount - info.min_amount + 1;
  const bool removes = kind == Kind::kPutWithTtl || kind == Kind::kRefresh || kind == Kind::kDelete;
  return {.kind = kind,
          .node = any_node(),
          .other = any_node(),
          .key = {static_cast<char>(removes ? 'b' + below(2) : 'a' + below(3))},
          .client = below(kClients),
          .amount = info.min_amount + below(static_cast<std::size_t>(amounts))};
}

// Without a half, a quarter and so on of the moves; then with a smaller amount. RapidCheck would try every range.
rc::Seq<Moves> Shrink(const Moves& moves) {
  std::vector<std::pair<std::size_t, std::size_t>> ranges;
  for (std::size_t size = moves.size(); size > 0; size /= 2) {
    for (std::size_t end = moves.size(); end >= size; end -= size)
      ranges.emplace_back(end - size, end);
  }
  const auto without = [moves](const std::pair<std::size_t, std::size_t>& range) {
    Moves fewer = moves;
    fewer.erase(fewer.begin() + static_cast<std::ptrdiff_t>(range.first),
                fewer.begin() + static_cast<std::ptrdiff_t>(range.second));
    return fewer;
  };
  const auto simplify = [](const Move& move) {
    const int simplest = std::max(0, InfoOf(move.kind).min_amount);
    return rc::seq::map(rc::shrink::towards(move.amount, simplest), [move](int amount) {
      Move simpler = move;
      simpler.amount = amount;
      return simpler;
    });
  };
  return rc::seq::concat(rc::seq::map(rc::seq::fromContainer(std::move(ranges)), without),
                         rc::shrink::eachElement(moves, simplify));
}

}  // namespace

std::ostream& operator<<(std::ostream& out, const Move& move) {
  return out << "\n  "
             << absl::Substitute(absl::string_view(InfoOf(move.kind).text), move.node.value(),
                                 move.other.value(), move.key, move.client, move.amount);
}

Mix operator+(Mix mix, const Mix& more) {
  for (const auto& [kind, weight] : more) mix[kind] += weight;
  return mix;
}

// Composed generators would take longer than the cluster does, and would prefer the first node at small sizes.
rc::Gen<Moves> AnyMoves(const Mix& mix, std::uint32_t nodes, int max_moves) {
  std::vector<Kind> kinds;
  for (const auto& [kind, weight] : mix) kinds.insert(kinds.end(), weight, kind);
  const auto generate = [=](rc::Random random, int size) {
    Moves moves;
    for (int i = 0; i < max_moves * size / rc::kNominalSize; ++i)
      moves.push_back(DrawMove(random, kinds, nodes));
    return rc::shrinkable::shrinkRecur(std::move(moves), Shrink);
  };
  return rc::Gen<Moves>(generate).as("moves");
}

}  // namespace quorate::property
