// Options of the client ports; limits are explained in proto/limits.h. Times in milliseconds.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "proto/base/address.h"
#include "proto/limits.h"
#include "server/config/config.h"
#include "server/grpc/client_session.h"
#include "server/tls/port_keys.h"

namespace topod::net {

// Of clients that connect by TLS.
struct ClientTls {
  std::shared_ptr<const tls::PortKeys> keys;  // null: nobody does
  int32_t first_bytes_max_ms = 5'000;       // a connection that has said nothing by then is closed
  bool checks_client_address = false;       // against the certificate
  std::vector<std::string> super_subjects;  // who may do everything
  bool with_san_ids = false;
  // Handshakes in progress on each thread. Further ones wait until one of these ends, or has taken
  // `stall_max_ms` and is closed to make room.
  size_t handshakes_max = 1'024;
  int64_t stall_max_ms = 2'000;
};

struct ClientOptions : config::ConnectionLimits {
  // Empty host: all addresses, IPv4 and IPv6; port 0: the kernel picks; nothing: no such port.
  std::optional<HostPort> plain{std::in_place};
  std::optional<HostPort> secure;
  // Where etcd's clients look: it takes what `plain` does, or `secure` where that is alone.
  std::optional<HostPort> etcd;
  size_t max_etcd_request_bytes = grpc::kEtcdRequestBytes;
  bool takes_tls_on_plain_port = false;
  ClientTls tls;
  int backlog = -1;  // -1: the system's maximum
  bool tcp_keep_alive = false;
  uint64_t max_connections_by_files = UINT64_MAX;  // as many as descriptors allow
  size_t unsent_pause_bytes = limits::kUnsentPauseBytes;
  // Large frames that are received at the same time. Further ones wait in the kernel.
  size_t max_large_frame_bytes = SIZE_MAX;
};

}  // namespace topod::net
