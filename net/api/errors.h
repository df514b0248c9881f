// net/api/errors.h — the errors for the service's results, and those that several protocols report.
//
// Model: each text says whether the request was applied.
#pragma once
#include <cstdint>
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
// For a request that eventual mode and fallback take only with last-writer-wins hashes. nullopt: it was not refused for that.
std::optional<Error> HashWriteError(const NodeContext& node, const service::Result& result);
Error RestoringError();
// Requires: it is not kOk.
Error HistoryError(history::Status status);
// nullopt if the command succeeded.
std::optional<Error> CatalogueError(CatalogueStatus status, const CatalogueCommand& command);
// nullopt once this node has loaded the list of namespaces.
std::optional<Error> CatalogueLoadingError(const NodeContext& node);
Error NoNamespaceError(std::string_view name);
Error ExecAbortedError();
Error LoginThrottledError();

// All size limits, for a TOOBIG error whose cause is not known.
std::string LimitsText(const NodeContext& node);
enum class SizeLimit : std::uint8_t { kKey, kValue, kOperations, kBytesSent, kBytesReturned };
std::string ExceededText(SizeLimit limit, const SizeLimits& sizes);
// The first limit that a request exceeds whatever the stored values are.
std::optional<SizeLimit> ExceededLimit(const TxnSummary& summary, const SizeLimits& sizes);
std::optional<SizeLimit> ExceededLimit(const NodeContext& node, const service::Request& request);
// Narrows a TOOBIG error from all limits to `limit`. Other errors are returned unchanged.
Error NamingLimit(const NodeContext& node, Error error, std::optional<SizeLimit> limit);
std::string NameOfSpace(const NodeContext& node, GroupId group);
// The start of what a client has sent, with C escapes, for an error or the log.
std::string ShownText(std::string_view text);

}  // namespace quorate
