#include "tools/ctl/takeover/voters.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <future>

#include <asio/connect.hpp>
#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>

#include "server/config/machine.h"
#include "server/zab/quorum.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/reports/fetch.h"

namespace topod::ctl::takeover {

namespace {

constexpr auto kProbeTimeout = std::chrono::milliseconds(500);

std::vector<zab::Voter> voters_among(const Members& members, ServerId self) {
  std::vector<zab::Voter> voters;
  for (const state::ConfiguredMember& member : members) {
    if (member.role == state::MemberRole::kObserver) continue;
    voters.push_back({member.id, member.weight, member.group.value_or(0)});
  }
  return members.empty() ? std::vector<zab::Voter>{{self}} : voters;
}

Product product_at(const state::PeerAddress& address) {
  const bool elects = accepts_connections({address.host, std::to_string(address.election_port)});
  const bool leads = accepts_connections({address.host, std::to_string(address.quorum_port)});
  if (elects) return leads ? Product::kZookeeperLeader : Product::kZookeeper;
  return leads ? Product::kTopod : Product::kNone;
}

}  // namespace

std::string voters_text(const Members& members, ServerId self) {
  std::vector<std::string> parts;
  for (const zab::Voter& voter : voters_among(members, self)) {
    parts.push_back(std::to_string(voter.id.value()));
    if (voter.group != 0) parts.back() += fmt::format(" in group {}", voter.group);
    if (voter.weight != 1) parts.back() += fmt::format(" with weight {}", voter.weight);
  }
  return fmt::to_string(fmt::join(parts, ", "));
}

std::vector<ServerId> voter_ids(const Members& members, ServerId self) {
  std::vector<ServerId> ids;
  for (const zab::Voter& voter : voters_among(members, self)) ids.push_back(voter.id);
  return ids;
}

bool is_observer(const config::Config& settings) {
  return std::ranges::count(voter_ids(settings.members, settings.server_id), settings.server_id) ==
         0;
}

std::vector<ServerId> moved_servers(const Members& now, const Members& before) {
  std::vector<ServerId> ids;
  for (const state::ConfiguredMember& member : now) {
    const auto earlier = std::ranges::find(before, member.id, &state::ConfiguredMember::id);
    if (earlier == before.end()) continue;
    const state::PeerAddress& one = member.addresses.front();
    const state::PeerAddress& other = earlier->addresses.front();
    const bool has_same_host = equal_ignoring_case(one.host, other.host) ||
                               is_any_address(one.host) || is_any_address(other.host);
    if (!has_same_host || one.quorum_port != other.quorum_port) ids.push_back(member.id);
  }
  return ids;
}

OtherVoters::OtherVoters(const config::Config& settings) : settings_(settings) {
  std::map<ServerId, std::future<Product>> probes;
  for (const state::ConfiguredMember& member : settings.members) {
    if (member.id == settings.server_id || member.role == state::MemberRole::kObserver) continue;
    probes[member.id] = std::async(std::launch::async, product_at, member.addresses.front());
  }
  for (auto& [id, probe] : probes) products_[id] = probe.get();
}

bool OtherVoters::run_topod() const {
  return zab::Quorum(voters_among(settings_.members, settings_.server_id))
      .reached([&](ServerId id) {
        return id != settings_.server_id && products_.at(id) == Product::kTopod;
      });
}

bool OtherVoters::complete_zookeeper() const {
  return zab::Quorum(voters_among(settings_.members, settings_.server_id))
      .reached([&](ServerId id) {
        return id == settings_.server_id || products_.at(id) >= Product::kZookeeper;
      });
}

bool OtherVoters::have_zookeeper_leader() const {
  return std::ranges::any_of(
      products_, [](const auto& one) { return one.second == Product::kZookeeperLeader; });
}

std::vector<ServerId> OtherVoters::without_zookeeper() const {
  std::vector<ServerId> ids;
  for (const auto& [id, product] : products_) {
    if (product < Product::kZookeeper) ids.push_back(id);
  }
  return ids;
}

bool accepts_connections(const client::Address& address) {
  asio::io_context io;
  asio::error_code error;
  const auto endpoints = asio::ip::tcp::resolver(io).resolve(address.host, address.port, {}, error);
  asio::ip::tcp::socket socket(io);
  bool is_accepted = false;
  asio::async_connect(socket, endpoints,
                      [&](const asio::error_code& result, const auto&) { is_accepted = !result; });
  io.run_for(kProbeTimeout);
  return is_accepted;
}

client::Address own_client_address(const config::Config& settings, bool is_secure) {
  const bool has_own_port =
      settings.client_port < 0 || (is_secure && settings.secure_client_port >= 0);
  const std::string& bound =
      has_own_port ? settings.secure_client_address : settings.client_address;
  const std::string port =
      std::to_string(has_own_port ? settings.secure_client_port : settings.client_port);
  if (!bound.empty() && !is_any_address(bound)) return {bound, port};
  if (!is_secure && !has_own_port) return {"127.0.0.1", port};
  // The certificate names the host as the others know it.
  const state::ConfiguredMember* self = config::find_self(settings);
  const bool is_named = self != nullptr && !is_any_address(self->addresses.front().host);
  return {is_named ? self->addresses.front().host : config::machine_name(), port};
}

bool serves(const client::Address& address, const client::Tls* tls) {
  return ask_member(address, {2'000, tls}, UpTo::kState).has_leader();
}

}  // namespace topod::ctl::takeover
