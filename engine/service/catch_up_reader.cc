#include "engine/service/catch_up_reader.h"

#include <utility>

namespace quorate::service {
namespace {

// One change can need a page of each span's index in turn.
constexpr int kMaxCatchUpTries = 32;

}  // namespace

bool CatchUpReader::Resume(RowLoader* loader, MonoTime now, Duration timeout) {
  if (std::exchange(loader_, loader) == nullptr) timer_ = LoadTimer(timeout);
  now_ = now;
  if (!is_waiting() || timer_.MustWait(*loader_, load_, now)) return false;
  load_ = RowLoader::kNoLoad;
  return true;
}

absl::StatusOr<history::ChangePage> CatchUpReader::Read(const history::StoredState& stored,
                                                        const history::ChangeQuery& query) {
  absl::StatusOr<history::ChangePage> page = history::ChangePage{.next = query.from};
  if (is_waiting()) return page;
  const auto read = [&] { page = history::ReadChanges(stored, query); };
  if (loader_ == nullptr || failed_tries_ >= kMaxCatchUpTries) {
    read();
  } else if (!loader_->TryWithoutDisk(read) && page.ok()) {
    const std::uint64_t load = loader_->LoadMissing();
    if (timer_.MustWait(*loader_, load, now_)) {
      load_ = load;
    } else {
      read();
    }
  }
  failed_tries_ = page.ok() && page->next == query.from ? failed_tries_ + 1 : 0;
  return page;
}

}  // namespace quorate::service
