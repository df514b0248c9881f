#include "engine/history/request.h"

#include <algorithm>
#include <type_traits>

#include "absl/strings/str_cat.h"
#include "engine/base/buffer_encoder.h"
#include "engine/base/match.h"
#include "engine/history/read_page.h"

namespace quorate::history {
namespace {

constexpr std::size_t kMaxNesting = 128;

template <class... Kinds>
bool IsAnyOf(const Step& step) {
  return (std::holds_alternative<Kinds>(step) || ...);
}

template <std::size_t kIndex = 0>
void DecodeStep(std::size_t index, FieldDecoder& decoder, Step& step) {
  if constexpr (kIndex == std::variant_size_v<Step>) {
    decoder.in.Fail();
  } else if (index == kIndex) {
    std::variant_alternative_t<kIndex, Step>::Fields(step.emplace<kIndex>(), decoder);
  } else {
    DecodeStep<kIndex + 1>(index, decoder, step);
  }
}

// Removes `count` steps from the front, and returns them. nullopt: there are fewer.
std::optional<std::span<const Step>> TakeSteps(std::span<const Step>& steps, std::uint64_t count) {
  if (count > steps.size()) return std::nullopt;
  const std::span<const Step> taken = steps.first(count);
  steps = steps.subspan(count);
  return taken;
}

// The number of steps at the top level; nullopt: they are no branch.
std::optional<std::size_t> CountBranch(std::span<const Step> steps, std::size_t depth) {
  std::size_t count = 0;
  for (; !steps.empty(); ++count) {
    const Step& step = steps.front();
    steps = steps.subspan(1);
    if (IsAnyOf<Read, Write, Erase, Import>(step)) continue;
    const auto* const branch = std::get_if<If>(&step);
    if (branch == nullptr || depth == kMaxNesting) return std::nullopt;
    const auto compares = TakeSteps(steps, branch->compares);
    const auto then = TakeSteps(steps, branch->then_steps);
    const auto otherwise = TakeSteps(steps, branch->else_steps);
    if (!compares || !then || !otherwise || !std::ranges::all_of(*compares, IsAnyOf<Compare>) ||
        !CountBranch(*then, depth + 1) || !CountBranch(*otherwise, depth + 1))
      return std::nullopt;
  }
  return count;
}

void ResultFields(auto& step, auto&& field) {
  field("revision", step.revision);
  field("number", step.number);
  field("flag", step.flag);
  field("ttl_ms", step.ttl_ms);
  field("rest", step.rest);
}

void RowFields(auto& row, auto&& field) {
  field("key", row.key);
  field("value", row.value);
  field("created", row.created);
  field("modified", row.modified);
  field("writes", row.writes);
  field("lease", row.lease);
  field("version", row.version);
  field("expiry_ms", row.expiry_ms);
}

// A request is measured several times on its way, and most of its fields are 0.
struct StepCounter : ByteCounter {
  void Varint(std::uint64_t number) { return number < 0x80 ? U8(0) : ByteCounter::Varint(number); }
  void Bytes(std::string_view text) {
    Varint(text.size());
    bytes += text.size();
  }
};

// Fields at their defaults are left out.
struct StepRenderer {
  std::string& out;

  template <class Field>
  void operator()(const char* name, const Field& field) {
    if (field == Field{}) return;
    absl::StrAppend(&out, " ", name, "=");
    if constexpr (std::is_convertible_v<Field, std::string_view>) {
      out += RenderBytes(field);
    } else if constexpr (std::is_same_v<Field, Version>) {
      absl::StrAppend(&out, field.era, ".", field.ord);
    } else {
      absl::StrAppend(&out, static_cast<std::int64_t>(field));
    }
  }
};

}  // namespace

std::size_t EncodedSize(std::span<const Step> steps) {
  FieldWriter<StepCounter> sizer{};
  WriteSteps(steps, sizer);
  return sizer.out.bytes;
}

bool Decode(std::string_view request, Steps& steps) {
  steps.clear();
  FieldDecoder decoder{Decoder(request)};
  while (decoder.in.left() > 0) DecodeStep(decoder.in.U8(), decoder, steps.emplace_back());
  return decoder.in.done();
}

bool IsRequest(std::span<const Step> steps) {
  if (steps.empty()) return false;
  if (IsAnyOf<If, Compare>(steps.front())) return CountBranch(steps, 0) == 1U;
  return steps.size() == 1;
}

std::string Render(std::span<const Step> steps) {
  std::string out;
  for (const Step& step : steps) {
    std::visit(
        [&out](const auto& one) {
          absl::StrAppend(&out, " [", one.kName);
          one.Fields(one, StepRenderer{out});
          out += "]";
        },
        step);
  }
  return out;
}

bool Writes(std::span<const Step> steps) {
  return !std::ranges::all_of(steps, IsAnyOf<If, Compare, Read, InspectLease, ListLeases>);
}

// Renewals count too: otherwise a full disk would let every lease expire.
bool OnlyFrees(std::span<const Step> steps) {
  return IsRequest(steps) && std::ranges::none_of(steps, IsAnyOf<Write, Import, Grant>);
}

const char* NameOf(Status status) {
  constexpr const char* kNames[] = {"ok",
                                    "malformed",
                                    "no_history",
                                    "compacted",
                                    "future_revision",
                                    "key_not_found",
                                    "lease_not_found",
                                    "lease_exists",
                                    "lease_full",
                                    "too_many_leases",
                                    "late_writes"};
  return kNames[static_cast<std::size_t>(status)];
}

std::string Encode(const Result& result) {
  constexpr std::size_t kMaxNumberBytes = 10 * kMaxVarintBytes;  // of a step or a row
  std::size_t bytes = 2;
  for (const StepResult& step : result.steps) {
    bytes += kMaxNumberBytes + step.rest.size() + kMaxVarintBytes * step.leases.size();
    for (const KeyValue& row : step.rows)
      bytes += kMaxNumberBytes + row.key.size() + row.value.size();
  }
  std::string out;
  AppendEncoded(out, bytes, [&result](BufferEncoder buffer) {
    FieldWriter<BufferEncoder> encoder{buffer};
    encoder.Write(std::ranges::any_of(result.steps, [](auto& step) { return !step.rest.empty(); }));
    encoder.Write(result.status);
    for (const StepResult& step : result.steps) {
      ResultFields(step, encoder);
      encoder.out.Varint(step.rows.size());
      for (const KeyValue& row : step.rows) RowFields(row, encoder);
      encoder.out.Varint(step.leases.size());
      for (const std::int64_t lease : step.leases) encoder.Write(lease);
    }
    return encoder.out;
  });
  return out;
}

bool Decode(std::string_view bytes, Result& result) {
  constexpr std::size_t kMinRowBytes = 10;
  FieldDecoder decoder{Decoder(bytes)};
  bool is_paused = false;
  decoder.Read(is_paused);
  decoder.Read(result.status);
  result.steps.clear();
  while (decoder.in.left() > 0) {
    StepResult& step = result.steps.emplace_back();
    ResultFields(step, decoder);
    step.rows.resize(decoder.in.CountOf(kMinRowBytes));
    for (KeyValue& row : step.rows) RowFields(row, decoder);
    step.leases.resize(decoder.in.CountOf(1));
    for (std::int64_t& lease : step.leases) decoder.Read(lease);
  }
  return decoder.in.done();
}

ReadPage::ReadPage(std::string_view encoded) : rows{Decoder(encoded)} {
  bool is_paused = false;
  rows.Read(is_paused);
  rows.Read(status);
  if (status != Status::kOk) return;
  ResultFields(*this, rows);
  rows_left = rows.in.Varint();
  REQUIRE(rows.in.ok());
}

KeyValueView ReadPage::TakeRow() {
  KeyValueView row;
  RowFields(row, rows);
  REQUIRE(rows_left > 0 && rows.in.ok());
  --rows_left;
  return row;
}

bool IsPaused(std::string_view bytes) { return bytes.starts_with('\1'); }

std::string Render(const Result& result) {
  std::string out = NameOf(result.status);
  for (StepResult step : result.steps) {
    Steps rest;
    if (Decode(step.rest, rest)) step.rest.clear();
    out += " [";
    ResultFields(step, StepRenderer{out});
    for (const KeyValue& row : step.rows) RowFields(row, StepRenderer{out});
    for (const std::int64_t lease : step.leases) absl::StrAppend(&out, " lease=", lease);
    if (!rest.empty()) absl::StrAppend(&out, " continues with", Render(rest));
    out += "]";
  }
  return out;
}

}  // namespace quorate::history
