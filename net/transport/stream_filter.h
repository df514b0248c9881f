// net/transport/stream_filter.h — the half of a protocol that runs beside the socket, on an I/O thread.
//
// Model: it turns the client's bytes into records for the other half, and that half's records into bytes for the client. The
//   records are opaque, and the caller must not split one. It may answer the client by itself.
// Threads: one.
#pragma once
#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "engine/base/block_pool.h"

namespace quorate {

class StreamFilter {
 public:
  virtual ~StreamFilter() = default;

  // false: the client speaks another protocol. `input` then has all its bytes, and the filter has no further use.
  // It may pause once `input` has `max_input_bytes`. To continue, call it with no bytes.
  virtual bool Receive(std::string_view bytes, std::size_t max_input_bytes) = 0;
  virtual bool is_paused() const = 0;
  virtual void Send(std::string_view records) = 0;
  // Appends bytes for the client, and stops once `out` has about `max_bytes`. Returns whether there may be more.
  virtual bool Produce(std::string& out, std::size_t max_bytes) = 0;
  // The records for the other half, which the caller removes. Each method above can add some.
  virtual std::string& input() = 0;
  virtual bool wants_input() const = 0;
};

// Called on the thread that uses and destroys the filter, with a pool of that thread.
using StreamFilterFactory = std::function<std::unique_ptr<StreamFilter>(BlockPool& pool)>;

}  // namespace quorate
