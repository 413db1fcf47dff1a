// Produces a backup file (storage/archive_format.h) from the stored tree, for a client that takes a
// backup over the network.
#pragma once

#include <string>

#include "server/loop/etcd_interfaces.h"
#include "server/loop/tree_adapter.h"
#include "server/replica/replica.h"

namespace topod::loop {

// A backup holds what was applied when it was opened, or fails if the checkpoint is late. Its time
// is noted in `data_dir` once the client has taken all of it.
[[nodiscard]] OpenBackup backups_of(TreeAdapter& tree, const replica::Replica& replica,
                                    std::string data_dir);

}  // namespace topod::loop
