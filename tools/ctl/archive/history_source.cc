#include "tools/ctl/archive/history_source.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cinttypes>
#include <cstdio>
#include <filesystem>
#include <thread>

#include "proto/base/address.h"
#include "proto/base/local_socket.h"
#include "server/config/config.h"
#include "storage/backup.h"
#include "storage/loader.h"
#include "tools/ctl/archive/free_memory.h"
#include "tools/ctl/archive/remote_history.h"
#include "tools/ctl/base/moments.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/reports/gateway.h"
#include "tools/ctl/reports/servers.h"

namespace topod::ctl {

namespace {

constexpr std::chrono::milliseconds kLogPollInterval{50};

Result<config::Config> local_settings(const Target& target) {
  const std::string& named = target.options().topod_config;
  const std::string file = named.empty() ? usual_topod_config() : named;
  auto loaded = config::load_config(file, {}, {.requires_client_port = false});
  if (loaded) return std::move(loaded->config);
  return failure(ExitCode::kUsage, "the local server's data directory is unknown: " +
                                       to_string(loaded.error().front()) +
                                       ". Run this on a member, or give --data-dir");
}

// The addresses that topoctl is set to connect to, and that belong to this machine.
std::vector<client::Address> local_addresses(const Target& target) {
  const auto local = find_local_server(target.options().topod_config).value_or(std::nullopt);
  auto addresses = client::parse_addresses(target.addresses().value_or(""))
                       .value_or(std::vector<client::Address>());
  std::erase_if(addresses, [&](const client::Address& address) {
    const bool is_configured =
        local && (local->address == address.text() || local->is_among(address.text()));
    return !address.is_local() && !is_loopback(address.host) && !is_configured;
  });
  return addresses;
}

// The history of one ensemble must never be taken for that of another. Empty if the servers do not
// include the configured server of this machine.
std::string configured_data_dir(const Target& target) {
  const auto server = local_settings(target);
  if (!server) return {};
  for (const client::Address& address : local_addresses(target)) {
    const bool has_its_port = address.port == std::to_string(server->client_port) ||
                              address.port == std::to_string(server->secure_client_port);
    if (address.is_local() ? address.host == socket_of(*server) : has_its_port) {
      return server->data_dir;
    }
  }
  return {};
}

std::string data_dir_in(const MemberReport& report) {
  return report.status.has_config() ? storage::parent_of(report.config().database_dir()) : "";
}

// A server without a configuration file, as in the quick start, tells its directory. A loopback
// address may also be a tunnel, so the ensemble of that directory is compared.
std::string reported_data_dir(const Target& target) {
  for (const client::Address& address : local_addresses(target)) {
    std::string data_dir = data_dir_in(ask_member(address, {target.timeout_ms()}));
    if (data_dir.empty()) continue;
    const auto meta = storage::current_tree(data_dir).and_then(storage::read_checkpoint);
    if (!meta) continue;
    // A new server has no id before its first checkpoint.
    const std::string id = cluster_id_at({address, nullptr, target.timeout_ms()});
    if (meta->ensemble == EnsembleId() || id == std::to_string(meta->ensemble.value())) {
      return data_dir;
    }
  }
  return {};
}

// Returns an empty name if the history must be downloaded.
Result<std::string> data_dir_of_servers(const Target& target) {
  const std::string servers = TRY(target.addresses());
  const auto tls = TRY(target.tls());
  std::string data_dir = configured_data_dir(target);
  if (tls && tls->has_certificate()) {
    return ::access(data_dir.c_str(), R_OK | X_OK) == 0 ? data_dir : "";
  }
  if (data_dir.empty() && !tls) data_dir = reported_data_dir(target);
  if (!data_dir.empty()) return data_dir;
  if (!local_addresses(target).empty()) TRY(target.znodes());  // the server may just be down
  return failure(ExitCode::kUsage,
                 "the history of " + servers +
                     " is not in a directory that this user can read here. Connect with a "
                     "certificate from `topoctl client NAME --admin`, or run this on a member as "
                     "root, or name a data directory with --data-dir");
}

// Returns false if this is not the server of the data directory, or it is down or has no quorum.
bool ask_server(const client::Address& address, client::Options options, HistorySource& source) {
  const std::chrono::milliseconds timeout(options.call_timeout_ms);
  const Asking asking{options.call_timeout_ms, options.tls.get()};
  const MemberReport report = ask_member(address, asking);
  if (!report.runs || report.lacks_quorum()) return false;
  const bool is_inside =
      storage::parent_of(address.host) == storage::absolute_path(source.data_dir);
  std::error_code ignored;
  if (!is_inside && !std::filesystem::equivalent(data_dir_in(report), source.data_dir, ignored)) {
    return false;
  }
  for (const std::string& line :
       split<std::string>(ask_listing(report, "hash", asking).value_or(""), '\n')) {
    uint64_t zxid = 0;
    uint64_t digest = 0;
    // NOLINTNEXTLINE(cert-err34-c): the server has printed these numbers
    if (std::sscanf(line.c_str(), "%" SCNx64 ": %" SCNu64, &zxid, &digest) != 2) continue;
    source.digests[Zxid(static_cast<int64_t>(zxid))] = digest >> kDigestShift;
  }
  // The present digest also vouches for the entries after the last of those.
  if (const status::Metrics& now = report.metrics(); now.has_state_digest()) {
    source.digests[Zxid(now.state_zxid())] = static_cast<uint64_t>(now.state_digest());
  }
  options.servers = address.text();
  const auto session = Connections::open(options);
  if (!session || !(*session)->sync() || !(*session)->exists("/")) return false;
  source.log.applied = (*session)->last_zxid();
  source.wait = [polls = timeout / kLogPollInterval]() mutable {
    std::this_thread::sleep_for(kLogPollInterval);
    return polls-- > 0;
  };
  return true;
}

// Only a server with secrets has a socket in its data directory.
bool ask_any_server(const Target& target, HistorySource& source) {
  const client::Address socket{storage::absolute_path(source.data_dir) + "/" + kOperatorSocketName};
  client::Options plain;
  plain.call_timeout_ms = static_cast<int32_t>(target.timeout_ms());
  if (ask_server(socket, plain, source)) return true;
  const client::Options options = target.session_options().value_or(plain);
  return std::ranges::any_of(local_addresses(target), [&](const client::Address& address) {
    return !address.is_local() && ask_server(address, options, source);
  });
}

// The last checkpoint of a stopped server is committed, and may be later than its watermark.
void read_stopped_checkpoint(HistorySource& source) {
  const auto stopped = storage::DataDir::open_existing(*source.files, source.data_dir);
  if (!stopped) return;
  const auto meta = storage::current_tree(source.data_dir).and_then(storage::read_checkpoint);
  if (!meta) return;
  source.log.applied = meta->zxid;
  source.digests[meta->zxid] = meta->digest_low >> kDigestShift;
}

Result<HistorySource> open_local_history(const Target& target, std::string data_dir) {
  HistorySource source;
  source.data_dir = std::move(data_dir);
  const auto owner = storage::read_identity(*source.files, source.data_dir);
  if (!owner) {
    return failure(ExitCode::kFailed,
                   owner.error().what + ". The history needs read access to the data directory");
  }
  if (!*owner) return failure(ExitCode::kNotFound, source.data_dir + " is not a data directory");
  source.log.identity = {(*owner)->instance, (*owner)->server};
  source.log.dir = TRY(storage::log_path(*source.files, source.data_dir));
  source.is_current = ask_any_server(target, source);
  if (!source.is_current) read_stopped_checkpoint(source);
  return source;
}

struct ReportedIdentity {
  std::optional<ClusterIdentity> identity;
  bool may_serve = false;  // a server that gave no identity is not known to be down
};

// The history needs no session, so the servers are asked without one.
ReportedIdentity reported_identity(const Target& target) {
  ReportedIdentity reported;
  const auto servers = find_servers(target);
  if (!servers) return reported;
  const Asking asking{target.short_timeout_ms(), servers->tls.get()};
  for (const client::Address& address : servers->addresses) {
    const MemberReport report = ask_member(address, asking, UpTo::kMetrics);
    if (report.status.has_metrics()) return {report.cluster()};
    reported.may_serve |= !report.is_waiting() && !report.is_closed();
  }
  return reported;
}

Result<bool> may_have_cells(const Target& target) {
  const auto [identity, may_serve] = reported_identity(target);
  if (!identity) return may_serve || cached_deployment(target.addresses().value_or(""));
  TRY(target.must_match_cell_option(*identity));
  if (identity->is_cell())
    target.console().note("only the history of " + identity->full_name() + " is read");
  return identity->is_global();
}

// Returns the seconds since 1970 if this number is a recent time in a smaller unit, and is not near
// the servers' own revision.
std::optional<int64_t> seconds_in_timestamp(const Target& target, int64_t number) {
  constexpr int64_t kYearSeconds = 365 * kDayMs / 1'000;
  for (const int64_t per_second : {1'000, 1'000'000, 1'000'000'000}) {
    if (std::abs(number / per_second - wall_ms() / 1'000) > 5 * kYearSeconds) continue;
    const Target present = target.of_cell(target.cell());
    const auto znodes = present.znodes();
    const int64_t revision =
        znodes && (*znodes)->exists("/") ? (*znodes)->client().last_zxid().value() : 0;
    if (revision < number || revision / 2 > number) return number / per_second;
  }
  return std::nullopt;
}

// Returns whether the history that will be read is that of this ensemble.
Result<bool> is_history_of(const Target& target, const std::string& data_dir,
                           const std::string& name) {
  if (const std::string& cell = target.cell(); !cell.empty()) {
    return name == cell || zxid_suffix(name) == zxid_suffix(target.cell_ensemble());
  }
  auto identity = data_dir.empty() ? reported_identity(target).identity : std::nullopt;
  if (!identity) {
    const HistorySource source = TRY(open_history(target, data_dir, {.wants_latest = false}));
    const Past last = TRY(replay_to(source, {source.log.applied}, {"/", 0}));
    identity = ClusterIdentity::of(last.tree.state);
  }
  return identity->is_cell() ? name == identity->name : name == state::kGlobalName;
}

}  // namespace

Result<HistoryTarget> route_history(const Target& target, bool is_offline) {
  const Target unrouted = target.of_path("");
  if (is_offline || (unrouted.cell().empty() && !TRY(may_have_cells(unrouted)))) {
    return HistoryTarget{unrouted, false};
  }
  const auto routed = target.check_route();
  if (routed) return HistoryTarget{target, true};
  if (routed.error().code == ExitCode::kUsage) return tl::unexpected(routed.error());
  return HistoryTarget{unrouted, target.global_failure().has_value()};
}

Result<std::string> local_data_dir(const Target& target) {
  return local_settings(target).map([](const config::Config& server) { return server.data_dir; });
}

Result<HistorySource> open_history(const Target& target, std::string data_dir,
                                   const HistoryNeed& need) {
  if (data_dir.empty()) data_dir = TRY(data_dir_of_servers(target));
  const bool is_remote = data_dir.empty();
  HistorySource source = TRY(is_remote ? download_history(target, need)
                                       : open_local_history(target, std::move(data_dir)));
  if (!is_remote && !source.is_current && need.wants_latest) {
    target.console().warn(
        "the server of " + source.data_dir +
        " was not reached or has no quorum, so its history may lack the latest writes");
  }
  source.show_progress = [console = target.console()](const std::string& text) {
    console.show_progress(text);
  };
  source.check_memory = MemoryGuard(
      is_remote ? "Use a machine with more memory"
                : "Run the command on a workstation instead, with a certificate from `topoctl "
                  "client NAME --admin`, which reads the history over the network");
  return source;
}

std::optional<Zxid> parse_zxid(const std::string& text) {
  const Zxid zxid(parse_number(text).value_or(-1));
  if (zxid < Zxid() || zxid == HistoryPoint().zxid) return std::nullopt;
  return zxid;
}

Result<HistoryPoint> point_of_option(const Target& target, const std::string& data_dir,
                                     const char* option, const std::string& text) {
  const auto refuse = [&](const std::string& why) {
    return failure(ExitCode::kUsage, option + (" " + why));
  };
  // A revision includes an epoch. A smaller number is more likely an age or a time without a unit.
  const auto zxid = parse_zxid(text);
  const bool is_decimal = zxid && !text.starts_with("0x");
  if (const auto seconds =
          is_decimal ? seconds_in_timestamp(target, zxid->value()) : std::nullopt) {
    return refuse(
        fmt::format("{} looks like a time since 1970, and not like a revision: write @{} for {}, "
                    "or {} for the zxid",
                    text, *seconds, time_text(*seconds), hex_number(zxid->value())));
  }
  if (const size_t at = text.find('@'); text.starts_with("0x") && at != std::string::npos) {
    if (TRY(is_history_of(target, data_dir, text.substr(at + 1))))
      return point_of_option(target, data_dir, option, text.substr(0, at));
    return refuse(text + " is a zxid of another ensemble: select that with --cell, or give a time");
  }
  if (zxid && (text.starts_with("0x") || epoch_of(*zxid) != Epoch())) return HistoryPoint{*zxid};
  if (text.starts_with("0x")) return refuse(text + " is not a zxid, such as 0x16a1163b42899");
  const int64_t now_ms = wall_ms();
  if (const auto age_ms = parse_age_ms(text)) {
    return HistoryPoint{.time_ms = now_ms - *age_ms, .now_ms = now_ms};
  }
  const auto at_ms = parse_moment(text, now_ms);
  if (!at_ms)
    return refuse(at_ms.error().what + ". A zxid (0x16a1163b42899) or an etcd revision also works");
  return HistoryPoint{.time_ms = *at_ms};
}

}  // namespace topod::ctl
