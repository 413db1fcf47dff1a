// The server lines of configuration files, and what people do to them. One thread.
#pragma once

#include <vector>

#include "proto/ids.h"
#include "server/state/server_lines.h"
#include "tests/sim/random.h"

namespace topod::sim {

using Lines = std::vector<state::ConfiguredMember>;  // in ascending order

// What files and configurations say of this server.
[[nodiscard]] state::ConfiguredMember line_of(ServerId id);

// With a line for this server in this role, unless they have one.
[[nodiscard]] Lines with_line(Lines lines, ServerId id, state::MemberRole role);

// One of these machines is added, removed, replaced, or gets another role or port. They still name
// `self`, who has the file, and a voter beside it; of two servers the higher one keeps the other's
// line, so that they find each other.
[[nodiscard]] Lines edited(const Lines& lines, ServerId self, const std::vector<ServerId>& machines,
                           Random& random);

}  // namespace topod::sim
