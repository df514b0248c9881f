#include "sim/history/cells.h"

#include <algorithm>

#include "engine/base/check.h"
#include "engine/base/prf.h"

namespace quorate::sim {

Concatenations::Concatenations(const ValueTable& values)
    : values_(values), sorted_(values.Sorted()), of_prefixes_(1) {
  REQUIRE(sorted_.size() < kUnreadable);
  const Prefix everything{0, static_cast<std::uint32_t>(sorted_.size()), 0};
  of_values_.assign(sorted_.size() + 1, everything);
  for (const ValueId id : sorted_) of_values_[id] = Extend(everything, values.text(id));
}

const Concatenations::Prefix& Concatenations::PrefixOf(ValueId value) const {
  return value < kUnreadable ? of_values_[value] : of_prefixes_[value - kUnreadable];
}

Concatenations::Prefix Concatenations::Extend(const Prefix& base, std::string_view suffix) const {
  const auto continuation = [&](ValueId id) {
    return std::string_view(values_.text(id)).substr(base.length, suffix.size());
  };
  const auto first = std::partition_point(sorted_.begin() + base.first, sorted_.begin() + base.end,
                                          [&](ValueId id) { return continuation(id) < suffix; });
  const auto end = std::partition_point(first, sorted_.begin() + base.end,
                                        [&](ValueId id) { return continuation(id) == suffix; });
  return {static_cast<std::uint32_t>(first - sorted_.begin()),
          static_cast<std::uint32_t>(end - sorted_.begin()), base.length + suffix.size()};
}

ValueId Concatenations::Append(ValueId base, ValueId suffix) {
  const Prefix result = Extend(PrefixOf(base), values_.text(suffix));
  if (result.first == result.end) return kUnreadable;
  const ValueId shortest = sorted_[result.first];
  if (values_.text(shortest).size() == result.length) return shortest;
  const auto [known, is_new] =
      ids_.try_emplace(std::pair(result.first, result.length),
                       kUnreadable + static_cast<ValueId>(of_prefixes_.size()));
  if (is_new) of_prefixes_.push_back(result);
  return known->second;
}

bool Concatenations::IsPrefix(ValueId from, ValueId to) const {
  const Prefix& start = PrefixOf(from);
  const Prefix& whole = PrefixOf(to);
  return start.first <= whole.first && whole.first < start.end && start.length <= whole.length;
}

Cells::Cells(Problem& problem) : problem_(problem), cells_(problem.cells) {
  if (HasAppends(problem)) concatenations_.emplace(problem.values);
  for (CellId id = 0; id < problem.cells; ++id) {
    cells_[id].value = problem.based_era != 0 ? kUnseen : problem.initial.value_or(kAbsent);
    hash_.Toggle(HashOf(id, cells_[id]));
  }
}

SetHash Cells::HashOf(CellId id, const Cell& cell) {
  const std::uint64_t place = Mix(id, cell.value);
  const std::uint64_t version = Mix(cell.version.era, cell.version.ord) ^ cell.version.origin;
  return {Mix(place, version), Mix(place ^ 0xda942042e4dd58b5u, version)};
}

bool Cells::Try(const SearchOp& op) {
  const std::size_t before = Position();
  if (TryHere(op)) return true;
  BackTo(before);
  return false;
}

void Cells::BackTo(std::size_t position) {
  for (; changes_.size() > position; changes_.pop_back())
    Replace(changes_.back().cell, changes_.back().was);
}

bool Cells::TryHere(const SearchOp& op) {
  // Sights of open cells come first, because the tests refer to the same rows.
  for (const CellSight& sight : op.sights) {
    if (!sight.after && IsOpen(sight.cell) && !Sees(sight)) return false;
  }
  Truth all = Truth::kYes;
  for (const CellTest& test : op.tests) all = std::min(all, Holds(test));
  if (op.outcome == SearchOp::Outcome::kDone && all == Truth::kNo) return false;
  if (op.outcome == SearchOp::Outcome::kRefused && all == Truth::kYes) return false;
  for (const CellSight& sight : op.sights) {
    if (!sight.after && !Sees(sight)) return false;
  }
  const bool writes = op.outcome == SearchOp::Outcome::kDone ||
                      (op.outcome == SearchOp::Outcome::kEither && all != Truth::kNo);
  if (!writes) return true;
  for (const CellTest& test : op.tests) Settle(test);
  for (const CellWrite& write : op.writes) {
    if (!Write(write)) return false;
  }
  for (const CellSight& sight : op.sights) {
    if (sight.after && !Sees(sight)) return false;
  }
  return true;
}

Cells::Truth Cells::HoldsOfOpen(const CellTest& test) const {
  const Cell& cell = cells_[test.cell];
  const bool is_row = cell.value == kSomeRow;
  switch (test.kind) {
    case CellTest::Kind::kIsAbsent:
      return is_row ? Truth::kNo : Truth::kMaybe;
    case CellTest::Kind::kIsPresent:
      return is_row ? Truth::kYes : Truth::kMaybe;
    case CellTest::Kind::kVersionIs:
      if (cell.version != Version{}) return cell.version == test.version ? Truth::kYes : Truth::kNo;
      return is_row || IsOfAnEarlierEra(test.version) ? Truth::kMaybe : Truth::kNo;
    case CellTest::Kind::kValueIs:
    case CellTest::Kind::kCanAdd:
      return Truth::kMaybe;
  }
  UNREACHABLE("closed list");
}

// A test that held reveals what an open cell contains.
void Cells::Settle(const CellTest& test) {
  if (!IsOpen(test.cell)) return;
  const Version version = cells_[test.cell].version;
  if (test.kind == CellTest::Kind::kIsAbsent) Set(test.cell, {});
  if (test.kind == CellTest::Kind::kIsPresent) Set(test.cell, {kSomeRow, version});
  if (test.kind == CellTest::Kind::kValueIs) Set(test.cell, {test.value, version});
  if (test.kind == CellTest::Kind::kVersionIs) Set(test.cell, {kSomeRow, test.version});
}

bool Cells::SeesOpen(const CellSight& sight) {
  const Cell cell = cells_[sight.cell];
  const bool is_row = cell.value == kSomeRow;
  if (sight.value == kAbsent) {
    if (!is_row) Set(sight.cell, {});
    return !is_row;
  }
  if (!sight.value && sight.version == Version{}) return true;
  const bool tells = sight.version != Version{};
  if (tells && !is_row && !IsOfAnEarlierEra(sight.version)) return false;
  if (tells && cell.version != Version{} && cell.version != sight.version) return false;
  Set(sight.cell, {sight.value.value_or(kSomeRow), tells ? sight.version : cell.version});
  return true;
}

Cells::Truth Cells::Holds(const CellTest& test) {
  if (IsOpen(test.cell)) return HoldsOfOpen(test);
  const Cell& cell = cells_[test.cell];
  const auto truth = [](bool yes) { return yes ? Truth::kYes : Truth::kNo; };
  switch (test.kind) {
    case CellTest::Kind::kIsAbsent:
      return truth(cell.value == kAbsent);
    case CellTest::Kind::kIsPresent:
      return truth(cell.value != kAbsent);
    case CellTest::Kind::kValueIs:
      return truth(cell.value == test.value);
    case CellTest::Kind::kVersionIs:
      if (cell.value != kAbsent && cell.version == Version{}) return Truth::kMaybe;
      return truth(cell.version == test.version);
    case CellTest::Kind::kCanAdd:
      return truth(problem_.values.Add(cell.value, test.by).has_value());
  }
  UNREACHABLE("closed list");
}

// If a row's writer got no reply, the first version that is seen becomes the row's version.
bool Cells::Sees(const CellSight& sight) {
  if (IsOpen(sight.cell)) return SeesOpen(sight);
  const Cell cell = cells_[sight.cell];
  if (sight.value && *sight.value != cell.value) return false;
  if (sight.version == Version{} || sight.version == cell.version) return true;
  if (cell.value == kAbsent || cell.version != Version{}) return false;
  Set(sight.cell, {cell.value, sight.version});
  return true;
}

bool Cells::Write(const CellWrite& write) {
  const ValueId old = cells_[write.cell].value;
  switch (write.kind) {
    case CellWrite::Kind::kSet:
      Set(write.cell, {write.value, write.version});
      return true;
    case CellWrite::Kind::kErase:
      Set(write.cell, {});
      return true;
    case CellWrite::Kind::kAppend:
      if (concatenations_)
        Set(write.cell, {concatenations_->Append(old, write.value), write.version});
      return true;
    case CellWrite::Kind::kAdd: {
      if (IsOpen(write.cell)) {
        Set(write.cell, {kSomeRow, write.version});
        return true;
      }
      const std::optional<ValueId> sum = problem_.values.Add(old, write.by);
      if (sum) Set(write.cell, {*sum, write.version});
      return sum.has_value();
    }
  }
  UNREACHABLE("closed list");
}

void Cells::Set(CellId id, const Cell& cell) {
  changes_.push_back({id, cells_[id]});
  Replace(id, cell);
}
void Cells::Replace(CellId id, const Cell& cell) {
  hash_.Toggle(HashOf(id, cells_[id]));
  cells_[id] = cell;
  hash_.Toggle(HashOf(id, cell));
}

}  // namespace quorate::sim
