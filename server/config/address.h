// What reading a configuration takes of proto/base/address.h.
#pragma once

#include "proto/base/address.h"

namespace topod::config {

using topod::HostPort;
using topod::is_any_address;
using topod::is_host;
using topod::is_loopback;
using topod::parse_port;
using topod::take_host;
using topod::to_string;

}  // namespace topod::config
