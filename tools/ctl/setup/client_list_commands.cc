#include "tools/ctl/setup/client_list_commands.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "tools/ctl/base/text.h"
#include "tools/ctl/setup/commands.h"
#include "tools/ctl/setup/enforcement.h"

namespace topod::ctl {

namespace {

const char* client_state(const join::ListedClient& client, int64_t until_s) {
  const int64_t now_s = wall_ms() / 1'000;
  if (until_s > now_s) return until_s - join::kClientWarningS <= now_s ? "expiring" : "valid";
  if (!client.digest.empty()) return "password only";
  if (until_s != 0) return "expired";
  if (!client.authority.empty()) return "locked out";
  const bool is_copy = !client.rights.prefix.empty() && client.made_s > client.revoked_s;
  return is_copy ? "listed in global" : "revoked";
}

constexpr const char* kCatchesUp =
    "A registered ensemble catches up within a minute of its return, by topoctl cells sync.";

void print_revocation(Console& console, const std::string& name, const std::string& missed,
                      const std::string& remedy, const std::vector<std::string>& unconfirmed) {
  if (!missed.empty()) say(console, name + " is revoked, but NOT in " + missed + ". " + remedy);
  if (!unconfirmed.empty()) {
    say(console, fmt::format("{} is revoked, but may still be served by {}.", name,
                             fmt::join(unconfirmed, ", ")));
  } else if (missed.empty()) {
    say(console, name + " is revoked: its certificates and password no longer work.");
  }
  Json json = {{"name", name}, {"revoked", true}};
  if (!missed.empty()) json["notRevokedIn"] = missed;
  if (!unconfirmed.empty()) json["unconfirmed"] = unconfirmed;
  static_cast<void>(done_with(console, json));
}

bool is_own_name(Znodes& znodes, const std::string& name) {
  const auto identities = znodes.client().who_am_i();
  return identities && std::ranges::any_of(*identities, [&](const client::Identity& one) {
           return one.scheme == "x509" && one.name == "CN=" + name;
         });
}

// A revocation is written before the registry is read, so that a cell that is being created is not
// missed.
Result<SyncReport> revoke_other_name(const Target& target, Znodes& znodes,
                                     const Revocation& revocation, bool has_cells) {
  TRY(revoke_client(znodes, revocation));
  SyncReport report;
  if (has_cells) {
    auto synced = sync_revocations(target.refreshed(), revocation);
    if (synced) return synced;
    target.console().warn("the cells were not reached: " + synced.error().what);
    report.missed = {"the cells"};
  }
  report.unconfirmed = await_enforcement(target, "");
  return report;
}

}  // namespace

void list_clients(Console& console, const join::ClientList& list, const std::string& ca,
                  const tls::Authority* authority) {
  Table table({"NAME", "CERTIFICATE UNTIL", "PASSWORD", "LAST REVOKED", "CA", "ACCESS", "STATE"});
  Json json = Json::array();
  for (const auto& [name, client] : list.clients) {
    // Earlier versions have noted dates beyond the expiry of the CA.
    const auto ca_until_s =
        authority != nullptr ? authority->expiry_s(client.authority) : std::nullopt;
    const int64_t until_s = std::min(client.until_s, ca_until_s.value_or(client.until_s));
    const std::string until = until_s == 0 ? "" : time_text(until_s);
    const std::string revoked = client.revoked_s == 0 ? "" : time_text(client.revoked_s);
    const bool is_old = !ca.empty() && !client.authority.empty() && client.authority != ca;
    const char* state = client_state(client, until_s);
    const char* mark = !is_old ? "" : until_s == 0 ? " (retired)" : " (old)";
    table.add({name, until, client.digest.empty() ? "" : "yes", revoked, client.authority + mark,
               client.rights.text(), state});
    json.push_back({{"name", name},
                    {"until", until},
                    {"password", !client.digest.empty()},
                    {"revoked", revoked},
                    {"ca", client.authority},
                    {"oldCa", is_old},
                    {"access", std::string(tls::access_name(client.rights.access))},
                    {"prefix", client.rights.prefix},
                    {"state", state}});
  }
  console.print(table, json);
  if (table.empty()) console.note("No client has been authorized. To add one: topoctl client NAME");
}

Result<bool> revoke_everywhere(const Target& target, Znodes& znodes, const Revocation& revocation,
                               bool shares_revocations) {
  const std::string& name = revocation.name;
  if (!TRY(read_clients(znodes)).clients.contains(name)) {
    target.console().warn("no client " + name + " is known: topoctl client lists them");
  }
  ClusterIdentity identity;
  if (shares_revocations) identity = TRY(read_identity(znodes));
  const bool is_own = is_own_name(znodes, name);
  // A revoked certificate could no longer list them.
  const std::string unadopted = identity.empty() ? other_cells(target) : "";
  const SyncReport report =
      TRY(is_own ? revoke_own_name(target, revocation, identity.is_global())
                 : revoke_other_name(target, znodes, revocation, identity.is_global()));
  if (is_own)
    target.console().note("This was your own certificate. To get a new one, run topoctl client " +
                          name + " on a member.");
  std::string missed;
  std::string remedy;
  if (identity.is_global()) {
    missed = fmt::to_string(fmt::join(report.missed, ", "));
    remedy = kCatchesUp;
  } else if (identity.is_cell()) {
    missed = "the other ensembles of " + identity.deployment;
    remedy = "They catch up within a minute, by topoctl cells sync on a global member.";
  } else {
    missed = unadopted;
    remedy = "Repeat this on a member of each, or see topoctl cells adopt --help.";
  }
  print_revocation(target.console(), name, missed, remedy, report.unconfirmed);
  return missed.empty() && report.unconfirmed.empty();
}

Result<int> revoke_in_cells(const Target& target, const std::string& name) {
  const SyncReport report = TRY(sync_revocations(target, Revocation{name, wall_ms() / 1'000}));
  if (report.reached == 0)
    return failure(ExitCode::kUnreachable, name + " was not revoked: no ensemble was reached");
  print_revocation(target.console(), name, fmt::to_string(fmt::join(report.missed, ", ")),
                   kCatchesUp, report.unconfirmed);
  return report.code;
}

}  // namespace topod::ctl
