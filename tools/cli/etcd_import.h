// tools/cli/etcd_import.h — copies a running etcd into a reserved namespace.
//
// Model: the keys are copied in pages, each as it is at that moment, and all changes since the start are applied in between.
//   So the copy needs no revision that etcd might compact, and equals etcd once it has caught up with the changes.
// Limits: a page, and the IDs of the leases, in memory. Errors: Failure is thrown.
#pragma once
#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "tools/cli/etcd_source.h"
#include "tools/cli/restore_target.h"

namespace quorate::cli {

class EtcdImport {
 public:
  // The references must outlive it.
  EtcdImport(EtcdSource& source, RestoreTarget& target, std::string name)
      : source_(source), target_(target), name_(std::move(name)) {}

  void Copy();
  // Compares every key with etcd's, at the revision that the copy has caught up with.
  void Verify();
  // The quick part of that. It does nothing if etcd has moved on.
  void VerifyKeyCount();
  // Applies the changes that arrive within `wait_ms`. Returns whether there were any.
  bool ApplyChanges(int wait_ms);
  void CatchUp(std::int64_t revision);
  // Copies the remaining times of the leases, and lets the namespace serve. Returns what it holds.
  BackupNamespace Complete();

 private:
  void Store(std::vector<BackupRow>& rows);
  void Delete(RetryingClient::Command& keys);
  void GrantLeases(std::span<const SourceLease> leases);
  void GrantAgain(std::span<const SourceLease> leases);
  // false: etcd has compacted the revision meanwhile.
  bool Compare();

  EtcdSource& source_;
  RestoreTarget& target_;
  const std::string name_;
  BackupNamespace settings_;
  BackupHistory history_;
  std::map<std::int64_t, std::uint64_t> leases_;  // that the target has, with their TTLs
};

}  // namespace quorate::cli
