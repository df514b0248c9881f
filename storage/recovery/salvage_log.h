// storage/recovery/salvage_log.h — replaces the unreadable entries of one namespace's logs with empty ones.
//
// Model: an entry is lost only if the state does not contain its effect. Later commands of a session that was lost are
//   rewritten without it, so that they still take effect, each once.
// Errors: the store's, except DataLoss.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "engine/record.h"
#include "storage/kv.h"
#include "storage/recovery/salvage_state.h"

namespace quorate {

class LogSalvage {
 public:
  // `log` and `group` must outlive it.
  LogSalvage(Kv& log, const Identity& identity, const RecoveredGroup& group);

  LogSurvey Survey() const;
  absl::Status FillHoles(const SalvagedState& state, std::vector<std::string>& losses);

 private:
  std::optional<Entry> ReadEntry(Index index) const;
  std::optional<OriginEntry> ReadEntry(const RecoveredOrigin& origin, OriginSeq seq) const;
  std::optional<std::string> ReadRow(const std::string& key) const;
  absl::Status WriteRow(const std::string& key, std::string content);
  Term TermAt(Index index) const;
  absl::Status FillRaftLog(const SalvagedState& state, std::vector<std::string>& losses);
  absl::Status FillOriginLog(const RecoveredOrigin& origin, OriginSeq in_state,
                             std::vector<std::string>& losses);

  Kv& log_;
  const std::uint32_t seed_;
  const RecoveredGroup& group_;
};

}  // namespace quorate
