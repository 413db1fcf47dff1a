// What `topoctl init` and `join` are told of the server that they make, and what they find out
// about its machine. One thread.
#pragma once

#include <cstdint>
#include <string>

#include "tools/ctl/base/result.h"
#include "tools/ctl/setup/installation.h"

namespace topod::ctl {

struct NewServer {
  Where where;
  std::string address;  // where others reach it
  uint16_t client_port = 2181;
  uint16_t peer_port = 2888;
  std::string names;  // more for its certificate, with commas between
  std::string cell;
  std::string key_store;
  bool skips_backups = false;
  bool ensures = false;
  std::string client_address = {};  // empty: the client ports listen on all addresses
};

// Fails if a server could not be made so. Afterwards the key store is named by its whole path.
[[nodiscard]] Result<void> check_new_server(NewServer& server);

// Whether the host resolves to an address of this machine.
[[nodiscard]] bool leads_here(const std::string& host);
// Whether the two are equal, or resolve to a common address.
[[nodiscard]] bool is_same_host(const std::string& one, const std::string& other);

// The name of this machine, if that leads to one of its addresses which others can reach; or
// nothing.
[[nodiscard]] std::string name_that_leads_here();
// That, or else its only address.
[[nodiscard]] Result<std::string> address_of_this_machine();

}  // namespace topod::ctl
