#include "net/api/late_losses.h"

#include "absl/strings/str_cat.h"
#include "net/api/text_commands.h"

namespace quorate::api {
namespace {

LateLoss HeldWritesLoss(const std::string& name, const LateSummary& late, NodeId member) {
  const std::string holder = absl::StrCat("node ", member.value());
  return {name,
          Contains(late.owed_by, member)
              ? absl::StrCat("the late writes that ", holder, " still owes")
              : absl::StrCat("any fallback writes that ", holder, " holds"),
          absl::StrCat("copy the data directory of ", holder,
                       " before that node reaches the cluster again, and read them from a "
                       "separate cluster that `quorate-node alone` forces from the copy")};
}

}  // namespace

std::vector<LateLoss> LossesOfDrop(const NodeContext& node, GroupId group) {
  const LateSummary late = node.view.LateOf(group);
  const std::string name = node.view.NameOf(group);
  std::vector<LateLoss> losses;
  if (late.list_records > 0) {
    losses.push_back(
        {name, absl::StrCat(late.list_records, " listed write", late.list_records == 1 ? "" : "s"),
         absl::StrCat("`quorate ns drop` first copies them to a file; before any other drop, run "
                      "`quorate ns conflicts ",
                      name, " --save FILE`")});
  }
  // The majority cannot tell whether an unreachable member is in fallback.
  NodeSet holders = late.allows_fallback ? node.view.UnavailableMembers() : NodeSet();
  for (const NodeId member : late.owed_by) Insert(holders, member);
  if (late.pending_entries > 0) Insert(holders, node.view.self());
  for (const NodeId member : holders) losses.push_back(HeldWritesLoss(name, late, member));
  return losses;
}

std::vector<LateLoss> LossesOfLostMember(const NodeContext& node, NodeId member) {
  std::vector<LateLoss> losses;
  if (!node.members.contains(member)) return losses;
  for (const auto& [group, name] : node.view.Namespaces()) {
    const LateSummary late = node.view.LateOf(group);
    if (late.allows_fallback || Contains(late.owed_by, member))
      losses.push_back(HeldWritesLoss(name, late, member));
  }
  return losses;
}

}  // namespace quorate::api

namespace quorate::text {

void WriteLosses(const std::vector<api::LateLoss>& losses, ValueWriter& out) {
  out.Array(losses.size());
  for (const api::LateLoss& loss : losses) {
    out.Map(3);
    WriteField("namespace", loss.name_space, out);
    WriteField("what", loss.what, out);
    WriteField("how_to_save", loss.how_to_save, out);
  }
}

void ListLossesOfDrop(Call& call, Arguments arguments) {
  if (const std::optional<GroupId> group = FindNamespace(call, arguments[0]))
    WriteLosses(api::LossesOfDrop(call.node(), *group), call.reply());
}

}  // namespace quorate::text
