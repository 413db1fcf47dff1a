// Converts the body of a request to the JSON gateway into messages, by the rules of etcd's gateway:
// unknown fields are ignored, unknown enum values are refused, and base64 may contain line ends.
// Unlike there, a revision or a lease id that may have been rounded is refused.
#pragma once

#include <google/protobuf/message.h>

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include <tl/expected.hpp>

namespace topod::grpc {

// One serialized message of this type for each JSON object in `body`, at most `count_max`. An empty
// body is one empty message. The error is for the client.
[[nodiscard]] tl::expected<std::vector<std::string>, std::string> messages_of_json(
    std::string_view body, const google::protobuf::Message& type, size_t count_max);

}  // namespace topod::grpc
