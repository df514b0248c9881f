// gRPC's health and reflection services.
#include <google/protobuf/descriptor.pb.h>
#include <grpc/health.pb.h>
#include <grpc/reflection.pb.h>

#include <algorithm>

#include "net/api/readiness.h"
#include "net/grpc/health_pages.h"
#include "net/grpc/rpc.h"

namespace quorate::rpc {
namespace {

namespace health = ::grpc::health::v1;
namespace reflection = ::grpc::reflection::v1;

constexpr Duration kHealthPollEvery = Milliseconds(500);

health::HealthCheckResponse HealthOfService(const NodeContext& node, const std::string& service) {
  health::HealthCheckResponse response;
  if (!service.empty() && std::ranges::count(ServiceNames(node.settings), service) == 0) {
    response.set_status(health::HealthCheckResponse::SERVICE_UNKNOWN);
  } else {
    // The empty name stands for all services.
    const bool needs_etcd = !service.starts_with("quorate.") && !service.starts_with("grpc.");
    const bool serves = IsReady(node) && (!needs_etcd || WhyEtcdIsNotReady(node) == nullptr);
    response.set_status(serves ? health::HealthCheckResponse::SERVING
                               : health::HealthCheckResponse::NOT_SERVING);
  }
  return response;
}

void HandleHealthCheck(Rpc& rpc, const health::HealthCheckRequest& request) {
  const health::HealthCheckResponse response = HealthOfService(rpc.node(), request.service());
  if (response.status() != health::HealthCheckResponse::SERVICE_UNKNOWN) return rpc.Reply(response);
  rpc.Fail(Code::kNotFound, GenericError("unknown service"));
}

void HandleHealthWatch(Rpc& rpc, const health::HealthCheckRequest& request) {
  const health::HealthCheckResponse response = HealthOfService(rpc.node(), request.service());
  if (std::exchange(rpc.state<int>(), response.status()) != response.status()) rpc.Reply(response);
  if (response.status() == health::HealthCheckResponse::SERVICE_UNKNOWN)
    return rpc.After(Seconds(3600),
                     [&rpc] { rpc.Fail(Code::kNotFound, GenericError("unknown service")); });
  rpc.After(kHealthPollEvery, [&rpc, request] { HandleHealthWatch(rpc, request); });
}

void AddFile(const google::protobuf::FileDescriptor& file,
             reflection::FileDescriptorResponse& out) {
  google::protobuf::FileDescriptorProto described;
  file.CopyTo(&described);
  file.CopyJsonNameTo(&described);
  out.add_file_descriptor_proto(described.SerializeAsString());
  for (int i = 0; i < file.dependency_count(); ++i) AddFile(*file.dependency(i), out);
}

void HandleReflection(Rpc& rpc, const reflection::ServerReflectionRequest& request) {
  const auto& pool = *google::protobuf::DescriptorPool::generated_pool();
  reflection::ServerReflectionResponse response;
  response.set_valid_host(request.host());
  *response.mutable_original_request() = request;
  const google::protobuf::FileDescriptor* file = nullptr;
  if (request.has_file_by_filename()) file = pool.FindFileByName(request.file_by_filename());
  if (request.has_file_containing_symbol())
    file = pool.FindFileContainingSymbol(request.file_containing_symbol());
  if (file != nullptr) {
    AddFile(*file, *response.mutable_file_descriptor_response());
  } else if (request.has_list_services()) {
    for (const std::string& name : ServiceNames(rpc.node().settings))
      response.mutable_list_services_response()->add_service()->set_name(name);
  } else if (pool.FindMessageTypeByName(request.all_extension_numbers_of_type()) != nullptr) {
    response.mutable_all_extension_numbers_response()->set_base_type_name(
        request.all_extension_numbers_of_type());
  } else {
    response.mutable_error_response()->set_error_code(static_cast<int>(Code::kNotFound));
    response.mutable_error_response()->set_error_message("unknown file, symbol or extension");
  }
  rpc.Reply(response);
}

}  // namespace

std::vector<Method> StandardMethods() {
  return {MethodOf<HandleHealthCheck>("grpc.health.v1.Health.Check", Access::kStranger),
          MethodOf<HandleHealthWatch>("grpc.health.v1.Health.Watch", Access::kStranger),
          MethodOf<HandleReflection>("grpc.reflection.v1.ServerReflection.ServerReflectionInfo",
                                     Access::kOpen)};
}

}  // namespace quorate::rpc
