#include "tools/ctl/members/held_locks.h"

#include "tools/ctl/base/text.h"
#include "tools/ctl/reports/connections.h"

namespace topod::ctl {

namespace {

// The client address of each ZooKeeper session on these members, as far as they answer `cons`.
std::map<int64_t, std::string> sessions_on(Console& console, const std::set<uint32_t>& ids,
                                           const Servers& servers,
                                           const std::vector<MemberReport>& reports) {
  std::map<int64_t, std::string> sessions;
  for (const MemberReport& report : reports) {
    if (!report.id || !ids.contains(*report.id) || !report.answers()) continue;
    const auto text = ask_listing(report, "cons", servers.asking);
    if (!text && text.error().code == ExitCode::kForbidden) {
      console.warn("the locks of Vitess were not checked on " + name_of(report) + ": " +
                   text.error().what);
    }
    for (const Connection& one : connections_in(text.value_or(""))) {
      if (const auto session = parse_number(one.session)) sessions[*session] = one.peer;
    }
  }
  return sessions;
}

// The locks in the Vitess topology that these sessions hold, with the address of each holder.
Result<std::map<std::string, std::string>> locks_held_by(
    const Target& target, const std::map<int64_t, std::string>& sessions) {
  std::map<std::string, std::string> locks;
  if (sessions.empty()) return locks;
  Znodes& znodes = *TRY(target.znodes());
  const std::string root = TRY(target.chosen_root());
  if (!TRY(znodes.is_there(root))) return locks;
  // The oldest ephemeral znode in a directory named `locks` holds that lock.
  std::map<std::string, Stat> holders;
  for (const Znode& znode : TRY(znodes.walk(root, {}))) {
    const std::string queue(parent_of(znode.path));
    if (znode.stat.ephemeral_owner == 0 || name_in(queue) != "locks") continue;
    Stat& oldest = holders.try_emplace(std::string(parent_of(queue)), znode.stat).first->second;
    if (znode.stat.czxid < oldest.czxid) oldest = znode.stat;
  }
  for (const auto& [path, holder] : holders) {
    if (sessions.contains(holder.ephemeral_owner))
      locks[path] = sessions.at(holder.ephemeral_owner);
  }
  return locks;
}

}  // namespace

std::map<std::string, std::string> locks_held_on(const Target& target,
                                                 const std::set<uint32_t>& ids,
                                                 const Servers& servers,
                                                 const std::vector<MemberReport>& reports) {
  auto locks = locks_held_by(target, sessions_on(target.console(), ids, servers, reports));
  if (locks) return std::move(*locks);
  target.console().warn("the locks of Vitess were not checked: " + locks.error().what);
  return {};
}

}  // namespace topod::ctl
