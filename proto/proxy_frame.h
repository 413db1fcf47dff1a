// The HTTP/2 extension frame by which `topoctl proxy` tells a member that it relays a gRPC
// connection. It follows the client's first frame. Its payload is the "host:port" at which the
// client has reached the proxy, and the member then lists no other client address. Versions before
// 0.3.0 ignore it, as HTTP/2 requires of an unknown type.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "proto/base/address.h"

namespace topod {

inline constexpr uint8_t kProxyFrameType = 0xf7;
inline constexpr size_t kProxyFrameBytesMax = 255;
inline constexpr size_t kHttp2FrameHeaderBytes = 9;

// `proxy` has an IP address, so its text fits.
[[nodiscard]] inline std::string proxy_frame(const HostPort& proxy) {
  const std::string payload = to_string(proxy);
  std::string frame(kHttp2FrameHeaderBytes, '\0');
  frame[2] = static_cast<char>(payload.size());
  frame[3] = static_cast<char>(kProxyFrameType);
  return frame + payload;
}

// Nothing: the payload is malformed.
[[nodiscard]] inline std::optional<HostPort> parse_proxy_frame(std::string_view payload) {
  const std::optional<std::string> host = take_host(payload);
  if (!host || !payload.starts_with(':')) return std::nullopt;
  const std::optional<uint16_t> port = parse_port(payload.substr(1));
  if (!port) return std::nullopt;
  return HostPort{*host, *port};
}

}  // namespace topod
