// What a configuration and a data directory mean for the replica. Pure.
#pragma once

#include "server/config/config.h"
#include "server/replica/config.h"
#include "storage/data_dir.h"

namespace topod::recovery {

// Derives the replica's limits, at startup and at every reload.
[[nodiscard]] replica::ReplicaLimits replica_limits(const config::Config& config);

// `instance` of the identity is this data directory's, `ensemble` the id if it founds one.
[[nodiscard]] replica::ReplicaConfig replica_config(const config::Config& config,
                                                    const storage::DirectoryIdentity& identity);

}  // namespace topod::recovery
