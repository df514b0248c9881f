#include "engine/eventual/log_ends.h"

#include <algorithm>
#include <utility>

namespace quorate {

void Encode(const std::vector<OriginEnd>& ends, Encoder& encoder) {
  encoder.Varint(ends.size());
  for (const OriginEnd& end : ends) {
    Encode(end.origin, encoder);
    encoder.Varint(end.place.seq.value());
    encoder.U64(end.place.stamp.value());
    encoder.U64(end.place.chain.value);
  }
}

std::vector<OriginEnd> DecodeOriginEnds(Decoder& decoder) {
  constexpr std::size_t kMinEndBytes = 18;
  std::vector<OriginEnd> ends;
  for (std::uint64_t left = decoder.CountOf(kMinEndBytes); left > 0 && decoder.ok(); --left) {
    const OriginEnd end{DecodeWriter(decoder),
                        {OriginSeq(decoder.Varint()), Stamp(decoder.U64()), Digest{decoder.U64()}}};
    if (!ends.empty() && ends.back().origin >= end.origin) decoder.Fail();
    ends.push_back(end);
  }
  return ends;
}

OriginPlace LogEnds::Of(WriterId writer) const {
  const auto found = std::ranges::lower_bound(ends_, writer, {}, &OriginEnd::origin);
  if (found != ends_.end() && found->origin == writer) return found->place;
  const bool is_forgotten = std::ranges::any_of(forgotten_, [&](const WriterId& latest) {
    return latest.origin == writer.origin && writer <= latest;
  });
  return is_forgotten ? kForgotten : OriginPlace();
}

bool LogEnds::HasSuccessorOf(WriterId writer) const {
  const auto found = std::ranges::upper_bound(ends_, writer, {}, &OriginEnd::origin);
  return found != ends_.end() && found->origin.origin == writer.origin;
}

void LogEnds::Set(WriterId writer, const OriginPlace& place) {
  if (Of(writer) == kForgotten) return;
  latest_ = std::max(latest_, place.stamp);
  const auto found = std::ranges::lower_bound(ends_, writer, {}, &OriginEnd::origin);
  if (found != ends_.end() && found->origin == writer) {
    found->place = place;
    return;
  }
  ends_.insert(found, {writer, place});
  CountWriters();
}

void LogEnds::KeepLatest(std::size_t count) {
  std::vector<OriginEnd> kept;
  for (std::size_t i = 0; i < ends_.size(); ++i) {
    const WriterId writer = ends_[i].origin;
    if (i + count >= ends_.size() || ends_[i + count].origin.origin != writer.origin) {
      kept.push_back(ends_[i]);
      continue;
    }
    std::erase_if(forgotten_, [&](const WriterId& one) { return one.origin == writer.origin; });
    forgotten_.push_back(writer);
  }
  ends_ = std::move(kept);
  CountWriters();
}

void LogEnds::CountWriters() {
  max_writers_ = 0;
  for (std::size_t i = 0; i < ends_.size(); ++i) {
    if (ends_[i - max_writers_].origin.origin == ends_[i].origin.origin) ++max_writers_;
  }
}

void LogEnds::Encode(Encoder& encoder) const {
  quorate::Encode(ends_, encoder);
  encoder.Varint(forgotten_.size());
  for (const WriterId writer : forgotten_) quorate::Encode(writer, encoder);
  encoder.U64(latest_.value());
}

LogEnds LogEnds::Decode(Decoder& decoder) {
  LogEnds table;
  table.ends_ = DecodeOriginEnds(decoder);
  for (std::uint64_t left = decoder.CountOf(1); left > 0 && decoder.ok(); --left)
    table.forgotten_.push_back(DecodeWriter(decoder));
  table.latest_ = Stamp(decoder.U64());
  table.CountWriters();
  return table;
}

}  // namespace quorate
