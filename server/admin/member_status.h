// Builds the typed status that topoctl reads in place of srvr, mntr and conf. Pure.
#pragma once

#include "proto/status.pb.h"
#include "server/admin/four_letter.h"

namespace topod::admin {

// The status has only the parts that the whitelist grants to this reader as mntr or conf.
[[nodiscard]] status::MemberStatus member_status(const AdminSource& source,
                                                 const Whitelist& whitelist, const Reader& reader);

}  // namespace topod::admin
