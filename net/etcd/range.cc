#include "net/etcd/range.h"

#include <algorithm>
#include <deque>
#include <limits>
#include <memory>
#include <utility>

#include "engine/base/buffer_encoder.h"
#include "engine/history/range_rows.h"
#include "engine/history/read_page.h"

namespace quorate::rpc::etcd {
namespace {

constexpr std::size_t kMaxLimitedRangeBytes = std::size_t{128} << 20;
constexpr std::size_t kMaxGrpcMessageBytes = std::numeric_limits<std::int32_t>::max() - 1024;

// ---- the wire format -----------------------------------------------------------------------------------

constexpr std::uint8_t NumberTag(int field) { return static_cast<std::uint8_t>(field << 3); }
constexpr std::uint8_t BytesTag(int field) { return static_cast<std::uint8_t>(field << 3 | 2); }

// As in proto3, defaults are left out.
void WriteField(int field, std::int64_t number, auto& out) {
  if (number == 0) return;
  out.U8(NumberTag(field));
  out.Varint(static_cast<std::uint64_t>(number));
}

void WriteField(int field, std::string_view bytes, auto& out) {
  if (bytes.empty()) return;
  out.U8(BytesTag(field));
  out.Bytes(bytes);
}

void WriteFields(const history::KeyValueView& row, auto& out) {
  using Row = mvccpb::KeyValue;
  WriteField(Row::kKeyFieldNumber, row.key, out);
  WriteField(Row::kCreateRevisionFieldNumber, row.created, out);
  WriteField(Row::kModRevisionFieldNumber, row.modified, out);
  WriteField(Row::kVersionFieldNumber, row.writes, out);
  WriteField(Row::kValueFieldNumber, row.value, out);
  WriteField(Row::kLeaseFieldNumber, row.lease, out);
}

void WriteFields(const pb::ResponseHeader& header, auto& out) {
  using Header = pb::ResponseHeader;
  WriteField(Header::kClusterIdFieldNumber, static_cast<std::int64_t>(header.cluster_id()), out);
  WriteField(Header::kMemberIdFieldNumber, static_cast<std::int64_t>(header.member_id()), out);
  WriteField(Header::kRevisionFieldNumber, header.revision(), out);
  WriteField(Header::kRaftTermFieldNumber, static_cast<std::int64_t>(header.raft_term()), out);
}

void AppendMessageField(int field, const auto& message, std::string& out) {
  ByteCounter size;
  WriteFields(message, size);
  AppendEncoded(out, 1 + kMaxVarintBytes + size.bytes, [&](BufferEncoder encoder) {
    encoder.U8(BytesTag(field));
    encoder.Varint(size.bytes);
    WriteFields(message, encoder);
    return encoder;
  });
}

// With room for the head and the tail of a response.
std::size_t MaxBytesOf(const history::ReadPage& page) {
  constexpr std::size_t kMaxBytesBesideRows = 160;
  // For each row: its tags, and numbers that are longer without the zigzag encoding.
  return kMaxBytesBesideRows + page.rows.in.left() + page.rows_left * 6 * kMaxVarintBytes;
}

void AppendHead(const Rpc& rpc, std::int64_t revision, std::string& out) {
  pb::ResponseHeader header;
  FillHeader(rpc, revision, header);
  AppendMessageField(pb::RangeResponse::kHeaderFieldNumber, header, out);
}

void AppendRow(const history::KeyValueView& row, std::string& out) {
  AppendMessageField(pb::RangeResponse::kKvsFieldNumber, row, out);
}

void AppendTail(bool more, std::int64_t count, std::string& out) {
  Encoder encoder(out);
  WriteField(pb::RangeResponse::kMoreFieldNumber, more ? 1 : 0, encoder);
  WriteField(pb::RangeResponse::kCountFieldNumber, count, encoder);
}

// ---- pages ---------------------------------------------------------------------------------------------

// It points into the result. nullopt: this has failed the call.
std::optional<history::ReadPage> PageIn(Rpc& rpc, const service::Result& result) {
  const auto* const txn = std::get_if<TxnResult>(&result.body);
  if (!result.is_done() || txn == nullptr || txn->results.size() != 1) {
    rpc.Finish(StatusOfFailure(rpc, result, false));
    return std::nullopt;
  }
  const std::optional<std::string>& encoded = txn->results.front().value;
  const history::ReadPage page(encoded ? *encoded : std::string_view());
  if (page.status == history::Status::kOk) return page;
  rpc.Finish(StatusOf(rpc, page.status));
  return std::nullopt;
}

std::int64_t RevisionOf(const service::Result& result) {
  return history::Signed(std::get<TxnResult>(result.body).revision);
}

void ReplyWith(Rpc& rpc, std::int64_t revision, history::ReadPage page) {
  std::string response;
  response.reserve(MaxBytesOf(page));
  AppendHead(rpc, revision, response);
  while (page.rows_left > 0) AppendRow(page.TakeRow(), response);
  AppendTail(page.flag, page.number, response);
  rpc.ReplyEncoded(pb::RangeResponse::default_instance(), response);
}

// One pass over the pages of a read in key order.
struct RangePass {
  std::string rest;        // as in `StepResult`
  std::int64_t limit = 0;  // 0 or less: none
  std::int64_t rows = 0;
  std::int64_t count = 0;
  bool more = false;

  bool is_full() const { return limit > 0 && rows == limit; }

  // Returns its rows within the limit, encoded.
  std::string Add(history::ReadPage page) {
    std::string part;
    part.reserve(MaxBytesOf(page));
    for (; page.rows_left > 0 && !is_full(); ++rows) AppendRow(page.TakeRow(), part);
    more |= page.rows_left > 0;
    count += page.number;
    rest = page.rest;
    return part;
  }

  // It points into `rest`. A read returns one row beyond its limit, which tells that there are more.
  history::Read Next() const {
    history::Steps steps;
    const bool is_request = Decode(rest, steps) && steps.size() == 1;
    INVARIANT(is_request);
    history::Read next = std::get<history::Read>(steps.front());
    next.limit = limit > 0 ? std::max<std::int64_t>(limit - rows, 1) : 0;
    next.count_only = more;
    return next;
  }
};

class RangeStream {
 public:
  RangeStream(Rpc& rpc, GroupId group, std::string first_key)
      : rpc_(rpc), group_(group), first_key_(std::move(first_key)) {}

  void Start(std::int64_t revision, std::int64_t limit, const history::ReadPage& first) {
    AppendHead(rpc_, revision, head_);
    if (!rpc_.needs_size_of_parts()) Send(head_);
    pass_ = {.rest = std::string(first.rest), .limit = limit};
    history::Read whole = pass_.Next();
    whole.keys.key = first_key_;
    from_start_ = history::EncodeRest(whole);
    OnPage(first);
  }

 private:
  // This node has the revision, so the read need not be linearizable. The service completes a count by itself.
  void ReadPage(void (RangeStream::*then)(const history::ReadPage&)) {
    const history::Step next = pass_.Next();
    rpc_.Ask({group_, Mode::kStrong, true},
             service::Execute{.txn = OwnedTxn::OfHistory({&next, 1}), .returns_page = !pass_.more},
             [this, then](const service::Result& result) {
               if (const auto page = PageIn(rpc_, result)) (this->*then)(*page);
             });
  }

  void OnPage(const history::ReadPage& page) {
    std::string part = pass_.Add(page);
    const bool is_last = pass_.rest.empty();
    bytes_ += part.size();
    if (pass_.limit > 0 && bytes_ >= kMaxLimitedRangeBytes) pass_.limit = pass_.rows;
    if (is_last) AppendTail(pass_.more, pass_.count, tail_);
    if (!rpc_.needs_size_of_parts()) {
      Send(part);
      if (is_last) return End();
      return rpc_.WhenWritable([this] { ReadPage(&RangeStream::OnPage); });
    }
    if (bytes_ > kMaxGrpcMessageBytes) {
      return rpc_.Fail(Code::kResourceExhausted,
                       {ErrorCode::kTooBig, "a response has at most 2 GiB; use a limit"});
    }
    // The first page is within the call's reservation.
    keeps_parts_ = keeps_parts_ && (kept_.empty() || part.empty() || rpc_.TryHold(bytes_));
    if (!part.empty()) kept_.push_back(std::move(part));
    if (!keeps_parts_) kept_.clear();
    if (!is_last) return ReadPage(&RangeStream::OnPage);
    rpc_.AnnounceParts(head_.size() + bytes_ + tail_.size());
    Send(head_);
    if (keeps_parts_) return SendKept();
    pass_ = {.rest = from_start_, .limit = pass_.rows};
    ReadPage(&RangeStream::OnPageAgain);
  }

  void SendKept() {
    if (kept_.empty()) return End();
    Send(kept_.front());
    kept_.pop_front();
    rpc_.WhenWritable([this] { SendKept(); });
  }

  void OnPageAgain(const history::ReadPage& page) {
    const std::string part = pass_.Add(page);
    const bool is_last = pass_.rest.empty() || pass_.is_full();
    if (part.size() > bytes_ || (is_last && part.size() != bytes_))
      return rpc_.Fail({ErrorCode::kTryAgain, "the namespace was replaced during the read"});
    bytes_ -= part.size();
    Send(part);
    if (is_last) return End();
    rpc_.WhenWritable([this] { ReadPage(&RangeStream::OnPageAgain); });
  }

  void Send(std::string_view part) {
    rpc_.SendEncodedPart(pb::RangeResponse::default_instance(), part);
  }

  void End() {
    Send(tail_);
    rpc_.Finish({});
  }

  Rpc& rpc_;
  const GroupId group_;
  const std::string first_key_;
  std::string from_start_;  // the `rest` of the whole range
  RangePass pass_;
  std::string head_;
  std::string tail_;
  std::deque<std::string> kept_;
  bool keeps_parts_ = true;
  std::size_t bytes_ = 0;  // of the rows that were measured, and are not sent yet
};

}  // namespace

history::Read ReadOf(const pb::RangeRequest& request) {
  constexpr history::Attribute kTargets[] = {
      history::Attribute::kKey, history::Attribute::kWrites, history::Attribute::kCreated,
      history::Attribute::kModified, history::Attribute::kValue};
  constexpr history::Order kOrders[] = {history::Order::kNone, history::Order::kAscending,
                                        history::Order::kDescending};
  return {.keys = {request.key(), request.range_end()},
          .revision = request.revision(),
          .limit = request.limit(),
          .sort_by = kTargets[request.sort_target()],
          .order = kOrders[request.sort_order()],
          .keys_only = request.keys_only(),
          .count_only = request.count_only(),
          .min_modified = request.min_mod_revision(),
          .max_modified = request.max_mod_revision(),
          .min_created = request.min_create_revision(),
          .max_created = request.max_create_revision()};
}

void FillRange(history::StepResult& step, pb::RangeResponse& out) {
  for (history::KeyValue& row : step.rows) FillRow(std::move(row), *out.add_kvs());
  out.set_more(step.flag);
  out.set_count(step.number);
}

void AnswerRange(Rpc& rpc, const pb::RangeRequest& request) {
  const std::optional<GroupId> group = FindBoundGroup(rpc);
  if (!group) return;
  const history::Step step = ReadOf(request);
  const auto& read = std::get<history::Read>(step);
  const bool has_pages = !read.keys.end.empty() && !read.count_only && IsInKeyOrder(read);
  const service::Scope scope{*group, Mode::kStrong, request.serializable()};
  service::Execute execute{.txn = OwnedTxn::OfHistory({&step, 1}), .returns_page = has_pages};
  if (!has_pages) {
    return rpc.Ask(scope, std::move(execute), [&rpc](const service::Result& result) {
      if (const auto page = PageIn(rpc, result)) ReplyWith(rpc, RevisionOf(result), *page);
    });
  }
  rpc.Ask(scope, std::move(execute),
          [&rpc, key = request.key(), limit = read.limit](const service::Result& result) {
            const std::optional<history::ReadPage> page = PageIn(rpc, result);
            if (!page) return;
            if (page->rest.empty()) return ReplyWith(rpc, RevisionOf(result), *page);
            auto& stream = rpc.state<std::shared_ptr<RangeStream>>();
            stream = std::make_shared<RangeStream>(rpc, result.group, key);
            stream->Start(RevisionOf(result), limit, *page);
          });
}

}  // namespace quorate::rpc::etcd
