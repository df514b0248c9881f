// sim/history/connection_request.h — a client's request, as scripts and checkers see it.
//
// Model: one shape for all requests of engine/api/request.h that read or write keys. Keys and values are always
//   an encoded transaction, so nothing that handles requests has to know the individual operations.
#pragma once
#include <cstdint>
#include <optional>
#include <string>

#include "engine/kv/txn.h"
#include "engine/mode/mode.h"

namespace quorate::sim {

struct ConnectionRequest {
  enum class Kind : std::uint8_t {
    kExecute,
    kExecuteWatched,  // as EXEC: it uses the connection's watches
    kWatch,           // the keys that `txn` names
    kUnwatch,
    kWait,   // for `count` replicas, at most `span_ns` unless that is 0
    kRead,   // with options, as KV.GET; `span_ns` is the maximum lag
    kWrite,  // with options, as KV.PUT; `count` is the copies
    kProcedure,  // runs `txn` as a script would; it takes `span_ns`, and discards its writes unless `count` is 0
    kProcedureWatched,
  };
  enum class Level : std::uint8_t { kDefault, kLinearizable, kQuorum, kLocal };

  Kind kind = Kind::kExecute;
  std::string txn = {};
  // The connection's settings:
  bool reads_stale = false;
  std::optional<Mode> required_mode = {};
  // Of kRead:
  Level level = Level::kDefault;
  bool at_least = false;  // it carries the token of the client's last kRead in the namespace
  std::int64_t count = 0;
  std::int64_t span_ns = 0;
  bool is_stepwise = false;  // of a procedure (sim/machine/txn_procedure.h)

  bool is_procedure() const { return kind >= Kind::kProcedure; }
  bool uses_watches() const {
    return kind == Kind::kExecuteWatched || kind == Kind::kProcedureWatched;
  }
  friend bool operator==(const ConnectionRequest&, const ConnectionRequest&) = default;
};

// Requires: `bytes` is an encoded transaction, and outlives the result.
Txn DecodedTxn(std::string_view bytes);
// The transaction of these operations.
std::string EncodedTxn(const TxnOps& ops);
// A batch of this transaction alone.
std::string BatchOfOne(std::string_view txn);

const char* NameOf(ConnectionRequest::Kind kind);
std::string Render(const ConnectionRequest& request);

}  // namespace quorate::sim
