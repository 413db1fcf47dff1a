// Sends the history to a client: the archived files that it needs, and then the entries that are
// only in the WAL, as one more log. Every file has its SHA-256, and every log ends with a digest.
#pragma once

#include "server/loop/archiver.h"
#include "server/loop/etcd_interfaces.h"
#include "server/replica/replica.h"

namespace topod::loop {

// A download reaches the entry that was applied when it was opened. It only reads files, and holds
// neither the WAL nor the database back.
[[nodiscard]] OpenHistory histories_of(Archiver& archiver, const replica::Replica& replica);

}  // namespace topod::loop
