// Commands that the engine has itself: one request, no reading before.
#include <memory>
#include <utility>

#include "node/door/answers.h"
#include "node/door/data_commands.h"
#include "node/door/set_words.h"

namespace quorate {
namespace {

void ReplyOk(const Call& call, const KvReply& reply) {
  if (reply.status == ReplyStatus::kOk) return call.Ok();
  call.Reply([](RespWriter& out) { out.Null(); });
}

void ReplyWhetherDone(const Call& call, const KvReply& reply) {
  call.Integer(reply.status == ReplyStatus::kOk ? 1 : 0);
}

void AskWrite(Services& services, const Call& call, const Command& command, OnReply then) {
  AskRows(services, call, RequestKind::kWrite, EncodeCommand(command), std::move(then));
}

}  // namespace

bool AskGet(Services& services, const Call& call, Words words) {
  const RequestKind kind =
      call.client().manners.reads_stale ? RequestKind::kStaleRead : RequestKind::kRead;
  AskRows(services, call, kind, EncodeQuery(Get{std::string(words[1])}),
          [](const Call& back, const KvReply& reply) {
            if (reply.status == ReplyStatus::kOk) return back.Bulk(*reply.rows.at(0).value);
            back.Reply([](RespWriter& out) { out.Null(); });
          });
  return true;
}

bool AskSet(Services& services, const Call& call, Words words) {
  const SetWords set = ParseSet(words, DateOf(services));
  if (set.error != nullptr) {
    call.Error(set.error);
    return true;
  }
  if (set.returns_old || set.keeps_expiry) return false;
  std::string key(set.key);
  std::string value(set.value);
  switch (set.only) {
    case SetWords::Only::kAlways:
      AskWrite(services, call, Put{std::move(key), std::move(value), set.expiry_ms}, ReplyOk);
      return true;
    case SetWords::Only::kIfAbsent:
      AskWrite(services, call, PutIfAbsent{std::move(key), std::move(value), set.expiry_ms},
               ReplyOk);
      return true;
    case SetWords::Only::kIfEqual:
      AskWrite(services, call,
               CasValue{std::move(key), std::string(set.equal), std::move(value), set.expiry_ms},
               ReplyOk);
      return true;
    case SetWords::Only::kIfPresent:
      return false;
  }
  UNREACHABLE("a condition is in the list");
}

bool AskSetNx(Services& services, const Call& call, Words words) {
  AskWrite(services, call, PutIfAbsent{std::string(words[1]), std::string(words[2])},
           ReplyWhetherDone);
  return true;
}

bool AskSetEx(Services& services, const Call& call, Words words) {
  const SetExWords set = ParseSetEx(words, DateOf(services));
  if (set.error != nullptr) {
    call.Error(set.error);
    return true;
  }
  AskWrite(services, call, Put{std::string(words[1]), std::string(words[3]), set.expiry_ms},
           ReplyOk);
  return true;
}

bool AskIncrement(Services& services, const Call& call, Words words) {
  const Addend addend = AddendOf(words);
  if (addend.error != nullptr) {
    call.Error(addend.error);
    return true;
  }
  AskWrite(services, call, Increment{std::string(words[1]), addend.by},
           [](const Call& back, const KvReply& reply) {
             // Of an answer that came a second time the row may have been let go of.
             if (reply.rows.empty())
               return back.Error(
                   "INDOUBT the increment was applied, but its result is no longer available; read "
                   "the key");
             const std::string& value = *reply.rows[0].value;
             if (reply.status == ReplyStatus::kNotANumber) return back.Error(WhyNoSum(value));
             back.Integer(ParseInteger(value).value());
           });
  return true;
}

bool AskMset(Services& services, const Call& call, Words words) {
  const bool only_new = Is(words[0], "MSETNX");
  if (words.size() % 2 == 0) {
    call.Error(only_new ? "ERR wrong number of arguments for 'msetnx' command"
                        : "ERR wrong number of arguments for 'mset' command");
    return true;
  }
  Batch batch;
  for (std::size_t i = 1; i < words.size(); i += 2) {
    if (only_new) batch.conditions.push_back({std::string(words[i]), std::monostate()});
    batch.writes.push_back({std::string(words[i]), std::string(words[i + 1])});
  }
  AskWrite(services, call, batch, only_new ? ReplyWhetherDone : ReplyOk);
  return true;
}

bool AskDelete(Services& services, const Call& call, Words words) {
  // Those that fit are deleted together, as a transaction; else each goes by itself.
  const std::size_t keys = words.size() - 1;
  if (keys > 1 && keys <= services.settings().engine.kv.max_batch_operations) return false;
  struct Tally {
    std::size_t missing;
    std::int64_t deleted = 0;
    bool is_in_doubt = false;
    std::string error = {};
  };
  const auto count = std::make_shared<Tally>(Tally{keys});
  for (const std::string_view key : words.subspan(1)) {
    services.Ask(
        call, RequestOf(call, RequestKind::kWrite, EncodeCommand(Delete{std::string(key)})),
        [&services, count, keys](const Call& back, const Outcome& outcome) {
          std::string error;
          if (outcome.kind != OutcomeKind::kDone) {
            error = RefusalText(services, back.client().manners.space, outcome);
          } else {
            const KvReply reply = DecodeReply(outcome.result.bytes()).value();
            error = FailureText(services, reply.status);
            count->deleted += reply.status == ReplyStatus::kOk ? 1 : 0;
          }
          count->is_in_doubt |= outcome.kind == OutcomeKind::kUnknown;
          if (!error.empty()) count->error = std::move(error);
          if (--count->missing > 0) return;
          if (count->error.empty()) return back.Integer(count->deleted);
          // Nobody is told "not applied" of what was, in part.
          const bool in_part = count->deleted > 0 || count->is_in_doubt;
          back.Error(in_part && keys > 1
                         ? "INDOUBT some of the keys may have been deleted: " + count->error
                         : count->error);
        });
  }
  return true;
}

}  // namespace quorate
