// Which of etcd's methods topod serves, by the path of the call, and what the others are told.
#pragma once

#include <cstdint>
#include <string_view>

#include <tl/expected.hpp>

#include "server/replica/etcd/calls.h"

namespace topod::grpc {

// For example of "/etcdserverpb.KV/Range". The refusal names what topod has instead, if anything.
[[nodiscard]] tl::expected<replica::EtcdMethod, replica::EtcdStatus> method_of(
    std::string_view path);

// For metrics: "Range".
[[nodiscard]] std::string_view name_of(replica::EtcdMethod method);
// "OK", "Unavailable" and so on, as gRPC calls its numbers.
[[nodiscard]] std::string_view code_name(int32_t code);

}  // namespace topod::grpc
