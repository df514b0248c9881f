// net/resp/string_commands.h — Redis's commands on parts of a value, on floating-point numbers, and on two keys.
//
// Model: those that only read are translations (data_commands.h). The others are computations (computation.h).
#pragma once
#include "net/resp/computation.h"

namespace quorate {

// nullopt: it is no number, or NaN.
std::optional<long double> ParseRedisFloat(std::string_view word);
// Without an exponent or trailing zeros.
std::string RedisFloatText(long double number);

OpsFormatter TranslateGetRange(Words words, TxnDraft& draft);
OpsFormatter TranslateGetBit(Words words, TxnDraft& draft);
OpsFormatter TranslateBitCount(Words words, TxnDraft& draft);

void ComputeSetRange(Computation& call, Words words);
void ComputeSetBit(Computation& call, Words words);
void ComputeIncrementByFloat(Computation& call, Words words);
void ComputeRenameNx(Computation& call, Words words);
void ComputeCopy(Computation& call, Words words);
void ComputeTime(Computation& call, Words words);

}  // namespace quorate
