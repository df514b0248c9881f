// What most tests of this folder include, compiled once.
#include <gtest/gtest.h>

#include "engine/host.h"
