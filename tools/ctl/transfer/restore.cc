#include "tools/ctl/transfer/restore.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cstdint>
#include <utility>

#include "server/join/client_list.h"
#include "server/join/invitations.h"
#include "server/recovery/rewind.h"
#include "server/state/path.h"
#include "server/state/tree_writer.h"
#include "tools/ctl/base/moments.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/transfer/later_data.h"

namespace topod::ctl {

namespace {

// The later entry of a client wins, so a replaced password stays replaced. No revocation is undone.
void merge_clients(join::ClientList& clients, const join::ClientList& later) {
  for (const auto& [name, client] : later.clients) {
    join::ListedClient& merged = clients.clients[name];
    if (client.revoked_s >= merged.revoked_s) merged = client;
  }
  if (!later.sole_authority.empty()) clients.sole_authority = later.sole_authority;
}

// The new servers have other data directories than the old voters, and their configuration files
// name the members. An invitation may have been used or cancelled after the backup.
void forget_old_ensemble(state::State& state) {
  state.members.clear();
  state.tree.set_data(state.tree.find(state::kConfigPath), std::string_view{});
  state.digest = state::recompute_digest(state);
  const std::string_view invitations = data_at(state, join::kInvitationsPath);
  if (invitations.empty()) return;
  write_system_znode(state, join::kInvitationsPath,
                     join::Invitations::parse(invitations, INT64_MAX).text());
}

}  // namespace

void write_system_znode(state::State& state, std::string_view path, std::string_view data) {
  if (data == data_at(state, path)) return;
  state::TreeWriter writer(state);
  if (const state::NodeSlot slot = state.tree.find(path); slot != state::kNoNode) {
    writer.set_data(slot, data);
    return;
  }
  const state::NodeSlot parent = state.tree.find(state::parent_path(path));
  state::NodeFields above = state.tree.fields(parent);
  if (state.acls.get(above.acl) == state::world_acl(kPermAll)) {
    above.acl = writer.intern(state::world_acl(kPermRead));
    writer.set_fields(parent, above);
  }
  state::NodeFields fields;
  fields.czxid = fields.mzxid = fields.pzxid = state.applied;
  const bool is_public = state::parent_path(path) == state::kConfigPath;
  fields.acl = writer.intern(state::world_acl(is_public ? kPermRead : 0));
  writer.add_child(parent, state::last_component(path), data, fields);
}

Result<RestoreReport> restore_backup(const RestoreSource& source, RestoreTarget destination) {
  LoadedBackup backup = TRY(open_backup(source.backup));
  RestoreReport report{.manifest = backup.manifest, .authorized = {}, .registry = {}};
  if (source.check) TRY(source.check(report.manifest));
  LaterData later;
  if (source.revocations_from.empty()) {
    later = find_later_data(destination.data_dir, backup.tree, source.root);
    if (!source.is_only_voter) later.clients.reset();
  } else {
    later = TRY(read_later_data(source.revocations_from, backup.tree, source.root));
  }
  const RestoreNote note(backup.tree);
  auto& [meta, state] = backup.tree;
  const std::string& id = report.manifest.cluster.id;
  report.registry = later.registry;
  report.unreadable = later.unreadable;
  report.registry.global_id = id;
  if (!later.path.empty()) report.later_sources.push_back(later.path);
  if (source.ask_deployment && !id.empty()) {
    const std::vector<RegistryCopy> copies = source.ask_deployment(state);
    for (const RegistryCopy& copy : copies) report.registry.merge(copy);
    if (!copies.empty())
      report.later_sources.push_back(count_text(copies.size(), "other ensemble"));
  }
  auto clients = join::ClientList::parse(data_at(state, join::kClientsPath));
  if (later.clients) {
    merge_clients(clients, *later.clients);
    write_system_znode(state, join::kClientsPath, clients.text());
  }
  for (const auto& [name, client] : clients.clients) {
    if (client.has_credentials()) report.authorized.push_back(name);
  }
  // An ensemble made by `init` has invitations, and may have got its first client after the backup.
  report.may_lack_revocations = !later.clients && (!clients.clients.empty() ||
                                                   !data_at(state, join::kInvitationsPath).empty());
  forget_old_ensemble(state);
  recovery::rewind(state);
  if (source.is_only_voter) state.feature_level = state::kFeatureLevel;

  // The backups and old data of different members may differ in time and accepted epoch, so these
  // must not change the tree. They only raise the epoch of the first leader.
  const Epoch last = epoch_of(meta.zxid);
  const auto time = parse_time(report.manifest.time);
  uint32_t used =
      std::max(meta.accepted_epoch, last).value() + epochs_since(time ? time->seconds * 1'000 : 0);
  used = std::max({used, later.epoch.value(), report.registry.epochs[id], note.next_epoch()});
  TRY(make_data_dir(std::move(destination), state, used - last.value()));
  note.record(used);
  return report;
}

Json to_json(const RestoreReport& report) {
  Json json = to_json(report.manifest);
  json["authorizedClients"] = report.authorized;
  json["mayLackRevocations"] = report.may_lack_revocations;
  return json;
}

Result<void> must_be_same_cluster(Console& console, const std::string& source,
                                  const ClusterIdentity& of_source, Znodes& destination,
                                  bool is_allowed, const char* advice) {
  if (of_source.empty()) return {};
  const ClusterIdentity of_target = TRY(read_identity(destination));
  if (of_target.id == of_source.id) return {};
  const std::string what =
      fmt::format("{} is from {}, but {} belongs to {}", source, name_beside(of_source, of_target),
                  destination.addresses(), name_beside(of_target, of_source));
  if (!is_allowed && !of_target.empty()) {
    return failure(ExitCode::kConflict, "nothing was changed: " + what + ". " + advice);
  }
  console.warn(what);
  return {};
}

void print_restore_notes(Console& console, const RestoreReport& report) {
  if (!report.later_sources.empty()) {
    console.note(
        fmt::format("The restore also consulted {}. Later writes of clients were not restored.",
                    fmt::join(report.later_sources, " and ")));
  }
  if (!report.unreadable.empty()) {
    console.warn(
        "the old data in " + report.unreadable +
        ". If the ensemble was already restored once after this backup, its zxids may now be lower "
        "than before: restart all clients, and reset their stored fencing tokens");
  }
  if (!report.may_lack_revocations) return;
  if (!report.manifest.cluster.empty()) {
    return console.warn("clients that were revoked after " + report.manifest.time +
                        " are accepted until `topoctl cells sync` has run, which global members do "
                        "every minute. Repeat any later `topoctl rekey --finish`");
  }
  const std::string names =
      report.authorized.empty() ? "none" : fmt::to_string(fmt::join(report.authorized, ", "));
  console.warn("the backup does not know revocations made after " + report.manifest.time +
               ". Authorized clients: " + names +
               ". Repeat any later `topoctl client NAME --revoke` and `topoctl rekey --finish`, "
               "or restore with --revocations-from and the old data directory");
}

}  // namespace topod::ctl
