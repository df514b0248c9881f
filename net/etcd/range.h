// net/etcd/range.h — etcd's Range, with a response of any size in bounded memory.
//
// Model: the range is read in pages at one revision, and each is sent when the client has taken the last. gRPC needs the
//   size of a response first. So its pages are kept while the budget allows, and otherwise measured and read again.
//   Rows go from the history's result straight into protobuf's wire format.
// Limits: a range with a limit ends early, with `more`, after 128 MiB. A gRPC message has at most 2 GiB.
#pragma once
#include "net/etcd/requests.h"

namespace quorate::rpc::etcd {

// These require a valid request.
history::Read ReadOf(const pb::RangeRequest& request);
void AnswerRange(Rpc& rpc, const pb::RangeRequest& request);

void FillRange(history::StepResult& step, pb::RangeResponse& out);

}  // namespace quorate::rpc::etcd
