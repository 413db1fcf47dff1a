// The rotation of a CA that the ensembles of a deployment share. The safe order is:
//
//   1. the global ensemble gets a new CA
//   2. every cell gets that CA
//   3. clients get new files, which work only where the new CA is
//   4. the old CA is retired everywhere
//
// These functions tell whether a step comes too early. Each `context` connects to a global member.
#pragma once

#include <string>
#include <vector>

#include "server/join/client_list.h"
#include "tools/ctl/cli/clusters.h"
#include "tools/ctl/reports/member.h"

namespace topod::ctl {

// Why not all ensembles are known to have this CA, as a sentence; empty if they all have it.
[[nodiscard]] Result<std::string> why_cells_lag(const Target& target, const std::string& ca);

// What retiring the predecessors of a CA would cut off.
struct Retirement {
  std::vector<std::string> clients;  // without a certificate from the new CA
  int64_t connections = 0;           // open, with a certificate from an old CA
  // Those connections, as far as the members list them.
  struct Connected {
    std::string client;
    std::string address;
    std::string member;
    size_t connections = 0;
  };
  std::vector<Connected> connected = {};

  // `ensemble` may be empty.
  void add_connections(const MemberReport& report, const std::string& ensemble);
};
[[nodiscard]] std::vector<std::string> clients_of_old_cas(const join::ClientList& list,
                                                          const std::string& ca);
// Adds what the cells that answer know.
[[nodiscard]] Result<void> add_retirement_in_cells(const Target& target, const std::string& ca,
                                                   Retirement& retirement);

// Retires the predecessors of `ca` in one ensemble, and returns the clients that this locks out.
[[nodiscard]] Result<std::vector<std::string>> retire_predecessors(Znodes& znodes,
                                                                   const std::string& ca);
// The same in each cell that has this CA. Warns of the others, and returns their names.
[[nodiscard]] Result<std::vector<std::string>> retire_in_cells(const Target& target,
                                                               const std::string& ca);

}  // namespace topod::ctl
