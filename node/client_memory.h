// node/client_memory.h — one budget, `client_memory_mb`, for the buffers of all clients of all protocols.
//
// Model: each connection is a holder, and reports its size whenever that may have changed. Above the limit, the largest
//   holders are closed until 7/8 of the limit is in use. Each eviction is logged.
// Threads: one.
#pragma once
#include <cstddef>
#include <cstdint>
#include <list>
#include <optional>
#include <string>
#include <string_view>

#include "node/journal.h"

namespace quorate {

class ClientMemory {
 public:
  // For the log.
  struct Client {
    std::string address;
    const char* advice = "";               // how it could use less memory
    std::optional<std::uint64_t> id = {};  // its CLIENT ID
  };

  class Holder {
   public:
    // `memory` must outlive the holder.
    explicit Holder(ClientMemory& memory);
    virtual ~Holder();
    Holder(const Holder&) = delete;
    Holder& operator=(const Holder&) = delete;

    // May evict any holder, including this one.
    void Hold(std::size_t bytes);
    // Its connection is closed.
    void Release();
    std::size_t counted_bytes() const { return bytes_; }

    virtual Client Describe() const = 0;
    // Closes the connection. It must not destroy any holder: a server may be using it.
    virtual void Evict() = 0;
    // Whether its client is known to be reading its replies, so that its memory will be freed anyway.
    virtual bool is_draining() const { return false; }

   private:
    ClientMemory& memory_;
    const std::list<Holder*>::iterator position_;
    std::size_t bytes_ = 0;
  };

  // `journal` must outlive the object.
  ClientMemory(Journal& journal, std::uint64_t limit_mb) : journal_(journal), limit_mb_(limit_mb) {}

  // Whether the reserve for requests in flight is untouched.
  bool has_spare() const;
  // For a client that waits for spare memory: evicts the largest holder that is not draining, if there is one.
  void EvictLargestStalled();

 private:
  std::size_t limit_bytes() const { return limit_mb_ << 20; }
  void EvictLargest();
  void Evict(Holder& holder, std::string_view why);

  Journal& journal_;
  const std::uint64_t limit_mb_;
  std::list<Holder*> holders_;
  std::size_t held_bytes_ = 0;
};

}  // namespace quorate
