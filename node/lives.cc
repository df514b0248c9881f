#include "node/lives.h"

#include <sstream>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/files.h"

namespace quorate {

Lives ReadLives(const std::string& data) {
  std::istringstream text(ReadOwnFile(data + "/lives").value_or(""));
  Lives lives;
  std::uint32_t node = 0;
  std::uint32_t incarnation = 0;
  for (std::uint64_t boot = 0, after = 0; text >> node >> incarnation >> boot >> after;)
    lives[NodeId(node)] = {Incarnation(incarnation), BootNumber(boot), BootNumber(after)};
  text.clear();
  std::string word;
  for (std::uint64_t boot = 0, writes = 0; text >> word >> node >> boot >> writes;) {
    const auto life = lives.find(NodeId(node));
    if (life != lives.end()) life->second.heard = {BootNumber(boot), PersistSeq(writes)};
  }
  return lives;
}

void StoreLives(BackgroundWorker& worker, const std::string& data, const Lives& lives) {
  std::string text;
  for (const auto& [node, one] : lives) {
    absl::StrAppend(&text, node.value(), " ", one.incarnation.value(), " ", one.boot.value(), " ",
                    one.after.value(), "\n");
  }
  for (const auto& [node, one] : lives) {
    if (one.heard == Watermark{one.boot, {}}) continue;
    absl::StrAppend(&text, "heard ", node.value(), " ", one.heard.boot.value(), " ",
                    one.heard.writes.value(), "\n");
  }
  worker.Post("lives", [data, text = std::move(text)] {
    WriteOwnFile(data + "/lives", text, Synced::kYes);
    return BackgroundWorker::Completion();
  });
}

}  // namespace quorate
