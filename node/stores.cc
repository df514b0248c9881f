#include "node/stores.h"

#include <filesystem>
#include <fstream>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/files.h"
#include "storage/buffered_kv.h"
#include "storage/rocks_kv.h"
#include "storage/segment_kv.h"

namespace quorate {
namespace {

constexpr const char* kRefused = "/REFUSED";

}  // namespace

namespace {

absl::Status Init(const Settings& settings, bool is_newcomer) {
  const std::string& data = settings.data;
  std::error_code error;
  std::filesystem::create_directories(data, error);
  if (error) return absl::FailedPreconditionError(absl::StrCat(data, ": ", error.message()));
  const absl::StatusOr<bool> holds = HoldsSegments(data + "/log");
  if (!holds.ok()) return holds.status();
  if (!*holds) std::filesystem::remove(data + "/members", error);
  absl::StatusOr<std::unique_ptr<Kv>> log = OpenSegmentKv(data + "/log");
  if (!log.ok()) return log.status();
  const Identity identity = IdentityOf(settings);
  const absl::Status begun = is_newcomer ? BootstrapNewcomer(**log, identity)
                                         : Bootstrap(**log, identity, MembersOf(settings));
  return begun.ok() ? begun : In(data, begun);
}

}  // namespace

absl::Status InitStores(const Settings& settings) { return Init(settings, false); }
absl::Status InitNewcomer(const Settings& settings) { return Init(settings, true); }

absl::StatusOr<Stores> OpenStores(const Settings& settings) {
  const std::string& data = settings.data;
  const absl::StatusOr<bool> holds = HoldsSegments(data + "/log");
  if (!holds.ok()) return holds.status();
  if (!*holds) {
    return absl::FailedPreconditionError(absl::StrCat(
        data,
        ": holds no data. A new cluster begins with `quorate-node init` on each of its nodes. If "
        "this node has served before, its data is gone: it must not begin anew under its old "
        "number, but may come back under another one, with `quorate-node join`"));
  }
  std::error_code error;
  if (std::filesystem::exists(data + kRefused, error)) {
    return absl::DataLossError(absl::StrCat(data,
                                            ": was put back from an earlier state: the members "
                                            "know of promises that this node has forgotten"));
  }
  Stores stores;
  absl::StatusOr<std::unique_ptr<Kv>> log = OpenSegmentKv(data + "/log");
  if (!log.ok()) return log.status();
  stores.log_kv = *std::move(log);
  // Most of it for single rows, some for the blocks that ranges are read from.
  const std::size_t cache = settings.cache_mb << 20;
  absl::StatusOr<std::unique_ptr<Kv>> map = OpenRocksKv(
      data + "/map", {.cache_bytes = cache / 4, .compression = settings.map_compression});
  if (!map.ok()) return In(data, map.status());
  stores.map_disk = *std::move(map);
  stores.map_kv = std::make_unique<BufferedKv>(*stores.map_disk, cache - cache / 4);
  const Identity identity = IdentityOf(settings);
  absl::StatusOr<MapStore> opened = MapStore::Open(*stores.map_kv, identity);
  if (!opened.ok()) return In(data + "/map", opened.status());
  stores.map = std::make_unique<MapStore>(*std::move(opened));
  absl::StatusOr<RecoveredNode> node =
      RecoverNode(*stores.log_kv, *stores.map, identity, settings.engine.kv);
  if (!node.ok()) return In(data, node.status());
  stores.node.emplace(*std::move(node));
  return stores;
}

void RefuseFromNowOn(const Settings& settings) {
  std::ofstream(settings.data + kRefused) << "This data was put back from an earlier state.\n";
}

}  // namespace quorate
