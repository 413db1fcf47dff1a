#include "tools/ctl/setup/revocations.h"

#include <algorithm>

#include "tools/ctl/cli/client_addresses.h"
#include "tools/ctl/cli/super_znode.h"
#include "tools/ctl/setup/enforcement.h"

namespace topod::ctl {

namespace {

struct Exchanged {
  join::ClientList list;  // afterwards
  bool is_updated = false;
};

// A cell must know the prefixes, because it also renews certificates while the global ensemble is
// down. The copies have no credentials.
void copy_prefixes(const join::ClientList& global, join::ClientList& cell) {
  for (const auto& [name, theirs] : global.clients) {
    const bool is_confined = !theirs.rights.prefix.empty();
    if (!is_confined && !cell.clients.contains(name)) continue;
    join::ListedClient& own = cell.clients[name];
    if (own.has_credentials() || own.made_s >= theirs.made_s) continue;
    if (is_confined) {
      own.made_s = theirs.made_s;
      own.rights = theirs.rights;
    } else if (!own.rights.prefix.empty()) {
      own.made_s = 0;
      own.rights = {};
    }
  }
}

// Gives one ensemble the known revocations, the global addresses if `known` has any, and the
// prefixes in `global`. It is not written to if it has them all.
Result<Exchanged> exchange_revocations(const Target& target, const join::ClientList& known,
                                       const join::ClientList& global = {}) {
  Znodes& znodes = *TRY(target.znodes());
  Exchanged result{TRY(read_clients(znodes))};
  const int64_t before = result.list.revocation_sum();
  const std::string text_before = result.list.text();
  const auto update = [&](join::ClientList& list) {
    list.merge_revocations(known);
    copy_prefixes(global, list);
    if (!known.global_servers.empty()) list.global_servers = known.global_servers;
  };
  update(result.list);
  result.is_updated = result.list.revocation_sum() != before;
  if (result.list.text() != text_before) TRY(change_clients(znodes, update));
  return result;
}

Result<std::string> secure_addresses(const Target& target) {
  std::string servers;
  Znodes& znodes = *TRY(target.znodes());
  for (const auto& member : TRY(read_client_addresses(znodes)).members) {
    if (member.secure_client)
      servers += (servers.empty() ? "" : ",") + to_string(*member.secure_client);
  }
  return servers;
}

// A cell may have issued certificates before its adoption, or while it was cut off.
Result<void> collect_restrictions(const Target& target, join::ClientList global,
                                  const std::vector<Result<Exchanged>>& ensembles) {
  const auto merge = [&](join::ClientList& list) {
    for (const auto& one : ensembles) {
      if (one) list.merge_restrictions(one->list);
    }
  };
  const std::string before = global.text();
  merge(global);
  if (global.text() == before) return {};
  return change_clients(*TRY(target.znodes()), merge);
}

}  // namespace

Result<join::ClientList> read_clients(Znodes& znodes) {
  auto text = read_super_znode(znodes, join::kClientsPath);
  if (!text && text.error().code == ExitCode::kForbidden) {
    text.error().what =
        "only the superuser may manage clients: run this as root on a member, or use "
        "a certificate from `topoctl client NAME --admin`";
  }
  return text.map(join::ClientList::parse);
}

Result<void> change_clients(Znodes& znodes, const std::function<void(join::ClientList&)>& change) {
  return change_super_znode(znodes, join::kClientsPath, [&](std::string_view text) {
    auto list = join::ClientList::parse(text);
    change(list);
    list.drop_expired(wall_ms() / 1'000);
    return list.text();
  });
}

Result<void> revoke_client(Znodes& znodes, const Revocation& revocation) {
  return change_clients(znodes, [&](join::ClientList& list) {
    join::ListedClient& client = list.clients[revocation.name];
    // Clocks differ, so a certificate that another member has just issued may date from the future.
    client = {.made_s = client.made_s,
              .revoked_s = std::max({revocation.now_s, client.made_s, client.revoked_s}),
              .digest = "",
              .authority = "",
              .rights = client.rights,
              .restore = client.restore};
  });
}

Result<MemberReport> report_with_ca(const Target& target, const Znodes& znodes) {
  const auto addresses = client::parse_addresses(znodes.addresses());
  if (!addresses) return failure(ExitCode::kUsage, addresses.error());
  for (const MemberReport& report : ask_members(*addresses, {target.timeout_ms(), znodes.tls()})) {
    if (!report.ca().empty()) return report;
  }
  return failure(ExitCode::kUsage,
                 "the servers report no built-in CA: they use your own CA, are "
                 "older than this topoctl, or do not answer mntr");
}

Result<SyncReport> sync_revocations(const Target& target, const std::optional<Revocation>& added) {
  auto clusters = TRY(find_clusters(target));
  // The global revocations go out first, so that a cell that does not answer delays no other.
  join::ClientList known;
  if (added) known.clients[added->name].revoked_s = added->now_s;
  Result<Exchanged> global = failure(ExitCode::kUnreachable, "no server is available");
  if (!TRY(target.deployment())->is_cached) global = exchange_revocations(target, known);
  if (!global && global.error().code == ExitCode::kForbidden) return tl::unexpected(global.error());
  if (global) {
    known.merge_revocations(global->list);
    known.global_servers = secure_addresses(target).value_or("");
  }
  auto results = for_each_cluster(clusters, [&](Cluster& one) -> Result<Exchanged> {
    if (one.is_unregistered) return Exchanged();
    if (&one == &clusters.front()) return global;
    return exchange_revocations(one.target, known, global ? global->list : join::ClientList());
  });
  for (const auto& result : results) {
    if (!result) continue;
    known.merge_revocations(result->list);
    if (!added || !result->list.clients.contains(added->name)) continue;
    int64_t& revoked_s = known.clients[added->name].revoked_s;
    revoked_s = std::max(revoked_s, result->list.clients.at(added->name).made_s);
  }
  known.global_servers.clear();
  if (global) {
    const auto collected = collect_restrictions(target, global->list, results);
    if (!collected) results.front() = tl::unexpected(collected.error());
  }
  SyncReport report;
  std::vector<int> codes;
  for (size_t i = 0; i < clusters.size(); ++i) {
    Cluster& cluster = clusters[i];
    Result<Exchanged>& result = results[i];
    // Another cell has known a revocation that the global ensemble lacked.
    if (result && !cluster.is_unregistered &&
        result->list.revocation_sum() != known.revocation_sum()) {
      result = exchange_revocations(cluster.target, known);
    }
    codes.push_back(result ? 0 : static_cast<int>(result.error().code));
    if (result && result->is_updated) report.updated.push_back(cluster.name);
    if (!result || cluster.is_unregistered) report.missed.push_back(cluster.name);
    if (!result) target.console().warn(cluster.name + " was not reached: " + result.error().what);
  }
  report.reached = clusters.size() - report.missed.size();
  report.code = code_of_all(target.console(), clusters, codes);
  if (!added) return report;
  const auto confirm = [&](Cluster& one) {
    return std::ranges::count(report.missed, one.name) > 0
               ? std::vector<std::string>()
               : await_enforcement(one.target, one.name);
  };
  for (const auto& members : for_each_cluster(clusters, confirm)) {
    report.unconfirmed.insert(report.unconfirmed.end(), members.begin(), members.end());
  }
  return report;
}

Result<SyncReport> revoke_own_name(const Target& target, Revocation revocation, bool has_cells) {
  Znodes& znodes = *TRY(target.znodes());
  join::ClientList list = TRY(read_clients(znodes));
  revocation.now_s = std::max(revocation.now_s, list.clients[revocation.name].made_s);
  const auto revoke = [&](const Target& at,
                          const std::string& ensemble) -> Result<std::vector<std::string>> {
    const Enforcement enforcement = TRY(Enforcement::prepare(at, ensemble));
    // The server may close the connection before it has sent the reply.
    const auto written = revoke_client(*TRY(at.znodes()), revocation);
    if (!written && !enforcement.is_own_certificate_revoked())
      return tl::unexpected(written.error());
    return enforcement.await(at);
  };
  SyncReport report;
  if (!has_cells) {
    report.unconfirmed = TRY(revoke(target, ""));
    return report;
  }
  auto clusters = TRY(find_clusters(target));
  const auto results =
      for_each_cluster(clusters, [&](Cluster& one) -> Result<std::vector<std::string>> {
        if (!one.is_unregistered) return revoke(one.target, one.name);
        return failure(ExitCode::kConflict, "it is not registered");
      });
  for (size_t i = 0; i < clusters.size(); ++i) {
    if (results[i]) {
      report.unconfirmed.insert(report.unconfirmed.end(), results[i]->begin(), results[i]->end());
    } else {
      report.missed.push_back(clusters[i].name);
      target.console().warn(clusters[i].name + " was not reached: " + results[i].error().what);
    }
  }
  if (report.missed.size() == clusters.size()) return tl::unexpected(results.front().error());
  return report;
}

}  // namespace topod::ctl
