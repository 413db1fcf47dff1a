#include "tools/ctl/reports/member.h"

#include <fmt/format.h>

#include "tools/ctl/base/text.h"

namespace topod::ctl {

namespace {

template <class Message>
const Message* find_server(const google::protobuf::RepeatedPtrField<Message>& all,
                           std::optional<uint32_t> id) {
  const auto found = std::ranges::find(all, id, &Message::id);
  return found == all.end() ? nullptr : &*found;
}

}  // namespace

state::ClusterIdentity MemberReport::cluster() const {
  return {status.identity().deployment(), status.identity().name(), status.identity().id()};
}

const status::Peer* MemberReport::peer(std::optional<uint32_t> server) const {
  return find_server(peers(), server);
}

const status::Metrics::Learner* MemberReport::learner(std::optional<uint32_t> server) const {
  return find_server(metrics().learners(), server);
}

bool MemberReport::is_unknown() const {
  if (answers() || is_waiting() || is_foreign || link == Link::kDown) return false;
  // A member with its id that the others are connected to runs on another machine.
  if (is_local && is_closed()) return false;
  return runs || is_guess || is_unresolved() || is_refused() || needs_tls() || link == Link::kUp;
}

bool MemberReport::is_short_of_space() const {
  const status::Metrics& disks = metrics();
  return (disks.has_data_disk_free_bytes() && disks.data_disk_free_bytes() < kFreeProblemBytes) ||
         (disks.has_log_disk_free_bytes() && disks.log_disk_free_bytes() < kFreeProblemBytes);
}

std::string MemberReport::withheld() const {
  const status::Access access = status.config_access();
  return access > status::NOT_WHITELISTED ? why_refused("conf", access) : "";
}

std::string name_of(const MemberReport& report) {
  return report.id ? fmt::format("server {} ({})", *report.id, report.address) : report.address;
}

std::string name_of(status::Mode mode) {
  if (mode == status::READ_ONLY) return "read-only";
  return mode < status::READ_ONLY ? "" : lower_case(status::Mode_Name(mode));
}

std::string text_of(const status::Peer& peer) {
  return fmt::format("Peer {}: {}{}", peer.id(), lower_case(status::Peer::State_Name(peer.state())),
                     peer.detail().empty() ? "" : " (" + peer.detail() + ")");
}

std::string why_refused(std::string_view command, status::Access access) {
  switch (access) {
    case status::GRANTED: break;
    case status::NOT_WHITELISTED:
      return fmt::format(
          "{} is disabled. Add it to 4lw.commands.whitelist in that server's configuration, and "
          "reload the server",
          command);
    case status::CONFINED:
      return fmt::format(
          "{} is not answered for a certificate that is confined to a prefix. Use another "
          "certificate",
          command);
    case status::NEEDS_LOGIN:
      return fmt::format(
          "{0} needs a login, and a four-letter command cannot carry a password. Use a client "
          "certificate that counts as a login, or run topoctl as root on that server's machine, or "
          "append {0} to its 4lw.commands.whitelist",
          command);
  }
  return "";
}

const status::Member* entry_of(const std::vector<MemberReport>& reports,
                               std::optional<uint32_t> id) {
  for (const MemberReport& report : reports) {
    if (const status::Member* member = find_server(report.members(), id)) return member;
  }
  return nullptr;
}

bool is_guest(const std::vector<MemberReport>& reports, const MemberReport& report) {
  return std::ranges::any_of(reports, [&](const MemberReport& leader) {
    return find_server(leader.config().guests(), report.id) != nullptr;
  });
}

std::string why_members_unknown(const std::vector<MemberReport>& reports) {
  const auto hiding = std::ranges::find_if(reports, [](const MemberReport& one) {
    return one.answers() && !one.status.has_config() && !one.peers().empty();
  });
  const auto lists_none = [](const MemberReport& one) { return one.members().empty(); };
  if (hiding == reports.end() || !std::ranges::all_of(reports, lists_none)) return "";
  if (!hiding->query_error.empty()) return hiding->query_error;
  return hiding->withheld().empty() ? "conf was not answered. Add it to 4lw.commands.whitelist"
                                    : hiding->withheld();
}

zab::Quorum quorum_of(const MemberEntries& members) {
  std::vector<zab::Voter> voters;
  for (const status::Member& member : members) {
    if (member.is_observer()) continue;
    voters.push_back({ServerId(member.id()), member.weight(), member.group()});
  }
  return zab::Quorum(std::move(voters));
}

}  // namespace topod::ctl
