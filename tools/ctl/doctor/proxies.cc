#include "tools/ctl/doctor/proxies.h"

#include <fmt/format.h>
#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <set>
#include <string>

#include "proto/base/local_socket.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/doctor/causes.h"
#include "tools/ctl/doctor/machine.h"
#include "tools/ctl/proxy/route.h"
#include "tools/ctl/proxy/status.h"

namespace topod::ctl::doctor {

namespace {

namespace fs = std::filesystem;

// These two follow from conf/systemd/topod-proxy.service.
constexpr const char* kProxyUnitCache = "/var/lib/topod-proxy/topoctl";
constexpr const char* kProxyUnitLink =
    "/etc/systemd/system/multi-user.target.wants/topod-proxy.service";
constexpr const char* kProxyUnit = "topod-proxy.service";
constexpr size_t kProxyStatusBytesMax = size_t{1024} * 1024;

std::set<std::string> proxy_sockets_in(const fs::path& directory, std::error_code& error) {
  std::set<std::string> sockets;
  for (fs::directory_iterator entry(directory, error), end; !error && entry != end;
       entry.increment(error)) {
    const std::string name = entry->path().filename();
    if (name.starts_with("proxy-") && name.ends_with(proxy::kStatusSocketSuffix)) {
      sockets.insert(entry->path());
    }
  }
  return sockets;
}

struct ProxySearch {
  std::set<std::string> sockets;
  bool is_unit_hidden = false;   // The unit is enabled, but this user may not ask it.
  bool is_unit_missing = false;  // The unit is enabled, but has no socket.
};

ProxySearch find_proxies() {
  std::error_code error;
  ProxySearch found{proxy_sockets_in(kProxyUnitCache, error)};
  const bool is_denied = error == std::errc::permission_denied;
  if (fs::is_symlink(kProxyUnitLink, error)) {
    found.is_unit_hidden = is_denied;
    found.is_unit_missing = !is_denied && found.sockets.empty();
  }
  found.sockets.merge(proxy_sockets_in(fs::path(cache_file("proxy", "")).parent_path(), error));
  return found;
}

// The error is an errno.
tl::expected<std::string, int> read_proxy_socket(const std::string& path, int64_t timeout_ms) {
  const int socket = TRY(connect_locally(path));
  std::string text;
  std::array<char, 4'096> piece{};
  pollfd readable{.fd = socket, .events = POLLIN, .revents = 0};
  int error = 0;
  while (text.size() < kProxyStatusBytesMax) {
    if (poll(&readable, 1, static_cast<int>(timeout_ms)) == 0) {
      error = ETIMEDOUT;
      break;
    }
    const ssize_t bytes = read(socket, piece.data(), piece.size());
    if (bytes <= 0) break;
    text.append(piece.data(), static_cast<size_t>(bytes));
  }
  close(socket);
  if (error != 0) return tl::unexpected(error);
  return text;
}

// The cache is used, because a proxy that has crashed or hangs cannot be asked.
bool proxy_knows_any(const std::string& socket, const std::vector<MemberReport>& members) {
  const std::string cache = socket.substr(0, socket.size() - proxy::kStatusSocketSuffix.size());
  const auto is_member = [&](const client::Address& address) {
    return std::ranges::count(members, address.text(), &MemberReport::address) > 0;
  };
  return std::ranges::any_of(proxy::parse_routes(read_file(cache).value_or("")),
                             [&](const proxy::Route& route) {
                               return std::ranges::any_of(route.seeds, is_member) ||
                                      std::ranges::any_of(route.members, is_member);
                             });
}

Finding proxy_cell_finding(const std::string& where, const proxy::CellStatus& cell) {
  Cause cause = cell.member.empty() ? Cause::kGoodEnsembleIdle : Cause::kGoodEnsembleProxy;
  switch (cell.problem) {
    case proxy::Problem::kNone: break;
    case proxy::Problem::kNoMember: cause = Cause::kProxyUnserved; break;
    case proxy::Problem::kPortClosed: cause = Cause::kProxyUnservedPort; break;
    case proxy::Problem::kStalls: cause = Cause::kRequestsSlowProxy; break;
    case proxy::Problem::kNoRecord: cause = Cause::kProxyUnservedRecord; break;
  }
  Finding finding = finding_of(cause, where,
                               {{"cell", cell.cell},
                                {"address", cell.address},
                                {"member", cell.member},
                                {"connections", cell.connections},
                                {"why", cell.why}});
  finding.from_ms = cell.since_s * 1'000;
  return finding;
}

void judge_proxy(const proxy::Status& status, std::vector<Finding>& findings) {
  const std::string where = "proxy " + status.listen;
  for (const proxy::CellStatus& cell : status.cells) {
    findings.push_back(proxy_cell_finding(where, cell));
  }
  if (!status.certificate_error.empty()) {
    findings.push_back(
        finding_of(Cause::kStartAtRiskProxy, where, {{"why", status.certificate_error}}));
  }
  const int64_t left_s = status.certificate_expires_s - wall_ms() / 1'000;
  if (status.certificate_expires_s == 0 || left_s > proxy::kCertificateWarningS) return;
  findings.push_back(
      finding_of(left_s > 0 ? Cause::kCertificateEndsProxy : Cause::kCertificateEndedProxy, where,
                 {{"until", time_text(status.certificate_expires_s)}}));
}

void examine_proxy(const std::string& socket, int64_t timeout_ms, std::vector<Finding>& findings) {
  const std::string where = socket.starts_with(kProxyUnitCache) ? kProxyUnit : "proxy";
  const auto text = read_proxy_socket(socket, timeout_ms);
  const int error = text ? 0 : text.error();
  if (const auto status = proxy::parse_status(text.value_or(""))) {
    judge_proxy(*status, findings);
  } else if (error == ECONNREFUSED) {
    findings.push_back(finding_of(Cause::kProxyDown, where, {{"socket", socket}}));
  } else if (error == ETIMEDOUT || error == EAGAIN) {
    findings.push_back(finding_of(Cause::kProxyDownFrozen, where, {{"socket", socket}}));
  } else if (error != ENOENT) {  // Otherwise the proxy has just been stopped.
    const char* why = text ? "its answer is not that of this version" : std::strerror(error);
    findings.push_back(
        finding_of(Cause::kServerUnaskedProxy, where, {{"why", socket + ": " + why}}));
  }
}

bool names_an_ensemble(const GlobalOptions& options) {
  return names_servers(options) || !(options.cell + options.topod_config).empty();
}

}  // namespace

std::optional<std::vector<Finding>> examine_proxies_alone(const Target& target) {
  if (names_an_ensemble(target.options())) return std::nullopt;
  const ProxySearch found = find_proxies();
  if (found.sockets.empty() && !found.is_unit_hidden && !found.is_unit_missing) return std::nullopt;
  if (target.context_name() != std::string() || target.local_server() != nullptr) {
    return std::nullopt;
  }
  if (!ask_member({"127.0.0.1"}, {target.short_timeout_ms()}, UpTo::kState).is_closed())
    return std::nullopt;
  std::vector<Finding> findings = examine_proxies(target, {});
  if (found.is_unit_hidden) {
    findings.push_back(
        finding_of(Cause::kServerUnaskedProxy, kProxyUnit,
                   {{"why", fmt::format("this user may not open {}", kProxyUnitCache)}}));
  }
  return findings;
}

std::vector<Finding> examine_proxies(const Target& target,
                                     const std::vector<MemberReport>& members) {
  const bool takes_all = !names_an_ensemble(target.options());
  const ProxySearch found = find_proxies();
  std::vector<Finding> findings;
  for (const std::string& socket : found.sockets) {
    if (takes_all || proxy_knows_any(socket, members)) {
      examine_proxy(socket, target.timeout_ms(), findings);
    }
  }
  if (takes_all && found.is_unit_missing) {
    constexpr std::string_view kError = "topoctl: ";
    const std::string last = end_of_journal("topod-proxy", 1);
    findings.push_back(last.starts_with(kError)
                           ? finding_of(Cause::kProxyDownFailed, kProxyUnit,
                                        {{"why", trimmed(last.substr(kError.size()))}})
                           : finding_of(Cause::kProxyDownStopped, kProxyUnit));
  }
  return findings;
}

}  // namespace topod::ctl::doctor
