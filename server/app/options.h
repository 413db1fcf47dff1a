// Translates the configuration into the options of the server's parts. Pure.
#pragma once

#include <vector>

#include "server/config/config.h"
#include "server/loop/event_loop.h"
#include "server/net/client/options.h"
#include "server/net/peer/options.h"
#include "storage/data_dir.h"

namespace topod::server {

// `open_files_max`: the process's limit; 0: unknown.
[[nodiscard]] net::ClientOptions client_options(const config::Config& config,
                                                uint64_t open_files_max);
[[nodiscard]] loop::LoopLimits loop_limits(const config::Config& config);
// But for where to listen.
[[nodiscard]] net::PeerOptions peer_options(const config::Config& config,
                                            const storage::DirectoryIdentity& identity);
// Where other members reach this one.
[[nodiscard]] std::vector<HostPort> quorum_addresses(const state::ConfiguredMember& member);
// Where this server listens for them, if this is its line.
[[nodiscard]] std::vector<HostPort> listen_addresses(const config::Config& config,
                                                     const state::ConfiguredMember& self);

// Keys of the HTTP ports. A certificate is never demanded in the handshake, as probes have none:
// the path decides.
[[nodiscard]] config::TlsOptions metrics_tls(const config::Config& config);
[[nodiscard]] config::TlsOptions status_tls(const config::Config& config);

}  // namespace topod::server
