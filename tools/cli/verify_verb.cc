// quorate verify: a cluster of its own, which is gone afterwards unless a promise was broken.
#include <cstdio>
#include <filesystem>
#include <nlohmann/json.hpp>

#include "absl/strings/str_cat.h"
#include "tools/cli/bring_up.h"
#include "tools/cli/interrupt.h"
#include "tools/cli/show.h"
#include "tools/cli/verbs.h"
#include "tools/cli/verify.h"
#include "tools/cli/verify_outages.h"
#include "tools/cli/verify_restores.h"

namespace quorate::cli {

int RunVerify(Args args, Form form) {
  VerifySettings settings;
  settings.phases = args.Number("--phases", settings.phases);
  settings.seconds = args.Number("--seconds", settings.seconds);
  settings.clients = args.Number("--clients", settings.clients);
  settings.seed = static_cast<std::uint64_t>(args.Number("--seed", 1));
  settings.damages_files = args.Has("--damage");
  settings.outages = args.Number("--outages", settings.damages_files ? 0 : settings.outages);
  settings.restores = args.Number("--restores", settings.outages);
  const Wanted wanted = TakeWanted(args, "quorate-verify");
  args.End();
  if (settings.phases < 1 || settings.seconds < 1 || settings.clients < 1)
    throw Usage("verify: --phases, --seconds and --clients must be at least 1");
  std::error_code error;
  if (DevCluster::StandsIn(wanted.folder)) {
    throw Usage(absl::StrCat(
        wanted.folder, " already contains a cluster; choose another --dir, or delete it with ",
        Quoted("dev down --wipe --dir " + wanted.folder)));
  }
  if (std::filesystem::exists(wanted.folder, error))
    throw Usage(wanted.folder + " already exists; choose another --dir, or delete it");
  HearInterrupts();
  DevCluster cluster = BringUp(wanted, 7501);
  absl::StatusOr<int> broken = Verify(cluster, settings, form);
  nlohmann::ordered_json outages = nlohmann::ordered_json::array();
  if (broken.ok() && *broken == 0) broken = VerifyOutages(cluster, settings, form, outages);
  nlohmann::ordered_json restores = nlohmann::ordered_json::array();
  if (broken.ok() && *broken == 0) broken = VerifyRestores(cluster, settings, form, restores);
  BringDown(cluster);
  if (absl::IsCancelled(broken.status())) {
    std::filesystem::remove_all(cluster.folder(), error);
    throw Failure(kInterrupted, "interrupted; the test cluster was stopped and its data deleted");
  }
  if (!broken.ok()) {
    throw Failure(kNoAnswer, absl::StrCat(std::string(broken.status().message()),
                                          "; data and logs are kept in ", cluster.folder()));
  }
  if (*broken == 0) std::filesystem::remove_all(cluster.folder(), error);
  if (form == Form::kJson) {
    PrintJsonLine({{"broken", *broken},
                   {"folder", *broken == 0 ? "" : cluster.folder()},
                   {"outages", outages},
                   {"restores", restores}});
  } else if (*broken == 0) {
    std::puts("all checks passed");
  } else {
    std::printf("%s failed; data and logs are kept in %s\n", Counted(*broken, "check").c_str(),
                cluster.folder().c_str());
  }
  return *broken == 0 ? kDone : kRefused;
}

}  // namespace quorate::cli
