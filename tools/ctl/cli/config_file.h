// The configuration file of topoctl has named contexts, each with the servers of its global
// topology. The addresses of the cells are in that topology. An error names its line.
//
//   default = production
//
//   [production]
//   servers = topo1:2181,topo2:2181,topo3:2181
//   root = /vitess/global
//   auth-file = ~/.config/topoctl/production.auth
//   tls-ca = ~/.config/topoctl/ca.pem
//
//   [production/zone1]
//
// The last one is for a cell: how its servers are spoken with, if it is not as the global topology.
// An auth file holds lines of SCHEME:CREDENTIALS: "digest:user:password"; "sasl:user:password" and
// "kerberos:" log in by SASL. It is a file of its own so that this one can be shown around.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "tools/client/tls.h"
#include "tools/ctl/base/result.h"

namespace topod::ctl {

struct SavedContext {
  std::string name;  // empty: it stands in no file
  std::string servers;
  std::string root;  // of the global topology
  std::string auth_file;
  client::TlsFiles tls;         // without a CA: plain text
  bool honours_admins = false;  // not from the file: it is a registered cell
};

struct ConfigFile {
  std::string default_context;
  std::map<std::string, SavedContext> contexts;
};

// `name` stands before the line number in errors.
[[nodiscard]] Result<ConfigFile> parse_config_file(std::string_view bytes, const std::string& name);

// Schemes of credentials that log in.
inline constexpr const char* kSasl = "sasl";  // USER:PASSWORD
inline constexpr const char* kKerberos = "kerberos";

struct Credentials {
  std::string scheme;
  std::string secret;
};
[[nodiscard]] Result<std::vector<Credentials>> parse_auth_file(std::string_view bytes,
                                                               const std::string& name);

}  // namespace topod::ctl
