#include "engine/service/catch_up_reader.h"

#include <utility>

#include "engine/history/index_cache.h"

namespace quorate::service {
namespace {

constexpr Duration kIndexCacheLifetime = Seconds(30);

}  // namespace

struct CatchUpReader::Progress {
  history::IndexCache indexes;
  std::size_t failed_tries = 0;  // since one has read a change
  MonoTime indexes_empty_at = {};
};

CatchUpReader::CatchUpReader(const Options& options)
    : max_tries_(options.max_catch_up_tries),
      progress_(
          std::make_unique<Progress>(Progress{history::IndexCache(options.index_cache_bytes)})) {}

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
  std::size_t& failed_tries = progress_->failed_tries;
  if (loader_ == nullptr || failed_tries >= max_tries_) {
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
