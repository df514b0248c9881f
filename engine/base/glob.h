// engine/base/glob.h — patterns as clients of Redis write them.
//
// Model: `*` any bytes, `?` one, `[a-z_]` one of these, `[^…]` none of them, `\x` the byte itself. All of the text has to match.
//   Bytes are bytes: a zero is one, too. Cost: at most their lengths multiplied.
// Errors: none; a class that is not closed goes to the end.
#pragma once
#include <cstdint>
#include <string_view>

namespace quorate {

enum class Letters : bool { kAsTheyAre, kOfAnySize };

bool MatchesGlob(std::string_view pattern, std::string_view text,
                 Letters letters = Letters::kAsTheyAre);
// Takes the bytes of the pattern that it visits from `steps`. Once that is 0, the result means nothing.
bool MatchesGlobWithin(std::string_view pattern, std::string_view text, std::uint64_t& steps,
                       Letters letters = Letters::kAsTheyAre);

}  // namespace quorate
