// sim/report/page_data.h — the data of an HTML page, and the page that holds it.
//
// Model: the page is page.html with page.css, page.js and the data as JSON, and needs no network. The script treats all
//   data as text. The layout of the data is described at the top of page.js.
// Errors: none.
#pragma once
#include <cstdint>
#include <initializer_list>
#include <map>
#include <string>
#include <string_view>

namespace quorate::sim {

// The flags of page.js.
inline constexpr std::int64_t kRoutineFlag = 1;
inline constexpr std::int64_t kSliceFlag = 2;
inline constexpr std::int64_t kViolationFlag = 4;
inline constexpr std::int64_t kLostFlag = 8;
inline constexpr std::int64_t kContextFlag = 16;

// The end of a span that has not ended.
inline constexpr std::int64_t kStillOpen = -1;

// A JSON object of strings and tables. A table is a flat array of integers, and refers to texts by number.
class PageData {
 public:
  // The number by which a table refers to `text`.
  std::int64_t Text(std::string_view text);
  void Set(std::string_view key, std::string_view text);
  void AddRow(const std::string& table, std::initializer_list<std::int64_t> row);

  std::string Page() const;

 private:
  void Append(const std::string& array, std::string_view item);

  std::string scalars_;
  std::map<std::string, std::string> arrays_;
  std::map<std::string, std::int64_t> ids_;
};

}  // namespace quorate::sim
