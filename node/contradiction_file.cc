#include "node/contradiction_file.h"

#include <filesystem>
#include <sstream>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/files.h"
#include "storage/system_error.h"

namespace quorate {
namespace {

constexpr const char* kContradictedFile = "/CONTRADICTED";

std::string NameOfGroup(const Replica& replica, GroupId group) {
  return group == kSystemGroup ? "(catalogue)" : replica.catalogue().DisplayName(group);
}

}  // namespace

absl::Status ReadContradictions(const std::string& data, Recovered& recovered) {
  const std::string path = data + kContradictedFile;
  if (std::error_code error; !std::filesystem::exists(path, error))
    return error ? StatusOfPath(path, error) : absl::OkStatus();
  std::istringstream text(ReadOwnFile(path).value_or(""));
  std::set<GroupId> groups;
  std::string name;
  for (std::uint32_t id = 0; text >> id >> name;) groups.insert(GroupId(id));
  for (RecoveredGroup& group : recovered.groups)
    group.is_contradicted = groups.empty() || groups.contains(group.group);
  return absl::OkStatus();
}

ContradictionFile::ContradictionFile(const std::string& data, const Recovered& recovered,
                                     Journal& journal, BackgroundWorker& worker)
    : path_(data + kContradictedFile), journal_(journal), worker_(worker) {
  for (const RecoveredGroup& group : recovered.groups) {
    if (group.is_contradicted) groups_.insert(group.group);
  }
  written_ = groups_;
}

bool ContradictionFile::Follow(const Replica& replica, MonoTime now) {
  const std::uint64_t drops = replica.drops(DropReason::kContradicted);
  if (std::exchange(drops_, drops) != drops) NoteNewGroups(replica);
  if (std::exchange(is_deleted_, false) && groups_ == written_) {
    journal_.Say("node.contradictions_cleared");
    groups_.clear();
    written_.clear();
    return true;
  }
  if (groups_.empty() || is_busy_ || now < due_at_) return false;
  due_at_ = now + Seconds(1);
  is_busy_ = true;
  if (groups_ == written_) {
    LookForDeletion();
  } else {
    Write(replica);
  }
  return false;
}

void ContradictionFile::NoteNewGroups(const Replica& replica) {
  for (const auto& [group, raft] : replica.groups()) {
    if (!raft.recovery().is_contradicted() || !groups_.insert(group).second) continue;
    journal_.Say("node.contradicted", {{"namespace", NameOfGroup(replica, group)},
                                       {"term", raft.term().value()},
                                       {"commit", raft.commit().value()}});
    due_at_ = {};
  }
}

void ContradictionFile::Write(const Replica& replica) {
  std::string text;
  for (const GroupId group : groups_)
    absl::StrAppend(&text, group.value(), " ", NameOfGroup(replica, group), "\n");
  worker_.Post(path_, [this, path = path_, text, groups = groups_] {
    const bool is_written =
        WriteOwnFile(path, text, Synced::kYes) &&
        SyncDirectoryAndParents(std::filesystem::path(path).parent_path().string()).ok();
    return [this, is_written, groups] {
      is_busy_ = false;
      if (is_written) written_ = groups;
    };
  });
}

void ContradictionFile::LookForDeletion() {
  worker_.Post(path_, [this, path = path_] {
    std::error_code error;
    const bool is_deleted = !std::filesystem::exists(path, error) && !error;
    return [this, is_deleted] {
      is_busy_ = false;
      is_deleted_ = is_deleted;
    };
  });
}

}  // namespace quorate
