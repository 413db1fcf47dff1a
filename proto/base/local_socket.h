// Sockets that are files, whatever the length of their paths. Any thread.
#pragma once

#include <string>

#include <tl/expected.hpp>

namespace topod {

// In a data directory. Who can open it is super.
inline constexpr const char* kOperatorSocketName = "operator";

// Each gives a descriptor that does not block and is closed at an exec, or an errno.
[[nodiscard]] tl::expected<int, int> connect_locally(const std::string& path);
// In the place of a socket that lies there. Only its owner can open it.
[[nodiscard]] tl::expected<int, int> listen_locally(const std::string& path);

}  // namespace topod
