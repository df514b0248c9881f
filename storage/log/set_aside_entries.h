// storage/log/set_aside_entries.h — takes entries back from segments that were set aside as damaged.
//
// Model: no waiting proves that a file will never read again, and its entries may have no other copy. So repair keeps a
//   damaged segment until the log is whole. Only entries that the log's metadata lists and that it lacks are taken.
// Errors: those of the files and of the log's writes. Threads: none.
#pragma once
#include "storage/kv.h"
#include "storage/log/segment_files.h"

namespace quorate {

// `set_aside`: a file that was set aside later has a greater ID. What is taken is durable on return.
absl::Status TakeBackEntries(SegmentFiles& set_aside, Kv& log);

}  // namespace quorate
