// net/http/json_call.h — a management command whose reply becomes JSON.
//
// Model: it has a connection of the service only while it waits for a result.
#pragma once
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "net/api/call.h"
#include "net/resp_codec/resp_reply.h"

namespace quorate {

// Builds the tree that `JsonOf` prints.
class TreeWriter final : public ValueWriter {
 public:
  void Simple(std::string_view text) override { Bulk(text); }
  void Error(std::string_view text) override { Add(RespReply::Kind::kError).text = text; }
  void Integer(std::int64_t number) override { Add(RespReply::Kind::kInteger).integer = number; }
  void Bulk(std::string_view bytes) override { Add(RespReply::Kind::kText).text = bytes; }
  void Text(std::string_view text) override { Bulk(text); }
  void Null() override { Add(RespReply::Kind::kNull); }
  void NullArray() override { Null(); }
  void Array(std::size_t count) override { Begin(RespReply::Kind::kArray, count); }
  void Map(std::size_t pairs) override { Begin(RespReply::Kind::kMap, 2 * pairs); }

  // nullopt: nothing was written.
  std::optional<RespReply>& tree() { return root_; }

 private:
  RespReply& Add(RespReply::Kind kind) {
    RespReply* value = nullptr;
    if (unwritten_.empty()) {
      value = &root_.emplace();
    } else {
      value = unwritten_.back();
      unwritten_.pop_back();
    }
    value->kind = kind;
    return *value;
  }
  void Begin(RespReply::Kind kind, std::size_t count) {
    std::vector<RespReply>& parts = Add(kind).parts;
    parts.resize(count);
    for (auto part = parts.rbegin(); part != parts.rend(); ++part) unwritten_.push_back(&*part);
  }

  std::optional<RespReply> root_;
  std::vector<RespReply*> unwritten_;  // the next one last
};

class JsonCall final : public Call {
 public:
  using Call::Call;
  JsonCall(const JsonCall&) = delete;
  JsonCall& operator=(const JsonCall&) = delete;
  ~JsonCall() override {
    if (connection_) node().service.Close(*connection_);
  }

  // The handler is kept, because it may have to run again.
  void Run(Caller caller, std::function<void(Call&)> handler) {
    caller_ = std::move(caller);
    handler_ = std::move(handler);
    handler_(*this);
  }

  Caller caller() const override { return caller_; }
  ValueWriter& reply() override { return writer_; }
  void Submit(service::Request&& request, Formatter format) override {
    connection_ = node().service.Open();
    format_ = std::move(format);
    node().service.Submit(*connection_, std::move(request));
  }
  bool AwaitCatalogue() override {
    if (std::exchange(has_awaited_catalogue_, true)) return false;
    Submit(service::AwaitCatalogue{},
           [this](const service::Result&, ValueWriter&) { handler_(*this); });
    return true;
  }

  void WriteError(const Error& error, ValueWriter& out) override {
    Call::WriteError(error_.emplace(error), out);
  }

  // What the reply is, if it is an error.
  const std::optional<Error>& error() const { return error_; }
  bool is_waiting() const { return connection_.has_value(); }
  // The reply, once there is one.
  const std::optional<RespReply>& Poll() {
    if (!connection_) return writer_.tree();
    if (const std::optional<service::Result> result = node().service.TakeResult(*connection_)) {
      node().service.Close(*std::exchange(connection_, std::nullopt));
      std::exchange(format_, nullptr)(*result, writer_);
    }
    return writer_.tree();
  }
  // Requires: `Poll` has returned one.
  RespReply TakeReply() {
    return std::exchange(writer_.tree(), std::nullopt).value_or(RespReply{});
  }

 private:
  Caller caller_;
  TreeWriter writer_;
  std::optional<service::ConnectionId> connection_;
  std::function<void(Call&)> handler_;
  bool has_awaited_catalogue_ = false;
  Formatter format_;
  std::optional<Error> error_;
};

}  // namespace quorate
