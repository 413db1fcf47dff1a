// Shows a token to a member, and gets the secrets of its ensemble (server/join/knock.h). It waits
// for the answer; any thread.
#pragma once

#include <chrono>
#include <string>

#include "server/join/knock.h"
#include "server/join/token.h"
#include "tools/ctl/cli/result.h"

namespace topod::ctl {

// As the command line has it; without one it is asked for.
[[nodiscard]] Result<join::Token> token_from(const std::string& word);

struct Admission {
  join::Welcome welcome;
  std::string seen_as;  // the address of this machine from which the member was reached
};

// `address`: of its port for members. `key_store`: shown if it asks for a certificate; may be
// empty. A member without a quorum is asked again while `patience` lasts: it may be in an election.
[[nodiscard]] Result<Admission> knock_at(const std::string& address, const join::Token& token,
                                         const join::Knock& knock,
                                         const std::string& key_store = "",
                                         std::chrono::seconds patience = {});

}  // namespace topod::ctl
