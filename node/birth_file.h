// node/birth_file.h — tells a copy of the data directory's files from the originals.
//
// Model: DATA/log/birth holds its own birth time. `cp`, `tar` and `rsync` give the copy another one. `chown`, a rename, a new
//   mount and a volume snapshot do not. The file is replaced at each start and clean stop, so that old content which is copied over
//   it in place does not match either.
// Errors: none. A missing or damaged file, or a file system without birth times, shows no copy.
// Threads: any; both calls block.
#pragma once
#include <string>

namespace quorate {

bool IsCopiedDirectory(const std::string& data);
// From now on the files count as originals.
void RenewBirthFile(const std::string& data);

}  // namespace quorate
