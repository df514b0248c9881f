#include "storage/recovery/salvage.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "storage/log/log_image.h"
#include "storage/recovery/salvage_log.h"
#include "storage/recovery/salvage_state.h"
#include "storage/state/buffered_kv.h"

namespace quorate {
namespace {

class ReadOnlyKv final : public Kv {
 public:
  explicit ReadOnlyKv(const Kv& kv) : kv_(kv) {}

  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override {
    return kv_.Get(key);
  }
  absl::StatusOr<KvPage> Scan(std::string_view from, std::optional<std::string_view> to,
                              KvLimit limit) const override {
    return kv_.Scan(from, to, limit);
  }
  absl::StatusOr<std::unique_ptr<KvReader>> Pin(std::string_view from,
                                                std::optional<std::string_view> to) const override {
    return kv_.Pin(from, to);
  }
  absl::Status Write(KvBatch /*batch*/) override { return Sync(); }
  absl::Status Sync() override { return absl::FailedPreconditionError("the store is read-only"); }

 private:
  const Kv& kv_;
};

}  // namespace

SalvagedStores::SalvagedStores(NodeStores damaged)
    : read_only_log_(std::make_unique<ReadOnlyKv>(damaged.log)),
      read_only_map_(std::make_unique<ReadOnlyKv>(damaged.map)),
      log_(std::make_unique<BufferedKv>(*read_only_log_, 0)),
      map_(std::make_unique<BufferedKv>(*read_only_map_, 0)) {}

absl::StatusOr<SalvagedStores> SalvagedStores::Open(NodeStores damaged, const Identity& identity) {
  SalvagedStores salvaged(damaged);
  const absl::StatusOr<LogImage> image = ReadLogImage(*salvaged.log_);
  if (!image.ok()) return image.status();
  absl::StatusOr<StateSalvage> states = StateSalvage::Open(*salvaged.map_, identity);
  if (!states.ok()) return states.status();
  for (const RecoveredGroup& group : image->recovered.groups) {
    if (group.group == kSystemGroup) continue;
    const std::string name = absl::StrCat("namespace ", group.group.value(), ": ");
    LogSalvage log(*salvaged.log_, identity, group);
    std::vector<std::string> losses;
    const absl::StatusOr<SalvagedState> state = states->Salvage(group, log.Survey(), losses);
    const absl::Status status = state.ok() ? log.FillHoles(*state, losses) : state.status();
    if (!status.ok()) return absl::Status(status.code(), absl::StrCat(name, status.message()));
    for (const std::string& loss : losses) salvaged.losses_.push_back(name + loss);
  }
  return salvaged;
}

}  // namespace quorate
