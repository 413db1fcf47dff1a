// Makes the key stores, password files and JAAS file of ZooKeeper usable for topod. A file that
// topod can use stays where it is, so that its renewals continue to apply. Any other is copied.
#pragma once

#include "tools/ctl/setup/installation.h"
#include "tools/ctl/takeover/translation.h"

namespace topod::ctl::takeover {

// Replaces the paths in `settings` by absolute ones, or by those of the copies.
[[nodiscard]] Result<void> adopt_key_files(const Installation& place,
                                           const ZookeeperProcess& process, Settings& settings,
                                           Notes& notes);

}  // namespace topod::ctl::takeover
