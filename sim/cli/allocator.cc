// sim/cli/allocator.cc — `operator new` and `operator delete` of quorate-sim.
//
// Model: a simulation allocates and frees millions of small objects. Each size class has a free list, and takes new
//   blocks from spans of one reserved address range. Larger objects come from malloc, and so does everything once the
//   range is used up, if the address space is limited, or if MALLOC_PERTURB_ is set.
// Invariants: a span belongs to one size class for good. Addresses never affect a run.
// Threads: none. The simulator's workers are processes.
#include <malloc.h>
#include <sys/mman.h>
#include <sys/resource.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <new>
#include <string_view>

namespace quorate::sim {
namespace {

class SmallObjectPool {
 public:
  // nullptr: the caller must use malloc.
  void* Allocate(std::size_t bytes) {
    if (bytes > kMaxObjectBytes) return nullptr;
    const std::size_t size_class = (std::max<std::size_t>(bytes, 1) + kAlignment - 1) / kAlignment;
    Block* const block = free_[size_class];
    if (block == nullptr) [[unlikely]]
      return AllocateUnused(size_class);
    free_[size_class] = block->next;
    __builtin_prefetch(block->next);
    return block;
  }

  // false: `object` is not from this pool.
  bool Free(void* object) {
    const std::uintptr_t offset =
        reinterpret_cast<std::uintptr_t>(object) - reinterpret_cast<std::uintptr_t>(range_);
    if (offset >= used_bytes_) return false;
    Block*& first = free_[class_of_span_[offset / kSpanBytes]];
    first = ::new (object) Block{first};
    return true;
  }

 private:
  static constexpr std::size_t kAlignment = __STDCPP_DEFAULT_NEW_ALIGNMENT__;
  static constexpr std::size_t kMaxObjectBytes = 1024;
  static constexpr std::size_t kClasses = kMaxObjectBytes / kAlignment + 1;
  static constexpr std::size_t kSpanBytes = std::size_t{16} << 10;
  static constexpr std::size_t kRangeBytes = std::size_t{1} << 30;

  struct Block {
    Block* next;
  };
  // The part of a size class's latest span that was never allocated.
  struct Unused {
    char* begin = nullptr;
    std::size_t bytes = 0;
  };

  [[gnu::noinline]] void* AllocateUnused(std::size_t size_class) {
    const std::size_t bytes = size_class * kAlignment;
    Unused& unused = unused_[size_class];
    if (unused.bytes < bytes) {
      if (!initialized_) Reserve();
      if (range_ == nullptr || used_bytes_ == kRangeBytes) return nullptr;
      class_of_span_[used_bytes_ / kSpanBytes] = static_cast<std::uint8_t>(size_class);
      unused = {range_ + used_bytes_, kSpanBytes};
      used_bytes_ += kSpanBytes;
    }
    void* const object = unused.begin;
    unused = {unused.begin + bytes, unused.bytes - bytes};
    return object;
  }

  void Reserve() {
    initialized_ = true;
    // Determinism reruns rely on malloc to fill new and freed memory (twins.h).
    const char* const fill = std::getenv("MALLOC_PERTURB_");
    if (fill != nullptr && std::string_view(fill) != "0") return;
    // The unused part of the range would count against these limits.
    for (const auto resource : {RLIMIT_AS, RLIMIT_DATA}) {
      rlimit limit{};
      if (getrlimit(resource, &limit) != 0 || limit.rlim_cur != RLIM_INFINITY) return;
    }
    void* const range = mmap(nullptr, kRangeBytes, PROT_READ | PROT_WRITE,
                             MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (range == MAP_FAILED) return;
    range_ = static_cast<char*>(range);
    madvise(range, kRangeBytes, MADV_HUGEPAGE);  // only a hint
#ifdef __GLIBC__
    // Otherwise malloc returns its memory after each run, and the next run faults it in again.
    mallopt(M_MMAP_THRESHOLD, 4 << 20);
    mallopt(M_TRIM_THRESHOLD, 32 << 20);
#endif
  }

  char* range_ = nullptr;
  std::size_t used_bytes_ = 0;
  bool initialized_ = false;
  std::array<Block*, kClasses> free_{};
  std::array<Unused, kClasses> unused_{};
  std::array<std::uint8_t, kRangeBytes / kSpanBytes> class_of_span_{};
};

constinit SmallObjectPool small_objects;

}  // namespace
}  // namespace quorate::sim

void* operator new(std::size_t bytes) {
  void* object = quorate::sim::small_objects.Allocate(bytes);
  if (object == nullptr) object = std::malloc(std::max<std::size_t>(bytes, 1));
  if (object == nullptr) throw std::bad_alloc();
  return object;
}

void operator delete(void* object) noexcept {
  if (!quorate::sim::small_objects.Free(object)) std::free(object);
}

void operator delete(void* object, std::size_t /*bytes*/) noexcept { operator delete(object); }
