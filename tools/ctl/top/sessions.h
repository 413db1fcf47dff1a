// The connected sessions and the etcd leases of an ensemble. Each member lists only its own.
#pragma once

#include <map>
#include <string>

#include "tools/ctl/base/json.h"
#include "tools/ctl/reports/discovery.h"

namespace topod::ctl::top {

class SessionList {
 public:
  [[nodiscard]] Result<void> add(const MemberReport& member, const Asking& asking);
  // Returns the entries from this IP address, or all. A lease has every field of a session, so that
  // a script can treat both alike.
  [[nodiscard]] Json to_json(const std::string& address = {}) const;

 private:
  void read_leases(const std::string& listing, const MemberReport& member,
                   const std::map<std::string, std::string>& logins);

  Json sessions_ = Json::array();
  std::map<std::string, Json> leases_;
};

}  // namespace topod::ctl::top
