// Reads a member's answer to cons, and the lines of lcks and leas. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace topod::ctl {

struct Connection {
  std::string peer;     // "10.0.0.1:53164"
  std::string address;  // as servers name their clients: IPv6 without brackets
  std::string session;  // empty: it has none
  std::string last_op;
  int64_t received = 0;
  int64_t sent = 0;
  int64_t queued = 0;
  int64_t established_ms = 0;
  int64_t timeout_ms = 0;  // of the session
  std::string login = {};  // It is empty if the client has none, or the server does not tell it.
};
[[nodiscard]] std::vector<Connection> connections_in(std::string_view cons);

// Returns a client as doctor names it, such as "10.0.0.1:53164 digest:app".
[[nodiscard]] inline std::string with_login(const std::string& peer, const std::string& login) {
  return login.empty() ? peer : peer + " " + login;
}

// Splits a line such as "lease=0x1f ttlMs=30000" into its values, by key.
[[nodiscard]] std::map<std::string, std::string> fields_in(std::string_view line, char separator);

}  // namespace topod::ctl
