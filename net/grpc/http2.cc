#include "net/grpc/http2.h"

#include <string>
#include <utility>

#include "net/grpc/http2_calls.h"
#include "net/grpc/http2_relay.h"
#include "net/grpc/http2_session.h"
#include "net/transport/move_bytes.h"

namespace quorate::rpc {
namespace {

constexpr std::size_t kSessionBytes = std::size_t{32} << 10;

class WholeHttp2 final : public Protocol {
 public:
  WholeHttp2(Scheduler& scheduler, Peer& peer, Owner& owner)
      : calls_(scheduler, peer, owner),
        session_(
            Http2Session::Make(Http2Limits(scheduler.node().settings), scheduler.pool(), calls_)) {
    calls_.SendTo(*session_);
  }

  void Receive(std::string_view bytes) override {
    calls_.ForgetDone();
    session_->Receive(bytes);
  }
  bool Produce(std::string& out, std::size_t max_bytes) override {
    const bool has_more = session_->Produce(out, max_bytes);
    calls_.ForgetDone();
    return has_more;
  }
  void Shut() override { calls_.Shut(); }
  void Abort() override { session_->Abort(); }

  bool wants_input() const override { return session_->wants_input(); }
  bool is_over() const override { return session_->is_over(); }
  bool has_calls() const override { return !calls_.empty() || session_->waiting_bytes() > 0; }
  std::size_t held_bytes() const override {
    return kSessionBytes + calls_.held_bytes() + session_->waiting_bytes();
  }

 private:
  Http2Calls calls_;
  const std::unique_ptr<Http2Session> session_;
};

class Http2Filter final : public StreamFilter {
 public:
  Http2Filter(const Http2Limits& limits, BlockPool& pool) : limits_(limits), pool_(pool) {}

  bool Receive(std::string_view bytes, std::size_t max_input_bytes) override {
    requests_.set_max_bytes(max_input_bytes);
    if (session_ != nullptr) {
      session_->Receive(bytes);
      return true;
    }
    if (first_bytes_.append(bytes).size() < kHttp2Prefix.size()) return true;
    std::string first = std::exchange(first_bytes_, {});
    if (!first.starts_with(kHttp2Prefix)) {
      requests_.records() = std::move(first);
      return false;
    }
    requests_.records() = kHttp2Prefix;
    session_ = Http2Session::Make(limits_, pool_, requests_);
    session_->Receive(first);
    return true;
  }
  bool is_paused() const override { return session_ != nullptr && session_->is_paused(); }
  void Send(std::string_view records) override {
    if (!records.empty()) ReplayResponses(records, *session_);
  }
  bool Produce(std::string& out, std::size_t max_bytes) override {
    return session_ != nullptr && session_->Produce(out, max_bytes);
  }
  std::string& input() override {
    if (session_ != nullptr) requests_.SetState({session_->waiting_bytes(), session_->is_over()});
    return requests_.records();
  }
  bool wants_input() const override { return session_ == nullptr || session_->wants_input(); }

 private:
  const Http2Limits limits_;
  BlockPool& pool_;
  std::string first_bytes_;
  Http2RequestWriter requests_;
  std::unique_ptr<Http2Session> session_;
};

class FilteredHttp2 final : public Protocol {
 public:
  FilteredHttp2(Scheduler& scheduler, Peer& peer, Owner& owner) : calls_(scheduler, peer, owner) {
    calls_.SendTo(responses_);
  }

  void Receive(std::string_view records) override {
    if (!std::exchange(has_prefix_, true)) records.remove_prefix(kHttp2Prefix.size());
    ReplayRequests(records, calls_, session_);
  }
  bool Produce(std::string& out, std::size_t /*max_bytes*/) override {
    calls_.ForgetDone();
    MoveBytes(responses_.records(), out);
    return false;
  }
  void Shut() override { calls_.Shut(); }
  void Abort() override { responses_.Abort(); }

  bool wants_input() const override { return true; }
  bool is_over() const override { return session_.is_over; }
  bool has_calls() const override { return !calls_.empty() || session_.waiting_bytes > 0; }
  std::size_t held_bytes() const override {
    return kSessionBytes + calls_.held_bytes() + responses_.size() + session_.waiting_bytes;
  }

 private:
  Http2ResponseWriter responses_;
  Http2Calls calls_;
  Http2SessionState session_;
  bool has_prefix_ = false;
};

}  // namespace

std::unique_ptr<Protocol> MakeHttp2(Scheduler& scheduler, Peer& peer, Protocol::Owner& owner) {
  return std::make_unique<WholeHttp2>(scheduler, peer, owner);
}

StreamFilterFactory Http2FilterFactory(const ProtocolSettings& settings) {
  return [limits = Http2Limits(settings)](BlockPool& pool) {
    return std::make_unique<Http2Filter>(limits, pool);
  };
}

std::unique_ptr<Protocol> MakeFilteredHttp2(Scheduler& scheduler, Peer& peer,
                                            Protocol::Owner& owner) {
  return std::make_unique<FilteredHttp2>(scheduler, peer, owner);
}

}  // namespace quorate::rpc
