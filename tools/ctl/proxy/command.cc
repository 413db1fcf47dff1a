// The command proxy.
#include <pwd.h>
#include <sys/resource.h>
#include <unistd.h>

#include "tools/ctl/cli/command.h"
#include "tools/ctl/proxy/proxy.h"

#include "proto/base/log_format.h"
#include "proto/base/text.h"

namespace topod::ctl {

namespace {

struct ProxyOptions {
  std::string listen = "127.0.0.1:2180";
  std::string metrics;
  std::vector<std::string> users;
};

void declare_proxy(CLI::App& app, ProxyOptions& options) {
  app.add_option("--listen", options.listen,
                 "loopback address for the clients of --servers (default: 127.0.0.1:2180)")
      ->type_name("IP:PORT");
  app.add_option("--allow-user", options.users,
                 "also admit this local user, by name or number; may be repeated")
      ->type_name("USER")
      ->delimiter(',');
  app.add_option("--metrics", options.metrics,
                 "serve Prometheus metrics here; :PORT means all addresses")
      ->type_name("IP:PORT");
  // The format is set while parsing, so that it also applies to errors in the other options.
  app.add_option("--log-format", "format of the log: text (default) or json")
      ->type_name("FORMAT")
      ->check(CLI::IsMember({"text", "json"}).description(""))
      ->each([](const std::string& name) {
        set_log_format(name == "json" ? LogFormat::kJson : LogFormat::kText);
      });
}

Result<HostPort> listening_address(const std::string& option, std::string_view text,
                                   const std::string& default_host) {
  const std::optional<std::string> host = text.starts_with(':') ? default_host : take_host(text);
  const auto port = text.starts_with(':') ? parse_port(text.substr(1)) : std::nullopt;
  if (!host || !port || *port == 0) {
    return failure(ExitCode::kUsage,
                   option + " needs an IP address and a port, as IP:PORT, or :PORT");
  }
  return HostPort{*host == "localhost" ? "127.0.0.1" : *host, *port};
}

Result<uid_t> user_number(const std::string& user) {
  if (const passwd* const found = getpwnam(user.c_str())) return found->pw_uid;
  uid_t number = 0;
  if (parse_integer(user, number)) return number;
  return failure(ExitCode::kUsage, "--allow-user: there is no user " + user);
}

// Clients act with the proxy's identity, so topoctl's defaults, which are often those of an
// administrator, do not apply.
Result<void> check_servers(const GlobalOptions& given) {
  if (given.servers.empty() && given.context.empty()) {
    return failure(ExitCode::kUsage,
                   "the proxy does not use default servers or credentials: give --servers, and for "
                   "TLS a certificate from `topoctl client`");
  }
  if (!given.cell.empty() || !given.auth_file.empty() || !given.topod_config.empty()) {
    return failure(ExitCode::kUsage,
                   "the proxy takes neither --cell, --auth-file nor --topod-config: it serves all "
                   "cells, and its clients log in themselves");
  }
  return {};
}

Result<int> run_proxy(const Target& target, const ProxyOptions& given) {
  TRY(check_servers(target.options()));
  proxy::Options options;
  options.listen = TRY(listening_address("--listen", given.listen, "127.0.0.1"));
  if (!is_loopback(options.listen.host)) {
    return failure(ExitCode::kUsage,
                   "--listen must be a loopback address, because every client acts with the "
                   "proxy's certificate: run one proxy on each machine");
  }
  if (!given.metrics.empty())
    options.metrics = TRY(listening_address("--metrics", given.metrics, ""));
  options.users = {geteuid()};
  for (const std::string& user : given.users) {
    const uid_t number = TRY(user_number(user));
    options.users.insert(number);
  }
  const std::string servers = TRY(target.global_addresses());
  auto addresses = client::parse_addresses(servers);
  if (!addresses) return failure(ExitCode::kUsage, addresses.error());
  if (target.local_server() != nullptr ||
      std::ranges::any_of(*addresses, &client::Address::is_local)) {
    return failure(ExitCode::kUsage,
                   "the socket of a server would make every client the superuser: give HOST:PORT");
  }
  options.servers = std::move(*addresses);
  options.tls = TRY(target.tls());
  options.root = TRY(target.root());
  options.cache_file = cache_file("proxy", to_string(options.listen));
  // Each client takes two descriptors.
  if (rlimit files{}; getrlimit(RLIMIT_NOFILE, &files) == 0) {
    files.rlim_cur = files.rlim_max;
    setrlimit(RLIMIT_NOFILE, &files);
  }
  TRY(proxy::run(options));
  return kDone;
}

}  // namespace

Command proxy_command() {
  return {
      "proxy",
      group::kClients,
      "give local clients one address that outlives the servers",
      "Serves ZooKeeper and etcd clients of this machine in plain text, and connects them to a\n"
      "healthy member with the given certificate. When that member fails, ZooKeeper sessions\n"
      "move to another one while their clients stay connected. Cells get the ports that `cells\n"
      "update --proxy-port` has set. Only your own user and those of --allow-user may connect.",
      "topoctl proxy --servers g1:2181,g2:2181,g3:2181 --tls-ca ca.pem --tls-cert vitess.pem",
      with_options(declare_proxy, run_proxy)};
}

}  // namespace topod::ctl
