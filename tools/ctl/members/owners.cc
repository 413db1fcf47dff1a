#include "tools/ctl/members/owners.h"

#include <algorithm>

#include "tools/ctl/base/text.h"
#include "tools/ctl/reports/connections.h"

namespace topod::ctl {

std::string Lease::text() const {
  return "renewed " + age_text(idle_ms) + " ago" +
         (left_ms < 0 ? "" : ", expires in " + age_text(left_ms));
}

const char* name_of(OwnerState state) {
  switch (state) {
    case OwnerState::kUnknown: break;
    case OwnerState::kConnected: return "connected";
    case OwnerState::kDisconnected: return "disconnected";
    case OwnerState::kUnrenewed: return "unrenewed";
    case OwnerState::kAbandoned: return "abandoned";
    case OwnerState::kPermanent: return "permanent";
  }
  return "unknown";
}

void Owners::add(const std::vector<Connection>& connections, std::string_view lcks,
                 const std::string& server) {
  std::map<std::string, std::string> etcd_logins;
  for (const Connection& one : connections) {
    if (const auto session = parse_number(one.session)) {
      by_session[*session] = {one.peer, server, {}, one.login};
    } else {
      etcd_logins[one.peer] = one.login;
    }
  }
  // "lease=0x1f ttlMs=30000 leftMs=-1 idleMs=2500 abandoned=0 client=10.0.0.1:53164"
  for (const std::string& line : split<std::string>(lcks, '\n')) {
    auto fields = fields_in(line, ' ');
    const auto id = parse_number(fields["lease"]);
    if (!id) continue;
    Owner& owner = by_session[*id];
    if (*id == 0) continue;
    Lease& lease = owner.lease ? *owner.lease : owner.lease.emplace();
    lease.ttl_ms = parse_number(fields["ttlMs"]).value_or(0);
    lease.left_ms = std::max(lease.left_ms, parse_number(fields["leftMs"]).value_or(-1));
    lease.idle_ms = std::min(lease.idle_ms, parse_number(fields["idleMs"]).value_or(0));
    lease.is_abandoned &= fields["abandoned"] == "1";
    if (fields["client"].empty()) continue;
    owner.client = fields["client"];
    owner.server = server;
    owner.login = etcd_logins[owner.client];
  }
}

Owner Owners::of(int64_t session) const {
  const auto found = by_session.find(session);
  return found == by_session.end() ? Owner{} : found->second;
}

OwnerState Owners::state_of(int64_t session) const {
  if (session == 0) return OwnerState::kPermanent;
  const Owner owner = of(session);
  const bool is_abandoned = owner.lease && owner.lease->is_abandoned;
  if (!owner.client.empty()) return is_abandoned ? OwnerState::kUnrenewed : OwnerState::kConnected;
  if (!is_complete) return OwnerState::kUnknown;
  return is_abandoned ? OwnerState::kAbandoned : OwnerState::kDisconnected;
}

std::string Owners::trouble_of(int64_t session) const {
  const OwnerState state = state_of(session);
  if (state == OwnerState::kPermanent) return "the key has no lease, so it never expires";
  const std::optional<Lease> lease = of(session).lease;
  if (!lease || !lease->is_abandoned) return "";
  std::string text = "the holder's connection is closed, and";
  if (state == OwnerState::kUnrenewed) text = "the holder is connected, but";
  if (state == OwnerState::kUnknown) {
    text = "unless the holder uses a member that could not be asked,";
  }
  return text + " its lease has not been renewed for " + age_text(lease->idle_ms) +
         (lease->left_ms < 0 ? "" : " and only expires in " + age_text(lease->left_ms));
}

Owners ask_owners(const std::vector<MemberReport>& members, const Asking& asking,
                  bool with_sessions) {
  Owners owners;
  owners.is_complete = std::ranges::any_of(members, &MemberReport::answers) &&
                       std::ranges::none_of(members, &MemberReport::is_unknown);
  for (const MemberReport& member : members) {
    if (!member.answers()) continue;
    Result<std::vector<Connection>> connections;
    Result<std::string> lcks;
    if (with_sessions) connections = ask_connections(member, asking);
    if (member.has(status::ETCD_LISTINGS)) lcks = ask_listing(member, "lcks", asking);
    owners.is_complete &= connections && lcks && member.has(status::ETCD_LISTINGS);
    owners.add(std::move(connections).value_or(std::vector<Connection>()), lcks.value_or(""),
               member.address);
  }
  return owners;
}

Owners find_owners(const Target& target, const Znodes& znodes) {
  const auto servers = client::parse_addresses(znodes.addresses());
  if (znodes.is_past() || !servers) return {};
  const Asking asking{target.short_timeout_ms(), znodes.tls()};
  return ask_owners(ask_members(*servers, asking), asking);
}

}  // namespace topod::ctl
