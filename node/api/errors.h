// node/api/errors.h — the error messages for requests that did not succeed.
//
// Model: the first word is a code for programs. Each message says whether the request was applied
//   (docs/use/data-model.md lists the codes).
#pragma once
#include <string>
#include <string_view>

#include "node/api/call.h"

namespace quorate {

// Empty if the request succeeded, or if its status is for the command to report, such as a failed condition.
// `request_id`: the client's REQID, if it gave one.
std::string ErrorText(const NodeContext& node, const service::Result& result,
                      std::string_view request_id = {});
std::string RefusalText(const NodeContext& node, GroupId group, Refusal refusal,
                        const std::optional<Standing>& standing = {});
// Empty if the command succeeded.
std::string CatalogueErrorText(CatalogueStatus status, const CatalogueCommand& command);
std::string LimitsText(const NodeContext& node);
// For a namespace that this node does not know: `otherwise`, unless the node is still loading the list.
const char* NoSuchSpaceText(
    const NodeContext& node,
    const char* otherwise = "NONAMESPACE namespace does not exist; NS.LIST lists the namespaces");
std::string NameOfSpace(const NodeContext& node, GroupId group);

inline constexpr const char* kExecAborted =
    "EXECABORT Transaction discarded because of previous errors.";

}  // namespace quorate
