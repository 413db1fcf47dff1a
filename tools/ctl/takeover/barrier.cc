#include "tools/ctl/takeover/barrier.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <cstring>

#include "server/config/login_keys.h"
#include "server/config/text_file.h"
#include "server/sasl/jaas.h"
#include "server/state/configuration.h"
#include "server/state/path.h"
#include "server/tls/secrets.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/login/logins.h"
#include "tools/ctl/takeover/voters.h"

namespace topod::ctl::takeover {

namespace {

// Few clients watch /zookeeper. The root is for an ensemble in which that znode is protected.
constexpr std::array<const char*, 2> kParents = {"/zookeeper", "/"};

std::string barrier_path(const std::string& parent, ServerId voter) {
  return join_path(parent, "takeover-" + std::to_string(voter.value()));
}

// Any user of the server's own JAAS file meets a requirement to log in.
void log_in_as_required(const config::Config& settings, client::Options& options) {
  const std::vector<std::string> schemes = config::required_schemes(settings);
  if (std::ranges::count(schemes, "digest") > 0) {
    options.identities.push_back({"digest", "topoctl:takeover"});
    return;
  }
  if (std::ranges::count(schemes, "sasl") == 0) return;
  auto sections = config::read_small_file(settings.jaas_file)
                      .and_then(config::decoded_text)
                      .and_then(sasl::parse_jaas)
                      .value_or(sasl::JaasSections());
  for (const sasl::JaasModule& module : sections["Server"]) {
    for (const auto& [name, value] : module.options) {
      if (!name.starts_with("user_")) continue;
      options.log_in = [user = name.substr(std::strlen("user_")), password = value](const auto&) {
        return password_login(user, password);
      };
    }
  }
}

// Returns a line such as "hosts 2=zk2 3=zk3".
std::string hosts_line(const Members& members) {
  std::string line = "hosts";
  for (const state::ConfiguredMember& member : members) {
    const std::string& host = member.addresses.front().host;
    if (!is_any_address(host)) line += fmt::format(" {}={}", member.id.value(), host);
  }
  return line;
}

std::string host_in(const std::string& line, ServerId server) {
  const std::string start = fmt::format("{}=", server.value());
  for (const std::string& word : split<std::string>(line, ' ')) {
    if (word.starts_with(start) && is_host(word.substr(start.size())))
      return word.substr(start.size());
  }
  return "";
}

}  // namespace

Result<client::Options> zookeeper_login(const Machine& machine, const config::Config& settings) {
  const GlobalOptions& given = machine.target().options();
  Connections& connections = machine.target().connections();
  client::Options options;
  options.call_timeout_ms = static_cast<int32_t>(machine.target().timeout_ms());
  const client::TlsFiles& files = given.tls.ca.empty() ? machine.plan().tls : given.tls;
  const bool needs_certificate =
      config::required_schemes(settings) == std::vector<std::string>{"x509"};
  if (!files.ca.empty()) {
    options.tls = TRY(connections.tls(files));
  } else if (settings.client_port < 0 || needs_certificate) {
    options.tls = tls_with_stores(settings.client_tls);
  }
  options.servers = own_client_address(settings, options.tls != nullptr).text();
  const std::string& auth_file =
      given.auth_file.empty() ? machine.plan().auth_file : given.auth_file;
  if (auth_file.empty()) {
    log_in_as_required(settings, options);
  } else {
    TRY(connections.add_credentials(auth_file, options));
  }
  return options;
}

Barrier::Barrier(std::unique_ptr<client::Client> client, const config::Config& settings)
    : client_(std::move(client)),
      settings_(&settings),
      voters_(voters_text(settings.members, settings.server_id)),
      hosts_(hosts_line(settings.members)) {}

Result<Barrier> Barrier::connect(const client::Options& login, const config::Config& settings) {
  Barrier barrier(TRY(Connections::open(login)), settings);
  TRY(barrier.check_voters());
  if (!is_observer(settings)) TRY(barrier.choose_parent());
  return barrier;
}

// An edited file takes effect only at ZooKeeper's next start. A standalone server and ZooKeeper 3.4
// publish no members.
Result<void> Barrier::check_voters() const {
  const auto node = client_->get(state::kConfigPath);
  const auto running = state::parse_configuration(node ? node->bytes() : "");
  if (!running || running->members.empty()) return {};
  const std::string voters = voters_text(running->members, settings_->server_id);
  if (voters == voters_) return {};
  return failure(ExitCode::kConflict,
                 fmt::format("ZooKeeper runs with the voters {}, but its configuration file names "
                             "{}. Complete or undo that change first",
                             voters, voters_));
}

Result<void> Barrier::choose_parent() {
  for (const char* parent : kParents) {
    const std::string path = barrier_path(parent, settings_->server_id);
    // The wrong version makes the transaction fail after both permissions have been checked.
    const auto tried =
        client_->multi({client::create_request(path, "", {.mode = CreateMode::kEphemeral}),
                        client::remove_request(path, 1)});
    if (!tried && tried.error().is(ErrorCode::kNoAuth)) continue;
    if (!tried && !tried.error().is(ErrorCode::kBadVersion) &&
        !tried.error().is(ErrorCode::kNodeExists)) {
      return tl::unexpected(tried.error());
    }
    parent_ = parent;
    return {};
  }
  return failure(ExitCode::kForbidden,
                 "the voters wait for each other with ephemeral znodes, but ZooKeeper's ACLs allow "
                 "none below /zookeeper or /. Give a login with --auth-file");
}

std::string Barrier::text_of(ServerId voter, int64_t session, uint64_t attempt,
                             const std::string& hosts) const {
  const std::string text = fmt::format("voters {}\nattempt {:x}\n{}\n", voters_, attempt, hosts);
  const std::string proved = fmt::format("takeover {} {} {}", voter.value(), session, text);
  return text + "proof " + to_hex(tls::hmac_sha256(settings_->peer_secret.reveal(), proved)) + "\n";
}

Result<std::optional<client::Node>> Barrier::read(ServerId voter) const {
  for (const char* parent : kParents) {
    auto node = TRY(client::if_there(client_->get(barrier_path(parent, voter))));
    if (node) return node;
  }
  return std::nullopt;
}

// Replaces the znode that an earlier command of this machine may have left.
Result<void> Barrier::enter() const {
  const ServerId self = settings_->server_id;
  for (const char* parent : kParents)
    static_cast<void>(client_->remove(barrier_path(parent, self)));
  TRY(client_->create(barrier_path(parent_, self),
                      text_of(self, client_->session().value(), 0, hosts_),
                      {.mode = CreateMode::kEphemeral}));
  return {};
}

Result<Barrier::State> Barrier::poll() {
  const ServerId self = settings_->server_id;
  const int64_t session = client_->session().value();
  if (!is_observer(*settings_)) {
    const auto own = TRY(read(self));
    if (!own || own->stat.ephemeral_owner != session) TRY(enter());
  }
  std::map<ServerId, client::Node> nodes;
  std::vector<ServerId> absent;
  std::string owners;
  for (const ServerId voter : voter_ids(settings_->members, self)) {
    auto node = TRY(read(voter));
    if (!node) {
      absent.push_back(voter);
      continue;
    }
    owners += fmt::format("{} {} ", node->stat.ephemeral_owner, node->stat.czxid);
    nodes[voter] = std::move(*node);
  }
  uint64_t attempt = 0;
  std::memcpy(&attempt, tls::hmac_sha256("attempt", owners).data(), sizeof attempt);
  attempt |= 1;

  std::vector<ServerId> unconfirmed;
  std::string own_host;
  for (const auto& [voter, node] : nodes) {
    const std::vector<std::string> lines = split<std::string>(node.bytes(), '\n');
    uint64_t told = 0;
    if (lines.size() < 3 || lines[0] != "voters " + voters_ ||
        !parse_integer(std::string_view(lines[1]).substr(lines[1].find(' ') + 1), told, 16)) {
      return failure(
          ExitCode::kConflict,
          fmt::format("nothing was stopped: server {} was prepared for other voters than "
                      "{}. Make the configuration files agree, and prepare again",
                      voter.value(), voters_));
    }
    if (!tls::are_equal(node.bytes(), text_of(voter, node.stat.ephemeral_owner, told, lines[2]))) {
      return State{0, fmt::format("Server {} has another peer secret. Give all machines the secret "
                                  "of one, with `takeover prepare --secret-file`, and start again.",
                                  voter.value())};
    }
    if (told != attempt) unconfirmed.push_back(voter);
    if (own_host.empty()) own_host = host_in(lines[2], self);
  }
  if (!absent.empty())
    return State{0, "Waiting for `takeover start` on " + servers_text(absent) + "."};
  if (unconfirmed.empty()) return State{attempt, "", own_host};
  if (std::ranges::count(unconfirmed, self) > 0) {
    TRY(client_->set(barrier_path(parent_, self), text_of(self, session, attempt, hosts_)));
  }
  return State{0, "Waiting for " + servers_text(unconfirmed) + " to confirm."};
}

}  // namespace topod::ctl::takeover
