// What protects a new znode where nobody says it: the access control list of the znode above it, so
// that nothing below a protected one is open. One thread.
#pragma once

#include <string>

#include "tools/ctl/base/result.h"
#include "tools/ctl/cli/target.h"
#include "tools/ctl/cli/znodes.h"

namespace topod::ctl {

// The ACL of the nearest znode above `path`. If it cannot be read, or not whole, this warns, and
// the new znode is for our own credentials alone, as Vitess does it; without any, for everybody.
[[nodiscard]] Result<Acls> inherited_acls(Console& console, Znodes& znodes,
                                          const std::string& path);
// The same for the places in a queue. Whoever waits there must read the others' places: if the list
// cannot be had, this warns and is empty, and they are open to everybody.
[[nodiscard]] Result<Acls> queue_acls(Console& console, Znodes& znodes, const std::string& queue);

enum class AclFrom {
  kOptions,
  kAbove,
  kAboveForFile,  // of Vitess's: nobody creates or removes anything below
};
// Creates it with what is missing above, which is empty and takes the ACL from above.
[[nodiscard]] Result<client::Created> create_with_parents(Console& console, Znodes& znodes,
                                                          const std::string& path,
                                                          const client::Data& data,
                                                          CreateOptions options, AclFrom from);

}  // namespace topod::ctl
