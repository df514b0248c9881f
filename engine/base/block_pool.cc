#include "engine/base/block_pool.h"

#include <algorithm>
#include <cstring>
#include <new>
#include <utility>

#ifdef __has_feature
#if __has_feature(address_sanitizer)
#define QUORATE_ADDRESS_SANITIZER
#endif
#endif

namespace quorate {
namespace {

// A block that is kept would hide its use after `Free`.
#if defined(QUORATE_ADDRESS_SANITIZER) || defined(__SANITIZE_ADDRESS__)
constexpr bool kKeepsBlocks = false;
#else
constexpr bool kKeepsBlocks = true;
#endif

}  // namespace

void* BlockPool::Allocate(std::size_t bytes) {
  const std::size_t size = (bytes - 1) / kStepBytes;  // 0 bytes wrap around
  if (!kKeepsBlocks || size >= kSizes) return ::operator new(bytes);
  if (kept_[size] == nullptr) return ::operator new((size + 1) * kStepBytes);
  kept_bytes_ -= (size + 1) * kStepBytes;
  return std::exchange(kept_[size], kept_[size]->next);
}

void BlockPool::Free(void* block, std::size_t bytes) {
  const std::size_t size = (bytes - 1) / kStepBytes;
  if (!kKeepsBlocks || size >= kSizes) return ::operator delete(block);
  kept_[size] = new (block) Kept{kept_[size]};
  kept_bytes_ += (size + 1) * kStepBytes;
  if (kept_bytes_ > kMaxKeptBytes) Clear();
}

void* BlockPool::AllocateTagged(std::size_t bytes) {
  return new (Allocate(sizeof(Tag) + bytes)) Tag{this, bytes} + 1;
}

void* BlockPool::ResizeTagged(void* block, std::size_t bytes) {
  void* const resized = AllocateTagged(bytes);
  if (block == nullptr) return resized;
  std::memcpy(resized, block, std::min(bytes, (static_cast<Tag*>(block) - 1)->bytes));
  FreeTagged(block);
  return resized;
}

void BlockPool::FreeTagged(void* block) {
  if (block == nullptr) return;
  Tag* const tag = static_cast<Tag*>(block) - 1;
  tag->pool->Free(tag, sizeof(Tag) + tag->bytes);
}

[[gnu::noinline]] void BlockPool::Clear() {
  for (Kept*& first : kept_) {
    while (first != nullptr) ::operator delete(std::exchange(first, first->next));
  }
  kept_bytes_ = 0;
}

}  // namespace quorate
