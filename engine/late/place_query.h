// engine/late/place_query.h — how an absentee learns whether its short copy of a log is of the decided branch.
//
// Model: a cursor proves nothing about a log that ends before it. So the other members keep the logs of an era while it has
//   debtors, and report the place of a given entry. The query is a `RepairRequest` for an origin's entry with a term, which such
//   an entry otherwise lacks. The reply has the place in `batch.before`, or {} if its sender cannot tell.
// Needs cluster version 6. Source: docs/internals/late-writes.md.
#pragma once
#include "engine/late/late_reader.h"
#include "engine/repair/message.h"

namespace quorate {

inline LogPosition PlaceQuery(const LateLogId& id, OriginSeq seq) {
  return {id.era, id.origin, seq.value(), Term(1)};
}

inline bool IsPlaceQuery(const LogPosition& position) {
  return position.origin != OriginId() && position.term != Term();
}

}  // namespace quorate
