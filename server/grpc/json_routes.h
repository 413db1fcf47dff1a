// The paths of etcd's JSON gateway and of its HTTP endpoints, and the methods that answer them.
#pragma once

#include <google/protobuf/message.h>

#include <cstdint>
#include <optional>
#include <string_view>

#include "server/replica/etcd/calls.h"

namespace topod::grpc {

struct JsonRoute {
  // How the method's response is shown. All but kJson are read with GET.
  enum class Form : uint8_t { kJson, kHealth, kReadiness, kMetrics };

  std::string_view path;  // after the version
  replica::EtcdMethod method;
  const google::protobuf::Message& request;
  const google::protobuf::Message& response;
  Form form = Form::kJson;
};

// For example of "/v3/kv/range". Null: it is not served.
[[nodiscard]] const JsonRoute* find_route(std::string_view path);
// The status that gRPC gives for a route that only etcd serves. Nothing: etcd has no such route.
[[nodiscard]] std::optional<replica::EtcdStatus> refusal_of_route(std::string_view path);

}  // namespace topod::grpc
