#include "net/grpc/methods.h"

#include <google/protobuf/descriptor.h>

#include <map>
#include <set>
#include <utility>

namespace quorate::rpc {
namespace {

using MethodTable = std::map<std::string, Method, std::less<>>;

// Sets the fields that come from the descriptor, and returns the method's path.
std::string CompleteFromDescriptor(Method& method) {
  const auto* const described =
      google::protobuf::DescriptorPool::generated_pool()->FindMethodByName(method.name);
  REQUIRE(described != nullptr && described->input_type() == method.request->GetDescriptor());
  method.is_etcd = described->file()->name().rfind("etcd/", 0) == 0;
  method.streams_requests = described->client_streaming();
  method.streams_responses = described->server_streaming();
  method.namespace_field = described->input_type()->FindFieldByName("namespace");
  return "/" + described->service()->full_name() + "/" + described->name();
}

MethodTable BuildMethodTable() {
#if GOOGLE_PROTOBUF_VERSION < 4022000
  // The library would print a line for each invalid string that a client sends.
  google::protobuf::SetLogHandler(nullptr);
#endif
  MethodTable table;
  for (const auto list : {NativeKvMethods, NativeAdminMethods, EtcdKvMethods, EtcdWatchMethods,
                          EtcdLeaseMethods, EtcdClusterMethods, EtcdMaintenanceMethods,
                          EtcdLockMethods, EtcdElectionMethods, StandardMethods}) {
    for (Method& method : list()) {
      const std::string path = CompleteFromDescriptor(method);
      table[path] = std::move(method);
    }
  }
  const auto denied_range = std::make_shared<Method>(EtcdRangeWithoutGrant());
  table.at(CompleteFromDescriptor(*denied_range)).without_grant = denied_range;
  table["/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo"] =
      table.at("/grpc.reflection.v1.ServerReflection/ServerReflectionInfo");
  return table;
}

const MethodTable& AllMethods() {
  static const MethodTable table = BuildMethodTable();
  return table;
}

}  // namespace

const Method* FindMethod(std::string_view path) {
  const auto found = AllMethods().find(path);
  return found == AllMethods().end() ? nullptr : &found->second;
}

std::string WhyUnimplemented(std::string_view path) {
  constexpr std::pair<std::string_view, std::string_view> kReplacements[] = {
      {"/etcdserverpb.Cluster/", "; change the members with `quorate members`"},
      {"/etcdserverpb.Auth/", "; users and their grants are in the file of the setting users_file"},
      {"/etcdserverpb.Maintenance/Hash",
       "; use HashKV, or `quorate health`, which compares the replicas"},
      {"/etcdserverpb.Maintenance/Downgrade", "; restore a backup with `quorate restore` instead"}};
  std::string why = "Quorate does not implement this method";
  for (const auto& [prefix, replacement] : kReplacements) {
    if (path.starts_with(prefix)) why.append(replacement);
  }
  return why;
}

std::vector<std::string> ServiceNames(const ProtocolSettings& settings) {
  std::set<std::string> names;
  for (const auto& [path, method] : AllMethods()) {
    if (!method.is_etcd || !settings.etcd_namespace.empty())
      names.insert(method.name.substr(0, method.name.rfind('.')));
  }
  return {names.begin(), names.end()};
}

}  // namespace quorate::rpc
