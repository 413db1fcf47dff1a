// The forms of --servers that other tools use: etcdctl's URLs and ZooKeeper's chroot. Pure.
#pragma once

#include <string>
#include <string_view>

#include "tools/ctl/base/result.h"

namespace topod::ctl {

struct ConnectString {
  std::string servers;     // "host:port,host:port"
  std::string chroot;      // empty if there is none
  bool needs_tls = false;  // a URL has the scheme https
};

// `origin` names the option or operand in an error.
[[nodiscard]] Result<ConnectString> parse_connect_string(std::string_view text,
                                                         const std::string& origin = "--servers");

}  // namespace topod::ctl
