// storage/state/rocks_directory.h — the directory of the state store, and the ones beside it while it is replaced.
//
// Model: a rebuild writes PATH.new, renames PATH to PATH.old and PATH.new to PATH, and deletes PATH.old. PATH.new is
//   complete if PATH is absent and PATH.old exists. PATH.tmp is never needed after a crash. A database that could not be opened, or whose
//   unreadable rows a rebuild has left out, is *set aside* under the first free name of PATH.damaged and PATH.damaged.2 to .8.
//   If PATH is a symbolic link, all of them are beside its target.
// Errors: ResourceExhausted without space, else Internal; all name the path. Threads: one per directory.
#pragma once
#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace quorate {

class RocksDirectory {
 public:
  explicit RocksDirectory(const std::string& path);

  // Where the database is: the copy, if a crash interrupted `InstallCopy`.
  std::string current() const;
  std::string copy() const { return path_ + ".new"; }
  std::string links() const { return path_ + ".tmp"; }

  // Finishes an interrupted `InstallCopy`, and deletes what else a rebuild has left.
  absl::Status CleanUp() const;
  // OK if the database can be renamed, and a copy of it leaves `spare_bytes` free.
  absl::Status CheckCanCopy(std::uint64_t spare_bytes) const;
  // Fills `links()` with hard links to the files of the copy.
  absl::Status LinkCopy() const;
  // Makes `CleanUp` set the database aside once it is replaced, instead of deleting it.
  absl::Status KeepWhenReplaced() const;
  // Replaces the database with the copy, durably. Requires: neither is open.
  absl::Status InstallCopy() const;

  // Where the next database is set aside. DataLoss: all names are taken.
  absl::StatusOr<std::string> NextSetAsideName() const;
  // Leaves an empty directory in the place of the database. One without SST files has no rows, and is deleted.
  absl::Status SetAside() const;
  // Sets hard links to the database's files aside, if the file system has them. Requires: it is not open.
  absl::Status SetLinksAside() const;
  std::vector<std::string> SetAsideStores() const;
  bool HasDamaged() const { return !SetAsideStores().empty(); }
  absl::Status RemoveDamaged() const;

 private:
  std::string replaced() const { return path_ + ".old"; }
  absl::Status Rename(const std::string& from, const std::string& to) const;
  absl::Status MoveAside(const std::string& database) const;

  std::string path_;
  std::string parent_;
};

// How many bytes of rows may be copied out of the database in `directory`, so that `spare_bytes` stay free beside it.
std::uint64_t MaxBytesToCopyFrom(const std::string& directory, std::uint64_t spare_bytes);
// Makes the next reads of its files reach the disk: the page cache may have kept wrong bytes that the disk once returned.
void EvictFromPageCache(const std::string& directory);

}  // namespace quorate
