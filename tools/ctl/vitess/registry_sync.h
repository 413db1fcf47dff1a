// Keeps a copy of the registry (cli/registry_copy.h) in every ensemble of a deployment, and gives a
// restored global ensemble the cells that are newer than its backup.
#pragma once

#include <memory>

#include "tools/ctl/cli/registry_copy.h"
#include "tools/ctl/cli/target.h"

namespace topod::ctl {

// Reads the copies of the other ensembles that a backup names, and changes nothing there. An
// ensemble that does not answer within the timeout is left out.
[[nodiscard]] std::vector<RegistryCopy> ask_other_ensembles(
    const Target& target, const state::State& backup, const std::shared_ptr<client::Tls>& tls);

// Copies a changed registry to the cells at once. `root` is that of the global topology. Failures
// are ignored, because the next `cells sync` does the same.
using CellSessionOptions =
    std::function<Result<client::Options>(const std::string& cell, const std::string& servers)>;
void announce_registry(const Target& target, Znodes& global, const std::string& root,
                       const CellSessionOptions& options_of);

// Registers the cells of `later` if that copy is newer than the backup of the restored `global`.
// A missing cell also gets its CellInfo. No cell is removed, and no record is overwritten. This
// happens once for each restore, so a cell that is deleted afterwards stays deleted.
[[nodiscard]] Result<void> recover_cells(const Target& target, Znodes& global, RegistryCopy later);

// Recovers the cells after a restore, and then updates the copy in each ensemble that answers.
// Returns whether the registry has changed.
[[nodiscard]] Result<bool> sync_registry_copies(const Target& target,
                                                const std::vector<std::string>& unreachable);

}  // namespace topod::ctl
