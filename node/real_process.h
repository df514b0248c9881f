// node/real_process.h — gives commands the threads, files and statistics of a real node.
#pragma once
#include <optional>

#include "net/api/call.h"
#include "node/authenticator.h"
#include "node/clocks.h"
#include "node/scrubber.h"
#include "node/settings.h"

namespace quorate {

class RealProcess final : public NodeProcess {
 public:
  // The references must outlive the object.
  RealProcess(const Settings& settings, const std::optional<Users>& users,
              Authenticator& authenticator, Scrubber& scrubber)
      : settings_(settings), users_(users), authenticator_(authenticator), scrubber_(scrubber) {}

  std::shared_ptr<Login> BeginLogin(std::string_view name, std::string_view password,
                                    std::string_view address) override {
    return authenticator_.Begin(users_.value(), name, password, address);
  }
  void RequestScrub() override { scrubber_.RequestPass(); }
  ScrubReports scrub_reports() const override {
    return {scrubber_.log_report(), scrubber_.state_report()};
  }
  ProcessUsage ReadUsage() const override;
  MonoTime ReadClock() const override { return ReadClocks().mono; }
  std::vector<std::pair<std::string, std::string>> ListSettings() const override {
    return quorate::ListSettings(settings_);
  }

 private:
  const Settings& settings_;
  const std::optional<Users>& users_;
  Authenticator& authenticator_;
  Scrubber& scrubber_;
};

}  // namespace quorate
