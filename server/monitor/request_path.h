// Finds the path that a request names. The request may be truncated or malformed; the result is a
// view into it, and empty if it has no complete path. Pure functions.
#pragma once

#include <cstdint>
#include <string_view>

namespace topod::monitor {

// Of a ZooKeeper request with its header. For a multi it is the path of the first operation.
[[nodiscard]] std::string_view path_in_request(std::string_view frame);
// Of a request of either protocol without its header; `op` is numbered as in `replica::Usage`. For
// an etcd transaction it is the key of the first comparison, or else of the first operation.
[[nodiscard]] std::string_view path_in_body(int32_t op, std::string_view body);
// Of a ZooKeeper request; 0 if its header is incomplete.
[[nodiscard]] int32_t op_in_request(std::string_view frame);

}  // namespace topod::monitor
