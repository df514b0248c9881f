// storage/log/entry_survey.h — checks the entry rows of a log store that has outlines.
//
// Model: the other rows say exactly which entries there are. An entry whose row is missing, corrupt or stale is
//   *unreadable*, which peers can repair. A row that belongs to no entry is left over from a delete that damage has undone.
// Errors: DataLoss if an entry of the system group is unreadable, because a node cannot reach its peers without the catalogue.
#pragma once
#include <cstdint>
#include <map>
#include <tuple>

#include "storage/keys.h"
#include "storage/log/log_image.h"

namespace quorate {

class EntrySurvey {
 public:
  // Requires: `image` has everything but its entries, and outlives the survey.
  EntrySurvey(LogImage& image, std::uint32_t seed);

  void OnRow(const LogKey& key, const KvRow& row);
  // Fills in the image's sizes and damage.
  absl::Status Finish();

 private:
  struct Log {
    std::size_t group = 0;  // in the image
    std::uint64_t start = 0;
    std::vector<std::uint32_t> sizes;  // by entry
  };

  // The payload's size; nullopt: the entry is unreadable.
  std::optional<std::size_t> SizeOf(const Log& log, const LogKey& key, const KvRow& row) const;

  LogImage& image_;
  std::uint32_t seed_;
  std::map<std::tuple<GroupId, std::uint32_t, WriterId>, Log> logs_;
};

}  // namespace quorate
