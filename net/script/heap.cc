#include "net/script/heap.h"

#include <cstdlib>
#include <utility>

#include "net/script/watchdog.h"

namespace quorate::script {

Heap::~Heap() {
  for (Link* link = ring_.next; link != &ring_;) std::free(std::exchange(link, link->next));
}

void* Heap::Reallocate(void* block, std::size_t size) {
  if (block == nullptr && size == 0) return nullptr;
  const Uninterruptible section;
  Link* const old = block == nullptr ? nullptr : static_cast<Link*>(block) - 1;
  const Link neighbours = old == nullptr ? Link{&ring_, ring_.next} : *old;
  if (size == 0) {
    neighbours.previous->next = neighbours.next;
    neighbours.next->previous = neighbours.previous;
    std::free(old);
    return nullptr;
  }
  auto* const link = static_cast<Link*>(std::realloc(old, sizeof(Link) + size));
  if (link == nullptr) return nullptr;
  *link = neighbours;
  neighbours.previous->next = link;
  neighbours.next->previous = link;
  return link + 1;
}

}  // namespace quorate::script
