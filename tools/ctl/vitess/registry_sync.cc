#include "tools/ctl/vitess/registry_sync.h"

#include <future>
#include <set>

#include "server/join/client_list.h"
#include "server/state/rewind_mark.h"
#include "tools/ctl/archive/backup.h"
#include "tools/ctl/base/message.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/clusters.h"
#include "tools/ctl/cli/super_znode.h"
#include "tools/ctl/vitess/topology.h"

namespace topod::ctl {

namespace {

Result<RegistryCopy> read_registry_copy(Znodes& znodes) {
  return read_super_znode(znodes, kRegistryCopyPath).map(RegistryCopy::parse);
}

Result<void> write_registry_copy(Znodes& znodes, const RegistryCopy& copy) {
  return change_public_znode(znodes, kRegistryCopyPath,
                             [&](std::string_view) { return copy.text(); });
}

// Returns the registry of the global ensemble with the records of its cells, but without epochs.
Result<RegistryCopy> copy_registry(Znodes& global, const std::string& root) {
  RegistryCopy copy;
  copy.global_id = TRY(read_identity(global)).id;
  if (const auto mark = TRY(global.exists(std::string(state::kRestoredPath)))) {
    copy.zxid = copy.restore = mark->pzxid;
  }
  if (const auto registry = TRY(global.get_if_there(std::string(kRegistryPath)))) {
    copy.zxid = std::max(copy.zxid, registry->stat.mzxid);
    copy.cells = parse_registry(registry->bytes());
  }
  // Any client can write a record, and must not be able to make the copy too large to store.
  constexpr size_t kRecordBytesMax = 4'096;
  for (const auto& [cell, entry] : copy.cells) {
    const auto record = TRY(global.get_if_there(cell_info_path(root, cell)));
    if (record && record->bytes().size() <= kRecordBytesMax) copy.records[cell] = record->bytes();
  }
  return copy;
}

Result<void> recover_cell(const Target& target, Znodes& global, const RegistryCopy& later,
                          const std::string& cell) {
  // The record comes first, so that the next run completes an interrupted one.
  const std::string path = cell_info_path(TRY(target.root()), cell);
  if (later.records.contains(cell) && !TRY(global.is_there(path))) {
    const auto record = decode_record("CellInfo", later.records.at(cell));
    if (record) TRY(create_cell_info(target.console(), global, path, *record));
  }
  TRY(register_cell(global, cell, later.cells.at(cell), /*may_move=*/true));
  target.console().note("Cell " + cell + " is newer than the backup, and was registered again.");
  return {};
}

}  // namespace

std::vector<RegistryCopy> ask_other_ensembles(const Target& target, const state::State& backup,
                                              const std::shared_ptr<client::Tls>& tls) {
  const ClusterIdentity own = ClusterIdentity::of(backup);
  std::set<std::string> others;
  if (own.is_cell()) {
    others.insert(join::ClientList::parse(data_at(backup, join::kClientsPath)).global_servers);
  }
  for (const auto& [cell, entry] :
       parse_registry(data_at(backup, own.is_cell() ? kRegistryCopyPath : kRegistryPath))) {
    if (entry.id != own.id) others.insert(entry.servers);
  }
  others.erase("");
  const auto ask = [&](const std::string& servers) -> Result<RegistryCopy> {
    client::Options options{.servers = servers,
                            .call_timeout_ms = static_cast<int32_t>(target.timeout_ms()),
                            .tls = tls};
    options.fails_if_all_down = true;
    Znodes znodes(servers, tls, true, TRY(Connections::open(options)));
    return read_registry_copy(znodes);
  };
  std::vector<std::future<Result<RegistryCopy>>> answers;
  answers.reserve(others.size());
  for (const auto& servers : others)
    answers.push_back(std::async(std::launch::async, ask, servers));
  std::vector<RegistryCopy> copies;
  for (auto& answer : answers) {
    if (auto copy = answer.get()) copies.push_back(std::move(*copy));
  }
  return copies;
}

void announce_registry(const Target& target, Znodes& global, const std::string& root,
                       const CellSessionOptions& options_of) {
  const auto present = copy_registry(global, root);
  const auto own = read_registry_copy(global);
  // After a restore, the copies must stay until their cells have been recovered.
  if (!present || !own || own->restore != present->restore) return;
  const auto announce = [&](client::Options options, const std::string& id) -> Result<void> {
    options.call_timeout_ms = static_cast<int32_t>(target.short_timeout_ms());
    options.fails_if_all_down = true;
    Znodes cell(options.servers, options.tls, true, TRY(Connections::open(options)));
    if (TRY(read_identity(cell)).id != id) return {};
    RegistryCopy copy = *present;
    copy.epochs = TRY(read_registry_copy(cell)).epochs;
    return write_registry_copy(cell, copy);
  };
  std::vector<std::future<Result<void>>> running;
  for (const auto& [cell, entry] : present->cells) {
    const auto options = options_of(cell, entry.servers);
    if (options) running.push_back(std::async(std::launch::async, announce, *options, entry.id));
  }
  for (const auto& one : running) one.wait();
}

Result<void> recover_cells(const Target& target, Znodes& global, RegistryCopy later) {
  const std::string root = TRY(target.root());
  const int64_t handled_restore = TRY(read_registry_copy(global)).restore;
  const RegistryCopy present = TRY(copy_registry(global, root));
  const auto from = TRY(global.get_if_there(join_path(state::kRestoredPath, "from")));
  if (!from || handled_restore == present.restore ||
      later.zxid <= parse_number(from->bytes()).value_or(INT64_MAX)) {
    return {};
  }
  // An entry that an operator has corrected since the restore is newer than any copy.
  const bool is_untouched = present.zxid == present.restore;
  for (const auto& [cell, entry] : later.cells) {
    Result<void> recovered;
    if (!present.cells.contains(cell)) {
      recovered = recover_cell(target, global, later, cell);
    } else if (is_untouched) {
      recovered = register_cell(global, cell, entry, /*may_move=*/true).map([](bool) {});
    }
    if (recovered) continue;
    if (recovered.error().code != ExitCode::kConflict) return recovered;
    target.console().warn("cell " + cell + " was not registered again: " + recovered.error().what);
  }
  later.restore = present.restore;
  return write_registry_copy(global, later);
}

Result<bool> sync_registry_copies(const Target& target,
                                  const std::vector<std::string>& unreachable) {
  const Deployment& deployment = *TRY(target.deployment());
  if (deployment.is_cached || !deployment.identity.is_global()) return false;
  auto clusters = TRY(find_clusters(target));
  std::erase_if(clusters,
                [&](const Cluster& one) { return std::ranges::count(unreachable, one.name) > 0; });
  const auto copies = for_each_cluster(clusters, [](Cluster& one) -> Result<RegistryCopy> {
    Znodes& znodes = *TRY(one.target.znodes());
    RegistryCopy copy = TRY(read_registry_copy(znodes));
    const client::Reply reply = TRY(znodes.call(client::exists_request("/")));
    copy.epochs[one.identity.id] = epoch_of(reply.zxid).value();
    return copy;
  });
  // Until a cell has answered, a restored global ensemble must not count as recovered.
  if (std::ranges::count_if(copies, [](const auto& one) { return one.has_value(); }) < 2) {
    return false;
  }
  RegistryCopy known;
  known.global_id = deployment.identity.id;
  for (const auto& copy : copies) {
    if (copy) known.merge(*copy);
  }
  Znodes& global = *TRY(target.global());
  TRY(recover_cells(target, global, known));
  const std::string root = TRY(target.root());
  RegistryCopy present = TRY(copy_registry(global, root));
  present.epochs = known.epochs;
  for (size_t i = 0; i < clusters.size(); ++i) {
    if (!copies[i]) continue;
    const auto written = write_registry_copy(*TRY(clusters[i].target.znodes()), present);
    if (written) continue;
    target.console().warn(clusters[i].name +
                          " did not get a copy of the registry: " + written.error().what);
  }
  return present.cells != deployment.cells;
}

}  // namespace topod::ctl
