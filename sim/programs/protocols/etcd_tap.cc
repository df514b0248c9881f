#include "sim/programs/protocols/etcd_tap.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/text_format.h>
#include <nghttp2/nghttp2.h>

#include <algorithm>
#include <deque>
#include <map>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "net/grpc/framing.h"
#include "net/grpc/http2.h"
#include "net/grpc/methods.h"
#include "sim/protocols/http1_gateway.h"

namespace quorate::sim {
namespace {

using TapMessages = std::vector<EtcdTap::Message>;

std::string ShortLine(std::string_view text) {
  constexpr std::size_t kMaxBytes = 240;
  std::string line(text.substr(0, kMaxBytes));
  std::ranges::replace_if(
      line, [](char c) { return c < ' ' || c > '~'; }, ' ');
  absl::StripAsciiWhitespace(&line);
  return text.size() > kMaxBytes ? line + " ..." : line;
}

// Finds `TTL: 5` or `"TTL":"5"`.
std::int64_t LeaseTtlIn(std::string_view reply) {
  const std::size_t key = reply.find("TTL");
  if (key == std::string_view::npos) return 0;
  const std::size_t first = std::min(reply.find_first_not_of("\": ", key + 3), reply.size());
  const std::string digits(
      reply.substr(first, reply.find_first_not_of("0123456789", first) - first));
  std::int32_t seconds = 0;
  return absl::SimpleAtoi(digits, &seconds) ? Seconds(seconds).ns : 0;
}

// Of a response's header, only the revision is shown.
std::string TextOfMessage(rpc::Message& message) {
  std::string revision;
  const google::protobuf::Reflection& fields = *message.GetReflection();
  if (const auto* const field = message.GetDescriptor()->FindFieldByName("header")) {
    const rpc::Message& header = fields.GetMessage(message, field);
    if (const auto* const number = header.GetDescriptor()->FindFieldByName("revision"))
      revision = absl::StrCat("revision: ", header.GetReflection()->GetInt64(header, number), " ");
    fields.ClearField(&message, field);
  }
  google::protobuf::TextFormat::Printer printer;
  printer.SetSingleLineMode(true);
  std::string text;
  printer.PrintToString(message, &text);
  return ShortLine(revision + text);
}

// Replaces the base64 in each string field with that name. The last one may be cut short.
void DecodeJsonField(std::string& json, const std::string& name) {
  const std::string quoted = absl::StrCat("\"", name, "\"");
  for (std::size_t at = json.find(quoted); at != std::string::npos;
       at = json.find(quoted, at + 1)) {
    const std::size_t quote = json.find_first_not_of(": ", at + quoted.size());
    if (quote == std::string::npos || json[quote] != '"' || json.find(':', at) > quote) continue;
    const std::size_t end = json.find('"', quote + 1);
    const std::string encoded = json.substr(
        quote + 1, end != std::string::npos ? end - quote - 1 : (json.size() - quote - 1) / 4 * 4);
    std::string bytes;
    if (absl::Base64Unescape(encoded, &bytes) || absl::WebSafeBase64Unescape(encoded, &bytes))
      json.replace(quote + 1, encoded.size(), absl::CHexEscape(bytes));
  }
}

std::string DecodedJson(std::string_view whole, std::string_view path) {
  constexpr std::size_t kMaxBytes = 1'000;
  std::string json(whole.substr(0, kMaxBytes));
  const std::size_t header = json.find("\"header\":{");
  const std::size_t end = json.find('}', header);
  const std::size_t revision = json.find("\"revision\"", header);
  if (end != std::string::npos && revision < end)
    json.replace(header, end + 1 - header,
                 json.substr(revision, json.find_first_of(",}", revision) - revision));
  for (const char* const name : {"key", "value", "range_end", "rangeEnd"})
    DecodeJsonField(json, name);
  if (path.contains("/lock/") || path.contains("/election/")) DecodeJsonField(json, "name");
  return json;
}

// One direction of an HTTP/2 connection (RFC 9113).
class FrameTap {
 public:
  struct Frame {
    std::uint32_t stream = 0;
    std::string data = {};
    std::map<std::string, std::string> headers = {};
    bool is_reset = false;
  };

  FrameTap() { REQUIRE(nghttp2_hd_inflate_new(&inflater_) == 0); }
  ~FrameTap() { nghttp2_hd_inflate_del(inflater_); }
  FrameTap(const FrameTap&) = delete;
  FrameTap& operator=(const FrameTap&) = delete;

  std::vector<Frame> Read(std::string_view bytes) {
    constexpr std::size_t kHeadBytes = 9;
    std::vector<Frame> frames;
    in_.append(bytes);
    std::string_view rest = in_;
    while (rest.size() >= kHeadBytes && rest.size() - kHeadBytes >= NumberAt(rest, 0, 3)) {
      const std::uint32_t type = NumberAt(rest, 3, 1);
      const std::uint32_t flags = NumberAt(rest, 4, 1);
      Frame frame{NumberAt(rest, 5, 4) & INT32_MAX};
      std::string_view payload = rest.substr(kHeadBytes, NumberAt(rest, 0, 3));
      rest.remove_prefix(kHeadBytes + payload.size());
      if (type <= NGHTTP2_HEADERS && (flags & NGHTTP2_FLAG_PADDED) != 0 && !payload.empty())
        payload = payload.substr(
            1, payload.size() - 1 -
                   std::min<std::size_t>(NumberAt(payload, 0, 1), payload.size() - 1));
      if (type == NGHTTP2_HEADERS && (flags & NGHTTP2_FLAG_PRIORITY) != 0)
        payload.remove_prefix(std::min<std::size_t>(5, payload.size()));
      if (type == NGHTTP2_DATA) frame.data = payload;
      if (type == NGHTTP2_HEADERS || type == NGHTTP2_CONTINUATION) {
        block_.append(payload);
        if ((flags & NGHTTP2_FLAG_END_HEADERS) != 0) frame.headers = Inflate();
      }
      frame.is_reset = type == NGHTTP2_RST_STREAM;
      if (frame.stream != 0) frames.push_back(std::move(frame));
    }
    in_.erase(0, in_.size() - rest.size());
    return frames;
  }

 private:
  static std::uint32_t NumberAt(std::string_view bytes, std::size_t at, std::size_t size) {
    std::uint32_t number = 0;
    for (const char byte : bytes.substr(at, size))
      number = number << 8 | static_cast<unsigned char>(byte);
    return number;
  }

  std::map<std::string, std::string> Inflate() {
    std::map<std::string, std::string> headers;
    const std::string block = std::exchange(block_, {});
    for (std::size_t at = 0;;) {
      nghttp2_nv header = {};
      int flags = 0;
      const ssize_t used = nghttp2_hd_inflate_hd2(
          inflater_, &header, &flags, reinterpret_cast<const std::uint8_t*>(block.data()) + at,
          block.size() - at, 1);
      if (used < 0) return headers;
      at += static_cast<std::size_t>(used);
      if ((flags & NGHTTP2_HD_INFLATE_EMIT) == 0) break;
      headers[std::string(header.name, header.name + header.namelen)].assign(
          header.value, header.value + header.valuelen);
      if ((flags & NGHTTP2_HD_INFLATE_FINAL) != 0) break;
    }
    nghttp2_hd_inflate_end_headers(inflater_);
    return headers;
  }

  nghttp2_hd_inflater* inflater_ = nullptr;
  std::string in_;
  std::string block_;  // of headers
};

class GrpcTap final : public EtcdTap {
 public:
  TapMessages OnSent(std::string_view bytes) override {
    TapMessages out;
    for (FrameTap::Frame& frame : sent_.Read(bytes)) {
      if (const rpc::Method* const method = rpc::FindMethod(frame.headers[":path"])) {
        streams_[frame.stream] = {
            method, method->name.substr(method->name.find('.') + 1),
            rpc::ParseTimeout(frame.headers["grpc-timeout"]).value_or(Duration())};
      }
      const auto found = streams_.find(frame.stream);
      if (found == streams_.end()) continue;
      Stream& stream = found->second;
      stream.sent += frame.data;
      while (std::optional<std::string> text = TakeText(stream.sent, *stream.method->request)) {
        stream.unanswered.push_back(requests_++);
        out.push_back({true, stream.unanswered.back(), stream.name, *std::move(text),
                       stream.method->access > Access::kRead, stream.timeout.ns});
      }
      if (frame.is_reset) End(frame.stream, "info cancelled", out);
    }
    return out;
  }

  TapMessages OnReceived(std::string_view bytes) override {
    TapMessages out;
    for (FrameTap::Frame& frame : received_.Read(bytes)) {
      const auto found = streams_.find(frame.stream);
      if (found == streams_.end()) continue;
      Stream& stream = found->second;
      stream.received += frame.data;
      while (const std::optional<std::string> text =
                 TakeText(stream.received, ResponseOf(*stream.method))) {
        Message& message = out.emplace_back(Message{.method = stream.name, .text = "ok " + *text});
        if (stream.name.starts_with("Lease.")) message.lease_ttl_ns = LeaseTtlIn(*text);
        if (stream.unanswered.empty() || text->contains(" events {")) continue;
        message.request = stream.unanswered.front();
        stream.unanswered.pop_front();
      }
      if (!frame.is_reset && !frame.headers.contains("grpc-status")) continue;
      const bool has_failed = frame.headers["grpc-status"] != "0";
      const bool is_unknown = frame.is_reset || frame.headers["quorate-outcome"] == "unknown";
      const std::string end =
          !has_failed ? "ok"
                      : ShortLine((is_unknown ? "info " : "fail ") + frame.headers["grpc-message"]);
      if (has_failed && stream.unanswered.empty())
        out.push_back({.method = stream.name, .text = end});
      End(frame.stream, end, out);
    }
    return out;
  }

 private:
  struct Stream {
    const rpc::Method* method = nullptr;
    std::string name = {};
    Duration timeout = {};
    std::string sent = {};
    std::string received = {};
    std::deque<std::uint64_t> unanswered = {};
  };

  static const rpc::Message& ResponseOf(const rpc::Method& method) {
    const auto* const described =
        google::protobuf::DescriptorPool::generated_pool()->FindMethodByName(method.name);
    return *google::protobuf::MessageFactory::generated_factory()->GetPrototype(
        described->output_type());
  }

  static std::optional<std::string> TakeText(std::string& bytes, const rpc::Message& type) {
    if (bytes.empty()) return std::nullopt;
    const std::unique_ptr<rpc::Message> message(type.New());
    const std::size_t used = rpc::ParseMessage(bytes, INT32_MAX, *message).used;
    if (used == 0) return std::nullopt;
    bytes.erase(0, used);
    return TextOfMessage(*message);
  }

  void End(std::uint32_t id, const std::string& text, TapMessages& out) {
    const Stream stream = std::move(streams_.extract(id).mapped());
    for (const std::uint64_t request : stream.unanswered)
      out.push_back({.request = request, .method = stream.name, .text = text});
  }

  FrameTap sent_;
  FrameTap received_;
  std::map<std::uint32_t, Stream> streams_;
  std::uint64_t requests_ = 0;
};

// The simulated server never splits the head of a response.
class GatewayTap final : public EtcdTap {
 public:
  explicit GatewayTap(JsonText json_text) : json_text_(json_text) {}

  TapMessages OnSent(std::string_view bytes) override {
    TapMessages out;
    sent_.append(bytes);
    while (const std::optional<HttpRequest> request = TakeHttpRequest(sent_)) {
      path_ = ShortLine(request->target);
      const bool reads =
          request->verb != "POST" || path_.ends_with("/range") || path_.ends_with("/watch");
      out.push_back({true, requests_++, path_, TextOf(request->body), !reads});
    }
    return out;
  }

  TapMessages OnReceived(std::string_view bytes) override {
    const std::size_t body = bytes.find('{');
    const bool is_response = bytes.starts_with("HTTP/1.1 ");
    if (!is_response && body == std::string_view::npos) return {};
    const char* const outcome = !is_response || bytes.starts_with("HTTP/1.1 200") ? "ok "
                                : bytes.starts_with("HTTP/1.1 5")                 ? "info "
                                                                                  : "fail ";
    const std::string_view json = bytes.substr(std::min(body, bytes.size()));
    Message message{.method = path_, .text = outcome + TextOf(json)};
    if (is_response) message.request = responses_++;
    if (path_.contains("/lease/")) message.lease_ttl_ns = LeaseTtlIn(json);
    return {message};
  }

 private:
  std::string TextOf(std::string_view json) const {
    return json_text_ == JsonText::kAsSent ? ShortLine(json) : ShortLine(DecodedJson(json, path_));
  }

  const JsonText json_text_;
  std::string sent_;
  std::string path_;  // of the last request
  std::uint64_t requests_ = 0;
  std::uint64_t responses_ = 0;
};

// Chooses by the first bytes.
class AnyTap final : public EtcdTap {
 public:
  explicit AnyTap(JsonText json_text) : json_text_(json_text) {}

  TapMessages OnSent(std::string_view bytes) override {
    constexpr std::size_t kPrefaceBytes = NGHTTP2_CLIENT_MAGIC_LEN;
    if (tap_ != nullptr) return tap_->OnSent(bytes);
    first_.append(bytes);
    if (first_.starts_with(rpc::kHttp2Prefix) && first_.size() >= kPrefaceBytes) {
      tap_ = std::make_unique<GrpcTap>();
      first_.erase(0, kPrefaceBytes);
    } else if (!first_.starts_with(rpc::kHttp2Prefix) &&
               first_.size() >= rpc::kHttp2Prefix.size()) {
      tap_ = std::make_unique<GatewayTap>(json_text_);
    }
    return tap_ != nullptr ? tap_->OnSent(std::exchange(first_, {})) : TapMessages();
  }
  TapMessages OnReceived(std::string_view bytes) override {
    if (tap_ != nullptr)
      return tap_->OnReceived(
          early_replies_.empty() ? bytes : std::exchange(early_replies_, {}).append(bytes));
    early_replies_.append(bytes);
    return {};
  }

 private:
  const JsonText json_text_;
  std::string first_;
  std::string early_replies_;  // the server's settings, before the whole preface
  std::unique_ptr<EtcdTap> tap_;
};

}  // namespace

std::unique_ptr<EtcdTap> EtcdTap::Make(JsonText json_text) {
  return std::make_unique<AnyTap>(json_text);
}

}  // namespace quorate::sim
