// engine/eventual/timeline.h — roughly when the entries of one origin were written, also after its log has dropped them.
//
// Model: consecutive entries form spans, of which only the ends are kept. A span lasts at most 10 ms, or a sixteenth of its age.
// Limits: the number of spans is logarithmic in time: about 500 after a month of continuous writes.
#pragma once
#include <cstddef>
#include <optional>
#include <vector>

#include "engine/eventual/clock.h"

namespace quorate {

class Timeline {
 public:
  struct Span {
    OriginSeq first;
    OriginSeq last;
    Stamp first_stamp;
    Stamp last_stamp;
    friend bool operator==(const Span&, const Span&) = default;
  };

  // Requires: both follow those of the last call. Entries may be left out.
  void Add(OriginSeq seq, Stamp stamp, std::size_t coarsen_every);
  // The span that has this entry, or else the next one.
  std::optional<Span> SpanFrom(OriginSeq seq) const;
  // The end of the last span before this entry; 0: there is none.
  Stamp StampBefore(OriginSeq seq) const;
  std::size_t size() const { return spans_.size(); }

  friend bool operator==(const Timeline&, const Timeline&) = default;

 private:
  void Coarsen();

  std::vector<Span> spans_;
  std::size_t coarsened_size_ = 0;
};

}  // namespace quorate
