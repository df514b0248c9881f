// engine/history/range_rows.h — filters, sorts and limits the rows of a `Read`, which may arrive in several pages.
//
// Model: rows are added in key order. Only those that can still be part of the result are kept.
#pragma once
#include <vector>

#include "engine/history/request.h"

namespace quorate::history {

bool IsInKeyOrder(const Read& read);
// Whether a further key could change the rows of the result.
bool WantsMoreRows(const Read& read, const std::vector<KeyValue>& rows);
// Requires: WantsMoreRows.
void AddRow(const Read& read, KeyValue row, std::vector<KeyValue>& rows);
// After the last row.
void FinishRows(const Read& read, StepResult& result);

}  // namespace quorate::history
