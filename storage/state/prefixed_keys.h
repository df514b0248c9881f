// storage/state/prefixed_keys.h — many keys with one prefix put before each, in one reusable buffer.
#pragma once
#include <algorithm>
#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace quorate {

class PrefixedKeys {
 public:
  // The result is valid until the next call.
  std::span<const std::string_view> Build(std::string_view prefix,
                                          std::span<const std::string_view> keys) {
    std::size_t size = 0;
    for (const std::string_view key : keys) size += prefix.size() + key.size();
    bytes_.resize(size);
    keys_.clear();
    keys_.reserve(keys.size());
    char* end = bytes_.data();
    for (const std::string_view key : keys) {
      char* const begin = end;
      end = std::copy(key.begin(), key.end(), std::copy(prefix.begin(), prefix.end(), begin));
      keys_.emplace_back(begin, end);
    }
    return keys_;
  }

 private:
  std::string bytes_;
  std::vector<std::string_view> keys_;
};

}  // namespace quorate
