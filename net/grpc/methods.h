// net/grpc/methods.h — the methods that the gRPC port serves, and who may call them.
//
// Model: a handler is called with each request message of a call, after the method's access has been checked: on the
//   bound namespace for etcd's methods, and otherwise on the request's `namespace`, or on the cluster if it has none.
#pragma once
#include <google/protobuf/message.h>

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "net/api/call.h"

namespace quorate::rpc {

class Rpc;
using Message = google::protobuf::Message;

struct Method {
  std::string name;  // "package.Service.Method"
  Access access = Access::kAdmin;
  const Message* request = nullptr;
  void (*handle)(Rpc&, const Message&) = nullptr;
  bool reuses_requests = false;  // see `Scheduler::NewRequest`. Its request must not nest messages.
  // If set, it serves the users who lack `access`. Otherwise they are refused at once.
  std::shared_ptr<const Method> without_grant = nullptr;
  // From its descriptor:
  bool is_etcd = false;
  bool streams_requests = false;
  bool streams_responses = false;
  const google::protobuf::FieldDescriptor* namespace_field = nullptr;
};

template <class Request>
Request RequestTypeOf(void (*handler)(Rpc&, const Request&));

template <auto kHandler>
Method MethodOf(std::string name, Access access) {
  using Request = decltype(RequestTypeOf(kHandler));
  return {std::move(name), access, &Request::default_instance(),
          [](Rpc& rpc, const Message& request) {
            kHandler(rpc, static_cast<const Request&>(request));
          }};
}

std::vector<Method> NativeKvMethods();
std::vector<Method> NativeAdminMethods();
std::vector<Method> EtcdKvMethods();
std::vector<Method> EtcdWatchMethods();
std::vector<Method> EtcdLeaseMethods();
std::vector<Method> EtcdClusterMethods();
std::vector<Method> EtcdMaintenanceMethods();
std::vector<Method> EtcdLockMethods();
std::vector<Method> EtcdElectionMethods();
std::vector<Method> StandardMethods();
Method EtcdRangeWithoutGrant();

// `path` is "/package.Service/Method". nullptr: there is none.
const Method* FindMethod(std::string_view path);
// For a path without a method: the message, which names what to use instead.
std::string WhyUnimplemented(std::string_view path);
// Their full names, without etcd's unless the node serves them.
std::vector<std::string> ServiceNames(const ProtocolSettings& settings);

}  // namespace quorate::rpc
