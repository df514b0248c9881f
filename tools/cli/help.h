// tools/cli/help.h — what each verb does, in one table.
#pragma once
#include <string>
#include <vector>

#include "engine/base/arguments.h"

namespace quorate::cli {

// That of the longest verb that the words begin with; nullptr: there is none.
const HelpTopic* FindTopic(const std::vector<std::string>& words);
std::string HelpOf(const HelpTopic& topic);
std::string HelpOfAll();

}  // namespace quorate::cli
