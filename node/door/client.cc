#include "node/door/client.h"

#include <algorithm>
#include <utility>

#include "engine/eventual/token.h"
#include "node/door/call.h"
#include "node/door/joined_sets.h"
#include "node/door/table.h"

namespace quorate {
namespace {

constexpr std::size_t kMostUnderWay = 1024;
constexpr std::size_t kMostUnsent = std::size_t{1} << 20;
constexpr std::size_t kMostExpected = std::size_t{4} << 20;  // in replies to come
constexpr RespLimits kOfStrangers{10, 16 << 10};             // before they have said who they are
constexpr std::size_t kToldToStrangers = 4 << 10;
constexpr std::size_t kMostWords = 4096;
constexpr std::size_t kWordsBesideABatch = 64 << 10;  // names of commands, options

}  // namespace

void Manners::Enter(GroupId group, std::optional<Mode> in) {
  if (!token.empty()) other_tokens[space] = token;
  const auto known = other_tokens.find(group);
  token = known == other_tokens.end() ? Payload() : known->second;
  space = group;
  mode = in;
}

// Answers overtake each other: that of a write which has waited for other members knows nothing of later ones.
void Manners::See(const Payload& more) {
  if (more.empty() || more == token) return;
  Token before;
  Token now;
  REQUIRE(Decode(token.bytes(), before) && Decode(more.bytes(), now));
  if (now.era < before.era) return;
  token = more;
  if (now.era > before.era || now.seen.Covers(before.seen)) return;
  now.seen.Join(before.seen);
  token = Payload(Encode(now));
}

Client::Client(Services& services, std::uint64_t id, std::string from, std::string& out)
    : services_(services),
      id_(id),
      from_(std::move(from)),
      out_(out),
      reply_space_(kMostUnsent),
      sets_(std::make_unique<SetRun>()),
      since_(services.now().mono),
      last_at_(since_) {}
Client::~Client() = default;

std::size_t Client::Window() const {
  return std::clamp<std::size_t>(kMostExpected / reply_bytes_, 4, kMostUnderWay);
}

bool Client::is_full() const {
  return slots_.size() >= Window() || questions >= kMostUnderWay || !has_reply_space() ||
         !reads_behind.empty();
}

bool Client::HasRoomFor(std::uint64_t number) const {
  if (is_gone || !has_reply_space()) return false;
  return number == first_ ||
         (number - first_ < Window() && early_bytes_ + expected_bytes < kMostExpected);
}

// After the last command input is discarded: a client that is still sending must get to read its replies.
bool Client::wants_bytes() const {
  return ends_ || (!is_full() && !has_whole_request_ && backlog_.empty());
}

void Client::NoteUnsent(std::size_t unsent, std::size_t limit) {
  unsent_ = unsent;
  limit = std::max(limit, kMostUnsent);
  reply_space_ = std::min(limit - std::min(unsent, limit), kMostUnsent);
}

void Client::Take(std::string_view bytes) {
  if (waiting_bytes() == 0) {
    const std::size_t used = CarryOut(bytes);
    rest_.assign(bytes.substr(used));
    return;
  }
  backlog_.Push(bytes);
  Resume();
}

// One chunk at a time, so that a long backlog does not hold up the event loop.
bool Client::Resume() {
  const bool has_run = has_whole_request_ && RunRest();
  if (has_whole_request_ || backlog_.empty()) return has_run;
  rest_.append(backlog_.Pop());
  RunRest();
  return true;
}

bool Client::RunRest() {
  const std::size_t used = CarryOut(rest_);
  rest_.erase(0, used);
  if (rest_.size() < rest_.capacity() / 4) rest_.shrink_to_fit();
  return used > 0;
}

void Client::Abandon() {
  is_gone = true;
  std::string().swap(rest_);
  backlog_ = {};
  for (Slot& slot : slots_) std::string().swap(slot.text);
  early_bytes_ = 0;
  transaction = OpenTransaction{};
}

bool Client::IsStranger() const { return services_.users() != nullptr && user == nullptr; }

void Client::CutShort(std::string_view why) {
  slots_.push_back(Slot{version, {}});
  Call(*this, first_ + slots_.size() - 1).Error(why);
  ends_ = is_cut_short_ = true;
}

RespLimits Client::Limits() const {
  if (IsStranger()) return kOfStrangers;
  return {kMostWords, services_.settings().engine.kv.max_batch_bytes + kWordsBesideABatch};
}

// Returns how many bytes are done with.
std::size_t Client::CarryOut(std::string_view bytes) {
  std::size_t at = 0;
  bool is_incomplete = false;
  while (at < bytes.size() && !ends_ && !is_full()) {
    const absl::StatusOr<std::size_t> used = ParseResp(bytes.substr(at), Limits(), words_);
    if (!used.ok()) {
      CutShort("ERR " + std::string(used.status().message()));
      break;
    }
    if (IsStranger() &&
        (stranger_asked_ > kOfStrangers.bytes || stranger_told_ > kToldToStrangers)) {
      CutShort("NOAUTH too much data before authentication; send AUTH first");
      break;
    }
    is_incomplete = *used == 0;
    if (is_incomplete || (!words_.empty() && !Begin())) break;
    stranger_asked_ = IsStranger() ? stranger_asked_ + *used : 0;
    at += *used;
  }
  SendSets();
  has_whole_request_ = at < bytes.size() && !is_incomplete;
  if (ends_) backlog_ = {};
  return ends_ ? bytes.size() : at;
}

bool Client::Begin() {
  const KvLimits& limits = services_.settings().engine.kv;
  const bool joins = MayJoin(services_, *this, words_);
  if (!joins || !sets_->HasRoomFor(limits, 1, words_[1].size() + words_[2].size())) SendSets();
  const Footprint footprint = transaction.begun ? FootprintOfQueued(words_) : FootprintOf(words_);
  if (!under_way_.Allows(footprint)) return false;
  slots_.push_back(Slot{version, footprint});
  last_at_ = services_.now().mono;
  const Call call(*this, first_ + slots_.size() - 1);
  if (joins) {
    sets_->Add(call, words_);
    return true;
  }
  under_way_.Add(footprint);
  RunCommand(services_, call, words_);
  return true;
}

// From now on others have to wait for their keys.
void Client::SendSets() {
  if (sets_->empty()) return;
  for (const Call& call : sets_->calls) under_way_.Add(SlotOf(call.number()).footprint);
  services_.AskSets(std::exchange(*sets_, SetRun{}));
}

std::string& Client::OpenReply(std::uint64_t number) {
  REQUIRE(number >= first_ && !SlotOf(number).answered);
  std::string& to = number == first_ ? out_ : SlotOf(number).text;
  reply_from_ = to.size();
  return to;
}

void Client::CloseReply(std::uint64_t number) {
  Slot& slot = SlotOf(number);
  slot.answered = true;
  const std::size_t size = (number == first_ ? out_ : slot.text).size() - reply_from_;
  stranger_told_ = IsStranger() ? stranger_told_ + size : 0;
  reply_bytes_ = std::max({size, reply_bytes_ - reply_bytes_ / 8, std::size_t{1}});
  early_bytes_ += slot.text.size();
  under_way_.Remove(slot.footprint);
  while (!slots_.empty() && slots_.front().answered) {
    out_.append(slots_.front().text);
    early_bytes_ -= slots_.front().text.size();
    slots_.pop_front();
    ++first_;
  }
}

}  // namespace quorate
