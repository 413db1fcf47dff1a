#include "tools/ctl/setup/client_rights.h"
#include "server/state/takeover.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "server/config/login_keys.h"
#include "server/join/invitations.h"
#include "server/state/rewind_mark.h"
#include "server/tls/authority.h"
#include "tools/ctl/cli/client_addresses.h"
#include "tools/ctl/reports/no_session.h"
#include "tools/ctl/setup/revocations.h"

namespace topod::ctl {

namespace {

bool includes(tls::Access wide, tls::Access narrow) {
  return wide == narrow || wide == tls::Access::kAdmin || narrow == tls::Access::kReadOnly;
}

tls::Access narrowest(tls::Access one, tls::Access other) {
  if (includes(one, other)) return other;
  return includes(other, one) ? one : tls::Access::kReadOnly;
}

// Identifies the latest restore or salvage. The result is 0 if there was none, or if the ensemble
// could not issue certificates before it.
Result<int64_t> latest_restore(Znodes& znodes) {
  const auto mark = TRY(znodes.exists(std::string(state::kRestoredPath)));
  if (!mark) return 0;
  for (const std::string_view path : {join::kInvitationsPath, join::kClientsPath}) {
    const auto stat = TRY(znodes.exists(std::string(path)));
    if (stat && stat->czxid <= mark->czxid) return mark->czxid;
  }
  return 0;
}

Result<std::unique_ptr<Znodes>> connect_to_global(const Target& target,
                                                  const config::Config& settings,
                                                  const std::string& servers,
                                                  const std::string& deployment) {
  if (servers.empty()) {
    return failure(ExitCode::kUnreachable, "topoctl cells sync has not told this cell its address");
  }
  client::Options options{.servers = servers,
                          .call_timeout_ms = static_cast<int32_t>(target.timeout_ms()),
                          .tls = tls_of(settings, tls::Access::kAdmin)};
  options.fails_if_all_down = true;
  auto client = TRY(Connections::open(options, no_session));
  auto global = std::make_unique<Znodes>(servers, options.tls, true, std::move(client));
  const ClusterIdentity found = TRY(read_identity(*global));
  if (found.is_global() && found.deployment == deployment) return global;
  return failure(ExitCode::kConflict, servers + " belongs to " + name_beside(found, {}));
}

join::ListedClient entry_of(const join::ClientList& list, const std::string& name) {
  const auto found = list.clients.find(name);
  return found == list.clients.end() ? join::ListedClient{} : found->second;
}

Result<void> must_keep_prefix(const RightsRequest& request, const join::ListedClient& before) {
  const std::string& prefix = before.rights.prefix;
  if (prefix.empty() || prefix == request.prefix) return {};
  const bool is_explicit = !request.prefix.empty() || request.access == tls::Access::kReadWrite ||
                           request.access == tls::Access::kAdmin;
  const bool is_revoked = !before.has_credentials() && before.made_s <= before.revoked_s;
  if (is_explicit && is_revoked) return {};
  const std::string revoke = "first run topoctl client " + request.name + " --revoke";
  std::string remedy = "to change the prefix, " + revoke;
  if (request.has_password) {
    remedy = "a password cannot be confined: use another name";
  } else if (request.prefix.empty()) {
    remedy = fmt::format("every renewal needs --prefix {}. To lift the prefix, {}add --read-write",
                         prefix, is_revoked ? "" : revoke + ", and then ");
  }
  return failure(ExitCode::kConflict,
                 fmt::format("{} is confined to {}; {}", request.name, prefix, remedy));
}

// A list must not show fewer rights than an earlier certificate of the same name still has.
Result<void> must_include(const RightsRequest& request, const tls::Rights& wanted,
                          const join::ListedClient& before) {
  const bool is_included = includes(wanted.access, before.rights.access) &&
                           (wanted.prefix.empty() || wanted.prefix == before.rights.prefix);
  if (is_included || !before.has_credentials()) return {};
  const bool is_implicit = !request.access && wanted.prefix == before.rights.prefix;
  return failure(
      ExitCode::kConflict,
      fmt::format(
          "{0} has credentials with {1} access, which would stay valid beside new ones "
          "with {2} access: {3}use another name, or first run topoctl client {0} --revoke",
          request.name, before.rights.text(), wanted.text(),
          is_implicit ? fmt::format("add --{}, ", tls::access_name(before.rights.access)) : ""));
}

}  // namespace

Result<ClientRecords> ClientRecords::read(const Target& target, const RunningServer& server,
                                          const join::ClientList& list, RightsRequest request) {
  ClientRecords records;
  records.records_.push_back(
      {&server.znodes(), entry_of(list, request.name), TRY(latest_restore(server.znodes()))});
  const ClusterIdentity identity = TRY(read_identity(server.znodes()));
  const auto ask_global = [&]() -> Result<void> {
    records.global_ =
        TRY(connect_to_global(target, server.settings(), list.global_servers, identity.deployment));
    Znodes& global = *records.global_;
    const join::ClientList shared = TRY(read_clients(global));
    records.records_.push_back(
        {&global, entry_of(shared, request.name), TRY(latest_restore(global))});
    return {};
  };
  if (identity.is_cell() && has_built_in_ca(server.settings())) {
    if (const auto asked = ask_global(); !asked) records.why_no_global_ = asked.error().what;
  }
  // The file is not verified, so it can only take rights away.
  if (const auto keys = tls::parse_key_store(read_file(request.replaced_file).value_or(""), "")) {
    join::ListedClient& replaced = records.replaced_.emplace();
    replaced.rights = tls::rights_of(*keys->certificate);
    replaced.made_s = tls::issued_s(*keys->certificate);
    replaced.revoked_s = records.revoked_s();
    if (replaced.made_s > replaced.revoked_s) replaced.until_s = INT64_MAX;
  }
  records.request_ = std::move(request);
  return records;
}

Result<tls::Rights> ClientRecords::rights() const {
  std::optional<tls::Access> kept;
  for (const Record& record : records_) {
    if (!record.client.was_issued()) continue;
    TRY(must_keep_prefix(request_, record.client));
    const tls::Access access = record.client.rights.access;
    kept = narrowest(kept.value_or(access), access);
  }
  if (replaced_) {
    TRY(must_keep_prefix(request_, *replaced_));
    const tls::Access access = replaced_->rights.access;
    kept = narrowest(kept.value_or(tls::is_restricted(access) ? access : tls::Access::kReadWrite),
                     access);
  }
  tls::Rights wanted{request_.access.value_or(kept.value_or(tls::Access::kReadWrite)),
                     request_.prefix};
  if (!wanted.prefix.empty()) {
    wanted.access = narrowest(wanted.access, tls::Access::kReadWrite);
  }
  if (request_.has_password && wanted.access != tls::Access::kReadWrite) {
    return failure(ExitCode::kConflict,
                   fmt::format("{} has {} access, and a password cannot be restricted: use another "
                               "name, or add --read-write",
                               request_.name, wanted.text()));
  }
  for (const Record& record : records_) TRY(must_include(request_, wanted, record.client));
  return wanted;
}

Result<void> ClientRecords::must_be_certain(const Target& target) const {
  // A revoked file may have had a successor with fewer rights.
  const bool has_file =
      replaced_ && (replaced_->has_credentials() || replaced_->rights != tls::Rights{});
  const Record& deciding = records_.back();
  if (why_no_global_.empty() && (has_file || deciding.client.restore == deciding.restore))
    return {};
  if (request_.access) {
    if (!has_file && request_.prefix.empty() && !request_.has_password) {
      target.console().warn(fmt::format(
          "the client list may be incomplete. If {0} was confined to a prefix, the new certificate "
          "is not: then run topoctl client {0} --revoke, and repeat this with --prefix",
          request_.name));
    }
    return {};
  }
  const char* options =
      request_.has_password
          ? "--read-write"
          : "--read-write, --read-only or another access option, and --prefix if it had one";
  if (!why_no_global_.empty()) {
    return failure(ExitCode::kUnreachable,
                   fmt::format("nothing was issued, because only the global ensemble knows whether "
                               "{} is restricted, and it was not reached: {}. Run this on a global "
                               "member, or add {}",
                               request_.name, why_no_global_, options));
  }
  return failure(ExitCode::kConflict,
                 fmt::format("nothing was issued, because {0} was restored, and may have forgotten "
                             "a restriction of {1}: add {2}, or name the directory of the current "
                             "{1}.pem with --out",
                             records_.size() > 1 ? "the global ensemble" : "this ensemble",
                             request_.name, options));
}

int64_t ClientRecords::revoked_s() const {
  return std::max(records_.front().client.revoked_s, records_.back().client.revoked_s);
}

bool ClientRecords::is_revoked() const {
  return revoked_s() > 0 &&
         revoked_s() >= std::max(records_.front().client.made_s, records_.back().client.made_s);
}

Result<void> ClientRecords::update(bool is_shared,
                                   const std::function<void(join::ListedClient&)>& change) {
  for (const Record& record : records_) {
    TRY(change_clients(*record.znodes, [&](join::ClientList& list) {
      join::ListedClient& client = list.clients[request_.name];
      client.restore = record.restore;
      change(client);
    }));
    if (!is_shared) break;
  }
  return {};
}

Result<void> check_ports_for_prefix(Console& console, const RunningServer& server) {
  if (TRY(server.znodes().is_there(std::string(state::kTakeoverPath)))) {
    return failure(ExitCode::kConflict,
                   "nothing was issued, because a confined client could compute the passwords of "
                   "other clients' sessions, as in ZooKeeper. Run topoctl takeover finish first");
  }
  const config::Config& settings = server.settings();
  std::string open;
  if (settings.client_tls.peer_certificate != config::PeerCertificate::kNeeded &&
      !settings.enforce_auth) {
    open = "the TLS port requires none: set ssl.clientAuth=need";
  }
  const auto plain = [](const std::string& where) {
    return where + " has a plain-text port: replace clientPort with secureClientPort";
  };
  for (const auto& member : TRY(read_client_addresses(server.znodes())).members) {
    if (member.client) open = plain(member.client->host);
  }
  if (settings.client_port >= 0) open = plain("this server");
  if (!open.empty()) {
    return failure(ExitCode::kConflict,
                   "nothing was issued, because a confined client could connect without its "
                   "certificate: " +
                       open + " on all members");
  }
  if (!settings.http_token_file.empty() || !config::required_schemes(settings).empty()) return {};
  const bool is_https_open =
      settings.metrics_tls.peer_certificate != config::PeerCertificate::kNeeded;
  const bool is_status_open = !settings.status_needs_tls || !settings.status_needs_certificate;
  for (const int32_t port :
       {settings.metrics_port, is_https_open ? settings.metrics_https_port : -1,
        is_status_open ? settings.status_port : -1}) {
    if (port < 0) continue;
    console.warn(
        fmt::format("HTTP port {} needs no certificate, and shows the names of paths outside the "
                    "prefix: set httpTokenFile, or close that port to this client",
                    port));
  }
  return {};
}

}  // namespace topod::ctl
