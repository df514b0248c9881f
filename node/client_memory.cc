#include "node/client_memory.h"

#include <algorithm>
#include <functional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"

namespace quorate {
namespace {

constexpr std::size_t kMinReserveBytes = std::size_t{12}
                                         << 20;  // for one client's commands in flight

}  // namespace

ClientMemory::Holder::Holder(ClientMemory& memory)
    : memory_(memory), position_(memory.holders_.insert(memory.holders_.end(), this)) {}

ClientMemory::Holder::~Holder() {
  Release();
  memory_.holders_.erase(position_);
}

void ClientMemory::Holder::Hold(std::size_t bytes) {
  Release();
  bytes_ = bytes;
  memory_.held_bytes_ += bytes;
  if (memory_.held_bytes_ > memory_.limit_bytes()) memory_.EvictLargest();
}

void ClientMemory::Holder::Release() { memory_.held_bytes_ -= std::exchange(bytes_, 0); }

bool ClientMemory::has_spare() const {
  return held_bytes_ + std::max(limit_bytes() / 16, kMinReserveBytes) < limit_bytes();
}

// It frees an eighth more than is needed, so that the holders are not sorted again for the next byte.
void ClientMemory::EvictLargest() {
  std::vector<Holder*> by_size(holders_.begin(), holders_.end());
  std::ranges::stable_sort(by_size, std::greater(), &Holder::counted_bytes);
  for (Holder* const holder : by_size) {
    if (held_bytes_ <= limit_bytes() / 8 * 7) return;
    Evict(*holder,
          absl::StrCat("client buffers exceed client_memory_mb and this client holds the most; ",
                       holder->Describe().advice, ", or raise client_memory_mb"));
  }
}

void ClientMemory::EvictLargestStalled() {
  Holder* largest = nullptr;
  for (Holder* const holder : holders_) {
    const std::size_t to_beat = largest == nullptr ? 0 : largest->counted_bytes();
    if (holder->counted_bytes() > to_beat && !holder->is_draining()) largest = holder;
  }
  if (largest == nullptr) return;
  Evict(*largest,
        "client buffers have reached client_memory_mb and this client does not read its replies; "
        "send smaller pipelines, read while sending, or raise client_memory_mb");
}

void ClientMemory::Evict(Holder& holder, std::string_view why) {
  const Client client = holder.Describe();
  if (client.id) {
    journal_.Say("client.evicted", {{"client", *client.id},
                                    {"address", client.address},
                                    {"held_bytes", holder.counted_bytes()},
                                    {"client_memory_mb", limit_mb_},
                                    {"why", why}});
  } else {
    journal_.Say("client.evicted", {{"address", client.address},
                                    {"held_bytes", holder.counted_bytes()},
                                    {"client_memory_mb", limit_mb_},
                                    {"why", why}});
  }
  holder.Evict();
  holder.Release();
}

}  // namespace quorate
