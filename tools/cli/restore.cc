// quorate restore: writes the namespaces of a backup to a running cluster, as an ordinary client.
//
// The whole file is verified first.
#include <algorithm>
#include <cstdio>
#include <nlohmann/json.hpp>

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
    BackupNamespace loaded = file.summary().namespaces.back();
    loaded.name = space.name;
    progress.Update(loaded, space.keys);
  }
  // Imported rows have no events, so a watch that began meanwhile has to start over.
  if (space.history) target.RestartHistory(*space.history);
  target.Configure(space);
  progress.Finish(space);
  if (space.mode != "strong") leases.clear();
  return leases;
}

struct RestoreSelection {
  std::string only;      // empty for all namespaces
  std::string new_name;  // of that one; empty: it keeps its name
};

// Returns what was restored, with the names and IDs that the namespaces have now.
BackupSummary RestoreFile(BackupReader& file, const BackupSummary& contents,
                          const RestoreSelection& selection, RestoreTarget& target) {
  const std::string& only = selection.only;
  const auto renamed = [&selection](BackupNamespace space) {
    if (!selection.new_name.empty()) space.name = selection.new_name;
    return space;
  };
  const auto is_wanted = [&only](const BackupNamespace& space) {
    return only.empty() || only == space.name;
  };
  for (const BackupNamespace& space : contents.namespaces) {
    if (is_wanted(space)) target.RequireUnused(renamed(space).name);
  }
  BackupSummary restored{contents.started_ms, {}};
  for (const BackupNamespace& space : contents.namespaces) {
    if (!is_wanted(space)) continue;
    const std::uint64_t id = target.Prepare(renamed(space).name, only.empty() ? space.id : 0);
    restored.namespaces.emplace_back(renamed(space)).id = id;
    if (id == space.id || renamed(space).name != space.name) continue;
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
    target.Clear(renamed(space).name);
    leases.push_back(FillNamespace(file, renamed(space), target));
  }
  if (file.NextNamespace()) throw Failure(kRefused, "the backup file has changed");
  // Importing a lease again renews it, so that it reports its whole time to live.
  for (std::size_t i = 0; i < leases.size(); ++i) {
    target.Select(restored.namespaces[i].name);
    for (const std::string& page : leases[i]) target.client().Ask({"BACKUP.IMPORT", page});
  }
  target.Complete();
  return restored;
}

int AbandonRestore(const Asking& asking, Form form) {
  if (asking.space.empty()) throw Usage("--abandon needs --ns NAME");
  RestoreTarget(asking, "restore").EmptyInterrupted(asking.space);
  if (form == Form::kJson) {
    PrintJson({{"abandoned", asking.space}});
  } else {
    std::printf("namespace %s is empty, and serves clients again\n", asking.space.c_str());
  }
  return kDone;
}

}  // namespace

int RunRestore(Args args, Form form) {
  const Asking asking = TakeAsking(args);
  if (args.Has("--abandon")) {
    args.End();
    return AbandonRestore(asking, form);
  }
  RestoreSelection selection{asking.space, args.ValueIfGiven("--as").value_or("")};
  const std::string path = args.Word("the name of the backup file");
  args.End();
  BackupReader file(path);
  const BackupSummary contents = VerifyBackup(file);
  if (!selection.new_name.empty() && selection.only.empty()) {
    if (contents.namespaces.size() != 1)
      throw Usage(absl::StrCat("--as: ", path, " has ", contents.namespaces.size(),
                               " namespaces; select one with --ns"));
    selection.only = contents.namespaces.front().name;
  }
  const auto is_selected = [&](const BackupNamespace& space) { return space.name == asking.space; };
  if (!asking.space.empty() &&
      std::none_of(contents.namespaces.begin(), contents.namespaces.end(), is_selected))
    throw Failure(kRefused, absl::StrCat(path, " has no namespace ", Printable(asking.space)));
  HearInterrupts();
  RestoreTarget target(asking, "restore");
  try {
    PrintBackup(path, RestoreFile(file, contents, selection, target), "is restored", form);
  } catch (const Failure& failure) {
    throw target.Abandon(failure, "nothing was restored");
  }
  return kDone;
}

}  // namespace quorate::cli
