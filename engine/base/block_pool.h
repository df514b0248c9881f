// engine/base/block_pool.h — keeps small blocks of memory for the next request.
//
// Model: requests arrive in batches that are larger than the allocator's thread cache, and each needs the same few blocks.
//   A freed block goes onto a list for its size, and comes back from there in a few instructions.
// Limits: it keeps at most `kMaxKeptBytes`; then it frees all, so that sizes that are no longer used do not stay.
// Ownership: the pool must outlive its blocks. Threads: one.
#pragma once
#include <array>
#include <cstddef>

namespace quorate {

class BlockPool {
 public:
  static constexpr std::size_t kMaxKeptBytes = std::size_t{4} << 20;

  BlockPool() = default;
  ~BlockPool() { Clear(); }
  BlockPool(const BlockPool&) = delete;
  BlockPool& operator=(const BlockPool&) = delete;

  // Aligned as by `new`.
  void* Allocate(std::size_t bytes);
  // `bytes`: as allocated.
  void Free(void* block, std::size_t bytes);

  // For callers that do not know a block's size or pool when they free it. These accept nullptr.
  void* AllocateTagged(std::size_t bytes);
  void* ResizeTagged(void* block, std::size_t bytes);
  static void FreeTagged(void* block);

  std::size_t kept_bytes() const { return kept_bytes_; }

 private:
  static constexpr std::size_t kStepBytes = 32;
  static constexpr std::size_t kSizes = 64;  // larger blocks are not kept

  struct Kept {
    Kept* next;
  };
  struct alignas(std::max_align_t) Tag {
    BlockPool* pool;
    std::size_t bytes;
  };

  void Clear();

  std::array<Kept*, kSizes> kept_ = {};
  std::size_t kept_bytes_ = 0;
};

// For standard containers.
template <class T>
class PoolAllocator {
 public:
  using value_type = T;

  explicit PoolAllocator(BlockPool& pool) : pool_(&pool) {}
  template <class Other>
  PoolAllocator(const PoolAllocator<Other>& other) : pool_(&other.pool()) {}

  // NOLINTBEGIN(bugprone-sizeof-expression)
  T* allocate(std::size_t count) { return static_cast<T*>(pool_->Allocate(count * sizeof(T))); }
  void deallocate(T* block, std::size_t count) { pool_->Free(block, count * sizeof(T)); }
  // NOLINTEND(bugprone-sizeof-expression)

  BlockPool& pool() const { return *pool_; }
  friend bool operator==(const PoolAllocator&, const PoolAllocator&) = default;

 private:
  BlockPool* pool_;
};

}  // namespace quorate
