// The configuration files that `topoctl init` and `join` write. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "server/join/messages.h"
#include "tools/ctl/setup/installation.h"
#include "tools/ctl/setup/new_server.h"

namespace topod::ctl {

// "key=value" and the end of a line, so that it is read as it was meant.
[[nodiscard]] std::string setting(std::string_view key, std::string_view value);
// The value of a server line, without a role and without ports for clients.
[[nodiscard]] std::string peer_place(const std::string& host, uint16_t peer_port);

// Of server 1. `trust_store`: empty: the ensemble's own CA is trusted.
[[nodiscard]] std::string first_settings(const Installation& place, const NewServer& server,
                                         bool takes_passwords, const std::string& trust_store);

// The value of certificateNames in the file of the member that has answered; may be empty.
[[nodiscard]] std::string certificate_names(const join::JoinResponse& response);

// Those of the member that has let it in, but for what tells places and addresses.
[[nodiscard]] std::string newcomer_settings(const Installation& place, const NewServer& server,
                                            const join::JoinResponse& response);

}  // namespace topod::ctl
