// node/random.h — random numbers for identities, from the kernel.
//
// std::random_device prefers the instruction RDSEED, which returns zeros on some processors.
// Errors: none. Early in a machine's boot, a call waits until the kernel has entropy. Threads: any.
#pragma once
#include <sys/random.h>

#include <cerrno>
#include <concepts>

#include "engine/base/check.h"

namespace quorate {

template <std::unsigned_integral Number>
Number DrawRandom() {
  Number number = 0;
  while (getrandom(&number, sizeof number, 0) < 0) REQUIRE(errno == EINTR);
  return number;
}

}  // namespace quorate
