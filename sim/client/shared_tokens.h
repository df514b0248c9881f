// sim/client/shared_tokens.h — the tokens that clients pass to each other.
//
// Model: it keeps the last token that any client has received in each era. A request mostly carries the newest one, so it reaches a
//   node just after another node has answered. Sometimes it carries one of an era that ended long ago.
#pragma once
#include <iterator>
#include <map>
#include <optional>

#include "engine/api/request.h"
#include "engine/base/prf.h"

namespace quorate::sim {

class SharedTokens {
 public:
  void OnResult(const service::Result& result) {
    Token token;
    if (result.is_done() && std::holds_alternative<TxnResult>(result.body) &&
        Decode(service::TokenOf(result.outcome).bytes(), token) && !token.seen.empty())
      tokens_[result.group][token.era] = token;
  }

  std::optional<Token> Pick(GroupId group, std::uint64_t bits) {
    const std::map<std::uint32_t, Token>& by_era = tokens_[group];
    if (by_era.empty()) return std::nullopt;
    const std::uint64_t age = Below(bits, 4) == 0 ? Below(Mix(bits), by_era.size()) : 0;
    return std::next(by_era.rbegin(), static_cast<std::ptrdiff_t>(age))->second;
  }

  // It may name writes that only an unreachable node holds.
  void ForgetNewest() {
    for (auto& [group, by_era] : tokens_) {
      if (!by_era.empty()) by_era.erase(std::prev(by_era.end()));
    }
  }

 private:
  std::map<GroupId, std::map<std::uint32_t, Token>> tokens_;
};

}  // namespace quorate::sim
