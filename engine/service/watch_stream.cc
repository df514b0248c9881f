#include "engine/service/watch_stream.h"

#include <iterator>
#include <utility>

#include "engine/base/bytes.h"
#include "engine/base/check.h"

namespace quorate::service {

std::string ResumeToken(std::string_view source, std::int64_t next) {
  std::string token(source);
  Encoder(token).U64(static_cast<std::uint64_t>(next));
  return token;
}

WatchMessage WatchStream::PopPart(std::size_t max_changes) {
  WatchMessage& rest = messages_.front();
  REQUIRE(max_changes > 0);
  REQUIRE(max_changes < rest.changes.size());
  bytes_ -= rest.bytes();
  std::vector<history::SharedChange> changes = std::exchange(rest.changes, {});
  WatchMessage part = rest;
  auto cut = changes.begin() + static_cast<std::ptrdiff_t>(max_changes);
  if (part.kind == WatchMessage::Kind::kChanges) {
    // The first write that is not delivered in full. It is split only if no other precedes it, so a client that drops
    // an incomplete write and resumes with the last token drops nothing else.
    const std::int64_t next = (*cut)->position;
    part.is_partial = changes.front()->position == next;
    while (!part.is_partial && (*std::prev(cut))->position == next) --cut;
    if (part.revision != 0) part.revision = next - 1;
    if (const std::string_view token = rest.resume_token; !token.empty())
      part.resume_token = ResumeToken(token.substr(0, token.size() - sizeof(std::uint64_t)), next);
  }
  part.changes.assign(changes.begin(), cut);
  rest.changes.assign(cut, changes.end());
  bytes_ += rest.bytes();
  return part;
}

}  // namespace quorate::service
