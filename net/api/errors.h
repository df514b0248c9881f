// net/api/errors.h — the errors for the service's results, and those that several protocols report.
//
// Model: each text says whether the request was applied.
#pragma once
#include <optional>
#include <string>
#include <string_view>

#include "net/api/call.h"
#include "net/api/error.h"

namespace quorate {

// nullopt if the request succeeded, or if its status is for the command to report, such as a failed condition.
// `request_id`: the client's REQID, if it gave one.
std::optional<Error> ResultError(const NodeContext& node, const service::Result& result,
                                 std::string_view request_id = {});
Error RefusalError(const NodeContext& node, GroupId group, Refusal refusal,
                   const std::optional<Standing>& standing = {});
// For KV.GET, KV.PUT and the native Get, Put and Delete. The service would refuse the transaction too, but their released
// error names the namespace only for an eventual write. nullopt: it is to be submitted.
std::optional<Error> KeySizeError(const NodeContext& node, GroupId group, const Txn& txn);
// Requires: it is not kOk.
// The cluster is below the version that `feature` needs. It is temporary if all members support that version.
Error VersionError(const NodeContext& node, ClusterVersion needed, const char* feature);
Error RestoringError();
Error HistoryError(history::Status status);
// nullopt if the command succeeded.
std::optional<Error> CatalogueError(CatalogueStatus status, const CatalogueCommand& command);
// nullopt once this node has loaded the list of namespaces.
std::optional<Error> CatalogueLoadingError(const NodeContext& node);
Error NoNamespaceError();
Error ExecAbortedError();
Error LoginThrottledError();

std::string LimitsText(const NodeContext& node);
std::string NameOfSpace(const NodeContext& node, GroupId group);

}  // namespace quorate
