// tests/property/check.h — runs a property, and fails if its cases never reach what it claims to cover.
//
// Model: a *mark* is the name of a `SOMETIMES`, in the engine or in these tests. A property lists the marks that some
//   case must reach. The engine's assertions throw, so the case that breaks one shrinks.
#pragma once
#include <functional>
#include <string_view>
#include <vector>

#include <gtest/gtest.h>
#include <rapidcheck.h>

#include "engine/base/check.h"

namespace quorate::property {

// Call it in a TEST. It requires no marks if RC_PARAMS reproduces a case, or asks for too few cases to reach them reliably.
void Check(const std::vector<std::string_view>& marks, const std::function<void()>& property);

}  // namespace quorate::property
