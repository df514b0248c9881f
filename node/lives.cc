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
  return lives;
}

namespace {

void UpdateLivesFile(const std::string& data, NodeId peer, const Life& life) {
  Lives lives = ReadLives(data);
  if (std::exchange(lives[peer], life) == life) return;
  std::string text;
  for (const auto& [node, one] : lives) {
    absl::StrAppend(&text, node.value(), " ", one.incarnation.value(), " ", one.boot.value(), " ",
                    one.after.value(), "\n");
  }
  WriteOwnFile(data + "/lives", text, Synced::kNo);
}

}  // namespace

void NoteLife(BackgroundWorker& worker, const std::string& data, NodeId peer, const Life& life) {
  worker.Post(absl::StrCat("lives of ", peer.value()), [data, peer, life] {
    UpdateLivesFile(data, peer, life);
    return BackgroundWorker::Completion();
  });
}

}  // namespace quorate
