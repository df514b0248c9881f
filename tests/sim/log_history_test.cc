// Which losses of a recovery are admitted.
#include <gtest/gtest.h>

#include "sim/machine/log_history.h"
#include "storage/keys.h"

namespace quorate::sim::log_history_test {
namespace {

// Three synced writes of one metadata row.
class Recovery : public testing::Test {
 protected:
  Recovery() {
    EXPECT_TRUE(handle_->Create({1, 64}, true).ok());
    for (const std::size_t at : {0U, 1U, 2U}) {
      const std::string value = std::to_string(at + 1);
      EXPECT_TRUE(handle_->Write(1, at, value).ok());
      history_.OnWrite({KvPut{key_, value}}, files_.LastWrite());
      history_.OnSync();
    }
  }
  void DamageWrite(std::size_t number) { EXPECT_TRUE(handle_->Write(1, number - 1, "x").ok()); }
  void SyncMirror() { history_.OnMirrorSync(); }
  std::string Recover(const std::string& value) {
    return history_.RollBackTo({{key_, value}}, files_).value_or("");
  }

 private:
  std::string key_ = GroupKey(LogTag::kTail, kSystemGroup);
  SimFiles files_;
  std::unique_ptr<SegmentFiles> handle_ = files_.Open();
  LogHistory history_;
};

TEST_F(Recovery, MayLoseADamagedLastWrite) {
  DamageWrite(3);
  EXPECT_EQ(Recover("2"), "");
}

TEST_F(Recovery, MustKeepWhatTheMirrorCovers) {
  SyncMirror();
  DamageWrite(3);
  EXPECT_EQ(Recover("2"), "loses a write that its mirror covers");
}

TEST_F(Recovery, MustKeepWhatALaterRecordShowsAsSynced) {
  DamageWrite(2);
  EXPECT_EQ(Recover("1"), "loses a write although a later record shows that it was synced");
}

TEST_F(Recovery, MustNotInventMetadata) {
  for (const std::size_t number : {1U, 2U, 3U}) DamageWrite(number);
  EXPECT_EQ(Recover("4"), "recovers metadata that it never had");
}

}  // namespace
}  // namespace quorate::sim::log_history_test
