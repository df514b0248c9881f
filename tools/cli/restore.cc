// quorate restore: writes the namespaces of a backup to a running cluster, as an ordinary client.
//
// The whole file is verified first.
#include <algorithm>
#include <cstdio>

#include "absl/strings/str_cat.h"
#include "tools/cli/backup.h"
#include "tools/cli/interrupt.h"
#include "tools/cli/restore_target.h"
#include "tools/cli/verbs.h"

namespace quorate::cli {
namespace {

// Returns the pages of leases that it has imported, unless the namespace is eventual, where leases do not age.
std::vector<std::string> FillNamespace(BackupReader& file, const BackupNamespace& space,
                                       RestoreTarget& target) {
  BackupProgress progress("restoring");
  std::vector<std::string> leases;
  if (space.history) target.RestartHistory(*space.history);
  while (const std::optional<BackupPage> page = file.NextPage()) {
    if (!page->leases.empty()) {
      leases.push_back(EncodeBackupPage(space.layout(), page->leases, {}));
      target.client().Ask({"BACKUP.IMPORT", leases.back()});
    }
    if (!page->rows.empty()) target.Load(space.layout(), page->rows);
    progress.Update(file.summary().namespaces.back(), space.keys);
  }
  // Imported rows have no events, so a watch that began meanwhile has to start over.
  if (space.history) target.RestartHistory(*space.history);
  target.Configure(space);
  progress.Finish(space);
  if (space.mode != "strong") leases.clear();
  return leases;
}

// Returns what was restored, with the IDs that the namespaces have now. `only`: empty for all namespaces.
BackupSummary RestoreFile(BackupReader& file, const BackupSummary& contents,
                          const std::string& only, RestoreTarget& target) {
  const auto is_wanted = [&only](const BackupNamespace& space) {
    return only.empty() || only == space.name;
  };
  for (const BackupNamespace& space : contents.namespaces) {
    if (is_wanted(space)) target.RequireUnused(space.name);
  }
  BackupSummary restored{contents.started_ms, {}};
  for (const BackupNamespace& space : contents.namespaces) {
    if (!is_wanted(space)) continue;
    const std::uint64_t id = target.Prepare(space.name, only.empty() ? space.id : 0);
    restored.namespaces.emplace_back(space).id = id;
    if (id == space.id) continue;
    std::fputs(absl::StrCat("warning: namespace ", space.name, " had ID ", space.id,
                            " and now has ID ", id, "; update the clients that use SELECT\n")
                   .c_str(),
               stderr);
  }
  std::vector<std::vector<std::string>> leases;  // as `restored.namespaces`
  file.Rewind();
  for (const BackupNamespace& space : contents.namespaces) {
    const std::optional<BackupNamespace> next = file.NextNamespace();
    if (!next || next->name != space.name) throw Failure(kRefused, "the backup file has changed");
    if (!is_wanted(space)) continue;
    target.Clear(space.name);
    leases.push_back(FillNamespace(file, space, target));
  }
  if (file.NextNamespace()) throw Failure(kRefused, "the backup file has changed");
  // Importing a lease again renews it, so that it reports its whole time to live.
  for (std::size_t i = 0; i < leases.size() && target.can_reserve(); ++i) {
    target.Select(restored.namespaces[i].name);
    for (const std::string& page : leases[i]) target.client().Ask({"BACKUP.IMPORT", page});
  }
  target.Complete();
  return restored;
}

}  // namespace

int RunRestore(Args args, Form form) {
  const Asking asking = TakeAsking(args);
  const std::string path = args.Word("the name of the backup file");
  args.End();
  BackupReader file(path);
  const BackupSummary contents = VerifyBackup(file);
  const auto is_selected = [&](const BackupNamespace& space) { return space.name == asking.space; };
  if (!asking.space.empty() &&
      std::none_of(contents.namespaces.begin(), contents.namespaces.end(), is_selected))
    throw Failure(kRefused, absl::StrCat(path, " has no namespace ", Printable(asking.space)));
  HearInterrupts();
  RestoreTarget target(asking, "restore");
  try {
    PrintBackup(path, RestoreFile(file, contents, asking.space, target), "is restored", form);
  } catch (const Failure& failure) {
    throw target.Abandon(failure, "nothing was restored");
  }
  return kDone;
}

}  // namespace quorate::cli
