#include "server/app/member_links.h"

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <utility>

#include "server/admin/members_in_file.h"
#include "server/app/options.h"
#include "server/config/peer_trust.h"
#include "server/net/listening_socket.h"
#include "server/recovery/lost_data.h"
#include "server/replica/known_members.h"
#include "server/state/configuration.h"
#include "server/system/clock.h"
#include "server/system/logging.h"
#include "storage/descriptors.h"

namespace topod::server {

namespace {

constexpr const char* kPart = "peer";
// A port that is taken is tried again after this time.
constexpr int64_t kOpenAgainMs = 10'000;
// The exit status for damaged data, after which the service manager does not restart the server.
constexpr int kExitCopy = 3;

const state::ConfiguredMember* find(const std::vector<state::ConfiguredMember>& members,
                                    ServerId id) {
  const auto found = std::find_if(members.begin(), members.end(),
                                  [&](const auto& member) { return member.id == id; });
  return found == members.end() ? nullptr : &*found;
}

// With all addresses of each, in the order in which they come.
std::vector<net::PeerMember> peers_among(const std::vector<state::ConfiguredMember>& members,
                                         ServerId self, const std::set<ServerId>& departed) {
  std::vector<net::PeerMember> peers;
  for (const state::ConfiguredMember& member : members) {
    if (member.id == self) continue;
    auto place = std::find_if(peers.begin(), peers.end(),
                              [&](const net::PeerMember& each) { return each.id == member.id; });
    if (place == peers.end())
      place = peers.insert(place, {member.id, {}, departed.contains(member.id)});
    for (HostPort& address : quorum_addresses(member)) {
      std::vector<HostPort>& addresses = place->addresses;
      const bool is_known =
          std::find(addresses.begin(), addresses.end(), address) != addresses.end();
      if (!is_known) addresses.push_back(std::move(address));
    }
  }
  return peers;
}

std::string ids_of(const std::vector<state::ConfiguredMember>& members) {
  std::string ids;
  for (const state::ConfiguredMember& member : members) {
    ids += (ids.empty() ? "" : ",") + std::to_string(member.id.value());
  }
  return ids;
}

Result<std::vector<HostPort>> places_of(std::vector<HostPort> addresses) {
  for (HostPort& address : addresses) address = TRY(net::listening_place(address));
  return addresses;
}

}  // namespace

// ---- the port --------------------------------------------------------------------------------

Result<> MemberLinks::open(std::vector<HostPort> addresses) {
  net::PeerOptions options = peer_options(config_, identity_);
  options.listen = std::move(addresses);
  options.secrets = credentials_.peer_secrets();
  options.door = [this](net::PeerLink& link, std::string_view request) {
    join_service_.join_requested(link.shared_from_this(), request, mesh_->keys().secrets().own);
  };
  options.called_a_copy = [this](const std::string& why) { end_as_copy(why); };
  auto mesh = std::make_unique<net::PeerMesh>(io_, std::move(options), entropy_);
  TRY(mesh->listen());
  mesh_ = std::move(mesh);
  credentials_.watch_peer_keys(*mesh_);
  return {};
}

Result<> MemberLinks::listen(const storage::DirectoryIdentity& identity) {
  identity_ = identity;
  members_may_change_ = config::members_may_change(config_);
  if (config_.members.size() < 2) return {};
  return open(listen_addresses(config_, *config::find_self(config_)));
}

void MemberLinks::connect(Parts parts) {
  parts_.emplace(parts);
  if (!mesh_) return;
  snapshots_ = std::make_unique<loop::SnapshotAdapter>(
      io_, parts.loop.peer_channels(), parts.tree, parts.log, config_,
      loop::SnapshotAdapter::Events{
          .sent = [this](LinkId link, Zxid zxid,
                         bool ok) { parts_->loop.snapshot_sent(link, zxid, ok); },
          .received =
              [this](LinkId link, replica::ReceivedSnapshot snapshot) {
                parts_->loop.snapshot_received(link, std::move(snapshot));
              },
          .memory = [this] { return parts_->administration.stats().memory; }});
  parts.loop.set_peers(*mesh_, *snapshots_);
  parts.administration.set_peers(*mesh_, parts.loop.peer_channels(), *snapshots_);
}

void MemberLinks::start(const replica::Replica& replica) {
  has_started_ = true;
  if (members_may_change_) follow(replica);
  introduce(replica);
  if (mesh_) mesh_->start(parts_->loop);
}

// Of a server that was alone when it started.
void MemberLinks::open_late(const replica::Replica& replica) {
  const int64_t now_ms = system::monotonic_ms();
  const bool is_news = replica.zab().members_revision() != followed_;
  const bool is_looked_up = places_.valid();
  if (now_ms < open_due_ms_ && !is_news && !is_looked_up) return;
  if (is_looked_up && places_.wait_for(std::chrono::seconds(0)) != std::future_status::ready)
    return;
  open_due_ms_ = now_ms + kOpenAgainMs;
  const state::Configuration agreed = state::configuration_of(replica.state());
  const state::ConfiguredMember* self = config::find_self(config_);
  if (self == nullptr) self = find(agreed.members, config_.server_id);
  if (self == nullptr && agreed.members.size() < 2) return;
  const bool is_local =
      self != nullptr && std::all_of(self->addresses.begin(), self->addresses.end(),
                                     [](const auto& each) { return is_loopback(each.host); });
  std::string trouble;
  if (self == nullptr) {
    trouble = "this server is not a member, and its configuration has no entry server." +
              std::to_string(config_.server_id.value()) + " with its address";
  } else if (!config::has_peer_auth_policy(config_) && !is_local) {
    trouble = "a peerSecretFile is required to authenticate them";
  } else if (!is_looked_up) {
    // A name server that does not answer must not hold up the clients.
    places_ = resolver_.emplace("resolver").submit([addresses = listen_addresses(config_, *self)] {
      return places_of(addresses);
    });
    return;
  } else if (const auto opened = places_.get().and_then(
                 [this](const std::vector<HostPort>& places) { return open(places); });
             !opened) {
    trouble = opened.error().what;
  } else {
    resolver_.reset();
    connect(*parts_);
    followed_ = 0;
    start(replica);
  }
  if (!trouble.empty() && trouble != told_trouble_) {
    // Most single servers stay alone.
    const auto level =
        agreed.members.size() > 1 ? system::LogLevel::kWarn : system::LogLevel::kInfo;
    system::log(level, kPart, "cannot connect to other servers", {{"why", trouble}});
  }
  told_trouble_ = std::move(trouble);
}

// There is no orderly stop: this process must not send another vote or acknowledgement.
void MemberLinks::end_as_copy(const std::string& why) {
  storage::stop_waiting_for_descriptors();
  parts_->log.stop();
  const auto renounced =
      recovery::renounce_copy(config_, storage::posix_file_system(), *parts_->dir, entropy_, why);
  if (!renounced) {
    system::log_error(kPart, "cannot mark the data directory as a copy: do not start it again",
                      {{"why", renounced.error().text()}});
  }
  system::log(system::Event::kFatal, system::LogLevel::kError, kPart,
              "this server is a copy of a running member: it gives up its vote and exits",
              {{"why", why}, {"advice", recovery::advice_for_copy(config_)}});
  std::_Exit(kExitCopy);
}

// ---- whom to link with -----------------------------------------------------------------------

void MemberLinks::end_turn(const replica::Replica& replica) {
  if (mesh_) mesh_->flush();
  if (has_started_ && members_may_change_) follow(replica);
}

void MemberLinks::follow(const replica::Replica& replica) {
  if (replica::is_catching_up(replica)) return;
  const zab::Membership& membership = replica.zab().membership();
  if (replica.zab().members_revision() == followed_) return;
  followed_ = replica.zab().members_revision();
  departed_ = replica::departed_servers(replica, config_.members, config_.begins_empty);
  if (membership.has_configuration()) {
    const state::Configuration agreed = state::configuration_of(replica.state());
    tell_role(agreed);
    tell_about_file(agreed);
  }
  // Until then the file says it all.
  if (!mesh_ || (!membership.has_configuration() && replica.zab().server_lines().empty())) return;
  mesh_->require_level(state::kConfigurationLevel);
  mesh_->set_members(
      peers_among(replica::known_members(replica, config_.members), config_.server_id, departed_));
}

void MemberLinks::tell_role(const state::Configuration& agreed) {
  const state::ConfiguredMember* self = find(agreed.members, config_.server_id);
  const bool is_guest = self == nullptr;
  const char* role = is_guest                                     ? "guest"
                     : self->role == state::MemberRole::kObserver ? "observer"
                                                                  : "voter";
  if (told_role_ == role) return;
  const bool was_member = !told_role_.empty() && told_role_ != "guest";
  told_role_ = role;
  system::log_info("ensemble",
                   !is_guest    ? "this server is a member"
                   : was_member ? "this server was removed from its ensemble: it keeps serving as "
                                  "a non-member replica, and can be stopped"
                                : "this server is not a member: it runs as a non-member replica "
                                  "until you add it with topoctl member add",
                   {{"role", role}, {"members", ids_of(agreed.members)}});
}

void MemberLinks::tell_about_file(const state::Configuration& agreed) {
  const std::string differing =
      admin::text_of_ids(admin::differences_in(config_, agreed.members).all());
  if (std::exchange(told_differing_, differing) != differing && !differing.empty() &&
      !config_.members.empty()) {
    system::log_info("ensemble",
                     "the configuration file lists other members than the stored membership, which "
                     "takes precedence",
                     {{"file", ids_of(config_.members)},
                      {"members", ids_of(agreed.members)},
                      {"differsIn", differing}});
  }
  if (!admin::would_begin_empty(config_, agreed.members)) return;
  warn_once(
      "with this configuration the server would start with an empty tree if it lost its disk: set "
      "beginsEmpty=false");
}

void MemberLinks::tell_about_data(const zab::Zab& zab) {
  const zab::Bootstrap& bootstrap = zab.bootstrap();
  if (bootstrap.is_given_up()) {
    warn_once(
        "this server has stopped serving: its ensemble was replaced through topoctl member "
        "recover. It can join the new one with an empty data directory");
  } else if (bootstrap.is_missed()) {
    warn_once(
        "the data directory is empty, but an existing ensemble knows this server: waiting for its "
        "voters instead of bootstrapping a new tree");
  } else if (bootstrap.seeks_lost_data() && !config_.begins_empty) {
    // A server that joins is empty too, but finds its ensemble at once.
    if (std::chrono::steady_clock::now() - created_ < std::chrono::seconds(5)) return;
    warn_once(
        "still waiting for members with data. Start them, mount this server's disk, or restore a "
        "backup");
  } else if (bootstrap.awaits_answers()) {
    warn_once(
        "this server has data from when it was standalone: it serves once all other configured "
        "voters confirm that they have no data");
  } else if (!members_may_change_ && zab.membership().differs()) {
    warn_once(
        "the configuration file lists other voters, weights or groups than the stored membership, "
        "which takes precedence. Membership changes need featureLevelMax=2 or higher");
  }
}

void MemberLinks::warn_once(std::string_view what) {
  if (!warned_.insert(what).second) return;
  system::log_warn("ensemble", what, {{"dataDir", config_.data_dir}});
}

// What this server says of itself in handshakes.
void MemberLinks::introduce(const replica::Replica& replica) {
  if (!mesh_) return;
  const zab::Membership& membership = replica.zab().membership();
  // Members of the ensemble that was given up must get far enough to be told so.
  mesh_->set_ensemble(membership.ensemble(),
                      membership.votes() && !replica.zab().bootstrap().is_successor());
  if (membership.has_founders()) mesh_->compare_no_voters();
}

void MemberLinks::tick(const replica::Replica& replica) {
  if (has_started_ && !mesh_ && members_may_change_) open_late(replica);
  if (departed_ != replica::departed_servers(replica, config_.members, config_.begins_empty)) {
    followed_ = 0;
  }
  tell_about_data(replica.zab());
  introduce(replica);
  if (mesh_) mesh_->set_leader(replica.zab().leader());
}

void MemberLinks::stop() {
  if (!mesh_) return;
  mesh_->flush();
  snapshots_->stop();  // before the links end: it lets go of the trees that it reads for them
  mesh_->stop();
  join_service_.stop();
}

}  // namespace topod::server
