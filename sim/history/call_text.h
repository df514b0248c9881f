// sim/history/call_text.h — calls and replies as one line of text, for traces and failures. Long values are cut.
#pragma once
#include <string>
#include <string_view>

#include "engine/kv/reply.h"
#include "sim/history/call.h"

namespace quorate::sim {

std::string Render(const Call& call);
std::string Render(const KvReply& reply);
// `encoded`: a TxnBatch.
std::string RenderTransactions(std::string_view encoded);

}  // namespace quorate::sim
