// node/journal.h — what the node says of itself: events with stable names, one line each.
//
// Model: on a terminal a line for people, else one JSON object: {"time":…,"event":…, fields}. Never a secret. Nobody waits for
//   whoever reads it: a line for which there is no room is lost, and the next one that finds some is led by `log.lost`, which
//   says how many were.
// Errors: none. Threads: one.
#pragma once
#include <concepts>
#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>

#include "net/transport/tcp.h"

namespace quorate {

class Journal {
 public:
  struct Field {
    Field(std::string_view field, std::string_view text) : name(field), value(text), quoted(true) {}
    template <std::integral Number>
    Field(std::string_view field, Number number) : name(field), value(std::to_string(number)) {}

    std::string_view name;
    std::string value;
    bool quoted = false;
  };
  using Fields = std::initializer_list<Field>;

  explicit Journal(int fd);
  // Texts of a line that would be longer than a pipe takes at once are cut.
  void Say(std::string_view event, Fields fields = {});

 private:
  std::string LineOf(std::string_view event, Fields fields, std::size_t most_text) const;
  bool Write(std::string_view event, Fields fields);

  int fd_;
  bool for_people_;
  Fd own_;  // of a terminal: opened once more, so that it never waits, whoever else has it
  std::uint64_t lost_ = 0;  // lines since the last one that was written
  bool is_torn_ = false;    // the last one ends in its midst
};

}  // namespace quorate
