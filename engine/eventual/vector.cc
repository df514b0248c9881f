#include "engine/eventual/vector.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"

namespace quorate {
namespace {

// Stands in the first pair, in place of a writer.
constexpr std::uint64_t kSealCode = 2 * kWriterHasBoot;

bool IsBefore(const OriginAt& at, const WriterId& origin) { return at.origin < origin; }

}  // namespace

VersionVector::VersionVector(std::shared_ptr<const SealedLogs> sealed)
    : seal_(sealed ? sealed->index : Index()), sealed_(std::move(sealed)) {}

OriginSeq VersionVector::Of(WriterId origin) const {
  const auto at = std::lower_bound(at_.begin(), at_.end(), origin, IsBefore);
  if (at != at_.end() && at->origin == origin) return at->seq;
  return sealed_ ? sealed_->ends.Of(origin).seq : OriginSeq();
}

void VersionVector::Advance(WriterId origin, OriginSeq seq) {
  REQUIRE(seq == Next(Of(origin)));
  Raise(origin, seq);
}

void VersionVector::Raise(WriterId origin, OriginSeq seq) {
  if (seq == OriginSeq()) return;
  const auto at = std::lower_bound(at_.begin(), at_.end(), origin, IsBefore);
  if (at != at_.end() && at->origin == origin) {
    at->seq = std::max(at->seq, seq);
  } else if (!sealed_ || seq > sealed_->ends.Of(origin).seq) {
    at_.insert(at, OriginAt{origin, seq});
  }
}

void VersionVector::Join(const VersionVector& other) {
  seal_ = std::max(seal_, other.seal_);
  TakeTableOf(other);
  for (const OriginAt& at : other.at_) Raise(at.origin, at.seq);
}

void VersionVector::Meet(const VersionVector& other) {
  VersionVector common(table_index() < other.table_index() ? sealed_ : other.sealed_);
  common.seal_ = std::min(seal_, other.seal_);
  for (const OriginAt& at : at_) common.Raise(at.origin, std::min(at.seq, other.Of(at.origin)));
  for (const OriginAt& at : other.at_) common.Raise(at.origin, std::min(at.seq, Of(at.origin)));
  *this = std::move(common);
}

bool VersionVector::Covers(const VersionVector& other) const {
  return seal_ >= other.seal_ && std::all_of(other.at_.begin(), other.at_.end(),
                                             [&](const OriginAt& at) { return Holds(at); });
}

std::uint64_t VersionVector::MissingOf(const VersionVector& other) const {
  std::uint64_t missing = 0;
  for (const OriginAt& at : other.at_) {
    const OriginSeq own = Of(at.origin);
    if (at.seq > own) missing += at.seq.value() - own.value();
  }
  return missing;
}

OriginPlace VersionVector::SealedEndOf(WriterId origin) const {
  return sealed_ ? sealed_->ends.Of(origin) : OriginPlace();
}

void VersionVector::Resolve(const VersionVector& known) {
  if (seal_ >= known.table_index()) TakeTableOf(known);
}

void VersionVector::TakeTableOf(const VersionVector& other) {
  if (other.table_index() <= table_index()) return;
  INVARIANT(other.table_index() <= seal_);  // or the vector would claim entries that it lacks
  sealed_ = other.sealed_;
  at_.erase(
      std::remove_if(at_.begin(), at_.end(),
                     [&](const OriginAt& at) { return at.seq <= sealed_->ends.Of(at.origin).seq; }),
      at_.end());
}

VersionVector VersionVector::Expanded() const {
  VersionVector all;
  if (sealed_) {
    for (const OriginEnd& end : sealed_->ends.ends()) all.Raise(end.origin, end.place.seq);
  }
  for (const OriginAt& at : at_) all.Raise(at.origin, at.seq);
  return all;
}

void VersionVector::List(WriterId origin) {
  const OriginSeq seq = Of(origin);
  const auto at = std::lower_bound(at_.begin(), at_.end(), origin, IsBefore);
  if (seq != OriginSeq() && (at == at_.end() || at->origin != origin))
    at_.insert(at, OriginAt{origin, seq});
}

Digest VersionVector::digest() const {
  Digest digest{seal_.value()};
  for (const OriginAt& at : at_) {
    const std::uint64_t writer = at.origin.origin.value() ^ at.origin.boot.value();
    digest = Chain(Chain(digest, writer), at.seq.value());
  }
  return digest;
}

void Encode(const VersionVector& vector, Encoder& encoder) {
  const bool has_seal = vector.seal() != Index();
  encoder.Varint(vector.origins().size() + (has_seal ? 1 : 0));
  if (has_seal) {
    encoder.Varint(kSealCode);
    encoder.Varint(vector.seal().value());
  }
  for (const OriginAt& at : vector.origins()) {
    Encode(at.origin, encoder);
    encoder.Varint(at.seq.value());
  }
}

VersionVector DecodeVector(Decoder& decoder) {
  VersionVector vector;
  for (std::uint64_t left = decoder.CountOf(2); left > 0 && decoder.ok(); --left) {
    const std::uint64_t code = decoder.Varint();
    if (code == kSealCode && vector.empty()) {
      vector.seal_ = Index(decoder.Varint());
      if (vector.empty()) decoder.Fail();
      continue;
    }
    const OriginAt at{DecodeWriter(code, decoder), OriginSeq(decoder.Varint())};
    if (at.seq == OriginSeq() || (!vector.at_.empty() && vector.at_.back().origin >= at.origin))
      decoder.Fail();
    vector.at_.push_back(at);
  }
  if (!decoder.ok()) vector = {};
  return vector;
}

std::string Render(const VersionVector& vector) {
  std::string out = vector.seal() == Index() ? "{" : absl::StrCat("{seal:", vector.seal().value());
  for (const OriginAt& at : vector.origins())
    absl::StrAppend(&out, out.size() > 1 ? " " : "", Render(at.origin), ":", at.seq.value());
  return out + "}";
}

}  // namespace quorate
