#include "tools/ctl/setup/new_cell.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <filesystem>

#include "server/tls/authority.h"
#include "tools/ctl/reports/no_session.h"
#include "tools/ctl/setup/join_client.h"
#include "tools/ctl/setup/revocations.h"
#include "tools/ctl/setup/running_server.h"
#include "tools/ctl/vitess/registry_sync.h"
#include "tools/ctl/vitess/topology.h"

namespace topod::ctl {

namespace {

constexpr auto kGlobalQuorumWait = std::chrono::minutes(1);

CellPlan plan_of(const Json& json) {
  return {string_of(json, "deployment"), string_of(json, "name"), string_of(json, "servers"),
          string_of(json, "root"), string_of(json, "globalRoot")};
}

// Whether they are the same CA, or one is a successor of the other.
bool are_related(const std::string& one_pem, const std::string& other_pem) {
  const auto one = tls::Authority::parse(one_pem);
  const auto other = tls::Authority::parse(other_pem);
  return one && other &&
         (one->descends_from(*other->trusted().certificates.front()) ||
          other->descends_from(*one->trusted().certificates.front()));
}

void forget_new_cell(const Installation& place) {
  std::error_code ignored;
  std::filesystem::remove(place.new_cell_file(), ignored);
}

}  // namespace

Json CellPlan::to_json() const {
  return {{"deployment", deployment},
          {"name", name},
          {"servers", servers},
          {"root", root},
          {"globalRoot", global_root}};
}

Result<std::optional<NewCell>> NewCell::interrupted(const Installation& place) {
  std::error_code ignored;
  if (!std::filesystem::exists(place.new_cell_file(), ignored)) return std::nullopt;
  const Json saved = Json::parse(TRY(read_file(place.new_cell_file())), nullptr, false);
  NewCell cell;
  cell.plan_ = plan_of(saved);
  cell.id_ = string_of(saved, "id");
  cell.global_servers_ = string_of(saved, "globalServers");
  cell.authority_ = string_of(saved, "authority");
  cell.has_data_ = string_of(saved, "hasData") == "true";
  if (ClusterIdentity::parse(cell.identity().text()).is_cell()) return cell;
  return failure(ExitCode::kFailed,
                 place.new_cell_file() + " is corrupt: delete it, and use a new token");
}

Result<NewCell> NewCell::request(const Installation& place, const std::string& member,
                                 const join::Token& token, const ClusterIdentity& existing) {
  const join::JoinResponse response =
      TRY(request_join(member, token, {.token_id = "", .creates_cell = true}, "",
                       kGlobalQuorumWait))
          .response;
  const auto members = state::parse_configuration(response.members);
  if (response.new_cell.empty() || !members) {
    return failure(ExitCode::kUsage,
                   member + " has not sent a new cell: use a token from topoctl invite --new-cell");
  }
  config::Config ports;
  ports.client_port = response.client_port;
  ports.secure_client_port = response.secure_client_port;
  NewCell cell;
  cell.plan_ = plan_of(Json::parse(response.new_cell, nullptr, false));
  cell.id_ = existing.empty() ? new_identity("", "").id : existing.id;
  cell.global_servers_ = fmt::to_string(fmt::join(client_addresses(ports, *members), ","));
  cell.authority_ = response.authority.reveal();
  if (!existing.empty()) {
    const bool has_name = cell.identity() == existing;
    if (!has_name ||
        !are_related(cell.authority_, read_file(place.authority_file()).value_or(""))) {
      return failure(
          ExitCode::kConflict,
          fmt::format(
              "this machine has a server of {}, but the token is for {}{}. Nothing was changed",
              existing.full_name(), cell.identity().full_name(),
              has_name ? " with another CA" : ""));
    }
  }
  TRY(cell.save(place));
  return cell;
}

Result<void> NewCell::save(const Installation& place) const {
  Json saved = plan_.to_json();
  saved.update({{"id", id_},
                {"globalServers", global_servers_},
                {"authority", authority_},
                {"hasData", has_data_}});
  return place.write(place.new_cell_file(), json_text(saved));
}

Result<void> NewCell::note_data(const Installation& place) {
  has_data_ = true;
  return save(place);
}

Result<Znodes> NewCell::connect_global(const Target& target, const Installation& place) const {
  const auto authority = tls::Authority::parse(authority_);
  if (!authority)
    return failure(ExitCode::kFailed, place.new_cell_file() + " " + authority.error());
  const client::Options options{
      .servers = global_servers_,
      .call_timeout_ms = static_cast<int32_t>(target.timeout_ms()),
      .tls = tls_signed_by(*authority, place.new_cell_file(), tls::Access::kAdmin)};
  auto client = Connections::open(options, no_session);
  if (client) return Znodes(global_servers_, options.tls, true, std::move(*client));
  Failure why = client.error();
  why.what = fmt::format(
      "cell {} is not complete, because the global servers were not reached: {}. Run this "
      "command again, which needs no new token; to give up, delete {}",
      plan_.name, why.what, place.new_cell_file());
  return tl::unexpected(why);
}

Result<join::ClientList> NewCell::claim(const Target& target, const Installation& place) {
  Znodes global = TRY(connect_global(target, place));
  auto claimed = register_cell(global, plan_.name, {plan_.name, id_, plan_.servers}, false);
  if (!claimed && claimed.error().code == ExitCode::kConflict) {
    forget_new_cell(place);
    claimed.error().what +=
        ". Nothing was created. To put this machine into that ensemble, run topoctl "
        "invite on one of its members; to start anew, first run topoctl cells delete";
  }
  TRY(claimed);
  const join::ClientList clients = TRY(read_clients(global));
  authority_ = tls::Authority::parse(authority_)->without_retired(clients.sole_authority).pem();
  join::ClientList revocations;
  revocations.merge_revocations(clients);
  revocations.global_servers = global_servers_;
  return revocations;
}

Result<void> NewCell::publish(const Target& target, const Installation& place) const {
  Znodes global = TRY(connect_global(target, place));
  TRY(create_cell_info(target.console(), global, cell_info_path(plan_.global_root, plan_.name),
                       {{"server_address", plan_.servers}, {"root", plan_.root}}));
  const auto tls =
      tls_signed_by(*tls::Authority::parse(authority_), place.new_cell_file(), tls::Access::kAdmin);
  announce_registry(target, global, plan_.global_root, [&](const auto&, const auto& servers) {
    return client::Options{.servers = servers, .tls = tls};
  });
  forget_new_cell(place);
  return {};
}

}  // namespace topod::ctl
