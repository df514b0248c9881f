// What most tests of this folder include, compiled once.
#include <gtest/gtest.h>

#include "sim/check/invariants.h"
#include "sim/scenario/scenario.h"
#include "sim/world/run.h"
