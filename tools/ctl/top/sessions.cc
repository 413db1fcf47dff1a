#include "tools/ctl/top/sessions.h"

#include <algorithm>

#include "proto/base/address.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/reports/connections.h"

namespace topod::ctl::top {

Result<void> SessionList::add(const MemberReport& member, const Asking& asking) {
  std::vector<Connection> connections = TRY(ask_connections(member, asking));
  std::ranges::stable_sort(connections, {}, &Connection::established_ms);
  std::map<std::string, std::string> logins;
  for (const Connection& one : connections) {
    logins[one.peer] = one.login;
    if (one.session.empty()) continue;
    sessions_.push_back({{"session", one.session},
                         {"kind", "session"},
                         {"client", one.peer},
                         {"server", member.address},
                         {"serverId", member.id ? Json(*member.id) : Json()},
                         {"established", one.established_ms},
                         {"timeoutMs", one.timeout_ms},
                         {"received", one.received},
                         {"last", one.last_op},
                         {"login", one.login},
                         {"address", one.address}});
  }
  // Only a member that knows the command counts the leases.
  if (member.metrics().etcd_leases() > 0) {
    read_leases(TRY(ask_listing(member, "leas", asking)), member, logins);
  }
  return {};
}

// The client and the server of a lease are those of the latest renewal that a member remembers.
// Once that connection has closed, only the client's name in the list of clients is known.
void SessionList::read_leases(const std::string& listing, const MemberReport& member,
                              const std::map<std::string, std::string>& logins) {
  for (const std::string& line : split<std::string>(listing, '\n')) {
    auto fields = fields_in(line, ' ');
    if (!fields.contains("lease")) continue;
    const int64_t idle_ms = parse_number(fields["idleMs"]).value_or(-1);
    const bool is_renewed = idle_ms >= 0;
    Json& lease = leases_[fields["lease"]];
    if (lease.is_object() && lease["idleMs"].is_number() &&
        (!is_renewed || lease["idleMs"] <= idle_ms))
      continue;
    std::string_view peer = fields["client"];
    const auto login = logins.find(fields["client"]);
    lease = {{"session", fields["lease"]},
             {"kind", "lease"},
             {"client", is_renewed ? fields["client"] : ""},
             {"server", is_renewed ? member.address : ""},
             {"serverId", is_renewed && member.id ? Json(*member.id) : Json()},
             {"established", 0},
             {"timeoutMs", parse_number(fields["ttlMs"]).value_or(0)},
             {"received", 0},
             {"last", "lease"},
             {"login", login != logins.end() ? login->second : fields["user"]},
             {"keys", parse_number(fields["keys"]).value_or(0)},
             {"prefix", fields["prefix"]},
             {"user", is_renewed ? fields["user"] : ""},
             {"idleMs", is_renewed ? Json(idle_ms) : Json()},
             {"address", take_host(peer).value_or("")}};
  }
}

Json SessionList::to_json(const std::string& address) const {
  Json all = Json::array();
  const auto add_if_wanted = [&](const Json& one) {
    if (address.empty() || one["address"] == address) all.emplace_back(one).erase("address");
  };
  std::ranges::for_each(sessions_, add_if_wanted);
  for (const auto& [id, lease] : leases_) add_if_wanted(lease);
  return all;
}

}  // namespace topod::ctl::top
