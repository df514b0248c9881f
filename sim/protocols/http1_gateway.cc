#include "sim/protocols/http1_gateway.h"

#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "net/grpc/gateway_call.h"

namespace quorate::sim {
namespace {

class Http1 final : public rpc::Protocol {
 public:
  Http1(rpc::Scheduler& scheduler, rpc::Peer& peer, Owner& owner)
      : scheduler_(scheduler), peer_(peer), owner_(owner) {}

  void Receive(std::string_view bytes) override {
    in_.append(bytes);
    BeginCall();
  }

  bool Produce(std::string& out, std::size_t /*max_bytes*/) override {
    if (std::exchange(has_bad_request_, false))
      out += "HTTP/1.1 400 Bad Request\r\nContent-Length: 0\r\nConnection: close\r\n\r\n";
    const std::optional<unsigned> status = call_ ? call_->http_status() : std::nullopt;
    if (!status) return false;
    const bool is_chunked = call_->is_chunked();
    if (!is_chunked && !call_->is_finished()) return false;
    if (!std::exchange(has_head_, true)) {
      absl::StrAppend(&out, "HTTP/1.1 ", *status, *status == 200 ? " OK" : " Error",
                      "\r\nContent-Type: ", call_->content_type(), "\r\n",
                      is_chunked ? "Transfer-Encoding: chunked"
                                 : absl::StrCat("Content-Length: ", call_->output().size()),
                      "\r\n\r\n");
    }
    // Some clients parse each chunk by itself.
    for (std::string_view rest = call_->output(); !rest.empty(); rest = call_->output()) {
      const std::size_t size =
          is_chunked ? std::min(rest.find('\n'), rest.size() - 1) + 1 : rest.size();
      if (is_chunked) absl::StrAppend(&out, absl::Hex(size), "\r\n");
      out.append(rest.substr(0, size)).append(is_chunked ? "\r\n" : "");
      call_->Consume(size);
    }
    if (!call_->is_finished()) return false;
    if (is_chunked) out += "0\r\n\r\n";
    call_.reset();
    BeginCall();
    return false;
  }

  void Shut() override { is_ending_ = true; }
  bool wants_input() const override { return true; }
  bool is_over() const override { return is_ending_ && call_ == nullptr && !has_bad_request_; }
  bool has_calls() const override { return call_ != nullptr; }
  std::size_t held_bytes() const override { return in_.size(); }

 private:
  void BeginCall() {
    if (call_ != nullptr || is_ending_) return;
    const std::optional<HttpRequest> request = TakeHttpRequest(in_);
    if (!request) return;
    owner_.Touch();
    has_bad_request_ = !request->is_valid;
    is_ending_ = request->is_last || has_bad_request_;
    if (has_bad_request_) return;
    has_head_ = false;
    call_ = std::make_unique<rpc::GatewayCall>(scheduler_, peer_, [this] { owner_.Touch(); });
    call_->mutable_metadata().requires_leader = request->requires_leader;
    call_->AddToBody(request->body);
    call_->Route(request->verb, request->target, false);
  }

  rpc::Scheduler& scheduler_;
  rpc::Peer& peer_;
  Owner& owner_;
  std::string in_;
  std::unique_ptr<rpc::GatewayCall> call_;
  bool has_head_ = false;  // of the call's response
  bool has_bad_request_ = false;
  bool is_ending_ = false;
};

}  // namespace

std::optional<HttpRequest> TakeHttpRequest(std::string& bytes) {
  constexpr std::string_view kEndOfHead = "\r\n\r\n";
  const std::size_t end = bytes.find(kEndOfHead);
  if (end == std::string::npos) return std::nullopt;
  const std::vector<std::string> lines = absl::StrSplit(bytes.substr(0, end), "\r\n");
  std::vector<std::string> words = absl::StrSplit(lines.front(), ' ');
  const bool has_three_words = words.size() == 3;
  words.resize(3);
  HttpRequest request{words[0], words[1], "", false, words[2] != "HTTP/1.1", has_three_words};
  std::uint32_t length = 0;
  for (const std::string& line : lines) {
    std::pair<std::string, std::string> header =
        absl::StrSplit(absl::AsciiStrToLower(line), absl::MaxSplits(':', 1));
    absl::StripAsciiWhitespace(&header.second);
    if (header.first == "content-length")
      request.is_valid &= absl::SimpleAtoi(header.second, &length);
    request.is_valid &= header.first != "transfer-encoding";
    request.is_last |= header.first == "connection" && header.second == "close";
    request.requires_leader |= header.first == "grpc-metadata-hasleader" && header.second == "true";
  }
  const std::size_t body = end + kEndOfHead.size();
  if (request.is_valid && bytes.size() - body < length) return std::nullopt;
  request.body = bytes.substr(body, length);
  bytes.erase(0, body + length);
  return request;
}

std::unique_ptr<rpc::Protocol> MakeHttp1(rpc::Scheduler& scheduler, rpc::Peer& peer,
                                         rpc::Protocol::Owner& owner) {
  return std::make_unique<Http1>(scheduler, peer, owner);
}

}  // namespace quorate::sim
