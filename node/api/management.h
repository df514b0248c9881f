// node/api/management.h — the commands that manage namespaces and the cluster, shared by the client port and the admin API.
//
// Model: arguments are the user's text; each function validates them, and replies to `call`. The caller has checked the
//   user's permission.
#pragma once
#include <optional>
#include <string_view>

#include "node/api/call.h"

namespace quorate {

// ---- namespaces.cc
std::optional<Mode> ParseMode(std::string_view word);
// nullopt: it has replied with an error.
std::optional<GroupId> FindSpace(Call& call, std::string_view name);

void CreateSpace(Call& call, std::string_view name, std::string_view mode);
void DropSpace(Call& call, std::string_view name);
void ListSpaces(Call& call);
void DescribeSpace(Call& call, std::string_view name);
struct SwitchArguments {
  std::string_view mode;
  std::optional<std::string_view> epoch = {};
  bool only_check = false;
};
inline constexpr const char* kSwitchSyntax =
    "ERR syntax error: NS.MODE name strong|eventual [CHECK] [EPOCH n]";
void SwitchSpace(Call& call, std::string_view name, const SwitchArguments& arguments);
inline constexpr const char* kQuotaSyntax =
    "ERR syntax error: NS.QUOTA name [rows bytes], where 0 means unlimited";
void DescribeQuota(Call& call, std::string_view name);
void ChangeQuota(Call& call, std::string_view name, std::string_view rows, std::string_view bytes);
void ListConflicts(Call& call, std::string_view name, std::string_view from);

// ---- cluster.cc
// `format` is called if the catalogue accepts the command.
void AskCatalogue(Call& call, const CatalogueCommand& command, Formatter format);

void DescribeCluster(Call& call);
void ListMembers(Call& call);
struct MemberArguments {
  std::optional<std::string_view> remove = {};
  std::optional<std::string_view> add = {};
  std::string_view address = {};  // of `add`
  bool lost = false;              // of `remove`
};
void ChangeMembership(Call& call, const MemberArguments& arguments);

// ---- health.cc
// This node's part of the cluster's health; `quorate health` combines those of all members.
void DescribeHealth(Call& call);

}  // namespace quorate
