// quorate backup: copies each namespace from a point-in-time view on one node to a file, or verifies such a file.
#include "tools/cli/backup.h"
#include "net/api/utc_text.h"

#include <cstdio>
#include <nlohmann/json.hpp>

#include "absl/strings/str_cat.h"
#include "tools/cli/interrupt.h"
#include "tools/cli/show.h"
#include "tools/cli/verbs.h"

namespace quorate::cli {
namespace {

enum class BackupScope : std::uint8_t { kAll, kEventual, kOne };

void WarnOfLateWrites(const std::string& name, const RespReply& info) {
  const RespReply* const late = info.Find("late_writes");
  if (late == nullptr) return;
  const auto warn = [&name](const std::string& what) {
    std::fprintf(stderr, "warning: the backup of %s lacks %s\n", Printable(name).c_str(),
                 what.c_str());
  };
  for (const RespReply& node : FieldOf(*late, "owed_by").parts)
    warn(absl::StrCat("the late writes that node ", node.integer, " still owes"));
  if (info.Find("fallback") != nullptr)
    warn("its fallback setting, and any writes that a node in fallback holds");
  if (const std::uint64_t records = NumberOf(*late, "list_records"); records > 0)
    warn(Counted(records, "listed write") + "; save the list with ns conflicts --late --json");
}

// false: the namespace does not exist.
bool BackUpNamespace(RetryingClient& client, const std::string& name, BackupScope scope,
                     BackupWriter& file) {
  const RespReply info = client.Try({"NS.INFO", name});
  if (IsError(info, "NONAMESPACE")) return false;
  if (info.is_error()) throw Failure(kRefused, absl::StrCat("namespace ", name, ": ", info.text));
  if (!client.Use(name)) return false;
  // A node that has not applied the end of a switch to strong yet would make only a quorum read.
  const auto is_current = [&info](const RespReply& opened) {
    return NumberOf(opened, "id") != NumberOf(info, "id") ||
           NumberOf(opened, "epoch") >= NumberOf(info, "epoch");
  };
  const bool may_be_local = scope != BackupScope::kAll && FieldOf(info, "mode").text == "eventual";
  RespReply view = client.Try({"BACKUP.OPEN"}, is_current, may_be_local ? "CLUSTERDOWN" : "");
  if (IsError(view, "CLUSTERDOWN")) {
    std::fprintf(
        stderr,
        "warning: no quorum: the backup of %s has only the writes that have reached this node\n",
        Printable(name).c_str());
    view = client.Try({"BACKUP.OPEN", "LOCAL"});
  }
  if (IsError(view, "NONAMESPACE")) return false;
  if (view.is_error()) throw Failure(kRefused, absl::StrCat("namespace ", name, ": ", view.text));
  WarnOfLateWrites(name, info);
  BackupNamespace space{name, NumberOf(view, "id"), FieldOf(view, "mode").text,
                        NumberOf(view, "quota_keys"), NumberOf(view, "quota_bytes")};
  if (const RespReply* const history = view.Find("history"); history && history->integer != 0)
    space.history = HistoryIn(view);
  file.AddNamespace(space);
  BackupProgress progress("backing up");
  for (;;) {
    const RespReply page = client.AskOnce({"BACKUP.READ"});
    if (page.kind == RespReply::Kind::kNull) break;
    file.AddPage(page.text);
    progress.Update(file.summary().namespaces.back(), NumberOf(view, "keys"));
  }
  progress.Finish(file.summary().namespaces.back());
  return true;
}

// Waits until a restarted node has replayed its logs. Releases up to 0.4.0 lack the option.
RespReply ListOnceLoaded(RetryingClient& client) {
  RespReply list = client.Try({"NS.LIST", "LOADED"});
  if (IsError(list, "ERR wrong number of arguments")) return client.Ask({"NS.LIST"});
  if (list.is_error()) throw Failure(kRefused, list.text);
  return list;
}

// From the node's own catalogue, which needs no quorum.
std::vector<std::string> ListEventualNamespaces(RetryingClient& client) {
  std::vector<std::string> names;
  const RespReply list = ListOnceLoaded(client);
  for (const RespReply& space : list.parts) {
    if (FieldOf(space, "mode").text == "eventual") names.push_back(FieldOf(space, "name").text);
  }
  if (names.empty()) throw Failure(kRefused, "this node knows no eventual namespace");
  return names;
}

BackupSummary BackUp(const Asking& asking, BackupScope scope, const std::string& path) {
  HearInterrupts();
  BackupWriter file(path);
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  file.Start(static_cast<std::uint64_t>(now / std::chrono::milliseconds(1)));
  RetryingClient client(asking);
  if (scope != BackupScope::kOne) {
    const std::vector<std::string> names =
        scope == BackupScope::kAll ? ListNamespaces(client) : ListEventualNamespaces(client);
    // One that is dropped in the meantime is left out.
    for (const std::string& name : names) BackUpNamespace(client, name, scope, file);
  } else if (!BackUpNamespace(client, asking.space, scope, file)) {
    throw Failure(kRefused, "namespace " + Printable(asking.space) + " does not exist");
  }
  file.Commit();
  return file.summary();
}

}  // namespace

void BackupProgress::Update(const BackupNamespace& space, std::uint64_t total_keys) {
  if (std::chrono::steady_clock::now() - printed_ >= std::chrono::seconds(1))
    Print(space, total_keys);
}

void BackupProgress::Print(const BackupNamespace& space, std::uint64_t total_keys) {
  printed_ = std::chrono::steady_clock::now();
  const std::string keys = total_keys == 0
                               ? Counted(space.keys, "key")
                               : absl::StrCat(space.keys, " of ", Counted(total_keys, "key"));
  const std::string line = absl::StrCat(action_, " ", Printable(space.name), ": ", keys, ", ",
                                        space.bytes >> 20, " MiB\n");
  std::fputs(line.c_str(), stderr);
}

BackupHistory HistoryIn(const RespReply& reply) {
  return {NumberOf(reply, "revision"), NumberOf(reply, "max_revisions"),
          NumberOf(reply, "max_bytes")};
}

std::vector<std::string> ListNamespaces(RetryingClient& client) {
  // NS.LIST is answered from the node's own catalogue. This command changes nothing, because `default` always exists, but
  // its reply waits until that catalogue is current. A cluster whose disks are full cannot log it, and is still backed up.
  // A user without a grant on `default` gets the list as it is.
  const RespReply barrier = client.Try({"NS.CREATE", "default", "strong"});
  const bool is_current = !barrier.is_error() || IsError(barrier, "ERR it is there already");
  if (!is_current && !IsError(barrier, "NOSPACE") && !IsError(barrier, "NOPERM"))
    throw Failure(kRefused, barrier.text);
  std::vector<std::string> names;
  const RespReply list = is_current ? client.Ask({"NS.LIST"}) : ListOnceLoaded(client);
  names.reserve(list.parts.size());
  for (const RespReply& space : list.parts) names.push_back(FieldOf(space, "name").text);
  return names;
}

BackupSummary VerifyBackup(BackupReader& file) {
  BackupProgress progress("verifying");
  file.Rewind();
  while (file.NextNamespace()) {
    while (file.NextPage()) progress.Update(file.summary().namespaces.back(), 0);
  }
  return file.summary();
}

void PrintBackup(const std::string& path, const BackupSummary& summary, const char* outcome,
                 Form form) {
  nlohmann::ordered_json spaces = nlohmann::ordered_json::array();
  std::vector<std::vector<std::string>> rows = {{"namespace", "id", "mode", "keys", "bytes"}};
  for (const BackupNamespace& space : summary.namespaces) {
    spaces.push_back({{"name", Printable(space.name)},
                      {"id", space.id},
                      {"mode", space.mode},
                      {"keys", space.keys},
                      {"bytes", space.bytes},
                      {"quota_keys", space.quota_keys},
                      {"quota_bytes", space.quota_bytes}});
    if (space.history) {
      spaces.back()["history"] = {{"revision", space.history->revision},
                                  {"max_revisions", space.history->max_revisions},
                                  {"max_bytes", space.history->max_bytes},
                                  {"leases", space.leases}};
    }
    rows.push_back({Printable(space.name), std::to_string(space.id), space.mode,
                    std::to_string(space.keys), std::to_string(space.bytes)});
  }
  const std::string started = UtcText(static_cast<std::int64_t>(summary.started_ms / 1000));
  if (form == Form::kJson) {
    return PrintJson({{"file", Printable(path)},
                      {"started", started},
                      {"keys", summary.keys()},
                      {"namespaces", spaces}});
  }
  const std::string text =
      absl::StrCat(Table(rows), Printable(path), " ", outcome, ": ", Counted(summary.keys(), "key"),
                   ", backed up at ", started, "\n");
  std::fputs(text.c_str(), stdout);
}

int RunBackup(Args args, Form form) {
  const bool verifies = args.Has("--verify");
  BackupScope scope = args.Has("--eventual") ? BackupScope::kEventual : BackupScope::kAll;
  const Asking asking = TakeAsking(args);
  if (scope == BackupScope::kEventual && (verifies || !asking.space.empty()))
    throw Usage("--eventual cannot be combined with --verify or --ns");
  if (!asking.space.empty()) scope = BackupScope::kOne;
  const std::string path = args.Word("the name of the backup file");
  args.End();
  if (path.empty() || path == "-") throw Usage("expected the name of the backup file");
  if (verifies) {
    BackupReader file(path);
    PrintBackup(path, VerifyBackup(file), "is intact", form);
  } else {
    PrintBackup(path, BackUp(asking, scope, path), "is written", form);
  }
  return kDone;
}

}  // namespace quorate::cli
