// engine/eventual/log_ends.h — a table of places in origin logs: where sealed logs end, or how far late writes are decided.
//
// Model: a restored node can offer any old log again. The table tells which of its entries are new. To stay small, it may
//   *forget* an origin's oldest writers; all their entries then count as delivered.
// Stored: do not change the layout. Errors: a failed decoder for malformed bytes.
#pragma once
#include <cstddef>
#include <cstdint>
#include <vector>

#include "engine/base/writer_id.h"
#include "engine/eventual/clock.h"

namespace quorate {

// A place in an origin's log: after the entry `seq`, whose stamp and chain these are. {} = before the first one.
struct OriginPlace {
  OriginSeq seq;
  Stamp stamp;
  Digest chain;
  friend bool operator==(const OriginPlace&, const OriginPlace&) = default;
};

struct OriginEnd {
  WriterId origin;
  OriginPlace place;
  friend bool operator==(const OriginEnd&, const OriginEnd&) = default;
};

void Encode(const std::vector<OriginEnd>& ends, Encoder& encoder);
// Fails the decoder unless the writers ascend.
std::vector<OriginEnd> DecodeOriginEnds(Decoder& decoder);

class LogEnds {
 public:
  static constexpr OriginPlace kForgotten{OriginSeq(~std::uint64_t{0}), Stamp(~std::uint64_t{0}),
                                          Digest()};

  // {} if it has none.
  OriginPlace Of(WriterId writer) const;
  // Whether it has a later writer of the same origin.
  bool HasSuccessorOf(WriterId writer) const;
  // No effect on a forgotten writer.
  void Set(WriterId writer, const OriginPlace& place);
  // Forgets all but the latest `count` writers of each origin.
  void KeepLatest(std::size_t count);

  // In ascending order.
  const std::vector<OriginEnd>& ends() const { return ends_; }
  // The greatest timestamp that was ever set.
  Stamp latest() const { return latest_; }
  // The most writers that one origin has.
  std::size_t max_writers() const { return max_writers_; }

  void Encode(Encoder& encoder) const;
  static LogEnds Decode(Decoder& decoder);
  friend bool operator==(const LogEnds&, const LogEnds&) = default;

 private:
  void CountWriters();

  std::vector<OriginEnd> ends_;
  std::vector<WriterId> forgotten_;  // the latest one of each origin
  Stamp latest_;
  std::size_t max_writers_ = 0;
};

}  // namespace quorate
