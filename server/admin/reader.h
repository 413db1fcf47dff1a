// What the sender of a four-letter command or of an HTTP request may see and reset. These requests
// have no session, so only a certificate, the operator's socket or an HTTP token can be a login.
#pragma once

#include <cstdint>
#include <span>

#include "server/config/config.h"
#include "server/state/acl.h"

namespace topod::admin {

struct Reader {
  enum class Scope : uint8_t {
    kAll,           // The reader has logged in, or the server requires no login.
    kWithoutLogin,  // The reader is not told of sessions, clients or paths.
    kConfined,      // The certificate is confined to a prefix, and gets no metrics either.
  };

  Scope scope = Scope::kAll;
  // The credentials are meant for topoctl, and not for an application or a monitoring agent.
  bool is_operator = false;
  bool is_read_only = false;
};

// `ids` are those of the certificate or of the operator's socket. The function reads only settings
// that need a restart, so any thread may call it.
[[nodiscard]] Reader reader_of(const config::Config& config, std::span<const state::AuthId> ids,
                               bool has_token = false);

}  // namespace topod::admin
