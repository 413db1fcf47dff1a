// The topod of this machine, as its operator reaches it: by the socket in its data directory, where
// he is super whatever its ports ask for. One thread.
#pragma once

#include <memory>
#include <string>

#include "tools/client/tls.h"

namespace topod::config {
struct Config;
}

namespace topod::ctl {

inline constexpr const char* kUsualTopodConfig = "/etc/topod/topod.cfg";

// That, or the one of a container whose server was made with `--dir /var/lib/topod`.
[[nodiscard]] std::string usual_topod_config();

[[nodiscard]] std::string socket_of(const config::Config& server);
// For asking the other members, where they speak nothing but TLS: a certificate that the ensemble's
// CA signs now, or the server's own. Null: they speak plain text, or there is none.
[[nodiscard]] std::shared_ptr<client::Tls> tls_of(const config::Config& server);

struct LocalAccess {
  std::string socket;  // empty: 127.0.0.1:2181 is to be asked
  std::shared_ptr<client::Tls> tls;
};
// Of the server with this file. Without one, of the usual server: unless plain text is served at
// 127.0.0.1:2181, where scripts that name no servers have always asked.
[[nodiscard]] LocalAccess local_access(const std::string& topod_config);

}  // namespace topod::ctl
