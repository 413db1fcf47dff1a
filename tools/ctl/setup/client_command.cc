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
#include "server/tls/authority.h"
#include "server/tls/expiry.h"
#include "server/tls/secrets.h"
#include "server/tls/subject.h"
#include "tools/ctl/base/moments.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/client_addresses.h"
#include "tools/ctl/cli/consent.h"
#include "tools/ctl/setup/cell_rotation.h"
#include "tools/ctl/setup/client_flags.h"
#include "tools/ctl/setup/client_list_commands.h"
#include "tools/ctl/setup/client_rights.h"
#include "tools/ctl/setup/commands.h"
#include "tools/ctl/setup/rekeying.h"
#include "tools/ctl/setup/revocations.h"

namespace topod::ctl {

namespace {

constexpr int64_t kSecondsPerDay = 86'400;

constexpr std::array<std::pair<tls::Access, const char*>, 4> kAccessOptions = {{
    {tls::Access::kReadOnly, "the client can read and watch, but not write"},
    {tls::Access::kBackup, "like --read-only, and the client can download a backup of all data"},
    {tls::Access::kAdmin, "the client is the superuser in all ensembles of the deployment"},
    {tls::Access::kReadWrite, "the client can write, even if it was restricted before"},
}};

constexpr std::array kClientPrograms = {"vitess", "zk2",   "etcdctl", "kazoo",
                                        "java",   "zkcli", "topoctl", "prometheus"};

struct ClientOptions {
  Where where;
  std::string name;
  int days = 365;
  std::string out = ".";
  bool has_password = false;
  bool revokes = false;
  bool adds_context = false;
  bool needs_all_cells = false;
  bool ensures = false;
  bool yes = false;
  std::optional<tls::Access> access;  // nothing: as before, and read-write for a new client
  std::string prefix;
  std::string program;  // of --flags

  [[nodiscard]] std::string folder() const { return out == "." ? "" : without_slash(out) + "/"; }
  [[nodiscard]] ClientFiles files() const {
    return {folder() + "ca.pem", folder() + name + (has_password ? ".auth" : ".pem"), has_password};
  }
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
          ->transform(duration_in_units(kDayMs, 1, 3'650));
  CLI::Option* out =
      app.add_option("--out", options.out, "directory for the generated files (default: .)")
          ->type_name(kDirectoryType);
  CLI::Option* password = app.add_flag("--password", options.has_password,
                                       "issue a password in NAME.auth instead of a certificate")
                              ->excludes(days);
  CLI::Option* target = app.add_flag("--save-context", options.adds_context,
                                     "also add the client to ~/.config/topoctl/config");
  CLI::Option* revoke =
      app.add_flag("--revoke", options.revokes, "revoke all certificates and the password of NAME")
          ->excludes(days, out, password);
  app.add_flag("--cells", options.needs_all_cells,
               "exit with 7 unless the running members of every cell enforce it")
      ->needs(revoke);
  CLI::Option* ensure =
      app.add_flag("--ensure", options.ensures,
                   "issue only if NAME.pem is missing, expiring or from an old CA")
          ->excludes(password, revoke);
  app.add_flag("-y,--yes", options.yes, "issue even if some cells do not have the new CA yet");
  CLI::Option* prefix =
      app.add_option("--prefix", options.prefix,
                     "confine the client to this top-level name; repeat it at every renewal")
          ->type_name("/NAME")
          ->check([](const std::string& text) { return tls::trouble_with_prefix(text); })
          ->excludes(password);
  for (CLI::Option* option : {days, out, password, target, revoke, ensure, prefix})
    option->needs(name);
  CLI::Option* flags =
      app.add_option("--flags", options.program,
                     "issue nothing, and print how this program uses the client's files")
          ->type_name("PROGRAM")
          ->transform(CLI::IsMember(
              std::vector<std::string>(kClientPrograms.begin(), kClientPrograms.end()),
              CLI::ignore_case))
          ->needs(name)
          ->excludes(days, target, revoke, ensure, prefix);
  std::vector<CLI::Option*> others = {revoke, flags};
  for (const auto& [access, help] : kAccessOptions) {
    CLI::Option* flag = app.add_flag_callback(
        fmt::format("--{}", tls::access_name(access)),
        [&options, chosen = access] { options.access = chosen; }, help);
    flag->needs(name);
    if (access != tls::Access::kReadWrite) flag->excludes(password);
    if (access == tls::Access::kBackup || access == tls::Access::kAdmin) flag->excludes(prefix);
    for (CLI::Option* other : others) flag->excludes(other);
    others.push_back(flag);
  }
  declare_where(app, options.where);
}

// The global root in the printed Vitess flags. A confined client needs one inside its prefix.
std::string vitess_root(const Target& target, const ClientOptions& options) {
  if (!target.options().root.empty()) return target.options().root;
  return options.prefix.empty() ? kDefaultRoot : options.prefix + "/global";
}

// The members of each cell, or else the addresses by which the cell is known.
Result<std::vector<ScrapeTarget>> scrape_targets_of_cells(const Target& target,
                                                          const config::Config& settings) {
  auto clusters = TRY(find_clusters(target));
  std::erase_if(clusters, [](const Cluster& one) { return !one.identity.is_cell(); });
  return for_each_cluster(clusters, [&](Cluster& one) {
    const auto members =
        one.target.znodes().and_then([](Znodes* znodes) { return read_client_addresses(*znodes); });
    const std::vector<std::string> known =
        split<std::string>(one.target.addresses().value_or(""), ',');
    // A cell that is still being set up has fewer members than addresses.
    const bool is_complete = members && members->members.size() >= known.size();
    return ScrapeTarget{one.identity.full_name(),
                        is_complete ? client_addresses(settings, *members) : known};
  });
}

Result<ClientTarget> client_target(const Target& target, const RunningServer& server,
                                   const Installation& place) {
  const config::Config& settings = server.settings();
  ClientTarget destination;
  destination.addresses = client_addresses(settings, TRY(read_client_addresses(server.znodes())));
  destination.shared_address = destination.addresses.front();
  // The names of `init --names` come last.
  for (const std::string& name : settings.client_tls.names) {
    if (is_host(name))
      destination.shared_address = to_string(HostPort{name, client_port_of(settings)});
  }
  const size_t at = place.unit.find('@');
  const ClusterIdentity identity = TRY(read_identity(server.znodes()));
  destination.job =
      at == std::string::npos ? destination.addresses.front() : place.unit.substr(at + 1);
  if (!identity.empty())
    destination.job = identity.is_global() ? identity.deployment : identity.full_name();
  if (identity.is_global()) destination.scraped = TRY(scrape_targets_of_cells(target, settings));
  destination.scraped.insert(
      destination.scraped.begin(),
      {identity.empty() ? destination.job : identity.full_name(), destination.addresses});
  return destination;
}

// Under sudo they are his who typed it.
FileOwner of_who_typed(mode_t mode) {
  const auto number = [](const char* name) {
    const char* text = geteuid() == 0 ? std::getenv(name) : nullptr;
    return static_cast<uid_t>(parse_number(text == nullptr ? "" : text).value_or(-1));
  };
  return {number("SUDO_UID"), number("SUDO_GID"), mode};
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

Result<std::string> new_password(const RunningServer& server, ClientRecords& records,
                                 const std::string& name) {
  constexpr size_t kPasswordBytes = 16;
  const std::string pair = name + ":" + to_hex(tls::random_bytes(kPasswordBytes));
  const std::string digest = state::digest_id(pair, server.settings().digest_algorithm);
  TRY(records.update(/*is_shared=*/false, [&](join::ListedClient& client) {
    client.digest = digest;
    client.rights = {};
  }));
  return "digest:" + pair + "\n";
}

Result<std::string> new_certificate(Console& console, ClientRecords& records,
                                    const tls::Authority& authority, const ClientOptions& options,
                                    const tls::Rights& rights) {
  const int64_t ca_until_s = *authority.expiry_s(authority.name());
  int64_t made_s = std::max(wall_ms() / 1'000, records.revoked_s() + 1);
  TRY(records.update(/*is_shared=*/true, [&](join::ListedClient& client) {
    made_s = std::max(made_s, client.revoked_s + 1);
    client.made_s = std::max(client.made_s, made_s);
    client.until_s = std::min(made_s + options.days * kSecondsPerDay, ca_until_s);
    client.authority = authority.name();
    client.rights = rights;
  }));
  if (made_s + options.days * kSecondsPerDay > ca_until_s) {
    console.warn("the certificate expires with its CA, at " + time_text(ca_until_s) +
                 ": run topoctl rekey to create a new CA");
  }
  const auto keys = *authority.sign_client(options.name, options.days, made_s, rights);
  const int64_t from_s = tls::seconds_of(X509_get0_notBefore(keys.certificate.get()));
  if (from_s > wall_ms() / 1'000) {
    console.warn("the certificate is not valid before " + time_text(from_s) +
                 ", because this name was revoked at a later time than this clock shows: correct "
                 "the clock, or use another name");
  }
  return tls::to_pem(keys);
}

std::string client_hint(const Target& target, const ClientOptions& options,
                        const ClientTarget& destination) {
  std::string command = "topoctl client " + options.name;
  for (const auto& [option, value] : {std::pair("--topod-config", target.options().topod_config),
                                      {"--name", options.where.name},
                                      {"--dir", options.where.dir},
                                      {"--out", options.out == "." ? "" : options.out}}) {
    if (!value.empty()) command += fmt::format(" {} {}", option, shell_word(value));
  }
  std::vector<std::string> programs(kClientPrograms.begin(), kClientPrograms.end());
  std::erase_if(programs, [&](const std::string& one) {
    return one == "topoctl" || (one == "prometheus" && !options.prefix.empty()) ||
           flags_for(one, destination, options.files()).empty();
  });
  return fmt::format("topoctl  {}\nFor {}:\n  {}{} --flags PROGRAM",
                     flags_for("topoctl", destination, options.files()).front(),
                     fmt::join(programs, ", "), command, options.has_password ? " --password" : "");
}

Result<int> print_flags(const Target& target, ClientTarget destination,
                        const join::ClientList& list, ClientOptions options) {
  const auto client = list.clients.find(options.name);
  if (client != list.clients.end()) options.prefix = client->second.rights.prefix;
  if (client == list.clients.end() || !client->second.has_credentials()) {
    target.console().warn("this ensemble lists no valid credentials of " + options.name +
                          ". To issue them, omit --flags");
  }
  destination.root = vitess_root(target, options);
  const auto lines = flags_for(options.program, destination, options.files());
  if (lines.empty()) {
    return failure(ExitCode::kUsage, options.program + " needs a certificate: remove --password");
  }
  std::string text;
  for (const std::string& line : lines) {
    if (line.starts_with("# ")) {
      target.console().note(line.substr(2));
    } else {
      say(target.console(), line);
      text += line + "\n";
    }
  }
  return done_with(target.console(), {{"name", options.name}, {"flags", text}});
}

int print_client(const Target& target, const ClientOptions& options, const tls::Rights& rights,
                 const ClientTarget& destination, const ClientFiles& files) {
  const tls::Access access = rights.access;
  Json json = {{"name", options.name},
               {"servers", destination.addresses},
               {"ca", files.ca},
               {options.has_password ? "authFile" : "certificate", files.own},
               {"access", std::string(tls::access_name(access))}};
  std::string text = connection_flags(destination, files);
  if (!rights.prefix.empty()) {
    json["prefix"] = rights.prefix;
  } else if (!options.has_password) {
    const std::string scrape = scrape_configuration(destination, files);
    json["prometheus"] = scrape;
    text += "\nPrometheus needs read access to both files, and this in prometheus.yml:\n" + scrape;
  }
  if (target.console().is_for_person()) text = client_hint(target, options, destination);
  say(target.console(), files.own + ", " + files.ca);
  for (const std::string& line : split<std::string>(text, '\n')) say(target.console(), line);
  if (options.ensures) json["changed"] = true;
  if (access == tls::Access::kAdmin) {
    target.console().note(options.name +
                          " is the superuser in every ensemble of the deployment. On a "
                          "workstation, add save-context to the topoctl line above.");
  } else if (access != tls::Access::kReadWrite) {
    target.console().note(
        fmt::format("{} has {} access, and cannot write.", options.name, tls::access_name(access)));
  }
  if (!rights.prefix.empty()) {
    target.console().note(fmt::format(
        "{0} is confined to {1}. A ZooKeeper client can append {1} to its servers as a chroot, and "
        "etcd keys must begin with {1}/. Repeat --prefix at every renewal.",
        options.name, rights.prefix));
  }
  return done_with(target.console(), json);
}

// Whether the files that --ensure would write can stay as they are.
bool are_files_current(const ClientFiles& files, const tls::Authority& authority,
                       const join::ClientList& list, const std::string& name,
                       const tls::Rights& rights) {
  const auto keys = tls::parse_key_store(read_file(files.own).value_or(""), "");
  const tls::Authority ca = authority.without_predecessors();
  if (!keys || read_file(files.ca).value_or("") != tls::to_pem(ca.trusted())) return false;
  X509& certificate = *keys->certificate;
  const int64_t until_s = tls::seconds_of(X509_get0_notAfter(&certificate));
  // A renewal would not help a certificate that ends with its CA.
  const bool is_expiring =
      until_s - join::kClientWarningS <= wall_ms() / 1'000 && until_s != ca.expiry_s(ca.name());
  tls::Withdrawn withdrawn = list.withdrawn();
  withdrawn.sole_authority = ca.name();
  return !is_expiring && tls::rights_of(certificate) == rights &&
         tls::subject_id(X509_get_subject_name(&certificate)) == "CN=" + name &&
         ca.objection(certificate, withdrawn) == X509_V_OK;
}

// New files trust only the new CA, so they fail wherever the old one is still in use.
Result<void> must_fit_deployment(const Target& target, const RunningServer& server,
                                 const tls::Authority& authority, const join::ClientList& list,
                                 const ClientOptions& options, tls::Access access) {
  const ClusterIdentity identity = TRY(read_identity(server.znodes()));
  if (identity.empty() && access == tls::Access::kAdmin) {
    return failure(ExitCode::kUsage,
                   "this ensemble belongs to no deployment, so it would not honour an "
                   "admin certificate: see topoctl cells adopt --help");
  }
  if (identity.empty() || !has_built_in_ca(server.settings()) ||
      !authority.without_retired(list.sole_authority).has_predecessors())
    return {};
  if (identity.is_cell()) {
    return accept_cost(
        "the CA is being rotated, and only a global member can check that the new "
        "files work in all cells: issue them there",
        options.yes);
  }
  const std::string lag = TRY(why_cells_lag(target, authority.name()));
  return accept_cost(lag.empty()
                         ? ""
                         : lag +
                               ", so the new files could fail there: first run topoctl rekey "
                               "--authority on that cell",
                     options.yes);
}

Result<void> save_client_context(const Target& target, const ClientOptions& options,
                                 const std::vector<std::string>& addresses,
                                 const ClientFiles& files) {
  if (!options.adds_context) return {};
  const std::string path = config_file_of(target.options());
  auto saved = save_context(path, {options.name,
                                   fmt::to_string(fmt::join(addresses, ",")),
                                   options.prefix.empty() ? "" : vitess_root(target, options),
                                   files.has_password ? files.own : "",
                                   {files.ca, files.has_password ? "" : files.own}});
  if (saved && !*saved && !options.ensures) {
    saved = failure(ExitCode::kConflict, path + " has [" + options.name + "] already");
  }
  if (saved) return {};
  return failure(saved.error().code, "the client's files were written, but " + saved.error().what);
}

Result<int> let_client_in(const Target& target, const RunningServer& server,
                          const Installation& place, const join::ClientList& list,
                          const ClientOptions& options) {
  auto records =
      TRY(ClientRecords::read(target, server, list,
                              {options.name, options.access, options.prefix, options.has_password,
                               options.folder() + options.name + ".pem"}));
  if (options.ensures && records.is_revoked()) {
    return failure(ExitCode::kConflict,
                   options.name + " is revoked. To readmit it, run this without --ensure");
  }
  const tls::Rights rights = TRY(records.rights());
  const config::Config& settings = server.settings();
  const std::string& path = settings.client_tls.authority_file;
  const auto authority = TRY(authority_of(settings));
  const std::string invalid = authority.why_invalid(wall_ms() / 1'000);
  if (!invalid.empty() && settings.client_tls.trusted.path.empty()) {
    return failure(
        ExitCode::kFailed,
        path + " " + invalid + ": check the clock, or create a new CA with topoctl rekey");
  }
  const ClientFiles files = options.files();
  std::error_code ignored;
  if (std::filesystem::equivalent(files.own, path, ignored)) {
    return failure(ExitCode::kConflict,
                   files.own + " is the CA: choose another directory with --out");
  }
  if (options.ensures && are_files_current(files, authority, list, options.name, rights)) {
    const auto members = TRY(read_client_addresses(server.znodes()));
    TRY(save_client_context(target, options, client_addresses(settings, members), files));
    say(target.console(), files.own + " is valid, and nothing was changed.");
    return done_with(
        target.console(),
        {{"name", options.name}, {"ca", files.ca}, {"certificate", files.own}, {"changed", false}});
  }
  TRY(must_fit_deployment(target, server, authority, list, options, rights.access));
  TRY(records.must_be_certain(target));
  if (!rights.prefix.empty()) TRY(check_ports_for_prefix(target.console(), server));
  auto destination = TRY(client_target(target, server, place));
  destination.root = vitess_root(target, options);
  if (std::filesystem::create_directories(options.out, ignored)) {
    const FileOwner owner = of_who_typed(0);
    [[maybe_unused]] const int stays_ours = lchown(options.out.c_str(), owner.user, owner.group);
  }
  TRY(write_ca(settings, authority, files.ca));
  const auto own = TRY(options.has_password ? new_password(server, records, options.name)
                                            : new_certificate(target.console(), records, authority,
                                                              options, rights));
  TRY(write_owned(files.own, own, of_who_typed(0600)));
  TRY(save_client_context(target, options, destination.addresses, files));
  return print_client(target, options, rights, destination, files);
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

// Listing and revoking need no secret, so an administrator can do both over the network.
bool is_for_other_servers(const Target& target, const ClientOptions& options) {
  const GlobalOptions& given = target.options();
  if (!options.name.empty() && !options.revokes) return false;
  if (!given.servers.empty() || !given.context.empty())
    return options.where.dir.empty() && options.where.name.empty();
  const auto place = installation_meant(target, options.where);
  if ((place && place->has_server()) ||
      !(given.topod_config + options.where.dir + options.where.name).empty())
    return false;
  const auto session = target.session_options();
  return session && session->tls != nullptr && target.local_server() == nullptr;
}

Result<int> run_revoke(const Target& target, Znodes& znodes, const ClientOptions& options,
                       int64_t now_ms, bool shares_revocations) {
  const bool is_complete =
      TRY(revoke_everywhere(target, znodes, {options.name, now_ms / 1'000}, shares_revocations));
  return is_complete || !options.needs_all_cells ? kDone : kFound;
}

Result<int> run_client_remotely(const Target& target, const ClientOptions& options) {
  if (options.revokes && TRY(target.deployment())->is_cached)
    return revoke_in_cells(target, options.name);
  Znodes& znodes = *TRY(target.global());
  const auto list = TRY(read_clients(znodes));
  const MemberReport server = TRY(report_with_ca(target, znodes));
  if (options.revokes) {
    return run_revoke(target, znodes, options, server.metrics().wall_clock(), true);
  }
  list_clients(target.console(), list, server.ca(), nullptr);
  return kDone;
}

Result<int> run_client(const Target& given, const ClientOptions& options) {
  GlobalOptions global = given.options();
  global.creates_config = options.adds_context;
  Target target = given.with_options(global);
  if (options.revokes && options.adds_context) {
    return failure(ExitCode::kUsage, "--revoke excludes --save-context: remove one of them");
  }
  if (options.revokes && !options.prefix.empty()) {
    return failure(ExitCode::kUsage, "--revoke excludes --prefix: remove one of them");
  }
  if (is_for_other_servers(target, options)) return run_client_remotely(target, options);
  const auto place = TRY(installation_meant(target, options.where));
  const auto settings = TRY(settings_of(place));
  TRY(must_be_possible(settings, options));
  target = target.of_local_server(place.config_file);
  auto opened = RunningServer::open(target, place);
  if (!opened && options.revokes && cached_deployment(socket_of(settings))) {
    return revoke_in_cells(target, options.name);
  }
  const auto server = TRY(std::move(opened));
  const auto list = TRY(read_clients(server.znodes()));
  if (options.name.empty()) {
    const auto authority = authority_of(settings);
    list_clients(target.console(), list, authority ? authority->name() : "",
                 authority ? &*authority : nullptr);
    return kDone;
  }
  if (options.revokes)
    return run_revoke(target, server.znodes(), options, wall_ms(), has_built_in_ca(settings));
  if (!options.program.empty()) {
    return print_flags(target, TRY(client_target(target, server, place)), list, options);
  }
  return let_client_in(target, server, place, list, options);
}

}  // namespace

Command client_command() {
  return {
      "client",
      group::kClients,
      "issue, renew, revoke or list client credentials",
      "Writes NAME.pem and ca.pem. Afterwards, --flags shows how each program uses them. In\n"
      "ACLs the client is x509:CN=NAME. Run it again to renew; earlier certificates stay valid\n"
      "until they expire. A renewal keeps --read-only, --backup and --admin, also after a\n"
      "revocation, and must repeat --prefix. Only an explicit option widens the access.\n\n"
      "Issue on a member, as root or as the server's user. Listing and revoking also work with an\n"
      "admin certificate. In a deployment, a revocation is copied to every cell. It also ends the\n"
      "client's sessions and leases: at once if it is confined, and otherwise unless a new\n"
      "certificate resumes them within maxSessionTimeout. They are left to expire if their\n"
      "member has restarted or runs an earlier release, and so are leases from before a change\n"
      "of leader. `topoctl sessions` lists each lease with its last client.",
      "topoctl client vtctld\n"
      "topoctl client prometheus --read-only\n"
      "topoctl client prometheus --flags prometheus >> prometheus.yml\n"
      "topoctl client billing --prefix /billing\n"
      "topoctl client alice --admin --ensure\n"
      "topoctl client vtctld --revoke --cells\n"
      "topoctl client",
      with_options(declare_client, run_client),
      kWithoutCell};
}

}  // namespace topod::ctl
