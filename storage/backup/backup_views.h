// storage/backup/backup_views.h — the point-in-time views of namespaces that backups are reading from this node.
//
// Model: a connection has at most one view, and reads it page by page. Later writes, a mode switch or a drop of the
//   namespace do not change it. The last page is returned only if the rows match the namespace's digest. Leases come first.
// Limits: a view keeps the write buffer of its moment in memory and deleted rows on disk, so there are few of them, and
//   one that is not read expires.
// Errors: the message is the reply to the client. Threads: one.
#pragma once
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "engine/api/node_view.h"
#include "engine/api/request.h"

namespace quorate {

class BackupViews {
 public:
  // `node` must outlive the object.
  explicit BackupViews(const NodeView& node) : node_(node) {}

  // Replaces the connection's view. Keys that have expired by `clock` are left out.
  // Requires: the node has a state of the group.
  absl::Status Open(service::ConnectionId connection, GroupId group, const TxnClock& clock,
                    MonoTime now);
  // The next page (storage/backup/backup_rows.h), which may be empty. nullopt at the end, which closes the view, as does an error.
  absl::StatusOr<std::optional<std::string>> Read(service::ConnectionId connection, MonoTime now);
  void Close(service::ConnectionId connection) { views_.erase(connection); }
  void CloseIdle(MonoTime now);

 private:
  struct View {
    std::unique_ptr<MapReader> reader;
    TxnClock clock;
    std::uint64_t unread_digest = 0;  // the sum over the rows from `next` on
    MonoTime last_use;
    std::optional<std::string> next = std::string();  // nullopt: all rows are read
    std::optional<history::State> history = {};       // `leases` counts those that are unread
    bool is_in_leases = false;                        // `next` is the key of a lease
  };

  static absl::StatusOr<std::string> ReadLeases(View& view, std::string_view from);
  static absl::StatusOr<std::string> ReadPage(View& view, std::string_view from);

  const NodeView& node_;
  std::map<service::ConnectionId, View> views_;
};

}  // namespace quorate
