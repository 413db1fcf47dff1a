#include "tools/ctl/setup/client_list_commands.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "tools/ctl/cli/text.h"
#include "tools/ctl/setup/commands.h"

namespace topod::ctl {

namespace {

const char* client_state(const join::ListedClient& client, int64_t until_s) {
  const int64_t now_s = wall_ms() / 1'000;
  if (until_s > now_s) return until_s - join::kClientWarningS <= now_s ? "expiring" : "valid";
  if (!client.digest.empty()) return "password only";
  if (until_s != 0) return "expired";
  return client.authority.empty() ? "revoked" : "locked out";
}

constexpr const char* kCatchesUp =
    "A registered ensemble catches up within a minute of its return, by topoctl cells sync.";

void print_revocation(Context& context, const std::string& name, const std::string& missed,
                      const std::string& remedy) {
  say(context, missed.empty() ? name + " is revoked: its certificates and password no longer work."
                              : name + " is revoked, but NOT in " + missed + ". " + remedy);
  Json json = {{"name", name}, {"revoked", true}};
  if (!missed.empty()) json["notRevokedIn"] = missed;
  static_cast<void>(done_with(context, json));
}

}  // namespace

void list_clients(Context& context, const join::ClientList& list, const std::string& ca,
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
  context.out().print(table, json);
  if (table.empty())
    context.out().note("No client has been authorized. To add one: topoctl client NAME");
}

Result<bool> revoke_everywhere(Context& context, Znodes& znodes, const Revocation& revocation,
                               bool shares_revocations) {
  const std::string& name = revocation.name;
  if (!TRY(read_clients(znodes)).clients.contains(name)) {
    context.warn("no client " + name + " is known: topoctl client lists them");
  }
  ClusterIdentity identity;
  if (shares_revocations) identity = TRY(read_identity(znodes));
  TRY(revoke_client(znodes, revocation));
  std::string missed;
  std::string remedy;
  if (identity.is_global()) {
    context.forget_deployment();  // A cell that was created meanwhile must not be missed.
    const auto report = sync_revocations(context, revocation);
    if (!report) context.warn("the cells were not reached: " + report.error().what);
    missed = report ? fmt::to_string(fmt::join(report->missed, ", ")) : "the cells";
    remedy = kCatchesUp;
  } else if (identity.is_cell()) {
    missed = "the other ensembles of " + identity.deployment;
    remedy = "They catch up within a minute, by topoctl cells sync on a global member.";
  } else {
    missed = other_cells(context);
    remedy = "Repeat this on a member of each, or see topoctl cells adopt --help.";
  }
  print_revocation(context, name, missed, remedy);
  return missed.empty();
}

Result<int> revoke_in_cells(Context& context, const std::string& name) {
  const SyncReport report = TRY(sync_revocations(context, Revocation{name, wall_ms() / 1'000}));
  if (report.reached == 0)
    return failure(ExitCode::kUnreachable, name + " was not revoked: no ensemble was reached");
  print_revocation(context, name, fmt::to_string(fmt::join(report.missed, ", ")), kCatchesUp);
  return report.code;
}

}  // namespace topod::ctl
