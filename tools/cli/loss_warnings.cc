#include "tools/cli/loss_warnings.h"

#include <cstdio>

#include "absl/strings/str_cat.h"
#include "tools/cli/retrying_client.h"

namespace quorate::cli {
namespace {

std::string LossesText(const std::vector<RespReply>& losses, const char* lead) {
  std::string text;
  for (const RespReply& loss : losses) {
    absl::StrAppend(&text, lead, Printable(FieldOf(loss, "what").text), " in namespace ",
                    Printable(FieldOf(loss, "namespace").text),
                    "\n  to save them: ", Printable(FieldOf(loss, "how_to_save").text), "\n");
  }
  return text;
}

}  // namespace

std::vector<RespReply> FindLosses(Connection& connection, const std::vector<std::string>& query) {
  return Need(connection.Ask({query.begin(), query.end()})).parts;
}

void WarnOfLosses(const std::vector<RespReply>& losses) {
  std::fputs(LossesText(losses, "warning: this gives up ").c_str(), stderr);
}

int CheckLosses(Connection& connection, const std::vector<std::string>& query, Form form) {
  const RespReply losses = Ask(connection, query);
  PrintReply(losses, form, [](const RespReply& list) -> std::string {
    return list.parts.empty() ? "no late writes would be given up\n"
                              : LossesText(list.parts, "this would give up ");
  });
  return losses.parts.empty() ? kDone : kRefused;
}

}  // namespace quorate::cli
