#include "node/files.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <memory>
#include <nlohmann/json.hpp>
#include <vector>

#include "absl/strings/str_cat.h"
#include "engine/base/bytes.h"
#include "net/transport/tcp.h"
#include "node/reply_json.h"
#include "storage/system_error.h"

namespace quorate {
namespace {

using Json = nlohmann::ordered_json;

absl::Status Wrong(const std::string& path, std::string_view why) {
  return absl::InvalidArgumentError(absl::StrCat(path, ": ", std::string(why)));
}

absl::Status CannotRead(const std::string& path) {
  const std::error_code error(errno, std::generic_category());
  return MayPass(error.value()) ? StatusOfPath(path, error) : Wrong(path, error.message());
}

// JSON itself lets the last one win, and nobody would notice the first.
class NamesOnce {
 public:
  void Take(Json::parse_event_t event, const Json& parsed) {
    if (event == Json::parse_event_t::object_start) objects_.emplace_back();
    if (event == Json::parse_event_t::object_end) objects_.pop_back();
    if (event != Json::parse_event_t::key) return;
    std::vector<std::string>& names = objects_.back();
    const std::string name = parsed.get<std::string>();
    const bool is_new = std::find(names.begin(), names.end(), name) == names.end();
    names.push_back(name);
    if (is_new || !twice_.empty()) return;
    for (const std::vector<std::string>& object : objects_)
      absl::StrAppend(&twice_, "/", object.back());
  }
  // Where one stands that was there already; "": nowhere.
  const std::string& twice() const { return twice_; }

 private:
  std::vector<std::vector<std::string>> objects_;  // that are open, by the names in them
  std::string twice_;
};

}  // namespace

absl::Status In(const std::string& path, const absl::Status& status) {
  return absl::Status(status.code(), absl::StrCat(path, ": ", std::string(status.message())));
}

absl::Status SyncDirectoryAndParents(const std::string& directory) {
  const auto failed = [](const std::string& path) {
    return absl::InternalError(absl::StrCat(path, ": fsync failed: ", std::strerror(errno)));
  };
  const Fd own(open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  struct stat of_own = {};
  if (!own.is_open() || fstat(own.get(), &of_own) != 0 || fsync(own.get()) != 0)
    return failed(directory);
  std::error_code error;
  std::filesystem::path path = std::filesystem::canonical(directory, error);
  if (error && MayPass(error.value())) return StatusOfPath(directory, error);
  while (path.has_relative_path()) {
    path = path.parent_path();
    const Fd parent(open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    struct stat of_parent = {};
    if (!parent.is_open() || fstat(parent.get(), &of_parent) != 0) continue;
    if (of_parent.st_dev != of_own.st_dev) break;
    if (fsync(parent.get()) != 0 && errno != EINVAL && errno != EROFS) return failed(path);
  }
  return absl::OkStatus();
}

absl::StatusOr<std::string> ReadFile(const std::string& path) {
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> file(std::fopen(path.c_str(), "rb"),
                                                             std::fclose);
  if (file == nullptr) return CannotRead(path);
  std::string text;
  char room[4096];
  for (std::size_t got = 1; got > 0;) {
    got = std::fread(room, 1, sizeof(room), file.get());
    text.append(room, got);
  }
  if (std::ferror(file.get()) != 0) return CannotRead(path);
  return text;
}

absl::StatusOr<Json> ParseObject(std::string_view text, const std::string& path) {
  if (!text.empty() && text.find_first_not_of('\0') == std::string_view::npos)
    return absl::InternalError(path + ": the file reads as zeros; check the disk");
  NamesOnce names;
  const auto look = [&names](int /*depth*/, Json::parse_event_t event, const Json& parsed) {
    names.Take(event, parsed);
    return true;
  };
  try {
    Json json = Json::parse(text, look, /*allow_exceptions=*/true, /*ignore_comments=*/true);
    if (!names.twice().empty()) return Wrong(path, names.twice() + ": duplicate key");
    if (!json.is_object()) return Wrong(path, "expected a JSON object, {\"NAME\": …}");
    return json;
  } catch (const Json::exception& error) {
    return Wrong(path, JsonErrorText(error.what()));
  }
}

std::string TemporaryPathOf(const std::string& path) { return path + ".new"; }

bool WriteOwnFile(const std::string& path, std::string_view text, Synced synced) {
  const std::string fresh = TemporaryPathOf(path);
  const std::string all = absl::StrCat("crc ", Crc32c(text), "\n", std::string(text));
  const Fd file(open(fresh.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644));
  return file.is_open() && write(file.get(), all.data(), all.size()) == std::ssize(all) &&
         (synced == Synced::kNo || fsync(file.get()) == 0) &&
         std::rename(fresh.c_str(), path.c_str()) == 0;
}

absl::StatusOr<std::string> ReadOwnFile(const std::string& path) {
  if (access(path.c_str(), F_OK) != 0 && !MayPass(errno)) return "";
  const absl::StatusOr<std::string> all = ReadFile(path);
  if (!all.ok()) return all.status();
  std::string text = all->substr(all->find('\n') + 1);
  if (all->starts_with(absl::StrCat("crc ", Crc32c(text), "\n"))) return text;
  return absl::DataLossError(path +
                             ": checksum mismatch; delete the file, and the node will recreate it");
}

}  // namespace quorate
