// What `etcdctl get --prefix PATH -w json` prints, read as if topoctl had exported it: so `import`,
// `copy` and `diff` take it, too. Pure functions; errors name the file and the key.
#pragma once

#include <string>

#include "tools/ctl/transfer/exported.h"

namespace topod::ctl {

// Whether that has written it, complete or not.
[[nodiscard]] bool is_etcd_export(const Json& json);

// The root is the deepest path that all keys are or lie below. What is above a key and no key
// itself gets a znode without data. Keys with a lease, such as locks, are ephemeral.
[[nodiscard]] Result<Exported> from_etcd_export(const Json& json, const std::string& name);

// Makes an ancestor of the root the new root. The keys keep their paths. etcdctl does not print the
// prefix that it was given, which may be shorter than the path that all keys share.
void widen_to_prefix(Exported& exported, const std::string& prefix);

// Fails if etcdctl was given this path as a prefix, and has also found keys beside it, as it finds
// /vitess2 for /vitess.
[[nodiscard]] Result<void> refuse_siblings(const Exported& keys, const std::string& prefix);

// Removes each key with a lease that is permanent in `there`, so that an import with --delete
// deletes that copy. `etcdctl make-mirror` copies such keys without their leases.
void drop_mirrored_leases(Exported& keys, const Exported& there);

}  // namespace topod::ctl
