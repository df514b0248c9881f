// quorate backup: copies each namespace from a point-in-time view on one node to a file, or verifies such a file.
#include "tools/cli/backup.h"
#include "net/api/utc_text.h"

#include <cstdio>
#include <nlohmann/json.hpp>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "tools/cli/health_verdict.h"
#include "tools/cli/interrupt.h"
#include "tools/cli/processes.h"
#include "tools/cli/show.h"
#include "tools/cli/verbs.h"

namespace quorate::cli {
namespace {

enum class BackupScope : std::uint8_t { kAll, kEventual, kOne };

constexpr std::chrono::seconds kRetryTimeOfOneNode(3);  // if there are others; an election fits
constexpr int kPauseBetweenRoundsMs = 500;
constexpr const char* kReadFailed = "cannot read namespace ";

class InFallback : public Failure {
 public:
  using Failure::Failure;
};

RespReply ReadBackupPage(RetryingClient& client, const std::string& name) {
  try {
    return client.AskOnce({"BACKUP.READ"});
  } catch (const Failure& failure) {
    if (failure.code() == kInterrupted) throw;
    throw Failure(failure.code(), absl::StrCat(kReadFailed, name, ": ", failure.what()));
  }
}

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
    warn(Counted(records, "listed write") + "; save the list with ns conflicts --save FILE");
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
  if (NumberOf(view, "history") != 0) space.history = HistoryIn(view);
  file.AddNamespace(space);
  BackupProgress progress("backing up");
  for (;;) {
    const RespReply page = ReadBackupPage(client, name);
    if (page.kind == RespReply::Kind::kNull) break;
    file.AddPage(page.text);
    progress.Update(file.summary().namespaces.back(), NumberOf(view, "keys"));
  }
  progress.Finish(file.summary().namespaces.back());
  return true;
}

// Waits until a restarted node has replayed its logs.
RespReply ListOnceLoaded(RetryingClient& client) { return client.Ask({"NS.LIST", "LOADED"}); }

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

// Such a node has no quorum, and waiting for one would only delay the same error.
void RefuseIfInFallback(RetryingClient& client, BackupScope scope, const std::string& only) {
  const RespReply status = client.Try({"CLUSTER.STATUS"});
  if (status.is_error() || scope == BackupScope::kEventual) return;
  std::vector<std::string> in_fallback;
  bool needs_quorum = scope == BackupScope::kAll;
  for (const RespReply& group : FieldOf(status, "groups").parts) {
    const std::string& availability = FieldOf(group, "availability").text;
    const std::string& name = FieldOf(group, "name").text;
    if (availability == "fallback") in_fallback.push_back(name);
    needs_quorum |= name == only && (availability == "fallback" || availability == "no quorum");
  }
  if (in_fallback.empty() || !needs_quorum) return;
  throw InFallback(
      kNoAnswer,
      absl::StrCat(
          "node ", NumberOf(status, "node"), " is in fallback for ", Abridged(in_fallback),
          ", and a backup needs a quorum; use a node of the majority. To save this node's "
          "fallback writes, stop it and copy its data directory. --eventual needs no quorum"));
}

BackupSummary BackUp(RetryingClient& client, BackupScope scope, const std::string& only,
                     BackupWriter& file) {
  RefuseIfInFallback(client, scope, only);
  if (scope != BackupScope::kOne) {
    const std::vector<std::string> names =
        scope == BackupScope::kAll ? ListNamespaces(client) : ListEventualNamespaces(client);
    // One that is dropped in the meantime is left out.
    for (const std::string& name : names) BackUpNamespace(client, name, scope, file);
  } else if (!BackUpNamespace(client, only, scope, file)) {
    throw Failure(kRefused, "namespace " + Printable(only) + " does not exist");
  }
  file.Commit();
  return file.summary();
}

// Whether another node could succeed.
bool IsFailureOfNode(const Failure& failure) {
  const auto has = [&failure](const char* text) { return absl::StrContains(failure.what(), text); };
  return failure.code() == kNoAnswer || has(kReadFailed) || has("STOPPED ") || has("LEFT ");
}

// A view belongs to one node, so the backup starts over on the next one. The nodes are tried again until all have failed
// for `kRetryTime`, unless none is worth waiting for.
BackupSummary BackUpFromAnyNode(const Asking& asking, BackupScope scope, const std::string& path) {
  using Clock = std::chrono::steady_clock;
  HearInterrupts();
  const bool is_only_node = asking.nodes.size() == 1;
  std::optional<Clock::time_point> until;
  for (;; Sleep(kPauseBetweenRoundsMs)) {
    std::vector<std::string> reasons;
    bool may_recover = false;
    for (const Endpoint& node : asking.nodes) {
      BackupWriter file(path);
      const auto now = std::chrono::system_clock::now().time_since_epoch();
      file.Start(static_cast<std::uint64_t>(now / std::chrono::milliseconds(1)));
      std::optional<RetryingClient> client;
      try {
        client.emplace(Asking{{node}, is_only_node ? asking.hint : "", asking.as, ""},
                       is_only_node ? kRetryTime : kRetryTimeOfOneNode);
        return BackUp(*client, scope, asking.space, file);
      } catch (const InFallback& failure) {
        reasons.emplace_back(failure.what());
      } catch (const Failure& failure) {
        if (is_only_node || !IsFailureOfNode(failure)) throw;
        const std::string address = Render(node);
        reasons.push_back(absl::StrContains(failure.what(), address)
                              ? failure.what()
                              : absl::StrCat(address, ": ", failure.what()));
        may_recover |= client.has_value();
        if (client)
          std::fprintf(stderr, "warning: %s; trying another node\n",
                       Printable(reasons.back()).c_str());
      }
      if (!until) until = Clock::now() + kRetryTime;
    }
    if (may_recover && Clock::now() < until) continue;
    throw Failure(kNoAnswer, is_only_node
                                 ? reasons.front()
                                 : absl::StrCat("no node could make the backup", asking.hint,
                                                "\n  ", absl::StrJoin(reasons, "\n  ")));
  }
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
  RespReply barrier;
  try {
    barrier = client.Try({"NS.CREATE", "default", "strong"});
  } catch (const Failure& failure) {
    throw Failure(
        failure.code(),
        absl::StrReplaceAll(failure.what(), {{"NS.CREATE", "reading the list of namespaces"}}));
  }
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
    PrintBackup(path, BackUpFromAnyNode(asking, scope, path), "is written", form);
  }
  return kDone;
}

}  // namespace quorate::cli
