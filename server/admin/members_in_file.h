// What a server's file says of the members, beside what its ensemble has agreed on, which counts.
// Pure functions.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "proto/ids.h"
#include "server/config/config.h"

namespace topod::admin {

// By what the file says of them.
struct FileDifferences {
  std::set<ServerId> added;
  std::set<ServerId> missing;
  std::set<ServerId> voters;     // that are observers
  std::set<ServerId> observers;  // that are voters
  std::set<ServerId> moved;      // to another address or port

  [[nodiscard]] std::set<ServerId> all() const;
};
// None for a file as `topoctl init` and `join` write it, with serverId and beginsEmpty=false: its
// lines were never meant to name the members.
[[nodiscard]] FileDifferences differences_in(const config::Config& config,
                                             const std::vector<state::ConfiguredMember>& agreed);

// With empty disks the voters of this file could found an empty ensemble, though half of those who
// vote today, or more, have lost nothing.
[[nodiscard]] bool would_begin_empty(const config::Config& config,
                                     const std::vector<state::ConfiguredMember>& agreed);

// "1,2,3"
[[nodiscard]] std::string text_of_ids(const std::set<ServerId>& ids);

}  // namespace topod::admin
