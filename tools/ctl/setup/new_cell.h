// Creates a cell of a deployment, for `topoctl init --global`. The token buys the CA from a global
// member. With an admin certificate that it signs itself, topoctl then takes these steps:
//
//   1. it claims the cell's name in the registry, so that no second ensemble can get it
//   2. it reads the revocations, which go into the first tree before any port opens
//   3. once the server runs, it writes the CellInfo
//
// A revocation is written before its author reads the registry, so either step 2 sees it, or its
// author sees the cell. Everything is kept in Installation::new_cell_file until step 3 is done, and
// each step can be repeated.
#pragma once

#include <optional>
#include <string>

#include "server/join/client_list.h"
#include "server/join/token.h"
#include "tools/ctl/cli/target.h"
#include "tools/ctl/setup/installation.h"

namespace topod::ctl {

// What `topoctl invite --new-cell` has decided.
struct CellPlan {
  std::string deployment;
  std::string name;
  std::string servers;
  std::string root;
  std::string global_root;

  [[nodiscard]] Json to_json() const;
};

class NewCell {
 public:
  // The cell whose creation was interrupted on this machine, if there is one.
  [[nodiscard]] static Result<std::optional<NewCell>> interrupted(const Installation& place);
  // Uses the token at this peer port. `existing` is the identity of a cell that is registered
  // again, and must be the one that the token is for; it is empty for a new cell.
  [[nodiscard]] static Result<NewCell> request(const Installation& place, const std::string& member,
                                               const join::Token& token,
                                               const ClusterIdentity& existing);

  [[nodiscard]] ClusterIdentity identity() const { return {plan_.deployment, plan_.name, id_}; }
  [[nodiscard]] const std::string& authority() const { return authority_; }

  [[nodiscard]] const std::string& servers() const { return plan_.servers; }
  // Whether the first tree is complete.
  [[nodiscard]] bool has_data() const { return has_data_; }
  [[nodiscard]] Result<void> note_data(const Installation& place);

  // Steps 1 and 2. Drops the retired CAs from `authority`.
  [[nodiscard]] Result<join::ClientList> claim(const Target& target, const Installation& place);
  // Step 3.
  [[nodiscard]] Result<void> publish(const Target& target, const Installation& place) const;

 private:
  [[nodiscard]] Result<void> save(const Installation& place) const;
  [[nodiscard]] Result<Znodes> connect_global(const Target& target,
                                              const Installation& place) const;

  CellPlan plan_;
  std::string id_;
  std::string global_servers_;
  std::string authority_;
  bool has_data_ = false;
};

}  // namespace topod::ctl
