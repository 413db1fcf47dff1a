#include "server/recovery/lost_data.h"

#include <algorithm>
#include <optional>

#include "proto/base/mutants.h"
#include "proto/entry.pb.h"
#include "proto/instance.h"
#include "server/recovery/log_place.h"
#include "server/recovery/open_directory.h"
#include "server/recovery/stored_tree.h"
#include "server/state/configuration.h"
#include "server/system/entropy.h"
#include "server/system/logging.h"
#include "storage/atomic_file.h"
#include "storage/wal/log_recovery.h"
#include "storage/wal/log_segment.h"

namespace topod::recovery {

namespace {

constexpr const char* kCopiedName = "copied";

Result<> move_log(storage::FileSystem& files, const std::string& from, const std::string& to) {
  TRY(files.make_dir(to));
  const auto exists = TRY(files.exists(from));
  if (!exists) return {};
  const auto names = TRY(files.list(from));
  for (const std::string& name : names) {
    // The folder may hold other things, or be the data directory itself.
    if (!storage::segment_number(name) && name != storage::kSpareName) continue;
    TRY(files.rename(from + "/" + name, to + "/" + name));
  }
  for (const std::string& folder : {to, from}) TRY(files.sync_dir(folder));
  return {};
}

// The log may be on another disk, and stays there.
Result<> set_aside_log(const config::Config& config, storage::FileSystem& log_files,
                       const std::string& wal_path, const std::string& aside) {
  if (config.log_dir.empty()) return move_log(log_files, wal_path, aside + "/wal");
  TRY(log_files.make_dir(config.log_dir));
  const auto log_aside = TRY(storage::make_damaged_folder(log_files, config.log_dir));
  const auto kept = storage::DataDir::open_existing(storage::posix_file_system(), aside);
  // Without a tree or a name it is no data directory, and the log is all there is.
  const bool is_nothing = !kept && kept.error().kind == Error::kMissing;
  if (!kept && !is_nothing) return tl::unexpected(kept.error());
  if (kept) TRY(kept->note_log_path(log_aside));
  return move_log(log_files, config.log_dir, log_aside);
}

// Who votes, as the last readable FOUNDING tells; nothing: no log can be read.
std::optional<entry::Founding> logged_founding(const std::string& log_dir,
                                               storage::FileSystem& log_files,
                                               const storage::DirectoryIdentity& identity) {
  const auto scan = storage::scan_log(log_files, log_dir, {identity.instance, identity.server}, {});
  if (!scan) return std::nullopt;
  // The voters may have changed since what is damaged was written.
  const bool is_behind = scan->damage && !scan->damage->founding_behind.empty();
  const std::string& last = is_behind ? scan->damage->founding_behind : scan->contents.founding();
  entry::Founding founding;
  if (!founding.ParseFromString(last) || founding.ensemble() == 0) return std::nullopt;
  return founding;
}

// The same of the stored tree, which has outlived the log.
bool tree_tells_of_others(const config::Config& config, storage::FileSystem& log_files,
                          const storage::DataDir& dir) {
  const auto generation = current_generation(dir, log_files, log_folder(config));
  if (!generation || !*generation) return false;
  const auto tree = load_stored_tree(dir.tree_path(**generation));
  if (!tree) return false;
  // It came to join others, and has stored nothing of theirs yet.
  if (tree->state.applied == Zxid() && dir.identity().replaces_lost) return true;
  const state::Configuration agreed = state::configuration_of(tree->state);
  return std::any_of(
      agreed.members.begin(), agreed.members.end(), [&](const state::ConfiguredMember& member) {
        return member.id != config.server_id && member.role == state::MemberRole::kParticipant;
      });
}

// Into the folder `aside`.
Result<> move_data(const config::Config& config, storage::FileSystem& log_files,
                   storage::DataDir& dir, const storage::DirectoryIdentity& fresh,
                   const std::string& aside) {
  storage::FileSystem& files = storage::posix_file_system();
  if (dir.is_identified()) TRY(storage::name_owner(files, aside, dir.identity()));
  // First the identity: if a crash interrupts the rest, the others must not count votes of a
  // server that no longer knows its promises.
  TRY(dir.replace_identity(fresh));
  const auto generations = TRY(dir.generations());
  for (const uint64_t generation : generations) {
    TRY(files.rename(dir.tree_path(generation), storage::tree_path(aside, generation)));
  }
  // The history may be missing, and no start depends on it.
  const std::string history = "/" + std::string(storage::kHistoryName);
  static_cast<void>(files.rename(dir.path() + history, aside + history));
  for (const std::string& folder : {aside, dir.path()}) TRY(files.sync_dir(folder));
  return set_aside_log(config, log_files, dir.wal_path(), aside);
}

}  // namespace

bool waits_for_others(const storage::DataDir& dir) {
  const auto generations = dir.generations();
  return dir.identity().replaces_lost && generations && generations->empty();
}

bool others_have_data(const config::Config& config, storage::FileSystem& log_files,
                      const storage::DataDir& dir) {
  const auto founding = logged_founding(log_folder(config), log_files, dir.identity());
  if (!founding) {
    if (has_other_voters(config) || tree_tells_of_others(config, log_files, dir)) return true;
    return waits_for_others(dir);
  }
  return std::any_of(founding->voters().begin(), founding->voters().end(),
                     [&](const auto& voter) { return voter.server() != config.server_id.value(); });
}

entry::Founding founding_alone(const storage::DirectoryIdentity& identity, EnsembleId ensemble) {
  entry::Founding founding;
  founding.set_ensemble(ensemble.value());
  entry::Founding::Voter& self = *founding.add_voters();
  self.set_server(identity.server.value());
  self.set_weight(1);
  self.set_instance(to_bytes(identity.instance));
  return founding;
}

storage::DirectoryIdentity fresh_identity(ServerId server, system::Entropy& entropy) {
  storage::DirectoryIdentity fresh;
  fresh.server = server;
  entropy.fill(fresh.instance);
  fresh.ensemble = EnsembleId(entropy.number());
  return fresh;
}

Result<> begin_anew(const config::Config& config, storage::FileSystem& log_files,
                    storage::DataDir& dir, system::Entropy& entropy, const std::string& why) {
  if (config.members.empty()) {
    return failure(why + ". The other members have this data, but the address where " +
                   "they reach this server was stored only in the corrupt files: add its server." +
                   std::to_string(config.server_id.value()) +
                   " entry to the configuration, and it will sync from them");
  }
  storage::FileSystem& files = storage::posix_file_system();
  const auto aside = TRY(storage::make_damaged_folder(files, dir.path()));
  system::log(system::Event::kDamage, system::LogLevel::kError, "start",
              "this server has lost its stored data. The remaining files were moved aside; it "
              "starts empty, and votes again once it has synced from the other members",
              {{"why", why}, {"kept", aside}});
  storage::DirectoryIdentity fresh = fresh_identity(config.server_id, entropy);
  fresh.replaces_lost = true;
  return move_data(config, log_files, dir, fresh, aside);
}

Result<std::string> put_aside(const config::Config& config, storage::FileSystem& log_files,
                              storage::DataDir& dir, const storage::DirectoryIdentity& fresh) {
  auto aside = TRY(storage::make_damaged_folder(storage::posix_file_system(), dir.path()));
  TRY(move_data(config, log_files, dir, fresh, aside));
  return aside;
}

Result<> renounce_copy(const config::Config& config, storage::FileSystem& log_files,
                       storage::DataDir& dir, system::Entropy& entropy, const std::string& why) {
  if (MUTANT(CopyForgotten)) return {};
  TRY(storage::replace_small_file(storage::posix_file_system(), dir.path(), kCopiedName,
                                  why + "\n"));
  storage::DirectoryIdentity fresh = fresh_identity(config.server_id, entropy);
  fresh.replaces_lost = true;
  TRY(put_aside(config, log_files, dir, fresh));
  return {};
}

Result<> refuse_copy(const config::Config& config) {
  const auto is_copy =
      TRY(storage::posix_file_system().exists(config.data_dir + "/" + kCopiedName));
  if (!is_copy) return {};
  return damaged(config.data_dir +
                 " is a copy of the data directory of a running member, and has given up its "
                 "vote. " +
                 advice_for_copy(config));
}

std::string advice_for_copy(const config::Config& config) {
  return "To use this machine, empty " + config.data_dir +
         " and add it to the ensemble as a new server, with its own id";
}

Result<> renounce_empty_identity(const config::Config& config, storage::FileSystem& log_files,
                                 storage::DataDir& dir, system::Entropy& entropy) {
  if (dir.was_created()) return {};
  const auto generations = TRY(dir.generations());
  if (!generations.empty()) return {};
  const auto has_log = TRY(holds_log(log_files, log_folder(config)));
  if (has_log) return {};
  storage::DirectoryIdentity fresh = fresh_identity(config.server_id, entropy);
  fresh.replaces_lost =
      dir.identity().replaces_lost || !dir.is_identified() || !config.begins_empty;
  return dir.replace_identity(fresh);
}

Result<> refuse_emptied(const config::Config& config, storage::FileSystem& log_files,
                        const storage::DataDir& dir) {
  if (dir.was_created()) return {};
  const auto generations = TRY(dir.generations());
  const std::string log_dir = log_folder(config);
  const auto has_log = TRY(holds_log(log_files, log_dir));
  if (!generations.empty() || has_log) return {};
  // The first start names the owner of the log's folder when it has made a tree and a log.
  const std::string place = storage::absolute_path(log_dir);
  const bool is_same_folder = place == storage::absolute_path(dir.path());
  const auto owner = storage::read_identity(log_files, log_dir);
  const bool is_named =
      is_same_folder ? TRY(dir.log_path()) == place : !owner || owner->has_value();
  const bool is_interrupted_creation = dir.is_identified() && !is_named;
  if (is_interrupted_creation) return {};
  return damaged("the on-disk database is missing from " + dir.path() +
                 " and the transaction log from " + log_dir +
                 ", but this server had data. If a disk is not mounted, mount it. If the data is "
                 "lost, restore a backup, or start once with --discard-damaged to start empty");
}

}  // namespace topod::recovery
