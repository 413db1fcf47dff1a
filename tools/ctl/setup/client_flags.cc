#include "tools/ctl/setup/client_flags.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <filesystem>

#include "tools/ctl/base/output.h"
#include "tools/ctl/base/text.h"

namespace topod::ctl {

namespace {

constexpr const char* kPasswordFlags =
    R"(kazoo    KazooClient({py_servers}, use_ssl=True, ca={py_ca},
         auth_data=[open({py_own}).read().strip().split(':', 1)])
Java     -Dzookeeper.client.secure=true
         -Dzookeeper.clientCnxnSocket=org.apache.zookeeper.ClientCnxnSocketNetty
         -Dzookeeper.ssl.trustStore.location={ca}
         and addAuthInfo("digest", ...) with the text after "digest:" in {own}
topoctl  --servers {servers} --tls-ca {ca} --auth-file {own})";

constexpr const char* kCertificateFlags =
    R"(Vitess   --topo-implementation=etcd2 --topo-global-root={root}
         --topo-global-server-address={servers}
         --topo-etcd-tls-ca={ca} --topo-etcd-tls-cert={own} --topo-etcd-tls-key={own}
         # with a list, one silent server fails calls for minutes: in production, see vitess.md
zk2      --topo-implementation=zk2 --topo-global-root={root}
         --topo-global-server-address={shared}
         --topo-zk-tls-ca={ca} --topo-zk-tls-cert={own} --topo-zk-tls-key={own}
         # zk2 takes one address with TLS: use a load balancer (init --names) or topoctl proxy
etcdctl  --endpoints={urls} --cacert={ca}
         --cert={own} --key={own}
kazoo    KazooClient({py_servers}, use_ssl=True, ca={py_ca},
         certfile={py_own}, keyfile={py_own})
Java     -Dzookeeper.client.secure=true
         -Dzookeeper.clientCnxnSocket=org.apache.zookeeper.ClientCnxnSocketNetty
         -Dzookeeper.ssl.keyStore.location={own} -Dzookeeper.ssl.trustStore.location={ca}
zkCli    {zkcli} -server {servers}
topoctl  --servers {servers} --tls-ca {ca} --tls-cert {own})";

// The alerts select job="topod". Each CA needs a job of its own.
constexpr const char* kScrapeConfiguration = R"(scrape_configs:
  - job_name: {job}
    scheme: https
    tls_config:
      ca_file: {ca}
      cert_file: {own}
      key_file: {own}
    static_configs:{groups})";
constexpr const char* kScrapeGroup = R"(
      - targets: [{}]
        labels: {{job: topod, ensemble: {}}})";

// A JSON string is valid in Python and in YAML too.
std::string double_quoted(const std::string& text) { return escaped_json(json_text(text)); }

std::string python_string(const std::string& text) {
  const bool is_simple = text.find_first_of("'\\") == std::string::npos && escaped(text) == text;
  return is_simple ? fmt::format("'{}'", text) : double_quoted(text);
}

std::string zkcli_command(const ClientFiles& files) {
  // Debian's script is not on the PATH, and its class path lacks parts of Netty that TLS needs.
  constexpr const char* kDebianScript = "/usr/share/zookeeper/bin/zkCli.sh";
  constexpr const char* kDebianClassPath =
      " -cp /usr/share/java/zookeeper.jar:/usr/share/java/netty-codec.jar"
      ":/usr/share/java/netty-resolver.jar:/usr/share/java/netty-transport-native-unix-common.jar";
  const bool is_debian = access(kDebianScript, X_OK) == 0;
  const std::string flags = fmt::format(
      "-Dzookeeper.client.secure=true "
      "-Dzookeeper.clientCnxnSocket=org.apache.zookeeper.ClientCnxnSocketNetty "
      "-Dzookeeper.ssl.keyStore.location={} -Dzookeeper.ssl.trustStore.location={}{}",
      files.own, files.ca, is_debian ? kDebianClassPath : "");
  return "CLIENT_JVMFLAGS=" + shell_word(flags) + " " + (is_debian ? kDebianScript : "zkCli.sh");
}

}  // namespace

std::string connection_flags(const ClientTarget& target, const ClientFiles& files) {
  const std::string servers = fmt::format("{}", fmt::join(target.addresses, ","));
  const std::string urls = fmt::format("https://{}", fmt::join(target.addresses, ",https://"));
  return fmt::format(
      fmt::runtime(files.has_password ? kPasswordFlags : kCertificateFlags),
      fmt::arg("servers", shell_word(servers)), fmt::arg("urls", shell_word(urls)),
      fmt::arg("shared", shell_word(target.shared_address)),
      fmt::arg("root", shell_word(target.root)), fmt::arg("ca", shell_word(files.ca)),
      fmt::arg("own", shell_word(files.own)), fmt::arg("zkcli", zkcli_command(files)),
      fmt::arg("py_servers", python_string(servers)), fmt::arg("py_ca", python_string(files.ca)),
      fmt::arg("py_own", python_string(files.own)));
}

std::vector<std::string> flags_for(const std::string& program, const ClientTarget& target,
                                   const ClientFiles& files) {
  if (program == "prometheus" && !files.has_password) {
    return split<std::string>(scrape_configuration(target, files), '\n');
  }
  std::vector<std::string> lines;
  bool is_wanted = false;
  for (const std::string& line : split<std::string>(connection_flags(target, files), '\n')) {
    const std::string name = line.substr(0, line.find(' '));
    if (!name.empty()) is_wanted = equal_ignoring_case(name, program);
    if (is_wanted) lines.emplace_back(trimmed(line.substr(name.size())));
  }
  return lines;
}

std::string scrape_configuration(const ClientTarget& target, const ClientFiles& files) {
  std::string groups;
  for (auto [ensemble, addresses] : target.scraped) {
    for (std::string& address : addresses) address = double_quoted(address);
    groups += fmt::format(fmt::runtime(kScrapeGroup), fmt::join(addresses, ", "),
                          double_quoted(ensemble));
  }
  const auto file = [](const std::string& path) {
    return double_quoted(std::filesystem::absolute(path).string());
  };
  return fmt::format(
      fmt::runtime(kScrapeConfiguration), fmt::arg("job", double_quoted("topod-" + target.job)),
      fmt::arg("ca", file(files.ca)), fmt::arg("own", file(files.own)), fmt::arg("groups", groups));
}

}  // namespace topod::ctl
