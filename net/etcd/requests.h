// net/etcd/requests.h — sends requests to the history of the bound namespace, and answers as etcd would.
#pragma once
#include <etcd/rpc.pb.h>

#include <array>
#include <functional>
#include <optional>
#include <span>

#include "engine/history/paged_read.h"
#include "net/grpc/etcd_errors.h"
#include "net/grpc/requests.h"

namespace quorate::rpc::etcd {

namespace pb = ::etcdserverpb;

// nullopt: it has failed the call.
std::optional<GroupId> FindBoundGroup(Rpc& rpc);
Status NoHistory(const Rpc& rpc);
Status StatusOf(const Rpc& rpc, history::Status status);
// Of a request that the history has not decided.
Status StatusOfFailure(const Rpc& rpc, const service::Result& result, bool writes);
// nullopt: the message does not end the watches of the whole call.
std::optional<Status> EndOfCall(const Rpc& rpc, const service::WatchMessage& message);

// nullopt: the history has not decided the request, and this has failed the call.
std::optional<history::Result> TakeDecided(Rpc& rpc, service::Result& result, bool writes);

// `then` gets every result that the history has decided, also a failed one. Any other outcome fails the call.
using OnDecided = std::function<void(history::Result&, const service::Result&)>;
void Ask(Rpc& rpc, std::span<const history::Step> steps, bool is_serializable, OnDecided then,
         bool returns_page = false);
// For the later requests of a call: by then, another namespace may have the bound name.
void AskGroup(Rpc& rpc, const service::Scope& scope, std::span<const history::Step> steps,
              OnDecided then, bool returns_page = false);
// Reads the next page into `pages`, which must outlive the call's callbacks. A failure fails the call.
void ReadNextPage(Rpc& rpc, GroupId group, history::PagedRead& pages, std::function<void()> then);

void FillHeader(const Rpc& rpc, std::int64_t revision, pb::ResponseHeader& out);
// With the revision of this node's replica.
void FillLocalHeader(const Rpc& rpc, pb::ResponseHeader& out);
void FillRow(history::KeyValue row, mvccpb::KeyValue& out);

// Holds a small response and its nested messages without allocating.
class ResponseArena {
 public:
  ResponseArena() : arena_(block_.data(), block_.size()) {}

  template <class Response>
  Response& New() {
    return *Response::default_instance().New(&arena_);
  }

 private:
  alignas(std::max_align_t) std::array<char, 1024> block_;
  google::protobuf::Arena arena_;
};

// The usual case: any failure fails the call, and `fill` completes the response.
template <class Response, class Fill>
void AskAndReply(Rpc& rpc, std::span<const history::Step> steps, bool is_serializable, Fill fill) {
  const std::optional<GroupId> group = FindBoundGroup(rpc);
  if (!group) return;
  // Not through `Ask`, because a callback that holds another one needs an allocation.
  rpc.Ask({*group, Mode::kStrong, is_serializable}, service::Execute{OwnedTxn::OfHistory(steps)},
          [&rpc, writes = history::Writes(steps), fill = std::move(fill)](service::Result& whole) {
            std::optional<history::Result> result = TakeDecided(rpc, whole, writes);
            if (!result) return;
            if (result->status != history::Status::kOk)
              return rpc.Finish(StatusOf(rpc, result->status));
            ResponseArena arena;
            auto& response = arena.New<Response>();
            fill(*result, response);
            FillHeader(rpc, history::Signed(std::get<TxnResult>(whole.body).revision),
                       *response.mutable_header());
            rpc.Reply(response);
          });
}

}  // namespace quorate::rpc::etcd
