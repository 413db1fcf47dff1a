// `topoctl proxy`: one permanent loopback port for the global ensemble, and one for each cell.
#pragma once

#include <sys/types.h>

#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "proto/base/address.h"
#include "tools/client/address.h"
#include "tools/client/tls.h"
#include "tools/ctl/base/result.h"

namespace topod::ctl::proxy {

struct Options {
  std::vector<client::Address> servers;
  std::shared_ptr<client::Tls> tls;  // null: plain text
  std::string root;                  // of the global topology
  HostPort listen;                   // the host is an IP address
  std::optional<HostPort> metrics;   // likewise
  std::set<uid_t> users;             // who may connect
  std::string cache_file;            // may be empty
};

// Runs until SIGTERM or SIGINT.
[[nodiscard]] Result<void> run(const Options& options);

}  // namespace topod::ctl::proxy
