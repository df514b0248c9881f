#include "engine/service/catch_up_reader.h"

#include <utility>

#include "engine/history/index_cache.h"

namespace quorate::service {
namespace {

// One change can need two pages of each span's index in turn.
constexpr int kMaxCatchUpTries = 64;
// Enough for all indexes of a history with the default retention.
constexpr std::size_t kIndexCacheBytes = std::size_t{32} << 20;
constexpr Duration kIndexCacheLifetime = Seconds(30);

}  // namespace

struct CatchUpReader::Progress {
  int failed_tries = 0;  // since one has read a change
  history::IndexCache indexes{kIndexCacheBytes};
  MonoTime indexes_empty_at;
};

CatchUpReader::CatchUpReader() : progress_(std::make_unique<Progress>()) {}

CatchUpReader::~CatchUpReader() = default;

bool CatchUpReader::Resume(RowLoader* loader, MonoTime now, Duration timeout) {
  if (std::exchange(loader_, loader) == nullptr) timer_ = LoadTimer(timeout);
  now_ = now;
  if (now - progress_->indexes_empty_at >= kIndexCacheLifetime) progress_->indexes.Clear();
  if (progress_->indexes.bytes() == 0) progress_->indexes_empty_at = now;
  if (!is_waiting() || timer_.MustWait(*loader_, load_, now)) return false;
  load_ = RowLoader::kNoLoad;
  return true;
}

absl::StatusOr<history::ChangePage> CatchUpReader::Read(const history::StoredState& stored,
                                                        const history::ChangeQuery& query) {
  absl::StatusOr<history::ChangePage> page = history::ChangePage{.next = query.from};
  if (is_waiting()) return page;
  const auto read = [&] { page = history::ReadChanges(stored, query, progress_->indexes); };
  int& failed_tries = progress_->failed_tries;
  if (loader_ == nullptr || failed_tries >= kMaxCatchUpTries) {
    read();
  } else if (!loader_->TryWithoutDisk(read) && page.ok()) {
    const std::uint64_t load = loader_->LoadMissing();
    if (timer_.MustWait(*loader_, load, now_)) {
      load_ = load;
    } else {
      read();
    }
  }
  failed_tries = page.ok() && page->next == query.from ? failed_tries + 1 : 0;
  return page;
}

}  // namespace quorate::service
