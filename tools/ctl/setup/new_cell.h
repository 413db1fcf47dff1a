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
#include "tools/ctl/cli/context.h"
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
  // Uses the token at this peer port. See `token_from` for `token` and `if_no_token`.
  [[nodiscard]] static Result<NewCell> request(const Installation& place, const std::string& member,
                                               const std::string& token,
                                               const std::optional<Failure>& if_no_token);

  [[nodiscard]] ClusterIdentity identity() const { return {plan_.deployment, plan_.name, id_}; }
  [[nodiscard]] const std::string& authority() const { return authority_; }

  // Steps 1 and 2. Drops the retired CAs from `authority`.
  [[nodiscard]] Result<join::ClientList> claim(const Context& context, const Installation& place);
  // Step 3.
  [[nodiscard]] Result<void> publish(Context& context, const Installation& place) const;

 private:
  [[nodiscard]] Result<Znodes> connect_global(const Context& context,
                                              const Installation& place) const;

  CellPlan plan_;
  std::string id_;
  std::string global_servers_;
  std::string authority_;
};

}  // namespace topod::ctl
