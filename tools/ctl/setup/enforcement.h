// Confirms that every member of an ensemble enforces a revocation or the retirement of a CA. A
// member closes the affected connections in the turn in which it applies the change, so it is
// enough to see that the member has applied it, and has finished the requests that it had accepted
// before.
#pragma once

#include <string>
#include <vector>

#include "tools/ctl/cli/target.h"

namespace topod::ctl {

class Enforcement {
 public:
  // Lists the members of the selected ensemble. A client that revokes its own certificate must call
  // this function first. `ensemble` precedes the members' names, and may be empty.
  [[nodiscard]] static Result<Enforcement> prepare(const Target& target,
                                                   const std::string& ensemble);

  // Waits for all members, and warns of each that does not confirm. Returns the names of those that
  // may still serve the connections, which excludes a member that is not running.
  [[nodiscard]] std::vector<std::string> await(const Target& target) const;
  // Whether a member refuses the certificate of this topoctl as revoked.
  [[nodiscard]] bool is_own_certificate_revoked() const;

 private:
  struct Member {
    std::string name;
    client::Options options;
  };
  std::vector<Member> members_;
};

// Does both steps. An ensemble whose members cannot be listed is returned in their place.
[[nodiscard]] std::vector<std::string> await_enforcement(const Target& target,
                                                         const std::string& ensemble);

}  // namespace topod::ctl
