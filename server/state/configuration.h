// The members of an ensemble, as the ensemble has agreed on them: the value, its text in
// ZooKeeper's form, and what a `reconfig` makes of it. Pure functions.
//
// It is stored in two places that are there anyway: /zookeeper/config holds the text, and the rows
// of the servers hold the data directories that vote for them. Ensembles of feature level 1 have
// none: their members are those of the configuration files.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include <tl/expected.hpp>

#include "proto/entry.pb.h"
#include "proto/ids.h"
#include "proto/records.h"
#include "server/state/server_lines.h"
#include "server/state/state.h"

namespace topod::state {

struct Configuration {
  Zxid version;                                // the entry that made it; 0: none has
  std::vector<ConfiguredMember> members;       // in ascending order of their ids
  std::map<ServerId, InstanceId> directories;  // which vote; the text does not name them
};

// Removes each kind of client address unless all members have it. Clients take the list for
// complete, and would never again ask a member that is missing.
void show_all_or_none(std::vector<ConfiguredMember>& members);

// The last line of the text, behind `lines_of` the members. It has no end.
[[nodiscard]] std::string version_line(Zxid version);

// Reads such a text; a version may be missing. The error says what was expected.
[[nodiscard]] tl::expected<Configuration, std::string> parse_configuration(std::string_view text);

// What the state says; without members if the ensemble has not agreed on any.
[[nodiscard]] Configuration configuration_of(const State& state);

// The members after this request; `version` and `directories` stay. The error says what was
// expected; clients are told BadArguments. With `has_only_tls`, a line's only client address is
// that of the TLS port, as it is in the published text.
[[nodiscard]] tl::expected<Configuration, std::string> changed(const Configuration& present,
                                                               const ReconfigRequest& request,
                                                               bool has_only_tls = false);

// Whether the caller has the permission for a `reconfig`.
[[nodiscard]] bool may_reconfigure(const State& state, const entry::ClientWrite& write);

// For the log: `wanted` in place of the configuration of its version. A voter without a directory
// is left without one.
[[nodiscard]] entry::Configuration to_entry(const Configuration& wanted);

}  // namespace topod::state
