// How topoctl logs in by SASL: the client's side of the mechanisms that servers of ZooKeeper have.
// One thread for each login.
#pragma once

#include <memory>
#include <string>

#include "tools/client/core/login.h"

namespace topod::ctl {

// By DIGEST-MD5.
[[nodiscard]] std::unique_ptr<client::Login> password_login(std::string user, std::string password);

// By the ticket of Kerberos that kinit has left. `host`: as the server is called by the one who
// wants it. May ask the KDC, and wait for it.
[[nodiscard]] std::unique_ptr<client::Login> ticket_login(const std::string& host);

}  // namespace topod::ctl
