// The processes of this machine and their listening sockets, as far as /proc shows them to this
// user.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <set>
#include <string>
#include <vector>

namespace topod::ctl {

struct Listener {
  uint16_t port = 0;
  std::string socket;  // A descriptor links to this text, such as "socket:[1234]".
};
[[nodiscard]] std::vector<Listener> tcp_listeners();

[[nodiscard]] std::vector<pid_t> all_processes();
// Returns the targets of a process's descriptors.
[[nodiscard]] std::set<std::string> open_files_of(pid_t process);

}  // namespace topod::ctl
