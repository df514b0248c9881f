#include "node/journal.h"

#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <unistd.h>

#include <cstdio>
#include <ctime>
#include <nlohmann/json.hpp>

#include "node/clocks.h"
#include "node/reply_json.h"

namespace quorate {
namespace {

constexpr std::size_t kCutText = 100;  // of a line that is too long

std::string Quoted(std::string_view text) {
  return EscapeJsonControls(nlohmann::ordered_json(text).dump(
      -1, ' ', false, nlohmann::ordered_json::error_handler_t::replace));
}

std::string Date() {
  const std::int64_t ns = ReadClocks().wall.ns;
  const std::time_t seconds = ns / 1'000'000'000;
  std::tm utc = {};
  gmtime_r(&seconds, &utc);
  char text[40];
  const std::size_t size = std::strftime(text, sizeof(text), "%Y-%m-%dT%H:%M:%S", &utc);
  std::snprintf(text + size, sizeof(text) - size, ".%03dZ",
                static_cast<int>(ns / 1'000'000 % 1'000));
  return text;
}

}  // namespace

Journal::Journal(int fd) : fd_(fd), for_people_(isatty(fd) == 1) {
  if (!for_people_) return;
  const std::string path = "/proc/self/fd/" + std::to_string(fd);
  own_ = Fd(open(path.c_str(), O_WRONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC));
  if (own_.is_open()) fd_ = own_.get();
}

std::string Journal::LineOf(std::string_view event, Fields fields, std::size_t most_text) const {
  std::string line = for_people_ ? Date() + "  " + std::string(event)
                                 : "{\"time\":\"" + Date() + "\",\"event\":" + Quoted(event);
  for (const Field& field : fields) {
    const std::string value = field.value.substr(0, most_text);
    if (for_people_) {
      line.append("  ").append(field.name).append("=").append(value);
    } else {
      line.append(",").append(Quoted(field.name)).append(":");
      line.append(field.quoted ? Quoted(value) : value);
    }
  }
  return line + (for_people_ ? "\n" : "}\n");
}

// The descriptor may be others', too: to make it one that never waits would change it for them. A pipe that has room at all has
// it for PIPE_BUF bytes.
bool Journal::Write(std::string_view event, Fields fields) {
  pollfd room = {};
  room.fd = fd_;
  room.events = POLLOUT;
  if (poll(&room, 1, 0) <= 0) return false;
  std::string line = LineOf(event, fields, std::string::npos);
  if (line.size() > PIPE_BUF) line = LineOf(event, fields, kCutText);
  if (is_torn_) line.insert(0, 1, '\n');
  const ssize_t written = write(fd_, line.data(), line.size());
  if (written > 0) is_torn_ = written < static_cast<ssize_t>(line.size());
  return written == static_cast<ssize_t>(line.size());
}

void Journal::Say(std::string_view event, Fields fields) {
  if (lost_ > 0 && Write("log.lost", {{"lines", lost_}})) lost_ = 0;
  if (lost_ > 0 || !Write(event, fields)) ++lost_;
}

}  // namespace quorate
