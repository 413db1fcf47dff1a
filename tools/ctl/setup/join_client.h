// Sends a join request to a member and returns the secrets of its ensemble
// (server/join/messages.h). Blocks until the response arrives. Any thread.
#pragma once

#include <chrono>
#include <optional>
#include <string>

#include "server/join/messages.h"
#include "server/join/token.h"
#include "tools/ctl/base/result.h"

namespace topod::ctl {

// Parses the argument. If that is empty, prompts for the token, or takes it from standard input,
// which may be the whole output of `topoctl invite`. `if_none` is the failure for an empty input.
[[nodiscard]] Result<join::Token> token_from(const std::string& word,
                                             const std::optional<Failure>& if_none = {});

struct Admission {
  join::JoinResponse response;
  std::string seen_as;  // the address of this machine from which the member was reached
};

// `address` is the member's peer port. `key_store` is presented if the member asks for a
// certificate, and may be empty. A member without a quorum may be in an election, so the request is
// retried until `patience` has passed.
[[nodiscard]] Result<Admission> request_join(const std::string& address, const join::Token& token,
                                             const join::JoinRequest& request,
                                             const std::string& key_store = "",
                                             std::chrono::seconds patience = {});

}  // namespace topod::ctl
