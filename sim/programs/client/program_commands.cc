#include "sim/programs/client/program_commands.h"

#include <algorithm>

#include "absl/strings/numbers.h"
#include "absl/strings/str_format.h"
#include "engine/base/bytes.h"
#include "engine/rows/field_codec.h"
#include "net/api/call.h"
#include "net/resp/table.h"
#include "net/resp_codec/resp_reply.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

constexpr std::size_t kMaxShownReplyBytes = 160;
constexpr std::size_t kShownValueBytes = 32;  // by RenderBytes

// Returns whether it has left something out.
bool AppendReplyText(const RespReply& reply, std::string& text) {
  switch (reply.kind) {
    case RespReply::Kind::kNull:
      text += "nil";
      return false;
    case RespReply::Kind::kInteger:
      text += Cat(reply.integer);
      return false;
    case RespReply::Kind::kText:
    case RespReply::Kind::kError:
      text += RenderBytes(reply.text);
      return reply.text.size() > kShownValueBytes;
    case RespReply::Kind::kArray:
    case RespReply::Kind::kMap:
      break;
  }
  bool is_cut = false;
  text += "[";
  for (const RespReply& part : reply.parts) {
    if (text.size() > kMaxShownReplyBytes) {
      text += "...]";
      return true;
    }
    if (&part != &reply.parts.front()) text += " ";
    is_cut |= AppendReplyText(part, text);
  }
  text += "]";
  return is_cut;
}

bool OnlyReads(const Arguments& command) {
  const CommandInfo* const info = FindCommand(command[0]);
  return info != nullptr && info->access == Access::kRead;
}

// The name and the arguments that cannot be random tokens: the values of a write and of a script are left out.
std::uint64_t DigestOfTarget(const Arguments& command) {
  std::size_t count = OnlyReads(command) ? command.size() : 2;
  if (Is(std::string_view(command[0]).substr(0, 4), "EVAL")) {
    std::uint32_t keys = 0;
    count = command.size() > 2 && absl::SimpleAtoi(command[2], &keys) ? std::size_t{3} + keys : 2;
  }
  std::uint64_t digest = 0;
  for (std::size_t i = 0; i < std::min(count, command.size()); ++i)
    digest = DigestOf(command[i], digest).value;
  return digest;
}

}  // namespace

bool IsGreeting(const Arguments& command) {
  constexpr std::string_view kNames[] = {"AUTH", "CLIENT", "COMMAND", "CONFIG",   "HELLO",
                                         "INFO", "NS.USE", "PING",    "READONLY", "SELECT"};
  return std::ranges::any_of(kNames, [&](std::string_view name) { return Is(command[0], name); });
}

std::optional<std::int64_t> TtlSetBy(const Arguments& command) {
  const auto ttl_at = [&](std::size_t at, Duration unit) -> std::optional<std::int64_t> {
    std::int32_t count = 0;
    if (at >= command.size() || !absl::SimpleAtoi(command[at], &count) || count <= 0)
      return std::nullopt;
    return unit.ns * count;
  };
  if (Is(command[0], "SETEX") || Is(command[0], "EXPIRE")) return ttl_at(2, Seconds(1));
  if (Is(command[0], "PSETEX") || Is(command[0], "PEXPIRE")) return ttl_at(2, Milliseconds(1));
  for (std::size_t i = 3; Is(command[0], "SET") && i < command.size(); ++i) {
    if (Is(command[i], "EX")) return ttl_at(i + 1, Seconds(1));
    if (Is(command[i], "PX")) return ttl_at(i + 1, Milliseconds(1));
  }
  return std::nullopt;
}

ReplyView ViewOfReply(std::string_view bytes) {
  using enum ReplyView::Kind;
  if (bytes.starts_with('-') || bytes.starts_with('+')) {
    std::string line(bytes.substr(1, std::min(bytes.find('\r') - 1, kMaxShownReplyBytes)));
    std::ranges::replace_if(
        line, [](char c) { return c < ' ' || c > '~'; }, '?');
    if (bytes.starts_with('+')) return {kStatus, "ok " + line};
    return line.starts_with("INDOUBT") ? ReplyView{kUnknown, "info " + line}
                                       : ReplyView{kError, "fail " + line};
  }
  RespReply reply;
  if (ParseReply(bytes, reply).value_or(0) == 0)
    reply = {RespReply::Kind::kText, std::string(bytes), 0, {}};
  const bool is_nothing = reply.kind == RespReply::Kind::kNull ||
                          (reply.kind == RespReply::Kind::kInteger && reply.integer == 0);
  ReplyView view{is_nothing ? kNothing : kValue, "ok "};
  if (AppendReplyText(reply, view.text)) absl::StrAppendFormat(&view.text, " #%08x", Crc32c(bytes));
  return view;
}

std::int64_t PollBackoff::OnReply(const Arguments& command, const ReplyView& reply,
                                  Surroundings around) {
  using enum ReplyView::Kind;
  constexpr std::size_t kRemembered = 8;
  constexpr Duration kFirstWait = Milliseconds(10);
  constexpr std::uint64_t kMaxQuickEmptyReads = 150;
  const bool has_failed = reply.kind == kError || reply.kind == kUnknown;
  const bool only_reads = OnlyReads(command);
  const std::uint64_t digest =
      DigestOf(has_failed ? "" : reply.text, DigestOfTarget(command)).value;
  // A value may be read again for its own sake, so it has to come twice in a row.
  const bool is_repeat = reply.kind == kValue
                             ? !recent_.empty() && recent_.back() == digest
                             : reply.kind != kStatus && std::ranges::count(recent_, digest) > 0;
  if (recent_.size() == kRemembered) recent_.pop_front();
  recent_.push_back(digest);
  // A script can write and always reply nil. For SET, that reply means that it has not written.
  const bool may_have_written = around.has_data_changed && !has_failed && !only_reads &&
                                !Is(command[0], "SET") && !Is(command[0], "SETNX");
  if (!is_repeat || around.has_data_changed) stalled_ns_ = 0;
  if (!is_repeat || may_have_written) {
    repeats_ = 0;
    return waited_ns_ = 0;
  }
  // A read that finds nothing cannot be waiting for a key to expire, so it is in no hurry to skip time.
  const bool is_quick = reply.kind == kValue ||
                        (reply.kind == kNothing && only_reads && ++repeats_ <= kMaxQuickEmptyReads);
  const Duration longest = is_quick && !around.is_peer_away ? Milliseconds(20) : Seconds(5);
  const std::int64_t wait_ns = std::clamp(waited_ns_, kFirstWait.ns, longest.ns);
  waited_ns_ += wait_ns;
  if (!around.is_peer_away) stalled_ns_ += wait_ns;
  return wait_ns;
}

}  // namespace quorate::sim
