// Records are read and written by their `Fields`.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "sim/scenario/json_codec.h"
#include "sim/scenario/schedule_table.h"

namespace quorate::sim::scenario_codec_test {
namespace {

struct Sample {
  std::string name;
  std::int64_t wait_ns = 5;
  std::optional<Mode> mode;
  std::vector<std::uint32_t> sizes;
  bool is_on = false;

  static void Fields(auto& self, auto&& field) {
    field("name", self.name, kRequired);
    field("wait", self.wait_ns, kAlwaysWritten, AsDuration());
    field("mode", self.mode, kOptional);
    field("sizes", self.sizes, kOptional, AsCount(1, 9));
    field("on", self.is_on, kOptional);
  }
  void Validate(auto&& check) const { check(!is_on || !sizes.empty(), "on", "needs sizes"); }
};

struct SampleCodec : JsonCodec<SampleCodec> {
  static std::string ExpectedWords(WordList words) { return ListWords(words, "", " or "); }
};

// The record as it is written again, or the error.
std::string Rewritten(const char* text) {
  absl::Status status;
  Sample sample;
  SampleCodec().Parse({ParseJson(text).value(), "s", status}, sample);
  return status.ok() ? SampleCodec().Print(sample) : std::string(status.message());
}

TEST(JsonCodec, WritesKeysInDeclaredOrderAndOmitsUnsetOnes) {
  EXPECT_EQ(Rewritten(R"({"on":false,"sizes":[],"name":""})"), R"({"name": "", "wait": "5ns"})");
  EXPECT_EQ(Rewritten(R"({"on":true,"sizes":[1,9],"mode":"strong","wait":"1.5s","name":"\""})"),
            R"({"name": "\"", "wait": "1500ms", "mode": "strong", "sizes": [1, 9], "on": true})");
}

TEST(JsonCodec, AnErrorNamesItsPath) {
  EXPECT_EQ(Rewritten("[]"), "s: must be an object");
  EXPECT_EQ(Rewritten(R"({"name":1})"), "s.name: must be a string");
  EXPECT_EQ(Rewritten(R"({"mode":""})"), "s.mode: strong or eventual");
  EXPECT_EQ(Rewritten(R"({"sizes":1})"), "s.sizes: must be a list");
  EXPECT_EQ(Rewritten(R"({"sizes":[9,10,0]})"), "s.sizes[1]: out of range");
}

TEST(JsonCodec, ReportsWrongKeysInFileOrderThenMissingKeysThenRules) {
  EXPECT_EQ(Rewritten(R"({"on":1,"nam":"","wait":1})"), "s.on: must be true or false");
  EXPECT_EQ(Rewritten(R"({"on":true,"nam":"","wait":1})"), "s.nam: unknown key");
  EXPECT_EQ(Rewritten(R"({"on":true})"), "s.name: is missing");
  EXPECT_EQ(Rewritten(R"({"on":true,"name":""})"), "s.on: needs sizes");
}

// Gives fields valid values other than their defaults. Numbers rise, and no node appears twice.
struct Filler {
  bool fills_optional_keys;
  std::uint32_t count = 0;

  void operator()(const char* /*key*/, auto& value, const KeyPresence& presence, auto... format) {
    if (fills_optional_keys || presence.written == KeyPresence::Written::kAlways)
      Fill(value, format...);
  }
  template <class T>
  void Fill(T& value, auto... format) {
    if constexpr (std::integral<T>) {
      value = static_cast<T>((format.low + ... + ++count));
    } else if constexpr (std::is_enum_v<T>) {
      value = static_cast<T>(JsonWords(value).size() - 1);
    } else if constexpr (std::same_as<T, std::string>) {
      value = "carts";
    } else if constexpr (std::same_as<T, NodeId>) {
      value = NodeId(++count);
    } else if constexpr (std::same_as<T, NodeRef>) {
      value = fills_optional_keys ? NodeRef(LeaderOf{"carts"}) : NodeId(++count);
    } else if constexpr (std::same_as<T, LinkName>) {
      value = {{true, 0}, {false, ++count}};
    } else if constexpr (kIsA<T, std::optional>) {
      Fill(value.emplace(), format...);
    } else if constexpr (kIsA<T, std::vector>) {
      value.resize(2);
      for (auto& item : value) Fill(item, format...);
    } else {
      T::Fields(value, *this);
    }
  }
};

TEST(Actions, EachSurvivesWritingAndReadingWithAndWithoutItsOptionalKeys) {
  const ScheduleScope scope{9, 9, 1'000, {"default", "carts"}, {}, 1};
  ASSERT_GE(ScheduleActions().size(), std::variant_size_v<Action>);
  for (const ActionSpec& spec : ScheduleActions()) {
    for (const bool is_full : {false, true}) {
      ScheduleEntry entry{AtTime{7}, spec.prototype, is_full && spec.takes_for() ? 50 : 0};
      if (is_full) entry.when = OnMark{"leader.changed", 2};
      std::visit([&](auto& action) { Filler{is_full}.Fill(action); }, entry.action);
      // Only a switch to strong takes every key.
      if (auto* const request = std::get_if<OperationAction>(&entry.action);
          request != nullptr && request->mode)
        request->mode = Mode::kStrong;
      const std::string text = WriteEntry(entry);
      const Json json = ParseJson("[" + text + "]").value();
      const auto read = ReadSchedule("schedule", json, scope);
      ASSERT_TRUE(read.ok()) << text << read.status();
      EXPECT_TRUE(read->front() == entry) << text;
      for (const ActionKey& key : spec.keys)
        EXPECT_TRUE(!is_full || json.items[0].Find(key.name)) << text << key.name;
    }
  }
}

}  // namespace
}  // namespace quorate::sim::scenario_codec_test
