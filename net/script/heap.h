// net/script/heap.h — memory blocks that are all freed with their owner, whatever state their user was left in.
#pragma once
#include <cstddef>

namespace quorate::script {

class Heap {
 public:
  Heap() = default;
  ~Heap();
  Heap(const Heap&) = delete;
  Heap& operator=(const Heap&) = delete;

  // Like realloc; a size of 0 frees the block. The watchdog does not interrupt it.
  void* Reallocate(void* block, std::size_t size);

 private:
  // Precedes each block.
  struct alignas(std::max_align_t) Link {
    Link* previous;
    Link* next;
  };

  Link ring_{&ring_, &ring_};
};

}  // namespace quorate::script
