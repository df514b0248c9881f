#include "node/offline.h"

#include <algorithm>
#include <filesystem>
#include <limits>
#include <memory>
#include <set>

#include "absl/strings/str_cat.h"
#include "engine/kv/state_machine.h"
#include "node/descriptors.h"
#include "node/files.h"
#include "node/stores.h"
#include "node/version1_limits.h"
#include "storage/log/log_image.h"
#include "storage/log/segment_kv.h"
#include "storage/recovery/alone.h"
#include "storage/recovery/recovery.h"
#include "storage/recovery/salvage.h"
#include "storage/recovery/verify.h"
#include "storage/state/rocks_directory.h"
#include "storage/state/rocks_kv.h"
#include "storage/state/rocks_lenient.h"

namespace quorate {
namespace {

// Nothing in it changes: it may be a copy where nobody can write, or all that is left.
struct OpenFolder {
  std::unique_ptr<Kv> log;
  UntouchedMap map;
  Identity identity;
};

absl::StatusOr<std::unique_ptr<Kv>> OpenOldLog(const std::string& folder) {
  if (std::error_code error; std::filesystem::is_regular_file(folder, error)) {
    return absl::FailedPreconditionError(
        folder +
        ": is a file, not a data directory. Check a backup file with `quorate backup --verify`, "
        "and load it into a new cluster with `quorate restore`");
  }
  const absl::StatusOr<bool> holds = HoldsSegments(folder + "/log");
  if (!holds.ok()) return holds.status();
  if (!*holds) return absl::FailedPreconditionError(absl::StrCat(folder, ": holds no data"));
  return OpenSegmentKv(folder + "/log", FolderAccess::kReadOnly);
}

absl::StatusOr<OpenFolder> Open(const std::string& folder) {
  OpenFolder open;
  absl::StatusOr<std::unique_ptr<Kv>> log = OpenOldLog(folder);
  if (!log.ok()) return log.status();
  open.log = *std::move(log);
  absl::StatusOr<UntouchedMap> map = OpenUntouchedMap(folder);
  if (!map.ok()) return map.status();
  open.map = *std::move(map);
  const absl::StatusOr<LogImage> image = ReadLogImage(*open.log);
  if (!image.ok()) return In(folder + "/log", image.status());
  open.identity = image->recovered.identity;
  return open;
}

std::string DescribeLastEntry(const RecoveredGroup& group) {
  const Term term = group.terms.empty() ? group.start.entry.term : group.terms.back().term;
  return absl::StrCat("last entry: term ", term.value(), ", index ", group.last.value(), "\n");
}

absl::StatusOr<std::string> DescribeNamespace(MapStore& map, const RecoveredGroup& group) {
  const absl::StatusOr<StateMachine> machine = StateMachine::Open(
      map, MapSpace{group.group, group.start.generation}, KvLimits(), group.start.mode);
  if (!machine.ok()) return machine.status();
  return absl::StrCat("namespace ", group.group.value(), ": ", NameOf(machine->mode().mode), ", ",
                      machine->size().rows, " rows of ", machine->size().bytes, " bytes; log ",
                      group.start.entry.index.value() + 1, " to ", group.last.value(),
                      ", applied to ", group.applied.index.value(), "; ", DescribeLastEntry(group));
}

bool IsEmptyStore(const Kv& store) {
  const absl::StatusOr<KvPage> first = store.Scan("", std::nullopt, KvLimit{1, 1});
  return first.ok() && first->rows.empty();
}

struct NewStores {
  std::unique_ptr<Kv> log;
  std::unique_ptr<Kv> map;
};

absl::StatusOr<NewStores> CreateStores(const Settings& settings) {
  // Opening the stores for writing would already change them, and they may be a survivor's.
  if (const auto old = OpenOldLog(settings.data); old.ok() && !IsEmptyStore(**old))
    return absl::FailedPreconditionError(settings.data + ": the new data directory is not empty");
  absl::StatusOr<std::unique_ptr<Kv>> log = OpenSegmentKv(settings.data + "/log");
  if (!log.ok()) return log.status();
  // The copy arrives in small batches. The memtable collects them into large files.
  absl::StatusOr<std::unique_ptr<Kv>> map = OpenRocksKv(
      settings.data + "/map", {.compression = settings.map_compression,
                               .min_file_bytes = std::numeric_limits<std::size_t>::max()});
  if (!map.ok()) return In(settings.data, map.status());
  if (absl::Status marked = MarkRestored(settings.data); !marked.ok()) return marked;
  if (absl::Status synced = SyncDirectoryAndParents(settings.data); !synced.ok()) return synced;
  return NewStores{*std::move(log), *std::move(map)};
}

// The data directories of a salvage, which it only reads.
struct OpenSurvivors {
  absl::Status Add(const std::string& directory, std::size_t max_open_files) {
    absl::StatusOr<std::unique_ptr<Kv>> log = OpenOldLog(directory);
    if (!log.ok()) return log.status();
    absl::StatusOr<LogImage> image = ReadLogImage(**log);
    if (!image.ok()) return In(directory + "/log", image.status());
    survivors.push_back({directory, log->get(), std::move(image->recovered), {}});
    stores.push_back(*std::move(log));
    const RocksDirectory map(directory + "/map");
    std::vector<std::string> paths = map.SetAsideStores();
    if (std::error_code error; !std::filesystem::is_empty(map.current(), error) &&
                               error != std::errc::no_such_file_or_directory)
      paths.push_back(map.current());
    for (const std::string& path : paths) {
      const std::size_t files = std::max<std::size_t>(max_open_files / (2 * paths.size()), 4);
      absl::StatusOr<std::unique_ptr<Kv>> lenient = OpenSkippingDamage(path, files);
      if (!lenient.ok() && !absl::IsDataLoss(lenient.status())) return lenient.status();
      absl::StatusOr<std::unique_ptr<Kv>> strict = RocksStore::Open(
          path,
          {.read_only = true, .max_open_files = files, .media_errors = MediaErrors::kAreDamage});
      if (!lenient.ok() && !strict.ok())
        absl::StrAppend(&skipped, "skipped a state store: ", lenient.status().message(), "\n");
      survivors.back().stores.push_back(
          {Keep(std::move(strict)), Keep(std::move(lenient)), path != map.current()});
    }
    return absl::OkStatus();
  }

  const Kv* Keep(absl::StatusOr<std::unique_ptr<Kv>> store) {
    return store.ok() ? stores.emplace_back(*std::move(store)).get() : nullptr;
  }

  std::vector<std::unique_ptr<Kv>> stores;
  std::vector<Survivor> survivors;
  std::string skipped;
};

std::string DescribeSalvage(const SalvageReport& report) {
  std::string text;
  for (const std::string& loss : report.losses) absl::StrAppend(&text, "lost in ", loss, "\n");
  if (report.absent.empty()) return text.empty() ? "nothing was lost\n" : text;
  if (text.empty()) text = "all writes in these directories were kept\n";
  text += "not included: any writes that only these members had received:";
  for (const NodeId node : report.absent) absl::StrAppend(&text, " ", node.value());
  return text + '\n';
}

}  // namespace

absl::StatusOr<std::string> CheckData(const std::string& folder) {
  const absl::StatusOr<OpenFolder> open = Open(folder);
  if (!open.ok()) return open.status();
  if (absl::Status damage = open->log->damage(); !damage.ok()) return damage;
  const absl::StatusOr<LogStore> log = LogStore::Open(*open->log, open->identity);
  if (!log.ok()) return In(folder + "/log", log.status());
  absl::StatusOr<MapStore> map = MapStore::Open(*open->map.kv, open->identity);
  if (!map.ok()) return In(folder + "/map", map.status());
  const absl::StatusOr<Recovered> found = ReadNode(*log, *map, KvLimits());
  if (!found.ok()) return In(folder, found.status());
  if (absl::Status whole = VerifyStates(*map, *found); !whole.ok())
    return In(folder + "/map", whole);
  std::string text = absl::StrCat("node ", open->identity.node.value(), ", last boot ",
                                  found->last_boot.value(), "\n");
  for (const RecoveredGroup& group : found->groups) {
    if (group.group == kSystemGroup) continue;
    const absl::StatusOr<std::string> line = DescribeNamespace(*map, group);
    if (!line.ok()) return In(folder + "/map", line.status());
    text += *line;
  }
  text += "catalogue: " + DescribeLastEntry(found->groups.back());
  if (absl::Status admitted = CheckNotRefused(folder); !admitted.ok()) return admitted;
  const absl::Status members = ReadOwnFile(folder + "/members").status();
  if (!members.ok()) return members;
  if (absl::Status restores = ReadRestoredMark(folder).status(); !restores.ok()) return restores;
  return text + "everything is as it was written\n";
}

absl::Status BeginAlone(const std::string& from, const Settings& settings) {
  const absl::StatusOr<OpenFolder> old = Open(from);
  if (!old.ok()) return old.status();
  const Identity identity = IdentityOf(settings);
  const absl::StatusOr<NewStores> to = CreateStores(settings);
  if (!to.ok()) return to.status();
  if (absl::Status copied = CopyVersion1Limits(from, settings.data); !copied.ok()) return copied;
  return In(absl::StrCat("copying ", from, " to ", settings.data),
            GoOnAlone({*old->log, *old->map.kv}, old->identity, {*to->log, *to->map}, identity));
}

absl::StatusOr<std::string> SalvageAlone(const std::string& from,
                                         const std::vector<std::string>& others,
                                         const Settings& settings) {
  std::set<std::string> directories(others.begin(), others.end());
  directories.insert(from);
  OpenSurvivors old;
  for (const std::string& directory : directories) {
    absl::Status added = old.Add(directory, BudgetDescriptors().state_files / directories.size());
    if (!added.ok()) return added;
  }
  const Identity identity = IdentityOf(settings);
  if (absl::Status fits = CheckSurvivors(old.survivors, identity); !fits.ok()) return fits;
  const absl::StatusOr<NewStores> to = CreateStores(settings);
  if (!to.ok()) return to.status();
  for (const std::string& directory : directories) {
    absl::Status copied = CopyVersion1Limits(directory, settings.data);
    if (!copied.ok() && !absl::IsDataLoss(copied)) return copied;
  }
  KvLimits limits = settings.engine.kv;
  const absl::StatusOr<SizeLimits> pinned = PinVersion1Limits(settings.data, limits.sizes());
  if (!pinned.ok()) return pinned.status();
  limits.version1_sizes = *pinned;
  const absl::StatusOr<SalvageReport> report =
      SalvageCluster(std::move(old.survivors), limits, {*to->log, *to->map}, identity);
  if (!report.ok()) return In("salvaging into " + settings.data, report.status());
  return old.skipped + DescribeSalvage(*report);
}

}  // namespace quorate
