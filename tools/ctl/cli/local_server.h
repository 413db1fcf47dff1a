// The topod of this machine, as its operator reaches it: by the socket in its data directory, which
// grants superuser access whatever its ports require. One thread.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "server/state/server_lines.h"
#include "server/tls/access.h"
#include "tools/client/tls.h"
#include "tools/ctl/base/result.h"

namespace topod::config {
struct Config;
struct TlsOptions;
}  // namespace topod::config
namespace topod::tls {
class Authority;
}

namespace topod::ctl {

inline constexpr const char* kUsualTopodConfig = "/etc/topod/topod.cfg";
// This file is beside the configuration while `topoctl takeover` keeps ZooKeeper stopped.
inline constexpr const char* kTakeoverPhaseName = "takeover.phase";

// That, or this user's file in /run/topod (a pod) or in /var/lib/topod (a container).
[[nodiscard]] std::string usual_topod_config();

[[nodiscard]] std::string socket_of(const config::Config& server);
// For asking the other members, where they speak nothing but TLS: a certificate that the ensemble's
// CA signs now, or the server's own. Null: they speak plain text, or there is none.
[[nodiscard]] std::shared_ptr<client::Tls> tls_of(const config::Config& server,
                                                  tls::Access access = tls::Access::kReadWrite);
// Returns the key and the trust store of a server's port for a client, or null if they are
// unusable.
[[nodiscard]] std::shared_ptr<client::Tls> tls_with_stores(const config::TlsOptions& port);
// Like `tls_of`, for any CA. `file` is named in errors.
[[nodiscard]] std::shared_ptr<client::Tls> tls_signed_by(const tls::Authority& authority,
                                                         const std::string& file,
                                                         tls::Access access);

struct LocalServer {
  // If the file has errors, these are the valid keys that locate the server.
  std::shared_ptr<const config::Config> settings;
  std::string config_error;  // why the server cannot start with its file; may be empty
  std::string address;       // its socket, or else its client port
  std::shared_ptr<client::Tls> tls;

  // The membership that the server committed last, or else that of its configuration file.
  [[nodiscard]] std::vector<state::ConfiguredMember> last_members() const;
  // Whether this list of client addresses has that of this server.
  [[nodiscard]] bool is_among(const std::string& servers) const;
  // Why the server could not listen on the host of its server.N entry. Empty if it could, or if
  // that cannot be tested. Resolves the name.
  [[nodiscard]] std::string address_error() const;
};

// The server of this configuration file, even if the file has errors. Empty `topod_config`: the
// usual file. Nothing: this machine has no server, or another one serves plain text at
// 127.0.0.1:2181, where scripts that name no servers have always asked. Fails if the server
// requires TLS and this user may not read its files.
[[nodiscard]] Result<std::optional<LocalServer>> find_local_server(const std::string& topod_config);

}  // namespace topod::ctl
