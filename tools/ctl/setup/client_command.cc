// topoctl client: what a client needs to be let in, and who has it.
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <array>
#include <cctype>
#include <cstdlib>
#include <filesystem>

#include "proto/base/codecs.h"
#include "server/join/client_list.h"
#include "server/join/invitations.h"
#include "server/state/rewind_mark.h"
#include "server/tls/authority.h"
#include "server/tls/expiry.h"
#include "server/tls/secrets.h"
#include "storage/file.h"
#include "tools/ctl/cli/text.h"
#include "tools/ctl/members/agreed_members.h"
#include "tools/ctl/setup/client_flags.h"
#include "tools/ctl/setup/commands.h"
#include "tools/ctl/setup/rekeying.h"

namespace topod::ctl {

namespace {

constexpr int64_t kSecondsPerDay = 86'400;

constexpr std::array<std::pair<tls::Access, const char*>, 3> kAccessOptions = {{
    {tls::Access::kReadOnly, "the client can read and watch, but not write"},
    {tls::Access::kBackup, "like --read-only, and the client can download a backup of all data"},
    {tls::Access::kReadWrite, "let a client write that was restricted before"},
}};

struct ClientOptions {
  Where where;
  std::string name;
  int days = 365;
  std::string out = ".";
  bool has_password = false;
  bool revokes = false;
  bool adds_context = false;
  std::optional<tls::Access> access;  // nothing: as before, and read-write for a new client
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
  CLI::Option* context = app.add_flag("--save-context", options.adds_context,
                                      "also add the client to ~/.config/topoctl/config");
  CLI::Option* revoke =
      app.add_flag("--revoke", options.revokes, "revoke all certificates and the password of NAME")
          ->excludes(days, out, password, context);
  for (CLI::Option* option : {days, out, password, context, revoke}) option->needs(name);
  std::vector<CLI::Option*> others = {revoke};
  for (const auto& [access, help] : kAccessOptions) {
    CLI::Option* flag = app.add_flag_callback(
        fmt::format("--{}", tls::access_name(access)),
        [&options, chosen = access] { options.access = chosen; }, help);
    flag->needs(name);
    if (access != tls::Access::kReadWrite) flag->excludes(password);
    for (CLI::Option* other : others) flag->excludes(other);
    others.push_back(flag);
  }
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

const char* client_state(const join::ListedClient& client, int64_t until_s) {
  const int64_t now_s = wall_ms() / 1'000;
  if (until_s > now_s) return until_s - join::kClientWarningS <= now_s ? "expiring" : "valid";
  if (!client.digest.empty()) return "password only";
  if (until_s != 0) return "expired";
  return client.authority.empty() ? "revoked" : "locked out";
}

Result<int> list_clients(Context& context, const config::Config& settings,
                         const join::ClientList& list) {
  const auto authority = authority_of(settings);
  Table table({"NAME", "CERTIFICATE UNTIL", "PASSWORD", "LAST REVOKED", "CA", "ACCESS", "STATE"});
  Json json = Json::array();
  for (const auto& [name, client] : list.clients) {
    // Earlier versions have noted dates beyond the expiry of the CA.
    const auto ca_until_s = authority ? authority->expiry_s(client.authority) : std::nullopt;
    const int64_t until_s = std::min(client.until_s, ca_until_s.value_or(client.until_s));
    const std::string until = until_s == 0 ? "" : time_text(until_s);
    const std::string revoked = client.revoked_s == 0 ? "" : time_text(client.revoked_s);
    const bool is_old =
        authority && !client.authority.empty() && client.authority != authority->name();
    const std::string access(tls::access_name(client.access));
    const char* state = client_state(client, until_s);
    const char* mark = !is_old ? "" : until_s == 0 ? " (retired)" : " (old)";
    table.add({name, until, client.digest.empty() ? "" : "yes", revoked, client.authority + mark,
               access, state});
    json.push_back({{"name", name},
                    {"until", until},
                    {"password", !client.digest.empty()},
                    {"revoked", revoked},
                    {"ca", client.authority},
                    {"oldCa", is_old},
                    {"access", access},
                    {"state", state}});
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
              .authority = "",
              .access = client.access};
  }));
  say(context, name + " is revoked: its certificates and password no longer work.");
  return done_with(context, {{"name", name}, {"revoked", true}});
}

Result<ClientTarget> client_target(const Context& context, const RunningServer& server,
                                   const Installation& place) {
  const config::Config& settings = server.settings();
  ClientTarget target;
  target.addresses = client_addresses(settings, TRY(read_members(server.znodes())));
  target.shared_address = target.addresses.front();
  // The names of `init --names` come last.
  for (const std::string& name : settings.client_tls.names) {
    if (is_host(name)) target.shared_address = to_string(HostPort{name, client_port_of(settings)});
  }
  const size_t at = place.unit.find('@');
  target.ensemble = at == std::string::npos ? target.addresses.front() : place.unit.substr(at + 1);
  target.root = context.options().root.empty() ? kDefaultRoot : context.options().root;
  return target;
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
  TRY(change_client(server, name, [&](join::ListedClient& client) {
    client.digest = digest;
    client.access = tls::Access::kReadWrite;
  }));
  return "digest:" + pair + "\n";
}

Result<std::string> new_certificate(Context& context, const RunningServer& server,
                                    const tls::Authority& authority, const ClientOptions& options,
                                    tls::Access access) {
  const int64_t ca_until_s = *authority.expiry_s(authority.name());
  int64_t made_s = 0;
  TRY(change_client(server, options.name, [&](join::ListedClient& client) {
    made_s = std::max(wall_ms() / 1'000, client.revoked_s + 1);
    client.made_s = std::max(client.made_s, made_s);
    client.until_s = std::min(made_s + options.days * kSecondsPerDay, ca_until_s);
    client.authority = authority.name();
    client.access = access;
  }));
  if (made_s + options.days * kSecondsPerDay > ca_until_s) {
    context.warn("the certificate expires with its CA, at " + time_text(ca_until_s) +
                 ": run topoctl rekey to create a new CA");
  }
  const auto keys = *authority.sign_client(options.name, options.days, made_s, access);
  const int64_t from_s = tls::seconds_of(X509_get0_notBefore(keys.certificate.get()));
  if (from_s > wall_ms() / 1'000) {
    context.warn("the certificate is not valid before " + time_text(from_s) +
                 ", because this name was revoked at a later time than this clock shows: correct "
                 "the clock, or use another name");
  }
  return tls::to_pem(keys);
}

// The list must not show less access than an earlier certificate of the same name still has.
Result<tls::Access> access_to_issue(const join::ClientList& list, const ClientOptions& options) {
  const auto known = list.clients.find(options.name);
  if (known == list.clients.end()) return options.access.value_or(tls::Access::kReadWrite);
  const tls::Access before = known->second.access;
  const tls::Access wanted = options.access.value_or(before);
  if (options.has_password && wanted != tls::Access::kReadWrite) {
    return failure(ExitCode::kConflict,
                   fmt::format("{} has {} access, and a password cannot be restricted: use another "
                               "name, or add --read-write",
                               options.name, tls::access_name(before)));
  }
  if (wanted != before && before != tls::Access::kReadOnly && known->second.has_credentials()) {
    return failure(ExitCode::kConflict,
                   fmt::format("{0} has credentials with {1} access, which would stay valid: use "
                               "another name, or first run topoctl client {0} --revoke",
                               options.name, tls::access_name(before)));
  }
  return wanted;
}

// Whether the cluster could issue certificates before its data was last restored or salvaged.
Result<bool> may_have_forgotten_clients(Znodes& znodes) {
  const auto mark = TRY(znodes.exists(std::string(state::kRestoredPath)));
  if (!mark) return false;
  for (const std::string_view path : {join::kInvitationsPath, join::kClientsPath}) {
    const auto stat = TRY(znodes.exists(std::string(path)));
    if (stat && stat->czxid <= mark->czxid) return true;
  }
  return false;
}

// A restored list lacks the restrictions that were made after the backup. The certificate that is
// about to be replaced still shows them. Without that file, a renewal looks like a new name.
Result<std::optional<tls::Access>> forgotten_access(Context& context, const RunningServer& server,
                                                    const join::ClientList& list,
                                                    const ClientOptions& options) {
  const auto known = list.clients.find(options.name);
  const auto listed = known == list.clients.end() ? join::ListedClient{} : known->second;
  if (listed.access != tls::Access::kReadWrite) return std::nullopt;
  if (!TRY(may_have_forgotten_clients(server.znodes()))) return std::nullopt;
  const std::string path = std::filesystem::path(options.out) / (options.name + ".pem");
  if (const auto replaced = tls::parse_key_store(read_file(path).value_or(""), "")) {
    return tls::access_of(*replaced->certificate);
  }
  // Revoking an unknown name lists it, but tells nothing about its access.
  if (listed.made_s == 0) {
    context.warn(fmt::format(
        "this cluster was restored and does not know {0}, so the certificate can write. If {0} was "
        "restricted, run topoctl client {0} --revoke, and repeat with --read-only or --backup",
        options.name));
  }
  return std::nullopt;
}

int print_client(Context& context, const ClientOptions& options, tls::Access access,
                 const ClientTarget& target, const ClientFiles& files) {
  Json json = {{"name", options.name},
               {"servers", target.addresses},
               {"ca", files.ca},
               {options.has_password ? "authFile" : "certificate", files.own},
               {"access", std::string(tls::access_name(access))}};
  std::string text = connection_flags(target, files);
  if (!options.has_password) {
    const std::string scrape = scrape_configuration(target, files);
    json["prometheus"] = scrape;
    text += "\nPrometheus needs read access to both files, and this in prometheus.yml:\n" + scrape;
  }
  say(context, files.own + ", " + files.ca);
  for (const std::string& line : split(text, '\n')) say(context, line);
  if (access != tls::Access::kReadWrite) {
    context.out().note(
        fmt::format("{} has {} access, and cannot write.", options.name, tls::access_name(access)));
  }
  return done_with(context, json);
}

Result<int> let_client_in(Context& context, const RunningServer& server, const Installation& place,
                          const ClientOptions& options, tls::Access access) {
  const config::Config& settings = server.settings();
  const std::string& path = settings.client_tls.authority_file;
  const auto authority = TRY(authority_of(settings));
  const std::string invalid = authority.why_invalid(wall_ms() / 1'000);
  if (!invalid.empty() && settings.client_tls.trusted.path.empty()) {
    return failure(
        ExitCode::kFailed,
        path + " " + invalid + ": check the clock, or create a new CA with topoctl rekey");
  }
  const auto target = TRY(client_target(context, server, place));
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
  const auto own =
      TRY(options.has_password ? new_password(server, options.name)
                               : new_certificate(context, server, authority, options, access));
  TRY(write_owned(files.own, own, of_who_typed(0600)));
  if (options.adds_context) TRY(add_context(options.name, target.addresses, files));
  return print_client(context, options, access, target, files);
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
  if (!options.revokes) {
    ClientOptions wanted = options;
    if (!options.access && !options.has_password) {
      wanted.access = TRY(forgotten_access(context, server, list, options));
    }
    const tls::Access access = TRY(access_to_issue(list, wanted));
    return let_client_in(context, server, place, options, access);
  }
  if (!list.clients.contains(options.name)) {
    context.warn("no client " + options.name + " is known: topoctl client lists them");
  }
  return revoke_client(context, server, options.name);
}

}  // namespace

Command client_command() {
  return {
      "client",
      group::kSetup,
      "issue, renew, revoke or list client credentials",
      "Writes NAME.pem and ca.pem, and prints the connection flags for each kind of client. In\n"
      "ACLs the client is x509:CN=NAME. Run it again to renew; earlier certificates stay valid\n"
      "until they expire. A renewal keeps --read-only and --backup, also after a revocation.",
      "topoctl client vtctld\n"
      "topoctl client prometheus --read-only\n"
      "topoctl client vtctld --revoke\n"
      "topoctl client",
      with_options(declare_client, run_client)};
}

}  // namespace topod::ctl
