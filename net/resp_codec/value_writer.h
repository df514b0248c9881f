// net/resp_codec/value_writer.h — writes one structured reply, whatever the wire format.
//
// Model: a reply is a value. The elements of an array follow its header; a map's keys and values follow in turn.
#pragma once
#include <cstddef>
#include <cstdint>
#include <string_view>

namespace quorate {

class ValueWriter {
 public:
  virtual ~ValueWriter() = default;
  // A short status, such as "OK".
  virtual void Simple(std::string_view text) = 0;
  // Its first word, in capitals, is a code for programs.
  virtual void Error(std::string_view text) = 0;
  virtual void Integer(std::int64_t number) = 0;
  virtual void Bulk(std::string_view bytes) = 0;
  // Text for people.
  virtual void Text(std::string_view text) = 0;
  virtual void Null() = 0;
  virtual void NullArray() = 0;
  virtual void Array(std::size_t count) = 0;
  virtual void Map(std::size_t pairs) = 0;
  // An array whose order has no meaning.
  virtual void Set(std::size_t count) { Array(count); }
};

}  // namespace quorate
