// topoctl client: what a client needs to be let in, and who has it.
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <cctype>
#include <cstdlib>
#include <filesystem>

#include "proto/base/codecs.h"
#include "server/config/machine.h"
#include "server/join/client_list.h"
#include "server/tls/authority.h"
#include "server/tls/expiry.h"
#include "server/tls/secrets.h"
#include "storage/file.h"
#include "tools/ctl/cli/text.h"
#include "tools/ctl/doctor/causes.h"
#include "tools/ctl/members/agreed_members.h"
#include "tools/ctl/setup/commands.h"
#include "tools/ctl/setup/rekeying.h"

namespace topod::ctl {

namespace {

constexpr int64_t kSecondsPerDay = 86'400;

struct ClientOptions {
  Where where;
  std::string name;
  int days = 365;
  std::string out = ".";
  bool has_password = false;
  bool revokes = false;
  bool adds_context = false;
};

// It is a file's name, a word in a shell and a user of ACLs.
std::string trouble_with_name(const std::string& name) {
  constexpr size_t kLengthMax = 64;
  const bool is_plain = std::ranges::all_of(name, [](unsigned char one) {
    return std::isalnum(one) != 0 || one == '.' || one == '-' || one == '_' || one == '@';
  });
  const bool is_fine = is_plain && !name.empty() && name.size() <= kLengthMax &&
                       std::isalnum(static_cast<unsigned char>(name.front())) != 0 && name != "ca";
  return is_fine
             ? ""
             : "a client name has up to 64 letters, digits, dots, @, - and _, and cannot be \"ca\"";
}

void declare_client(CLI::App& app, ClientOptions& options) {
  CLI::Option* name = app.add_option("client", options.name,
                                     "client name; omit it to list clients and their expiry dates")
                          ->type_name("NAME")
                          ->check(trouble_with_name);
  CLI::Option* days =
      app.add_option("--days", options.days, "days until the certificate expires (default: 365)")
          ->type_name("N")
          ->check(CLI::Range(1, 3'650).description(""));
  CLI::Option* out =
      app.add_option("--out", options.out, "directory for the generated files (default: .)")
          ->type_name(kDirectoryType);
  CLI::Option* password = app.add_flag("--password", options.has_password,
                                       "issue a password in NAME.auth instead of a certificate")
                              ->excludes(days);
  CLI::Option* context = app.add_flag("--context", options.adds_context,
                                      "also add the client to ~/.config/topoctl/config");
  CLI::Option* revoke =
      app.add_flag("--revoke", options.revokes, "revoke all certificates and the password of NAME")
          ->excludes(days, out, password, context);
  for (CLI::Option* option : {days, out, password, context, revoke}) option->needs(name);
  declare_where(app, options.where);
}

Result<void> change_client(const RunningServer& server, const std::string& name,
                           const std::function<void(join::ListedClient&)>& change) {
  return server.change(join::kClientsPath, [&](std::string_view text) {
    auto list = join::ClientList::parse(text);
    change(list.clients[name]);
    return list.text();
  });
}

Result<int> list_clients(Context& context, const config::Config& settings,
                         const join::ClientList& list) {
  const auto authority = authority_of(settings);
  Table table({"NAME", "CERTIFICATE UNTIL", "PASSWORD", "REVOKED", "CA"});
  Json json = Json::array();
  for (const auto& [name, client] : list.clients) {
    // Earlier versions have noted dates beyond the expiry of the CA.
    const auto ca_until_s = authority ? authority->expiry_s(client.authority) : std::nullopt;
    const int64_t until_s = std::min(client.until_s, ca_until_s.value_or(client.until_s));
    const std::string until = until_s == 0 ? "" : time_text(until_s);
    const std::string revoked = client.revoked_s == 0 ? "" : time_text(client.revoked_s);
    const bool is_old =
        authority && !client.authority.empty() && client.authority != authority->name();
    const char* state = !is_old ? "" : until_s == 0 ? " (retired)" : " (old)";
    table.add({name, until, client.digest.empty() ? "" : "yes", revoked, client.authority + state});
    json.push_back({{"name", name},
                    {"until", until},
                    {"password", !client.digest.empty()},
                    {"revoked", revoked},
                    {"ca", client.authority},
                    {"oldCa", is_old}});
  }
  context.out().print(table, json);
  if (table.empty())
    context.out().note("No client has been authorized. To add one: topoctl client NAME");
  return kDone;
}

Result<int> revoke_client(Context& context, const RunningServer& server, const std::string& name) {
  // Clocks differ: what another member has made a moment ago may be of our future.
  TRY(change_client(server, name, [](join::ListedClient& client) {
    client = {.made_s = client.made_s,
              .revoked_s = std::max({wall_ms() / 1'000, client.made_s, client.revoked_s}),
              .digest = "",
              .authority = ""};
  }));
  say(context, name + " is revoked: its certificates and password no longer work.");
  return done_with(context, {{"name", name}, {"revoked", true}});
}

// With TLS. Who publishes no address is taken to have the port of this one.
Result<std::vector<std::string>> client_addresses(const RunningServer& server) {
  const config::Config& settings = server.settings();
  const auto port = static_cast<uint16_t>(
      settings.secure_client_port >= 0 ? settings.secure_client_port : settings.client_port);
  const auto ensemble = TRY(read_members(server.znodes()));
  std::vector<std::string> addresses;
  for (const state::ConfiguredMember& member : ensemble.members) {
    addresses.push_back(
        to_string(member.secure_client.value_or(HostPort{member.addresses.front().host, port})));
  }
  if (addresses.empty()) addresses.push_back(to_string(HostPort{config::machine_name(), port}));
  return addresses;
}

struct ClientFiles {
  std::string ca;
  std::string own;  // its certificate with the key, or its password
  bool has_password = false;
};

std::string python_string(const std::string& text) {
  // A JSON string is a Python string too.
  const bool is_simple = text.find_first_of("'\\") == std::string::npos && escaped(text) == text;
  return is_simple ? fmt::format("'{}'", text) : escaped_json(json_text(text));
}

void say_flags(Context& context, const std::vector<std::string>& addresses,
               const ClientFiles& files) {
  constexpr const char* kJava =
      "Java     -Dzookeeper.client.secure=true\n"
      "         -Dzookeeper.clientCnxnSocket=org.apache.zookeeper.ClientCnxnSocketNetty\n";
  const std::string pattern =
      files.has_password
          ? "kazoo    KazooClient({py_servers}, use_ssl=True, ca={py_ca},\n"
            "         auth_data=[open({py_own}).read().strip().split(':', 1)])\n" +
                std::string(kJava) +
                "         -Dzookeeper.ssl.trustStore.location={ca}\n"
                "         and addAuthInfo(\"digest\", ...) with the text after \"digest:\" in "
                "{own}\n"
                "topoctl  --servers {servers} --tls-ca {ca} --auth-file {own}"
          : "Vitess   --topo-implementation=etcd2 --topo-global-server-address={servers}\n"
            "         --topo-etcd-tls-ca={ca} --topo-etcd-tls-cert={own} "
            "--topo-etcd-tls-key={own}\n"
            "etcdctl  --endpoints={urls} --cacert={ca}\n"
            "         --cert={own} --key={own}\n"
            "kazoo    KazooClient({py_servers}, use_ssl=True, ca={py_ca},\n"
            "         certfile={py_own}, keyfile={py_own})\n" +
                std::string(kJava) +
                "         -Dzookeeper.ssl.keyStore.location={own} "
                "-Dzookeeper.ssl.trustStore.location={ca}\n"
                "topoctl  --servers {servers} --tls-ca {ca} --tls-cert {own}";
  const std::string servers = fmt::format("{}", fmt::join(addresses, ","));
  const std::string urls = fmt::format("https://{}", fmt::join(addresses, ",https://"));
  const std::string text = fmt::format(
      fmt::runtime(pattern), fmt::arg("servers", shell_word(servers)),
      fmt::arg("urls", shell_word(urls)), fmt::arg("ca", shell_word(files.ca)),
      fmt::arg("own", shell_word(files.own)), fmt::arg("py_servers", python_string(servers)),
      fmt::arg("py_ca", python_string(files.ca)), fmt::arg("py_own", python_string(files.own)));
  say(context, files.own + ", " + files.ca);
  for (const std::string& line : split(text, '\n')) say(context, line);
}

// Under sudo they are his who typed it.
FileOwner of_who_typed(mode_t mode) {
  const auto number = [](const char* name) {
    const char* text = geteuid() == 0 ? std::getenv(name) : nullptr;
    return static_cast<uid_t>(parse_number(text == nullptr ? "" : text).value_or(-1));
  };
  return {number("SUDO_UID"), number("SUDO_GID"), mode};
}

Result<void> add_context(const std::string& name, const std::vector<std::string>& addresses,
                         const ClientFiles& files) {
  const std::string path = usual_config_file();
  std::string text = read_file(path).value_or("");
  const auto known = TRY(parse_config_file(text, path));
  if (known.spheres.contains(name)) {
    return failure(ExitCode::kConflict,
                   "the client's files were written, but " + path + " has [" + name + "] already");
  }
  if (known.spheres.empty()) text = "default = " + name + "\n" + text;
  text += fmt::format("\n[{}]\nservers = {}\ntls-ca = {}\n{} = {}\n", name,
                      fmt::join(addresses, ","), std::filesystem::absolute(files.ca).string(),
                      files.has_password ? "auth-file" : "tls-cert",
                      std::filesystem::absolute(files.own).string());
  TRY(storage::make_dirs(storage::posix_file_system(), storage::parent_of(path)));
  return write_file(path, text);
}

// Clients trust the present CA alone: who has stolen the one before must not pose as a server.
Result<void> write_ca(const config::Config& settings, const tls::Authority& authority,
                      const std::string& path) {
  const std::string& own_ca = settings.client_tls.trusted.path;
  const auto ca = TRY(own_ca.empty() ? tls::to_pem(authority.without_predecessors().trusted())
                                     : read_file(own_ca));
  const std::string there = read_file(path).value_or(ca);
  const auto known = tls::parse_trust_store(there, "");
  const auto is_ours = [&](const auto& one) { return authority.descends_from(*one); };
  if (there != ca && !there.empty() &&
      !(known && std::ranges::all_of(known->certificates, is_ours))) {
    return failure(ExitCode::kConflict,
                   path + " belongs to another ensemble: choose another directory with --out");
  }
  return write_owned(path, ca, of_who_typed(0644));
}

Result<std::string> new_password(const RunningServer& server, const std::string& name) {
  constexpr size_t kPasswordBytes = 16;
  const std::string pair = name + ":" + to_hex(tls::random_bytes(kPasswordBytes));
  const std::string digest = state::digest_id(pair, server.settings().digest_algorithm);
  TRY(change_client(server, name, [&](join::ListedClient& client) { client.digest = digest; }));
  return "digest:" + pair + "\n";
}

Result<std::string> new_certificate(Context& context, const RunningServer& server,
                                    const tls::Authority& authority, const ClientOptions& options) {
  const int64_t ca_until_s = *authority.expiry_s(authority.name());
  int64_t made_s = 0;
  TRY(change_client(server, options.name, [&](join::ListedClient& client) {
    made_s = std::max(wall_ms() / 1'000, client.revoked_s + 1);
    client.made_s = std::max(client.made_s, made_s);
    client.until_s = std::min(made_s + options.days * kSecondsPerDay, ca_until_s);
    client.authority = authority.name();
  }));
  if (made_s + options.days * kSecondsPerDay > ca_until_s) {
    context.warn("the certificate expires with its CA, at " + time_text(ca_until_s) +
                 ": run topoctl rekey to create a new CA");
  }
  const auto keys = *authority.sign_client(options.name, options.days, made_s);
  const int64_t from_s = tls::seconds_of(X509_get0_notBefore(keys.certificate.get()));
  if (from_s > wall_ms() / 1'000) {
    context.warn("the certificate is not valid before " + time_text(from_s) +
                 ", because this name was revoked at a later time than this clock shows: correct "
                 "the clock, or use another name");
  }
  return tls::to_pem(keys);
}

Result<int> let_client_in(Context& context, const RunningServer& server,
                          const ClientOptions& options) {
  const config::Config& settings = server.settings();
  const std::string& path = settings.client_tls.authority_file;
  const auto authority = TRY(authority_of(settings));
  const std::string invalid = authority.why_invalid(wall_ms() / 1'000);
  if (!invalid.empty() && settings.client_tls.trusted.path.empty()) {
    return failure(
        ExitCode::kFailed,
        path + " " + invalid + ": check the clock, or create a new CA with topoctl rekey");
  }
  const auto addresses = TRY(client_addresses(server));
  const std::string folder = options.out == "." ? "" : without_slash(options.out) + "/";
  const ClientFiles files{folder + "ca.pem",
                          folder + options.name + (options.has_password ? ".auth" : ".pem"),
                          options.has_password};
  std::error_code ignored;
  if (std::filesystem::equivalent(files.own, path, ignored)) {
    return failure(ExitCode::kConflict,
                   files.own + " is the CA: choose another directory with --out");
  }
  if (std::filesystem::create_directories(options.out, ignored)) {
    const FileOwner owner = of_who_typed(0);
    [[maybe_unused]] const int stays_ours = lchown(options.out.c_str(), owner.user, owner.group);
  }
  TRY(write_ca(settings, authority, files.ca));
  const auto own = TRY(options.has_password ? new_password(server, options.name)
                                            : new_certificate(context, server, authority, options));
  TRY(write_owned(files.own, own, of_who_typed(0600)));
  if (options.adds_context) TRY(add_context(options.name, addresses, files));
  say_flags(context, addresses, files);
  return done_with(context, {{"name", options.name},
                             {"servers", addresses},
                             {"ca", files.ca},
                             {options.has_password ? "authFile" : "certificate", files.own}});
}

Result<void> must_be_possible(const config::Config& settings, const ClientOptions& options) {
  const bool needs_own_ca = !options.name.empty() && !options.has_password && !options.revokes;
  if (settings.client_tls.authority_file.empty() ||
      (needs_own_ca && !settings.client_tls.trusted.path.empty())) {
    return failure(ExitCode::kUsage,
                   "there is no authority.pem on this machine: run this on a member, or get a "
                   "certificate from your own CA");
  }
  const auto& schemes = settings.enforce_auth_schemes;
  if (options.has_password && (!settings.enforce_auth ||
                               std::ranges::find(schemes, state::kSchemeDigest) == schemes.end())) {
    return failure(ExitCode::kUsage,
                   "password login is not enabled: all members need ssl.clientAuth=want, "
                   "enforce.auth.enabled=true and enforce.auth.schemes=x509,digest");
  }
  return {};
}

Result<int> run_client(Context& context, const ClientOptions& options) {
  const auto place = TRY(installation_meant(context, options.where));
  const auto settings = TRY(settings_of(place));
  TRY(must_be_possible(settings, options));
  const auto server = TRY(RunningServer::open(context, place));
  const auto text = TRY(server.read(join::kClientsPath));
  const auto list = join::ClientList::parse(text);
  if (options.name.empty()) return list_clients(context, settings, list);
  if (!options.revokes) return let_client_in(context, server, options);
  if (!list.clients.contains(options.name)) {
    context.warn("no client " + options.name + " is known: topoctl client lists them");
  }
  return revoke_client(context, server, options.name);
}

}  // namespace

std::vector<Finding> ending_clients(Context& context) {
  std::vector<Finding> findings;
  auto options = context.session_options();
  if (!options) return findings;
  // A server without a quorum has been told of already.
  options->call_timeout_ms = std::min(options->call_timeout_ms, 2'000);
  const auto node = client::Client::connect(*options).and_then(
      [](const auto& session) { return session->get(join::kClientsPath); });
  for (const auto& [name, client] : join::ClientList::parse(node ? node->bytes() : "").clients) {
    if (!client.ends_soon(wall_ms() / 1'000)) continue;
    findings.push_back(past::finding_of("certificate.ends/client", "client " + name,
                                        {{"until", time_text(client.until_s)}, {"name", name}}));
  }
  return findings;
}

Command client_command() {
  return {
      "client",
      group::kSetup,
      "issue, renew, revoke or list client credentials",
      "Writes NAME.pem and ca.pem, and prints the connection flags for each kind of client. In\n"
      "ACLs the client is x509:CN=NAME. Run it again to renew; earlier certificates stay valid\n"
      "until they expire.",
      "topoctl client vtctld\n"
      "topoctl client vtctld --revoke\n"
      "topoctl client",
      with_options(declare_client, run_client)};
}

}  // namespace topod::ctl
