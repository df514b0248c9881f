#include "engine/kv/txn.h"

#include <algorithm>
#include <limits>
#include <type_traits>
#include <utility>

#include <charconv>
#include "absl/strings/str_cat.h"
#include "engine/base/buffer_encoder.h"
#include "engine/base/check.h"

namespace quorate {
namespace {

// An operation's tag is its position in TxnOp plus kFirstOpTag. Stored: do not renumber.
constexpr std::uint8_t kCompareTag = 0;
constexpr std::uint8_t kElseTag = 1;
constexpr std::uint8_t kFirstOpTag = 2;
constexpr std::uint8_t kOptionTag = 128;  // added to it for `needs_string` or `keys_only`

// Which parts of an OpResult follow its status. Stored: do not renumber.
constexpr unsigned kHasNumber = 1;
constexpr unsigned kHasVersion = 2;
constexpr unsigned kHasExpiry = 4;
constexpr unsigned kHasValue = 8;
constexpr unsigned kHasRows = 16;

using HistorySteps = std::vector<history::Step>;

template <class Op>
bool NeedsString(const Op& op) {
  if constexpr (requires { op.needs_string; }) {
    return op.needs_string;
  } else {
    return false;
  }
}

template <class Op>
bool IsKeysOnly(const Op& op) {
  if constexpr (std::is_same_v<Op, RangeOp>) {
    return op.keys_only;
  } else {
    return false;
  }
}

// A history request is one field, with its length in front.
template <class Out>
struct TxnWriter : FieldWriter<Out> {
  using FieldWriter<Out>::operator();
  void operator()(const char* /*name*/, const HistorySteps& steps, FieldRole /*role*/) {
    const std::size_t size = history::EncodedSize(steps);
    this->out.Varint(size);
    if constexpr (std::is_same_v<Out, ByteCounter>) {
      this->out.bytes += size;
    } else {
      history::WriteSteps(steps, *this);
    }
  }

  void Add(const TxnOp& op) {
    const auto add = [&, this](const auto& one) {
      this->out.U8(static_cast<std::uint8_t>(
          kFirstOpTag + op.index() + (NeedsString(one) || IsKeysOnly(one) ? kOptionTag : 0)));
      one.Fields(one, *this);
    };
    std::visit(add, op);
  }
  void Add(const Txn& txn) {
    for (const TxnCompare& compare : txn.compares) {
      this->out.U8(kCompareTag);
      TxnCompare::Fields(compare, *this);
    }
    for (const TxnOp& op : txn.then) Add(op);
    if (!txn.otherwise.empty()) this->out.U8(kElseTag);
    for (const TxnOp& op : txn.otherwise) Add(op);
  }
};

struct TxnReader : FieldDecoder {
  using FieldDecoder::operator();
  void operator()(const char* /*name*/, HistorySteps& steps, FieldRole /*role*/) {
    if (!history::Decode(in.Bytes(), steps)) in.Fail();
  }
};

template <std::size_t kIndex = 0>
void DecodeOperation(std::size_t index, bool has_option, TxnReader& decoder, TxnOp& op) {
  if constexpr (kIndex == std::variant_size_v<TxnOp>) {
    decoder.in.Fail();
  } else if (index == kIndex) {
    auto& one = op.emplace<kIndex>();
    if constexpr (requires { one.needs_string; }) one.needs_string = has_option;
    if constexpr (requires { one.keys_only; }) one.keys_only = has_option;
    if (has_option && !NeedsString(one) && !IsKeysOnly(one)) decoder.in.Fail();
    one.Fields(one, decoder);
  } else {
    DecodeOperation<kIndex + 1>(index, has_option, decoder, op);
  }
}

void SummarizeStep(const history::Step& step, TxnSummary& summary) {
  // A value counts twice, because it may be longer than max_value_bytes.
  const auto touches = [&summary](const history::KeyRange& keys, bool returns_value) {
    summary.has_range |= !keys.end.empty();
    summary.values_returned += returns_value ? 2 : 0;
    if (keys.end.empty()) summary.keys.push_back(keys.key);
  };
  const auto stores = [&summary](std::string_view key, std::string_view value) {
    summary.longest_key = std::max(summary.longest_key, key.size());
    summary.longest_value = std::max(
        summary.longest_value, value.size() - std::min(value.size(), history::kExtraValueBytes));
  };
  if (const auto* const write = std::get_if<history::Write>(&step)) {
    stores(write->key, write->value);
    touches({write->key}, write->returns_previous);
  } else if (const auto* const read = std::get_if<history::Read>(&step)) {
    touches(read->keys, true);
    summary.is_namespace_wide |= read->revision > 0;
  } else if (const auto* const erase = std::get_if<history::Erase>(&step)) {
    touches(erase->keys, erase->returns_previous);
  } else if (const auto* const compare = std::get_if<history::Compare>(&step)) {
    touches(compare->keys, false);
  } else if (const auto* const import = std::get_if<history::Import>(&step)) {
    stores(import->key, import->value);
    touches({import->key}, false);
  } else {
    summary.is_namespace_wide |= !std::holds_alternative<history::If>(step);
  }
}

void DecodeTaggedOperation(std::uint8_t tag, TxnReader& decoder, TxnOp& op) {
  DecodeOperation(std::size_t{tag} % kOptionTag - kFirstOpTag, tag >= kOptionTag, decoder, op);
}

template <class Op, class... Kinds>
constexpr bool kIsOneOf = (std::is_same_v<Op, Kinds> || ...);

struct FieldSummarizer {
  TxnSummary& summary;
  std::size_t blind_writes = 0;
  std::size_t gets = 0;
  std::size_t without_rows = 0;

  void operator()(const char* /*name*/, std::string_view bytes, FieldRole role) {
    summary.bytes += bytes.size();
    if (role == FieldRole::kValue)
      summary.longest_value = std::max(summary.longest_value, bytes.size());
    if (role != FieldRole::kKey) return;
    summary.longest_key = std::max(summary.longest_key, bytes.size());
    summary.keys.push_back(bytes);
  }
  void operator()(const char* /*name*/, const Ttl& ttl, FieldRole /*role*/) {
    summary.sets_expiry |= ttl.has_time();
  }
  void operator()(const char* /*name*/, TxnCompare::Test test, FieldRole /*role*/) {
    summary.has_range |= test == TxnCompare::Test::kKeyCount;
  }
  void operator()(const char* /*name*/, const HistorySteps& steps, FieldRole /*role*/) {
    summary.is_history = true;
    summary.bytes += history::EncodedSize(steps);
    if (!history::IsRequest(steps)) return;
    for (const history::Step& step : steps) SummarizeStep(step, summary);
  }
  void operator()(const char* /*name*/, const auto& /*field*/, FieldRole /*role*/) {}

  template <class Op>
  void Add(const Op& op) {
    Op::Fields(op, *this);
    constexpr bool kIsWithoutRows = kIsOneOf<Op, VersionOp, BatchOp>;
    summary.writes |= Op::kClass != OpClass::kRead;
    const bool is_blind = Op::kClass == OpClass::kBlindWrite && !NeedsString(op);
    summary.is_blind &= is_blind || kIsWithoutRows;
    summary.needs_string |= NeedsString(op);
    summary.has_new_operation |=
        kIsOneOf<Op, GetFieldsOp, ChangeFieldsOp, RenameOp> || IsKeysOnly(op);
    summary.hash_writes += kIsOneOf<Op, ChangeFieldsOp, RenameOp> ? 1 : 0;
    summary.has_range |= kIsOneOf<Op, RangeOp, CountOp, DeleteRangeOp>;
    without_rows += kIsWithoutRows ? 1 : 0;
    blind_writes += is_blind ? 1 : 0;
    if constexpr (std::is_same_v<Op, ExpireOp>) summary.refreshes += op.is_refresh() ? 1 : 0;
    if constexpr (std::is_same_v<Op, GetOp>) {
      ++gets;
      summary.values_returned += op.with_value ? 1 : 0;
    }
    if constexpr (std::is_same_v<Op, GetFieldsOp>) {
      ++gets;
      summary.values_returned += op.names.empty() ? 0 : 1;
    }
  }
};

template <class Wanted, class... Kinds>
constexpr std::size_t IndexIn(const std::variant<Kinds...>* /*variant*/) {
  constexpr bool kMatches[] = {std::is_same_v<Wanted, Kinds>...};
  return static_cast<std::size_t>(std::ranges::find(kMatches, true) - kMatches);
}

// By its first bytes: not if it begins with another operation, or with a `Write`, which has no other steps.
bool MayHaveHistoryRange(std::string_view txn) {
  constexpr std::size_t kHistoryTag =
      kFirstOpTag + IndexIn<HistoryWriteOp>(static_cast<TxnOp*>(nullptr));
  constexpr std::size_t kWriteTag = IndexIn<history::Write>(static_cast<history::Step*>(nullptr));
  Decoder in(txn);
  const std::uint8_t tag = in.U8();
  if (tag != kHistoryTag) return tag == kCompareTag;
  Decoder request(in.Bytes());
  return request.U8() != kWriteTag || in.left() > 0;
}

// Fields at their defaults are left out.
struct FieldRenderer {
  std::string& out;

  static std::string Text(std::string_view bytes) {
    return bytes.empty() ? "" : RenderBytes(bytes);
  }
  static std::string Text(const Version& version) {
    return version == Version{}
               ? ""
               : absl::StrCat(version.era, ".", version.ord,
                              version.origin == 0 ? "" : absl::StrCat(".", version.origin));
  }
  static std::string Text(const Ttl& ttl) {
    if (!ttl.has_time()) return ttl.kind == Ttl::Kind::kKeep ? "keep" : "";
    if (ttl.kind == Ttl::Kind::kClusterTime) return absl::StrCat("=", ttl.ms);
    return absl::StrCat(ttl.kind == Ttl::Kind::kRelative ? "+" : "@", ttl.ms);
  }
  static std::string Text(TxnCompare::Test test) {
    constexpr const char* kNames[] = {"absent", "present",   "version",
                                      "value",  "unchanged", "key_count"};
    return kNames[static_cast<std::size_t>(test)];
  }
  static std::string Text(TxnCompare::Relation relation) {
    constexpr const char* kNames[] = {"", "not_equal", "less", "greater"};
    return kNames[static_cast<std::size_t>(relation)];
  }
  static std::string Text(std::integral auto number) { return number ? absl::StrCat(+number) : ""; }
  void operator()(const char* name, const auto& field, FieldRole /*role*/) {
    const std::string text = Text(field);
    if (!text.empty()) absl::StrAppend(&out, " ", name, "=", text);
  }
  void Add(const TxnOp& op) {
    std::visit(
        [this](const auto& one) {
          absl::StrAppend(&out, " (", one.kName);
          if constexpr (requires { one.steps; }) {
            out += history::Render(one.steps);
          } else {
            one.Fields(one, *this);
          }
          if (IsKeysOnly(one)) out += " keys_only=1";
          out += NeedsString(one) ? " needs_string=1)" : ")";
        },
        op);
  }
};

void AppendOpResult(const OpResult& result, FieldWriter<BufferEncoder>& encoder) {
  const unsigned parts = (result.number != 0 ? kHasNumber : 0) |
                         (result.version != Version{} ? kHasVersion : 0) |
                         (result.expiry_ms != 0 ? kHasExpiry : 0) | (result.value ? kHasValue : 0) |
                         (result.rows.empty() ? 0 : kHasRows);
  encoder.Write(result.status);
  encoder.out.U8(static_cast<std::uint8_t>(parts));
  if ((parts & kHasNumber) != 0) encoder.Write(result.number);
  if ((parts & kHasVersion) != 0) encoder.Write(result.version);
  if ((parts & kHasExpiry) != 0) encoder.Write(result.expiry_ms);
  if (result.value) encoder.out.Bytes(*result.value);
  if (result.rows.empty()) return;
  encoder.out.Varint(result.rows.size());
  for (const ReplyRow& row : result.rows) {
    encoder.out.Bytes(row.key);
    encoder.Write(row.version);
    encoder.Write(row.expiry_ms);
    encoder.out.Bytes(row.value ? std::string_view(*row.value) : std::string_view());
  }
}

void DecodeOpResult(FieldDecoder& decoder, OpResult& result) {
  decoder.Read(result.status);
  const unsigned parts = decoder.in.U8();
  if (parts >= 2 * kHasRows) decoder.in.Fail();
  if ((parts & kHasNumber) != 0) decoder.Read(result.number);
  if ((parts & kHasVersion) != 0) decoder.Read(result.version);
  if ((parts & kHasExpiry) != 0) decoder.Read(result.expiry_ms);
  if ((parts & kHasValue) != 0) result.value.emplace(decoder.in.Bytes());
  if ((parts & kHasRows) == 0) return;
  constexpr std::size_t kMinRowBytes = 6;
  result.rows.resize(decoder.in.CountOf(kMinRowBytes));
  for (ReplyRow& row : result.rows) {
    row.key = decoder.in.Bytes();
    decoder.Read(row.version);
    decoder.Read(row.expiry_ms);
    row.value = decoder.in.Bytes();
  }
}

void DecodeResultHead(Decoder& in, TxnResult& result) {
  result.status = static_cast<ReplyStatus>(in.U8());
  if (result.status < ReplyStatus::kOk || result.status > ReplyStatus::kLeaseFull) in.Fail();
  result.revision = Revision(in.Varint());
}

// Appends those of one transaction.
void DecodeOpResults(FieldDecoder& decoder, std::vector<OpResult>& results) {
  constexpr std::size_t kMinResultBytes = 2;
  const std::size_t count = decoder.in.CountOf(kMinResultBytes);
  if (results.empty()) results.reserve(count);
  for (std::size_t i = 0; i < count; ++i) DecodeOpResult(decoder, results.emplace_back());
}

}  // namespace

TxnOp HistoryOpOf(std::span<const history::Step> steps) {
  HistorySteps request(steps.begin(), steps.end());
  if (history::Writes(steps)) return HistoryWriteOp{std::move(request)};
  return HistoryReadOp{std::move(request)};
}

const HistorySteps* HistoryRequestOf(const Txn& txn) {
  if (txn.then.size() != 1 || !txn.compares.empty() || !txn.otherwise.empty()) return nullptr;
  if (const auto* const read = std::get_if<HistoryReadOp>(txn.then.data())) return &read->steps;
  if (const auto* const write = std::get_if<HistoryWriteOp>(txn.then.data())) return &write->steps;
  return nullptr;
}

std::string EncodeTxn(const Txn& txn) {
  std::string bytes;
  TxnWriter<Encoder>{{Encoder(bytes)}}.Add(txn);
  return bytes;
}

std::size_t EncodedSize(const Txn& txn) {
  TxnWriter<ByteCounter> sizer{};
  sizer.Add(txn);
  return sizer.out.bytes;
}

bool DecodeTxn(std::string_view bytes, Txn& txn) {
  txn.compares.clear();
  txn.then.clear();
  txn.otherwise.clear();
  TxnReader decoder{{Decoder(bytes)}};
  bool is_else = false;
  while (decoder.in.left() > 0) {
    const std::uint8_t tag = decoder.in.U8();
    if (tag == kCompareTag) {
      if (is_else || !txn.then.empty()) return false;
      TxnCompare::Fields(txn.compares.emplace_back(), decoder);
    } else if (tag == kElseTag) {
      if (std::exchange(is_else, true)) return false;
    } else {
      DecodeTaggedOperation(tag, decoder,
                            is_else ? txn.otherwise.emplace_back() : txn.then.emplace_back());
    }
  }
  return decoder.in.done();
}

TxnSummary Summarize(const Txn& txn) {
  TxnSummary summary;
  summary.operations = txn.compares.size() + txn.then.size() + txn.otherwise.size();
  summary.is_blind = txn.compares.empty() && txn.otherwise.empty();
  FieldSummarizer summarizer{summary};
  const auto add = [&summarizer](const auto& op) { summarizer.Add(op); };
  for (const TxnCompare& compare : txn.compares) TxnCompare::Fields(compare, summarizer);
  for (const TxnOp& op : txn.then) std::visit(add, op);
  for (const TxnOp& op : txn.otherwise) std::visit(add, op);
  const std::size_t on_rows = summary.operations - summarizer.without_rows;
  summary.only_gets = txn.otherwise.empty() && summarizer.gets == on_rows;
  const std::size_t puts = summarizer.blind_writes + summary.hash_writes;
  summary.is_mergeable = summary.writes && txn.otherwise.empty() &&
                         summary.refreshes + std::max(puts, summarizer.gets) == on_rows;
  summary.refreshes += summary.hash_writes;
  return summary;
}

// A write that also reads, such as GETSET, can build a lock. So can one that keeps a TTL.
bool IsPlain(const Txn& txn) {
  std::size_t gets = 0;
  std::size_t writes = 0;
  std::size_t refreshes = 0;
  for (const TxnOp& op : txn.then) {
    const auto* const put = std::get_if<PutOp>(&op);
    const auto* const erase = std::get_if<DeleteOp>(&op);
    const auto* const expire = std::get_if<ExpireOp>(&op);
    if (std::holds_alternative<GetOp>(op) || std::holds_alternative<GetFieldsOp>(op)) {
      ++gets;
    } else if (std::holds_alternative<ChangeFieldsOp>(op) || std::holds_alternative<RenameOp>(op) ||
               (erase != nullptr && !erase->needs_string) ||
               (put != nullptr && put->ttl.kind != Ttl::Kind::kKeep && !put->needs_string)) {
      ++writes;
    } else if (expire != nullptr && expire->is_refresh()) {
      ++refreshes;
    } else if (!std::holds_alternative<VersionOp>(op)) {
      return false;
    }
  }
  return txn.compares.empty() && txn.otherwise.empty() &&
         (writes + refreshes == 0 ? gets == txn.then.size() : gets == 0 || writes == 0);
}

TxnBatchWriter::TxnBatchWriter(const TxnClock& clock, std::size_t bytes) {
  constexpr std::size_t kHeadBytes = 32;
  bytes_.reserve(kEnvelopeBytes + kHeadBytes + bytes);
  bytes_.resize(kEnvelopeBytes);
  FieldEncoder encoder{Encoder(bytes_)};
  encoder.out.U8(kTxnBatchTag);
  encoder.Write(clock.now_ms);
  encoder.Write(clock.offset_ms);
}

void TxnBatchWriter::Add(const Txn& txn, std::size_t encoded_size, std::size_t txns) {
  REQUIRE(txns == 1 || txns == txn.then.size());
  AppendEncoded(bytes_, encoded_size + txns * kMaxLengthBytes, [&](BufferEncoder buffer) {
    TxnWriter<BufferEncoder> writer{{buffer}};
    if (txns == 1) {
      writer.out.Varint(encoded_size);
      const char* const end = writer.out.end() + encoded_size;
      writer.Add(txn);
      REQUIRE(writer.out.end() == end);
      return writer.out;
    }
    for (const TxnOp& op : txn.then) {
      TxnWriter<ByteCounter> sizer{};
      sizer.Add(op);
      writer.out.Varint(sizer.out.bytes);
      writer.Add(op);
    }
    return writer.out;
  });
}

bool DecodeTxnBatch(std::string_view bytes, TxnBatch& batch) {
  FieldDecoder decoder{Decoder(bytes)};
  decoder.Read(batch.clock.now_ms);
  decoder.Read(batch.clock.offset_ms);
  batch.txns.clear();
  std::size_t count = 0;
  for (Decoder ahead = decoder.in; ahead.left() > 0; ++count) {
    if (ahead.Bytes().empty()) break;
  }
  batch.txns.reserve(count);
  while (decoder.in.left() > 0) {
    if (!DecodeTxn(decoder.in.Bytes(), batch.txns.emplace_back())) return false;
  }
  return decoder.in.done() && !batch.txns.empty();
}

bool HasHistoryRange(std::string_view batch) {
  FieldDecoder decoder{Decoder(batch)};
  TxnClock clock;
  decoder.Read(clock.now_ms);
  decoder.Read(clock.offset_ms);
  Txn txn;
  while (decoder.in.left() > 0) {
    const std::string_view bytes = decoder.in.Bytes();
    if (MayHaveHistoryRange(bytes) && DecodeTxn(bytes, txn) && txn.then.size() == 1 &&
        std::holds_alternative<HistoryWriteOp>(txn.then.front()) && Summarize(txn).has_range)
      return true;
  }
  return false;
}

std::string Render(const Txn& txn) {
  std::string out = "txn";
  FieldRenderer renderer{out};
  for (const TxnCompare& compare : txn.compares) {
    out += " (if";
    TxnCompare::Fields(compare, renderer);
    out += ")";
  }
  for (const TxnOp& op : txn.then) renderer.Add(op);
  if (!txn.otherwise.empty()) out += " else";
  for (const TxnOp& op : txn.otherwise) renderer.Add(op);
  return out;
}

[[gnu::flatten]] void AppendResult(const TxnResult& result, std::string& results) {
  constexpr std::size_t kMaxNumberBytes = 7 * kMaxVarintBytes;  // of an operation or a row
  std::size_t bytes = 2 * kMaxVarintBytes + 1;
  for (const OpResult& op : result.results) {
    bytes += kMaxNumberBytes + (op.value ? op.value->size() : 0);
    for (const ReplyRow& row : op.rows)
      bytes += kMaxNumberBytes + row.key.size() + (row.value ? row.value->size() : 0);
  }
  AppendEncoded(results, bytes, [&result](BufferEncoder buffer) {
    FieldWriter<BufferEncoder> encoder{buffer};
    encoder.Write(result.status);
    encoder.Write(result.revision.value());
    encoder.out.Varint(result.results.size());
    for (const OpResult& one : result.results) AppendOpResult(one, encoder);
    return encoder.out;
  });
}

bool DecodeTxnResults(std::string_view bytes, std::vector<TxnResult>& results) {
  results.clear();
  FieldDecoder decoder{Decoder(bytes)};
  while (decoder.in.left() > 0) {
    TxnResult& result = results.emplace_back();
    DecodeResultHead(decoder.in, result);
    DecodeOpResults(decoder, result.results);
  }
  return decoder.in.done();
}

[[gnu::flatten]] std::size_t ResultReader::Next(std::size_t max_txns, TxnResult& result) {
  FieldDecoder decoder{Decoder(rest_)};
  DecodeResultHead(decoder.in, result);
  const std::string_view head = rest_.substr(0, rest_.size() - decoder.in.left());
  result.results.reserve(max_txns);
  std::size_t txns = 0;
  for (;;) {
    DecodeOpResults(decoder, result.results);
    if (++txns >= max_txns || result.status != ReplyStatus::kOk ||
        !rest_.substr(rest_.size() - decoder.in.left()).starts_with(head))
      break;
    decoder.in.Raw(head.size());
  }
  REQUIRE(decoder.in.ok());
  rest_ = decoder.in.Rest();
  return txns;
}

std::string Render(const TxnResult& result) {
  constexpr const char* kNames[] = {"ok",       "not_found", "condition_failed", "not_a_number",
                                    "overflow", "skipped",   "wrong_type"};
  std::string out = absl::StrCat(NameOf(result.status), " rev=", result.revision.value());
  FieldRenderer field{out};
  for (const OpResult& one : result.results) {
    // A HistoryOp returns nothing but its encoded result. A GetOp also returns the value's length.
    if (history::Result decoded; result.results.size() == 1 && one.value && one.number == 0 &&
                                 one.rows.empty() && history::Decode(*one.value, decoded))
      return absl::StrCat(out, " (", history::Render(decoded), ")");
    absl::StrAppend(&out, " (", kNames[static_cast<std::size_t>(one.status)]);
    field("number", one.number, FieldRole::kOther);
    field("version", one.version, FieldRole::kOther);
    field("expiry", one.expiry_ms, FieldRole::kOther);
    if (one.value) absl::StrAppend(&out, " value=", RenderBytes(*one.value));
    for (const ReplyRow& row : one.rows)
      absl::StrAppend(&out, " ", RenderBytes(row.key), "=", RenderBytes(row.value.value_or("")));
    out += ")";
  }
  return out;
}

std::optional<std::int64_t> ParseInteger(std::string_view text) {
  std::int64_t number = 0;
  const char* const end = text.data() + text.size();
  const std::from_chars_result parsed = std::from_chars(text.data(), end, number);
  if (parsed.ec != std::errc() || parsed.ptr != end) return std::nullopt;
  if (text[text[0] == '-' ? 1 : 0] == '0' && text.size() > 1) return std::nullopt;
  return number;
}

}  // namespace quorate
