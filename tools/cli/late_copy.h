// tools/cli/late_copy.h — a copy of a late list in a new file, made before the list is destroyed.
//
// Model: no file is ever replaced, so repeating a command cannot destroy an earlier copy. The file has the form of
//   `ns conflicts --clear --json`, and mode 0600. It is deleted again unless `Commit` succeeds.
// Errors: Failure is thrown, with 74.
#pragma once
#include <cstdint>
#include <cstdio>
#include <string>

#include "net/resp_codec/resp_reply.h"

namespace quorate::cli {

class LateCopy {
 public:
  LateCopy() = default;
  ~LateCopy();
  LateCopy(const LateCopy&) = delete;
  LateCopy& operator=(const LateCopy&) = delete;

  void Create(const std::string& path);
  // With a new name, in the current directory or else the temporary one. Only warns if neither is writable.
  void CreateFor(const std::string& name_space);
  // These two do nothing without a file.
  void Add(const RespReply& record);
  // Makes it durable, and names it on standard error.
  void Commit();

 private:
  void Adopt(int fd, std::string path);
  [[noreturn]] void Fail() const;

  std::string path_;
  std::FILE* file_ = nullptr;
  std::uint64_t records_ = 0;
  bool is_committed_ = false;
};

}  // namespace quorate::cli
