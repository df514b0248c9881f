// net/grpc/http2.h — gRPC and the JSON gateway on one HTTP/2 connection.
//
// Model: a connection has two halves: its session (http2_session.h) and its calls (http2_calls.h). They run together, or the
//   session runs on an I/O thread as a filter, and records pass between them (http2_relay.h).
#pragma once
#include <memory>
#include <string_view>

#include "net/grpc/protocol.h"
#include "net/grpc/scheduler.h"
#include "net/transport/stream_filter.h"

namespace quorate::rpc {

// An HTTP/2 connection begins with these bytes, and no HTTP/1.1 request does.
inline constexpr std::string_view kHttp2Prefix = "PRI ";

// Both halves. The arguments must outlive the result.
std::unique_ptr<Protocol> MakeHttp2(Scheduler& scheduler, Peer& peer, Protocol::Owner& owner);

// The session alone. It passes on `kHttp2Prefix`, and then records.
StreamFilterFactory Http2FilterFactory(const ProtocolSettings& settings);
// The calls alone, behind such a filter. The filter accepts what they produce even while the socket is blocked.
std::unique_ptr<Protocol> MakeFilteredHttp2(Scheduler& scheduler, Peer& peer,
                                            Protocol::Owner& owner);

}  // namespace quorate::rpc
