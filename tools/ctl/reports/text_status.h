// Reads the text with which ZooKeeper and topod before 0.4.0 answer srvr, mntr and conf.
//
// This adapter is frozen, because those servers no longer change. It is the only code in topoctl
// that matches a server's sentences or its version. A new field belongs in status.proto. Pure.
#pragma once

#include <string_view>

#include "proto/status.pb.h"

namespace topod::ctl {

// Each function adds one answer to the status, and they are called in this order. An answer of
// another kind, such as a refusal, adds nothing.
void read_srvr(std::string_view text, status::MemberStatus& status);
void read_mntr(std::string_view text, status::MemberStatus& status);
void read_conf(std::string_view text, status::MemberStatus& status);

// These recognize ZooKeeper's fixed answers to any four-letter command.
[[nodiscard]] status::Access access_in(std::string_view answer);
[[nodiscard]] bool is_not_serving(std::string_view answer);

}  // namespace topod::ctl
