#include "sim/protocols/redis_commands.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "sim/history/reference_fields.h"
#include "sim/protocols/relay.h"

namespace quorate::sim::redis {
namespace {

using Ops = std::span<const TxnOp>;
using Test = TxnCompare::Test;

constexpr const char* kNoInteger = "-ERR value is not an integer or out of range\r\n";
constexpr const char* kOtherType =
    "-WRONGTYPE Operation against a key holding the wrong kind of value\r\n";
constexpr std::int64_t kNsPerMs = 1'000'000;

// ---- replies -------------------------------------------------------------------------------------------

std::string Line(const char* type, auto number) { return absl::StrCat(type, number, "\r\n"); }
std::string Bulk(const std::string& text) {
  return absl::StrCat("$", text.size(), "\r\n", text, "\r\n");
}
std::string Null(const Answer& a) { return a.is_resp3 ? "_\r\n" : "$-1\r\n"; }
std::string BulkOrNull(const Answer& a, const std::optional<std::string>& text) {
  return text ? Bulk(*text) : Null(a);
}
bool IsOk(const OpResult& op) { return op.status == OpStatus::kOk; }
bool HaveComparesHeld(const Answer& a) {
  return std::get<TxnResult>(a.result.body).status == ReplyStatus::kOk;
}
std::int64_t UnixExpiryMs(const Answer& a) {
  return static_cast<std::int64_t>(a.ops[0].expiry_ms) - a.result.clock.offset_ms;
}
std::string VersionText(const Version& version) {
  return absl::StrCat(version.era, ".", version.ord,
                      version.origin == 0 ? "" : absl::StrCat(".", version.origin));
}

std::string OkReply(const Answer& /*a*/) { return kOk; }
std::string ValueReply(const Answer& a) { return BulkOrNull(a, a.ops[0].value); }
std::string NumberReply(const Answer& a) { return Line(":", a.ops[0].number); }
std::optional<ModelCollection> CollectionOf(const OpResult& get) {
  return ModelCollection::Of(get.value.value_or(""));
}
std::string StringReply(const Answer& a) {
  return CollectionOf(a.ops[0]) ? kOtherType : ValueReply(a);
}
std::string CountReply(const Answer& a) { return Line(":", std::ranges::count_if(a.ops, IsOk)); }

// ---- operations ----------------------------------------------------------------------------------------

template <class Op>
const Op* OpAt(Ops ops, std::size_t i) {
  return i < ops.size() ? std::get_if<Op>(&ops[i]) : nullptr;
}
template <class Op>
const Op* OpAt(Ops ops, std::size_t i, std::string_view key) {
  const Op* const op = OpAt<Op>(ops, i);
  return op != nullptr && op->key == key ? op : nullptr;
}

Words WordsOf(const auto&... words) { return {std::string(words)...}; }
void AddWords(Words& words, const auto&... more) { (words.emplace_back(more), ...); }

struct Time {
  bool is_in_seconds = false;
  bool is_unix = false;
  std::string number;

  std::string option() const {
    return absl::StrCat(is_in_seconds ? "EX" : "PX", is_unix ? "AT" : "");
  }
};

std::optional<Time> TimeOf(const Ttl& ttl) {
  if (ttl.kind != Ttl::Kind::kRelative && ttl.kind != Ttl::Kind::kUnixTime) return std::nullopt;
  const bool is_in_seconds = ttl.ms % 1000 == 0;
  return Time{is_in_seconds, ttl.kind == Ttl::Kind::kUnixTime,
              std::to_string(is_in_seconds ? ttl.ms / 1000 : ttl.ms)};
}

bool Compares(const TxnCompare& compare, Test test, std::string_view key) {
  return compare.test == test && compare.key == key && compare.relation == Relation::kEqual;
}

bool HasNoCondition(const ExpireOp& op) {
  return !op.if_persistent && !op.if_expiring && !op.if_later && !op.if_earlier;
}
bool IsPersist(ExpireOp op) {
  return op.ttl.kind == Ttl::Kind::kNone && std::exchange(op.if_expiring, false) &&
         HasNoCondition(op);
}

// Each of the following returns a command for the first operations, if they have its form.

std::optional<Command> AsSet(Ops ops, Wording& wording) {
  const auto* const get = OpAt<GetOp>(ops, 0);
  std::size_t count = get == nullptr ? 0 : 1;
  const auto* const guard = OpAt<GuardOp>(ops, count);
  if (guard != nullptr) ++count;
  const auto* const put = OpAt<PutOp>(ops, count++);
  if (put == nullptr || (get != nullptr && (get->key != put->key || !get->with_value))) return {};
  Words words = WordsOf("SET", put->key, put->value);
  if (guard != nullptr) {
    if (Compares(guard->compare, Test::kAbsent, put->key)) AddWords(words, "NX");
    if (Compares(guard->compare, Test::kPresent, put->key)) AddWords(words, "XX");
    if (Compares(guard->compare, Test::kValue, put->key))
      AddWords(words, "IFEQ", guard->compare.value);
    if (words.size() == 3 || guard->skip != 1) return {};
  }
  if (put->ttl.kind == Ttl::Kind::kKeep) AddWords(words, "KEEPTTL");
  if (put->ttl.has_time()) {
    const std::optional<Time> time = TimeOf(put->ttl);
    if (!time || put->ttl.ms <= 0) return {};
    AddWords(words, time->option(), time->number);
    if (count == 1 && !time->is_unix && wording.OneIn(2))
      words = WordsOf(time->is_in_seconds ? "SETEX" : "PSETEX", put->key, time->number, put->value);
  }
  std::set<std::size_t> of_strings;
  if (guard != nullptr && guard->compare.test == Test::kValue) of_strings = {count - 2};
  if (get == nullptr)
    return Command{words, [](const Answer& a) { return IsOk(a.ops[0]) ? kOk : Null(a); }, count,
                   of_strings};
  of_strings.insert({0, count - 1});
  if (words.size() == 3 && wording.OneIn(2)) {
    words[0] = "GETSET";
  } else {
    words.insert(wording.OneIn(2) ? words.begin() + 3 : words.end(), "GET");
  }
  return Command{words, ValueReply, count, of_strings};
}

std::optional<Command> AsSetMany(Ops ops, Wording& wording) {
  std::size_t guards = 0;
  while (OpAt<GuardOp>(ops, guards) != nullptr) ++guards;
  Words words = {guards == 0 ? "MSET" : "MSETNX"};
  std::size_t puts = 0;
  for (; guards == 0 || puts < guards; ++puts) {
    const auto* const put = OpAt<PutOp>(ops, guards + puts);
    if (put == nullptr || put->ttl.kind != Ttl::Kind::kNone) break;
    const auto* const guard = OpAt<GuardOp>(ops, puts);
    if (guard != nullptr && (!Compares(guard->compare, Test::kAbsent, put->key) ||
                             puts + 1 + guard->skip != 2 * guards))
      break;
    AddWords(words, put->key, put->value);
  }
  if (puts == 0 || puts < guards || (puts == 1 && !wording.OneIn(3))) return {};
  if (guards == 0) return Command{words, OkReply, puts};
  if (puts == 1 && wording.OneIn(2)) words[0] = "SETNX";
  const auto reply = [](const Answer& a) {
    return Line(":", std::ranges::all_of(a.ops, IsOk) ? 1 : 0);
  };
  return Command{words, reply, 2 * puts};
}

std::optional<Command> AsGetAndWrite(Ops ops, Wording& /*wording*/) {
  const auto* const get = OpAt<GetOp>(ops, 0);
  if (get == nullptr || !get->with_value) return {};
  if (OpAt<DeleteOp>(ops, 1, get->key) != nullptr)
    return Command{WordsOf("GETDEL", get->key), ValueReply, 2, {0, 1}};
  const auto* const expire = OpAt<ExpireOp>(ops, 1, get->key);
  if (expire == nullptr) return {};
  if (IsPersist(*expire))
    return Command{WordsOf("GETEX", get->key, "PERSIST"), ValueReply, 2, {0, 1}};
  const std::optional<Time> time = TimeOf(expire->ttl);
  if (!time || expire->ttl.ms <= 0 || !HasNoCondition(*expire)) return {};
  return Command{WordsOf("GETEX", get->key, time->option(), time->number), ValueReply, 2, {0, 1}};
}

// The items from `first` to `last`. Negative positions count from the end, and stop at the first item.
std::string Slice(const std::string& items, std::int64_t first, std::int64_t last) {
  std::string slice;
  const std::int64_t size = std::ssize(items);
  for (std::int64_t i = 0; i < size && (first >= 0 || first <= last); ++i) {
    if ((first < 0 ? i - size : i) >= first && (i == 0 || (last < 0 ? i - size : i) <= last))
      slice += items[static_cast<std::size_t>(i)];
  }
  return slice;
}

std::string BinaryDigits(const std::string& bytes) {
  std::string digits;
  for (const char byte : bytes) {
    for (int bit = 128; bit > 0; bit /= 2) digits += (byte & bit) == 0 ? '0' : '1';
  }
  return digits;
}

std::string TypeReply(const Answer& a) {
  const std::optional<ModelCollection> collection = CollectionOf(a.ops[0]);
  if (collection) return Line("+", collection->is_set ? "set" : "hash");
  return Line("+", IsOk(a.ops[0]) ? "string" : "none");
}

std::string WholeHashReply(const Answer& a) {
  const ModelCollection hash = CollectionOf(a.ops[0]).value_or(ModelCollection{IsOk(a.ops[0])});
  if (hash.is_set) return kOtherType;
  std::string reply =
      a.is_resp3 ? Line("%", hash.fields.size()) : Line("*", 2 * hash.fields.size());
  for (const auto& [name, value] : hash.fields) reply += Bulk(name) + Bulk(value);
  return reply;
}

Command ReadOfValue(std::string_view key, Wording& wording) {
  if (!wording.OneIn(3)) return {WordsOf(wording.OneIn(8) ? "GETEX" : "GET", key), StringReply, 1};
  if (wording.OneIn(8)) return {WordsOf("TYPE", key), TypeReply, 1};
  if (wording.OneIn(4)) return {WordsOf("HGETALL", key), WholeHashReply, 1};
  const std::int64_t first = static_cast<std::int64_t>(wording.Below(48)) - 24;
  const std::int64_t last = static_cast<std::int64_t>(wording.Below(48)) - 24;
  const auto of_value = [](Words words, auto reply) {
    return Command{std::move(words),
                   [reply](const Answer& a) {
                     return CollectionOf(a.ops[0]) ? kOtherType
                                                   : reply(a.ops[0].value.value_or(""));
                   },
                   1};
  };
  const auto ones = [](const std::string& digits) {
    return Line(":", std::ranges::count(digits, '1'));
  };
  Words words = WordsOf("GETRANGE", key, std::to_string(first), std::to_string(last));
  if (wording.OneIn(3))
    return of_value(words, [=](const std::string& v) { return Bulk(Slice(v, first, last)); });
  if (wording.OneIn(3)) {
    const std::int64_t at = first * first;
    return of_value(WordsOf("GETBIT", key, std::to_string(at)),
                    [=](const std::string& v) { return ones(Slice(BinaryDigits(v), at, at)); });
  }
  const bool is_in_bits = wording.OneIn(2);
  words[0] = "BITCOUNT";
  if (is_in_bits || wording.OneIn(2)) AddWords(words, is_in_bits ? "BIT" : "BYTE");
  return of_value(words, [=](const std::string& v) {
    return ones(is_in_bits ? Slice(BinaryDigits(v), first, last)
                           : BinaryDigits(Slice(v, first, last)));
  });
}

Command ReadWithoutValue(std::string_view key, Wording& wording) {
  const bool is_in_seconds = wording.OneIn(2);
  const bool is_unix = wording.OneIn(2);
  const auto reply = [=](const Answer& a) {
    const OpResult& row = a.ops[0];
    if (row.expiry_ms == 0) return Line(":", IsOk(row) ? -1 : -2);
    // No time passes within a transaction.
    const std::uint64_t now_ms =
        row.version == Version{} ? a.result.started_ms : a.result.clock.now_ms;
    const std::uint64_t ms = is_unix ? static_cast<std::uint64_t>(UnixExpiryMs(a))
                                     : std::max(row.expiry_ms, now_ms) - now_ms;
    return Line(":", is_in_seconds ? (ms + 500) / 1000 : ms);
  };
  return {WordsOf(absl::StrCat(is_in_seconds ? "" : "P", is_unix ? "EXPIRETIME" : "TTL"), key),
          reply, 1};
}

std::optional<Command> AsGet(Ops ops, Wording& wording) {
  const auto* const first = OpAt<GetOp>(ops, 0);
  if (first == nullptr) return {};
  if (first->needs_string && !first->with_value)
    return Command{WordsOf("STRLEN", first->key), NumberReply, 1, {0}};
  Words words = {"MGET"};
  for (const GetOp* get = first; get != nullptr && get->with_value == first->with_value &&
                                 (get == first || !get->needs_string);
       get = OpAt<GetOp>(ops, words.size() - 1))
    AddWords(words, get->key);
  if (words.size() == 2 && !wording.OneIn(8))
    return (first->with_value ? ReadOfValue : ReadWithoutValue)(first->key, wording);
  const auto values = [](const Answer& a) {
    std::string reply = Line("*", a.ops.size());
    for (const OpResult& op : a.ops) reply += CollectionOf(op) ? Null(a) : BulkOrNull(a, op.value);
    return reply;
  };
  if (first->with_value) return Command{words, values, words.size() - 1};
  words[0] = wording.OneIn(4) ? "TOUCH" : "EXISTS";
  return Command{words, CountReply, words.size() - 1};
}

std::optional<Command> AsDelete(Ops ops, Wording& wording) {
  if (OpAt<DeleteOp>(ops, 0) == nullptr) return {};
  Words words = {wording.OneIn(4) ? "UNLINK" : "DEL"};
  while (const auto* const op = OpAt<DeleteOp>(ops, words.size() - 1)) AddWords(words, op->key);
  return Command{words, CountReply, words.size() - 1};
}

std::optional<Command> AsUpdate(Ops ops, Wording& wording) {
  if (const auto* const append = OpAt<AppendOp>(ops, 0))
    return Command{WordsOf("APPEND", append->key, append->suffix), NumberReply, 1, {0}};
  const auto* const op = OpAt<IncrementOp>(ops, 0);
  if (op == nullptr) return {};
  Words words = WordsOf("INCRBY", op->key, std::to_string(op->by));
  if (op->by != std::numeric_limits<std::int64_t>::min() && wording.OneIn(2))
    words = WordsOf("DECRBY", op->key, std::to_string(-op->by));
  if (op->by == 1 || op->by == -1) words = WordsOf(op->by == 1 ? "INCR" : "DECR", op->key);
  const auto reply = [](const Answer& a) -> std::string {
    if (a.ops[0].status == OpStatus::kNotANumber) return kNoInteger;
    return IsOk(a.ops[0]) ? NumberReply(a) : "-ERR increment or decrement would overflow\r\n";
  };
  return Command{words, reply, 1, {0}};
}

std::optional<Command> AsExpire(Ops ops, Wording& /*wording*/) {
  const auto* const op = OpAt<ExpireOp>(ops, 0);
  if (op == nullptr) return {};
  if (IsPersist(*op)) return Command{WordsOf("PERSIST", op->key), CountReply, 1};
  const std::optional<Time> time = TimeOf(op->ttl);
  if (!time) return {};
  Words words =
      WordsOf(absl::StrCat(time->is_in_seconds ? "" : "P", "EXPIRE", time->is_unix ? "AT" : ""),
              op->key, time->number);
  if (op->if_persistent) AddWords(words, "NX");
  if (op->if_expiring) AddWords(words, "XX");
  if (op->if_later) AddWords(words, "GT");
  if (op->if_earlier) AddWords(words, "LT");
  if ((op->if_persistent && words.size() > 4) || (op->if_later && op->if_earlier)) return {};
  return Command{words, CountReply, 1};
}

std::optional<Command> AsGetFields(Ops ops, Wording& wording) {
  const auto* const op = OpAt<GetFieldsOp>(ops, 0);
  if (op == nullptr) return {};
  const Words names = SplitStrings(op->names);
  if (names.empty())
    return Command{WordsOf(op->is_set ? "SCARD" : "HLEN", op->key), NumberReply, 1};
  const bool is_list = names.size() > 1 || wording.OneIn(4);
  const bool has_values = !op->is_set && (is_list || !wording.OneIn(4));
  Words words = WordsOf(is_list ? "SMISMEMBER" : "SISMEMBER", op->key);
  if (!op->is_set) words[0] = is_list ? "HMGET" : has_values ? "HGET" : "HEXISTS";
  words.insert(words.end(), names.begin(), names.end());
  const auto reply = [=, count = names.size()](const Answer& a) {
    std::string replies = is_list ? Line("*", count) : "";
    const std::string found = a.ops[0].value.value_or(std::string(count, '\0'));
    for (Decoder in(found); in.ok() && in.left() > 0;) {
      std::optional<std::string> value;
      if (in.U8() == 1) value = in.Bytes();
      replies += has_values ? BulkOrNull(a, value) : Line(":", value ? 1 : 0);
    }
    return replies;
  };
  return Command{words, reply, 1};
}

std::optional<Command> AsHashWrite(Ops ops, Wording& wording) {
  if (const auto* const rename = OpAt<RenameOp>(ops, 0)) {
    const auto reply = [](const Answer& a) {
      return IsOk(a.ops[0]) ? kOk : "-ERR no such key\r\n";
    };
    return Command{WordsOf("RENAME", rename->key, rename->to), reply, 1};
  }
  const auto* const op = OpAt<ChangeFieldsOp>(ops, 0);
  if (op == nullptr || op->fields.empty()) return {};
  Words words = WordsOf(op->removes ? "SREM" : "SADD", op->key);
  if (!op->is_set) words[0] = op->removes ? "HDEL" : wording.OneIn(3) ? "HMSET" : "HSET";
  for (std::string& word : SplitStrings(op->fields)) words.push_back(std::move(word));
  return Command{words, words[0] == "HMSET" ? OkReply : NumberReply, 1};
}

bool NeedsString(const TxnOp& op) {
  return Summarize({.compares = {}, .then = {op}, .otherwise = {}}).needs_string;
}

std::optional<Command> FirstCommand(Ops ops, ClusterVersion version, Wording& wording) {
  for (const auto form : {AsSetMany, AsSet, AsGetAndWrite, AsGet, AsDelete, AsUpdate, AsExpire,
                          AsGetFields, AsHashWrite}) {
    std::optional<Command> command = form(ops, wording);
    if (!command) continue;
    bool has_its_types = true;
    for (std::size_t i = 0; i < command->operations; ++i)
      has_its_types &=
          NeedsString(ops[i]) == (version >= kClusterVersion8 && command->of_strings.contains(i));
    if (!has_its_types) continue;
    command->reply = [reply = std::move(command->reply)](const Answer& a) {
      return a.ops[0].status == OpStatus::kWrongType ? kOtherType : reply(a);
    };
    return command;
  }
  return {};
}

// ---- requests ------------------------------------------------------------------------------------------

std::optional<Command> AsMulti(Ops ops, ClusterVersion version, Wording& wording,
                               std::vector<Immediate>& before) {
  std::vector<Command> queued;
  for (Ops rest = ops; !rest.empty(); rest = rest.subspan(queued.back().operations)) {
    if (wording.OneIn(8)) {
      const Immediate extra = CommandWithoutEffect(wording);
      queued.push_back({extra.words, [extra](const Answer& /*a*/) { return extra.reply; }});
    }
    std::optional<Command> command = FirstCommand(rest, version, wording);
    if (!command) return {};
    queued.push_back(*std::move(command));
  }
  before.push_back({{"MULTI"}, kOk});
  for (Command& command : queued) before.push_back({std::move(command.words), kQueued});
  const auto reply = [queued](const Answer& a) -> std::string {
    if (!HaveComparesHeld(a)) return a.is_resp3 ? "_\r\n" : "*-1\r\n";
    std::string replies = Line("*", queued.size());
    std::size_t at = 0;
    for (const Command& command : queued) {
      replies += command.reply({a.result, a.ops.subspan(at, command.operations), a.is_resp3});
      at += command.operations;
    }
    return replies;
  };
  return Command{{"EXEC"}, reply, ops.size()};
}

Command AsKvRange(const RangeOp& range, Wording& wording) {
  Words words = WordsOf("KV.RANGE", range.from, range.to);
  if (range.limit > 0) AddWords(words, "LIMIT", std::to_string(range.limit));
  const std::size_t columns = wording.Below(3);
  if (columns < 2) AddWords(words, columns == 0 ? "COUNTONLY" : "KEYSONLY");
  const auto reply = [columns](const Answer& a) {
    const std::vector<ReplyRow>& rows = a.ops[0].rows;
    std::string page = columns == 0 ? Line(":", rows.size()) : Line("*", columns * rows.size());
    for (const ReplyRow& row : rows) {
      if (columns > 0) page += Bulk(row.key);
      if (columns > 1) page += BulkOrNull(a, row.value);
    }
    return Line("*", 2) + page + ValueReply(a);
  };
  return {words, reply, 1};
}

std::optional<Command> AsKvGet(const service::Execute& read, Wording& wording) {
  using service::Consistency;
  const auto* const get = OpAt<GetOp>(read.txn->then, 0);
  const bool has_lag = read.max_lag != Duration();
  if (get == nullptr || !get->with_value || read.copies != kOneCopy || read.request_id ||
      read.max_lag.ns % kNsPerMs != 0 ||
      (has_lag && read.consistency == Consistency::kLinearizable))
    return {};
  Words words = WordsOf("KV.GET", get->key, "META");
  if (read.consistency == Consistency::kLinearizable)
    AddWords(words, "CONSISTENCY", "linearizable");
  if (read.consistency == Consistency::kQuorum) AddWords(words, "CONSISTENCY", "quorum");
  if (read.consistency == Consistency::kLocal)
    AddWords(words, "CONSISTENCY", wording.OneIn(2) ? "local" : "stale");
  if (has_lag) AddWords(words, "MAXLAG", std::to_string(read.max_lag.ns / kNsPerMs));
  if (read.at_least) AddWords(words, "ATLEAST", absl::BytesToHexString(Encode(*read.at_least)));
  const auto reply = [](const Answer& a) {
    const std::string token(service::TokenOf(a.result.outcome).bytes());
    return absl::StrCat(a.is_resp3 ? "%5\r\n" : "*10\r\n", Bulk("value"), ValueReply(a),
                        Bulk("version"), Bulk(VersionText(a.ops[0].version)), Bulk("expires_ms"),
                        Line(":", a.ops[0].expiry_ms == 0 ? 0 : UnixExpiryMs(a)), Bulk("revision"),
                        Line(":", std::get<TxnResult>(a.result.body).revision.value()),
                        Bulk("token"), Bulk(absl::BytesToHexString(token)));
  };
  return Command{words, reply, 1};
}

std::optional<Command> AsKvPut(const service::Execute& write) {
  const Txn& txn = *write.txn;
  const auto* const put = OpAt<PutOp>(txn.then, 0);
  if (put == nullptr || put->ttl.kind != Ttl::Kind::kNone || txn.then.size() != 2 ||
      OpAt<VersionOp>(txn.then, 1) == nullptr || txn.compares.size() > 1 ||
      txn.otherwise.size() != txn.compares.size() || write.at_least || write.copies == Copies())
    return {};
  Words words = WordsOf("KV.PUT", put->key, put->value);
  for (const TxnCompare& compare : txn.compares) {
    const bool is_new = compare.version == Version{};
    const auto* const get = OpAt<GetOp>(txn.otherwise, 0, put->key);
    if (!Compares(compare, is_new ? Test::kAbsent : Test::kVersion, put->key) || get == nullptr ||
        get->with_value)
      return {};
    AddWords(words, "IFREV", is_new ? "0" : VersionText(compare.version));
  }
  if (write.copies != kOneCopy) AddWords(words, "W", std::to_string(write.copies.value()));
  if (write.copies == kQuorumOfCopies) words.back() = "quorum";
  if (write.copies == kAllCopies) words.back() = "all";
  if (const std::optional<service::WriteId>& id = write.request_id)
    AddWords(words, "REQID", absl::StrCat("c:", id->session.value(), ":", id->seq.value() - 1));
  const auto reply = [](const Answer& a) {
    if (!HaveComparesHeld(a)) return Null(a);
    return Bulk(a.ops[1].version == Version{} ? "" : VersionText(a.ops[1].version));
  };
  return Command{words, reply, 2};
}

std::optional<Command> AsExecute(const service::Execute& execute, ClusterVersion version,
                                 Wording& wording, std::vector<Immediate>& before) {
  const Ops ops = execute.txn->then;
  const bool has_branches = !execute.txn->compares.empty() || !execute.txn->otherwise.empty();
  if (execute.shows_versions)
    return ops.size() == 1 && !has_branches ? AsKvGet(execute, wording) : AsKvPut(execute);
  if (has_branches || !IsPlain(execute)) return {};
  if (execute.uses_watches) return AsMulti(ops, version, wording, before);
  std::optional<Command> command = FirstCommand(ops, version, wording);
  if (OpAt<CountOp>(ops, 0) != nullptr) command = {{"DBSIZE"}, NumberReply, 1};
  if (const auto* const range = OpAt<RangeOp>(ops, 0)) command = AsKvRange(*range, wording);
  if (command && command->operations < ops.size()) return {};
  return command;
}

}  // namespace

std::string Encoded(const Words& words) {
  std::string bytes = Line("*", words.size());
  for (const std::string& word : words) bytes += Bulk(word);
  return bytes;
}

std::optional<Command> CommandFor(const service::Request& request, ClusterVersion version,
                                  Wording& wording, std::vector<Immediate>& before) {
  if (const auto* const execute = std::get_if<service::Execute>(&request))
    return AsExecute(*execute, version, wording, before);
  if (const auto* const watch = std::get_if<service::Watch>(&request)) {
    if (watch->keys.empty()) return {};
    Words words = watch->keys;
    words.insert(words.begin(), "WATCH");
    return Command{words, OkReply};
  }
  if (std::holds_alternative<service::Unwatch>(request)) {
    if (wording.OneIn(2)) return Command{{"UNWATCH"}, OkReply};
    before.push_back({{"MULTI"}, kOk});
    return Command{{"DISCARD"}, OkReply};
  }
  const auto* const wait = std::get_if<service::AwaitReplicas>(&request);
  if (wait == nullptr) return {};
  const std::int64_t ns = wait->timeout.value_or(Duration()).ns;
  if (ns % kNsPerMs != 0) return {};
  return Command{
      WordsOf("WAIT", std::to_string(wait->count), std::to_string(ns / kNsPerMs)),
      [](const Answer& a) { return Line(":", std::get<service::Replicas>(a.result.body).count); }};
}

Immediate CommandWithoutEffect(Wording& wording) {
  constexpr const char* kSyntax = "-ERR syntax error\r\n";
  constexpr const char* kSetTime = "-ERR invalid expire time in 'set' command\r\n";
  constexpr const char* kNotWithNx =
      "-ERR NX and XX, GT or LT options at the same time are not compatible\r\n";
  static constexpr std::pair<const char*, const char*> kCommands[] = {
      {"PING", "+PONG\r\n"},
      {"ECHO s", "$1\r\ns\r\n"},
      {"SET s v NX XX", kSyntax},
      {"SET s v IFEQ", kSyntax},
      {"SET s v EX", kSyntax},
      {"SET s v EX 1 PX 1", kSyntax},
      {"SET s v EX 1 KEEPTTL", kSyntax},
      {"SET s v KEEPTTL PX 1", kSyntax},
      {"SET s v EX x", kNoInteger},
      {"SET s v PX 0", kSetTime},
      {"SET s v EX -1", kSetTime},
      {"SET s v EX 9223372036854775807", kSetTime},
      {"SETEX s 0 v", "-ERR invalid expire time in 'setex' command\r\n"},
      {"GETEX s EX", kSyntax},
      {"MSET s v s", "-ERR wrong number of arguments for 'mset' command\r\n"},
      {"MSETNX s v s", "-ERR wrong number of arguments for 'msetnx' command\r\n"},
      {"INCRBY s 1.5", kNoInteger},
      {"DECRBY s -9223372036854775808", "-ERR decrement would overflow\r\n"},
      {"EXPIRE s 9223372036854775807", "-ERR invalid expire time in 'expire' command\r\n"},
      {"EXPIRE s 1 NX XX", kNotWithNx},
      {"EXPIRE s 1 NX GT", kNotWithNx},
      {"EXPIRE s 1 LT NX", kNotWithNx},
      {"EXPIRE s 1 GT LT", "-ERR GT and LT options at the same time are not compatible\r\n"},
      {"EXPIRE s 1 EQ", "-ERR Unsupported option EQ\r\n"}};
  const auto [line, reply] = kCommands[wording.Below(std::size(kCommands))];
  return {absl::StrSplit(line, ' '), reply};
}

}  // namespace quorate::sim::redis
